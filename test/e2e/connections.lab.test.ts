import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, expect, it } from 'vitest';
import { runResultSentence } from '#deploy/report/run-result.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { problemsOf, QUERY_PORT, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const LIMIT = 50;

describeInLab('a client connection pool that leaks', () => {
  let cluster: LabCluster;
  const declare = (qe_max_connection: number) =>
    cluster.declare({ defaults: { fe_conf: { qe_max_connection } } });
  inOwnLab({ machines: 3, version: storyRelease() }, made => {
    cluster = made;
    declare(LIMIT);
    return cluster.deploy();
  });

  const leaked: Connection[] = [];
  afterAll(() => {
    for (const connection of leaked) connection.destroy();
  });

  /** Takes all connections of this FE. Other clients hold one for a moment now and then. */
  async function fill({ address }: LabHost): Promise<void> {
    for (let held = 0; held < LIMIT;) {
      const connection = await createConnection({
        host: address,
        port: QUERY_PORT,
        user: 'root',
      }).catch(error => {
        expect(error.message).toMatch(/connection limit/);
        return sleep(100, null);
      });
      if (connection === null) continue;
      leaked.push(connection.on('error', () => undefined));
      held += 1;
    }
  }

  /** Returns the result of `status`, once all commands have quoted StarRocks and given no other advice. */
  async function allCommandsNameTheLimit(): Promise<string> {
    const modes = ['status', 'drift', 'diagnose', 'plan'] as const;
    const reports = await Promise.all(modes.map(mode => cluster.run(mode)));
    expect(reports.map(({ outcome }) => outcome)).toEqual([
      'failed',
      'differs',
      'differs',
      'failed',
    ]);
    for (const { findings, diagnoses } of reports) {
      const said = JSON.stringify([findings, diagnoses]);
      expect(said).toContain(`Reach cluster-wide connection limit, qe_max_connection=${LIMIT}`);
      expect(said).not.toMatch(/Start the follower|D_UNKNOWN/);
    }
    return reports.slice(0, 1).map(runResultSentence).join();
  }

  let leader: LabHost;
  let followers: LabHost[];

  it('makes status, drift, diagnose and plan quote the connection limit when the leader is full', async () => {
    leader = await cluster.leader();
    followers = cluster.hosts.filter(host => host !== leader);
    await fill(leader);
    // The full FE does not show its blacklist, so nobody can promise that reads and writes work.
    expect(await allCommandsNameTheLimit()).toContain(
      `is degraded: the FE on ${leader.address} has no free connection.`,
    );
  });

  it('makes status, drift, diagnose and plan quote the connection limit when all FEs are full', async () => {
    await Promise.all(followers.map(fill));
    expect(await allCommandsNameTheLimit()).toContain(
      'may fail reads and writes: 3 of 3 FEs have no free connection',
    );
  });

  it('does not prevent `restart` of a full FE, which frees its connections', async () => {
    const chosen = followers.slice(0, 1);
    const hosts = chosen.map(({ address }) => address);
    const report = await cluster.run('restart', {
      hosts,
      service: 'starrocks-fe',
      reason: 'no connection is free',
    });
    expect([report.outcome, problemsOf(report)]).toEqual(['changed', []]);
    expect(titlesOf(report)).toEqual([`restart starrocks-fe on ${hosts}`]);
    await Promise.all(chosen.map(fill));
  });

  it('does not block the deploy that raises the connection limit', async () => {
    expect((await cluster.run('status')).frontends).toEqual([]);
    declare(2 * LIMIT);
    expect((await cluster.run('plan')).outcome).toBe('differs');
    const restarts = titlesOf(await cluster.deploy()).filter(title => title.startsWith('restart'));
    expect(restarts).toEqual(
      [...followers, leader].map(({ address }) => `restart starrocks-fe on ${address}`),
    );
    expect((await cluster.run('status')).outcome).toBe('converged');
  });

  epilogue(() => cluster);
});
