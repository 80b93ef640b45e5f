import { parse } from 'yaml';
import { schemaDefinitions } from '../schema/cluster-yaml.ts';
import { resolveSchemaRef, type SchemaNode, schemaOfKey, schemaTypes } from '../schema/keys.ts';
import { FILE_START, type ScalarNode } from '../source/node.ts';
import { normalizeValueOfKind, trimQuotesAndSeparators } from './value-kinds.ts';

/** A value of cluster.yaml as plain data. */
export type PlainYamlValue =
  | string
  | number
  | boolean
  | readonly PlainYamlValue[]
  | { readonly [key: string]: PlainYamlValue };

/** Whether the schema accepts a scalar exactly as it is written, without normalization. */
export function matchesSchemaAsWritten(value: unknown, reference: SchemaNode): boolean {
  const schema = resolveSchemaRef(reference);
  const types = schemaTypes(schema);
  if (typeof value === 'boolean') return types.includes('boolean');
  if (typeof value === 'number') {
    const hasType =
      types.includes('number') || (types.includes('integer') && Number.isInteger(value));
    return (
      hasType && value >= (schema.minimum ?? -Infinity) && value <= (schema.maximum ?? Infinity)
    );
  }

  if (typeof value !== 'string' || !types.includes('string')) return false;
  return (
    schema.enum?.includes(value) ??
    (schema.pattern === undefined || patternFor(schema.pattern).test(value))
  );
}

const compiledPatterns = new Map<string, RegExp>();

function patternFor(pattern: string): RegExp {
  const compiled = compiledPatterns.get(pattern) ?? new RegExp(pattern);
  compiledPatterns.set(pattern, compiled);
  return compiled;
}

/** Words that mean "none", as alternatives of a pattern. The last alternative matches the empty text. */
export const NONE_SYNONYMS_PATTERN = 'none|null|nil|no|off|false|-|n/a|';
const NONE_WORD = new RegExp(`^(${NONE_SYNONYMS_PATTERN})$`, 'i');

/** Whether the text means "none". In place of a mapping, such a word must not be taken for a server or a folder. */
export const isNoneWord = (text: string): boolean =>
  NONE_WORD.test(text.trim().replace(/[,;]$/, ''));

/**
 * Converts a scalar to the canonical spelling that the schema wants.
 * @returns undefined if the value has that spelling already, or if its meaning is not clear
 */
export function normalizeScalar(
  node: ScalarNode,
  reference: SchemaNode,
): PlainYamlValue | undefined {
  if (node.value === null) return undefined;

  const schema = resolveSchemaRef(reference);
  const types = schemaTypes(schema);
  const text = typeof node.value === 'string' ? node.value : node.sourceText;
  const single = readSingleValue(node.value, text, schema);
  if (single !== undefined) return single === node.value ? undefined : single;

  if (types.includes('array') && schema['x-default'] === 'none' && /^none$/i.test(text.trim()))
    return [];
  if (types.includes('array')) return readList(text, resolveSchemaRef(schema.items ?? {}));
  return types.includes('object') ? readMapping(text, schema) : undefined;
}

/**
 * Whether a key with this schema may be left without a value, which then means an empty mapping. `fe_conf:` looks like
 * that after its last line is deleted.
 */
export const allowsEmptyMapping = (schema: SchemaNode): boolean =>
  schema.type === 'object' && JSON.stringify(schema.default) === '{}';

/** Parses a text from an imported file as the value of a cluster.yaml key. Returns undefined if the key refuses it. */
export function parseAsSchemaValue(
  text: string,
  reference: SchemaNode,
): PlainYamlValue | undefined {
  const node: ScalarNode = { kind: 'scalar', at: FILE_START, value: text, sourceText: text };
  return (
    normalizeScalar(node, reference) ?? (matchesSchemaAsWritten(text, reference) ? text : undefined)
  );
}

/**
 * Returns the kind of value (`x-kind`) whose grammar parses a numeric key. Without an `x-kind` in the schema, it is
 * `limit` if -1 is allowed, and `whole` otherwise.
 */
