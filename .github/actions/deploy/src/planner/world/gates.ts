import { joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import { blacklistEntriesForBackend, frontendsWithUnknownBlacklist } from './blacklists.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  blacklistedBackends,
  type ClusterView,
  hasLostData,
  holdsNoTablets,
  isComputeNode,
  isNodeDown,
  isNodeUp,
  isSelectedAndReachable,
  undeclaredBackendMembers,
  unhealthyBackends,
  unhealthyTabletBaseline,
} from './cluster-view.ts';
import { whyNodeDoesNotCount } from './health/cluster-health.ts';
import { isVoter } from './member-rows.ts';
import { movedBackends } from './moved-machines.ts';
import { whyDataIsNeeded } from './other-replicas.ts';
import { hasNoNodes } from './placement.ts';
import { followersByRole } from './quorum-by-roles.ts';
import { type BackendRow, type FrontendRow, hasMetadataOfDroppedFe } from './world.ts';

interface OneNode {
  readonly node: string;
}

interface Nodes {
  readonly nodes: readonly string[];
}

/** Returns null if the gate holds, and otherwise the reason why it does not, as one clause. */
type Check<Fields> = (v: ClusterView, gate: Fields) => string | null;

/** Returns its argument. It only lets the type checker infer the fields of each kind of gate. */
const gate = <Fields>(check: Check<Fields>) => check;

/** The safety checks ("gates") that a step can require. They must pass in the live cluster right before the step. */
const gates = {
  /** No cluster exists: every machine answered, and none has a trace of an FE or a BE. */
  'nothing-founded': gate<{ readonly founder: string }>(whyFoundingIsForbidden),
  /** Without this FE, the followers that are up, and that no health check rules out, are still a majority. */
  'quorum-without': gate<OneNode>(quorumWithout),
  /** Like `quorum-without`, while no FE has a free connection: by the roles that the FEs name over HTTP. */
  'quorum-by-roles': gate<{ readonly address: string }>((v, { address }) => {
    const { all, inTouch, leaders } = followersByRole(v);
    if (leaders !== 1) return `${leaders} FEs say that they lead`;
    const unfit = unfitStandIns(v, address);
    const others = inTouch.filter(one => one !== address && !unfit.has(one));
    const [left, needed] = [others.length, majority(all.size)];
    return left >= needed ? null : `${left} of ${all.size} followers would remain, but a majority needs ${needed}`;
  }),
  /** The cluster has exactly two followers, and both are up. */
  'both-vote': gate<unknown>(v => {
    const voters = votingFrontendRows(v);
    if (voters.length !== 2) return `the cluster has ${plural(voters.length, 'follower')}`;
    const sick = voters.find(row => !isFrontendRowUp(v, row));
    return sick === undefined ? null : `the drop needs the votes of both followers, and ${sick.host} is not healthy`;
  }),
  /** The replicas and location labels allow these BEs to be down together. */
  'replicas-without': gate<Nodes>(replicasWithout),
  /**
   * The other BEs can replace these BEs, which have lost data. Unlike `replicas-without`, this check ignores unhealthy
   * tablets, because the lost data causes them.
   */
  'others-stand-in': gate<Nodes>(othersStandIn),
  /** Enough other compute nodes are up for the queries. */
  'compute-without': gate<Nodes>(computeWithout),
  /** The node is down already, so that stopping it costs nothing. */
  'already-down': gate<OneNode>((v, { node: key }) =>
    [...allFrontends(v), ...allBackends(v)].some(node => node.key === key && isNodeDown(node))
      ? null
      : `${key} answers, or its state is unknown`,
  ),
  'leader-elsewhere': gate<{ readonly address: string }>((v, { address }) =>
    v.rows?.leader === address ? `${address} is the leader now` : null,
  ),
  /** All other nodes are healthy. This is the only condition for a step whose outage cluster.yaml allows. */
  'others-healthy': gate<Nodes>(othersHealthy),
  /** The FE is stopped and is not the leader, and the other followers that are up are a majority of all. */
  'frontend-gone': gate<OneNode>(frontendGone),
  /** The leader has no row for the node, or one under another name: the cluster does not need its metadata. */
  'not-a-member': gate<OneNode>((v, { node: key }) =>
    v.rows !== null &&
    allFrontends(v).every(
      node => node.key !== key || node.row === null || hasMetadataOfDroppedFe(node.machine?.fe, node.row),
    )
      ? null
      : `${key} is registered, or no leader answers`,
  ),
  /** This BE has moved: it is dead at its registered address, and its data is on the machine with the new address. */
  'came-here': gate<OneNode>((v, { node: key }) =>
    movedBackends(v).some(({ node }) => node.key === key) ? null : `${key} is alive at its old address, or has no data`,
  ),
  /** Enough other BEs are up for every replica, and their disks have room for the data. */
  'backends-without': gate<Nodes>(backendsWithout),
  /** The BE takes no new tablets and holds none. */
  drained: gate<OneNode>(drained),
  /** The BE is dead and holds no tablet, all tablets are healthy, and enough other BEs are up for every replica. */
  'replaced-elsewhere': gate<OneNode>(replacedElsewhere),
  /**
   * The BE may give up its lost disks: each of its tablets has enough healthy replicas on other BEs, and those are up.
   * With `disks_lost: true` in cluster.yaml, it suffices that the other BEs that this run can start are up.
   */
  'disks-spared': gate<OneNode>(disksSpared),
  /** Each tablet of the BE has a complete, healthy replica on another BE that works. */
  'replicas-elsewhere': gate<OneNode>(whyDataIsNeeded),
  /** The other followers that have their metadata and are up are a majority of all. */
  'intact-majority': gate<OneNode>(intactMajority),
};

