import { expect, it } from 'vitest';
import type { WriteProbeRowCounts } from '#deploy/planner/verify/interruption.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import {
  type SimulatedClients,
  startSimulatedClients,
  stopSimulatedClients,
} from '#deploy/run/clients/simulate-clients.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { cluster, deployed } from '../../planner/plan/worlds.ts';
import { fakeFe } from '../../remote/starrocks/fake-fe.ts';

const none = { count: 0, longest_seconds: 0, leader: null };
const measured = { probes: 10, failed: {}, reads: none, writes: none };

/** What a run learns from clients that have found this. */
const ended = (rows?: WriteProbeRowCounts) =>
  stopSimulatedClients(
    { signal: new AbortController().signal },
    {
      probes: { end: () => measured },
      ...(rows && { rowWriter: { finish: async () => rows, failure: 'No alive nodes' } }),
    },
    false,
  );

it('a lost test row fails the run with E_ROWS_LOST, and the hint names the table with the remaining rows', async () => {
  const { problems, interruption } = await ended({ written: 312, lost: 2 });
  expect(problems).toMatchObject([
    { code: 'E_ROWS_LOST', message: expect.stringMatching(/^2 of 312 rows are gone /) },
  ]);
  expect(problems?.[0]?.hint).toContain('starrocks_ha_write_check.acknowledged');
  expect(interruption).toEqual({ ...measured, rows: { written: 312, lost: 2 } });
});

it('the run reports no problem if all test rows are there, or if they cannot be read', async () => {
  for (const rows of [undefined, { written: 312, lost: 0 }, { written: 312, lost: null }])
    expect((await ended(rows)).problems ?? []).toEqual([]);
});

it('the run says why test rows could not be written or read', async () => {
  const notes = [await ended({ written: 0, lost: 0 }), await ended({ written: 3, lost: null })].map(
    one => one.notes,
  );
  expect(notes).toMatchSnapshot();
});

it('the first test row is written before the first node stops, because a down BE may prevent CREATE TABLE', async () => {
  const fe = await fakeFe(sql =>
    sql.startsWith('SELECT COUNT') ? [{ found: sql.split(' ').at(-1) ?? '' }] : 'ok',
  );
  const desired = cluster([{}, {}, {}]);
  const options = {
    desired: { cluster: desired },
    request: { intent: 'converge' },
    password: null,
    checkWrites: true,
    signal: new AbortController().signal,
  } as unknown as RunOptions;
  const frontends = [{ address: '10.0.0.1', clock_skew_ms: 0, forward: () => fe.connect() }];
  const clients: SimulatedClients = {};
  const liveCluster = { frontends: () => frontends, probes: { proxies: () => [] } };
  const machines = { liveCluster } as unknown as ClusterMachines;
  const { prepareBeforeSteps } = startSimulatedClients(
    options,
    machines,
    clients,
    deployed(desired),
  );
  const step = (operation: Operation) => [{ operations: [operation] }] as unknown as Step[];
  const restart: Operation = {
    kind: 'restart',
    host: '10.0.0.2',
    service: 'starrocks-be',
    expected_digest: '',
  };

  expect([
    await prepareBeforeSteps(step({ kind: 'pull', host: '10.0.0.1', image: '' })),
    fe.statements,
  ]).toEqual([false, []]);
  expect([await prepareBeforeSteps(step(restart)), fe.statements.at(-1)]).toEqual([
    true,
    expect.stringContaining('VALUES (1)'),
  ]);
  // Nothing was waited for, so nothing needs another look.
  expect(await prepareBeforeSteps(step(restart))).toBe(false);
  // The run ends before it stops a node, and leaves no table.
  await stopSimulatedClients(options, clients, false);
  expect(fe.statements.at(-1)).toMatch(/^DROP DATABASE/);
  await fe.close();
});