export const grammarNameForNumericKey = ({ 'x-kind': kind, minimum }: SchemaNode): string =>
  kind ?? (minimum === -1 ? 'limit' : 'whole');

/**
 * Kinds of values that are normalized even if the schema accepts them: its patterns also match `4.1.08` and the like.
 */
const LOOSELY_DESCRIBED_KINDS: ReadonlySet<string> = new Set([
  'image',
  'location',
  'network',
  'server',
  'servers',
  'version',
]);

/** Kinds of texts that YAML may read as a number. */
const NUMBER_LIKE_KINDS: ReadonlySet<string> = new Set([
  'size',
  'memory',
  'share',
  'portion',
  'cpuset',
  'owner',
  'database',
]);

function readSingleValue(
  value: string | number | boolean,
  text: string,
  schema: SchemaNode,
): PlainYamlValue | undefined {
  const { 'x-kind': kind = '' } = schema;
  const types = schemaTypes(schema);
  const accepts = (clean: string): boolean => matchesSchemaAsWritten(clean, schema);

  // Always normalize an address. The schema has no pattern for addresses, because their rule gives better errors.
  if (kind === 'address')
    return typeof value === 'string' ? (normalizeValueOfKind(kind, text) ?? value) : undefined;
  if (matchesSchemaAsWritten(value, schema) && !LOOSELY_DESCRIBED_KINDS.has(kind)) return value;

  if (types.includes('boolean')) {
    const truth = normalizeValueOfKind('truth', text);
    if (truth !== undefined)
      return schema.pattern === '^none$' && truth === 'false' ? 'none' : truth === 'true';
  }

  if (types.includes('integer') || types.includes('number')) {
    const isNumber = (clean: string): boolean => matchesSchemaAsWritten(Number(clean), schema);
    const number = normalizeValueOfKind(grammarNameForNumericKey(schema), text, isNumber);
    if (number !== undefined) return Number(number);
    if (!types.includes('string')) return undefined;
  }

  if (schema.enum !== undefined) return readWord(text, schema);
  if (schema.pattern === '^none$') return isNoneWord(text) || text === '0' ? 'none' : undefined;

  // Do not turn a boolean or a number into text, except for kinds that can look like a number, such as a size.
  if (typeof value === 'boolean' || (typeof value === 'number' && !NUMBER_LIKE_KINDS.has(kind)))
    return undefined;
  const normalized = normalizeValueOfKind(kind, text, accepts);
  if (normalized !== undefined) return normalized;

  const bare = trimQuotesAndSeparators(text, kind);
  const isTextWithPattern =
    types.includes('string') && !types.includes('object') && schema.pattern !== undefined;
  return isTextWithPattern && accepts(bare) ? bare : undefined;
}

/** The words that are accepted in place of `follower` under `fe`, as alternatives of a regular expression. */
export const FOLLOWER_SYNONYMS_PATTERN = 'yes|on|true|fe|frontend|voter';

function readWord(text: string, schema: SchemaNode): string | undefined {
  const word = trimQuotesAndSeparators(text).toLowerCase();
  const allowedWord = schema.enum?.find(allowed => allowed.toLowerCase() === word);
  if (allowedWord !== undefined || schema !== schemaDefinitions.fe) return allowedWord;

  if (isNoneWord(word) || word === '0') return 'none';
  return word === '1' || FOLLOWER_SYNONYMS_PATTERN.split('|').includes(word)
    ? 'follower'
    : undefined;
}

