import {
  type ClusterNode,
  type ClusterView,
  frontendRoleDiffers,
  isContainerUpToDate,
  isSelectedAndReachable,
  whyAdoptedContainerMustGo,
} from '../world/cluster-view.ts';
import { foldersMovedByHand, needsDataCopyBeforeRestart } from '../world/data-moves.ts';
import {
  awaitsFirstHeartbeat,
  describeContainer,
  isContainerRunning,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
  isServing,
  lacksData,
} from '../world/node-state.ts';
import { backendsNounOf } from '../world/placement.ts';
import type { PlannerDecision, Step, TimeoutKey } from '../world/step.ts';
import { nodesOfOtherRelease, turnOf } from './release-turns.ts';
import { restartStep } from './restart-strategies.ts';
import type { Rule } from './rule.ts';
import { runStepsDecisionOrNull } from './rule.ts';
import { moveDataAndComposeUpOperations, nodeStep, restartOperation } from './step-builders.ts';
import { restartWithDeclaredVersion } from './upgrade.ts';
import { waitUntil } from './wait-limit.ts';

/**
 * Whether starting the node can help: it is down, it is not joining, and Docker is not already restarting it with its
 * declared definition.
 */
export const canBeStarted = (node: ClusterNode): boolean =>
  isSelectedAndReachable(node) &&
  isDown(node) &&
  node.state.data !== 'joining' &&
  (!isRunningOrRestarting(node) || !isContainerUpToDate(node));

/** Starts those of the nodes that a start can help, each with the step that `stepOf` returns. */
function startNodes(
  v: ClusterView,
  noun: string,
  nodes: readonly ClusterNode[],
  stepOf = startStep,
): PlannerDecision | null {
  const steps = nodes.filter(canBeStarted).flatMap(node => stepOf(v, node));
  return runStepsDecisionOrNull(`start ${noun === 'BEs' ? backendsNounOf(steps) : noun} that are down`, steps);
}

export function startFrontendsThatAreDownRule(v: ClusterView): PlannerDecision | null {
  const members = v.frontends.filter(node => !isFrontendWithoutMetadata(node) && !frontendRoleDiffers(node));
  return startNodes(v, 'FEs', members);
}

/** Returns the step that starts a node that is down; [] if the node must wait, or if the rolling restart starts it. */
function startStep(v: ClusterView, node: ClusterNode): Step[] {
  // Start the BE on its old data folders: with the new ones, it would stay down until all its data is copied.
  if (needsDataCopyBeforeRestart(node)) return startWithOldContainerDefinition(v, node);
  switch (turnOf(v, node)) {
    case 'declared':
      return [nodeStep(node, 'start', describeWhyNodeStarts(node), moveDataAndComposeUpOperations(node))];
    case 'keep-old':
      return startWithOldContainerDefinition(v, node);
    case 'change':
    case 'rejoin':
      return node.container === null ? [restartStep(node, restartWithDeclaredVersion(v), [], null)] : [];
    case 'wait':
      return [];
  }
}

export const startWithOldContainerDefinition = (v: ClusterView, node: ClusterNode): Step[] =>
  isRunningOrRestarting(node) || v.progress.started_nodes[node.key] !== undefined
    ? []
    : [nodeStep(node, 'start', describeWhyNodeStarts(node), [restartOperation(node)])];

export function describeWhyNodeStarts(node: ClusterNode): string {
  const brought = foldersMovedByHand(node);
  if (brought.length > 0) return `its data is in ${brought.join(' and ')} already`;
  return isRunningOrRestarting(node)
    ? (whyAdoptedContainerMustGo(node) ?? 'it does not answer, and its files differ')
    : describeContainer(node);
}

/** Whether the node has its row, its container and its data, so that it need not be added or join. */
const isIntactMember = (node: ClusterNode): boolean =>
  node.row !== null && node.container !== null && !lacksData(node) && !isFrontendWithoutMetadata(node);

export const startBackendsThatAreDownRule: Rule = v => startNodes(v, 'BEs', v.backends.filter(isIntactMember));

/** Starts the members that a release change would have started in their turn, if that change cannot go on. */
export function startNodesOfOtherReleaseRule(v: ClusterView): PlannerDecision | null {
  const members = nodesOfOtherRelease(v, [...v.frontends, ...v.backends]).filter(isIntactMember);
  return startNodes(v, 'nodes', members, startWithOldContainerDefinition);
}

/**
 * Waits until these FEs or BEs serve, by default with the timeout for the kind of the first one; null without nodes.
 */
export function awaitNodes(v: ClusterView, nodes: readonly ClusterNode[], key?: TimeoutKey): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;
  return waitUntil(
    v,
    key ?? `${first.service.kind}_ready`,
    `the leader shows ${nodes.map(node => node.key).join(', ')} alive`,
    nodes,
  );
}

export const awaitFrontendsRule = (v: ClusterView): PlannerDecision | null => awaitStartingNodes(v, v.frontends);

export const awaitBackendsRule = (v: ClusterView): PlannerDecision | null => awaitStartingNodes(v, v.backends);

const awaitStartingNodes = (v: ClusterView, nodes: readonly ClusterNode[]): PlannerDecision | null =>
  awaitNodes(
    v,
    nodes.filter(
      node => !isServing(node) && node.isSelectedForRun && isRunningOrRestarting(node) && onlyNeedsTime(v, node),
    ),
  );

/** Whether the node needs no further step to come up: it is up to date, is joining, or was started by this run. */
const onlyNeedsTime = (v: ClusterView, node: ClusterNode): boolean =>
  isContainerUpToDate(node) || node.state.data === 'joining' || v.progress.started_nodes[node.key] !== undefined;

/** Waits for the declared members that do not serve yet, and for which `isComing` holds. */
function awaitMembers(v: ClusterView, isComing: (node: ClusterNode) => boolean): PlannerDecision | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node => node.row !== null && !isServing(node) && isComing(node),
  );
  return awaitNodes(v, coming);
}

/** Waits for every node that this run started, even if its definition is not the current one. */
export const awaitStartedNodesRule: Rule = v =>
  awaitMembers(v, node => v.progress.started_nodes[node.key] !== undefined && isRunningOrRestarting(node));

/** Waits for all nodes of a machine that has rebooted, also for those that this run did not start. */
export const awaitRebootedNodesRule: Rule = v =>
  awaitMembers(v, node => node.isSelectedForRun && node.machine?.reboot_phase === 'back');

/** Waits for nodes that were just added, by this run or an earlier one: their rows have no heartbeat yet. */
export function awaitFirstHeartbeatsRule(v: ClusterView): PlannerDecision | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node => isSelectedAndReachable(node) && isContainerRunning(node) && awaitsFirstHeartbeat(node),
  );
  return awaitNodes(v, coming, 'fe_ready');
}
