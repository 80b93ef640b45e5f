import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { anyOf, byHand, DEPLOY, manualWay, singleWay, way } from '#compiler/base/way-out.ts';
import { waitsForWindow } from '../../due/now/what-runs-now.ts';
import {
  allBackends,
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
import { mayLackDiskReport, WAIT_FOR_DISK_REPORTS } from '../../world/disks/disk-reports.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../../world/gates/gates.ts';
import { maxComputeNodesDown } from '../../world/gates/stopping-backends.ts';
import { isShownAlive } from '../../world/nodes/member-state.ts';
import { adviceForAbsentMachine } from '../../world/nodes/node-advice.ts';
import {
  isCrashLooping,
  isDown,
  isDownOrDead,
  isRunningOrRestarting,
} from '../../world/nodes/node-state.ts';
import { dataPathsOf } from '../../world/nodes/placement.ts';
import { quorumOf } from '../../world/nodes/quorum.ts';
import {
  leaderReplacementOperations,
  type Operation,
  sqlOperationForNode,
  withGracefulExit,
} from '../../world/operation.ts';
import { type Refusal, stopProblem } from '../../world/refusal.ts';
import { statementsToLowerReplicas } from '../../world/replicas/replica-counts.ts';
import { qualifiedTableName } from '../../world/replicas/replica-map.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { backendsStoppedWithoutStorage } from '../disks/lost-disks.ts';
import { whyMoveKeepsFromRejoining } from '../disks/move-data.ts';
import { pendingVersionChange, turnOf } from '../releases/release-turns.ts';
import { restoreBalancingRule } from '../releases/upgrade.ts';
import { whileBlacklisted } from '../restarts/blacklist.ts';
import { runningLeader } from '../restarts/leader-first.ts';
import { adviceForOutage, OUTAGE_WITHOUT_MAJORITY } from '../restarts/outage.ts';
import { frontendStopOrder } from '../restarts/restart-strategies.ts';
import { postponeChanges, runStepsDecisionOrNull } from '../rule.ts';
import {
  asideMetadataOperation,
  nodeStep,
  removeContainerOperation,
  retireOperation,
  stopIfPresent,
  stopOperation,
} from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';
import { waitOrPostpone, waitOrPostponeNodes } from '../wait-or-postpone.ts';
import { postponeIfClockIsUncompared } from './start-again.ts';
import { startNodesOfOtherReleaseRule } from './start-nodes.ts';

/*
 * These rules remove nodes that cluster.yaml no longer names. The row of a node is dropped last: as long as it exists,
 * the next run sees that something is left to do, and finishes what a killed run began.
 */

const NO_LONGER_DECLARED = 'it is no longer in cluster.yaml';

const isChosenMember = (node: ClusterNode): boolean => node.isSelectedForRun && node.row !== null;

/** In a release change, a dead FE keeps its row until the new one has joined, so that the cluster keeps its size. */
const awaitsSuccessor = (view: ClusterView): boolean =>
  view.frontends.some(node => node.row === null && turnOf(view, node) === 'wait');

/** Removes one FE at a time, the leader last: stops it, checks the quorum, and drops it. */
export function removeFrontendsRule(view: ClusterView): PlannerDecision | null {
  if (awaitsSuccessor(view)) return null;

  const leaving = view.leavingFrontends.filter(
    node => isChosenMember(node) && !waitsForWindow(view, node),
  );
  const deadFirst = (a: FeNode, b: FeNode) => Number(isDownOrDead(b)) - Number(isDownOrDead(a));
  const [next] = leaving.toSorted(
    (a, b) => deadFirst(a, b) || frontendStopOrder(view, a) - frontendStopOrder(view, b),
  );
  if (next === undefined) return null;

  const decision = isDownOrDead(next) ? dropFrontend(view, next) : stopLeavingFrontend(view, next);
  if (decision?.kind !== 'blocked') return decision;

  // If an unreachable FE is the cause, report that, not the quorum error it leads to.
  const unreached = leaving.find(node => node.machine === null && !isDownOrDead(node));
  return unreached === undefined ? decision : postponeUnreachableFrontend(view, unreached);
}

/** Removes leaving FEs that are down. They still count for the majority, so they go before any other FE stops. */
export function removeDeadFrontendsRule(view: ClusterView): PlannerDecision | null {
  const dead = view.leavingFrontends.find(node => isChosenMember(node) && isDownOrDead(node));
  if (dead === undefined || awaitsSuccessor(view)) return null;

  return onlyIfWave(dropFrontend(view, dead));
}

/** Returns the decision if it runs steps, and otherwise null. A later rule then decides whether to wait or refuse. */
const onlyIfWave = (decision: PlannerDecision | null): PlannerDecision | null =>
  decision?.kind === 'wave' ? decision : null;

function stopLeavingFrontend(view: ClusterView, node: FeNode): PlannerDecision | null {
  if (node.machine === null) return postponeUnreachableFrontend(view, node);

  return (
    handOverToLastFollower(view) ??
    dropOneOfTwoFollowers(view, node, {
      action: 'remove',
      reason: NO_LONGER_DECLARED,
      operations: clearFrontendOperations(node),
    }) ??
    stopFrontendIfQuorumHolds(view, node, {
      waveTitle: 'stop an FE that leaves',
      reason: NO_LONGER_DECLARED,
      actionParticiple: 'removed',
    })
  );
}

function postponeUnreachableFrontend(view: ClusterView, node: FeNode): PlannerDecision {
  const message = `${node.key} must stop before it leaves the cluster, but its machine cannot be reached.`;
  const reachMachine = node.host.maintenance
    ? adviceForAbsentMachine(node.host, view)
    : manualWay('Make the machine reachable.', 'reconnect');
  const stopByHand = manualWay(
    'Or stop that FE by hand: a dropped FE that still runs answers from old metadata.',
    'stop-container',
  );
  return postponeChanges([
    stopProblem(node, 'E_UNREACHABLE', message, anyOf(reachMachine, stopByHand)),
  ]);
}

/**
 * Drops one of two followers while it still runs, which StarRocks allows (seen on a real FE): the other one alone is no
 * majority, so the drop needs both votes. StarRocks cannot drop its leader, so the other FE takes that role first.
 * Returns null for any other FE.
 * @param afterDrop the rest of the step, whose operations begin with the stop of the FE
 */
function dropOneOfTwoFollowers(
  view: ClusterView,
  node: FeNode,
  afterDrop: Pick<Step, 'action' | 'reason' | 'operations'>,
): PlannerDecision | null {
  const quorum = quorumOf(view);
  if (quorum.voters.length !== 2 || !quorum.includes(node)) return null;

  const handover = leaderReplacementOperations(view, node);
  const gates: SafetyGate[] = [{ kind: 'both-vote', node: node.key }];
  if (handover.length === 0) gates.push({ kind: 'leader-elsewhere', address: node.host.address });

  const obstacle = whyAnyGateFails(gates, view);
  if (obstacle !== null) return waitOrPostpone(view, node, obstacle, 'fe_ready', 'taken out');
  if (restartsLeader(handover) && !view.desired.allow_outage)
    return postponeChanges([handoverOutageProblem(view, node)]);

  const operations = [...handover, dropFrontendOperation(node), ...afterDrop.operations];
  const step = nodeStep(node, afterDrop.action, afterDrop.reason, operations, gates);
  return runStepsDecisionOrNull('take one of two followers out', [step]);
}

const restartsLeader = (operations: readonly Operation[]): boolean =>
  operations.some(
    operation => operation.kind === 'sql' && operation.statement.kind === 'replaceLeader',
  );

const handoverOutageProblem = (view: ClusterView, leader: FeNode): Refusal =>
  stopProblem(
    leader,
    'E_OUTAGE',
    `The FE on ${leader.host.address} restarts when it hands the leader role over, which causes an outage of ${OUTAGE_WITHOUT_MAJORITY}.`,
    adviceForOutage(view),
  );

/**
 * Moves the leader role early if only one follower is to stay, and the old leader has to restart for that. With three
 * voters, writes go on during that restart. With the last two, they would not.
 */
function handOverToLastFollower(view: ClusterView): PlannerDecision | null {
  const declaredFollowers = view.frontends.filter(({ service }) => service.role === 'follower');
  const [lastFollower] = declaredFollowers;
  if (lastFollower === undefined || declaredFollowers.length > 1) return null;

  const leader = runningLeader(view);
  if (leader === null || leader === lastFollower) return null;

  const handover = leaderReplacementOperations(view, leader);
  if (!restartsLeader(handover) || !isSelectedAndReachable(leader)) return null;

  const gate: SafetyGate = { kind: 'quorum-without', node: leader.key };
  if (whyGateFails(gate, view) !== null) return null;

  const reason = `${lastFollower.host.address} takes the leader role over`;
  return runStepsDecisionOrNull('hand the leader role over', [
    nodeStep(leader, 'restart', reason, handover, [gate]),
  ]);
}

/**
 * Stops an FE for good, or until somebody starts it, if the other followers are a majority without it.
 * @param words.actionParticiple completes `it cannot be … now`
 */
export function stopFrontendIfQuorumHolds(
  view: ClusterView,
  node: FeNode,
  words: { readonly waveTitle: string; readonly reason: string; readonly actionParticiple: string },
): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'quorum-without', node: node.key };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null)
    return waitOrPostpone(view, node, obstacle, 'fe_ready', words.actionParticiple);

  const operations = withGracefulExit(view, node, [stopOperation(node)]);
  return runStepsDecisionOrNull(words.waveTitle, [
    nodeStep(node, 'stop', words.reason, operations, [gate]),
  ]);
}

