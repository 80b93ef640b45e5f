import {
  allFrontends,
  type BeNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
  isContainerUpToDate,
  isSelectedAndReachable,
  peerFrontendsFor,
} from '../world/cluster-view.ts';
import { needsDataCopyBeforeRestart } from '../world/data-moves.ts';
import { type SafetyGate, whyGateFails } from '../world/gates/gates.ts';
import { adviceForOtherFrontends } from '../world/node-advice.ts';
import { hasMetadataOfDroppedFe } from '../world/node-data.ts';
import {
  awaitsFirstHeartbeat,
  hasFinishedJoin,
  isContainerRunning,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
  lacksData,
} from '../world/node-state.ts';
import { type Operation, sqlOperationForNode } from '../world/operation.ts';
import { backendsNounOf } from '../world/placement.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { whyMoveKeepsFromRejoining } from './move-data.ts';
import { nodeNeedsVersionChange, turnOf } from './release-turns.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { whyNodeCouldNotStartAgain } from './start-again.ts';
import { awaitNodes } from './start-nodes.ts';
import {
  addBackendOperation,
  asideMetadataOperation,
  composeUpOperation,
  moveDataAndComposeUpOperations,
  nodeStep,
  restartOperation,
  stopIfPresent,
} from './step-builders.ts';
import { peerListDifference } from './without-restart.ts';

export const moveMetadataAsideStep = (node: FeNode, reason: string, gate: SafetyGate): Step =>
  nodeStep(node, 'aside', reason, [...stopIfPresent(node), asideMetadataOperation(node, reason)], [gate]);

/**
 * Moves the metadata of an interrupted join aside, so that the FE joins again. With that metadata, a real FE crashes at
 * every start.
 */
export function moveAsideUnusableMetadataRule(v: ClusterView): PlannerDecision | null {
  const [first] = v.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      node.state.data === 'half-joined' &&
      v.progress.started_nodes[node.key] === undefined,
  );
  if (first === undefined) return null;
  const joins: SafetyGate = { kind: 'intact-majority', node: first.key };
  const why = whyGateFails(joins, v);
  if (why !== null) return lostMajority(v, first, why);

  return runStepsDecisionOrNull('move aside the metadata of an interrupted join', [
    moveMetadataAsideStep(first, 'join was cut off', joins),
  ]);
}

/**
 * Moves aside the metadata of an FE that somebody dropped by hand. With the metadata of its old name, the FE never
 * becomes ready (seen on a real FE).
 */
export function moveAsideDroppedFeMetadataRule(v: ClusterView): PlannerDecision | null {
  const [first] = v.frontends.filter(node => {
    const fe = node.machine?.fe;
    if (!isSelectedAndReachable(node) || !hasFinishedJoin(node)) return false;
    return node.row === null || hasMetadataOfDroppedFe(fe, node.row);
  });
  if (first === undefined) return null;
  const moving = whyMoveKeepsFromRejoining(first, 'join again');
  if (moving !== null) return refuseIfAnyProblems([moving]);
  const doubt = whyNodeCouldNotStartAgain(v, first, 'new');
  if (doubt !== null)
    return refuseWithNodeProblem(
      first,
      'E_CANNOT_START',
      `${first.key} cannot join again. ${doubt.message}`,
      doubt.advice,
    );
  return runStepsDecisionOrNull('move aside the metadata of a dropped FE', [
    moveMetadataAsideStep(first, 'dropped', { kind: 'not-a-member', node: first.key }),
  ]);
}

/**
 * Registers FEs that run but are missing from SHOW FRONTENDS. That happens if an earlier run died between starting and
 * registering an FE, or if the FE's machine does not know root's password.
 */
export function registerFrontendsRule(v: ClusterView): PlannerDecision | null {
  const lost = v.frontends.filter(
    node => isSelectedAndReachable(node) && node.row === null && isContainerRunning(node) && isContainerUpToDate(node),
  );
  const now = allowedToJoinNow(v, lost);
  if (lost.length > 0 && now.length === 0) return awaitJoining(v);
  return runStepsDecisionOrNull(
    now.length === 1 ? 'register an FE' : 'register FEs',
    now.map(node => nodeStep(node, 'register', 'it runs and is not registered', [addFrontend(node)])),
  );
}

const addFrontend = (node: FeNode): Operation =>
  sqlOperationForNode(node, node.service.role === 'observer' ? 'addObserver' : 'addFollower');

/** Whether the cluster may hold data. If so, new FEs join one at a time, and before new BEs start. */
const holdsData = ({ rows }: ClusterView): boolean =>
  rows === null || !rows.has_tablets.known || rows.has_tablets.value || rows.backends.some(row => row.tablet_num > 0);

/** Joins new FEs. If the cluster has no data yet, adds new BEs at the same time, because BEs need only a leader. */
export function addNodesRule(v: ClusterView): PlannerDecision | null {
  const join = joinFrontends(v);
  if (join?.kind !== 'wave' || holdsData(v)) return join;
  const add = addBackendsRule(v);
  return add?.kind === 'wave'
    ? runStepsDecisionOrNull(`${join.title} and ${add.title}`, [...join.steps, ...add.steps])
    : join;
}

/**
 * Returns the registered followers that run but have had no heartbeat yet. Each counts for the majority once it joins.
 */
