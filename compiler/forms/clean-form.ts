import { readConfValue } from '../rules/conf-values.ts';
import { normalizeHostKey } from '../rules/ssh.ts';
import { readVariableValue } from '../rules/variable-values.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import schema from '../schema/keys.json' with { type: 'json' };
import {
  isConfMappingKind,
  resolveSchemaRef,
  type SchemaNode,
  schemaOfFreeKeys,
  schemaOfKey,
  schemaTypes,
} from '../schema/keys.ts';
import {
  childNode,
  integerValue,
  type MapNode,
  mapEntryValues,
  mapListItems,
  type ScalarNode,
  type Span,
  type TextEdit,
  textValue,
  type YamlNode,
} from '../source/node.ts';
import { parseIpAddress, parseMachineAddress } from './address.ts';
import {
  allowsEmptyMapping,
  isPlainYamlList,
  normalizeScalar,
  type PlainYamlValue,
  parseScalar,
  toInlineYaml,
} from './clean-value.ts';
import { normalizeValueOfKind, trimQuotesAndSeparators } from './value-kinds.ts';

/** A value of cluster.yaml that was not in its canonical spelling (its "clean form"): its place, and that spelling. */
export interface ValueSpellingFix {
  readonly at: Span;
  /** The canonical spelling as YAML, ready to be written into the file. */
  readonly canonicalYaml: string;
}

/**
 * Replaces each value whose meaning is unambiguous with its canonical spelling, such as `50G` for `50 GB`.
 * @param root the file after `relocateMisplacedKeys`
 * @returns the new tree, which shares its unchanged nodes with `root`, and the replacements in the order of the file
 */
export function normalizeYamlValueSpellings(root: YamlNode): {
  root: YamlNode;
  spellingFixes: ValueSpellingFix[];
} {
  const normalizer = new ValueNormalizer();
  const clean = normalizer.visit(root, schema);
  return { root: clean, spellingFixes: normalizer.spellingFixes() };
}

/**
 * Merges two lists of corrections to cluster.yaml: respelled values, and replaced single characters such as curly
 * quotes. A character inside a respelled value is dropped, because that value's correction covers it. Both lists must
 * be sorted by position.
 */
export function mergeValueAndCharacterFixes(
  values: readonly ValueSpellingFix[],
  characters: readonly TextEdit[],
): ValueSpellingFix[] {
  if (characters.length === 0) return [...values];

  let nextValue = 0;
  const outsideOfValues = characters.filter(({ from, to }) => {
    // A quote that is inserted at the end of a value belongs to it.
    while ((values[nextValue]?.at.end ?? Number.POSITIVE_INFINITY) < Math.min(from + 1, to))
      nextValue += 1;
    return from < (values[nextValue]?.at.start ?? Number.POSITIVE_INFINITY);
  });

  const characterFixes = outsideOfValues.map(({ from, to, text }) => ({
    at: { start: from, end: to },
    canonicalYaml: text,
  }));
  return [...values, ...characterFixes].toSorted((a, b) => a.at.start - b.at.start);
}

const CLIENTS_ADDRESS_SCHEMA: SchemaNode = topLevelSchemas.clients.properties.address;

/** A pattern for the blanks, quotes and invisible characters that copying leaves around a path. */
const LEFT_BY_COPY = '(?:[\\t\\r"\'„‚\\p{Zs}\\p{Cf}\\p{Pi}\\p{Pf}])*';
const PATH = new RegExp(
  `^${LEFT_BY_COPY}(?:file://)?(/[^\\s/"'][^\\s"']*?)[,;，；]*${LEFT_BY_COPY}$`,
  'u',
);

class ValueNormalizer {
  /**
   * The respelled values, keyed by offset, so that a value that several hosts share through an alias is listed once.
   */
  readonly #fixesByOffset = new Map<number, ValueSpellingFix>();
  /**
   * YAML aliases let several keys use one value, and each key may read it differently. For each value, by its offset in
   * the file, this holds the first reading and whether all later readings agree with it.
   */
  readonly #readingsByOffset = new Map<
    number,
    { readonly firstReading: YamlNode; allReadingsAgree: boolean }
  >();
  readonly #normalizedNodeCache = new Map<YamlNode, Map<SchemaNode, YamlNode>>();

