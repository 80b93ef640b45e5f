import { abbreviateList } from '#compiler/base/message-text.ts';
import { type Advice, byHand, DEPLOY, way } from '#compiler/base/way-out.ts';
import { PRINTED_BY_STATUS } from '#compiler/health/cluster-checks.ts';
import { obstaclesToRaise, type RaiseObstacle } from '../../world/by-sql/table-replicas.ts';
import {
  type ClusterView,
  isComputeNode,
  newlyUnhealthyTablets,
} from '../../world/cluster-view.ts';
import { adviceToAllowOutage } from '../../world/consent.ts';
import { isServing } from '../../world/nodes/node-state.ts';
import { planProblem } from '../../world/refusal.ts';
import { qualifiedTableName } from '../../world/replicas/replica-map.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { postponeChanges } from '../rule.ts';
import { awaitReplicas } from '../wait-or-postpone.ts';

const TABLES_SHOWN = 5;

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

const BY_HAND = way`${byHand('other', 'run the statements')} ${PRINTED_BY_STATUS}.`;

/** A table without an obstacle is left only if its statement has failed. */
function explain(
  view: ClusterView,
  obstacle: RaiseObstacle | null,
): readonly [why: string, Advice] {
  switch (obstacle) {
    case 'outage':
      return ['loads would fail until the copies are there', adviceToAllowOutage(view)];
    case 'machines':
      return [
        'too few machines have a BE that works',
        way`${byHand('other', 'get the BEs running')}, and ${DEPLOY}.`,
      ];
    case 'room':
      return [
        'a machine has no room for the copies',
        way`${byHand('free-space', 'free or add disk space')}, and ${DEPLOY}.`,
      ];
    case 'view':
      return ['StarRocks cannot raise a materialized view', BY_HAND];
    case 'colocated':
      return ['StarRocks cannot raise a table in a colocation group', BY_HAND];
    case null:
      return [
        'the statement failed, as it does during an ALTER job or without the ALTER privilege',
        BY_HAND,
      ];
  }
}

/** Says for each table why it keeps too few replicas. The next deploy tries again. */
export function postponeUnraisedTablesRule(view: ClusterView): PlannerDecision | null {
  const tablesByObstacle = Map.groupBy(obstaclesToRaise(view), ([, obstacle]) => obstacle);

  const problems = [...tablesByObstacle].map(([obstacle, entries]) => {
    const names = entries.map(([table]) => qualifiedTableName(table));
    const [why, advice] = explain(view, obstacle);
    const message = `The replicas of ${abbreviateList(names, TABLES_SHOWN)} are not raised to ${view.desired.default_replication_num}: ${why}.`;
    return {
      ...planProblem(obstacle === 'outage' ? 'E_OUTAGE' : 'E_GATE', null, message, advice),
      ...(names.length > TABLES_SHOWN && { detail: names }),
    };
  });
  return problems.length === 0 ? null : postponeChanges(problems);
}
