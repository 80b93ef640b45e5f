import { child, integer, items, type MapNode, type Node, text, truth } from '../source/node.ts';
import { FILE_START, type Placed, type Span } from '../source/span.ts';
import { type Definitions, resolve, type SchemaNode, typesOf } from './keys.ts';

/**
 * Follows a `$ref` in a type. TypeScript does not see the strings of a JSON file, so a `$ref` must point to the
 * definition that has the name of its key.
 */
export type Resolved<N, Key> = N extends { readonly $ref: string } ? Definitions[Key & keyof Definitions] : N;

export type Example<N> = N extends { readonly examples: readonly (infer E)[] } ? E : never;

/** Lines of a mapping whose keys are free, such as `fe_conf`. */
export type Lines = readonly Line[];

export interface Line {
  readonly name: string;
  readonly key: Span;
  readonly value: Node;
}

/** Values of cluster.yaml with their places. A value that is not written, or has the wrong type, is undefined. */
export type Read<N> = N extends { readonly additionalProperties: object }
  ? Lines
  : N extends { readonly properties: infer P }
    ? { readonly [K in keyof P]: Read<Resolved<P[K], K>> }
    : N extends { readonly items: infer I }
      ? readonly Read<I>[]
      : Placed<Example<N>> | undefined;

/** Values of cluster.yaml without their places. A missing value has the schema's default, or null if there is none. */
export type Settled<N> = N extends { readonly additionalProperties: object }
  ? Readonly<Record<string, string>>
  : N extends { readonly properties: infer P }
    ? { readonly [K in keyof P]: Settled<Resolved<P[K], K>> }
    : N extends { readonly items: infer I }
      ? readonly Settled<I>[]
      : N extends { readonly default: unknown }
        ? Example<N>
        : Example<N> | null;

export type Nodes = readonly (Node | undefined)[];

export const first = (nodes: Nodes): Node | undefined => nodes.find(node => node !== undefined);

/**
 * Reads the values that a schema describes.
 * @param nodes the mappings to read, by priority: for example a host, then `defaults`
 */
export function read<N extends SchemaNode>(schema: N, nodes: Nodes): Read<N> {
  return readNode(schema, nodes) as Read<N>;
}

/** The cache key for a value that the file does not have. */
const NOWHERE = {};
/** Caches by node, because thousands of machines can inherit the same node from `defaults`. */
const readBefore = new WeakMap<object, Map<SchemaNode, unknown>>();
const settledBefore = new WeakMap<object, Map<SchemaNode, unknown>>();

/** Returns the cached result for this object and schema, and calls `find` if there is none. */
function once<T>(before: WeakMap<object, Map<SchemaNode, T>>, of: object, schema: SchemaNode, find: () => T): T {
  let found = before.get(of);
  if (found === undefined) {
    found = new Map<SchemaNode, T>();
    before.set(of, found);
  }
  if (!found.has(schema)) found.set(schema, find());
  return found.get(schema) as T;
}

function readNode(reference: SchemaNode, nodes: Nodes): unknown {
  const written = nodes.filter(node => node !== undefined);
  if (written.length > 1) return readWritten(reference, written);
  return once(readBefore, written[0] ?? NOWHERE, reference, () => readWritten(reference, written));
}

function readWritten(reference: SchemaNode, nodes: Nodes): unknown {
  const { properties, required, items: item, ...schema } = resolve(reference);
  if (properties !== undefined) {
    // A mapping with a required key is not merged: a host's own bastion must not inherit the user of the one in
    // `defaults`.
    const own = required === undefined ? nodes : [first(nodes)];
    return mapped(properties, (inner, key) =>
      readNode(
        inner,
        own.map(node => child(node, key)),
      ),
    );
  }
  const node = first(nodes);
  if (item !== undefined) return items(node).map(entry => readNode(item, [entry]));
  const types = typesOf(schema);
  if (types.includes('object')) return linesOf(nodes);
  return (
    (types.includes('string') ? (schema.pattern === FOLDER ? folder(node) : text(node)) : undefined) ??
    (types.includes('boolean') ? truth(node) : undefined) ??
    (types.includes('integer') ? integer(node) : undefined) ??
    (types.includes('number') && node?.kind === 'scalar' && typeof node.value === 'number'
      ? { value: node.value, at: node.at }
      : undefined)
  );
}

/** The pattern of every key that is a folder on the machine. */
const FOLDER = '^/[A-Za-z0-9_.@+/-]*$';

/** Reads a folder without doubled or trailing slashes. */
function folder(node: Node | undefined): Placed<string> | undefined {
  const written = text(node);
  return written && { ...written, value: written.value.replace(/\/{2,}/g, '/').replace(/(.)\/$/, '$1') };
}

/** Merges mappings. For each key, the first mapping that has it wins. */
export const merged = (nodes: Nodes): MapNode => ({
  kind: 'map',
  at: FILE_START,
  entries: new Map(nodes.toReversed().flatMap(node => (node?.kind === 'map' ? [...node.entries] : []))),
});

export const linesOf = (nodes: Nodes): Lines =>
  [...merged(nodes).entries].map(([name, { key, value }]) => ({ name, key, value }));

/** Returns a value as StarRocks gets it; '' for a list or a mapping. A number keeps the digits that the user wrote. */
export const valueText = (value: Node): string =>
  value.kind !== 'scalar' ? '' : typeof value.value === 'number' ? value.source : String(value.value);

export const linesText = (lines: Lines): Record<string, string> =>
  Object.fromEntries(lines.map(({ name, value }) => [name, valueText(value)]));

/** Drops the places of the values, and fills in the schema's defaults. */
export function settle<N extends SchemaNode>(schema: N, values: Read<N>): Settled<N> {
  return settleOwn(schema, values) as Settled<N>;
}

function settleNode(reference: SchemaNode, values: unknown): unknown {
  if (typeof values !== 'object' || values === null) return settleOwn(reference, values);
  return once(settledBefore, values, reference, () => settleOwn(reference, values));
}

function settleOwn(reference: SchemaNode, values: unknown): unknown {
  const { properties, items: item, default: standard = null } = resolve(reference);
  if (properties !== undefined) {
    const read = values as Record<string, unknown>;
    return mapped(properties, (inner, key) => settleNode(inner, read[key]));
  }
  if (Array.isArray(values)) return item === undefined ? linesText(values) : values.map(one => settleNode(item, one));
  return (values as Placed<unknown> | undefined)?.value ?? standard;
}

function mapped(of: Readonly<Record<string, SchemaNode>>, value: (inner: SchemaNode, key: string) => unknown): object {
  const values: Record<string, unknown> = {};
  for (const key in of) values[key] = value(of[key] as SchemaNode, key);
  // V8 keeps an object that has grown key by key as a hash table, and reads a copy of it much faster.
  return { ...values };
}