  /**
   * Returns the respelled values in file order. It omits an anchored value that its aliases read differently: `30s` is
   * 30 under a key in seconds, and 30000 under a key in milliseconds.
   */
  spellingFixes(): ValueSpellingFix[] {
    const agreed = [...this.#fixesByOffset.values()].filter(
      ({ at }) => this.#readingsByOffset.get(at.start)?.allReadingsAgree,
    );
    return agreed.toSorted((a, b) => a.at.start - b.at.start);
  }

  /** Records that `node` was normalized to `clean`, to detect aliases that disagree, and returns `clean`. */
  #recordReading(node: YamlNode, clean: YamlNode): YamlNode {
    if (node.kind !== 'scalar') return clean;

    const readings = this.#readingsByOffset.get(node.at.start);
    if (readings === undefined)
      this.#readingsByOffset.set(node.at.start, { firstReading: clean, allReadingsAgree: true });
    else
      readings.allReadingsAgree &&= JSON.stringify(readings.firstReading) === JSON.stringify(clean);
    return clean;
  }

  visit(node: YamlNode, reference: SchemaNode): YamlNode {
    const nodeSchema = resolveSchemaRef(reference);
    // Cache the result by YAML node, because thousands of hosts can share one node through an alias.
    const cachedBySchema = this.#normalizedNodeCache.get(node);
    const cached = cachedBySchema?.get(nodeSchema);
    if (cached !== undefined) return cached;

    const clean = this.#recordReading(node, this.#readNode(node, nodeSchema));
    if (node.kind !== 'scalar')
      this.#normalizedNodeCache.set(
        node,
        new Map([...(cachedBySchema ?? []), [nodeSchema, clean]]),
      );
    return clean;
  }

  #readNode(node: YamlNode, nodeSchema: SchemaNode): YamlNode {
    if (node.kind === 'list')
      return mapListItems(node, item => this.visit(item, nodeSchema.items ?? {}));
    return node.kind === 'map'
      ? this.#readMapping(node, nodeSchema)
      : this.#readScalar(node, nodeSchema);
  }

  #readMapping(node: MapNode, nodeSchema: SchemaNode): YamlNode {
    const { properties, 'x-kind': kind = '' } = nodeSchema;
    const valueSchema = schemaOfFreeKeys(nodeSchema);
    if (valueSchema !== undefined)
      return mapEntryValues(node, value => this.visit(value, valueSchema));
    if (properties === undefined)
      return mapEntryValues(node, (value, name) =>
        this.#recordReading(value, this.#readLine(value, name, kind)),
      );

    const clean = mapEntryValues(node, (value, name) => {
      const keySchema = schemaOfKey(nodeSchema, name);
      return keySchema === undefined || keySchema === CLIENTS_ADDRESS_SCHEMA
        ? value
        : this.visit(value, keySchema);
    });
    if (nodeSchema !== topLevelSchemas.clients) return clean;

    // `clients.address` comes last, because its reading depends on the normalized ports beside it.
    return mapEntryValues(clean, (value, name) =>
      name === 'address' ? this.#recordReading(value, this.#readVirtualIp(value, clean)) : value,
    );
  }

  #readScalar(node: ScalarNode, nodeSchema: SchemaNode): YamlNode {
    const { 'x-kind': kind } = nodeSchema;
    if (node.value === null && allowsEmptyMapping(nodeSchema)) return nodeOf({}, node.at);
    if (kind === 'options') return joinLines(node);
    if (kind === 'host_key') return { ...node, value: normalizeHostKey(String(node.value)) };

    // Keep 13.000 as text: YAML reads it as thirteen, but in many countries it means thirteen thousand.
    const types = schemaTypes(nodeSchema);
    if (types.includes('integer') && /^\d+\.\d{3,}$/.test(node.sourceText))
      return { ...node, value: node.sourceText };

    const clean = normalizeScalar(node, nodeSchema);
    if (clean !== undefined) return this.#respell(node, clean);

    // Where a list is expected, join the lines, so that the error is about the missing list and not about line breaks.
    return types.includes('array') ? joinLines(node) : node;
  }

  /** Reads `clients.address`. A port after it may be dropped only if it is one of the proxy's own ports. */
  #readVirtualIp(node: YamlNode, clients: YamlNode): YamlNode {
    const written = textValue(node)?.value;
    if (node.kind !== 'scalar' || written === undefined) return node;

    const ports = (['port', 'http_port'] as const).map(
      name =>
        integerValue(childNode(clients, name))?.value ??
        topLevelSchemas.clients.properties[name].default,
    );
    const address = parseMachineAddress(trimQuotesAndSeparators(written), new Set(ports));
    return address === undefined ? node : this.#respell(node, address);
  }

  /** Reads a value in a mapping with free keys, such as a line of `fe_conf`. */
  #readLine(node: YamlNode, name: string, kind: string): YamlNode {
    if (node.kind !== 'scalar' || node.value === null) return node;
    if (kind === 'files') return this.#readFileEntry(node, name);

    const bare = withoutLineEnd(node);
    // An environment variable keeps its exact text: `True` must not become `true`.
    if (kind === 'environment')
      return typeof node.value === 'boolean' ? { ...node, value: node.sourceText } : bare;

    const trimmed = typeof bare.value === 'string' ? bare.value.trim() : bare.sourceText;
    // No bucket property ends in `,` or `;`, so these are left over from a copied list.
    const text = kind === 'volume' ? trimmed.replace(/[,;]+$/, '').trimEnd() : trimmed;
    const clean = cleanLine(name, text, kind);

    const isCorrected = clean !== undefined && clean !== text;
    const isShortened = typeof bare.value === 'string' && text !== bare.value;
    return isCorrected || isShortened ? this.#respell(bare, clean ?? text) : bare;
  }

  /**
   * Normalizes an entry of `fe_files` or the like. Inline file content stays as it is. A path on the machine loses its
   * `file://`, and the quotes and blanks that copying left around it.
   */
  #readFileEntry(node: ScalarNode, name: string): YamlNode {
    // A value that ends in a line break may be a file's content, such as a list of folders, and so is not read as a
    // path. Keystores, XML files and the like never hold just a path, so for them the line break is dropped.
    const neverHoldsPath = /\.(xml|ya?ml|json|p12|jks|keytab|pem|crt|key|jar)$/.test(name);
    const written = neverHoldsPath ? String(node.value).trimEnd() : String(node.value);

    const [, path] = PATH.exec(written) ?? [];
    return path === undefined || path === node.value ? node : this.#respell(node, path);
  }

  /** Returns a node with the value `clean` in place of `node`, and records the fix. */
  #respell(node: ScalarNode, clean: PlainYamlValue): YamlNode {
    // Do not report blanks around a value, or the line break that ends a folded one, as a change.
    const isSame = typeof node.value === 'string' && node.value.trim() === clean;
    if (!isSame && !this.#fixesByOffset.has(node.at.start))
      this.#fixesByOffset.set(node.at.start, { at: node.at, canonicalYaml: toInlineYaml(clean) });

    return nodeOf(clean, node.at);
  }
}