type Gates = typeof gates;

export type SafetyGate = {
  [Kind in keyof Gates]: { readonly kind: Kind } & (Gates[Kind] extends Check<infer Fields> ? Fields : never);
}[keyof Gates];

/** Returns null if the gate holds, and otherwise the reason why it does not, as one clause. */
export const whyGateFails = (one: SafetyGate, v: ClusterView): string | null =>
  (gates[one.kind] as Check<SafetyGate>)(v, one);

/** Returns null if all gates hold, and otherwise the reason of the first one that does not. */
export const whyAnyGateFails = (all: readonly SafetyGate[], v: ClusterView): string | null =>
  all.map(one => whyGateFails(one, v)).find(reason => reason !== null) ?? null;

/**
 * Returns why no new cluster may be created: a machine has traces of an earlier one, or does not answer; else null. A
 * second cluster would look healthy, and take over the machines of the first (seen on a real FE).
 */
function whyFoundingIsForbidden(v: ClusterView, { founder }: { readonly founder: string }): string | null {
  for (const host of [...v.desired.hosts, ...v.world.leaving.filter(one => !hasNoNodes(one))]) {
    const answer = v.world.hosts[host.address];
    if (answer === undefined || !answer.known) {
      return `${host.address} does not answer (${answer?.reason ?? 'not asked'}), so it may carry the cluster's metadata`;
    }
    const { fe, be, containers, by_hand, strangers } = answer.value;
    const [foreign] = [...strangers, ...by_hand.map(({ service }) => `the container ${service}`)];
    if (foreign !== undefined) return `${host.address} has StarRocks that this tool did not start: ${foreign}`;
    const founding = host.address === founder && fe.state.founding && fe.state.member === null;
    if (!founding) {
      if (fe.meta !== 'empty') return `${host.address} has FE metadata`;
      if (fe.state.member !== null)
        return `${host.address} was a member of a cluster (${fe.state.member || 'id unknown'})`;
      if (fe.state.joining) return `${host.address} was joining a cluster`;
      if (fe.state.peers.length > 0) return `${host.address} has met the FEs ${fe.state.peers.join(', ')}`;
    }
    for (const [service, data] of Object.entries(be)) {
      if (data !== undefined && (data.storage !== 'empty' || data.member !== null)) {
        return `the storage of ${service} on ${host.address} belongs to a cluster (${data.cluster_id ?? data.member})`;
      }
    }
    const runs = containers.some(container => container.service === 'starrocks-fe' && container.state === 'running');
    if (runs && host.address !== founder) return `an FE runs on ${host.address}`;
  }
  return null;
}

export const votingFrontendRows = (v: ClusterView) => (v.rows?.frontends ?? []).filter(isVoter);

export const isFrontendRowUp = (v: ClusterView, row: FrontendRow): boolean =>
  allFrontends(v).some(node => node.row === row && isNodeUp(node, v.memory));