function dropFrontend(view: ClusterView, node: FeNode): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'frontend-gone', node: node.key };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null) return waitOrPostpone(view, node, obstacle, 'fe_ready', 'removed');

  const operations = [...clearFrontendOperations(node), dropFrontendOperation(node)];
  return runStepsDecisionOrNull('remove an FE', [
    nodeStep(node, 'remove', NO_LONGER_DECLARED, operations, [gate]),
  ]);
}

function clearFrontendOperations(node: FeNode): Operation[] {
  if (node.machine === null) return [];

  // Move the metadata aside, so that nobody starts this FE again by accident.
  return [
    stopOperation(node),
    asideMetadataOperation(node, 'removed'),
    removeContainerOperation(node),
  ];
}

const dropFrontendOperation = (node: FeNode): Operation =>
  sqlOperationForNode(node, node.row?.role === 'OBSERVER' ? 'dropObserver' : 'dropFollower');

/**
 * Drains and drops dead BEs that cluster.yaml no longer names. This comes early, because they block every restart until
 * other BEs have their replicas.
 */
export function removeDeadBackendsRule(view: ClusterView): PlannerDecision | null {
  const dead = view.leavingBackends.filter(isDownOrDead);

  const removal = removeDrainedBackends(view, dead);
  if (removal !== null) return removal;

  const drainOfDead = onlyIfWave(drainBackends(view, dead));
  if (drainOfDead === null) return null;

  // The living BEs that leave go with them if they can, because they would otherwise get the new replicas.
  const drainOfAll = drainBackendsRule(view);
  if (drainOfAll === WAIT_FOR_DISK_REPORTS) return drainOfAll;
  return onlyIfWave(drainOfAll) ?? drainOfDead;
}

