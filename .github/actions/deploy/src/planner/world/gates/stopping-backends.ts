import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { abbreviateList, joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterView,
  holdsNoTablets,
  isComputeNode,
  undeclaredBackendMembers,
} from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { blacklistEntriesForBackend, frontendsWithUnknownBlacklist } from '../nodes/blacklists.ts';
import { isShownAlive, unaskedLivingFrontends } from '../nodes/member-state.ts';
import { isDown, isServing } from '../nodes/node-state.ts';
import { awaitsTabletReport, standInBackends } from '../replicas/other-replicas.ts';
import type { GateNodes } from './gate-subjects.ts';
import { findReplicaObstacle, type ReplicaObstacle } from './needed-replicas.ts';

/** How many BEs may be down together so that every tablet keeps a majority of its replicas. */
export const maxBackendsDown = (replication: number): number => Math.floor((replication - 1) / 2);

/** How many BEs of one location may be down together, if the places of the replicas allow it. */
export function maxBackendsUnavailable({ default_replication_num, max_unavailable }: ClusterJson): number {
  const anywhere = maxBackendsDown(default_replication_num);
  return anywhere === 0 ? 0 : (max_unavailable ?? anywhere);
}

const waveOf = (v: ClusterView, keys: readonly string[]): readonly BeNode[] =>
  allBackends(v).filter(node => node.row !== null && keys.includes(node.key));

/** Why BEs may not stop: because of other `nodes`, or because of the tablets. */
export type StopObstacle = ReplicaObstacle | { readonly kind: 'nodes'; readonly reason: string };

/** All steps of a wave have one gate, which may have to look at every tablet. */
const obstaclesByGate = memoize((v: ClusterView) => memoize((gate: GateNodes) => ({ found: obstacleOf(v, gate) })));

/** Returns why these BEs may not be down together; null if they may. */
export const findStopObstacle = (v: ClusterView, gate: GateNodes): StopObstacle | null =>
  obstaclesByGate(v)(gate).found;

function obstacleOf(v: ClusterView, { nodes: keys }: GateNodes): StopObstacle | null {
  const wave = waveOf(v, keys);
  if (v.rows !== null && wave.every(node => isDown(node) || holdsNoTablets(node))) return null;
  const reason = whyTooManyWouldBeDown(v, keys, maxBackendsUnavailable(v.desired)) ?? unreadBlacklist(v);
  return reason === null
    ? findReplicaObstacle(v, wave, locationsOfAbsentBackends(v, keys).size)
    : { kind: 'nodes', reason };
}

export const whyReplicasNeedBackends = (v: ClusterView, gate: GateNodes): string | null =>
  findStopObstacle(v, gate)?.reason ?? null;

export const whyOtherBackendsCannotStandIn = (v: ClusterView, { nodes: keys }: GateNodes): string | null =>
  whyTooManyWouldBeDown(v, keys, maxBackendsDown(v.desired.default_replication_num)) ?? unreadBlacklist(v);

/** The name and the location of each BE that is down. */
const locationsOfDownBackends = memoize((v: ClusterView): readonly (readonly [string, string | null])[] => {
  const absent = allBackends(v).filter(
    node => !standInBackends(v).has(node) && node.row !== null && !holdsNoTablets(node),
  );
  const strangers = undeclaredBackendMembers(v).filter(row => !isShownAlive(row) && row.is_compute_node !== true);
  return [
    ...absent.map(node => [node.key, node.host.location] as const),
    ...strangers.map(row => [row.host, row.location || null] as const),
  ];
});

/** Returns the location of each BE that is down or has one of these keys, by its name. */
const locationsOfAbsentBackends = (v: ClusterView, keys: readonly string[]): ReadonlyMap<string, string | null> =>
  new Map([...locationsOfDownBackends(v), ...waveOf(v, keys).map(node => [node.key, node.host.location] as const)]);

const BACKENDS_SHOWN = 6;

