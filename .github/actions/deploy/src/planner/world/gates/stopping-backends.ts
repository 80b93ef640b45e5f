import { abbreviateList, joinWithAnd, plural } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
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
export function maxBackendsUnavailable({
  default_replication_num,
  max_unavailable,
}: ClusterJson): number {
  const anywhere = maxBackendsDown(default_replication_num);
  return anywhere === 0 ? 0 : (max_unavailable ?? anywhere);
}

const waveOf = (view: ClusterView, keys: readonly string[]): readonly BeNode[] =>
  allBackends(view).filter(node => node.row !== null && keys.includes(node.key));

/** Why BEs may not stop: because of other `nodes`, or because of the tablets. */
export type StopObstacle = ReplicaObstacle | { readonly kind: 'nodes'; readonly reason: string };

/** All steps of a wave have one gate, which may have to look at every tablet. */
const obstaclesByGate = memoize((view: ClusterView) =>
  memoize((gate: GateNodes) => ({ obstacle: obstacleOf(view, gate) })),
);

/** Returns why these BEs may not be down together; null if they may. */
export const findStopObstacle = (view: ClusterView, gate: GateNodes): StopObstacle | null =>
  obstaclesByGate(view)(gate).obstacle;

function obstacleOf(view: ClusterView, { nodes: keys }: GateNodes): StopObstacle | null {
  const wave = waveOf(view, keys);
  if (view.rows !== null && wave.every(node => isDown(node) || holdsNoTablets(node))) return null;

  const reason =
    whyTooManyWouldBeDown(view, keys, maxBackendsUnavailable(view.desired)) ??
    whyBlacklistIsUnknown(view);
  return reason === null
    ? findReplicaObstacle(view, wave, locationsOfAbsentBackends(view, keys).size)
    : { kind: 'nodes', reason };
}

export const whyReplicasNeedBackends = (view: ClusterView, gate: GateNodes): string | null =>
  findStopObstacle(view, gate)?.reason ?? null;

export const whyOtherBackendsCannotStandIn = (
  view: ClusterView,
  { nodes: keys }: GateNodes,
): string | null =>
  whyTooManyWouldBeDown(view, keys, maxBackendsDown(view.desired.default_replication_num)) ??
  whyBlacklistIsUnknown(view);

/** The name and the location of each BE that is down. */
const locationsOfDownBackends = memoize(
  (view: ClusterView): readonly (readonly [string, string | null])[] => {
    const absent = allBackends(view).filter(
      node => !standInBackends(view).has(node) && node.row !== null && !holdsNoTablets(node),
    );
    const undeclared = undeclaredBackendMembers(view).filter(
      row => !isShownAlive(row) && row.is_compute_node !== true,
    );
    return [
      ...absent.map(node => [node.key, node.host.location] as const),
      ...undeclared.map(row => [row.host, row.location || null] as const),
    ];
  },
);

/** Returns the location of each BE that is down or has one of these keys, by its name. */
const locationsOfAbsentBackends = (
  view: ClusterView,
  keys: readonly string[],
): ReadonlyMap<string, string | null> =>
  new Map([
    ...locationsOfDownBackends(view),
    ...waveOf(view, keys).map(node => [node.key, node.host.location] as const),
  ]);

const BACKENDS_SHOWN = 6;

/**
 * Counts BEs, and looks at no tablet.
 * @param inOneLocation how many may be down if all are in one location
 */
export function whyTooManyWouldBeDown(
  view: ClusterView,
  keys: readonly string[],
  inOneLocation: number,
): string | null {
  if (view.rows === null) return 'no leader answers, so it is unknown which BEs are alive';

  const locations = new Set(waveOf(view, keys).map(node => node.host.location));
  if (locations.size > 1) return `${[...locations].join(' and ')} would be down at the same time`;

  const away = locationsOfAbsentBackends(view, keys);
  const replicas = view.desired.default_replication_num;
  const anywhere = maxBackendsDown(replicas);
  const allowed =
    new Set(away.values()).size > 1 ? Math.min(anywhere, inOneLocation) : inOneLocation;
  if (away.size <= allowed) return null;

  const limit =
    allowed === anywhere
      ? plural(replicas, 'replica allows', 'replicas allow')
      : '`max_unavailable` allows';
  const where = allowed < inOneLocation ? ' across locations' : '';
  const names =
    away.size > BACKENDS_SHOWN
      ? abbreviateList([...away.keys()], BACKENDS_SHOWN)
      : [...away.keys()].join(', ');
  return `${plural(away.size, 'BE')} would be down (${names}), but ${limit} only ${allowed}${where}${runningButAbsentClauses(view, keys)}`;
}

/** Names the other nodes that run but count as down: `; 10.0.0.1/starrocks-be is on the blacklist of 10.0.0.2`. */
const runningButAbsentClauses = (view: ClusterView, keys: readonly string[]): string =>
  allBackends(view)
    .filter(node => !keys.includes(node.key) && isServing(node) && !standInBackends(view).has(node))
    .map(node => {
      if (awaitsTabletReport(node)) return `; ${node.key} has yet to confirm its tablets`;
      const frontends = blacklistEntriesForBackend(view.world, node).map(
        ({ frontendAddress }) => frontendAddress,
      );
      return `; ${node.key} is on the blacklist of ${joinWithAnd(frontends)}`;
    })
    .join('');

/** An FE that the run cannot ask may still serve clients. With `maintenance: true`, a person has vouched for it. */
function whyBlacklistIsUnknown(view: ClusterView): string | null {
  const unasked = unaskedLivingFrontends(allFrontends(view), view.rows?.frontends ?? []).find(
    node => !node.host.maintenance,
  );
  const [frontend = unasked?.host.address] = frontendsWithUnknownBlacklist(view.world);
  return frontend === undefined
    ? null
    : `it is unknown which BEs the FE ${frontend} has on its blacklist`;
}

/** How many compute nodes may be down together: a third of them, or one. */
export const maxComputeNodesDown = (nodeCount: number): number =>
  Math.max(1, Math.floor(nodeCount / 3));

/**
 * Whether cluster.yaml declares no other node that could read the data on object storage. A node in maintenance that is
 * not registered does not count, because no run adds it.
 */
export const isOnlyComputeNode = ({ desired, backends }: ClusterView, node: BeNode): boolean =>
  desired.shared_data !== undefined &&
  backends.every(backend => backend === node || (backend.host.maintenance && backend.row === null));

export function whyQueriesNeedComputeNodes(
  view: ClusterView,
  { nodes: keys }: GateNodes,
): string | null {
  const computeNodes = view.backends.filter(node => isComputeNode(node) && node.row !== null);
  if (computeNodes.every(node => !keys.includes(node.key) || isDown(node))) return null;

  // The restart of the only declared node is an outage, which has its own rule.
  const onlyMember = computeNodes.length === 1 ? computeNodes[0] : undefined;
  if (
    onlyMember !== undefined &&
    view.desired.shared_data !== undefined &&
    !isOnlyComputeNode(view, onlyMember)
  )
    return 'no other compute node has joined, so no query could read data';

  const away = computeNodes.filter(
    node => keys.includes(node.key) || !standInBackends(view).has(node),
  );
  const allowed = maxComputeNodesDown(computeNodes.length);
  if (away.length <= allowed) return whyBlacklistIsUnknown(view);

  const awayKeys = away.map(node => node.key).join(', ');
  return `${away.length} of ${computeNodes.length} compute nodes would be down (${awayKeys}), and ${allowed} may be${runningButAbsentClauses(view, keys)}`;
}
