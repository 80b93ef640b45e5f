import {
  allBackends,
  allFrontends,
  type ClusterNode,
  type ClusterView,
} from '../../planner/world/cluster-view.ts';
import { isDown } from '../../planner/world/nodes/node-state.ts';
import { changesLeader, type Operation } from '../../planner/world/operation.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';

/**
 * - `first`: the step has stopped no node yet, so the cluster must be as the gates saw it.
 * - `after its FE`: the step has stopped the FE of the machine, which may take a minute, and now stops a BE.
 */
export type StopInStep = 'first' | 'after its FE';

/**
 * Returns the operations of the step before which it can still turn back, by their index. It cannot once it has stopped a BE,
 * or another step may have stopped an FE: jobs and nodes may then be waiting for exactly that node.
 */
export function stopsToConfirm(
  step: Step,
  wave: readonly Step[],
  view: ClusterView,
): ReadonlyMap<number, StopInStep> {
  const leader = view.rows?.leader ?? null;
  const stopsOneOf = (nodes: readonly ClusterNode[]) => {
    const keys = new Set(nodes.flatMap(node => (isDown(node) ? [] : node.key)));
    return (operation: Operation) => !stoppedNodes([operation]).isDisjointFrom(keys);
  };
  const stopsFrontend = stopsOneOf(allFrontends(view));
  const stopsBackend = stopsOneOf(allBackends(view));

  const mayStopFrontendBefore = (other: Step, index: number): boolean =>
    other !== step &&
    !(other.waitsForEarlierSteps === true && index > wave.indexOf(step)) &&
    other.operations.some(stopsFrontend);
  if (leader === null || wave.some(mayStopFrontendBefore)) return new Map();

  const first = step.operations.findIndex(
    operation =>
      stopsFrontend(operation) || stopsBackend(operation) || changesLeader(operation, leader),
  );
  const firstBackend = step.operations.findIndex(stopsBackend);

  const stops = new Map<number, StopInStep>();
  if (first !== -1) stops.set(first, 'first');
  if (firstBackend > first) stops.set(firstBackend, 'after its FE');
  return stops;
}
