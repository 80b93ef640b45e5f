import { expect, it } from 'vitest';
import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { NO_TABLET_TROUBLES } from '#deploy/remote/starrocks/tablets/read-tablet-troubles.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { addFactsOfWorkLeft } from '#deploy/run/plan/planner-facts.ts';
import { cluster, deployed, withDisksLost } from '../../planner/plan/worlds.ts';
import { runOptions } from '../run-options.ts';

const three = cluster([{}, {}, {}]);

/** Returns the errors at the end of a deploy after which a table is unreadable. */
async function errorsAfterDeploy(desired: ClusterJson) {
  const troubles = knownValue({ ...NO_TABLET_TROUBLES, unreadable: { 'shop.orders': 2 } });
  const replicas = {
    withDrains: async (rows: unknown) => rows,
    health: async () => ({ tablet_health: { totals: NOT_READ, troubles } }),
  };
  const machines = { liveCluster: { replicas } } as unknown as ClusterMachines;
  const world = deployed(desired);
  const after = await addFactsOfWorkLeft(runOptions(desired), machines, {
    before: world,
    after: world,
  });
  return verifyCluster(desired, world, after, new Set()).filter(
    ({ severity }) => severity === 'error',
  );
}

it('a deploy with `disks_lost` ends with the tables that must be restored', async () => {
  expect(await errorsAfterDeploy(withDisksLost(three, '10.0.0.2'))).toMatchObject([
    {
      found: '2 tablets have no readable replica, in shop.orders.',
      hint: expect.stringContaining('restore'),
    },
  ]);
});

it('an ordinary deploy does not count the tablets at its end, which would lock each database', async () => {
  expect(await errorsAfterDeploy(three)).toEqual([]);
});
