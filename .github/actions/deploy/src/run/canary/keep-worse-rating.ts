import { nullOnDeployError } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { runningCanary, withEarlierRating } from '../../planner/world/canary/canary.ts';
import { readOnlyView } from '../../planner/world/cluster-view.ts';
import { worldAfterOperation } from '../../planner/world/operation.ts';
import type { World } from '../../planner/world/world.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';
import { compareRunningCanary } from './read-canary.ts';

/**
 * Saves the rating "worse" on the FEs' machines before a run works on the canary. A start resets its counters and
 * Docker's count of its crashes, and its promotion would then wait for nobody. A failure to save blocks no repair.
 * @param worlds only the observation `before` the locks has the crashes
 * @returns `world`, with the new record
 */
export async function keepWorseRating(
  { desired: { cluster } }: Pick<RunOptions, 'desired'>,
  machines: Pick<ClusterMachines, 'connections' | 'liveCluster' | 'lockedHosts' | 'run' | 'notes'>,
  { before, world }: { readonly before: World; readonly world: World },
  { waves }: Pick<Plan, 'waves'>,
): Promise<World> {
  const view = readOnlyView(cluster, world);
  const canary = runningCanary(view);
  if (canary === null || withEarlierRating(view, canary).was_worse !== undefined) return world;

  const keepsRelease = [cluster.version, cluster.canary?.version].includes(canary.version);
  const worksOnCanary = waves
    .flatMap(({ steps }) => steps)
    .some(({ host, service }) => canary.hosts.includes(host ?? '') && service !== 'starrocks-fe');
  if (!keepsRelease || !worksOnCanary) return world;

  const { verdict, reasons } =
    before.canary_comparison ??
    (await compareRunningCanary(readOnlyView(cluster, before), canary, machines));
  if (verdict !== 'worse') return world;

  const writes = view.frontends
    .filter(({ host }) => machines.lockedHosts.has(host.address))
    .map(async ({ host, machine }) => {
      // The record may name machines that a start of the canary has yet to reach.
      const saved = machine?.fe.state.canary;
      const record = {
        ...(saved?.version === canary.version ? saved : canary),
        was_worse: reasons,
      };
      const operation = {
        kind: 'writeRecord',
        name: 'canary',
        host: host.address,
        value: record,
      } as const;
      return (await nullOnDeployError(machines.run(operation, 'more'))) === null ? [] : [operation];
    });

  const written = (await Promise.all(writes)).flat();
  if (written.length === 0)
    machines.notes.push(
      `No machine could save that the canary ${canary.version} was worse, so that will not hold its promotion.`,
    );
  return written.reduce(
    (soFar, operation) => worldAfterOperation(operation, cluster, soFar),
    world,
  );
}
