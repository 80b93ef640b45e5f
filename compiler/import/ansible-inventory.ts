import { splitPort } from '../contract/address.ts';
import { addressIn } from '../forms/address.ts';
import { LOGIN_NAMES } from '../schema/misplaced.ts';
import { groupRoles } from './group-roles.ts';
import { machinesIn } from './host-range.ts';
import type { Given, Ledger } from './ledger.ts';
import { isKeys, type Keys, keysOf } from './mapping.ts';
import { feRoleOf, isFe, type Role, type Server, Unclear } from './server.ts';

interface Group {
  readonly name: string;
  readonly parents: Set<Group>;
  readonly machines: Set<string>;
  readonly variables: Given[];
}

interface Machine {
  readonly groups: Set<Group>;
  readonly variables: Given[];
}

/** The groups and machines of an inventory. Either may stand in several places, and is one all the same. */
class Inventory {
  readonly groups = new Map<string, Group>();
  readonly machines = new Map<string, Machine>();
  private readonly ledger: Ledger;

  constructor(ledger: Ledger) {
    this.ledger = ledger;
  }

  group(name: string): Group {
    const group = this.groups.get(name) ?? { name, parents: new Set(), machines: new Set(), variables: [] };
    this.groups.set(name, group);
    return group;
  }

  add(name: string, written: unknown): Group {
    const group = this.group(name);
    const place = { part: `the group ${name}`, machine: null };
    if (!isKeys(written) && written !== '') this.ledger.enter({ part: 'the file', machine: null }, { [name]: written });
    const { hosts, vars, children, ...others } = keysOf(written);
    this.ledger.enter(place, { ...others, ...(vars && !isKeys(vars) ? { vars } : {}) });
    group.variables.unshift(...this.ledger.enter(place, keysOf(vars)));
    for (const [pattern, keys] of members(hosts)) for (const one of machinesIn(pattern)) this.join(group, one, keys);
    for (const [child, keys] of members(children)) this.add(child, keys).parents.add(group);
    return group;
  }

  private join(group: Group, written: string, keys: unknown): void {
    const { host: name, port } = splitPort(written);
    const machine = this.machines.get(name) ?? { groups: new Set(), variables: [] };
    this.machines.set(name, machine);
    const own = isKeys(keys) || keys === '' ? keysOf(keys) : { 'its value': keys };
    const variables = { ...(port === undefined ? {} : { ansible_port: port }), ...own };
    machine.variables.unshift(...this.ledger.enter({ part: 'the machines', machine: name }, variables));
    machine.groups.add(group);
    group.machines.add(name);
  }
}

/** In an inventory, a variable such as `user` is not the login: a playbook may mean anything by it. */
const ofPlaybooks: ReadonlySet<string> = new Set(
  Object.values(LOGIN_NAMES).flatMap(names => names.filter(name => !name.startsWith('ansible_'))),
);

/** Ansible wants a mapping, but people also write one name, or a list. */
const members = (written: unknown): [name: string, keys: unknown][] =>
  [written || []].flat().flatMap(one => (isKeys(one) ? Object.entries(one) : [[String(one), '']]));

/** Returns the groups with all those above them. A set also visits what is added to it, and each group once. */
function withParents(groups: Iterable<Group>): Group[] {
  const all = new Set(groups);
  for (const group of all) for (const parent of group.parents) all.add(parent);
  return [...all];
}

/** In Ansible, a group wins over those above it, and over those of its own depth that sort before it. */
const byPrecedence = (a: Group, b: Group): number => depthOf(b) - depthOf(a) || (a.name < b.name ? 1 : -1);

const depthOf = (group: Group): number => withParents([group]).filter(({ name }) => name !== 'all').length;

/**
 * Finds the servers in an inventory of Ansible, by the names of its groups.
 * @throws Unclear if the groups contradict each other, or a machine has no clear address
 */
export function serversOfInventory(root: Keys, ledger: Ledger): Server[] {
  const inventory = new Inventory(ledger);
  for (const [name, group] of Object.entries(root)) inventory.add(name, group);
  const roles = groupRoles([...inventory.groups.keys()]);
  const imported = new Set<string>();
  const servers = [...inventory.machines].flatMap(([name, machine]): Server[] => {
    const groups = withParents([...machine.groups, inventory.group('all')]).toSorted(byPrecedence);
    const carried = groups.flatMap(group => roles.get(group.name) ?? []);
    if (carried.includes('leader') && !carried.some(role => role !== 'leader' && isFe(role)))
      ledger.note(`${name} got the FE that founds the cluster, only because its group is named like a leader.`);
    if (carried.length === 0) return [];
    imported.add(name);
    const settings = [...machine.variables, ...groups.flatMap(({ variables }) => variables)];
    return serversOn(
      name,
      carried,
      settings.filter(one => !ofPlaybooks.has(one.name)),
      ledger,
    );
  });
  for (const group of inventory.groups.values())
    if (!withParents([group]).some(({ name }) => roles.has(name))) noteGroup(group, imported, ledger);
  return servers;
}

function serversOn(name: string, roles: readonly Role[], settings: readonly Given[], ledger: Ledger): Server[] {
  const host = ledger.take(settings, ['ansible_host', 'ansible_ssh_host'], text => text || undefined) ?? name;
  if (host.includes('{{'))
    throw new Unclear(`The address of ${name} is a template of Ansible. Write the address itself.`);
  const own = roles.some(isFe) ? ledger.take(settings, ['role', 'fe_role'], feRoleOf) : undefined;
  const all = own === undefined ? roles : [own, ...roles];
  const [fe, other] = (['observer', 'leader', 'follower'] as const).filter(role => all.includes(role));
  if (fe === 'observer' && other !== undefined)
    throw new Unclear(`${name} is an observer and a ${other}, but a machine carries one FE. Remove it from one group.`);
  const kinds = (['fe', 'be', 'cn'] as const).filter(role => all.includes(role) && (role !== 'fe' || fe === undefined));
  return [...(fe === undefined ? [] : [fe]), ...kinds].map(role => ({
    role,
    address: addressIn(host) ?? host,
    settings,
  }));
}

/** Names a group that says nothing about its machines, and those of them that are in no other. */
function noteGroup({ name, machines }: Group, imported: ReadonlySet<string>, ledger: Ledger): void {
  const lost = [...machines].filter(machine => !imported.has(machine));
  if (lost.length > 0)
    ledger.note(
      `Not imported: ${lost.join(', ')} of the group ${name}. To import a group, make it a child of fe, observer, be or cn.`,
    );
  else if (machines.size > 0 && name !== 'all' && name !== 'ungrouped')
    ledger.enter({ part: 'the groups', machine: null }, { [name]: null });
}
