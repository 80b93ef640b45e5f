import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import {
  allBackends,
  type BeNode,
  type ClusterView,
  unhealthyTabletBaseline,
} from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { isShownAlive } from '../nodes/member-state.ts';
import { isDown } from '../nodes/node-state.ts';
import { countReplicasLeft } from '../replicas/other-replicas.ts';
import {
  countTabletsIn,
  replicasToKeepUp,
  type TabletGroup,
  tablesOfGroups,
} from '../replicas/replica-map.ts';

/** Why the tablets do not let BEs stop. */
export interface ReplicaObstacle {
  /** A single clause. */
  readonly reason: string;
  /** A wait may end `unread` and `unhealthy`. With `placement`, healthy tablets have too many replicas on these BEs. */
  readonly kind: 'unread' | 'unhealthy' | 'placement';
}

const TABLES_SHOWN = 3;

const groupsByBackendId = memoize(
  (groups: readonly TabletGroup[]): ReadonlyMap<string, readonly TabletGroup[]> => {
    const groupsById = new Map<string, TabletGroup[]>();

    for (const group of groups) {
      for (const id of group.complete_backend_ids) {
        if (!groupsById.has(id)) groupsById.set(id, []);
        groupsById.get(id)?.push(group);
      }
    }

    return groupsById;
  },
);

/**
 * Returns those tablets with a complete replica on `node` that would have too few without all of `stopping`. A tablet
 * that has too few already needs its remaining ones all the more.
 */
export function tabletsThatNeedBackend(
  view: ClusterView,
  groups: readonly TabletGroup[],
  node: BeNode,
  stopping: readonly BeNode[],
): TabletGroup[] {
  const ownGroups =
    node.row === null || isDown(node) ? undefined : groupsByBackendId(groups).get(node.row.id);
  if (ownGroups === undefined) return [];
  return ownGroups.filter(
    group => countReplicasLeft(view, group, stopping) < replicasToKeepUp(group),
  );
}

/**
 * Returns why the tablets need these BEs; null if they do not.
 * @param awayCount how many BEs would be down, with those that are down already. A healthy tablet can spare any one.
 */
export function findReplicaObstacle(
  view: ClusterView,
  wave: readonly BeNode[],
  awayCount: number,
): ReplicaObstacle | null {
  const { replicas } = view.world;
  if (!replicas.known)
    return { kind: 'unread', reason: `the state of the replicas is unknown (${replicas.reason})` };

  const { unhealthy, healthy } = replicas.value;
  const obstacleIn = (
    groups: readonly TabletGroup[],
    kind: ReplicaObstacle['kind'],
  ): ReplicaObstacle | null => {
    const endangered = [
      ...new Set(wave.flatMap(node => tabletsThatNeedBackend(view, groups, node, wave))),
    ];
    if (endangered.length === 0) return null;

    const tablets = `${plural(countTabletsIn(endangered), 'tablet')} of ${abbreviateList(tablesOfGroups(endangered), TABLES_SHOWN)}`;
    return { kind, reason: `${tablets} would be left without a quorum of healthy replicas` };
  };

  const count = countTabletsIn(unhealthy);
  const before = unhealthyTabletBaseline(view);
  // StarRocks repairs no replica on a BE that it calls dead. If a restart is the cure, that wait would never end.
  const isAnyAlive = wave.some(node => isShownAlive(node.row));
  if (isAnyAlive && count > before)
    return {
      kind: 'unhealthy',
      reason: `${plural(count, 'tablet is', 'tablets are')} unhealthy, compared with ${before} before this run`,
    };

  // `allow_outage` accepts an outage that no order avoids, and not one that only saves time.
  if (view.desired.allow_outage && awayCount === 1) return null;
  const damaged = obstacleIn(unhealthy, 'unhealthy');
  if (damaged !== null || awayCount === 1) return damaged;
  return healthy.known
    ? obstacleIn(healthy.value, 'placement')
    : { kind: 'unread', reason: `the places of the replicas are unknown (${healthy.reason})` };
}

/** Returns the tablets that would be left without a quorum only because `allow_outage` lets these BEs stop. */
export function tabletsLosingQuorum(view: ClusterView, keys: ReadonlySet<string>): TabletGroup[] {
  const { replicas } = view.world;
  if (!view.desired.allow_outage || !replicas.known || replicas.value.unhealthy.length === 0)
    return [];

  const wave = allBackends(view).filter(node => keys.has(node.key));
  return [
    ...new Set(
      wave.flatMap(node => tabletsThatNeedBackend(view, replicas.value.unhealthy, node, wave)),
    ),
  ];
}