/**
 * Drains the BEs that leave, which may take days. They all begin together, because StarRocks moves tablets to any BE
 * that is not decommissioned yet. A draining BE serves its replicas until they are copied.
 */
export const drainBackendsRule = (view: ClusterView): PlannerDecision | null =>
  drainBackends(view, view.leavingBackends);

function drainBackends(view: ClusterView, nodes: readonly BeNode[]): PlannerDecision | null {
  const hasTabletsToMove = (node: BeNode) =>
    !isComputeNode(node) && node.row?.system_decommissioned === false;
  const due = nodes.filter(
    node => isChosenMember(node) && hasTabletsToMove(node) && !waitsForWindow(view, node),
  );
  if (due.length === 0) return null;

  const replicaProblems = due.flatMap(node => tableReplicasProblem(view, node) ?? []);
  if (replicaProblems.length > 0) return postponeChanges(replicaProblems);

  // The leader never learns the size of a BE that is down.
  if (!due.every(isDownOrDead) && awaitsDiskReports(view)) return WAIT_FOR_DISK_REPORTS;

  const gate: SafetyGate = { kind: 'backends-without', nodes: due.map(node => node.key) };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null) return waitOrPostponeNodes(view, due, () => obstacle, 'removed');

  const steps = due.map(node => {
    const tabletCount = node.row?.tablet_num ?? null;
    const operations = [
      ...recordDrain(node, tabletCount),
      sqlOperationForNode(node, 'decommissionBackend'),
    ];
    return nodeStep(node, 'drain', NO_LONGER_DECLARED, operations, [gate]);
  });
  return runStepsDecisionOrNull('drain BEs that leave', steps);
}

