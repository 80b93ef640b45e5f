import { expect, it, onTestFinished } from 'vitest';
import type { ObservationScope } from '#deploy/run/converge-types.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { auditedStatements, statementsByFrequency } from './audit-log.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { NEXT_PATCH } from './played-releases.ts';

const cluster = await clusterInSandbox();

it('an observation during an upgrade sends 14 statements, and a poll at most 5', {
  timeout: 240_000,
}, async () => {
  cluster.declare();
  await cluster.deploy();
  cluster.declare({ version: NEXT_PATCH });
  onTestFinished(() => cluster.declare());
  const machines = new ClusterMachines(await cluster.project.prepare('deploy'));
  onTestFinished(() => machines.close());
  const world = await machines.connect();

  let logins = 0;
  const statementsOf = async (scope: ObservationScope): Promise<string[]> => {
    const earlier = await Promise.all(cluster.hosts.map(host => auditedStatements([host], 0)));
    await machines.observe(world, scope);
    const all = await Promise.all(cluster.hosts.map(host => auditedStatements([host], 0)));
    const sent = all.flatMap((statements, at) => statements.slice(earlier[at]?.length));
    // The first questions that overlap need a second session.
    return statementsByFrequency(
      sent.filter(sql => !sql.startsWith('SET ') || ++logins > cluster.hosts.length),
    ).sort();
  };

  const rows = ['1 SHOW BACKENDS', '1 SHOW COMPUTE NODES', '3 SHOW FRONTENDS'];
  const everything = [
    ...rows,
    '3 SELECT 1',
    '3 ADMIN SHOW FRONTEND CONFIG',
    '3 SHOW BACKEND BLACKLIST',
  ].sort();
  const probedHosts = [cluster.host(0).address];
  expect(await statementsOf({ machines: [], probedHosts: 'all' })).toEqual(everything);
  expect(await statementsOf({ machines: [], probedHosts, poll: ['rows'] })).toEqual(rows);
  expect(await statementsOf({ machines: [], probedHosts, poll: [] })).toEqual([]);
});

epilogue(() => cluster);
