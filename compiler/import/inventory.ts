import { splitPort } from '../contract/address.ts';
import type { ImportedFileSetting, ImportedKeyTracker } from './ledger.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';
import { ImportError } from './server.ts';

export interface InventoryGroup {
  readonly name: string;
  readonly parents: Set<InventoryGroup>;
  readonly children: Set<InventoryGroup>;
  /** The group's own machines, without those of its children. */
  readonly ownMachineNames: Set<string>;
  /** The parent groups under which a YAML inventory lists machines of this group. */
  readonly listingParentNames: Set<string>;
  /** Ordered by precedence, the highest first. */
  readonly variables: ImportedFileSetting[];
  /** The group's `ansible_group_priority`. Among groups of equal depth, the variables of the higher priority win. */
  priority: number;
}

export interface InventoryMachine {
  readonly groups: Set<InventoryGroup>;
  /** Ordered by precedence, the highest first. */
  readonly variables: ImportedFileSetting[];
}

/** The groups and machines of an inventory. As in Ansible, all mentions of one name are merged. */
export class AnsibleInventory {
  readonly groupsByName = new Map<string, InventoryGroup>();
  readonly machinesByName = new Map<string, InventoryMachine>();
  readonly keyTracker: ImportedKeyTracker;

  constructor(ledger: ImportedKeyTracker) {
    this.keyTracker = ledger;
  }

  group(name: string): InventoryGroup {
    const group = this.groupsByName.get(name) ?? {
      name,
      parents: new Set(),
      children: new Set(),
      ownMachineNames: new Set(),
      listingParentNames: new Set(),
      variables: [],
      priority: 1,
    };
    this.groupsByName.set(name, group);
    return group;
  }

  addChild(parent: InventoryGroup, child: InventoryGroup): void {
    parent.children.add(child);
    child.parents.add(parent);
  }

  addVariables(group: InventoryGroup, { ansible_group_priority: priority, ...variables }: PlainMapping): void {
    if (priority !== undefined) group.priority = Number(priority);
    group.variables.unshift(...this.keyTracker.enter({ section: `the group ${group.name}`, machine: null }, variables));
  }

  /**
   * Adds the machines of a host pattern to a group.
   * @throws ImportError if the pattern names no machines
   */
  addMachines(group: InventoryGroup, pattern: string, variables: PlainMapping): void {
    for (const written of expandHostPattern(pattern)) {
      const { host, port } = splitPort(written);
      const name = /^\[(.*:.*:.*)\]$/.exec(host)?.[1] ?? host;
      if (/[[\]]/.test(name)) throw new ImportError(`${pattern} is not an Ansible range. Write it as in db[1:3].`);
      const place = { section: 'the machines', machine: name };
      const machine = this.machinesByName.get(name) ?? { groups: new Set(), variables: [] };
      if (port !== undefined) {
        // Ansible reads the port in `name:port` only at the first mention of a machine.
        if (!this.machinesByName.has(name))
          machine.variables.push(...this.keyTracker.enter(place, { ansible_port: port }));
        else if (!machine.variables.some(({ name, valueText }) => name === 'ansible_port' && valueText === port))
          throw new ImportError(
            `Ansible ignores the port in ${written}, because ${name} appears above without it. Write \`ansible_port\`.`,
          );
      }
      this.machinesByName.set(name, machine);
      machine.variables.unshift(...this.keyTracker.enter(place, variables));
      machine.groups.add(group);
      group.ownMachineNames.add(name);
    }
  }

  /**
   * Returns all groups of a machine in Ansible's order of precedence for variables: the most deeply nested first, then
   * by highest priority, then in reverse order of name.
   */
  groupsOf({ groups }: InventoryMachine): InventoryGroup[] {
    return withAncestorGroups([...groups, this.group('all')]).toSorted(
      (a, b) => depthOf(b) - depthOf(a) || b.priority - a.priority || (a.name < b.name ? 1 : -1),
    );
  }
}

/**
 * Returns the groups with all their ancestors or descendants. One loop suffices, because iterating a Set also visits
 * the entries that are added meanwhile, each once.
 */
function reachableGroups(groups: Iterable<InventoryGroup>, way: 'parents' | 'children'): InventoryGroup[] {
  const all = new Set(groups);
  for (const group of all) for (const next of group[way]) all.add(next);
  return [...all];
}

export const withAncestorGroups = (groups: Iterable<InventoryGroup>): InventoryGroup[] =>
  reachableGroups(groups, 'parents');

