import { nodeNeedsVersionChange } from '../../world/canary/canary.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  isContainerUpToDate,
  isSelectedAndReachable,
  peerFrontendsFor,
  runsDeclaredContainer,
} from '../../world/cluster-view.ts';
import { needsDataCopyBeforeRestart } from '../../world/disks/data-moves.ts';
import { hasMetadataOfDroppedFe } from '../../world/disks/node-data.ts';
import { type SafetyGate, whyGateFails } from '../../world/gates/gates.ts';
import { adviceForOtherFrontends } from '../../world/nodes/node-advice.ts';
import {
  awaitsFirstHeartbeat,
  hasFinishedJoin,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
  lacksData,
} from '../../world/nodes/node-state.ts';
import { backendsNounOf } from '../../world/nodes/placement.ts';
import { type Operation, sqlOperationForNode } from '../../world/operation.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { whyMoveKeepsFromRejoining } from '../disks/move-data.ts';
import { turnOf } from '../releases/release-turns.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import { peerListDifference } from '../settings/without-restart.ts';
import {
  addBackendOperation,
  asideMetadataOperation,
  composeUpOperation,
  moveDataAndComposeUpOperations,
  nodeStep,
  restartOperation,
  stopIfPresent,
} from '../step-builders.ts';
import { whyNodeCouldNotStartAgain } from './start-again.ts';
import { awaitNodes } from './start-nodes.ts';

export const moveMetadataAsideStep = (node: FeNode, reason: string, gate: SafetyGate): Step =>
  nodeStep(
    node,
    'aside',
    reason,
    [...stopIfPresent(node), asideMetadataOperation(node, reason)],
    [gate],
  );

/**
 * Moves the metadata of an interrupted join aside, so that the FE joins again. With that metadata, a real FE crashes at
 * every start.
 */
export function moveAsideUnusableMetadataRule(view: ClusterView): PlannerDecision | null {
  const halfJoined = view.frontends.find(
    node =>
      isSelectedAndReachable(node) &&
      node.state.data === 'half-joined' &&
      view.progress.started_nodes[node.key] === undefined,
  );
  if (halfJoined === undefined) return null;

  const gate: SafetyGate = { kind: 'intact-majority', node: halfJoined.key };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null) return refuseJoinWithoutMajority(view, halfJoined, obstacle);

  const step = moveMetadataAsideStep(halfJoined, 'join was cut off', gate);
  return runStepsDecisionOrNull('move aside the metadata of an interrupted join', [step]);
}

/**
 * Moves aside the metadata of an FE that somebody dropped by hand. With the metadata of its old name, the FE never
 * becomes ready (seen on a real FE).
 */
export function moveAsideDroppedFeMetadataRule(view: ClusterView): PlannerDecision | null {
  const dropped = view.frontends.find(node => isSelectedAndReachable(node) && wasDropped(node));
  if (dropped === undefined) return null;

  const moveProblem = whyMoveKeepsFromRejoining(dropped, 'join again');
  if (moveProblem !== null) return refuseIfAnyProblems([moveProblem]);

  const startObstacle = whyNodeCouldNotStartAgain(view, dropped, 'new');
  if (startObstacle !== null) {
    const message = `${dropped.key} cannot join again. ${startObstacle.message}`;
    return refuseWithNodeProblem(dropped, 'E_CANNOT_START', message, startObstacle.advice);
  }

  const step = moveMetadataAsideStep(dropped, 'dropped', {
    kind: 'not-a-member',
    node: dropped.key,
  });
  return runStepsDecisionOrNull('move aside the metadata of a dropped FE', [step]);
}

/** Whether the FE was once a member, and now has no row, or a row under another name. */
function wasDropped(node: FeNode): boolean {
  if (!hasFinishedJoin(node)) return false;
  return node.row === null || hasMetadataOfDroppedFe(node.machine?.fe, node.row);
}

/**
 * Registers FEs that run but are missing from SHOW FRONTENDS. That happens if an earlier run died between starting and
 * registering an FE, or if the FE's machine does not know root's password.
 */