/** Counts BEs, and looks at no tablet. @param inOneLocation how many may be down if all are in one location */
export function whyTooManyWouldBeDown(v: ClusterView, keys: readonly string[], inOneLocation: number): string | null {
  if (v.rows === null) return 'no leader answers, so it is unknown which BEs are alive';
  const locations = new Set(waveOf(v, keys).map(node => node.host.location));
  if (locations.size > 1) return `${[...locations].join(' and ')} would be down at the same time`;
  const away = locationsOfAbsentBackends(v, keys);
  const replicas = v.desired.default_replication_num;
  const anywhere = maxBackendsDown(replicas);
  const allowed = new Set(away.values()).size > 1 ? Math.min(anywhere, inOneLocation) : inOneLocation;
  if (away.size <= allowed) return null;
  const limit =
    allowed === anywhere ? plural(replicas, 'replica allows', 'replicas allow') : '`max_unavailable` allows';
  const where = allowed < inOneLocation ? ' across locations' : '';
  const names =
    away.size > BACKENDS_SHOWN ? abbreviateList([...away.keys()], BACKENDS_SHOWN) : [...away.keys()].join(', ');
  return `${plural(away.size, 'BE')} would be down (${names}), but ${limit} only ${allowed}${where}${runningButAbsentClauses(v, keys)}`;
}

/** Names the other nodes that run but count as down: `; 10.0.0.1/starrocks-be is on the blacklist of 10.0.0.2`. */
const runningButAbsentClauses = (v: ClusterView, keys: readonly string[]): string =>
  allBackends(v)
    .filter(node => !keys.includes(node.key) && isServing(node) && !standInBackends(v).has(node))
    .map(node => {
      if (awaitsTabletReport(node)) return `; ${node.key} has yet to confirm its tablets`;
      const frontends = blacklistEntriesForBackend(v.world, node).map(({ frontendAddress }) => frontendAddress);
      return `; ${node.key} is on the blacklist of ${joinWithAnd(frontends)}`;
    })
    .join('');

/** An FE that the run cannot ask may still serve clients. With `maintenance: true`, a person has vouched for it. */
function unreadBlacklist(v: ClusterView): string | null {
  const unasked = unaskedLivingFrontends(allFrontends(v), v.rows?.frontends ?? []).find(node => !node.host.maintenance);
  const [frontend = unasked?.host.address] = frontendsWithUnknownBlacklist(v.world);
  return frontend === undefined ? null : `it is unknown which BEs the FE ${frontend} has on its blacklist`;
}

/** How many compute nodes may be down together: a third of them, or one. */
export const maxComputeNodesDown = (all: number): number => Math.max(1, Math.floor(all / 3));

/**
 * Whether cluster.yaml declares no other node that could read the data on object storage. A node in maintenance that is
 * not registered does not count, because no run adds it.
 */
export const isOnlyComputeNode = ({ desired, backends }: ClusterView, node: BeNode): boolean =>
  desired.shared_data !== undefined &&
  backends.every(one => one === node || (one.host.maintenance && one.row === null));

export function whyQueriesNeedComputeNodes(v: ClusterView, { nodes: keys }: GateNodes): string | null {
  const all = v.backends.filter(node => isComputeNode(node) && node.row !== null);
  if (all.every(node => !keys.includes(node.key) || isDown(node))) return null;

  // The restart of the only declared node is an outage, which has its own rule.
  const last = all.length === 1 ? all[0] : undefined;
  if (last !== undefined && v.desired.shared_data !== undefined && !isOnlyComputeNode(v, last))
    return 'no other compute node has joined, so no query could read data';

  const away = all.filter(node => keys.includes(node.key) || !standInBackends(v).has(node));
  const allowed = maxComputeNodesDown(all.length);
  if (away.length <= allowed) return unreadBlacklist(v);
  return `${away.length} of ${all.length} compute nodes would be down (${away.map(node => node.key).join(', ')}), and ${allowed} may be${runningButAbsentClauses(v, keys)}`;
}
