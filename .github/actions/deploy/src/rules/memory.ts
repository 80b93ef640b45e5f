import { type Node, reachable, running, stale, up, type View } from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import { limitText, seen, step, wave } from './rule.ts';

/** Whether the node's new memory share is still used by a draining BE on the same machine. */
export const awaitsMemory = (v: View, node: Node): boolean =>
  v.world.memory_changes?.[node.key] !== undefined &&
  up(node, v.memory) &&
  v.leavingBackends.some(one => one.host.address === node.host.address && reachable(one) && running(one));

/** Changes the memory limits of running containers that need nothing else. */
export function limitMemory(v: View): Next | null {
  const steps = [...v.frontends, ...v.backends].flatMap((node): Step[] => {
    const change = v.world.memory_changes?.[node.key];
    if (change === undefined || !stale(node) || !running(node) || awaitsMemory(v, node)) return [];
    // `docker update` cannot take a limit away.
    if (change.after === 0) return [];
    const { digest } = node.service;
    if (node.container?.digest !== change.from || node.container?.declines === digest) return [];
    return [
      step(node, 'set', limitText(change), [{ kind: 'limitMemory', ...seen(node), digest, bytes: change.after }]),
    ];
  });
  return wave('change memory limits without a restart', steps);
}