const awaitsDiskReports = (view: ClusterView): boolean =>
  view.progress.abandoned_waits_and_tools?.includes(WAIT_FOR_DISK_REPORTS.reason) !== true &&
  view.rows?.backends.some(row => isShownAlive(row) && mayLackDiskReport(row.raw_columns)) === true;

function recordDrain(node: BeNode, tabletCount: number | null): Operation[] {
  if (node.machine === null) return [];

  const value =
    tabletCount === null ? null : { initial_tablet_count: tabletCount, elapsed_seconds: 0 };
  return [
    {
      kind: 'writeRecord',
      name: 'draining',
      host: node.host.address,
      service: node.service.name,
      value,
    },
  ];
}

/**
 * Cancels the drain of BEs that are in cluster.yaml. Skips a BE whose machine is unreachable, because its tablets are
 * safer elsewhere. Also skips an empty BE that must restart, because the restart is harmless while it is empty.
 */
export function cancelDrainsRule(view: ClusterView): PlannerDecision | null {
  const restartsWhileEmpty = (node: BeNode) =>
    holdsNoTablets(node) && needsNewContainerDefinition(node);
  const staying = view.backends.filter(
    node =>
      isSelectedAndReachable(node) &&
      node.row?.system_decommissioned === true &&
      !restartsWhileEmpty(node),
  );

  const steps = staying.map(node => {
    const operations = [
      ...recordDrain(node, null),
      sqlOperationForNode(node, 'cancelDecommission'),
    ];
    return nodeStep(node, 'undrain', 'it is in cluster.yaml', operations);
  });
  return runStepsDecisionOrNull('cancel drains', steps);
}

/** Removes leaving BEs that hold no tablets. Their data folders stay, with a note of when the BE left. */
export const removeBackendsRule = (view: ClusterView): PlannerDecision | null =>
  removeDrainedBackends(view, view.leavingBackends);

const drainedGate = (node: BeNode): SafetyGate => ({ kind: 'drained', node: node.key });

const removeBackendStep = (node: BeNode, reason: string, stop: readonly Operation[]): Step =>
  nodeStep(node, 'remove', reason, [...stop, dropBackendOperation(node)], [drainedGate(node)]);

function removeDrainedBackends(
  view: ClusterView,
  nodes: readonly BeNode[],
): PlannerDecision | null {
  const due = nodes.filter(node => isChosenMember(node) && !waitsForWindow(view, node));
  const drained = due.filter(node => whyGateFails(drainedGate(node), view) === null);
  if (drained.length === 0) {
    const needed = due.filter(isComputeNode);
    return waitOrPostponeNodes(
      view,
      needed,
      node => whyGateFails(drainedGate(node), view) ?? '',
      'removed',
    );
  }

  const backends = drained.filter(node => !isComputeNode(node));
  if (backends.length > 0) {
    const steps = backends.map(node =>
      removeBackendStep(node, 'once it holds no tablets', clearBackendOperations(node)),
    );
    return runStepsDecisionOrNull('remove BEs that hold no tablets', steps);
  }

  // A compute node has work until it stops, unlike a drained BE.
  const computeMembers = allBackends(view).filter(node => isComputeNode(node) && node.row !== null);
  const wave = drained.slice(0, maxComputeNodesDown(computeMembers.length));
  const steps = wave.map(node =>
    removeBackendStep(
      node,
      NO_LONGER_DECLARED,
      whileBlacklisted(view, node, clearBackendOperations(node)),
    ),
  );
  return runStepsDecisionOrNull('remove compute nodes', steps);
}

