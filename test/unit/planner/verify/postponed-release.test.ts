import { expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { demoteExpectedDeviationsToWarnings } from '#deploy/planner/verify/deviation.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { becomes, cluster, everything, tableWith, withTables } from '../plan/worlds.ts';

it('a postponed upgrade is not told to deploy again, and an undeployed one is', () => {
  const desired = cluster([{}, {}, {}], { version: '4.1.8' });
  const world = becomes(desired, cluster([{}, {}, {}], { version: '4.1.7' }));
  const deviations = verifyCluster(desired, null, world, new Set());
  const kindsBeside = (changes: readonly { host: string | null }[]) =>
    demoteExpectedDeviationsToWarnings(deviations, changes).map(({ kind }) => kind);

  const { postponed } = makePlan(
    desired,
    withTables(world, tableWith('shop.notes', 1)),
    everything,
  );
  const steps = makePlan(desired, world, everything).waves.flatMap(wave => wave.steps);

  expect(kindsBeside(postponed)).not.toContain('wrong-version');
  expect(kindsBeside(steps)).toContain('wrong-version');
});
