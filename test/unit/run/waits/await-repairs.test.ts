import { expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { countTabletsIn } from '#deploy/planner/world/replicas/replica-map.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { waitForTabletRepairs } from '#deploy/run/waits/tablet-waits.ts';
import {
  cluster,
  deployed,
  everything,
  meets,
  stopped,
  withUnhealthy,
} from '../../planner/plan/worlds.ts';

const three = (fe_conf: string, be_conf: string) =>
  cluster([{}, {}, {}].map(() => ({ fe_conf, be_conf })));

/** Waits before this change, while the cluster shows these numbers of unhealthy tablets; the last one stays. */
async function waits(
  desired: ReturnType<typeof three>,
  counts: readonly number[],
  trouble = (world: World) => world,
) {
  const world = trouble(meets(desired, deployed(three('', ''))));
  const steps = makePlan(desired, world, everything).waves.flatMap(wave => wave.steps);
  const start = withUnhealthy(world, counts[0] ?? 0);
  const told: (string | null)[] = [];
  let looks = 0;
  const after = await waitForTabletRepairs(
    buildView({ desired, world: start, request: everything, progress: initialRunProgress(start) }),
    {
      steps,
      noRepairLimitMs: 100,
      pollMs: 5,
      signal: new AbortController().signal,
      observe: async before =>
        withUnhealthy(before, counts[Math.min(++looks, counts.length - 1)] ?? 0),
      onProgress: ({ activity }) => void told.push(activity),
    },
  );
  return { told, left: after.replicas.known && countTabletsIn(after.replicas.value.unhealthy) };
}

const doing = (tablets: string) => `waiting while StarRocks repairs ${tablets}`;

it('a run waits until StarRocks has repaired all unhealthy tablets before it restarts BEs', async () => {
  expect(await waits(three('', 'x'), [7, 7, 1, 0])).toEqual({
    told: [doing('7 tablets'), doing('7 tablets'), doing('1 tablet')],
    left: 0,
  });
});

it('a run stops waiting and continues when StarRocks repairs no more of the unhealthy tablets', async () => {
  const { told, left } = await waits(three('', 'x'), [7, 2]);
  expect([told[0], told.at(-1), left]).toEqual([doing('7 tablets'), doing('2 tablets'), 2]);
});

it('a run does not wait forever when the number of unhealthy tablets goes up and down', async () => {
  const counts = Array.from({ length: 1000 }, (_, index) => (index % 2 === 0 ? 7 : 3));
  expect((await waits(three('', 'x'), counts)).told.length).toBeLessThan(100);
});

it('a run does not wait for tablet repairs while a BE is dead, or if the run stops no BE', async () => {
  const dead = (world: World) => stopped(world, '10.0.0.3', 'starrocks-be');
  expect(await waits(three('', 'x'), [7], dead)).toEqual({ told: [], left: 7 });
  expect(await waits(three('x', ''), [7])).toEqual({ told: [], left: 7 });
});
