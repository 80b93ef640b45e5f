import {
  type ClusterView,
  isComputeNode,
  newlyUnhealthyTablets,
} from '../../world/cluster-view.ts';
import { isServing } from '../../world/nodes/node-state.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { awaitReplicas } from '../wait-or-postpone.ts';

const COPIES_ARE_DONE = 'StarRocks has copied the new replicas';

/** Waits for the copies of raised tables for as long as they make progress. The end of the run names those that are left. */
export function awaitRaisedReplicasRule(view: ClusterView): PlannerDecision | null {
  if (
    view.world.replica_raise !== 'sent' ||
    view.progress.abandoned_waits_and_tools?.includes(COPIES_ARE_DONE)
  )
    return null;
  if (!view.backends.every(node => isComputeNode(node) || isServing(node))) return null;

  const unhealthy = newlyUnhealthyTablets(view);
  if (unhealthy.known && unhealthy.value === 0) return null;

  const obstacle = unhealthy.known
    ? `${unhealthy.value} tablets lack replicas`
    : `their state is unknown (${unhealthy.reason})`;
  const wait = awaitReplicas(view, COPIES_ARE_DONE, obstacle);
  return wait.kind === 'wait' ? { ...wait, optional: true } : wait;
}
