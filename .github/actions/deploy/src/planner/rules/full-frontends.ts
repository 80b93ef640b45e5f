import { anyOf, command, DEPLOY, manualWay, RUN_AGAIN, way } from '#compiler/health/way-out.ts';
import {
  type ClusterView,
  type FeNode,
  isSelectedAndReachable,
  needsNewContainerDefinition,
} from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/data-moves.ts';
import { type SafetyGate, whyAnyGateFails } from '../world/gates/gates.ts';
import { isContainerRunning } from '../world/node-state.ts';
import { withGracefulExit } from '../world/operation.ts';
import { namedRoleOf, quorumOf } from '../world/quorum.ts';
import type { PlannerDecision } from '../world/step.ts';
import { isAtConnectionLimit } from '../world/world.ts';
import { ALLOW_OUTAGE, OUTAGE_WITHOUT_MAJORITY } from './outage.ts';
import { restartStep, restartWithNewContainerDefinition, restartWithSameDefinition } from './restart-strategies.ts';
import { refuseWithNodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { whyNodeCouldNotStartAgain } from './start-again.ts';

const RESTART_ORDER = ['OBSERVER', 'FOLLOWER', 'LEADER'] as const;

/**
 * Restarts one FE ahead of its turn if none has a free connection, so that the run can log in there and go on as usual.
 * Nothing gentler helps: StarRocks keeps no connection for root, counts SQL over HTTP too, and reads
 * `qe_max_connection` only at its start (ConnectScheduler.java).
 */
export function restartOneFullFrontendRule(v: ClusterView): PlannerDecision | null {
  if (v.rows !== null || v.frontends.some(({ key }) => v.progress.started_nodes[key] !== undefined)) return null;
  const running = v.frontends.filter(isContainerRunning);
  if (!running.every(({ key }) => isAtConnectionLimit(v.world, key))) return null;

  const due = running.filter(node => isDueToRestart(v, node) && whyNodeCouldNotStartAgain(v, node) === null);
  const [node] = RESTART_ORDER.flatMap(role => due.filter(one => namedRoleOf(v, one) === role));
  if (node === undefined) return null;
  const gate: SafetyGate = { kind: 'quorum-by-roles', node: node.key };
  // With two followers, the leader would have to stop first. `stop` does that.
  const isOnlyFollower = namedRoleOf(v, node) === 'LEADER' && quorumOf(v).voters.length === 1;
  const outage = isOnlyFollower && v.desired.allow_outage ? OUTAGE_WITHOUT_MAJORITY : null;
  const gates = outage === null ? [gate] : [];
  const reason = whyAnyGateFails(gates, v);
  if (reason !== null)
    return refuseWithNodeProblem(
      node,
      'E_GATE',
      `No FE has a free connection, and the FE on ${node.host.address} cannot be restarted now: ${reason}.`,
      anyOf(
        manualWay('Close connections in the clients.'),
        isOnlyFollower ? way`Or accept a short outage with ${ALLOW_OUTAGE} in cluster.yaml, and ${RUN_AGAIN}.` : null,
        way`Or, with an outage, run ${command('stop')}, and then ${DEPLOY}.`,
      ),
    );
  const roll = v.request.intent === 'restart' ? restartWithSameDefinition(v) : restartWithNewContainerDefinition(v);
  const step = restartStep(node, roll, gates, outage);
  // Without SQL, a leader cannot hand over before it stops.
  const operations = namedRoleOf(v, node) === 'LEADER' ? step.operations : withGracefulExit(v, node, step.operations);
  return runStepsDecisionOrNull('restart an FE, because none has a free connection', [{ ...step, operations }]);
}

/** Whether this run restarts the FE anyway. Another release, role or data folder has rules that need the leader's rows. */
function isDueToRestart(v: ClusterView, node: FeNode): boolean {
  const { container, service, machine } = node;
  if (v.request.intent === 'restart') return isSelectedAndReachable(node);
  return (
    needsNewContainerDefinition(node) &&
    container?.image === service.image &&
    machine?.fe.role === service.role.toUpperCase() &&
    pendingDataMoves(service, machine).length === 0
  );
}
