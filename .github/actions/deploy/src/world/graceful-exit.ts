import { isAtLeast } from '#compiler/releases/order.ts';
import { SINCE } from '#compiler/releases/release-table.ts';
import { type Operation, statementOn, stops } from './operation.ts';
import { down, type FeNode, type Node, releasesShown, up, type View } from './situation.ts';

/**
 * Returns the operations that stop this FE, changed so that no client is cut off: the FE finishes its queries, and a
 * leader hands over first. Only for an FE that stops alone, because the other FEs must serve its clients meanwhile.
 */
export function gracefully(v: View, node: FeNode, operations: readonly Operation[]): readonly Operation[] {
  const leads = node.row?.role === 'LEADER';
  if (down(node) || !runsAtLeast(node, leads ? SINCE.leaderDrains : SINCE.followerDrains)) return operations;
  return [...handOver(v, node), ...operations.map(one => (stops(one) ? { ...one, graceful: true as const } : one))];
}

/** Returns the statement with which this FE hands its leadership over; [] if it does not lead, or cannot do that. */
export function handOver(v: View, node: FeNode): readonly Operation[] {
  if (node.row?.role !== 'LEADER' || !runsAtLeast(node, SINCE.transferLeader)) return [];
  const next = v.frontends.find(one => canLead(v, one));
  return next === undefined ? [] : [statementOn(next, 'transferLeader')];
}

/** Checks the running release, not the declared one. The row may be older than the container, so both must agree. */
export function runsAtLeast(node: Node, lowest: string): boolean {
  const { told, tagged } = releasesShown(node);
  const releases = [told, tagged].filter(release => release !== null);
  return releases.length > 0 && releases.every(release => /^\d/.test(release) && isAtLeast(release, lowest));
}

const canLead = (v: View, node: FeNode): boolean => node.row?.role === 'FOLLOWER' && up(node, v.memory);
