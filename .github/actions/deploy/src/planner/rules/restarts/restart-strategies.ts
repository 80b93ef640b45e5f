import { abbreviateList } from '#compiler/base/message-text.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isConfinedAtRestart,
  isContainerUpToDate,
  isReplacedAtStart,
} from '../../world/cluster-view.ts';
import { pendingDataMoves } from '../../world/disks/data-moves.ts';
import type { SafetyGate } from '../../world/gates/gates.ts';
import { whyNodeDoesNotCount } from '../../world/health/frontend-failures.ts';
import type { Operation } from '../../world/operation.ts';
import { staleFilesOf } from '../../world/settings/hand-edits.ts';
import { handEditsOfNode } from '../../world/settings/setting-drift.ts';
import { REQUESTED_REASON, type Step } from '../../world/step.ts';
import {
  composeUpOperation,
  moveDataAndComposeUpOperations,
  nodeStep,
  pullImageOperation,
  restartOperation,
  uploadFilesOperation,
} from '../step-builders.ts';
import { describeDataMoves, describeNodeChange } from './restart-reasons.ts';

/** Returns the action, reason and operations with which a rolling restart restarts one node. */
export type RestartStrategy = (node: ClusterNode) => Pick<Step, 'action' | 'reason' | 'operations'>;

export const restartWithNewContainerDefinition =
  (view: ClusterView): RestartStrategy =>
  node => {
    const moves = pendingDataMoves(node.service, node.machine);
    const operations = moveDataAndComposeUpOperations(node);

    if (moves.length > 0) return { action: 'move', reason: describeDataMoves(moves), operations };
    return { action: 'restart', reason: describeNodeChange(view, node), operations };
  };

/** Starts the node anew with the definition that it has. That ends the life of an adopted container. */
export const startAgainOperations = (view: ClusterView, node: ClusterNode): Operation[] =>
  isReplacedAtStart(view, node) ? newContainerOperations(node) : [restartOperation(node)];

const newContainerOperations = (node: ClusterNode): Operation[] => [
  uploadFilesOperation(node.host),
  pullImageOperation(node.host, node.service.image),
  composeUpOperation(node),
];

export const restartWithSameDefinition =
  (view: ClusterView): RestartStrategy =>
  node => {
    const restart = restartWithoutHandEdits(view, node) ?? {
      action: 'restart',
      reason: isReplacedAtStart(view, node) ? 'to replace its adopted container' : REQUESTED_REASON,
      operations: startAgainOperations(view, node),
    };
    return isConfinedAtRestart(view, node)
      ? { ...restart, operations: newContainerOperations(node) }
      : restart;
  };

/** Returns null if the node runs with no hand edit, or if the declared files are not those of its container. */
function restartWithoutHandEdits(
  view: ClusterView,
  node: ClusterNode,
): ReturnType<RestartStrategy> | null {
  const editedSettings = handEditsOfNode(view.world, node.key).map(({ name }) => name);
  if (editedSettings.length === 0 || !isContainerUpToDate(node)) return null;

  const { host } = node;
  const stalePaths = staleFilesOf(node);
  const refresh: Operation = {
    kind: 'refresh',
    host: host.address,
    digest: host.digest,
    only_paths: stalePaths,
  };
  const restoreFiles = stalePaths.length === 0 ? [] : [uploadFilesOperation(host), refresh];

  return {
    action: 'restart',
    reason: `to undo the hand edit of ${abbreviateList(editedSettings, 3)}`,
    operations: [...restoreFiles, restartOperation(node)],
  };
}

export const restartStep = (
  node: ClusterNode,
  strategy: RestartStrategy,
  gates: readonly SafetyGate[],
  outage: string | null,
): Step => {
  const { action, reason, operations } = strategy(node);
  return { ...nodeStep(node, action, reason, operations, gates), outage };
};

/** FEs stop in the order of this number: observers, followers that do not count anyway, the others, and the leader. */
export function frontendStopOrder(view: ClusterView, node: FeNode): number {
  if (node.row?.role === 'OBSERVER') return 0;
  if (node.host.address === view.rows?.leader) return 3;

  const countsForQuorum = whyNodeDoesNotCount(view, node) === null;
  return countsForQuorum ? 2 : 1;
}
