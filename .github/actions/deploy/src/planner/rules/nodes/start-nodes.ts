import {
  type ClusterNode,
  type ClusterView,
  frontendRoleDiffers,
  isContainerUpToDate,
  isSelectedAndReachable,
  whyAdoptedContainerMustGo,
} from '../../world/cluster-view.ts';
import { foldersMovedByHand, needsDataCopyBeforeRestart } from '../../world/disks/data-moves.ts';
import {
  awaitsFirstHeartbeat,
  describeContainer,
  isContainerRunning,
  isCrashLooping,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
  isServing,
  lacksData,
} from '../../world/nodes/node-state.ts';
import { backendsNounOf } from '../../world/nodes/placement.ts';
import { stopsSkippingEntries } from '../../world/settings/journal-skipping.ts';
import type { PlannerDecision, Step, TimeoutKey } from '../../world/step.ts';
import { getsOtherReleaseIfCrashing } from '../releases/patch-without-leader.ts';
import { nodesOfOtherRelease, turnOf } from '../releases/release-turns.ts';
import { restartWithDeclaredVersion } from '../releases/upgrade.ts';
import { restartStep } from '../restarts/restart-strategies.ts';
import type { Rule } from '../rule.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { moveDataAndComposeUpOperations, nodeStep, restartOperation } from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';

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
  view: ClusterView,
  noun: string,
  nodes: readonly ClusterNode[],
  stepOf = startStep,
): PlannerDecision | null {
  const steps = nodes.filter(canBeStarted).flatMap(node => stepOf(view, node));

  const nounInTitle = noun === 'BEs' ? backendsNounOf(steps) : noun;
  return runStepsDecisionOrNull(`start ${nounInTitle} that are down`, steps);
}

export function startFrontendsThatAreDownRule(view: ClusterView): PlannerDecision | null {
  const members = view.frontends.filter(
    node => !isFrontendWithoutMetadata(node) && !frontendRoleDiffers(node),
  );
  return startNodes(view, 'FEs', members);
}

/** Returns the step that starts a node that is down; [] if the node must wait, or if the rolling restart starts it. */
function startStep(view: ClusterView, node: ClusterNode): Step[] {
  // Start the BE on its old data folders: with the new ones, it would stay down until all its data is copied.
  if (needsDataCopyBeforeRestart(node)) return startWithOldContainerDefinition(view, node);
  if (stopsSkippingEntries(view, node)) return startWithOldContainerDefinition(view, node);

  switch (turnOf(view, node)) {
    case 'declared':
      return [
        nodeStep(node, 'start', describeWhyNodeStarts(node), moveDataAndComposeUpOperations(node)),
      ];
    case 'keep-old':
      return startWithOldContainerDefinition(view, node);
    case 'change':
    case 'rejoin':
      return node.container === null
        ? [restartStep(node, restartWithDeclaredVersion(view), [], null)]
        : [];
    case 'wait':
      return [];
  }
}

const wasStartedByThisRun = ({ progress }: ClusterView, node: ClusterNode): boolean =>
  progress.started_nodes[node.key] !== undefined;

export function startWithOldContainerDefinition(view: ClusterView, node: ClusterNode): Step[] {
  if (node.container === null || isRunningOrRestarting(node) || wasStartedByThisRun(view, node))
    return [];

  return [nodeStep(node, 'start', describeWhyNodeStarts(node), [restartOperation(node)])];
}

export function describeWhyNodeStarts(node: ClusterNode): string {
  const movedFolders = foldersMovedByHand(node);
  if (movedFolders.length > 0) return `its data is in ${movedFolders.join(' and ')} already`;

  if (!isRunningOrRestarting(node)) return describeContainer(node);
  return whyAdoptedContainerMustGo(node) ?? 'it does not answer, and its files differ';
}

/** Whether the node has its row, its container and its data, so that it need not be added or join. */
const isIntactMember = (node: ClusterNode): boolean =>
  node.row !== null &&
  node.container !== null &&
  !lacksData(node) &&
  !isFrontendWithoutMetadata(node);

export const startBackendsThatAreDownRule: Rule = view =>
  startNodes(view, 'BEs', view.backends.filter(isIntactMember));

/** Starts the members that a release change would have started in their turn, if that change cannot go on. */
export function startNodesOfOtherReleaseRule(view: ClusterView): PlannerDecision | null {
  const members = nodesOfOtherRelease(view, [...view.frontends, ...view.backends]).filter(
    isIntactMember,
  );
  return startNodes(view, 'nodes', members, startWithOldContainerDefinition);
}

/**
 * Waits until these FEs or BEs serve, by default with the timeout for the kind of the first one; null without nodes.
 */
export function awaitNodes(
  view: ClusterView,
  nodes: readonly ClusterNode[],
  timeoutKey?: TimeoutKey,
): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;

  const reason = `the leader shows ${nodes.map(node => node.key).join(', ')} alive`;
  return waitUntil(view, timeoutKey ?? `${first.service.kind}_ready`, reason, nodes);
}

export const awaitFrontendsRule = (view: ClusterView): PlannerDecision | null =>
  awaitStartingNodes(view, view.frontends);

export const awaitBackendsRule = (view: ClusterView): PlannerDecision | null =>
  awaitStartingNodes(view, view.backends);

function awaitStartingNodes(
  view: ClusterView,
  nodes: readonly ClusterNode[],
): PlannerDecision | null {
  const startingNodes = nodes.filter(
    node =>
      !isServing(node) &&
      node.isSelectedForRun &&
      isRunningOrRestarting(node) &&
      onlyNeedsTime(view, node),
  );
  return awaitNodes(view, startingNodes);
}

/**
 * Whether the node needs no further step to come up: it is up to date, is joining, or was started by this run. An FE
 * that crashes with its old release needs the new one.
 */
function onlyNeedsTime(view: ClusterView, node: ClusterNode): boolean {
  if (isCrashLooping(node) && getsOtherReleaseIfCrashing(view, node)) return false;

  return (
    isContainerUpToDate(node) || node.state.data === 'joining' || wasStartedByThisRun(view, node)
  );
}

/** Waits for the declared members that do not serve yet, and for which `isAwaited` holds. */
function awaitMembers(
  view: ClusterView,
  isAwaited: (node: ClusterNode) => boolean,
): PlannerDecision | null {
  const awaitedNodes = [...view.frontends, ...view.backends].filter(
    node => node.row !== null && !isServing(node) && isAwaited(node),
  );
  return awaitNodes(view, awaitedNodes);
}

/** Waits for every node that this run started, even if its definition is not the current one. */
export const awaitStartedNodesRule: Rule = view =>
  awaitMembers(view, node => wasStartedByThisRun(view, node) && isRunningOrRestarting(node));

/** Waits for all nodes of a machine that has rebooted, also for those that this run did not start. */
export const awaitRebootedNodesRule: Rule = view =>
  awaitMembers(view, node => node.isSelectedForRun && node.machine?.reboot_phase === 'back');

/** Waits for nodes that were just added, by this run or an earlier one: their rows have no heartbeat yet. */
export function awaitFirstHeartbeatsRule(view: ClusterView): PlannerDecision | null {
  const awaitedNodes = [...view.frontends, ...view.backends].filter(
    node => isSelectedAndReachable(node) && isContainerRunning(node) && awaitsFirstHeartbeat(node),
  );
  return awaitNodes(view, awaitedNodes, 'fe_ready');
}
