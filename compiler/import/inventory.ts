import { splitPort } from '../contract/address.ts';
import { machinesIn } from './host-range.ts';
import type { Given, Ledger } from './ledger.ts';
import type { Keys } from './mapping.ts';
import { Unclear } from './server.ts';

export interface Group {
  readonly name: string;
  readonly parents: Set<Group>;
  readonly children: Set<Group>;
  /** The group's own machines, without those of its children. */
  readonly machines: Set<string>;
  /** The parent groups under which a YAML inventory lists machines of this group. */
  readonly listedBelow: Set<string>;
  /** Ordered by precedence, the highest first. */
  readonly variables: Given[];
  /** Its `ansible_group_priority`. */
  priority: number;
}

export interface Machine {
  readonly groups: Set<Group>;
  /** Ordered by precedence, the highest first. */
  readonly variables: Given[];
}

/** The groups and machines of an inventory. As in Ansible, all mentions of one name are merged. */
export class Inventory {
  readonly groups = new Map<string, Group>();
  readonly machines = new Map<string, Machine>();
  readonly ledger: Ledger;

  constructor(ledger: Ledger) {
    this.ledger = ledger;
  }

  group(name: string): Group {
    const group = this.groups.get(name) ?? {
      name,
      parents: new Set(),
      children: new Set(),
      machines: new Set(),
      listedBelow: new Set(),
      variables: [],
      priority: 1,
    };
    this.groups.set(name, group);
    return group;
  }

  addChild(parent: Group, child: Group): void {
    parent.children.add(child);
    child.parents.add(parent);
  }

  addVariables(group: Group, { ansible_group_priority: priority, ...variables }: Keys): void {
    if (priority !== undefined) group.priority = Number(priority);
    group.variables.unshift(...this.ledger.enter({ part: `the group ${group.name}`, machine: null }, variables));
  }

  /** @throws Unclear if the pattern names no machines */
  addMachines(group: Group, pattern: string, variables: Keys): void {
    for (const written of machinesIn(pattern)) {
      const { host, port } = splitPort(written);
      const name = /^\[(.*:.*:.*)\]$/.exec(host)?.[1] ?? host;
      if (/[[\]]/.test(name)) throw new Unclear(`${pattern} is no range of Ansible. Write it as in db[1:3].`);
      const place = { part: 'the machines', machine: name };
      const machine = this.machines.get(name) ?? { groups: new Set(), variables: [] };
      if (port !== undefined) {
        // Ansible takes the port behind a name only where it first meets the machine.
        if (!this.machines.has(name)) machine.variables.push(...this.ledger.enter(place, { ansible_port: port }));
        else if (!machine.variables.some(({ name, text }) => name === 'ansible_port' && text === port))
          throw new Unclear(
            `Ansible ignores the port in ${written}, because ${name} stands above without it. Write \`ansible_port\`.`,
          );
      }
      this.machines.set(name, machine);
      machine.variables.unshift(...this.ledger.enter(place, variables));
      machine.groups.add(group);
      group.machines.add(name);
    }
  }

  /** Returns all groups of a machine. In Ansible the deepest wins, then the highest priority, then the last name. */
  groupsOf({ groups }: Machine): Group[] {
    return withParents([...groups, this.group('all')]).toSorted(
      (a, b) => depthOf(b) - depthOf(a) || b.priority - a.priority || (a.name < b.name ? 1 : -1),
    );
  }
}

/**
 * Returns the groups and all that are reachable from them. Iterating a set also visits what is added meanwhile, each
 * group once.
 */
function reached(groups: Iterable<Group>, way: 'parents' | 'children'): Group[] {
  const all = new Set(groups);
  for (const group of all) for (const next of group[way]) all.add(next);
  return [...all];
}

export const withParents = (groups: Iterable<Group>): Group[] => reached(groups, 'parents');

export const withChildren = (groups: Iterable<Group>): Group[] => reached(groups, 'children');

/** Returns the machines of the groups and of their children. */
export const machinesOf = (groups: Iterable<Group>): Set<string> =>
  new Set(withChildren(groups).flatMap(({ machines }) => [...machines]));

/**
 * Returns the length of the longest path up to `all`. The number of ancestors bounds it, in case groups form a cycle.
 */
function depthOf(group: Group): number {
  const most = withParents([group]).length;
  let depth = 0;
  for (let level = [group]; depth < most; depth += 1) {
    const named = level.filter(({ name }) => name !== 'all');
    if (named.length === 0) break;
    level = [...new Set(named.flatMap(({ parents }) => [...parents]))];
  }
  return depth;
}
