import { AnsibleInventory, type InventoryGroup } from './inventory.ts';
import type { ImportedKeyTracker } from './ledger.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';
import { ImportError } from './server.ts';

const GROUP_HEADER = /^\[([^\s:\]]+)(?::(\w+))?\]\s*(?:[#;].*)?$/;

const linesOf = (text: string): string[] => text.split(/\r\n|\n|\r/).map(line => line.trim());

const isComment = (line: string): boolean => /^([#;]|$)/.test(line);

/**
 * Whether the text is an INI inventory. YAML can have lines such as `[fe]` too, so the first line must not look like
 * YAML.
 */
export function isIniInventory(text: string): boolean {
  const lines = linesOf(text).filter(line => !isComment(line));
  return !/^([-{%]|[^\s[]+\s*:(\s|$))/.test(lines[0] ?? '') && lines.some(line => GROUP_HEADER.test(line));
}

/**
 * Parses an INI inventory as Ansible does, except that `;` may also begin a comment after a group or a machine.
 * @throws ImportError for a line that Ansible refuses too. It shows only the number, as a line may hold a password.
 */
export function readIniInventory(text: string, ledger: ImportedKeyTracker): AnsibleInventory {
  const inventory = new AnsibleInventory(ledger);
  const declared = new Set(['all', 'ungrouped']);
  let [group, section] = [inventory.group('ungrouped'), 'hosts'];
  for (const [index, line] of linesOf(text).entries()) {
    if (isComment(line)) continue;
    const refuse = (what: string): never => {
      throw new ImportError(`Line ${index + 1} ${what}.`);
    };
    const variable = (word: string): [string, unknown] => {
      const [, name, value = ''] = /^([^=]+?)\s*=\s*(.*)$/.exec(word) ?? [];
      return [name ?? refuse('has a variable that is not `name=value`'), parseIniValue(value)];
    };
    const [, name, kind = 'hosts'] = GROUP_HEADER.exec(line) ?? [];
    if (name !== undefined) {
      if (!['hosts', 'vars', 'children'].includes(kind))
        refuse(`has :${kind}, but Ansible knows :hosts, :vars and :children`);
      if (kind !== 'vars') declared.add(name);
      [group, section] = [inventory.group(name), kind];
    } else if (/^\[.*\]$/.test(line)) refuse('is no name of a group. Write it as in [fe], without blanks');
    else if (section === 'vars') inventory.addVariables(group, Object.fromEntries([variable(line)]));
    else {
      const [first = '', ...words] = wordsOf(line) ?? refuse('has a quote that is never closed');
      if (section === 'hosts') inventory.addMachines(group, first, Object.fromEntries(words.map(variable)));
      else if (words.length > 0) refuse('names more than one group');
      else inventory.addChild(group, inventory.group(first));
    }
  }
  for (const { name, parents } of inventory.groups.values()) {
    const [parent] = parents;
    if (parent !== undefined && !declared.has(name))
      throw new ImportError(`[${parent.name}:children] names the group ${name}, which the file does not have.`);
  }
  return inventory;
}

const WORD = String.raw`(?:"(?:[^"\\]|\\.)*"|'[^']*'|\\.|[^\s"'\\#])+`;

/** Splits a line as Python's `shlex` does, up to its comment. Returns undefined if a quote is not closed. */
function wordsOf(line: string): string[] | undefined {
  const found = [...line.matchAll(new RegExp(String.raw`(?!;)(${WORD})\s*`, 'gy'))];
  const rest = line.slice(found.reduce((length, [whole]) => length + whole.length, 0));
  return isComment(rest) ? found.map(([, word = '']) => unquoted(word)) : undefined;
}

const unquoted = (word: string): string =>
  word.replace(
    /"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/g,
    (_, double: string | undefined, single: string | undefined, escaped: string) =>
      double?.replace(/\\(["\\])/g, '$1') ?? single ?? escaped,
  );

const TEXT = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`;
const SCALAR = String.raw`${TEXT}|-?(?:(?:0|[1-9]\d*(?:_\d+)*)(?:\.\d+)?)|True|False|None`;
const ITEMS = String.raw`\s*(?:(?:${SCALAR})\s*(?:,\s*(?:${SCALAR})\s*)*(?:,\s*)?)?`;
const LITERAL = new RegExp(String.raw`^(?:(${SCALAR})|\[(${ITEMS})\]|(${ITEMS}))\s*(?:#.*)?$`);

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '\\': '\\', '"': '"', "'": "'" };

/**
 * Reads a value of an INI inventory as Ansible does: a Python literal, optionally followed by a comment. Anything else
 * is text up to the end of the line.
 */
function parseIniValue(written: string): string | string[] {
  const [, scalar, list, tuple] = LITERAL.exec(written) ?? [];
  if (scalar !== undefined) return scalarValue(scalar);
  const items = list ?? (tuple || undefined);
  return items === undefined ? written : (items.match(new RegExp(SCALAR, 'g')) ?? []).map(scalarValue);
}

function scalarValue(literal: string): string {
  if (literal === 'None') return '';
  if (!/^["']/.test(literal)) return literal.replaceAll('_', '');
  return literal.slice(1, -1).replace(/\\(.)/g, (pair, sign: string) => ESCAPES[sign] ?? pair);
}

/**
 * Reads an inventory of Ansible in YAML or JSON.
 * @throws ImportError if a pattern names no machines
 */
export function readYamlInventory(root: PlainMapping, ledger: ImportedKeyTracker): AnsibleInventory {
  const inventory = new AnsibleInventory(ledger);
  const add = (name: string, written: unknown, above: string): InventoryGroup => {
    const group = inventory.group(name);
    if (!isPlainMapping(written) && written !== '')
      ledger.enter({ part: 'the file', machine: null }, { [name]: written });
    // The order counts: of two values for one variable, the later wins.
    for (const [key, below] of Object.entries(asPlainMapping(written))) {
      if (key === 'hosts') {
        for (const [pattern, own] of members(below)) {
          inventory.addMachines(
            group,
            pattern,
            isPlainMapping(own) || own === '' ? asPlainMapping(own) : { 'its value': own },
          );
          if (above !== 'all') group.listedBelow.add(above);
        }
      } else if (key === 'children')
        for (const [child, keys] of members(below)) inventory.addChild(group, add(child, keys, name));
      else if (key === 'vars' && (isPlainMapping(below) || below === ''))
        inventory.addVariables(group, asPlainMapping(below));
      else ledger.enter({ part: `the group ${name}`, machine: null }, { [key]: below });
    }
    return group;
  };
  for (const [name, group] of Object.entries(root)) add(name, group, 'all');
  return inventory;
}

/** Returns the entries under `hosts` or `children`. Ansible wants a mapping, but people also write a name or a list. */
const members = (written: unknown): [name: string, keys: unknown][] =>
  [written || []].flat().flatMap(one => (isPlainMapping(one) ? Object.entries(one) : [[String(one), '']]));