export function registerFrontendsRule(view: ClusterView): PlannerDecision | null {
  const unregistered = view.frontends.filter(
    node => isSelectedAndReachable(node) && node.row === null && runsDeclaredContainer(node),
  );

  const admitted = allowedToJoinNow(view, unregistered);
  if (unregistered.length > 0 && admitted.length === 0) return awaitJoiningFollowers(view);

  const steps = admitted.map(node =>
    nodeStep(node, 'register', 'it runs and is not registered', [addFrontendOperation(node)]),
  );
  return runStepsDecisionOrNull(steps.length === 1 ? 'register an FE' : 'register FEs', steps);
}

const addFrontendOperation = (node: FeNode): Operation =>
  sqlOperationForNode(node, node.service.role === 'observer' ? 'addObserver' : 'addFollower');

/** Whether the cluster may hold data. If so, new FEs join one at a time, and before new BEs start. */
function mayHoldData({ rows }: ClusterView): boolean {
  if (rows === null || !rows.has_tablets.known) return true;
  return rows.has_tablets.value || rows.backends.some(row => row.tablet_num > 0);
}

/** Joins new FEs. If the cluster has no data yet, adds new BEs at the same time, because BEs need only a leader. */
export function addNodesRule(view: ClusterView): PlannerDecision | null {
  const forFrontends = joinFrontends(view);
  if (forFrontends?.kind !== 'wave' || mayHoldData(view)) return forFrontends;

  const forBackends = addBackendsRule(view);
  if (forBackends?.kind !== 'wave') return forFrontends;

  const title = `${forFrontends.title} and ${forBackends.title}`;
  return runStepsDecisionOrNull(title, [...forFrontends.steps, ...forBackends.steps]);
}

/**
 * Returns the registered followers that run but have had no heartbeat yet. Each counts for the majority once it joins.
 */
const joiningFollowers = (view: ClusterView): readonly FeNode[] =>
  allFrontends(view).filter(
    node =>
      isRunningOrRestarting(node) &&
      node.row?.role === 'FOLLOWER' &&
      awaitsFirstHeartbeat(node) &&
      !hasMetadataOfDroppedFe(node.machine?.fe, node.row),
  );

const awaitJoiningFollowers = (view: ClusterView): PlannerDecision | null =>
  awaitNodes(view, joiningFollowers(view));

/**
 * Returns the FEs that may join now: one at a time if the cluster holds data, otherwise all together. StarRocks counts
 * a follower for the majority only once it has joined (BDBHA.addUnstableNode).
 */
function allowedToJoinNow(view: ClusterView, nodes: readonly FeNode[]): readonly FeNode[] {
  if (!mayHoldData(view)) return nodes;
  return joiningFollowers(view).length === 0 ? nodes.slice(0, 1) : [];
}

/** Returns the chosen FEs that have no metadata and do not run, the followers first. */
function frontendsWaitingToJoin(view: ClusterView): FeNode[] {
  const waiting = view.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      !frontendRoleDiffers(node) &&
      isFrontendWithoutMetadata(node) &&
      turnOf(view, node) !== 'wait' &&
      (node.container === null || isDown(node)),
  );

  const followers = waiting.filter(node => node.service.role === 'follower');
  const observers = waiting.filter(node => node.service.role === 'observer');
  return [...followers, ...observers];
}

function joinFrontends(view: ClusterView): PlannerDecision | null {
  const waiting = frontendsWaitingToJoin(view);

  // A new follower waits for a joining follower, so the joining follower must get a corrected definition first.
  const outdatedJoiner = waiting.find(
    node => joiningFollowers(view).includes(node) && !isContainerUpToDate(node),
  );
  const first = outdatedJoiner ?? waiting[0];
  if (first === undefined) return null;
  if (first.row !== null) return joinUnderOldName(view, first);

  const newFrontends = waiting.filter(
    node => node.row === null && (node === first || turnOf(view, node) !== 'keep-old'),
  );
  const admitted = allowedToJoinNow(view, newFrontends);
  if (admitted.length === 0) return awaitJoiningFollowers(view);

  const steps = admitted.map(node =>
    nodeStep(node, 'join', 'it is new', joinOperations(view, node)),
  );
  return runStepsDecisionOrNull(steps.length === 1 ? 'join an FE' : 'join FEs', steps);
}

