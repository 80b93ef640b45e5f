import {
  type ClusterNode,
  type ClusterView,
  isContainerRunning,
  isNodeUp,
  isSelectedAndReachable,
  needsNewDefinition,
} from '../world/situation.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { describeMemoryChange, nodeStep, observedContainerRef, waveOrNull } from './rule.ts';

/** Whether the node's new memory share is still used by a draining BE on the same machine. */
export const waitsForDrainedMemory = (v: ClusterView, node: ClusterNode): boolean =>
  v.world.memory_changes?.[node.key] !== undefined &&
  isNodeUp(node, v.memory) &&
  v.leavingBackends.some(
    one => one.host.address === node.host.address && isSelectedAndReachable(one) && isContainerRunning(one),
  );

/** Changes the memory limits of running containers that need nothing else. */
export function applyMemoryLimits(v: ClusterView): PlannerDecision | null {
  const steps = [...v.frontends, ...v.backends].flatMap((node): Step[] => {
    const change = v.world.memory_changes?.[node.key];
    if (
      change === undefined ||
      !needsNewDefinition(node) ||
      !isContainerRunning(node) ||
      waitsForDrainedMemory(v, node)
    )
      return [];
    // `docker update` cannot take a limit away.
    if (change.after === 0) return [];
    const { digest } = node.service;
    if (node.container?.digest !== change.from || node.container?.declines === digest) return [];
    return [
      nodeStep(node, 'set', describeMemoryChange(change), [
        { kind: 'limitMemory', ...observedContainerRef(node), digest, bytes: change.after },
      ]),
    ];
  });
  return waveOrNull('change memory limits without a restart', steps);
}
