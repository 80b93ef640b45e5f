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
} from '../world/cluster-view.ts';
import { needsDataCopyBeforeRestart } from '../world/data-moves.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../world/gates/gates.ts';
import { whyNodeDoesNotCount } from '../world/health/cluster-health.ts';
import { isDown, isServing } from '../world/node-state.ts';
import { withGracefulExit } from '../world/operation.ts';
import { standInBackends } from '../world/other-replicas.ts';
import { canSpareOneOf } from '../world/quorum.ts';
import type { PlannerDecision } from '../world/step.ts';
import { gateToStopBackends, gateToStopComputeNodes, widestBackendWave, widestComputeWave } from './backend-waves.ts';
import { prependBlacklistOperations } from './blacklist.ts';
import { leaderThatNeeds, postponeIfLeaderCannotStop, withLeaderStopped } from './leader-first.ts';
import { awaitBackendsDrained, awaitDrainsRule, drainBackendsRule, removeBackendsRule } from './leave.ts';
import { describeOutageOfRestart, nodesWhoseRestartCausesOutage, postponeRestartsCausingOutage } from './outage.ts';
import { isReleaseChangePostponed, pendingVersionChange, turnOf } from './release-turns.ts';
import { type RestartStrategy, restartStep, restartWithSameDefinition } from './restart-strategies.ts';
import { firstDecisionOfRules, type Rule, runStepsDecisionOrNull } from './rule.ts';
import { postponeIfCouldNotStartAgain, whyNodeCouldNotStartAgain } from './start-again.ts';
import { postponeReleaseChangeForOutageRule, restartWithDeclaredVersion } from './upgrade.ts';
import { awaitReplicasBeforeStop, waitOrPostpone, waitOrPostponeNodes } from './wait-or-postpone.ts';
import { mustWaitForFreedMemory } from './without-restart.ts';

/**
 * Does pending FE restarts before an FE is removed, if the quorum needs that FE during the restarts. It does while
 * another FE is down, or if so few followers will remain that none could stop.
 */
export function restartFrontendsBeforeRemovingOneRule(v: ClusterView): PlannerDecision | null {
  const away = allFrontends(v).some(node => node.row !== null && !isSelectedAndReachable(node) && !isServing(node));
  const staying = v.frontends.filter(node => node.service.role === 'follower').length;
  const fewer = v.leavingFrontends.some(node => node.row !== null) || v.frontends.some(frontendRoleDiffers);
  // A release change has its own order.
  if (pendingVersionChange(v) !== null) return null;
  if (!fewer || !(away || !canSpareOneOf(staying))) return null;
  const due = v.frontends.filter(node => needsNewContainerDefinition(node) && !frontendRoleDiffers(node));
  const decision = rollFrontends(v, due, restartWithDeclaredVersion(v));
  return decision?.kind === 'blocked' ? null : decision;
}

/** Drains removed BEs before the rolling restart if one of them is down, because that can block every other restart. */
export function drainBackendsBlockingRestartsRule(v: ClusterView): PlannerDecision | null {
  // A release change has its own rule, which lets StarRocks copy tablets meanwhile.
  if (pendingVersionChange(v) !== null) return null;
  if (v.leavingBackends.every(isServing)) return null;
  const roll = restartNextBackends(v, dueBackends(v), restartWithDeclaredVersion(v));
  // Drain only if a safety check (E_GATE) blocks the restarts. Draining cannot prevent a forbidden outage.
  if (roll?.kind !== 'blocked' || roll.problems.every(({ code }) => code !== 'E_GATE')) return null;
  const decision = removeBackendsRule(v) ?? drainBackendsRule(v) ?? awaitDrainsRule(v);
  return decision?.kind === 'blocked' ? null : decision;
}

/**
 * Returns the BEs that must restart now. A BE whose data must be copied first is left out until then. It stays in if
 * its restart would cause a forbidden outage, so that the restart is reported as postponed and nothing is copied.
 */
const dueBackends = (v: ClusterView): BeNode[] =>
  v.backends.filter(
    node =>
      needsNewContainerDefinition(node) &&
      !mustWaitForFreedMemory(v, node) &&
      (!needsDataCopyBeforeRestart(node) || nodesWhoseRestartCausesOutage(v).has(node)),
  );

