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
import type { ImportedFileSetting, ImportedKeyTracker } from './ledger.ts';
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
  Object.values(SSH_KEY_SYNONYMS).flatMap(names =>
    names.filter(name => !name.startsWith('ansible_')),
  ),
);

/**
 * Finds the servers in an inventory of Ansible, by the names of its groups.
 * @throws ImportError if the groups contradict each other, or a machine has no clear address
 */
export function serversOfInventory(inventory: AnsibleInventory): ImportedServer[] {
  const roles = groupRoles([...inventory.groupsByName.values()]);
  const machines = [...inventory.machinesByName].map(([name, machine]) => ({
    name,
    servers: serversOn(name, machine, inventory, roles),
  }));
  const importedNames = new Set(
    machines.filter(({ servers }) => servers.length > 0).map(({ name }) => name),
  );

  for (const group of inventory.groupsByName.values()) {
    const hasRole = withAncestorGroups([group]).some(ancestor => roles.has(ancestor));
    if (!hasRole) noteGroupWithoutRole(group, importedNames, inventory.keyTracker);
  }

  return machines.flatMap(({ servers }) => servers);
}

type RolesByGroup = ReadonlyMap<InventoryGroup, ImportedRole>;

function serversOn(
  name: string,
  machine: InventoryMachine,
  inventory: AnsibleInventory,
  roles: RolesByGroup,
): ImportedServer[] {
  const { keyTracker } = inventory;
  const groups = inventory.groupsOf(machine);
  const origins = new Map<ImportedRole, string>();
  for (const group of groups) {
    const role = roles.get(group);
    if (role !== undefined) origins.set(role, originIn(group, machine));
  }
  if (origins.size === 0) return [];

  const feSettings = settingsForRole('fe', machine, groups, roles);
  const host =
    keyTracker.take(feSettings, ['ansible_host', 'ansible_ssh_host'], text => text || undefined) ??
    name;
  if (host.includes('{{'))
    throw new ImportError(
      `The address of ${name} is an Ansible template. Write the address itself.`,
    );

  const hasFe = [...origins.keys()].some(isFeRole);
  const variableRole = hasFe
    ? keyTracker.take(feSettings, ['role', 'fe_role'], feRoleFromWord)
    : undefined;
  if (variableRole !== undefined && !origins.has(variableRole))
    origins.set(variableRole, 'its variable for the role');

  const [feRole, secondFeRole] = (['observer', 'leader', 'follower', 'fe'] as const).filter(role =>
    origins.has(role),
  );
  if (feRole === 'observer' && secondFeRole !== undefined && secondFeRole !== 'fe')
    throw new ImportError(
      `${name} is an observer and a ${secondFeRole}, but a machine carries one FE. Remove it from one group.`,
    );

  const address = parseIpAddress(host) ?? host;
  return [feRole ?? 'fe', 'be' as const, 'cn' as const].flatMap(role => {
    const sourceSection = origins.get(role);
    if (sourceSection === undefined) return [];
    return [
      { role, address, sourceSection, settings: settingsForRole(role, machine, groups, roles) },
    ];
  });
}

/**
 * Returns the variables that apply to one node of a machine. `log_dir` of the FE group does not apply to a BE on the
 * same machine. Only the `ansible_` connection variables apply to both.
 * @param groups all groups of the machine, in the order of precedence
 */
function settingsForRole(
  role: ImportedRole,
  machine: InventoryMachine,
  groups: readonly InventoryGroup[],
  roles: RolesByGroup,
): ImportedFileSetting[] {
  const groupVariables = groups.flatMap(group => {
    const kinds = withAncestorGroups([group])
      .flatMap(ancestor => roles.get(ancestor) ?? [])
      .map(nodeKindOfRole);
    const appliesToRole = kinds.length === 0 || kinds.includes(nodeKindOfRole(role));
    return group.variables.filter(({ name }) => appliesToRole || name.startsWith('ansible_'));
  });

  return [...machine.variables, ...groupVariables].filter(
    ({ name }) => !PLAYBOOK_VARIABLES.has(name),
  );
}

/** Returns `group fe`, or `group ssd in be` for a machine that is in a child group. */
function originIn(group: InventoryGroup, { groups }: InventoryMachine): string {
  if (groups.has(group)) return `group ${group.name}`;

  const child = [...groups].find(ownGroup => withAncestorGroups([ownGroup]).includes(group));
  return child === undefined ? `group ${group.name}` : `group ${child.name} in ${group.name}`;
}