export const majority = (followers: number): number => Math.floor(followers / 2) + 1;

/**
 * Names, by address, the followers that cannot stand in for the FE on `address`, because they fail a health check. None
 * if that FE does not count itself: its stop costs no sound vote, and two FEs with one trouble must not block their cure.
 */
function unfitStandIns(v: ClusterView, address: string): ReadonlyMap<string, string> {
  const unfit = new Map<string, string>();
  for (const node of allFrontends(v)) {
    const check = node.row?.role === 'OBSERVER' ? undefined : whyNodeDoesNotCount(v, node)?.check;
    if (check !== undefined) unfit.set(node.host.address, `${node.host.address} fails the check ${check.name}`);
  }
  return unfit.has(address) ? new Map() : unfit;
}

function quorumWithout(v: ClusterView, { node: key }: OneNode): string | null {
  const node = allFrontends(v).find(candidate => candidate.key === key);
  if (node === undefined) return `${key} is not an FE of this cluster`;
  if (v.rows === null) return 'no leader answers, so it is unknown whether the other followers are a majority';
  if (node.row?.role === 'OBSERVER' || node.row?.last_heartbeat === null || isNodeDown(node)) return null;
  const followers = votingFrontendRows(v);
  const others = followers.filter(row => row.host !== node.host.address);
  const unfit = unfitStandIns(v, node.host.address);
  const missing = others.filter(row => !isFrontendRowUp(v, row) || unfit.has(row.host));
  const left = others.length - missing.length;
  const needed = majority(followers.length);
  if (left >= needed) return null;
  const why =
    missing.length === 0 ? '' : ` (not healthy: ${missing.map(row => unfit.get(row.host) ?? row.host).join(', ')})`;
  return `without ${node.host.address}, ${left} of ${followers.length} followers remain, but a majority needs ${needed}${why}`;
}

/** How many BEs may be down together so that every tablet keeps a majority of its replicas. */
export const maxBackendsDown = (replication: number): number => Math.floor((replication - 1) / 2);

const waveOf = (v: ClusterView, keys: readonly string[]): readonly BeNode[] =>
  allBackends(v).filter(node => node.row !== null && keys.includes(node.key));

function replicasWithout(v: ClusterView, gate: Nodes): string | null {
  if (v.rows !== null && waveOf(v, gate.nodes).every(node => isNodeDown(node) || holdsNoTablets(node))) return null;
  return othersStandIn(v, gate) ?? unreadBlacklist(v) ?? moreUnhealthy(v);
}

function othersStandIn(v: ClusterView, { nodes: keys }: Nodes): string | null {
  if (v.rows === null) return 'no leader answers, so it is unknown which BEs are alive';
  const ailing = [
    ...unhealthyBackends(v),
    ...v.leavingBackends.filter(node => !isNodeUp(node, v.memory)),
    ...blacklistedBackends(v),
  ];
  const away = new Set([
    ...ailing.filter(node => node.row !== null && !holdsNoTablets(node)).map(node => node.key),
    ...undeclaredBackendMembers(v)
      .filter(row => !row.alive && row.computes !== true)
      .map(row => row.host),
    ...keys,
  ]);
  const wave = waveOf(v, keys);
  const locations = new Set(wave.map(node => node.host.location));
  if (locations.size > 1) return `${[...locations].join(' and ')} would be down at the same time`;
  const allowed = maxBackendsDown(v.desired.default_replication_num);
  if (away.size > allowed) {
    return `${away.size} BEs would be down (${[...away].join(', ')}), but ${v.desired.default_replication_num} replicas allow only ${allowed}${blacklistClauses(v, keys)}`;
  }
  return null;
}

/** Names the other nodes that run but count as down: `; 10.0.0.1/starrocks-be is on the blacklist of 10.0.0.2`. */
const blacklistClauses = (v: ClusterView, keys: readonly string[]): string =>
  blacklistedBackends(v)
    .filter(node => !keys.includes(node.key) && isNodeUp(node, v.memory))
    .map(node => {
      const frontends = blacklistEntriesForBackend(v.world, node).map(({ frontend }) => frontend);
      return `; ${node.key} is on the blacklist of ${joinWithAnd(frontends)}`;
    })
    .join('');

