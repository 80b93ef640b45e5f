import { isAtLeast } from '#compiler/releases/compare.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isNodeDown,
  isNodeUp,
  observedReleases,
} from './cluster-view.ts';
import { type Operation, sqlOperationForNode, stopsService } from './operation.ts';

/**
 * Returns the operations that stop this FE, changed so that no client is cut off: the FE finishes its queries, and a
 * leader hands over first. Only for an FE that stops alone, because the other FEs must serve its clients meanwhile.
 */
export function withGracefulExit(v: ClusterView, node: FeNode, operations: readonly Operation[]): readonly Operation[] {
  const leads = node.row?.role === 'LEADER';
  if (
    isNodeDown(node) ||
    !runsReleaseAtLeast(node, leads ? FIRST_RELEASE_BY_FEATURE.leaderDrains : FIRST_RELEASE_BY_FEATURE.followerDrains)
  )
    return operations;
  return [
    ...leaderTransferOperations(v, node),
    ...operations.map(one => (stopsService(one) ? { ...one, graceful: true as const } : one)),
  ];
}

/** Returns the statement with which this FE hands its leadership over; [] if it does not lead, or cannot do that. */
export function leaderTransferOperations(v: ClusterView, node: FeNode): readonly Operation[] {
  if (node.row?.role !== 'LEADER' || !runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.transferLeader)) return [];
  const next = v.frontends.find(one => canLead(v, one));
  return next === undefined ? [] : [sqlOperationForNode(next, 'transferLeader')];
}

/**
 * Whether the node runs this release or a later one. The release that the leader shows may be outdated, so the
 * container's image tag must agree.
 */
export function runsReleaseAtLeast(node: ClusterNode, lowest: string): boolean {
  const { told, tagged } = observedReleases(node);
  const releases = [told, tagged].filter(release => release !== null);
  return releases.length > 0 && releases.every(release => /^\d/.test(release) && isAtLeast(release, lowest));
}

const canLead = (v: ClusterView, node: FeNode): boolean => node.row?.role === 'FOLLOWER' && isNodeUp(node, v.memory);
