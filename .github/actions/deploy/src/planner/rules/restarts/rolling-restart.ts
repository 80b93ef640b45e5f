import { waitsForWindow } from '../../due/now/what-runs-now.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
  isSelectedAndReachable,
  needsNewContainerDefinition,
} from '../../world/cluster-view.ts';
import { needsDataCopyBeforeRestart } from '../../world/disks/data-moves.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../../world/gates/gates.ts';
import { whyNodeDoesNotCount } from '../../world/health/frontend-failures.ts';
import { isDown, isServing } from '../../world/nodes/node-state.ts';
import { canSpareOneOf } from '../../world/nodes/quorum.ts';
import { withGracefulExit } from '../../world/operation.ts';
import { standInBackends } from '../../world/replicas/other-replicas.ts';
import type { PlannerDecision } from '../../world/step.ts';
import {
  awaitBackendsDrained,
  awaitDrainsRule,
  drainBackendsRule,
  removeBackendsRule,
} from '../nodes/leave.ts';
import { postponeIfCouldNotStartAgain, whyNodeCouldNotStartAgain } from '../nodes/start-again.ts';
import {
  isReleaseChangePostponed,
  pendingVersionChange,
  turnOf,
} from '../releases/release-turns.ts';
import {
  postponeReleaseChangeForOutageRule,
  restartWithDeclaredVersion,
} from '../releases/upgrade.ts';
import { firstDecisionOfRules, type Rule, runStepsDecisionOrNull } from '../rule.ts';
import { mustWaitForFreedMemory } from '../settings/without-restart.ts';
import {
  awaitReplicasBeforeStop,
  waitOrPostpone,
  waitOrPostponeNodes,
} from '../wait-or-postpone.ts';
import {
  gateToStopBackends,
  gateToStopComputeNodes,
  widestBackendWave,
  widestComputeWave,
} from './backend-waves.ts';
import { prependBlacklistOperations } from './blacklist.ts';
import { leaderThatNeeds, postponeIfLeaderCannotStop, withLeaderStopped } from './leader-first.ts';
import {
  describeOutageOfRestart,
  nodesWhoseRestartCausesOutage,
  postponeRestartsCausingOutage,
} from './outage.ts';
import {
  type RestartStrategy,
  restartStep,
  restartWithSameDefinition,
} from './restart-strategies.ts';

/**
 * Does pending FE restarts before an FE is removed, if the quorum needs that FE during the restarts. It does while
 * another FE is down, or if so few followers will remain that none could stop.
 */
export function restartFrontendsBeforeRemovingOneRule(view: ClusterView): PlannerDecision | null {
  // A release change has its own order.
  if (pendingVersionChange(view) !== null) return null;

  const changesFrontendMembers =
    view.leavingFrontends.some(node => node.row !== null) ||
    view.frontends.some(frontendRoleDiffers);
  if (!changesFrontendMembers) return null;

  const isFrontendAway = allFrontends(view).some(
    node => node.row !== null && !isSelectedAndReachable(node) && !isServing(node),
  );
  const stayingFollowers = view.frontends.filter(node => node.service.role === 'follower');
  const canRestartAfterwards = !isFrontendAway && canSpareOneOf(stayingFollowers.length);
  if (canRestartAfterwards) return null;

  const frontends = view.frontends.filter(
    node => needsNewContainerDefinition(node) && !frontendRoleDiffers(node),
  );
  const decision = restartNextFrontend(view, frontends, restartWithDeclaredVersion(view));
  return decision?.kind === 'blocked' ? null : decision;
}

/** Drains removed BEs before the rolling restart if one of them is down, because that can block every other restart. */
export function drainBackendsBlockingRestartsRule(view: ClusterView): PlannerDecision | null {
  // A release change has its own rule, which lets StarRocks copy tablets meanwhile.
  if (pendingVersionChange(view) !== null) return null;
  if (view.leavingBackends.every(isServing)) return null;

  // Drain only if a safety check (E_GATE) blocks the restarts. Draining cannot prevent a forbidden outage.
  const restart = restartNextBackends(view, dueBackends(view), restartWithDeclaredVersion(view));
  const isBlockedByGate =
    restart?.kind === 'blocked' && restart.problems.some(({ code }) => code === 'E_GATE');
  if (!isBlockedByGate) return null;

  const decision = removeBackendsRule(view) ?? drainBackendsRule(view) ?? awaitDrainsRule(view);
  return decision?.kind === 'blocked' ? null : decision;
}

