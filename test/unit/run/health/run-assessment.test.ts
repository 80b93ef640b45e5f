import { expect, it } from 'vitest';
import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { NO_TABLET_TROUBLES } from '#deploy/remote/starrocks/tablets/read-tablet-troubles.ts';
import { readReplicasForAssessment } from '#deploy/run/health/run-assessment.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { newRunState } from '#deploy/run/run-state.ts';
import {
  cluster,
  deployed,
  tabletOn,
  tableWith,
  withTables,
  withTablets,
} from '../../planner/plan/worlds.ts';
import { runOptions } from '../run-options.ts';

const desired = cluster([{}, {}, {}]);
const unread: World = { ...deployed(desired), replicas: NOT_READ, table_replication: NOT_READ };

/** Returns the outcome of a deploy without a step, and what it has read at its end. */
async function idleDeploy(unhealthy: number): Promise<{ outcome: string; readings: string[] }> {
  const readings: string[] = [];
  const answering = (name: string, answer: unknown) => async () => {
    readings.push(name);
    return answer;
  };
  const totals = knownValue({ total: 9, unhealthy, unhealthy_internal: 0, inconsistent: 0 });
  const damaged = withTablets(withTables(unread, tableWith('shop.orders', 3)), tabletOn([1]));
  const replicas = {
    tabletHealth: answering('count', { totals, troubles: knownValue(NO_TABLET_TROUBLES) }),
    read: answering('replicas', {
      replicas: damaged.replicas,
      table_replication: damaged.table_replication,
    }),
    writeRules: answering('rules', {
      quorum_by_table: { 'shop.orders': 'MAJORITY' },
      backend_ids_by_group: {},
    }),
  };

  const state = { ...newRunState(), worldBefore: unread, world: unread };
  const options = runOptions(desired);
  await readReplicasForAssessment(
    options,
    { liveCluster: { replicas } } as unknown as ClusterMachines,
    state,
  );
  return { outcome: buildRunReport(options, { unreached: new Map() }, state).outcome, readings };
}

it('a deploy without a step only counts the tablets of a healthy cluster', async () => {
  expect(await idleDeploy(0)).toEqual({ outcome: 'unchanged', readings: ['count'] });
});

it('a deploy without a step fails if a table lacks the replicas for a write, although every node works', async () => {
  expect(await idleDeploy(1)).toEqual({
    outcome: 'failed',
    readings: ['count', 'replicas', 'rules'],
  });
});
