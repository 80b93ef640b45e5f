import { setTimeout as sleep } from 'node:timers/promises';
import { plural } from '#compiler/diagnostics/counted.ts';
import { countTabletTargets } from '../world/after-heartbeats.ts';
import { buildView, type ClusterView, initialRunMemory, isComputeNode } from '../world/situation.ts';
import { type Step, stoppedNodes } from '../world/step.ts';
import type { World } from '../world/world.ts';
import type { RunPolicy } from './contract.ts';

interface RepairWaitOptions extends Pick<RunPolicy, 'onProgress' | 'signal' | 'tablets'> {
  readonly steps: readonly Step[];
  readonly observe: (before: World) => Promise<World>;
  /** If StarRocks repairs no tablet for this long, the remaining ones count as permanently unhealthy. */
  readonly patienceMs?: number;
  readonly pollMs?: number;
}

/**
 * If the run will stop BEs, waits while StarRocks repairs tablets. Another run may have just restarted a BE, and this
 * run would otherwise treat the tablets that still lack a replica as permanently unhealthy.
 * @returns the world after the wait
 */
export async function waitForTabletRepairs(v: ClusterView, options: RepairWaitOptions): Promise<World> {
  const { steps, observe, onProgress, signal, tablets, patienceMs = 60_000, pollMs = 2000 } = options;
  const stops = stoppedNodes(steps.flatMap(step => step.operations));
  if (!v.backends.some(node => stops.has(node.key) && !isComputeNode(node))) return v.world;
  let { world } = v;
  let left = repairable(v);
  // Loads make tablets unhealthy for a moment, so the number goes up and down.
  let fewest = left;
  for (let since = performance.now(); left > 0 && performance.now() - since < patienceMs && !signal.aborted; ) {
    const lag = (await tablets?.describe(v)) ?? '';
    onProgress({
      host: null,
      service: null,
      doing: `waiting while StarRocks repairs ${plural(left, 'tablet')}${lag && `: ${lag}`}`,
    });
    await sleep(pollMs);
    world = await observe(world);
    left = repairable(buildView({ ...v, world, memory: initialRunMemory(world) }));
    if (left < fewest) since = performance.now();
    fewest = Math.min(fewest, left);
  }
  return world;
}

/** Number of unhealthy tablets that StarRocks can repair now. */
function repairable({ desired, memory, rows, frontends }: ClusterView): number {
  // Repair is off during a release change, and the number from before the change is saved on the FE machines.
  const isHeld = frontends.some(node => node.machine?.fe.state.unhealthy !== undefined);
  const isShort =
    countTabletTargets(rows?.backends ?? []) < desired.default_replication_num || (memory.dead_before?.size ?? 0) > 0;
  return isHeld || isShort ? 0 : (memory.unhealthy_before ?? 0);
}