/**
 * Returns the BEs that must restart now. A BE whose data must be copied first is left out until then. It stays in if
 * its restart would cause a forbidden outage, so that the restart is reported as postponed and nothing is copied.
 */
const dueBackends = (view: ClusterView): BeNode[] =>
  view.backends.filter(
    node =>
      needsNewContainerDefinition(node) &&
      !mustWaitForFreedMemory(view, node) &&
      (!needsDataCopyBeforeRestart(node) || nodesWhoseRestartCausesOutage(view).has(node)),
  );

/** Returns the FEs that must restart now. An FE exits if it starts in another role than that of its metadata. */
const dueFrontends = (view: ClusterView): FeNode[] =>
  view.frontends.filter(
    node =>
      needsNewContainerDefinition(node) &&
      !frontendRoleDiffers(node) &&
      !mustWaitForFreedMemory(view, node),
  );

/** Restarts BEs before FEs. A downgrade restarts FEs first. */
export function rollingRestartRule(view: ClusterView): PlannerDecision | null {
  if (isReleaseChangePostponed(view)) return postponeReleaseChangeForOutageRule(view);

  const strategy = restartWithDeclaredVersion(view);
  const restartBackends = () => restartNextBackends(view, dueBackends(view), strategy);
  const restartFrontends = () => restartNextFrontend(view, dueFrontends(view), strategy);

  const change = pendingVersionChange(view);
  if (change === null) return firstDecisionOfRules([restartBackends, restartFrontends], view);

  // In an upgrade, FEs also wait for the BEs that leave.
  const drainLeavingBackends = () =>
    dueFrontends(view).some(node => turnOf(view, node) === 'keep-old')
      ? drainBackendsRule(view)
      : null;
  const decision =
    change.direction === 'downgrade'
      ? (restartFrontends() ?? restartBackends())
      : (restartBackends() ?? drainLeavingBackends() ?? restartFrontends());

  // The order of a release change is fixed, so no node may be skipped: a postponed restart becomes a refusal.
  return decision?.kind === 'blocked' ? { kind: 'blocked', problems: decision.problems } : decision;
}

/** Restarts each selected node once. The definitions do not change, so only `view.progress` shows which nodes are done. */
export function restartSelectedNodesRule(view: ClusterView): PlannerDecision | null {
  const { started_nodes, redefined_nodes } = view.progress;
  const wasRestarted = ({ key }: ClusterNode) =>
    started_nodes[key] !== undefined || redefined_nodes?.includes(key) === true;
  const isDue = (node: ClusterNode) =>
    isSelectedAndReachable(node) &&
    node.container !== null &&
    node.row !== null &&
    !wasRestarted(node);

  const strategy = restartWithSameDefinition(view);
  return (
    restartNextBackends(view, view.backends.filter(isDue), strategy) ??
    restartNextFrontend(view, view.frontends.filter(isDue), strategy)
  );
}

/**
 * Ranks a node for the restart order, highest first: 2 if it is down, 1 if it cannot stand in for others, 0 if it can.
 * Unhealthy nodes go first because they block the restart of the others.
 */
function sicknessRank(view: ClusterView, node: FeNode | BeNode): number {
  if (isDown(node)) return 2;

  const canStandIn = isFrontend(node)
    ? isServing(node) && whyNodeDoesNotCount(view, node) === null
    : standInBackends(view).has(node);
  return canStandIn ? 0 : 1;
}

/** Restarts BEs, then compute nodes. */
export function restartNextBackends(
  view: ClusterView,
  backends: readonly BeNode[],
  strategy: RestartStrategy,
): PlannerDecision | null {
  const withoutOutage = backends.filter(node => !nodesWhoseRestartCausesOutage(view).has(node));
  const permitted = withoutOutage.filter(node => !waitsForWindow(view, node));
  const restartable = permitted.filter(node => whyNodeCouldNotStartAgain(view, node) === null);
  const storageNodes = restartable.filter(node => !isComputeNode(node));
  const computeNodes = restartable.filter(isComputeNode);

  return firstDecisionOfRules(
    [
      () => restartWidestWave(view, storageNodes, strategy),
      () => restartWidestWave(view, computeNodes, strategy),
      () => postponeIfCouldNotStartAgain(view, permitted),
      postponeRestartsCausingOutage(backends),
    ],
    view,
  );
}