/** Reads a list from one text, whose entries have blanks, commas or semicolons between them. */
function readList(text: string, item: SchemaNode): PlainYamlValue | undefined {
  // Refuse a text that contains a `#` comment: in a YAML block scalar, its words would become entries of the list.
  if (isNoneWord(text) || /(^|\s)#/.test(text)) return undefined;

  // Blanks and commas are part of a privilege.
  const separator =
    item['x-kind'] === 'privilege' ? /\s*[;\n]\s*/ : /[\s;]|,(?!(?:medium|capacity):)/;

  // Do not split at the comma before `medium:` or `capacity:`, because StarRocks writes `/disk1,medium:SSD;/disk2`.
  const parts = text
    .replaceAll(/,\s*(medium|capacity)\s*:\s*/gi, (_, key: string) => `,${key.toLowerCase()}:`)
    .split(separator)
    .filter(part => part !== '');

  const entries = parts.map(part => readListEntry(part, item));
  const isWhollyRead = entries.length > 0 && !entries.includes(undefined);
  return isWhollyRead ? entries.filter(entry => entry !== undefined) : undefined;
}

function readListEntry(part: string, item: SchemaNode): PlainYamlValue | undefined {
  return schemaTypes(item).includes('string')
    ? readSingleValue(part, part, item)
    : readMapping(part, item);
}

/** Expands the short form of a mapping, such as `bastion: jump.internal` or `be: 2`. */
function readMapping(text: string, schema: SchemaNode): PlainYamlValue | undefined {
  const { properties = {}, required = [] } = schema;
  const { count } = properties;
  if (count !== undefined) return readCount(text, count);

  const [key = '', ...otherKeys] = required;
  const inner = properties[key];
  if (inner === undefined || otherKeys.length > 0 || key === 'address' || isNoneWord(text))
    return undefined;
  if (schema === schemaDefinitions.storage.items) return readFolder(text, schema);

  const keySchema = resolveSchemaRef(inner);
  const value = readSingleValue(text, text, keySchema);
  if (value === undefined || !matchesSchemaAsWritten(value, keySchema)) return undefined;

  const isYesOrCount = /^(yes|true|on|\d+)$/i.test(text.trim());
  return isYesOrCount ? undefined : { [key]: value };
}

function readCount(text: string, schema: SchemaNode): PlainYamlValue | undefined {
  if (/^(yes|true|on)$/i.test(text.trim())) return {};
  const count = Number(normalizeValueOfKind('whole', text));
  return matchesSchemaAsWritten(count, schema) ? { count } : undefined;
}

/** Reads a data folder as `storage_root_path` of a BE has it: `/disk1,medium:SSD`. */
function readFolder(text: string, folder: SchemaNode): PlainYamlValue | undefined {
  const [path = '', ...settings] = text.split(',').map(part => part.trim());
  const entries = [['path', path], ...settings.map(setting => setting.split(/\s*:\s*/))];
  const hasDuplicateKey = new Set(entries.map(([key]) => key)).size < entries.length;
  if (hasDuplicateKey || entries.some(entry => entry.length > 2)) return undefined;

  const values: Record<string, PlainYamlValue> = {};
  for (const [key = '', written = ''] of entries) {
    const schema = schemaOfKey(folder, key);
    const value =
      schema === undefined
        ? undefined
        : readSingleValue(written, written, resolveSchemaRef(schema));
    if (value === undefined) return undefined;
    values[key] = value;
  }

  return values;
}

/** Returns a value as one line of YAML that is valid anywhere in cluster.yaml. */
export function toInlineYaml(value: PlainYamlValue): string {
  if (typeof value === 'string') return needsNoQuotes(value) ? value : JSON.stringify(value);
  if (typeof value !== 'object') return String(value);
  if (isPlainYamlList(value)) return `[${value.map(toInlineYaml).join(', ')}]`;
  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${toInlineYaml(inner)}`);
  return entries.length === 0 ? '{}' : `{ ${entries.join(', ')} }`;
}

/** Returns the number or boolean that the text spells exactly, so that YAML needs no quotes; otherwise the text. */
export function parseScalar(text: string): PlainYamlValue {
  if (text === 'true' || text === 'false') return text === 'true';
  return text === String(Number(text)) ? Number(text) : text;
}

export const isPlainYamlList = (value: PlainYamlValue): value is readonly PlainYamlValue[] =>
  Array.isArray(value);

/** Whether YAML reads the unquoted text as this string, and not as a number, a boolean or syntax. */
const needsNoQuotes = (text: string): boolean =>
  /^[A-Za-z0-9/.][A-Za-z0-9_./:@%+=-]*$/.test(text) &&
  !text.endsWith(':') &&
  parse(text, { version: '1.2' }) === text;
