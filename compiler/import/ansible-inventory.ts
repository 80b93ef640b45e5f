import { parseIpAddress } from '../forms/address.ts';
import { SSH_KEY_SYNONYMS } from '../schema/misplaced-keys.ts';
import {
  type AnsibleInventory,
  type InventoryGroup,
  type InventoryMachine,
  machinesOfGroups,
  withAncestorGroups,
  withDescendantGroups,
} from './inventory.ts';
import type { ImportedKeyTracker } from './ledger.ts';
import {
  feRoleFromWord,
  ImportError,
  type ImportedRole,
  type ImportedServer,
  isFeRole,
  nodeKindOfRole,
  roleFromWord,
} from './server.ts';

/**
 * Inventory variables that look like SSH settings but lack the `ansible_` prefix, such as `user`. The import does not
 * read them as the login, because a playbook may use them for anything.
 */
const PLAYBOOK_VARIABLES: ReadonlySet<string> = new Set(
  Object.values(SSH_KEY_SYNONYMS).flatMap(names => names.filter(name => !name.startsWith('ansible_'))),
);

/**
 * Finds the servers in an inventory of Ansible, by the names of its groups.
 * @throws ImportError if the groups contradict each other, or a machine has no clear address
 */
export function serversOfInventory(inventory: AnsibleInventory): ImportedServer[] {
  const roles = groupRoles([...inventory.groupsByName.values()]);
  const found = [...inventory.machinesByName].map(([name, machine]) => ({
    name,
    servers: serversOn(name, machine, inventory, roles),
  }));
  const imported = new Set(found.filter(({ servers }) => servers.length > 0).map(({ name }) => name));
  for (const group of inventory.groupsByName.values())
    if (!withAncestorGroups([group]).some(one => roles.has(one))) noteGroup(group, imported, inventory.keyTracker);
  return found.flatMap(({ servers }) => servers);
}

function serversOn(
  name: string,
  machine: InventoryMachine,
  inventory: AnsibleInventory,
  roles: ReadonlyMap<InventoryGroup, ImportedRole>,
): ImportedServer[] {
  const { keyTracker } = inventory;
  const groups = inventory.groupsOf(machine);
  const origins = new Map<ImportedRole, string>();
  for (const group of groups) {
    const role = roles.get(group);
    if (role !== undefined) origins.set(role, originIn(group, machine));
  }
  if (origins.size === 0) return [];
  // Keep the settings of roles apart: `log_dir` of the FE group does not apply to a BE on the same machine. Only the
  // `ansible_` connection variables apply to both.
  const settingsOf = (role: ImportedRole) =>
    [
      ...machine.variables,
      ...groups.flatMap(group => {
        const kinds = withAncestorGroups([group])
          .flatMap(one => roles.get(one) ?? [])
          .map(nodeKindOfRole);
        const isOwn = kinds.length === 0 || kinds.includes(nodeKindOfRole(role));
        return group.variables.filter(one => isOwn || one.name.startsWith('ansible_'));
      }),
    ].filter(one => !PLAYBOOK_VARIABLES.has(one.name));
  const host =
    keyTracker.take(settingsOf('fe'), ['ansible_host', 'ansible_ssh_host'], text => text || undefined) ?? name;
  if (host.includes('{{'))
    throw new ImportError(`The address of ${name} is an Ansible template. Write the address itself.`);
  const own = [...origins.keys()].some(isFeRole)
    ? keyTracker.take(settingsOf('fe'), ['role', 'fe_role'], feRoleFromWord)
    : undefined;
  if (own !== undefined && !origins.has(own)) origins.set(own, 'its variable for the role');
  const [fe, other] = (['observer', 'leader', 'follower', 'fe'] as const).filter(role => origins.has(role));
  if (fe === 'observer' && other !== undefined && other !== 'fe')
    throw new ImportError(
      `${name} is an observer and a ${other}, but a machine carries one FE. Remove it from one group.`,
    );
  return [fe ?? 'fe', 'be' as const, 'cn' as const].flatMap(role => {
    const origin = origins.get(role);
    return origin === undefined
      ? []
      : [{ role, address: parseIpAddress(host) ?? host, sourceSection: origin, settings: settingsOf(role) }];
  });
}

/** Returns `group fe`, or `group ssd in be` for a machine that is in a child group. */
function originIn(group: InventoryGroup, { groups }: InventoryMachine): string {
  const child = groups.has(group) ? undefined : [...groups].find(one => withAncestorGroups([one]).includes(group));
  return child === undefined ? `group ${group.name}` : `group ${child.name} in ${group.name}`;
}

