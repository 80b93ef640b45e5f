import { splitPort } from '../contract/address.ts';
import { MAX_MACHINES } from '../rules/limits.ts';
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

  constructor(keyTracker: ImportedKeyTracker) {
    this.keyTracker = keyTracker;
  }

  /** Returns the group of this name, and creates it at its first mention. */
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

  addVariables(
    group: InventoryGroup,
    { ansible_group_priority: priority, ...variables }: PlainMapping,
  ): void {
    if (priority !== undefined) group.priority = Number(priority);
    group.variables.unshift(
      ...this.keyTracker.enter({ section: `the group ${group.name}`, machine: null }, variables),
    );
  }

  /**
   * Adds the machines of a host pattern to a group.
   * @throws ImportError if the pattern names no machines
   */
  addMachines(group: InventoryGroup, pattern: string, variables: PlainMapping): void {
    for (const written of expandHostPattern(pattern)) {
      const { host, port } = splitPort(written);
      const name = /^\[(.*:.*:.*)\]$/.exec(host)?.[1] ?? host;
      if (/[[\]]/.test(name))
        throw new ImportError(`${pattern} is not an Ansible range. Write it as in db[1:3].`);

      const place = { section: 'the machines', machine: name };
      const isFirstMention = !this.machinesByName.has(name);
      const machine = this.machinesByName.get(name) ?? { groups: new Set(), variables: [] };

      if (port !== undefined) {
        // Ansible reads the port in `name:port` only at the first mention of a machine.
        if (isFirstMention)
          machine.variables.push(...this.keyTracker.enter(place, { ansible_port: port }));
        else if (!hasSshPort(machine, port))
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

const hasSshPort = ({ variables }: InventoryMachine, port: string): boolean =>
  variables.some(({ name, valueText }) => name === 'ansible_port' && valueText === port);

/**
 * Returns the groups with all their ancestors or descendants. A single loop suffices, because iterating a Set also visits
 * the entries that are added meanwhile, each once.
 */
function reachableGroups(
  groups: Iterable<InventoryGroup>,
  direction: 'parents' | 'children',
): InventoryGroup[] {
  const reached = new Set(groups);
  for (const group of reached) for (const neighbor of group[direction]) reached.add(neighbor);
  return [...reached];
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
  const maxDepth = withAncestorGroups([group]).length;
  let depth = 0;

  for (let level = [group]; depth < maxDepth; depth += 1) {
    const named = level.filter(({ name }) => name !== 'all');
    if (named.length === 0) break;
    level = [...new Set(named.flatMap(({ parents }) => [...parents]))];
  }

  return depth;
}

const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const RANGE = /\[(?:(\d*):(\d+)|([a-z]):([a-z]))(?::([1-9]\d*))?\]/i;

/**
 * Returns the machines of a pattern in an inventory of Ansible: `db[1:3]`, `db[01:10:2]`, `db-[a:c]`, or a single name.
 * @throws ImportError if a range is empty or too large
 */
function expandHostPattern(pattern: string): string[] {
  const [range, fromNumber = '', toNumber, fromLetter = '', toLetter = '', step = '1'] =
    RANGE.exec(pattern) ?? [];
  if (range === undefined) return [pattern];

  const hasLeadingZero = /^0./.test(fromNumber);
  if (hasLeadingZero && fromNumber.length !== toNumber?.length)
    throw new ImportError(`Both numbers of the range ${pattern} need the same number of digits.`);

  const isAlphabetic = toNumber === undefined;
  const first = isAlphabetic ? LETTERS.indexOf(fromLetter) : Number(fromNumber);
  const last = isAlphabetic ? LETTERS.indexOf(toLetter) : Number(toNumber);
  const count = Math.floor((last - first) / Number(step)) + 1;

  const names: string[] = [];
  for (let index = 0; index < count && names.length <= MAX_MACHINES; index += 1) {
    const position = first + index * Number(step);
    const member = isAlphabetic
      ? LETTERS.charAt(position)
      : String(position).padStart(fromNumber.length, '0');
    names.push(...expandHostPattern(pattern.replace(range, member)));
  }

  if (names.length === 0 || names.length > MAX_MACHINES)
    throw new ImportError(`The range ${pattern} must have 1 to ${MAX_MACHINES} machines.`);
  return names;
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
  const beginsLikeYaml = /^([-{%]|[^\s[]+\s*:(\s|$))/.test(lines[0] ?? '');
  return !beginsLikeYaml && lines.some(line => GROUP_HEADER.test(line));
}

/**
 * Parses an INI inventory as Ansible does, except that `;` may also begin a comment after a group or a machine.
 * @throws ImportError for a line that Ansible refuses too. It shows only the number, as a line may hold a password.
 */
export function readIniInventory(text: string, keyTracker: ImportedKeyTracker): AnsibleInventory {
  const inventory = new AnsibleInventory(keyTracker);
  const declaredGroups = new Set(['all', 'ungrouped']);
  let section: IniSection = { group: inventory.group('ungrouped'), kind: 'hosts' };

  for (const [index, line] of linesOf(text).entries()) {
    if (isComment(line)) continue;

    const [, name, kind = 'hosts'] = GROUP_HEADER.exec(line) ?? [];
    if (name === undefined) {
      readSectionLine(inventory, section, line, index + 1);
      continue;
    }

    if (!['hosts', 'vars', 'children'].includes(kind))
      throw lineError(index + 1, `has :${kind}, but Ansible knows :hosts, :vars and :children`);
    if (kind !== 'vars') declaredGroups.add(name);
    section = { group: inventory.group(name), kind };
  }

  for (const { name, parents } of inventory.groupsByName.values()) {
    const [parent] = parents;
    if (parent !== undefined && !declaredGroups.has(name))
      throw new ImportError(
        `[${parent.name}:children] names the group ${name}, which the file does not have.`,
      );
  }

  return inventory;
}

/** The lines below a header such as `[fe]`, `[fe:vars]` or `[fe:children]`. */
interface IniSection {
  readonly group: InventoryGroup;
  readonly kind: string;
}

const lineError = (lineNumber: number, complaint: string): ImportError =>
  new ImportError(`Line ${lineNumber} ${complaint}.`);

/** Adds the variable, the machines or the child group of one line to the section's group. */
function readSectionLine(
  inventory: AnsibleInventory,
  section: IniSection,
  line: string,
  lineNumber: number,
): void {
  if (/^\[.*\]$/.test(line))
    throw lineError(lineNumber, 'is not a group name. Write it as in [fe], without spaces');

  const { group, kind } = section;
  if (kind === 'vars') {
    inventory.addVariables(group, parseVariables([line], lineNumber));
    return;
  }

  const words = wordsOf(line);
  if (words === undefined) throw lineError(lineNumber, 'has a quote that is never closed');

  const [name = '', ...furtherWords] = words;
  if (kind === 'hosts')
    inventory.addMachines(group, name, parseVariables(furtherWords, lineNumber));
  else if (furtherWords.length > 0) throw lineError(lineNumber, 'names more than one group');
  else inventory.addChild(group, inventory.group(name));
}

function parseVariables(assignments: readonly string[], lineNumber: number): PlainMapping {
  const variables = assignments.map(assignment => {
    const [, name, value = ''] = /^([^=]+?)\s*=\s*(.*)$/.exec(assignment) ?? [];
    if (name === undefined) throw lineError(lineNumber, 'has a variable that is not `name=value`');
    return [name, parseIniValue(value)] as const;
  });

  const repeated = variables.find(
    ([name], index) => variables.findIndex(([other]) => other === name) < index,
  );
  if (repeated !== undefined)
    throw lineError(lineNumber, `sets ${repeated[0]} twice. Delete the wrong one`);
  return Object.fromEntries(variables);
}

const WORD = String.raw`(?:"(?:[^"\\]|\\.)*"|'[^']*'|\\.|[^\s"'\\#])+`;

/** Splits a line as Python's `shlex` does, up to its comment. Returns undefined if a quote is not closed. */
function wordsOf(line: string): string[] | undefined {
  const matches = [...line.matchAll(new RegExp(String.raw`(?!;)(${WORD})\s*`, 'gy'))];
  const rest = line.slice(matches.reduce((length, [whole]) => length + whole.length, 0));
  return isComment(rest) ? matches.map(([, word = '']) => unquoted(word)) : undefined;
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

const ESCAPES: Readonly<Record<string, string>> = {
  n: '\n',
  t: '\t',
  r: '\r',
  '\\': '\\',
  '"': '"',
  "'": "'",
};

/**
 * Reads a value of an INI inventory as Ansible does: a Python literal, optionally followed by a comment. Anything else
 * is text up to the end of the line.
 */
function parseIniValue(written: string): string | string[] {
  const [, scalar, list, tuple] = LITERAL.exec(written) ?? [];
  if (scalar !== undefined) return scalarValue(scalar);

  const items = list ?? (tuple || undefined);
  return items === undefined
    ? written
    : (items.match(new RegExp(SCALAR, 'g')) ?? []).map(scalarValue);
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
export function readYamlInventory(
  root: PlainMapping,
  keyTracker: ImportedKeyTracker,
): AnsibleInventory {
  const inventory = new AnsibleInventory(keyTracker);
  for (const [name, body] of Object.entries(root)) addYamlGroup(inventory, name, body, 'all');
  return inventory;
}

/** An empty value, which the parser gives as '', counts as a mapping without keys. */
const isMappingOrEmpty = (value: unknown): boolean => isPlainMapping(value) || value === '';

function addYamlGroup(
  inventory: AnsibleInventory,
  name: string,
  body: unknown,
  parentName: string,
): InventoryGroup {
  const { keyTracker } = inventory;
  const group = inventory.group(name);
  if (!isMappingOrEmpty(body))
    keyTracker.enter({ section: 'the file', machine: null }, { [name]: body });

  // The order counts: of two values for one variable, the later wins.
  for (const [key, value] of Object.entries(asPlainMapping(body))) {
    if (key === 'hosts') {
      for (const [pattern, hostBody] of members(value)) {
        const variables = isMappingOrEmpty(hostBody)
          ? asPlainMapping(hostBody)
          : { 'its value': hostBody };
        inventory.addMachines(group, pattern, variables);
        if (parentName !== 'all') group.listingParentNames.add(parentName);
      }
    } else if (key === 'children') {
      for (const [childName, childBody] of members(value))
        inventory.addChild(group, addYamlGroup(inventory, childName, childBody, name));
    } else if (key === 'vars' && isMappingOrEmpty(value)) {
      inventory.addVariables(group, asPlainMapping(value));
    } else {
      keyTracker.enter({ section: `the group ${name}`, machine: null }, { [key]: value });
    }
  }

  return group;
}

/** Returns the entries under `hosts` or `children`. Ansible wants a mapping, but people also write a name or a list. */
const members = (written: unknown): [name: string, keys: unknown][] =>
  [written || []]
    .flat()
    .flatMap(item => (isPlainMapping(item) ? Object.entries(item) : [[String(item), '']]));
