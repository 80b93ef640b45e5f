import { expect, it } from 'vitest';
import { codesOf, problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';

const cluster = await clusterInSandbox({ hosts: 2, env: { STANDIN_SPEED: '8' } });
const [old, fresh] = [cluster.host(0), cluster.host(1)];
const more = { default_replication_num: 1 };

it('a commit that replaces all machines bootstraps no second cluster beside the running one', async () => {
  cluster.declare({ hosts: [old], more });
  await cluster.deploy();
  cluster.declare({ hosts: [fresh], more });
  const report = await cluster.run('deploy');
  expect([codesOf(report), report.outcome]).toEqual([['E_FOUNDING_REFUSED'], 'refused']);
  expect(problemsOf(report).join()).toContain(`metadata is on ${old.address}`);
  expect(report.problems[0]?.hint).toContain(`${old.address} and ${fresh.address}`);
});

it('once the old machine is gone, the plan names it, and would bootstrap', async () => {
  await old.kill();
  const report = await cluster.run('plan');
  expect([problemsOf(report), report.headline]).toEqual([
    [],
    expect.stringContaining('bootstraps the cluster'),
  ]);
  expect(report.dangers.join()).toContain(`${old.address} does not answer`);
});