/** Reports a group without a role, and those of its machines that no other group imports. */
function noteGroup(
  { name, ownMachineNames }: InventoryGroup,
  imported: ReadonlySet<string>,
  ledger: ImportedKeyTracker,
): void {
  const lost = [...ownMachineNames].filter(machine => !imported.has(machine));
  if (lost.length > 0)
    ledger.note(
      `Not imported: ${lost.join(', ')} of the group ${name}. To import a group, make it a child of fe, observer, be or cn.`,
    );
  else if (ownMachineNames.size > 0 && name !== 'all' && name !== 'ungrouped')
    ledger.enter({ section: 'the groups', machine: null }, { [name]: null });
}

/** Words in the name of a group that say nothing about its machines. */
const FILLER = /^(starrocks|sr|(node|server|host|group)s?|)$/i;
const STARROCKS = /starrocks|(^|[._-])sr([._-]|$)/i;
/** Group names that other programs use too. */
const GENERIC_GROUP_NAME = /^(front|back|master|leader|follower|compute)/i;

/** A group whose name gives its machines a role. */
interface RoleGroup {
  readonly group: InventoryGroup;
  readonly role: ImportedRole;
  /**
   * The words of the group's name apart from the role, which identify the cluster: `prod_` for `prod_fe`, `fe_prod` and
   * `prod.frontends`.
   */
  readonly clusterNamePart: string;
  /** True if other words follow the role in the name. They may then name no cluster, as in `fe_proxy` or `be_old`. */
  readonly hasWordsAfterRole: boolean;
  /**
   * How surely the group belongs to StarRocks: `starrocks` if its name or an ancestor's says so, `common` if its name
   * fits other programs too, and `likely` otherwise.
   */
  readonly starRocksLikelihood: 'starrocks' | 'likely' | 'common';
}

function roleGroup(group: InventoryGroup): RoleGroup[] {
  const words = group.name
    .replace(/^starrocks/i, '')
    .split(/[._-]/)
    .filter(word => !FILLER.test(word));
  const ofRoles = words.filter(word => roleFromWord(word) !== undefined);
  const roles = ofRoles.flatMap(word => roleFromWord(word) ?? []);
  // If the name has two FE roles, as `fe_observer` does, take the more specific one.
  const [role, other] = roles.length === 2 && roles.every(isFeRole) ? roles.filter(one => one !== 'fe') : roles;
  if (role === undefined || other !== undefined || machinesOfGroups([group]).size === 0) return [];
  const others = words.filter(word => !ofRoles.includes(word));
  const isMarked = withAncestorGroups([group]).some(({ name }) => STARROCKS.test(name));
  return [
    {
      group,
      role,
      clusterNamePart: others.map(word => `${word.toLowerCase()}_`).join(''),
      hasWordsAfterRole: words.slice(others.length).some(word => others.includes(word)),
      starRocksLikelihood: isMarked
        ? 'starrocks'
        : ofRoles.every(word => GENERIC_GROUP_NAME.test(word))
          ? 'common'
          : 'likely',
    },
  ];
}

/**
 * Finds the groups of an inventory that describe the cluster, and the role of each.
 * @throws ImportError if the groups can be read in two ways
 */
function groupRoles(groups: readonly InventoryGroup[]): Map<InventoryGroup, ImportedRole> {
  const named = groups.flatMap(roleGroup);
  const all = withoutOtherPrograms(
    named.filter(one => !one.hasWordsAfterRole || isWholeCluster(one.clusterNamePart, named)),
  );
  const cluster = onlyCluster(all);
  const chosen = all.filter(one => one.clusterNamePart === cluster);
  refuseClustersWithin(chosen, named);
  refuseRivals(chosen, all);
  return new Map(chosen.map(({ group, role }) => [group, role]));
}

/** Whether the inventory has both an FE group and a BE or CN group for this cluster prefix, such as `prod_`. */
const isWholeCluster = (cluster: string, all: readonly RoleGroup[]): boolean =>
  new Set(all.filter(one => one.clusterNamePart === cluster).map(({ role }) => isFeRole(role))).size === 2;

const kindOf = ({ role }: RoleGroup): string => (isFeRole(role) && role !== 'observer' ? 'fe' : role);

/** Tells whether a group has a machine that none of the others has. */
function addsTo(others: readonly RoleGroup[], { group }: RoleGroup): boolean {
  const known = machinesOfGroups(others.map(one => one.group));
  return [...machinesOfGroups([group])].some(machine => !known.has(machine));
}

/**
 * Drops groups that belong to other programs. Next to `starrocks_fe`, a group `frontend` with other machines holds web
 * servers, so `backend` holds no BEs either.
 */
