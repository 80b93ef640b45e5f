import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import {
  allBackends,
  type BeNode,
  blacklistedBackends,
  type ClusterView,
  holdsNoTablets,
  isComputeNode,
} from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { isServing } from '../nodes/node-state.ts';
import { mayBeUncompared } from '../recovery/uncompared-backends.ts';
import type { TabletGroup } from './replica-map.ts';
import { tablesOfGroups, tabletsOnBackend } from './replica-map.ts';

/** Whether the BE works, but must report its tablets before its replicas count. That takes up to a minute. */
export const awaitsTabletReport = (node: BeNode): boolean =>
  isServing(node) && node.state.hasUnconfirmedTablets && !holdsNoTablets(node);

/**
 * Returns the BEs and compute nodes that can stand in for others, whether these stop or give up their data. Such a node
 * serves, is on no FE's blacklist, and has confirmed its tablets.
 */
export const standInBackends = memoize((view: ClusterView): ReadonlySet<BeNode> => {
  const blacklisted = new Set(blacklistedBackends(view));
  return new Set(
    allBackends(view).filter(
      node => isServing(node) && !blacklisted.has(node) && !awaitsTabletReport(node),
    ),
  );
});

const standInIds = memoize(
  (view: ClusterView) => new Set([...standInBackends(view)].map(({ row }) => row?.id)),
);

/** Counts the complete replicas of these tablets on BEs that can stand in for `away`. */
export const countReplicasLeft = (
  view: ClusterView,
  group: TabletGroup,
  away: readonly BeNode[],
): number =>
  group.complete_backend_ids.filter(
    id => standInIds(view).has(id) && away.every(({ row }) => row?.id !== id),
  ).length;

/**
 * Returns why the cluster still needs the data of this BE, as one clause; null if each of its tablets has a complete,
 * healthy replica on another BE that works. The cluster never needs a cache, or data that a recovery has given up.
 */
export function whyDataIsNeeded(
  view: ClusterView,
  { node: key }: { readonly node: string },
): string | null {
  const backend = allBackends(view).find(node => node.key === key);
  if (backend !== undefined && (isComputeNode(backend) || mayBeUncompared(view, backend)))
    return null;

  const row = backend?.row;
  const tablets =
    row == null
      ? unknownWithReason('the leader does not list it')
      : tabletsOnBackend(view.world.replicas, row.id);
  if (!tablets.known) return `it is unknown which other BEs have its tablets (${tablets.reason})`;

  const away = backend === undefined ? [] : [backend];
  const neededTables = tablesOfGroups(
    tablets.value.filter(group => countReplicasLeft(view, group, away) === 0),
  );
  return neededTables.length === 0
    ? null
    : `no other BE that works is known to have all its tablets of ${abbreviateList(neededTables, 3)}`;
}