/** Reports a group without a role, and those of its machines that no other group imports. */
function noteGroupWithoutRole(
  { name, ownMachineNames }: InventoryGroup,
  importedNames: ReadonlySet<string>,
  keyTracker: ImportedKeyTracker,
): void {
  const lost = [...ownMachineNames.difference(importedNames)];
  const isImplicit = name === 'all' || name === 'ungrouped';

  if (lost.length > 0)
    keyTracker.note(
      `Not imported: ${lost.join(', ')} of the group ${name}. To import a group, make it a child of fe, observer, be or cn.`,
    );
  else if (ownMachineNames.size > 0 && !isImplicit)
    keyTracker.enter({ section: 'the groups', machine: null }, { [name]: null });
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

/** Returns null if the group has no machines, or if its name does not give exactly one role. */
function asRoleGroup(group: InventoryGroup): RoleGroup | null {
  const words = group.name
    .replace(/^starrocks/i, '')
    .split(/[._-]/)
    .filter(word => !FILLER.test(word));
  const roleWords = words.filter(word => roleFromWord(word) !== undefined);
  const roles = roleWords.flatMap(word => roleFromWord(word) ?? []);

  // If the name has two FE roles, as `fe_observer` does, take the more specific one.
  const hasTwoFeRoles = roles.length === 2 && roles.every(isFeRole);
  const [role, secondRole] = hasTwoFeRoles ? roles.filter(feRole => feRole !== 'fe') : roles;
  if (role === undefined || secondRole !== undefined || machinesOfGroups([group]).size === 0)
    return null;

  const otherWords = words.filter(word => !roleWords.includes(word));
  return {
    group,
    role,
    clusterNamePart: otherWords.map(word => `${word.toLowerCase()}_`).join(''),
    hasWordsAfterRole: words.slice(otherWords.length).some(word => otherWords.includes(word)),
    starRocksLikelihood: likelihoodOf(group, roleWords),
  };
}

function likelihoodOf(
  group: InventoryGroup,
  roleWords: readonly string[],
): RoleGroup['starRocksLikelihood'] {
  if (withAncestorGroups([group]).some(({ name }) => STARROCKS.test(name))) return 'starrocks';
  return roleWords.every(word => GENERIC_GROUP_NAME.test(word)) ? 'common' : 'likely';
}

/**
 * Finds the groups of an inventory that describe the cluster, and the role of each.
 * @throws ImportError if the groups can be read in two ways
 */
function groupRoles(groups: readonly InventoryGroup[]): RolesByGroup {
  const roleGroups = groups.flatMap(group => asRoleGroup(group) ?? []);
  const plausibleGroups = roleGroups.filter(
    ({ hasWordsAfterRole, clusterNamePart }) =>
      !hasWordsAfterRole || isWholeCluster(clusterNamePart, roleGroups),
  );
  const candidates = withoutOtherPrograms(plausibleGroups);

  const cluster = onlyCluster(candidates);
  const chosen = candidates.filter(({ clusterNamePart }) => clusterNamePart === cluster);
  refuseClustersWithin(chosen, roleGroups);
  refuseRivals(chosen, candidates);

  return new Map(chosen.map(({ group, role }) => [group, role]));
}

/** Whether the inventory has both an FE group and a BE or CN group for this cluster prefix, such as `prod_`. */
function isWholeCluster(cluster: string, roleGroups: readonly RoleGroup[]): boolean {
  const roles = roleGroups
    .filter(({ clusterNamePart }) => clusterNamePart === cluster)
    .map(({ role }) => role);
  return roles.some(isFeRole) && !roles.every(isFeRole);
}

const kindOf = ({ role }: RoleGroup): string =>
  isFeRole(role) && role !== 'observer' ? 'fe' : role;

/** Whether a group stands for all nodes of its kind, as `fe` and `be` do, and not for a part, as `follower` does. */
const coversItsKind = ({ role }: RoleGroup): boolean => role === 'fe' || !isFeRole(role);

/** Whether a group has a machine that none of the other groups has. */
function hasMachinesOutside({ group }: RoleGroup, otherGroups: readonly RoleGroup[]): boolean {
  const otherMachines = machinesOfGroups(otherGroups.map(otherGroup => otherGroup.group));
  return [...machinesOfGroups([group])].some(machine => !otherMachines.has(machine));
}

/**
 * Drops groups that belong to other programs. Next to `starrocks_fe`, a group `frontend` with other machines holds web
 * servers, so `backend` holds no BEs either.
 */
function withoutOtherPrograms(roleGroups: readonly RoleGroup[]): readonly RoleGroup[] {
  const sureGroups = roleGroups.filter(
    ({ starRocksLikelihood }) => starRocksLikelihood === 'starrocks',
  );
  const sureGroupsLike = (group: RoleGroup): RoleGroup[] =>
    sureGroups.filter(sureGroup => kindOf(sureGroup) === kindOf(group));
  const doubtful = roleGroups.filter(
    group =>
      group.starRocksLikelihood === 'common' && hasMachinesOutside(group, sureGroupsLike(group)),
  );

  const hasForeignGroup = doubtful.some(group => sureGroupsLike(group).some(coversItsKind));
  const hasSureCluster = sureGroups.some(({ clusterNamePart }) =>
    isWholeCluster(clusterNamePart, sureGroups),
  );
  if (!hasForeignGroup && !hasSureCluster) return roleGroups;

  return roleGroups.filter(group => !doubtful.includes(group));
}

/**
 * Returns the `clusterNamePart` of the inventory's cluster; undefined if it has no FE group.
 * @throws ImportError if the FE groups belong to two clusters
 */
function onlyCluster(candidates: readonly RoleGroup[]): string | undefined {
  const allFeGroups = candidates.filter(({ role }) => isFeRole(role));
  // `[master]` may belong to another program, so it identifies the cluster only if no other FE group does.
  const withoutLeaders = allFeGroups.filter(({ role }) => role !== 'leader');
  const feGroups = withoutLeaders.length > 0 ? withoutLeaders : allFeGroups;

  // Ignore a group whose prefix only extends another's: `scale_fe` beside `fe` is not a second cluster.
  const extendsAnotherPrefix = (prefix: string): boolean =>
    feGroups.some(
      ({ clusterNamePart }) => clusterNamePart !== prefix && prefix.startsWith(clusterNamePart),
    );
  const [first, ...furtherGroups] = feGroups.filter(
    ({ clusterNamePart }) => !extendsAnotherPrefix(clusterNamePart),
  );
  if (first === undefined) return undefined;

  const second = furtherGroups.find(
    ({ clusterNamePart }) => clusterNamePart !== first.clusterNamePart,
  );
  if (second !== undefined) throw twoClusters(first.group.name, second.group.name);
  return first.clusterNamePart;
}

/**
 * Throws if an FE group contains the FEs of several clusters. Inventories have such groups when their playbook is run
 * on one cluster at a time.
 */
function refuseClustersWithin(
  chosen: readonly RoleGroup[],
  roleGroups: readonly RoleGroup[],
): void {
  const feGroups = chosen.filter(({ role }) => isFeRole(role));
  for (const { group } of feGroups) {
    const [first, second] = group.listingParentNames;
    if (first !== undefined && second !== undefined) throw twoClusters(first, second);
  }

  const descendants = withDescendantGroups(feGroups.map(({ group }) => group));
  const subgroups = roleGroups.filter(
    roleGroup =>
      kindOf(roleGroup) === 'fe' &&
      descendants.includes(roleGroup.group) &&
      !chosen.includes(roleGroup),
  );
  const first = subgroups.find(({ clusterNamePart }) =>
    isWholeCluster(clusterNamePart, roleGroups),
  );
  if (first === undefined) return;

  const second = subgroups.find(({ clusterNamePart }) => clusterNamePart !== first.clusterNamePart);
  if (second !== undefined) throw twoClusters(first.group.name, second.group.name);
}

const OWNER_CONFIDENCE = ['common', 'likely', 'starrocks'];

const confidenceOf = ({ starRocksLikelihood }: RoleGroup): number =>
  OWNER_CONFIDENCE.indexOf(starRocksLikelihood);

/**
 * Throws if a vaguely named group, such as `backend`, has machines that a clearly named group of the same role, such as
 * `starrocks_be`, lacks. Those machines may belong to another program.
 */
function refuseRivals(chosen: readonly RoleGroup[], candidates: readonly RoleGroup[]): void {
  for (const suspect of chosen) {
    const rivals = rivalsOf(suspect, chosen, candidates);
    const [rival] = rivals;
    const followerGroups =
      suspect.role === 'leader' ? chosen.filter(({ role }) => role === 'follower') : [];

    if (rival !== undefined && hasMachinesOutside(suspect, [...rivals, ...followerGroups]))
      throw new ImportError(
        `The group ${suspect.group.name} has machines that ${rival.group.name} has not, and may belong to another program. Make it a child of ${rival.group.name}, or copy the groups of the cluster into a file of their own.`,
      );
  }
}

/** Returns the groups of the suspect's kind that belong to StarRocks more surely than the suspect does. */
function rivalsOf(
  suspect: RoleGroup,
  chosen: readonly RoleGroup[],
  candidates: readonly RoleGroup[],
): RoleGroup[] {
  const isVagueLeaderGroup = suspect.starRocksLikelihood === 'common' && suspect.role === 'leader';

  return candidates.filter(rival => {
    if (rival === suspect || kindOf(rival) !== kindOf(suspect) || !coversItsKind(rival))
      return false;

    const isClearer = confidenceOf(rival) > confidenceOf(suspect);
    if (chosen.includes(rival)) return isClearer || isVagueLeaderGroup;

    // A `scale_` group causes no conflict: StarRocks' own playbooks list machines that are yet to be added in
    // `scale_fe` and `scale_be`.
    return (
      isClearer &&
      isWholeCluster(rival.clusterNamePart, candidates) &&
      !rival.clusterNamePart.endsWith('scale_')
    );
  });
}

const twoClusters = (first: string, second: string): ImportError =>
  new ImportError(
    `The groups ${first} and ${second} belong to two clusters. Copy the groups of one into a file of their own.`,
  );