function withoutOtherPrograms(all: readonly RoleGroup[]): readonly RoleGroup[] {
  const ours = all.filter(({ starRocksLikelihood }) => starRocksLikelihood === 'starrocks');
  const oursLike = (one: RoleGroup): RoleGroup[] => ours.filter(other => kindOf(other) === kindOf(one));
  const doubtful = all.filter(one => one.starRocksLikelihood === 'common' && addsTo(oursLike(one), one));
  const isForeign = doubtful.some(one => oursLike(one).some(({ role }) => role === 'fe' || !isFeRole(role)));
  return isForeign || ours.some(({ clusterNamePart }) => isWholeCluster(clusterNamePart, ours))
    ? all.filter(one => !doubtful.includes(one))
    : all;
}

function onlyCluster(all: readonly RoleGroup[]): string | undefined {
  const ofFes = all.filter(({ role }) => isFeRole(role));
  // `[master]` may belong to another program, so it identifies the cluster only if no other FE group does.
  const fes = ofFes.some(({ role }) => role !== 'leader') ? ofFes.filter(({ role }) => role !== 'leader') : ofFes;
  // Ignore a group whose prefix only extends another's: `scale_fe` beside `fe` is not a second cluster.
  const [first, ...others] = fes.filter(
    one =>
      !fes.some(
        ({ clusterNamePart }) =>
          clusterNamePart !== one.clusterNamePart && one.clusterNamePart.startsWith(clusterNamePart),
      ),
  );
  const other = others.find(({ clusterNamePart }) => clusterNamePart !== first?.clusterNamePart);
  if (first !== undefined && other !== undefined) throw twoClusters(first.group.name, other.group.name);
  return first?.clusterNamePart;
}

/**
 * Throws if an FE group contains the FEs of several clusters. Inventories have such groups when their playbook is run
 * on one cluster at a time.
 */
function refuseClustersWithin(chosen: readonly RoleGroup[], named: readonly RoleGroup[]): void {
  const fes = chosen.filter(({ role }) => isFeRole(role));
  for (const { group } of fes) {
    const [first, second] = group.listingParentNames;
    if (first !== undefined && second !== undefined) throw twoClusters(first, second);
  }
  const within = withDescendantGroups(fes.map(({ group }) => group));
  const parts = named.filter(one => kindOf(one) === 'fe' && within.includes(one.group) && !chosen.includes(one));
  const whole = parts.find(({ clusterNamePart }) => isWholeCluster(clusterNamePart, named));
  const other = parts.find(({ clusterNamePart }) => clusterNamePart !== whole?.clusterNamePart);
  if (whole !== undefined && other !== undefined) throw twoClusters(whole.group.name, other.group.name);
}

const OWNER_CONFIDENCE = ['common', 'likely', 'starrocks'];

/**
 * Throws if a vaguely named group, such as `backend`, has machines that a clearly named group of the same role, such as
 * `starrocks_be`, lacks. Those machines may belong to another program.
 */
function refuseRivals(chosen: readonly RoleGroup[], all: readonly RoleGroup[]): void {
  const isWhole = ({ role }: RoleGroup): boolean => role === 'fe' || !isFeRole(role);
  for (const one of chosen) {
    const clearer = all.filter(other => {
      if (other === one || kindOf(other) !== kindOf(one) || !isWhole(other)) return false;
      const isClearer =
        OWNER_CONFIDENCE.indexOf(other.starRocksLikelihood) > OWNER_CONFIDENCE.indexOf(one.starRocksLikelihood);
      if (chosen.includes(other)) return isClearer || (one.starRocksLikelihood === 'common' && one.role === 'leader');
      // A `scale_` group causes no conflict: StarRocks' own playbooks list machines that are yet to be added in
      // `scale_fe` and `scale_be`.
      return isClearer && isWholeCluster(other.clusterNamePart, all) && !other.clusterNamePart.endsWith('scale_');
    });
    const [rival] = clearer;
    const parts = one.role === 'leader' ? chosen.filter(({ role }) => role === 'follower') : [];
    if (rival !== undefined && addsTo([...clearer, ...parts], one))
      throw new ImportError(
        `The group ${one.group.name} has machines that ${rival.group.name} has not, and may belong to another program. Make it a child of ${rival.group.name}, or copy the groups of the cluster into a file of their own.`,
      );
  }
}

const twoClusters = (first: string, second: string): ImportError =>
  new ImportError(
    `The groups ${first} and ${second} belong to two clusters. Copy the groups of one into a file of their own.`,
  );