function clearBackendOperations(node: BeNode): Operation[] {
  if (node.machine === null) return [];
  return [
    stopOperation(node),
    removeContainerOperation(node),
    retireOperation(node, dataPathsOf(node)),
  ];
}

/**
 * Drops a BE that has lost its storage if the other BEs have every replica, so that it can join as a new BE. The
 * machine forgets its membership first: if the run is killed then, the next run starts the BE under its old row.
 */
export function replaceLostBackendsRule(view: ClusterView): PlannerDecision | null {
  const steps = backendsStoppedWithoutStorage(view).flatMap(node => {
    const gate: SafetyGate = { kind: 'replaced-elsewhere', node: node.key };
    if (whyGateFails(gate, view) !== null) return [];

    const operations = [...stopIfPresent(node), retireOperation(node), dropBackendOperation(node)];
    return nodeStep(
      node,
      'remove',
      'its storage is lost, and the other BEs have every replica',
      operations,
      [gate],
    );
  });
  return runStepsDecisionOrNull('drop BEs whose storage is gone', steps);
}

const dropBackendOperation = (node: BeNode): Operation =>
  sqlOperationForNode(node, isComputeNode(node) ? 'dropComputeNode' : 'dropBackend');

/** Removes the containers of nodes that somebody dropped from the cluster by hand. */
export function removeLeftoverContainersRule(view: ClusterView): PlannerDecision | null {
  const leftovers = [...view.leavingFrontends, ...view.leavingBackends].filter(
    node => isSelectedAndReachable(node) && node.row === null && node.container !== null,
  );

  const steps = leftovers.map(node => {
    const gate: SafetyGate = { kind: 'not-a-member', node: node.key };
    const operations = isFrontend(node)
      ? clearFrontendOperations(node)
      : clearBackendOperations(node);
    return nodeStep(node, 'remove', 'it is no longer registered', operations, [gate]);
  });
  return runStepsDecisionOrNull('remove containers of nodes that left the cluster', steps);
}

/** Waits until the leaving BEs are empty. This rule comes last, so that no other step waits days for a drain. */
export function awaitDrainsRule(view: ClusterView): PlannerDecision | null {
  const draining = view.leavingBackends.filter(
    node => isChosenMember(node) && node.row?.system_decommissioned === true,
  );
  return awaitBackendsDrained(view, draining);
}

/**
 * Holds a release change while a dead BE drains, with the settings restored that StarRocks needs for that. The drain may
 * end before all replicas are copied: the gate of the next restart waits for those.
 */
export function drainBeforeReleaseChangeRule(view: ClusterView): PlannerDecision | null {
  if (pendingVersionChange(view) === null) return null;

  // The drain may need a BE that works only with the declared release.
  const isReleaseNeededFirst = view.backends.some(
    node => isCrashLooping(node) && turnOf(view, node) === 'change',
  );
  // In a downgrade, the successor of the dead BE joins only after the FEs.
  const awaitsFrontends = view.backends.some(node => turnOf(view, node) === 'wait');
  if (isReleaseNeededFirst || awaitsFrontends) return null;

  const waitForDrain = awaitDrainsRule(view);
  if (waitForDrain === null) return null;

  return startNodesOfOtherReleaseRule(view) ?? restoreBalancingRule(view) ?? waitForDrain;
}

export function awaitBackendsDrained(
  view: ClusterView,
  draining: readonly BeNode[],
): PlannerDecision | null {
  if (draining.length === 0) return null;

  const reason = `no tablet is left on ${draining.map(node => node.key).join(', ')}`;
  return { ...waitUntil(view, 'drain', reason), may_take_days: true };
}