const joining = (v: ClusterView): readonly FeNode[] =>
  allFrontends(v).filter(
    node =>
      isRunningOrRestarting(node) &&
      node.row?.role === 'FOLLOWER' &&
      awaitsFirstHeartbeat(node) &&
      !hasMetadataOfDroppedFe(node.machine?.fe, node.row),
  );

const awaitJoining = (v: ClusterView): PlannerDecision | null => awaitNodes(v, joining(v));

/**
 * Returns the FEs that may join now: one at a time if the cluster holds data, otherwise all together. StarRocks counts
 * a follower for the majority only once it has joined (BDBHA.addUnstableNode).
 */
const allowedToJoinNow = (v: ClusterView, nodes: readonly FeNode[]): readonly FeNode[] => {
  if (!holdsData(v)) return nodes;
  return joining(v).length === 0 ? nodes.slice(0, 1) : [];
};

function joinFrontends(v: ClusterView): PlannerDecision | null {
  const waiting = v.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      !frontendRoleDiffers(node) &&
      isFrontendWithoutMetadata(node) &&
      turnOf(v, node) !== 'wait' &&
      (node.container === null || isDown(node)),
  );
  const order = [
    ...waiting.filter(node => node.service.role === 'follower'),
    ...waiting.filter(node => node.service.role === 'observer'),
  ];
  // A new follower waits for one that is joining, so that one must get a corrected definition first.
  const first = order.find(node => joining(v).includes(node) && !isContainerUpToDate(node)) ?? order[0];
  if (first === undefined) return null;
  if (first.row !== null) return joinAgain(v, first);
  const fresh = order.filter(node => node.row === null && (node === first || turnOf(v, node) !== 'keep-old'));
  const now = allowedToJoinNow(v, fresh);
  if (now.length === 0) return awaitJoining(v);
  return runStepsDecisionOrNull(
    now.length === 1 ? 'join an FE' : 'join FEs',
    now.map(node => nodeStep(node, 'join', 'it is new', [...startToJoin(v, node), addFrontend(node)])),
  );
}

const startToJoin = (v: ClusterView, node: FeNode): Operation[] => [
  { kind: 'writeState', host: node.host.address, peers: peerFrontendsFor(v, node.host.address) },
  turnOf(v, node) === 'keep-old' ? restartOperation(node) : composeUpOperation(node),
];

function joinAgain(v: ClusterView, node: FeNode): PlannerDecision | null {
  const gate: SafetyGate = { kind: 'intact-majority', node: node.key };
  const why = whyGateFails(gate, v);
  if (why !== null) return lostMajority(v, node, why);
  const reason = 'its metadata is empty: it joins again under its name';
  return runStepsDecisionOrNull('join an FE', [
    nodeStep(node, 'join', reason, [...startToJoin(v, node), addFrontend(node)], [gate]),
  ]);
}

const lostMajority = (v: ClusterView, node: FeNode, why: string): PlannerDecision =>
  refuseWithNodeProblem(
    node,
    'E_MAJORITY_LOST',
    `${node.key} has ${isFrontendWithoutMetadata(node) ? 'lost its metadata' : 'metadata of an interrupted join'} and cannot join again: ${why}.`,
    adviceForOtherFrontends(v, node),
  );

export function addBackendsRule(v: ClusterView): PlannerDecision | null {
  const missing = v.backends.filter(
    node =>
      isSelectedAndReachable(node) &&
      !lacksData(node) &&
      turnOf(v, node) !== 'wait' &&
      (node.row === null || node.container === null),
  );
  return runStepsDecisionOrNull(
    `add ${backendsNounOf(missing)}`,
    missing.map(node => {
      const start = startOf(v, node);
      const action = start.length === 0 ? 'register' : 'add';
      const reason = node.row === null ? 'it is not registered' : 'its container is missing';
      return nodeStep(node, action, reason, [...start, ...(node.row === null ? [addBackendOperation(node)] : [])]);
    }),
  );
}

/**
 * Saves the list of FEs on a BE's machine that has no FE, or gets it later. Otherwise the machine knows only
 * `master_host`, which may be down when the first BE looks for the cluster, or may be this very machine.
 */
function writePeersIfNeeded(v: ClusterView, node: BeNode): Operation[] {
  const { host } = node;
  if (v.frontends.some(fe => fe.host.address === host.address && turnOf(v, fe) !== 'wait')) return [];
  const peers = peerFrontendsFor(v, host.address);
  const { missingPeers, formerPeers } = peerListDifference(v, node, peers);
  return missingPeers.length + formerPeers.length === 0 ? [] : [{ kind: 'writeState', host: host.address, peers }];
}

/**
 * Returns the operations that start the BE. An existing container keeps its release until its turn in the rolling
 * upgrade, when tablet balancing is off.
 */
function startOf(v: ClusterView, node: BeNode): Operation[] {
  if (nodeNeedsVersionChange(v, node) && node.container !== null)
    return isRunningOrRestarting(node) ? [] : [restartOperation(node)];
  const goesOn = isRunningOrRestarting(node) && (isContainerUpToDate(node) || needsDataCopyBeforeRestart(node));
  return goesOn ? [] : [...writePeersIfNeeded(v, node), ...moveDataAndComposeUpOperations(node)];
}