/**
 * Restarts as many of these BEs, or of these compute nodes, as the others can stand in for: drained BEs first, then down
 * and unhealthy nodes.
 */
function restartWidestWave(
  view: ClusterView,
  backends: readonly BeNode[],
  strategy: RestartStrategy,
): PlannerDecision | null {
  const urgencyOf = (node: BeNode): number =>
    holdsNoTablets(node) && !isComputeNode(node) ? 3 : sicknessRank(view, node);
  const byUrgency = backends.toSorted((a, b) => urgencyOf(b) - urgencyOf(a));
  const [first] = byUrgency;
  if (first === undefined) return null;

  const firstAndOthers = [first, ...backends.filter(node => node !== first)];
  if (describeOutageOfRestart(view, first) !== null)
    return restartWithOutage(view, firstAndOthers, strategy);

  const isCompute = isComputeNode(first);
  const gateToStop = isCompute ? gateToStopComputeNodes : gateToStopBackends;
  const waveNodes = isCompute
    ? widestComputeWave(view, byUrgency)
    : widestBackendWave(view, first, backends);
  const gate = gateToStop(waveNodes);
  const gateFailure = whyGateFails(gate, view);

  if (gateFailure === null) {
    const steps = waveNodes.map(node =>
      prependBlacklistOperations(view, node, restartStep(node, strategy, [gate], null)),
    );
    return runStepsDecisionOrNull(isCompute ? 'restart compute nodes' : 'restart BEs', steps);
  }

  const waitForTablets = isCompute
    ? null
    : (awaitBackendsDrained(view, unreachableDrainingBackends(view)) ??
      awaitReplicasBeforeStop(view, gate));
  if (waitForTablets !== null) return waitForTablets;

  // The other nodes are healthier than the first, so stopping one of them would cost even more.
  return waitOrPostponeNodes(
    view,
    firstAndOthers,
    node => whyGateFails(gateToStop([node]), view) ?? gateFailure,
  );
}

/**
 * Returns the draining BEs that this run cannot reach, and that are worth waiting for: once empty, they no longer block
 * restarts. Returns [] if the other BEs cannot take their tablets, because the drain would never end.
 */
function unreachableDrainingBackends(view: ClusterView): BeNode[] {
  const draining = view.backends.filter(
    node =>
      !isSelectedAndReachable(node) &&
      node.row?.system_decommissioned === true &&
      node.row.tablet_num > 0,
  );

  const canDrainEnd =
    whyGateFails({ kind: 'backends-without', nodes: draining.map(node => node.key) }, view) ===
    null;
  return canDrainEnd ? draining : [];
}

/**
 * Restarts the next FE, in this order: unhealthy FEs, observers, followers, the leader. The leader is looked up again
 * for each restart, because it may change.
 */
function restartNextFrontend(
  view: ClusterView,
  frontends: readonly FeNode[],
  strategy: RestartStrategy,
): PlannerDecision | null {
  const permitted = frontends.filter(
    node => !nodesWhoseRestartCausesOutage(view).has(node) && !waitsForWindow(view, node),
  );
  const inOrder = permitted.toSorted(
    (a, b) => frontendRestartOrder(view, a) - frontendRestartOrder(view, b),
  );
  // While the release changes, the leader must not restart before the others.
  const candidates = pendingVersionChange(view) === null ? inOrder : inOrder.slice(0, 1);

  const restartRuleFor =
    (node: FeNode): Rule =>
    () => {
      const postponement = postponeIfCouldNotStartAgain(view, [node]);
      if (postponement !== null) return postponement;

      return describeOutageOfRestart(view, node) === null
        ? restartSpareFrontend(view, node, strategy)
        : restartNeededFollower(view, node, permitted, strategy);
    };

  return firstDecisionOfRules(
    [...candidates.map(restartRuleFor), postponeRestartsCausingOutage(frontends)],
    view,
  );
}

