import { isSettingsKind, type SchemaNode, schemaOfFreeKeys, schemaTypes } from '../schema/keys.ts';
import {
  allowsEmptyMapping,
  FOLLOWER_SYNONYMS_PATTERN,
  grammarNameForNumericKey,
  NONE_SYNONYMS_PATTERN,
} from './clean-value.ts';
import { confDescriptions } from './conf-descriptions.ts';
import {
  caseInsensitivePattern,
  patternAllowingSurroundingQuotes,
  regexSourceForValueKind,
} from './value-kinds.ts';

type Json = Readonly<Record<string, unknown>>;

interface KeysSchema extends SchemaNode {
  readonly $schema: string;
  readonly $id: string;
  readonly definitions: Readonly<Record<string, SchemaNode>>;
}

/** Keywords of the schema that describe a key to people, and do not restrict its value. */
const DESCRIPTIVE_KEYWORDS: ReadonlySet<string> = new Set([
  'description',
  'default',
  'x-default',
  'examples',
  'title',
  'x-edit',
  'x-kind',
]);

/**
 * Derives the JSON schema for editors from the compiler's strict schema. The result also accepts the alternative
 * spellings that the compiler normalizes. The compiler reports the remaining mistakes.
 */
export const editorSchema = (keys: KeysSchema): Json => ({
  ...withForms(keys),
  $schema: keys.$schema,
  $id: keys.$id,
  definitions: eachWithForms(keys.definitions),
});

function withForms(node: SchemaNode): Json {
  if (node.$ref !== undefined) return { ...node };

  const { properties, items, 'x-edit': _edit, 'x-kind': _kind, ...rest } = node;
  const valueSchema = schemaOfFreeKeys(node);
  const inner = {
    ...(properties === undefined ? {} : { properties: eachWithForms(properties) }),
    ...(items === undefined ? {} : { items: withForms(items) }),
    ...(valueSchema === undefined ? {} : { additionalProperties: withForms(valueSchema) }),
  };
  if (allowsEmptyMapping(node))
    return { ...rest, ...inner, ...emptyOrPastedSchema(node), ...knownSettings(node) };

  const forms = formsOf(node);
  if (forms.length === 0) return { ...rest, ...inner };

  const descriptive = Object.entries(rest).filter(([key]) => DESCRIPTIVE_KEYWORDS.has(key));
  const restrictive = Object.entries(rest).filter(([key]) => !DESCRIPTIVE_KEYWORDS.has(key));
  return {
    ...Object.fromEntries(descriptive),
    anyOf: [{ ...Object.fromEntries(restrictive), ...inner }, ...forms],
  };
}

const eachWithForms = (nodes: Readonly<Record<string, SchemaNode>>): Json =>
  Object.fromEntries(Object.entries(nodes).map(([name, node]) => [name, withForms(node)]));

/** The schema of a string. Any text with a non-ASCII character passes, because the compiler replaces look-alikes. */
const stringSchema = (pattern?: string): Json => ({
  type: 'string',
  ...(pattern === undefined ? {} : { pattern: `${pattern}|[^ -~]` }),
});

/**
 * Returns the schema for a key such as `fe_conf:`, which may also be empty, or hold the pasted lines of a conf file.
 */
const emptyOrPastedSchema = ({ 'x-kind': kind = '' }: SchemaNode): Json =>
  isSettingsKind(kind) || kind === 'environment'
    ? { type: ['object', 'null', 'string'], pattern: '^$|[=:]' }
    : { type: ['object', 'null'] };

/** The names are in a schema of their own, so the rule for the values of all settings also holds for the known ones. */
const knownSettings = ({ 'x-kind': kind }: SchemaNode): Json =>
  kind === 'fe_conf' || kind === 'be_conf'
    ? { allOf: [{ properties: confDescriptions(kind) }] }
    : {};

/** Returns a schema for each other spelling of a value that the compiler accepts. */
function formsOf(node: SchemaNode): Json[] {
  if (node.enum !== undefined) return formsOfWords(node.enum);

  const { 'x-kind': kind = '' } = node;
  const types = schemaTypes(node);
  if (types.includes('integer') || types.includes('number'))
    return [
      stringSchema(regexSourceForValueKind(grammarNameForNumericKey(node))),
      ...fractionForms(kind),
    ];

  const booleanForms = types.includes('boolean')
    ? [stringSchema(regexSourceForValueKind('truth')), { type: 'integer', enum: [0, 1] }]
    : [];
  const isScalar = !types.includes('object') && !types.includes('array');
  if (isScalar && node.pattern !== undefined)
    return [...booleanForms, ...formsOfText(kind, node.pattern)];

  // A list may be written as one text, and a mapping as the value of its only required key.
  const hasOneRequiredKey =
    types.includes('object') && node.properties !== undefined && node.required?.length === 1;
  if (types.includes('array') || (hasOneRequiredKey && !types.includes('string')))
    return [stringSchema()];

  return node.pattern === '^none$'
    ? [stringSchema(), { type: ['boolean', 'integer'] }]
    : booleanForms;
}

function formsOfWords(words: readonly string[]): Json[] {
  const alternatives = [...words, FOLLOWER_SYNONYMS_PATTERN, '0|1', NONE_SYNONYMS_PATTERN].join(
    '|',
  );
  return [
    stringSchema(patternAllowingSurroundingQuotes(caseInsensitivePattern(alternatives))),
    { type: ['boolean', 'integer'] },
  ];
}

function formsOfText(kind: string, pattern: string): Json[] {
  const byteCounts = ['share', 'size', 'memory'].includes(kind)
    ? [{ type: 'integer', minimum: 1_000_000 }]
    : [];
  const integers = ['cpuset', 'owner', 'database'].includes(kind) ? [{ type: 'integer' }] : [];
  // Every text may have blanks around it, or run over several lines.
  const form =
    regexSourceForValueKind(kind) ??
    patternAllowingSurroundingQuotes(pattern.replace(/^\^|\$$/g, ''));

  return [
    stringSchema(kind === 'host_key' ? undefined : form),
    ...fractionForms(kind),
    ...byteCounts,
    ...integers,
  ];
}

const fractionForms = (kind: string): Json[] =>
  ['share', 'portion'].includes(kind)
    ? [{ type: 'number', exclusiveMinimum: 0, exclusiveMaximum: 1 }]
    : [];
