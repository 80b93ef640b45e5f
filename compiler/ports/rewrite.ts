import {
  isMap,
  isPair,
  isScalar,
  isSeq,
  type Node,
  type Pair,
  parseDocument,
  type YAMLMap,
  type YAMLSeq,
} from 'yaml';
import type { BeIndex } from '../contract/cluster-json.ts';
import type { BePorts, FePorts } from '../schema/cluster-yaml.ts';
import { applyEdits, type TextEdit } from '../source/node.ts';

/** Ports to write into cluster.yaml: those of all FEs, and those of BE instances. */
export interface PortsToWrite {
  readonly fe: Partial<FePorts>;
  readonly be: readonly {
    readonly address: string;
    readonly index: BeIndex;
    readonly ports: Partial<BePorts>;
  }[];
}

/**
 * Port numbers to write into cluster.yaml, nested as in the file. An object stands for a YAML mapping. A `Map` stands
 * for a YAML list, and holds only the items that change, by index.
 */
type Tree = number | { readonly [key: string]: Tree } | ReadonlyMap<number, Tree>;

/** Thrown if ports cannot be written into cluster.yaml in place, for example into an alias that other hosts share. */
class Unplaceable extends Error {}

/**
 * Writes ports into cluster.yaml. It only replaces and inserts characters, so comments, order and formatting stay.
 * @param text a cluster.yaml that compiles
 * @returns the new text, and the addresses (`defaults` for the FEs) whose ports the user must write by hand
 */
export function rewritePorts(
  text: string,
  requested: PortsToWrite,
): { text: string; unplacedAddresses: string[] } {
  const root = parseDocument(text, { version: '1.2' }).contents;
  if (!isMap(root))
    return { text, unplacedAddresses: ['defaults', ...requested.be.map(({ address }) => address)] };

  const edits: TextEdit[] = [];
  const unplaced: string[] = [];
  const attempt = (where: string, edit: () => TextEdit[]): void => {
    try {
      edits.push(...edit());
    } catch (error) {
      if (!(error instanceof Unplaceable)) throw error;
      unplaced.push(where);
    }
  };

  if (Object.keys(requested.fe).length > 0)
    attempt('defaults', () =>
      overlay(root, { defaults: { ports: requested.fe } }, text, 'master_host'),
    );

  const hosts = valueAt(root, 'hosts');
  const entries = new Map(
    (isSeq(hosts) ? hosts.items : []).toReversed().map(item => [addressOf(item), item]),
  );
  for (const [address, tree] of treesByAddress(requested))
    attempt(address, () => editHost(root, { entry: entries.get(address), address }, tree, text));

  return { text: applyEdits(text, edits), unplacedAddresses: unplaced };
}

function treesByAddress(requested: PortsToWrite): Map<string, { [key: string]: Tree }> {
  const trees = new Map<string, { [key: string]: Tree }>();

  for (const { address, index, ports } of requested.be) {
    if (Object.keys(ports).length === 0) continue;

    const tree = trees.get(address) ?? {};
    trees.set(address, tree);
    if (index === 0) tree['ports'] = ports;
    else if (index === 'cn') tree['cn'] = { ports };
    else tree['be'] = { instances: new Map(instancesOf(tree['be'])).set(index, { ports }) };
  }

  return trees;
}

const instancesOf = (be: Tree | undefined): ReadonlyMap<number, Tree> =>
  typeof be === 'object' && 'instances' in be && be['instances'] instanceof Map
    ? be['instances']
    : new Map();

function editHost(
  root: YAMLMap,
  { entry, address }: { readonly entry: unknown; readonly address: string },
  tree: { [key: string]: Tree },
  text: string,
): TextEdit[] {
  // Refuse to add `be.instances` at the host: it would hide the list in `defaults`, with its storage folders.
  const defaults = valueAt(root, 'defaults');
  const be = isMap(entry) ? valueAt(entry, 'be') : undefined;
  const hasOwnInstances = isMap(be) && be.has('instances');
  const inheritsInstances =
    !hasOwnInstances && isMap(defaults) && defaults.hasIn(['be', 'instances']);
  if ('be' in tree && inheritsInstances) throw new Unplaceable();

  if (isMap(entry)) return overlay(entry, tree, text);

  // Refuse to turn an anchored address into a mapping: its aliases would then no longer be addresses.
  if (!isScalar(entry) || entry.anchor !== undefined) throw new Unplaceable();
  const [from, to] = rangeOf(entry);
  return [{ from, to, text: `{ address: ${address}, ${flowEntries(tree)} }` }];
}

function addressOf(item: unknown): unknown {
  if (isScalar(item)) return item.value;
  return isMap(item) ? item.get('address') : undefined;
}

/**
 * Returns the edits that write `tree` over a mapping.
 * @param after the key below which a new entry of a block mapping goes; by default it goes to the end
 */
function overlay(
  map: YAMLMap,
  tree: { readonly [key: string]: Tree },
  text: string,
  after?: string,
): TextEdit[] {
  const edits: TextEdit[] = [];
  const missing: [string, Tree][] = [];

  for (const [key, value] of Object.entries(tree)) {
    const pair = pairOf(map, key);
    if (pair === undefined) missing.push([key, value]);
    else edits.push(...replaceValue(pair, value, text));
  }

  if (missing.length > 0) edits.push(insertEntries(map, missing, text, after));
  return edits;
}