/** Returns the operations that give the FE its helpers, start it and register it. */
const joinOperations = (view: ClusterView, node: FeNode): Operation[] => [
  { kind: 'writeState', host: node.host.address, peers: peerFrontendsFor(view, node.host.address) },
  turnOf(view, node) === 'keep-old' ? restartOperation(node) : composeUpOperation(node),
  addFrontendOperation(node),
];

function joinUnderOldName(view: ClusterView, node: FeNode): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'intact-majority', node: node.key };
  const obstacle = whyGateFails(gate, view);
  if (obstacle !== null) return refuseJoinWithoutMajority(view, node, obstacle);

  const reason = 'its metadata is empty: it joins again under its name';
  return runStepsDecisionOrNull('join an FE', [
    nodeStep(node, 'join', reason, joinOperations(view, node), [gate]),
  ]);
}

function refuseJoinWithoutMajority(
  view: ClusterView,
  node: FeNode,
  obstacle: string,
): PlannerDecision {
  const damage = isFrontendWithoutMetadata(node)
    ? 'lost its metadata'
    : 'metadata of an interrupted join';
  const message = `${node.key} has ${damage} and cannot join again: ${obstacle}.`;
  return refuseWithNodeProblem(
    node,
    'E_MAJORITY_LOST',
    message,
    adviceForOtherFrontends(view, node),
  );
}

/** Starts and registers the chosen BEs that lack their container or their row. */
export function addBackendsRule(view: ClusterView): PlannerDecision | null {
  const missing = view.backends.filter(
    node =>
      isSelectedAndReachable(node) &&
      !lacksData(node) &&
      turnOf(view, node) !== 'wait' &&
      (node.row === null || node.container === null),
  );

  const steps = missing.map(node => addBackendStep(view, node));
  return runStepsDecisionOrNull(`add ${backendsNounOf(missing)}`, steps);
}

function addBackendStep(view: ClusterView, node: BeNode): Step {
  const start = startBackendOperations(view, node);
  const action = start.length === 0 ? 'register' : 'add';

  if (node.row !== null) return nodeStep(node, action, 'its container is missing', start);
  return nodeStep(node, action, 'it is not registered', [...start, addBackendOperation(node)]);
}

/**
 * Saves the list of FEs on a BE's machine that has no FE, or gets it later. Otherwise the machine knows only
 * `master_host`, which may be down when the first BE looks for the cluster, or may be this very machine.
 */
function writePeersIfNeeded(view: ClusterView, node: BeNode): Operation[] {
  const { address } = node.host;
  const hasOwnFrontend = view.frontends.some(
    frontend => frontend.host.address === address && turnOf(view, frontend) !== 'wait',
  );
  if (hasOwnFrontend) return [];

  const peers = peerFrontendsFor(view, address);
  const { missingPeers, formerPeers } = peerListDifference(view, node, peers);
  const isListCurrent = missingPeers.length === 0 && formerPeers.length === 0;
  return isListCurrent ? [] : [{ kind: 'writeState', host: address, peers }];
}

/**
 * Returns the operations that start the BE. An existing container keeps its release until its turn in the rolling
 * upgrade, when tablet balancing is off.
 */
function startBackendOperations(view: ClusterView, node: BeNode): Operation[] {
  const keepsItsRelease = nodeNeedsVersionChange(view, node) && node.container !== null;
  if (keepsItsRelease) return isRunningOrRestarting(node) ? [] : [restartOperation(node)];

  const keepsRunning =
    isRunningOrRestarting(node) && (isContainerUpToDate(node) || needsDataCopyBeforeRestart(node));
  if (keepsRunning) return [];

  return [...writePeersIfNeeded(view, node), ...moveDataAndComposeUpOperations(node)];
}