/** Restarts BEs before FEs. A downgrade restarts FEs first. */
export function rollingRestartRule(v: ClusterView): PlannerDecision | null {
  if (isReleaseChangePostponed(v)) return postponeReleaseChangeForOutageRule(v);
  const roll = restartWithDeclaredVersion(v);
  const backends = () => restartNextBackends(v, dueBackends(v), roll);
  // An FE exits if it starts in another role than that of its metadata.
  const due = v.frontends.filter(
    node => needsNewContainerDefinition(node) && !frontendRoleDiffers(node) && !mustWaitForFreedMemory(v, node),
  );
  const frontends = () => rollFrontends(v, due, roll);
  const change = pendingVersionChange(v);
  if (change === null) return firstDecisionOfRules([backends, frontends], v);
  // The order of a release change is fixed, so no node may be skipped.
  // In an upgrade, FEs also wait for the BEs that leave.
  const drain = () => (due.some(node => turnOf(v, node) === 'keep-old') ? drainBackendsRule(v) : null);
  const next = change.direction === 'downgrade' ? (frontends() ?? backends()) : (backends() ?? drain() ?? frontends());
  return next?.kind === 'blocked' ? { kind: 'blocked', problems: next.problems } : next;
}

/** Restarts each selected node once. The definitions do not change, so only `v.progress` shows which nodes are done. */
export function restartSelectedNodesRule(v: ClusterView): PlannerDecision | null {
  const due = (node: ClusterNode) =>
    isSelectedAndReachable(node) &&
    node.container !== null &&
    v.progress.started_nodes[node.key] === undefined &&
    v.progress.redefined_nodes?.includes(node.key) !== true &&
    node.row !== null;
  return (
    restartNextBackends(v, v.backends.filter(due), restartWithSameDefinition(v)) ??
    rollFrontends(v, v.frontends.filter(due), restartWithSameDefinition(v))
  );
}

/**
 * Ranks a node for the restart order, highest first: 2 if it is down, 1 if it cannot stand in for others, 0 if it can.
 * Unhealthy nodes go first because they block the restart of the others.
 */
function sicknessRank(v: ClusterView, node: FeNode | BeNode): number {
  if (isDown(node)) return 2;
  return (isFrontend(node) ? isServing(node) && whyNodeDoesNotCount(v, node) === null : standInBackends(v).has(node))
    ? 0
    : 1;
}

/** Restarts BEs, then compute nodes. */
export function restartNextBackends(
  v: ClusterView,
  differ: readonly BeNode[],
  roll: RestartStrategy,
): PlannerDecision | null {
  const allowed = differ.filter(node => !nodesWhoseRestartCausesOutage(v).has(node));
  const free = allowed.filter(node => whyNodeCouldNotStartAgain(v, node) === null);
  const storing = free.filter(node => !isComputeNode(node));
  const computes = free.filter(isComputeNode);
  return firstDecisionOfRules(
    [
      () => rollBackends(v, storing, roll),
      () => rollBackends(v, computes, roll),
      () => postponeIfCouldNotStartAgain(v, allowed),
      postponeRestartsCausingOutage(differ),
    ],
    v,
  );
}

/**
 * Restarts as many of these BEs, or of these compute nodes, as the others can stand in for: drained BEs first, then down
 * and unhealthy nodes.
 */
function rollBackends(v: ClusterView, differ: readonly BeNode[], roll: RestartStrategy): PlannerDecision | null {
  const rank = (node: BeNode): number => (holdsNoTablets(node) && !isComputeNode(node) ? 3 : sicknessRank(v, node));
  const sorted = differ.toSorted((a, b) => rank(b) - rank(a));
  const [first] = sorted;
  if (first === undefined) return null;
  const all = [first, ...differ.filter(node => node !== first)];
  if (describeOutageOfRestart(v, first) !== null) return restartWithOutage(v, all, roll);
  const isCompute = isComputeNode(first);
  const gateOf = isCompute ? gateToStopComputeNodes : gateToStopBackends;
  const together = isCompute ? widestComputeWave(v, sorted) : widestBackendWave(v, first, differ);
  const gate = gateOf(together);
  const reason = whyGateFails(gate, v);
  if (reason === null)
    return runStepsDecisionOrNull(
      isCompute ? 'restart compute nodes' : 'restart BEs',
      together.map(node => prependBlacklistOperations(v, node, restartStep(node, roll, [gate], null))),
    );
  const repair = isCompute
    ? null
    : (awaitBackendsDrained(v, unreachableDrainingBackends(v)) ?? awaitReplicasBeforeStop(v, gate));
  // The other nodes are healthier than the first, so stopping one of them would cost even more.
  return repair ?? waitOrPostponeNodes(v, all, node => whyGateFails(gateOf([node]), v) ?? reason);
}

/**
 * Returns the draining BEs that this run cannot reach, and that are worth waiting for: once empty, they no longer block
 * restarts. Returns [] if the other BEs cannot take their tablets, because the drain would never end.
 */