function unreadBlacklist({ world }: ClusterView): string | null {
  const [frontend] = frontendsWithUnknownBlacklist(world);
  return frontend === undefined ? null : `it is unknown which BEs the FE ${frontend} has on its blacklist`;
}

function moreUnhealthy(v: ClusterView): string | null {
  const unhealthy = v.rows?.unhealthy_tablets ?? null;
  const before = unhealthyTabletBaseline(v);
  if (unhealthy !== null && unhealthy > before)
    return `${unhealthy} tablets are unhealthy, compared with ${before} before this run`;
  return null;
}

/** How many compute nodes may be down together: a third of them, or one. */
export const maxComputeNodesDown = (all: number): number => Math.max(1, Math.floor(all / 3));

function computeWithout(v: ClusterView, { nodes: keys }: Nodes): string | null {
  const all = v.backends.filter(node => isComputeNode(node) && node.row !== null);
  if (all.every(node => !keys.includes(node.key) || isNodeDown(node))) return null;
  const listed = new Set(blacklistedBackends(v));
  const away = all.filter(node => keys.includes(node.key) || !isNodeUp(node, v.memory) || listed.has(node));
  const allowed = maxComputeNodesDown(all.length);
  if (away.length <= allowed) return unreadBlacklist(v);
  return `${away.length} of ${all.length} compute nodes would be down (${away.map(node => node.key).join(', ')}), and ${allowed} may be${blacklistClauses(v, keys)}`;
}

function othersHealthy(v: ClusterView, { nodes: keys }: Nodes): string | null {
  const sick = [...allFrontends(v), ...allBackends(v)].find(
    node => node.row !== null && !keys.includes(node.key) && !isNodeUp(node, v.memory),
  );
  if (sick !== undefined) return `${sick.key} is not healthy`;
  const frontend = allFrontends(v).find(node => keys.includes(node.key));
  const [unfit = null] = frontend === undefined ? [] : unfitStandIns(v, frontend.host.address).values();
  return unfit;
}

/**
 * Returns how many followers must be up to drop one. The leaving FE counts as a voter until the drop is in the journal,
 * so this is a majority of all voters, including that FE.
 */
export const votesNeededToDropFollower = (v: ClusterView): number => majority(votingFrontendRows(v).length);

function frontendGone(v: ClusterView, { node: key }: OneNode): string | null {
  const node = allFrontends(v).find(candidate => candidate.key === key);
  if (node?.row == null || v.rows === null) return `${key} is not registered, or no leader answers`;
  if (v.rows.leader === node.host.address) return `${node.host.address} is the leader`;
  const still = node.machine === null ? !node.row.alive : isNodeDown(node);
  if (!still) return `${key} runs, or its state is unknown`;
  if (node.row.role === 'OBSERVER') return null;
  const others = votingFrontendRows(v).filter(row => row !== node.row);
  const left = others.filter(row => isFrontendRowUp(v, row)).length;
  const needed = votesNeededToDropFollower(v);
  return left >= needed
    ? null
    : `${left} of the other ${others.length} followers are up, but a majority needs ${needed}`;
}

/** Returns the BEs that are up and not draining, except those with one of these `address/service` keys. */
export const backendsAcceptingTablets = (v: ClusterView, keys: readonly string[]): BeNode[] =>
  v.backends.filter(
    node =>
      !keys.includes(node.key) &&
      !isComputeNode(node) &&
      isNodeUp(node, v.memory) &&
      node.row?.system_decommissioned === false,
  );

const tooFew = (left: readonly BeNode[], needed: number): string | null =>
  left.length < needed
    ? `only ${plural(left.length, 'BE')} would remain, but each tablet needs ${needed} replicas`
    : null;

function backendsWithout(v: ClusterView, { nodes: keys }: Nodes): string | null {
  const left = backendsAcceptingTablets(v, keys);
  const few = tooFew(left, v.desired.default_replication_num);
  if (few !== null) return few;
  const leaving = allBackends(v).filter(node => keys.includes(node.key) || node.row?.system_decommissioned === true);
  const data = sum(leaving, 'DataUsedCapacity');
  const room = sum(left, 'AvailCapacity');
  if (data === null || room === null || data <= room) return null;
  return `${gigabytes(data)} of data must move, but the other BEs have only ${gigabytes(room)} free`;
}

