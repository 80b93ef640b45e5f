import { expandAddressRange } from '../rules/address-slip.ts';
import type { TextEdit } from '../source/edit.ts';
import { childNode, listItems, textValue, type YamlNode } from '../source/node.ts';
import { parseClusterYaml } from '../source/parse.ts';

/** Finds the edits that give each machine of a range an entry of its own, with all keys that the range has. */
export function expandHostRanges(text: string): TextEdit[] {
  const root = parseClusterYaml(text).root ?? undefined;
  // A set, because an alias can make `clients.hosts` the same list as `hosts`.
  const lists = new Set([childNode(root, 'hosts'), childNode(childNode(root, 'clients'), 'hosts')]);
  return [...lists].flatMap(list =>
    list === undefined ? [] : [...new Set(listItems(list))].flatMap(entry => expandRangeEntry(text, list, entry)),
  );
}

function expandRangeEntry(text: string, list: YamlNode, entry: YamlNode): TextEdit[] {
  const address = textValue(entry) ?? textValue(childNode(entry, 'address'));
  const several = address && expandAddressRange(address.value);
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
