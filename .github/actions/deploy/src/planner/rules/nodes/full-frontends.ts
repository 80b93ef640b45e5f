import { anyOf, command, DEPLOY, manualWay, way } from '#compiler/base/way-out.ts';
import {
  type ClusterView,
  type FeNode,
  isSelectedAndReachable,
  needsNewContainerDefinition,
} from '../../world/cluster-view.ts';
import { adviceToAllowOutage } from '../../world/consent.ts';
import { pendingDataMoves } from '../../world/disks/data-moves.ts';
import { type SafetyGate, whyAnyGateFails } from '../../world/gates/gates.ts';
import { isContainerRunning } from '../../world/nodes/node-state.ts';
import { namedRoleOf, quorumOf } from '../../world/nodes/quorum.ts';
import { withGracefulExit } from '../../world/operation.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { isAtConnectionLimit } from '../../world/world.ts';
import { OUTAGE_WITHOUT_MAJORITY } from '../restarts/outage.ts';
import {
  restartStep,
  restartWithNewContainerDefinition,
  restartWithSameDefinition,
} from '../restarts/restart-strategies.ts';
import { refuseWithNodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import { whyNodeCouldNotStartAgain } from './start-again.ts';

const RESTART_ORDER = ['OBSERVER', 'FOLLOWER', 'LEADER'] as const;

/**
 * Restarts one FE ahead of its turn if none has a free connection, so that the run can log in there and go on as usual.
 * Nothing gentler helps: StarRocks keeps no connection for root, counts SQL over HTTP too, and reads
 * `qe_max_connection` only at its start (ConnectScheduler.java).
 */
export function restartOneFullFrontendRule(view: ClusterView): PlannerDecision | null {
  const node = fullFrontendToRestart(view);
  if (node === undefined) return null;

  const isLeader = namedRoleOf(view, node) === 'LEADER';
  // With two followers, the leader would have to stop first. `stop` does that.
  const isOnlyFollower = isLeader && quorumOf(view).voters.length === 1;
  const outage = isOnlyFollower && view.desired.allow_outage ? OUTAGE_WITHOUT_MAJORITY : null;
  const gates: SafetyGate[] = outage === null ? [{ kind: 'quorum-by-roles', node: node.key }] : [];

  const obstacle = whyAnyGateFails(gates, view);
  if (obstacle !== null) {
    return refuseWithNodeProblem(
      node,
      'E_GATE',
      `No FE has a free connection, and the FE on ${node.host.address} cannot be restarted now: ${obstacle}.`,
      anyOf(
        manualWay('Close connections in the clients.'),
        isOnlyFollower ? adviceToAllowOutage(view) : null,
        way`Or, with an outage, run ${command('stop')}, and then ${DEPLOY}.`,
      ),
    );
  }

  const strategy =
    view.request.intent === 'restart'
      ? restartWithSameDefinition(view)
      : restartWithNewContainerDefinition(view);
  const step = restartStep(node, strategy, gates, outage);
  // Without SQL, a leader cannot hand over before it stops.
  const operations = isLeader ? step.operations : withGracefulExit(view, node, step.operations);
  return runStepsDecisionOrNull('restart an FE, because none has a free connection', [
    { ...step, operations },
  ]);
}

/** Returns the first FE that is due to restart, if every running FE is full and this run has started none yet. */
function fullFrontendToRestart(view: ClusterView): FeNode | undefined {
  if (view.rows !== null) return undefined;

  const hasStartedFrontend = view.frontends.some(
    ({ key }) => view.progress.started_nodes[key] !== undefined,
  );
  if (hasStartedFrontend) return undefined;

  const running = view.frontends.filter(isContainerRunning);
  const areAllFull = running.every(({ key }) => isAtConnectionLimit(view.world, key));
  if (!areAllFull) return undefined;

  const due = running.filter(
    node => isDueToRestart(view, node) && whyNodeCouldNotStartAgain(view, node) === null,
  );
  const dueInOrder = RESTART_ORDER.flatMap(role =>
    due.filter(node => namedRoleOf(view, node) === role),
  );
  return dueInOrder[0];
}

/** Whether this run restarts the FE anyway. Another release, role or data folder has rules that need the leader's rows. */
function isDueToRestart(view: ClusterView, node: FeNode): boolean {
  if (view.request.intent === 'restart') return isSelectedAndReachable(node);

  const { container, service, machine } = node;
  return (
    needsNewContainerDefinition(node) &&
    container?.image === service.image &&
    machine?.fe.role === service.role.toUpperCase() &&
    pendingDataMoves(service, machine).length === 0
  );
}
