import { expect, it } from 'vitest';
import type { StatementStats } from '#deploy/planner/verify/interruption.ts';
import type { SandboxHost } from '../sandbox/sandbox.ts';
import { noticedBy } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

/** The meter leaves out the time in which the runner is too busy, which may be half of this. */
const ELECTION_MS = 4000;

/** One cluster whose nodes restart, while probes play its clients. */
const cluster = await clusterInSandbox({ env: { STANDIN_ELECTION_MS: String(ELECTION_MS) } });

const restart = (service: string, { address }: SandboxHost, checkWrites = false) =>
  cluster.run('restart', { hosts: [address], service, checkWrites, reason: 'a test' });

it('no client interruption is measured while a cluster is first created', async () => {
  cluster.declare();
  expect((await cluster.deploy()).interruption).toBeUndefined();
});

it('clients see no interruption while a BE or a follower restarts', async () => {
  const leader = await cluster.leader();
  const follower = cluster.hosts.find(host => host !== leader) as SandboxHost;
  for (const [service, host] of [
    ['starrocks-be', leader],
    ['starrocks-fe', follower],
  ] as const) {
    const report = await restart(service, host);
    expect([report.outcome, noticedBy(report)]).toEqual(['changed', [{}, 0, 0]]);
    // On a busy machine there are few probes, but each FE is asked more than once.
    expect(report.interruption?.probes).toBeGreaterThan(cluster.hosts.length);
    expect(report.interruption?.be_reads?.tried).toBeGreaterThan(0);
    expect([report.interruption?.be_reads?.failed, report.interruption?.inserts]).toEqual([
      0,
      undefined,
    ]);
  }
});

it('a restart of the leader causes one gap in writes, which lasts until the election', async () => {
  const leader = await cluster.leader();
  const report = await restart('starrocks-fe', leader);
  expect([report.outcome, noticedBy(report)]).toEqual(['changed', [{}, 0, 1]]);
  const { writes } = report.interruption ?? {};
  expect(writes?.leader).toEqual({ from: leader.address, to: (await cluster.leader()).address });
  expect(writes?.longest_seconds).toBeGreaterThanOrEqual(ELECTION_MS / 2 / 1000);
  expect(report.record?.interruption).toEqual(report.interruption);
});

it('a BE restart loses no acknowledged test row, and the test database is dropped afterwards', async () => {
  const leader = await cluster.leader();
  const database = () => cluster.sql(leader, "SHOW DATABASES LIKE 'starrocks_ha_write_check'");
  const { interruption } = await restart('starrocks-be', leader, true);
  expect(interruption?.rows).toEqual({ written: expect.any(Number), lost: 0 });
  for (const { tried = 0, failed = 0 } of [
    interruption?.inserts ?? {},
    interruption?.loads ?? {},
  ] as Partial<StatementStats>[])
    expect(tried).toBeGreaterThan(failed);
  expect(await database()).toEqual([]);
  // As a run that was killed leaves it.
  await cluster.sql(leader, 'CREATE DATABASE IF NOT EXISTS starrocks_ha_write_check');
  expect(await database()).toHaveLength(1);
  await restart('starrocks-be', leader);
  expect(await database()).toEqual([]);
});

epilogue(() => cluster);
