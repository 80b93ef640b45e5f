import { severalAddresses } from '../rules/address-slip.ts';
import type { Edit } from '../source/edit.ts';
import { child, items, type Node, text as textOf } from '../source/node.ts';
import { parse } from '../source/parse.ts';

/** Finds the edits that give each machine of a range an entry of its own, with all keys that the range has. */
export function machineEdits(text: string): Edit[] {
  const root = parse(text).root ?? undefined;
  // A set, because an alias can make `clients.hosts` the same list as `hosts`.
  const lists = new Set([child(root, 'hosts'), child(child(root, 'clients'), 'hosts')]);
  return [...lists].flatMap(list =>
    list === undefined ? [] : [...new Set(items(list))].flatMap(entry => entryEdits(text, list, entry)),
  );
}

function entryEdits(text: string, list: Node, entry: Node): Edit[] {
  const address = textOf(entry) ?? textOf(child(entry, 'address'));
  const several = address && severalAddresses(address.value);
  if (address === undefined || several === undefined) return [];
  const { start } = entry.at;
  // Skip a range with an anchor: afterwards, its aliases would refer to only one of the machines.
  if ([start, address.at.start].some(at => /&\S+ +$/.test(lineBefore(text, at)))) return [];
  const before = lineBefore(text, start);
  const isFlow = text.charAt(list.at.start) === '[';
  if (!isFlow && !/^ *- +$/.test(before)) return [];
  const [head, tail] = [text.slice(start, address.at.start), text.slice(address.at.end, entry.at.end).trimEnd()];
  const separator = isFlow ? ', ' : `${lineEndBefore(text, start)}${before}`;
  const entries = several.map(one => `${head}${one}${tail}`);
  return [{ from: start, to: address.at.end + tail.length, text: entries.join(separator) }];
}

const lineBefore = (text: string, at: number): string => text.slice(text.lastIndexOf('\n', at - 1) + 1, at);

const lineEndBefore = (text: string, at: number): string =>
  text.charAt(text.lastIndexOf('\n', at) - 1) === '\r' ? '\r\n' : '\n';