const gigabytes = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GB`;

/** Returns how much data the BE has; null if its row does not show that. */
export const backendDataBytes = ({ raw }: BackendRow): number | null =>
  parseStarRocksByteSize(raw['DataUsedCapacity'] ?? '');

/** Adds up a size column of SHOW BACKENDS for these BEs, in bytes; null if one of them lacks the value. */
function sum(nodes: readonly BeNode[], column: string): number | null {
  const sizes = nodes.map(({ row }) => parseStarRocksByteSize(row?.raw[column] ?? ''));
  return sizes.reduce<number | null>((all, size) => (all === null || size === null ? null : all + size), 0);
}

/** Reads `76.209 GB` as StarRocks prints it (DebugUtil.getByteUint). */
export function parseStarRocksByteSize(text: string): number | null {
  const [, number, unit = ''] = /^([\d.]+) ?(B|KB|MB|GB|TB|PB)$/.exec(text) ?? [];
  return number === undefined ? null : Number(number) * 1024 ** ['B', 'KB', 'MB', 'GB', 'TB', 'PB'].indexOf(unit);
}

function drained(v: ClusterView, { node: key }: OneNode): string | null {
  const row = allBackends(v).find(node => node.key === key)?.row;
  if (row == null) return `${key} is not registered`;
  if (row.computes === true) return null;
  if (!row.system_decommissioned) return `${key} still takes tablets`;
  return row.tablet_num === 0 ? null : `${key} still holds ${row.tablet_num} tablets`;
}

function replacedElsewhere(v: ClusterView, { node: key }: OneNode): string | null {
  const row = v.backends.find(node => node.key === key)?.row;
  const torn = v.rows?.unhealthy_tablets ?? null;
  if (row == null) return `${key} is not registered`;
  if (row.alive) return `${key} is alive`;
  if (row.tablet_num > 0) return `the leader still counts ${row.tablet_num} tablets on ${key}`;
  if (torn !== 0) return torn === null ? 'the number of unhealthy tablets is unknown' : `${torn} tablets are unhealthy`;
  return tooFew(backendsAcceptingTablets(v, [key]), v.desired.default_replication_num);
}

/** Names the BE's empty folders whose disks are in /etc/fstab but not mounted; null if there are none. */
export function describeUnmountedDisks(node: BeNode): string | null {
  const unmounted = node.machine?.be[node.service.name]?.lost?.filter(folder => folder.unmounted) ?? [];
  if (unmounted.length === 0) return null;
  return `/etc/fstab has a disk for ${unmounted.map(({ path }) => path).join(' and ')}, and it is not mounted`;
}

function disksSpared(v: ClusterView, { node: key }: OneNode): string | null {
  const node = v.backends.find(one => one.key === key);
  if (node === undefined || v.rows === null) return `${key} is not a BE of this cluster, or no leader answers`;
  const unmounted = describeUnmountedDisks(node);
  if (unmounted !== null) return unmounted;
  const away = allBackends(v).filter(
    one => one !== node && one.row !== null && !holdsNoTablets(one) && !isNodeUp(one, v.memory),
  );
  if (node.host.disks_lost === true) {
    const coming = away.find(one => isSelectedAndReachable(one) && !hasLostData(one));
    return coming === undefined ? null : `${coming.key} must start first`;
  }
  const [sick] = away;
  if (sick !== undefined) return `${sick.key} is not healthy`;
  // The cluster keeps nothing on a BE that is not registered.
  if (node.row === null) return null;
  const scarce = v.rows.scarce_without?.[node.row.id];
  if (scarce === undefined) return 'it is unknown whether the other BEs have healthy replicas of its tablets';
  return scarce === 0 ? null : `${scarce} of its tablets have too few healthy replicas on other BEs`;
}

function intactMajority(v: ClusterView, { node: key }: OneNode): string | null {
  const node = allFrontends(v).find(candidate => candidate.key === key);
  const voters = votingFrontendRows(v);
  if (node?.row == null || !voters.includes(node.row)) return null;
  const intact = voters.filter(row => row !== node.row && isFrontendRowUp(v, row));
  const needed = majority(voters.length);
  return intact.length >= needed
    ? null
    : `${intact.length} of ${voters.length} followers have their metadata and answer, but a majority needs ${needed}`;
}