/** FEs restart in the order of this number, which is negative for unhealthy ones. */
function frontendRestartOrder(view: ClusterView, node: FeNode): number {
  const isRunningLeader = node.host.address === view.rows?.leader && !isDown(node);
  if (isRunningLeader) return 2;

  const sickness = sicknessRank(view, node);
  if (sickness > 0) return -sickness;

  return node.row?.role === 'OBSERVER' ? 0 : 1;
}

/** Restarts an FE that a healthy cluster can do without, if the quorum holds without it now. */
function restartSpareFrontend(
  view: ClusterView,
  node: FeNode,
  strategy: RestartStrategy,
): PlannerDecision | null {
  const givesUpMetadata = isDown(node) && turnOf(view, node) === 'rejoin';
  const quorumGate: SafetyGate = {
    kind: givesUpMetadata ? 'fit-majority' : 'quorum-without',
    node: node.key,
  };
  const gateFailure = whyGateFails(quorumGate, view);
  if (gateFailure !== null) return waitOrPostpone(view, node, gateFailure, 'fe_ready');

  const isLeader = node.host.address === view.rows?.leader;
  const gates: SafetyGate[] = isLeader
    ? [quorumGate]
    : [quorumGate, { kind: 'leader-elsewhere', address: node.host.address }];
  const step = restartStep(node, strategy, gates, null);
  const operations = withGracefulExit(view, node, step.operations);

  return runStepsDecisionOrNull(isLeader ? 'restart the leader' : 'restart an FE', [
    { ...step, operations },
  ]);
}

/**
 * Restarts a follower without which no majority remains, while the leader is stopped. If only the leader is due
 * besides, it comes back with its new definition, so that there is one outage, and no FE follows a newer leader.
 */
function restartNeededFollower(
  view: ClusterView,
  follower: FeNode,
  frontendsToRestart: readonly FeNode[],
  strategy: RestartStrategy,
): PlannerDecision | null {
  const plainRestart = restartWithOutage(view, [follower], strategy);
  const leader = leaderThatNeeds(view, follower);
  if (leader === null) return plainRestart;

  const postponement = postponeIfLeaderCannotStop(view, leader, follower);
  if (postponement !== null) return postponement;

  const [followerStep] = plainRestart?.kind === 'wave' ? plainRestart.steps : [];
  if (followerStep === undefined) return plainRestart;

  const isOnlyLeaderLeft = frontendsToRestart.length === 2 && frontendsToRestart.includes(leader);
  const leaderStep = isOnlyLeaderLeft
    ? restartStep(leader, strategy, [], followerStep.outage)
    : undefined;
  const leaderGate: SafetyGate = { kind: 'leader-elsewhere', address: follower.host.address };
  const gatedStep = { ...followerStep, gates: [...followerStep.gates, leaderGate] };
  const steps = withLeaderStopped(leader, gatedStep, { finalStep: leaderStep });

  return (
    postponeIfCouldNotStartAgain(view, [leader], isOnlyLeaderLeft ? undefined : 'same') ??
    runStepsDecisionOrNull('restart with an outage', steps)
  );
}

/**
 * Restarts the first node although no other node can take over for it. Callers must ensure that the node is already
 * down, or that cluster.yaml allows the outage.
 */
function restartWithOutage<N extends FeNode | BeNode>(
  view: ClusterView,
  nodes: readonly N[],
  strategy: RestartStrategy,
): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;

  // In a release change, a node of the other kind may have to stay down until its turn.
  const gateScope = pendingVersionChange(view) === null ? {} : { only: first.service.kind };
  const gatesOf = (node: N): SafetyGate[] =>
    isDown(node) ? [] : [{ kind: 'others-healthy', nodes: [node.key], ...gateScope }];

  const gateFailure = whyAnyGateFails(gatesOf(first), view);
  if (gateFailure !== null)
    return waitOrPostponeNodes(
      view,
      nodes,
      node => whyAnyGateFails(gatesOf(node), view) ?? gateFailure,
    );

  const outage = isDown(first) ? null : describeOutageOfRestart(view, first);
  return runStepsDecisionOrNull('restart with an outage', [
    restartStep(first, strategy, gatesOf(first), outage),
  ]);
}
