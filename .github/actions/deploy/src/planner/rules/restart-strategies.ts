import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  isReplacedAtStart,
} from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/data-moves.ts';
import type { SafetyGate } from '../world/gates/gates.ts';
import { staleFilesOf } from '../world/hand-edits.ts';
import { whyNodeDoesNotCount } from '../world/health/cluster-health.ts';
import type { Operation } from '../world/operation.ts';
import { handEditsOfNode } from '../world/setting-drift.ts';
import { REQUESTED_REASON, type Step } from '../world/step.ts';
import { describeDataMoves, describeNodeChange } from './restart-reasons.ts';
import {
  composeUpOperation,
  moveDataAndComposeUpOperations,
  nodeStep,
  pullImageOperation,
  restartOperation,
  uploadFilesOperation,
} from './step-builders.ts';

/** Returns the action, reason and operations with which a rolling restart restarts one node. */
export type RestartStrategy = (node: ClusterNode) => Pick<Step, 'action' | 'reason' | 'operations'>;

export const restartWithNewContainerDefinition =
  (v: ClusterView): RestartStrategy =>
  node => {
    const moves = pendingDataMoves(node.service, node.machine);
    const about =
      moves.length === 0
        ? ({ action: 'restart', reason: describeNodeChange(v, node) } as const)
        : ({ action: 'move', reason: describeDataMoves(moves) } as const);
    return { ...about, operations: moveDataAndComposeUpOperations(node) };
  };

/** Starts the node anew with the definition that it has. That ends the life of an adopted container. */
export const startAgainOperations = (v: ClusterView, node: ClusterNode): Operation[] =>
  isReplacedAtStart(v, node)
    ? [uploadFilesOperation(node.host), pullImageOperation(node.host, node.service.image), composeUpOperation(node)]
    : [restartOperation(node)];

export const restartWithSameDefinition =
  (v: ClusterView): RestartStrategy =>
  node =>
    restartWithoutHandEdits(v, node) ?? {
      action: 'restart',
      reason: isReplacedAtStart(v, node) ? 'to replace its adopted container' : REQUESTED_REASON,
      operations: startAgainOperations(v, node),
    };

/** Returns null if the node runs with no hand edit, or if the declared files are not those of its container. */
function restartWithoutHandEdits(v: ClusterView, node: ClusterNode): ReturnType<RestartStrategy> | null {
  const names = handEditsOfNode(v.world, node.key).map(({ name }) => name);
  if (names.length === 0 || !isContainerUpToDate(node)) return null;
  const { host } = node;
  const only_paths = staleFilesOf(node);
  const refresh: Operation = { kind: 'refresh', host: host.address, digest: host.digest, only_paths };
  return {
    action: 'restart',
    reason: `to undo the hand edit of ${abbreviateList(names, 3)}`,
    operations: [...(only_paths.length === 0 ? [] : [uploadFilesOperation(host), refresh]), restartOperation(node)],
  };
}

export const restartStep = (
  node: ClusterNode,
  roll: RestartStrategy,
  gates: readonly SafetyGate[],
  outage: string | null,
): Step => {
  const { action, reason, operations } = roll(node);
  return { ...nodeStep(node, action, reason, operations, gates), outage };
};

/** FEs stop in the order of this number: observers, followers that do not count anyway, the others, and the leader. */
export function frontendStopOrder(v: ClusterView, node: FeNode): number {
  if (node.row?.role === 'OBSERVER') return 0;
  return node.host.address === v.rows?.leader ? 3 : whyNodeDoesNotCount(v, node) === null ? 2 : 1;
}