export const withDescendantGroups = (groups: Iterable<InventoryGroup>): InventoryGroup[] =>
  reachableGroups(groups, 'children');

/** Returns the machines of the groups and of their children. */
export const machinesOfGroups = (groups: Iterable<InventoryGroup>): Set<string> =>
  new Set(withDescendantGroups(groups).flatMap(({ ownMachineNames }) => [...ownMachineNames]));

/**
 * Returns a group's depth: the length of its longest chain of parents up to the group `all`. The search stops at the
 * number of ancestors, in case groups form a cycle.
 */
function depthOf(group: InventoryGroup): number {
  const most = withAncestorGroups([group]).length;
  let depth = 0;
  for (let level = [group]; depth < most; depth += 1) {
    const named = level.filter(({ name }) => name !== 'all');
    if (named.length === 0) break;
    level = [...new Set(named.flatMap(({ parents }) => [...parents]))];
  }
  return depth;
}

const MAX_RANGE_MACHINES = 10_000;
const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const range = /\[(?:(\d*):(\d+)|([a-z]):([a-z]))(?::([1-9]\d*))?\]/i;

/**
 * Returns the machines of a pattern in an inventory of Ansible: `db[1:3]`, `db[01:10:2]`, `db-[a:c]`, or a single name.
 * @throws ImportError if a range is empty or too large
 */
function expandHostPattern(pattern: string): string[] {
  const [whole, from = '', to, a = '', z = '', step = '1'] = range.exec(pattern) ?? [];
  if (whole === undefined) return [pattern];
  if (/^0./.test(from) && from.length !== to?.length)
    throw new ImportError(`Both numbers of the range ${pattern} need the same number of digits.`);
  const [first, last] = to === undefined ? [LETTERS.indexOf(a), LETTERS.indexOf(z)] : [Number(from), Number(to)];
  const count = Math.floor((last - first) / Number(step)) + 1;
  const written = (number: number): string =>
    to === undefined ? LETTERS.charAt(number) : String(number).padStart(from.length, '0');
  const all: string[] = [];
  for (let index = 0; index < count && all.length <= MAX_RANGE_MACHINES; index += 1)
    all.push(...expandHostPattern(pattern.replace(whole, written(first + index * Number(step)))));
  if (all.length === 0 || all.length > MAX_RANGE_MACHINES)
    throw new ImportError(`The range ${pattern} must have 1 to ${MAX_RANGE_MACHINES} machines.`);
  return all;
}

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
    } else if (/^\[.*\]$/.test(line)) refuse('is not a group name. Write it as in [fe], without spaces');
    else if (section === 'vars') inventory.addVariables(group, Object.fromEntries([variable(line)]));
    else {
      const [first = '', ...words] = wordsOf(line) ?? refuse('has a quote that is never closed');
      if (section === 'hosts') inventory.addMachines(group, first, Object.fromEntries(words.map(variable)));
      else if (words.length > 0) refuse('names more than one group');
      else inventory.addChild(group, inventory.group(first));
    }
  }
  for (const { name, parents } of inventory.groupsByName.values()) {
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
      ledger.enter({ section: 'the file', machine: null }, { [name]: written });
    // The order counts: of two values for one variable, the later wins.
    for (const [key, below] of Object.entries(asPlainMapping(written))) {
      if (key === 'hosts') {
        for (const [pattern, own] of members(below)) {
          inventory.addMachines(
            group,
            pattern,
            isPlainMapping(own) || own === '' ? asPlainMapping(own) : { 'its value': own },
          );
          if (above !== 'all') group.listingParentNames.add(above);
        }
      } else if (key === 'children')
        for (const [child, keys] of members(below)) inventory.addChild(group, add(child, keys, name));
      else if (key === 'vars' && (isPlainMapping(below) || below === ''))
        inventory.addVariables(group, asPlainMapping(below));
      else ledger.enter({ section: `the group ${name}`, machine: null }, { [key]: below });
    }
    return group;
  };
  for (const [name, group] of Object.entries(root)) add(name, group, 'all');
  return inventory;
}

/** Returns the entries under `hosts` or `children`. Ansible wants a mapping, but people also write a name or a list. */
const members = (written: unknown): [name: string, keys: unknown][] =>
  [written || []].flat().flatMap(one => (isPlainMapping(one) ? Object.entries(one) : [[String(one), '']]));
