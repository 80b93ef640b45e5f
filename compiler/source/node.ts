import type { Located, Span } from './span.ts';

/**
 * cluster.yaml as plain data, in which every key and value knows its place. Aliases are resolved, and tags are refused.
 */
export type YamlNode = ScalarNode | MapNode | ListNode;

export interface ScalarNode {
  readonly kind: 'scalar';
  readonly at: Span;
  readonly value: string | number | boolean | null;
  /** The scalar as written in the file. It is kept because parsing a number can lose digits, as in `1.10`. */
  readonly source: string;
}

export interface MapNode {
  readonly kind: 'map';
  readonly at: Span;
  readonly entries: ReadonlyMap<string, MapEntry>;
}

export interface MapEntry {
  readonly key: Span;
  readonly value: YamlNode;
  /** No colon follows the key, as in `{ a: 1, b }`. */
  readonly isBare?: boolean;
}

export interface ListNode {
  readonly kind: 'list';
  readonly at: Span;
  readonly items: readonly YamlNode[];
}

/** Returns the value of a key, or undefined if the node is not a mapping or lacks the key. */
export function childNode(node: YamlNode | undefined, key: string): YamlNode | undefined {
  return node?.kind === 'map' ? node.entries.get(key)?.value : undefined;
}

export function listItems(node: YamlNode | undefined): readonly YamlNode[] {
  return node?.kind === 'list' ? node.items : [];
}

/** Applies `change` to each item. Returns the same node if no item changes. */
export function mapListItems(list: ListNode, change: (item: YamlNode) => YamlNode): ListNode {
  const items = list.items.map(change);
  return items.every((item, index) => item === list.items[index]) ? list : { ...list, items };
}

/** Applies `change` to each value. Returns the same node if no value changes. */
export function mapEntryValues(map: MapNode, change: (value: YamlNode, name: string) => YamlNode): MapNode {
  const changed = [...map.entries].flatMap(([name, entry]): [string, MapEntry][] => {
    const value = change(entry.value, name);
    return value === entry.value ? [] : [[name, { ...entry, value }]];
  });
  return changed.length === 0 ? map : { ...map, entries: new Map([...map.entries, ...changed]) };
}

/** Returns a text and its place, or undefined for any other value, which the schema reports. */
export function textValue(node: YamlNode | undefined): Located<string> | undefined {
  return node?.kind === 'scalar' && typeof node.value === 'string' ? { value: node.value, at: node.at } : undefined;
}

/**
 * Returns a whole number and its place, or undefined. Accepts a number in quotes too: the schema reports the quotes,
 * and the rules need the number that the user meant.
 */
export function integerValue(node: YamlNode | undefined): Located<number> | undefined {
  if (node?.kind !== 'scalar') return undefined;
  const value =
    typeof node.value === 'string' && /^\d[\d_]*$/.test(node.value) ? node.value.replaceAll('_', '') : node.value;
  return Number.isSafeInteger(Number(value)) && value !== null && typeof value !== 'boolean' && value !== ''
    ? { value: Number(value), at: node.at }
    : undefined;
}

export function booleanValue(node: YamlNode | undefined): Located<boolean> | undefined {
  return node?.kind === 'scalar' && typeof node.value === 'boolean' ? { value: node.value, at: node.at } : undefined;
}

/** Converts a node to JavaScript values, for the schema's validator. */
export function toPlainData(node: YamlNode): unknown {
  if (node.kind === 'scalar') return node.value;
  if (node.kind === 'list') return node.items.map(toPlainData);
  // Without a prototype, a key `__proto__` in the file stays a key.
  const object: Record<string, unknown> = Object.create(null);
  for (const [key, entry] of node.entries) object[key] = toPlainData(entry.value);
  return object;
}