/**
 * Takes an FE out of the cluster so that it can join again in its new role: an FE exits if it starts with another role
 * than its metadata has (seen on a real FE). One FE changes at a time, future followers first and the leader last.
 */
export function changeFrontendRolesRule(view: ClusterView): PlannerDecision | null {
  const changing = view.frontends.filter(
    node =>
      isSelectedAndReachable(node) && frontendRoleDiffers(node) && !waitsForWindow(view, node),
  );
  const downFirst = (a: FeNode, b: FeNode) => Number(isDown(b)) - Number(isDown(a));
  const [next] = changing.toSorted(
    (a, b) => downFirst(a, b) || roleChangeOrder(view, a) - roleChangeOrder(view, b),
  );
  if (next === undefined) return null;

  const moveProblem = whyMoveKeepsFromRejoining(next, 'change its role');
  if (moveProblem !== null) return postponeChanges([moveProblem]);

  return isDown(next) ? dropToChangeRole(view, next) : stopToChangeRole(view, next);
}

function roleChangeOrder({ rows }: ClusterView, { host, service }: FeNode): number {
  if (service.role === 'follower') return 0;
  return host.address === rows?.leader ? 2 : 1;
}

const describeRoleChange = ({ service }: FeNode): string =>
  `it becomes ${service.role === 'observer' ? 'an observer' : 'a follower'}`;

function stopToChangeRole(view: ClusterView, node: FeNode): PlannerDecision | null {
  const becomesObserver = node.service.role === 'observer';
  const earlierDecision = becomesObserver
    ? handOverToLastFollower(view)
    : postponeIfClockIsUncompared(view, node);
  if (earlierDecision !== null) return earlierDecision;

  const reason = describeRoleChange(node);
  const operations = [stopOperation(node), asideMetadataOperation(node, 'role')];
  return (
    dropOneOfTwoFollowers(view, node, { action: 'convert', reason, operations }) ??
    stopFrontendIfQuorumHolds(view, node, {
      waveTitle: 'stop an FE to change its role',
      reason,
      actionParticiple: 'stopped to change its role',
    })
  );
}

function dropToChangeRole(view: ClusterView, node: FeNode): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'frontend-gone', node: node.key };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null)
    return waitOrPostpone(view, node, obstacle, 'fe_ready', 'taken out to change its role');

  const stop = isRunningOrRestarting(node) ? [stopOperation(node)] : [];
  const operations = [...stop, asideMetadataOperation(node, 'role'), dropFrontendOperation(node)];
  const step = nodeStep(node, 'convert', describeRoleChange(node), operations, [gate]);
  return runStepsDecisionOrNull('take an FE out', [step]);
}

/** The message names at most this many tables. The statements cover all of them. */
const MAX_NAMED_TABLES = 5;

/** Returns why a BE cannot leave: StarRocks refuses that while a table has more replicas than there would be BEs. */
function tableReplicasProblem(view: ClusterView, node: BeNode): Refusal | null {
  const { table_replication } = view.world;
  // Without the list, StarRocks' own refusal of the statement names the first such table.
  if (!table_replication.known) return null;

  const stayingCount = view.backends.filter(backend => !isComputeNode(backend)).length;
  const tables = table_replication.value.filter(
    ({ most_replicas }) => most_replicas > stayingCount,
  );
  if (tables.length === 0) return null;

  const tableNames = tables.map(table => `${qualifiedTableName(table)} (${table.most_replicas})`);
  const message = `${node.service.name} on ${node.host.address} cannot leave: ${plural(stayingCount, 'BE')} would stay, and these tables need more replicas: ${abbreviateList(tableNames, MAX_NAMED_TABLES)}.`;
  const advice = anyOf(
    way`Run ${byHand('other', 'these statements')}, then ${DEPLOY} again;`,
    isDownOrDead(node)
      ? singleWay({ edit: 'add-host' }, 'or add a machine.')
      : singleWay({ edit: 'revert' }, 'or keep the BE in cluster.yaml.'),
  );
  return {
    ...stopProblem(node, 'E_TABLE_REPLICAS', message, advice),
    detail: statementsToLowerReplicas(tables, stayingCount),
  };
}