function unreachableDrainingBackends(v: ClusterView): BeNode[] {
  const draining = v.backends.filter(
    node => !isSelectedAndReachable(node) && node.row?.system_decommissioned === true && node.row.tablet_num > 0,
  );
  return whyGateFails({ kind: 'backends-without', nodes: draining.map(node => node.key) }, v) === null ? draining : [];
}

/**
 * Restarts the next FE, in this order: unhealthy FEs, observers, followers, the leader. The leader is looked up again
 * for each restart, because it may change.
 */
function rollFrontends(v: ClusterView, differ: readonly FeNode[], roll: RestartStrategy): PlannerDecision | null {
  const free = differ.filter(node => !nodesWhoseRestartCausesOutage(v).has(node));
  const leader = v.rows?.leader;
  const rank = (node: FeNode) => {
    if (node.host.address === leader && !isDown(node)) return 2;
    const sickness = sicknessRank(v, node);
    return sickness > 0 ? -sickness : node.row?.role === 'OBSERVER' ? 0 : 1;
  };
  const inOrder = free.toSorted((a, b) => rank(a) - rank(b));
  // While the release changes, the leader must not restart before the others.
  const candidates = pendingVersionChange(v) === null ? inOrder : inOrder.slice(0, 1);
  const rules = candidates.map(
    (node): Rule =>
      () =>
        postponeIfCouldNotStartAgain(v, [node]) ??
        (describeOutageOfRestart(v, node) === null
          ? rollFrontend(v, node, roll)
          : restartNeededFollower(v, node, free, roll)),
  );
  return firstDecisionOfRules([...rules, postponeRestartsCausingOutage(differ)], v);
}

function rollFrontend(v: ClusterView, node: FeNode, roll: RestartStrategy): PlannerDecision | null {
  const last = node.host.address === v.rows?.leader;
  const givesUpMetadata = isDown(node) && turnOf(v, node) === 'rejoin';
  const quorum: SafetyGate = { kind: givesUpMetadata ? 'fit-majority' : 'quorum-without', node: node.key };
  const gates: SafetyGate[] = last ? [quorum] : [quorum, { kind: 'leader-elsewhere', address: node.host.address }];
  const reason = whyGateFails(quorum, v);
  if (reason === null) {
    const step = restartStep(node, roll, gates, null);
    const operations = withGracefulExit(v, node, step.operations);
    return runStepsDecisionOrNull(last ? 'restart the leader' : 'restart an FE', [{ ...step, operations }]);
  }
  return waitOrPostpone(v, node, reason, 'fe_ready');
}

/**
 * Restarts a follower without which no majority remains, while the leader is stopped. If only the leader is due
 * besides, it comes back with its new definition, so that there is one outage, and no FE follows a newer leader.
 */
function restartNeededFollower(
  v: ClusterView,
  node: FeNode,
  due: readonly FeNode[],
  roll: RestartStrategy,
): PlannerDecision | null {
  const alone = restartWithOutage(v, [node], roll);
  const leader = leaderThatNeeds(v, node);
  const [step] = alone?.kind === 'wave' ? alone.steps : [];
  if (leader === null) return alone;
  if (step === undefined) return postponeIfLeaderCannotStop(v, leader, node) ?? alone;
  const elsewhere: SafetyGate = { kind: 'leader-elsewhere', address: node.host.address };
  const last = due.length === 2 && due.includes(leader) ? restartStep(leader, roll, [], step.outage) : undefined;
  const steps = withLeaderStopped(leader, { ...step, gates: [...step.gates, elsewhere] }, { finalStep: last });
  return (
    postponeIfLeaderCannotStop(v, leader, node) ??
    postponeIfCouldNotStartAgain(v, [leader], last === undefined ? 'same' : undefined) ??
    runStepsDecisionOrNull('restart with an outage', steps)
  );
}

/**
 * Restarts the first node although no other node can take over for it. Callers must ensure that the node is already
 * down, or that cluster.yaml allows the outage.
 */
function restartWithOutage<N extends FeNode | BeNode>(
  v: ClusterView,
  nodes: readonly N[],
  roll: RestartStrategy,
): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;
  // In a release change, a node of the other kind may have to stay down until its turn.
  const among = pendingVersionChange(v) === null ? {} : { only: first.service.kind };
  const gatesOf = (node: N): SafetyGate[] =>
    isDown(node) ? [] : [{ kind: 'others-healthy', nodes: [node.key], ...among }];
  const reason = whyAnyGateFails(gatesOf(first), v);
  if (reason !== null) return waitOrPostponeNodes(v, nodes, node => whyAnyGateFails(gatesOf(node), v) ?? reason);
  const outage = isDown(first) ? null : describeOutageOfRestart(v, first);
  return runStepsDecisionOrNull('restart with an outage', [restartStep(first, roll, gatesOf(first), outage)]);
}