function cleanLine(name: string, text: string, kind: string): PlainYamlValue | undefined {
  if (kind === 'variables') return normalizeValueOfKind('variable', text);
  if (kind === 'addresses') return parseIpAddress(trimQuotesAndSeparators(text));

  const variableResult = kind === 'sql_variables' ? readVariableValue(name, text) : {};
  const { correctedText } = isConfMappingKind(kind)
    ? readConfValue(name, text, kind)
    : variableResult;
  return correctedText === undefined ? undefined : parseScalar(correctedText);
}

/** Removes the line break that ends a `|` or `>` block. */
const withoutLineEnd = (node: ScalarNode): ScalarNode =>
  typeof node.value === 'string' && node.value.endsWith('\n')
    ? { ...node, value: node.value.trimEnd() }
    : node;

function joinLines(node: ScalarNode): ScalarNode {
  if (typeof node.value !== 'string' || !node.value.includes('\n')) return node;

  const lines = node.value.trim().split(/\n/);
  return { ...node, value: lines.map(line => line.trim()).join(' ') };
}

function nodeOf(clean: PlainYamlValue, at: Span): YamlNode {
  if (typeof clean !== 'object')
    return { kind: 'scalar', at, value: clean, sourceText: String(clean) };
  if (isPlainYamlList(clean))
    return { kind: 'list', at, items: clean.map(item => nodeOf(item, at)) };
  const entries = Object.entries(clean).map(
    ([name, value]) => [name, { key: at, value: nodeOf(value, at) }] as const,
  );
  return { kind: 'map', at, entries: new Map(entries) };
}