function replaceValue(pair: Pair, value: Tree, text: string): TextEdit[] {
  const node = pair.value;
  if (isMap(node) && typeof value === 'object' && !(value instanceof Map))
    return overlay(node, asRecord(value), text);
  if (isSeq(node) && value instanceof Map) return overlayList(node, value, text);
  if (!isScalar(node)) throw new Unplaceable();

  const [from, to] = rangeOf(node);
  // A mapping may replace only an empty value or `true`, as in `cn: true`. Replacing another scalar would lose it.
  if (typeof value === 'object' && node.value !== null && node.value !== true)
    throw new Unplaceable();

  const needsSpace = from === to && text.charAt(from - 1) === ':';
  return [{ from, to, text: `${needsSpace ? ' ' : ''}${flow(value)}` }];
}

const asRecord = (value: object): { readonly [key: string]: Tree } =>
  value as { readonly [key: string]: Tree };

function overlayList(list: YAMLSeq, changes: ReadonlyMap<number, Tree>, text: string): TextEdit[] {
  const edits: TextEdit[] = [];
  const added: string[] = [];
  const last = Math.max(...changes.keys());

  for (let index = 0; index <= last; index += 1) {
    const value = changes.get(index);
    const item = list.items[index];
    if (index >= list.items.length) added.push(value === undefined ? '{}' : flow(value));
    else if (value !== undefined && isMap(item))
      edits.push(...overlay(item, asRecord(Object(value)), text));
    else if (value !== undefined) throw new Unplaceable();
  }

  if (added.length > 0) edits.push(insertItems(list, added, text));
  return edits;
}

function insertEntries(
  map: YAMLMap,
  entries: readonly [string, Tree][],
  text: string,
  after?: string,
): TextEdit {
  const written = entries.map(([key, value]) => `${key}: ${flow(value)}`);
  const [first] = map.items;
  if (map.flow === true || first === undefined) return insertFlow(map, written, text);

  const previous =
    (after === undefined ? undefined : pairOf(map, after)) ?? map.items.at(-1) ?? first;
  return insertLines(endOfPair(previous), columnOf(rangeOf(first.key)[0], text), written, text);
}

function insertItems(list: YAMLSeq, items: readonly string[], text: string): TextEdit {
  const last = list.items.at(-1);
  if (list.flow === true || last === undefined) return insertFlow(list, items, text);

  const dashOffset = text.lastIndexOf('-', rangeOf(list.items[0])[0]);
  const lines = items.map(item => `- ${item}`);
  return insertLines(endOfNode(last), columnOf(dashOffset, text), lines, text);
}

/** Inserts after the last element, or between the brackets of an empty collection. */
function insertFlow(
  collection: YAMLMap | YAMLSeq,
  written: readonly string[],
  text: string,
): TextEdit {
  const close = rangeOf(collection)[1] - 1;
  const last = collection.items.at(-1);
  if (last === undefined) return { from: close, to: close, text: ` ${written.join(', ')} ` };

  const end = isPair(last) ? endOfPair(last) : endOfNode(last);
  const hasTrailingComma = text.slice(end, close).trimStart().startsWith(',');
  if (!hasTrailingComma) return { from: end, to: end, text: `, ${written.join(', ')}` };

  const afterComma = text.indexOf(',', end) + 1;
  return { from: afterComma, to: afterComma, text: ` ${written.join(', ')},` };
}

/** Inserts new lines below the line that holds `end`, so that a comment on that line stays there. */
function insertLines(
  end: number,
  column: number,
  written: readonly string[],
  text: string,
): TextEdit {
  const newline = text.includes('\r\n') ? '\r\n' : '\n';
  const lines = written.map(line => `${' '.repeat(column)}${line}`).join(newline);
  if (text.charAt(end - 1) === '\n') return { from: end, to: end, text: `${lines}${newline}` };

  const lineEnd = text.indexOf('\n', end);
  if (lineEnd < 0) return { from: text.length, to: text.length, text: `${newline}${lines}` };
  return { from: lineEnd + 1, to: lineEnd + 1, text: `${lines}${newline}` };
}

function endOfPair(pair: Pair): number {
  return pair.value === null ? rangeOf(pair.key)[1] : endOfNode(pair.value);
}

function endOfNode(node: unknown): number {
  const isBlockCollection = (isMap(node) || isSeq(node)) && node.flow !== true;
  const last = isBlockCollection ? node.items.at(-1) : undefined;
  if (last === undefined) return rangeOf(node)[1];

  return isPair(last) ? endOfPair(last) : endOfNode(last);
}

/** Returns the column of an offset, from 0. A byte order mark does not count as a column. */
const columnOf = (offset: number, text: string): number =>
  text.slice(text.lastIndexOf('\n', offset - 1) + 1, offset).replace('\ufeff', '').length;

const pairOf = (map: YAMLMap, key: string): Pair | undefined =>
  map.items.find(pair => isScalar(pair.key) && pair.key.value === key);

const valueAt = (map: YAMLMap, key: string): unknown => pairOf(map, key)?.value;

function rangeOf(node: unknown): readonly [number, number] {
  const range = (node as Node | undefined)?.range;
  if (range === undefined || range === null) throw new Unplaceable();
  return [range[0], range[1]];
}

/** Renders a tree in YAML's flow style, on one line. */
function flow(tree: Tree): string {
  if (typeof tree === 'number') return String(tree);
  if (tree instanceof Map) {
    const items = Array.from({ length: Math.max(...tree.keys()) + 1 }, (_, index) =>
      tree.get(index),
    );
    return `[${items.map(item => (item === undefined ? '{}' : flow(item))).join(', ')}]`;
  }
  return `{ ${flowEntries(asRecord(tree))} }`;
}

const flowEntries = (tree: { readonly [key: string]: Tree }): string =>
  Object.entries(tree)
    .map(([key, value]) => `${key}: ${flow(value)}`)
    .join(', ');
