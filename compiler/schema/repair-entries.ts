import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { hideIfSecret } from '../rules/secret-detection.ts';
import { keyImpliedByShorthandEntry } from '../source/line-mistakes.ts';
import {
  type MapEntry,
  type MapNode,
  mapEntryValues,
  mapListItems,
  type ScalarNode,
  type Span,
  type YamlNode,
} from '../source/node.ts';
import schema from './keys.json' with { type: 'json' };
import {
  isSettingsKind,
  resolveSchemaRef,
  type SchemaNode,
  schemaOfKey,
  schemaTypes,
} from './keys.ts';
import { guessFeRole, previewValue } from './suggestions.ts';

/**
 * Repairs mappings in which YAML took a value for a key, such as `{address:192.168.1.12}` or
 * `192.168.1.12: { fe: none }`, so that the mistake does not cause further errors.
 * @returns the corrected file, and an error for each such mapping that shows what to write
 */
export function repairMisparsedMappings(root: YamlNode): {
  root: YamlNode;
  findings: ClusterYamlFinding[];
} {
  const findings: ClusterYamlFinding[] = [];
  return { root: repairNode(root, schema, findings), findings };
}

function repairNode(
  node: YamlNode,
  reference: SchemaNode,
  findings: ClusterYamlFinding[],
): YamlNode {
  const nodeSchema = resolveSchemaRef(reference);
  if (node.kind === 'scalar') return node;
  if (node.kind === 'list')
    return mapListItems(node, item => repairNode(item, nodeSchema.items ?? {}, findings));

  const split = splitAtColons(node, findings);
  const list = schemaTypes(nodeSchema).includes('array')
    ? convertToList(split, resolveSchemaRef(nodeSchema.items ?? {}), findings)
    : null;
  if (list !== null) return repairNode(list, nodeSchema, findings);

  const repaired = isSettingsKind(nodeSchema['x-kind'])
    ? withoutEquals(rejoinAtCommas(split, findings), findings)
    : withRequiredKey(split, nodeSchema, findings);
  return mapEntryValues(repaired, (value, name) =>
    repairNode(value, schemaOfKey(nodeSchema, name) ?? {}, findings),
  );
}

/** Repairs and reports a missing blank after a colon: YAML reads `{fe:observer}` as one key without a value. */
function splitAtColons(map: MapNode, findings: ClusterYamlFinding[]): MapNode {
  const split = [...map.entries].map(([name, entry]): [string, MapEntry] => {
    const [, key, value] = /^([\w.]+):([^\s:/].*|\/(?!\/).*)$/.exec(name) ?? [];
    if (key === undefined || value === undefined || !isEmpty(entry.value)) return [name, entry];
    return [key, { ...entry, value: scalar(value, entry.key) }];
  });

  const splitCount = split.filter(([name]) => !map.entries.has(name)).length;
  if (splitCount === 0) return map;

  const repaired = { ...map, entries: new Map(split) };
  findings.push({
    code: 'E_YAML_SYNTAX',
    at: map.at,
    message: `A space is missing after ${splitCount === 1 ? 'a colon' : `${splitCount} colons`}.`,
    hint: `Write \`${previewValue(repaired)}\`.`,
  });
  return repaired;
}

/**
 * Repairs and reports an unquoted comma in a value between braces: YAML reads
 * `{ audit_log_modules: slow_query, query }` as two keys, the second without a value.
 */
function rejoinAtCommas(map: MapNode, findings: ClusterYamlFinding[]): MapNode {
  const entries: [string, MapEntry][] = [];
  const joined = new Map<string, ScalarNode>();

  for (const [name, entry] of map.entries) {
    const [previousName, previous] = entries.at(-1) ?? [];
    const isBareKey = entry.lacksColon && isEmpty(entry.value);
    if (previousName === undefined || !isBareKey || !isUnquoted(previous?.value)) {
      entries.push([name, entry]);
      continue;
    }

    const { sourceText, at } = joined.get(previousName) ?? previous.value;
    const comma = entry.key.start - at.end > 1 ? ', ' : ',';
    joined.set(
      previousName,
      scalar(`${sourceText}${comma}${name}`, { start: at.start, end: entry.key.end }),
    );
  }

  for (const [name, { sourceText: source, at }] of joined)
    findings.push({
      code: 'E_YAML_SYNTAX',
      at,
      message: `Between braces, a comma ends the value of \`${name}\`, and YAML reads the rest as keys without values.`,
      hint: `Put the whole value in quotes: \`${name}: "${hideIfSecret(name, source)}"\`. If a key follows the comma, give it a colon and a value.`,
    });

  if (joined.size === 0) return map;
  return mapEntryValues(
    { ...map, entries: new Map(entries) },
    (value, name) => joined.get(name) ?? value,
  );
}

