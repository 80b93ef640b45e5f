import {
  booleanValue,
  childNode,
  FILE_START,
  integerValue,
  type Located,
  listItems,
  type MapNode,
  type Span,
  textValue,
  type YamlNode,
} from '../source/node.ts';
import { resolveSchemaRef, type SchemaDefinitions, type SchemaNode, schemaTypes } from './keys.ts';

/**
 * Resolves a schema's `$ref` at the type level. TypeScript types the strings of a JSON file only as `string`, so the
 * definition is looked up by `Key`. Each `$ref` must therefore point to the definition that is named like its key.
 */
export type ResolvedSchema<N, Key> = N extends { readonly $ref: string }
  ? SchemaDefinitions[Key & keyof SchemaDefinitions]
  : N;

export type TypeInferredFromSchemaExamples<N> = N extends {
  readonly examples: readonly (infer E)[];
}
  ? E
  : never;

/** The entries of a mapping that allows arbitrary keys, such as `fe_conf`. */
export type ConfLines = readonly ConfLine[];

export interface ConfLine {
  readonly name: string;
  readonly key: Span;
  readonly value: YamlNode;
}

/** Values of cluster.yaml with their places. A value that is not written, or has the wrong type, is undefined. */
export type ValuesWithSourceSpans<N> = N extends { readonly additionalProperties: object }
  ? ConfLines
  : N extends { readonly properties: infer P }
    ? { readonly [K in keyof P]: ValuesWithSourceSpans<ResolvedSchema<P[K], K>> }
    : N extends { readonly items: infer I }
      ? readonly ValuesWithSourceSpans<I>[]
      : Located<TypeInferredFromSchemaExamples<N>> | undefined;

/**
 * The values of cluster.yaml, without their lines and columns. A missing value has the schema's default, or null if
 * there is none.
 */
export type ValuesWithDefaults<N> = N extends { readonly additionalProperties: object }
  ? Readonly<Record<string, string>>
  : N extends { readonly properties: infer P }
    ? { readonly [K in keyof P]: ValuesWithDefaults<ResolvedSchema<P[K], K>> }
    : N extends { readonly items: infer I }
      ? readonly ValuesWithDefaults<I>[]
      : N extends { readonly default: unknown }
        ? TypeInferredFromSchemaExamples<N>
        : TypeInferredFromSchemaExamples<N> | null;

export type YamlNodesByPriority = readonly (YamlNode | undefined)[];

export const highestPriorityYamlNode = (nodes: YamlNodesByPriority): YamlNode | undefined =>
  nodes.find(node => node !== undefined);

/**
 * Reads the values that a schema describes.
 * @param nodes the mappings to read, by priority: for example a host, then `defaults`
 */
export function readSettings<N extends SchemaNode>(
  schema: N,
  nodes: YamlNodesByPriority,
): ValuesWithSourceSpans<N> {
  return readNode(schema, nodes) as ValuesWithSourceSpans<N>;
}

function readNode(reference: SchemaNode, candidates: YamlNodesByPriority): unknown {
  const nodes = candidates.filter(node => node !== undefined);
  const { properties, required, items: item, ...schema } = resolveSchemaRef(reference);
  if (properties !== undefined) {
    // A mapping with a required key is not merged: a host's own bastion must not inherit the user of the one in
    // `defaults`.
    const sources = required === undefined ? nodes : [highestPriorityYamlNode(nodes)];
    return mapProperties(properties, (inner, key) =>
      readNode(
        inner,
        sources.map(node => childNode(node, key)),
      ),
    );
  }

  const node = highestPriorityYamlNode(nodes);
  if (item !== undefined) return listItems(node).map(entry => readNode(item, [entry]));

  const types = schemaTypes(schema);
  return types.includes('object') ? confLinesOf(nodes) : readScalar(node, types, schema.pattern);
}

/** Reads a scalar as the first of these types that it has. */
function readScalar(
  node: YamlNode | undefined,
  types: readonly string[],
  pattern: string | undefined,
): unknown {
  const readText = pattern === FOLDER ? folderValue : textValue;
  return (
    (types.includes('string') ? readText(node) : undefined) ??
    (types.includes('boolean') ? booleanValue(node) : undefined) ??
    (types.includes('integer') ? integerValue(node) : undefined) ??
    (types.includes('number') ? numberValue(node) : undefined)
  );
}

const numberValue = (node: YamlNode | undefined): Located<number> | undefined =>
  node?.kind === 'scalar' && typeof node.value === 'number'
    ? { value: node.value, at: node.at }
    : undefined;

/** The pattern of every key that is a folder on the machine. */
const FOLDER = '^/[A-Za-z0-9_.@+/-]*$';

/** Reads a folder without doubled or trailing slashes. */
function folderValue(node: YamlNode | undefined): Located<string> | undefined {
  const written = textValue(node);
  return (
    written && { ...written, value: written.value.replace(/\/{2,}/g, '/').replace(/(.)\/$/, '$1') }
  );
}

/** Merges mappings. For each key, the first mapping that has it wins. */
export const mergeMappings = (nodes: YamlNodesByPriority): MapNode => ({
  kind: 'map',
  at: FILE_START,
  entries: new Map(
    nodes.toReversed().flatMap(node => (node?.kind === 'map' ? [...node.entries] : [])),
  ),
});

export const confLinesOf = (nodes: YamlNodesByPriority): ConfLines =>
  [...mergeMappings(nodes).entries].map(([name, { key, value }]) => ({ name, key, value }));

/** Returns a value as StarRocks gets it; '' for a list or a mapping. A number keeps the digits that the user wrote. */
export function confValueText(value: YamlNode): string {
  if (value.kind !== 'scalar') return '';
  return typeof value.value === 'number' ? value.sourceText : String(value.value);
}

export const confLinesAsRecord = (lines: ConfLines): Record<string, string> =>
  Object.fromEntries(lines.map(({ name, value }) => [name, confValueText(value)]));

/** Drops the places of the values, and fills in the schema's defaults. */
export function applyDefaults<N extends SchemaNode>(
  schema: N,
  values: ValuesWithSourceSpans<N>,
): ValuesWithDefaults<N> {
  return withDefaults(schema, values) as ValuesWithDefaults<N>;
}

function withDefaults(reference: SchemaNode, values: unknown): unknown {
  const { properties, items: item, default: defaultValue = null } = resolveSchemaRef(reference);
  if (properties !== undefined) {
    const valuesByKey = values as Record<string, unknown>;
    return mapProperties(properties, (inner, key) => withDefaults(inner, valuesByKey[key]));
  }

  if (Array.isArray(values))
    return item === undefined
      ? confLinesAsRecord(values)
      : values.map(value => withDefaults(item, value));
  return (values as Located<unknown> | undefined)?.value ?? defaultValue;
}

function mapProperties(
  properties: Readonly<Record<string, SchemaNode>>,
  compute: (inner: SchemaNode, key: string) => unknown,
): object {
  const values: Record<string, unknown> = {};
  for (const key in properties) values[key] = compute(properties[key] as SchemaNode, key);
  // Return a copy for speed: V8 stores an object that grew key by key as a hash table, and reads a copy much faster.
  return { ...values };
}
