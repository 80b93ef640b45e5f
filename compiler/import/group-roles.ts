import { type InventoryGroup, machinesOfGroups, withAncestorGroups, withDescendantGroups } from './inventory.ts';
import { ImportError, type ImportedRole, isFeRole, roleFromWord } from './server.ts';

/** Words in the name of a group that say nothing about its machines. */
const FILLER = /^(starrocks|sr|(node|server|host|group)s?|)$/i;
const STARROCKS = /starrocks|(^|[._-])sr([._-]|$)/i;
/** Group names that other programs use too. */
const GENERIC_GROUP_NAME = /^(front|back|master|leader|follower|compute)/i;

/** A group whose name gives its machines a role. */
interface RoleGroup {
  readonly group: InventoryGroup;
  readonly role: ImportedRole;
  /** The other words of its name: `prod_` for `prod_fe`, `fe_prod` and `prod.frontends`. */
  readonly cluster: string;
  /** True if some of these words follow the role, where they may mean something else: `fe_proxy`, `be_old`. */
  readonly hasSuffix: boolean;
  /**
   * How surely the group belongs to StarRocks: `starrocks` if its name or an ancestor's says so, `common` if its name
   * fits other programs too, and `likely` otherwise.
   */
  readonly owner: 'starrocks' | 'likely' | 'common';
}

function roleGroup(group: InventoryGroup): RoleGroup[] {
  const words = group.name
    .replace(/^starrocks/i, '')
    .split(/[._-]/)
    .filter(word => !FILLER.test(word));
  const ofRoles = words.filter(word => roleFromWord(word) !== undefined);
  const roles = ofRoles.flatMap(word => roleFromWord(word) ?? []);
  // `fe_observer` is a kind of FE.
  const [role, other] = roles.length === 2 && roles.every(isFeRole) ? roles.filter(one => one !== 'fe') : roles;
  if (role === undefined || other !== undefined || machinesOfGroups([group]).size === 0) return [];
  const others = words.filter(word => !ofRoles.includes(word));
  const isMarked = withAncestorGroups([group]).some(({ name }) => STARROCKS.test(name));
  return [
    {
      group,
      role,
      cluster: others.map(word => `${word.toLowerCase()}_`).join(''),
      hasSuffix: words.slice(others.length).some(word => others.includes(word)),
      owner: isMarked ? 'starrocks' : ofRoles.every(word => GENERIC_GROUP_NAME.test(word)) ? 'common' : 'likely',
    },
  ];
}

/**
 * Finds the groups of an inventory that describe the cluster, and the role of each.
 * @throws Unclear if the groups can be read in two ways
 */
export function groupRoles(groups: readonly InventoryGroup[]): Map<InventoryGroup, ImportedRole> {
  const named = groups.flatMap(roleGroup);
  const all = withoutOtherPrograms(named.filter(one => !one.hasSuffix || isWholeCluster(one.cluster, named)));
  const cluster = onlyCluster(all);
  const chosen = all.filter(one => one.cluster === cluster);
  refuseClustersWithin(chosen, named);
  refuseRivals(chosen, all);
  return new Map(chosen.map(({ group, role }) => [group, role]));
}

/** Tells whether there are groups of FEs and of BEs or CNs with these words in their names. */
const isWholeCluster = (cluster: string, all: readonly RoleGroup[]): boolean =>
  new Set(all.filter(one => one.cluster === cluster).map(({ role }) => isFeRole(role))).size === 2;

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
  const ours = all.filter(({ owner }) => owner === 'starrocks');
  const oursLike = (one: RoleGroup): RoleGroup[] => ours.filter(other => kindOf(other) === kindOf(one));
  const doubtful = all.filter(one => one.owner === 'common' && addsTo(oursLike(one), one));
  const isForeign = doubtful.some(one => oursLike(one).some(({ role }) => role === 'fe' || !isFeRole(role)));
  return isForeign || ours.some(({ cluster }) => isWholeCluster(cluster, ours))
    ? all.filter(one => !doubtful.includes(one))
    : all;
}

function onlyCluster(all: readonly RoleGroup[]): string | undefined {
  const ofFes = all.filter(({ role }) => isFeRole(role));
  // `[master]` may belong to another program, so it identifies the cluster only if no other FE group does.
  const fes = ofFes.some(({ role }) => role !== 'leader') ? ofFes.filter(({ role }) => role !== 'leader') : ofFes;
  // `scale_fe` beside `fe` is no cluster of its own.
  const [first, ...others] = fes.filter(
    one => !fes.some(({ cluster }) => cluster !== one.cluster && one.cluster.startsWith(cluster)),
  );
  const other = others.find(({ cluster }) => cluster !== first?.cluster);
  if (first !== undefined && other !== undefined) throw twoClusters(first.group.name, other.group.name);
  return first?.cluster;
}

/** Refuses an FE group that spans several clusters, as it may for a playbook that runs on one cluster at a time. */
function refuseClustersWithin(chosen: readonly RoleGroup[], named: readonly RoleGroup[]): void {
  const fes = chosen.filter(({ role }) => isFeRole(role));
  for (const { group } of fes) {
    const [first, second] = group.listedBelow;
    if (first !== undefined && second !== undefined) throw twoClusters(first, second);
  }
  const within = withDescendantGroups(fes.map(({ group }) => group));
  const parts = named.filter(one => kindOf(one) === 'fe' && within.includes(one.group) && !chosen.includes(one));
  const whole = parts.find(({ cluster }) => isWholeCluster(cluster, named));
  const other = parts.find(({ cluster }) => cluster !== whole?.cluster);
  if (whole !== undefined && other !== undefined) throw twoClusters(whole.group.name, other.group.name);
}

const OWNER_CONFIDENCE = ['common', 'likely', 'starrocks'];

/** Refuses a group that adds machines to a role which a more clearly named group already defines. */
function refuseRivals(chosen: readonly RoleGroup[], all: readonly RoleGroup[]): void {
  const isWhole = ({ role }: RoleGroup): boolean => role === 'fe' || !isFeRole(role);
  for (const one of chosen) {
    const clearer = all.filter(other => {
      if (other === one || kindOf(other) !== kindOf(one) || !isWhole(other)) return false;
      const isClearer = OWNER_CONFIDENCE.indexOf(other.owner) > OWNER_CONFIDENCE.indexOf(one.owner);
      if (chosen.includes(other)) return isClearer || (one.owner === 'common' && one.role === 'leader');
      // StarRocks' own playbooks have `scale_fe` and `scale_be` for machines that are to come.
      return isClearer && isWholeCluster(other.cluster, all) && !other.cluster.endsWith('scale_');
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