/**
 * Removes and reports a leading `=` in a value. People copy `key = x` from a conf file as `key: = x`, and StarRocks
 * would then get the value `= x`.
 */
const withoutEquals = (map: MapNode, findings: ClusterYamlFinding[]): MapNode =>
  mapEntryValues(map, (value, name) => {
    const [, intended] = isUnquoted(value) ? (/^= *(\S.*)$/.exec(value.sourceText) ?? []) : [];
    if (intended === undefined) return value;

    findings.push({
      code: 'E_FORMAT',
      at: value.at,
      message: `The value of \`${name}\` begins with \`=\`, which StarRocks would read as a part of it.`,
      hint: `Write \`${name}: ${hideIfSecret(name, intended)}\`. If the \`=\` belongs to the value, put the value in quotes.`,
    });
    return scalar(intended, value.at);
  });

/** Whether a scalar was written without quotes. The span of a quoted value is longer than its text. */
const isUnquoted = (node: YamlNode | undefined): node is ScalarNode =>
  node?.kind === 'scalar' && node.sourceText.length === node.at.end - node.at.start;

/**
 * Converts a mapping whose keys are addresses or folders, as in an Ansible inventory, to the list that cluster.yaml
 * expects, and reports the mistake. Returns null for any other mapping.
 */
function convertToList(
  map: MapNode,
  item: SchemaNode,
  findings: ClusterYamlFinding[],
): YamlNode | null {
  const [requiredKey = ''] = item.required ?? [];
  const entries = [...map.entries];
  if (
    entries.length === 0 ||
    !entries.every(([name]) => keyImpliedByShorthandEntry(name) === requiredKey)
  )
    return null;

  const items = entries.map(([name, { key, value }]): YamlNode => {
    const entry: MapNode = { kind: 'map', at: key, entries: new Map([[name, { key, value }]]) };
    return isEmpty(value) && schemaTypes(item).includes('string')
      ? scalar(name, key)
      : withRequiredKey(entry, item, []);
  });

  const previews = items.slice(0, 3).map(item => previewValue(item));
  findings.push({
    code: 'E_TYPE',
    at: map.at,
    message: `This is a list: each \`${requiredKey}\` begins an entry of its own.`,
    hint:
      items.length > previews.length
        ? `Write ${previews.map(preview => `\`- ${preview}\``).join(', ')} and so on, each on a line.`
        : `Write \`[${previews.join(', ')}]\`.`,
  });
  return { kind: 'list', at: map.at, items };
}

/** Adds the key that an entry lacks, if its value was written as a key: `- 192.168.1.12: { fe: observer }`. */
function withRequiredKey(
  map: MapNode,
  { required = [], properties = {} }: SchemaNode,
  findings: ClusterYamlFinding[],
): MapNode {
  const [requiredKey = ''] = required;

  const shorthands = [...map.entries].filter(
    ([name]) => keyImpliedByShorthandEntry(name) === requiredKey,
  );
  const [shorthand] = shorthands;
  if (shorthand === undefined || shorthands.length > 1 || map.entries.has(requiredKey)) return map;

  const [name, { key, value }] = shorthand;
  const others = [...map.entries].filter(([otherName]) => otherName !== name);
  const inner = value.kind === 'map' ? [...value.entries] : settingOf(value, properties);

  const repaired = {
    ...map,
    entries: new Map([[requiredKey, { key, value: scalar(name, key) }], ...others, ...inner]),
  };

  findings.push({
    code: 'E_MISSING_KEY',
    at: map.at,
    message: `\`${name}\` is written as a key, but is the \`${requiredKey}\` of this entry.`,
    hint: `Write \`- ${previewValue(repaired)}\`.`,
  });
  return repaired;
}

/** Finds the setting that a single word means: `observer` is a value of `fe`, and `SSD` one of `medium`. */
function settingOf(
  value: YamlNode,
  properties: Readonly<Record<string, SchemaNode>>,
): [string, MapEntry][] {
  if (value.kind !== 'scalar' || isEmpty(value)) return [];

  for (const [name, reference] of Object.entries(properties)) {
    const { enum: words = [] } = resolveSchemaRef(reference);
    const word =
      nearestMatch(value.sourceText, words, 1) ??
      (name === 'fe' ? guessFeRole(value.sourceText) : undefined);
    if (word !== undefined) return [[name, { key: value.at, value: scalar(word, value.at) }]];
  }

  return [];
}

const isEmpty = (node: YamlNode): boolean => node.kind === 'scalar' && node.value === null;

/** Returns the node that YAML would make of this unquoted text. */
function scalar(source: string, at: Span): ScalarNode {
  const number = /^\d+(\.\d+)?$/.test(source) ? Number(source) : undefined;
  const truth = /^(true|false)$/.test(source) ? source === 'true' : undefined;
  return { kind: 'scalar', at, value: truth ?? number ?? source, sourceText: source };
}
