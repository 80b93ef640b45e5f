/** A range of cluster.yaml: offsets into its text in UTF-16 units, `end` exclusive. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** A value and the place to which a message about it points. */
export interface Located<T> {
  readonly value: T;
  readonly at: Span;
}

/** The span for a finding about the whole file, or about something that the file lacks. */
export const FILE_START: Span = { start: 0, end: 0 };

/** Returns the number of the line that holds an offset, from 1. */
export const lineNumberAt = (text: string, offset: number): number =>
  text.slice(0, offset).split('\n').length;

/**
 * Replaces the characters from `from` to `to` (exclusive) with `text`. It is an insertion if both offsets are equal.
 */
export interface TextEdit {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/** Returns the text with all edits. Several insertions at one place keep their order. */
export function applyEdits(text: string, edits: readonly TextEdit[]): string {
  const parts: string[] = [];
  let offset = 0;

  for (const { from, to, text: inserted } of edits.toSorted((a, b) => a.from - b.from)) {
    parts.push(text.slice(offset, from), inserted);
    offset = to;
  }

  return [...parts, text.slice(offset)].join('');
}

/** Returns the edit with `mapSpan` applied to its offsets. */
export function mapEditOffsets(
  { from, to, text }: TextEdit,
  mapSpan: (span: Span) => Span,
): TextEdit {
  const { start, end } = mapSpan({ start: from, end: to });
  return { from: start, to: end, text };
}

/** Merges two lists of edits in the order of the text, and drops each of `edits` that begins inside one of `larger`. */
export function mergeEditsDroppingOverlaps(
  edits: readonly TextEdit[],
  larger: readonly TextEdit[],
): TextEdit[] {
  const isCovered = (edit: TextEdit): boolean =>
    larger.some(({ from, to }) => from <= edit.from && edit.from < to);
  return [...larger, ...edits.filter(edit => !isCovered(edit))].toSorted((a, b) => a.from - b.from);
}

/**
 * cluster.yaml as plain data, in which every key and value knows its place. Aliases are resolved, and tags are refused.
 */
export type YamlNode = ScalarNode | MapNode | ListNode;

export interface ScalarNode {
  readonly kind: 'scalar';
  readonly at: Span;
  readonly value: string | number | boolean | null;
  /** The scalar as written in the file. It is kept because parsing a number can lose digits, as in `1.10`. */
  readonly sourceText: string;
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
  readonly lacksColon?: boolean;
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
export function mapEntryValues(
  map: MapNode,
  change: (value: YamlNode, name: string) => YamlNode,
): MapNode {
  const changed = [...map.entries].flatMap(([name, entry]): [string, MapEntry][] => {
    const value = change(entry.value, name);
    return value === entry.value ? [] : [[name, { ...entry, value }]];
  });
  return changed.length === 0 ? map : { ...map, entries: new Map([...map.entries, ...changed]) };
}

/** Returns a text and its place, or undefined for any other value, which the schema reports. */
export function textValue(node: YamlNode | undefined): Located<string> | undefined {
  return node?.kind === 'scalar' && typeof node.value === 'string'
    ? { value: node.value, at: node.at }
    : undefined;
}

/**
 * Returns a whole number and its place, or undefined. Accepts a number in quotes too: the schema reports the quotes,
 * and the rules need the number that the user meant.
 */
export function integerValue(node: YamlNode | undefined): Located<number> | undefined {
  if (node?.kind !== 'scalar') return undefined;

  const value =
    typeof node.value === 'string' && /^\d[\d_]*$/.test(node.value)
      ? node.value.replaceAll('_', '')
      : node.value;
  const isInteger =
    value !== null &&
    typeof value !== 'boolean' &&
    value !== '' &&
    Number.isSafeInteger(Number(value));
  return isInteger ? { value: Number(value), at: node.at } : undefined;
}

export function booleanValue(node: YamlNode | undefined): Located<boolean> | undefined {
  return node?.kind === 'scalar' && typeof node.value === 'boolean'
    ? { value: node.value, at: node.at }
    : undefined;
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
