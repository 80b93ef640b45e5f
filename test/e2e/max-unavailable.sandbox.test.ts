import { expect, it } from 'vitest';
import { problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox({ hosts: 6, env: { STANDIN_SPEED: '8' } });

it('with max_unavailable, BEs restart together, but never two that share a tablet', async () => {
  cluster.declare({
    more: { max_unavailable: '100%' },
    host: (_, at) => (at === 0 ? {} : { fe: 'none' }),
  });
  await cluster.deploy();
  const leader = await cluster.leader();
  const backends = () => cluster.sql(leader, 'SHOW BACKENDS');
  await expect
    .poll(async () => (await backends()).map(row => row['TabletNum']), { timeout: 60_000 })
    .toEqual(Array(6).fill('15'));
  const hostById = new Map((await backends()).map(row => [row['BackendId'], row['IP']]));
  const replicas = await cluster.sql(leader, 'ADMIN SHOW REPLICA STATUS FROM `shop`.`orders`');

  const report = await cluster.run('restart', { service: 'starrocks-be', reason: 'a test' });

  expect([report.outcome, problemsOf(report)]).toEqual(['changed', []]);
  const waves = report.waves
    .map(({ steps }) => steps.filter(({ title }) => title.startsWith('restart ')))
    .filter(steps => steps.length > 0);
  expect(waves.map(steps => steps.length)).toEqual([2, 2, 2]);
  for (const steps of waves) {
    const down = replicas.filter(row =>
      steps.some(({ host }) => host === hostById.get(row['BackendId'])),
    );
    expect(new Set(down.map(row => row['TabletId'])).size).toBe(down.length);
  }
});

epilogue(() => cluster);
