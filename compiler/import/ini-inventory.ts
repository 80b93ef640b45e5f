import { AnsibleInventory } from './inventory.ts';
import type { ImportLedger } from './ledger.ts';
import { parseIniValue } from './python-value.ts';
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
 * Reads an inventory as Ansible's plugin `ini` does. Unlike there, `;` may begin a comment behind a group or a machine.
 * @throws Unclear for a line that Ansible does not read either. A line may hold a password, so only its number is shown.
 */
export function readIniInventory(text: string, ledger: ImportLedger): AnsibleInventory {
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
