import { expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { becomes, codesOf } from './cluster.ts';
import { runIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease } from './release.ts';
import { allRowsOf, CLIENT_DATABASE } from './writing-client.ts';

const [older, newer] = storyReleases();
const ORDERS = `${CLIENT_DATABASE}.orders`;
const FAILING_QUERY = `SELECT assert_true(id < 0) FROM ${ORDERS}`;
const GIB = 2 ** 30;

/** A canary with fewer than 20 failures is never worse, so a few would test nothing. */
const FAILURES_PER_RUN = 30;

/** Without the intervals, an FE learns the sizes of tables only every five minutes. */
const defaults = {
  fe_conf: { ...QUICK_TABLET_REPAIR, tablet_stat_update_interval_second: '5' },
  be_conf: { tablet_stat_cache_update_interval_second: '5' },
};

const failedChecks = ({ findings }: RunReport): string[] =>
  findings.flatMap(({ kind, severity }) => (severity === 'error' ? kind : []));

const failedQueries = ({ canary }: RunReport): number =>
  [...(canary?.nodes ?? []), ...(canary?.others ?? [])].reduce(
    (sum, { process }) => sum + (process.known ? process.value.queries.failed : Number.NaN),
    0,
  );

describeInLab("the verdict on a canary, and the cluster's capacity", () => {
  let cluster: LabCluster;
  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const verdict = async () => (await cluster.run('status')).canary?.verdict;

  /** Prints the screen too, because the figures of real nodes are worth reading. */
  async function screenOf(command: string): Promise<{ code: number | null; screen: string }> {
    const result = await runIn(cluster.project, command);
    process.stdout.write(`\n$ starrocks-ha ${command}\n${result.screen}`);
    return result;
  }

  inOwnLab({ machines: 3, version: older, next: newer }, async made => {
    cluster = made;
    cluster.declare({ defaults });
    await cluster.deploy();
    await (await cluster.client()).end();
  });

  it('status shows the bytes and the tablets that the nodes have', async () => {
    const sizeRatio = async () => {
      const { capacity } = await cluster.run('status');
      const partitions = await sql(
        `SELECT TABLE_NAME, DATA_SIZE FROM information_schema.partitions_meta WHERE DB_NAME = '${CLIENT_DATABASE}'`,
      );
      const bytes = partitions.find(row => row['TABLE_NAME'] === 'orders')?.['DATA_SIZE'];
      const shown = capacity?.tables?.largest.find(({ table }) => table === ORDERS)?.bytes;
      return Number(shown) / Number(bytes);
    };
    // SHOW PARTITIONS cuts a size off after one decimal, so 1.09 KB is 1 KB.
    await becomes(
      sizeRatio,
      expect.toSatisfy(ratio => ratio > 0.9 && ratio < 1.05),
    );
    await becomes(async () => (await cluster.run('status')).capacity?.moving_tablets, 0);

    const { capacity, backends } = await cluster.run('status');
    const tablets = backends.map(row => Number(row['TabletNum']));
    expect(capacity).toMatchObject({
      unread_machines: [],
      tablets_per_be: { fewest: Math.min(...tablets), most: Math.max(...tablets) },
    });
    for (const host of cluster.hosts) {
      const { stdout } = await host.run(
        'docker exec starrocks-be df -B1 --output=size,avail /opt/starrocks/be/storage',
      );
      const [total = 0, free = 0] = stdout.match(/\d{4,}/g)?.map(Number) ?? [];
      const shown = capacity?.machines.find(({ address }) => address === host.address);
      expect(Number(shown?.used_bytes) + Number(shown?.free_bytes)).toBe(total);
      // Other programs write to the disk of the lab meanwhile.
      expect(Math.abs(Number(shown?.free_bytes) - free)).toBeLessThan(GIB);
    }
  });

  it('an idle canary has too little work to tell, and its upgrade was no crash', async () => {
    cluster.declare({ defaults, canary: { version: newer, hosts: [cluster.host(2).address] } });
    await cluster.deploy();

    expect((await cluster.run('status')).canary).toMatchObject({
      verdict: 'too-little-work',
      nodes: [{ crashes: 0, process: { known: true } }],
    });
    expect(await screenOf('status')).toEqual({
      code: 0,
      screen: expect.stringContaining('too little work to tell'),
    });
  });

  it('an equal canary under load shows no difference', async () => {
    await (await cluster.client()).resume();
    await becomes(async () => {
      for (let count = 0; count < 20; count += 1) await sql(allRowsOf(ORDERS));
      return verdict();
    }, 'no-difference');
  });

  it('it is not worse in five runs, although a client sends queries that fail', async () => {
    const failedBefore = failedQueries(await cluster.run('status'));
    for (let run = 1; run <= 5; run += 1) {
      for (let count = 0; count < FAILURES_PER_RUN; count += 1)
        await expect(sql(FAILING_QUERY)).rejects.toThrow('assert_true');
      await sql(allRowsOf(ORDERS));

      const report = await cluster.run('drift');
      expect(report.canary?.verdict).toMatch(/^(no-difference|too-little-work)$/);
      expect(report.outcome).toBe('converged');
      expect(failedQueries(report)).toBeGreaterThanOrEqual(failedBefore + run * FAILURES_PER_RUN);
    }
    await screenOf('status');
  });

  it('a canary that is killed again and again is worse, and fails drift', async () => {
    const canary = cluster.host(2);
    const state =
      "docker inspect --format '{{.RestartCount}} {{.State.Health.Status}}' starrocks-be";
    for (const kills of [1, 2, 3]) {
      await canary.run(
        "docker exec starrocks-be sh -c 'kill -9 $(cat /opt/starrocks/be/bin/be.pid)'",
      );
      await becomes(async () => (await canary.run(state)).stdout.trim(), `${kills} healthy`);
    }

    // Real loads that meet a restart could fail a fragment, and a later test expects none.
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
    await becomes(async () => failedChecks(await cluster.run('status')), ['canary']);
    expect((await cluster.run('status')).canary).toMatchObject({
      verdict: 'worse',
      nodes: [{ crashes: 3 }],
      others: [{ crashes: 0 }, { crashes: 0 }],
    });
    expect(await screenOf('drift')).toEqual({ code: 2, screen: expect.stringContaining('worse') });
  });

  it('its promotion is refused, and touches no node', async () => {
    cluster.declare({ defaults, version: newer });
    const before = await cluster.containers();

    expect((await screenOf('plan')).screen).toContain(`canary/${newer}`);
    const report = await cluster.run('deploy');
    expect([report.outcome, codesOf(report)]).toEqual(['refused', ['E_CANARY_HELD']]);
    expect(await cluster.touchedSince(before)).toEqual([]);
  });

  it('a restart ends the failure of status, and the promotion still waits', async () => {
    const { address } = cluster.host(2);
    cluster.declare({ defaults, canary: { version: newer, hosts: [address] } });
    const restart = `restart --hosts ${address} --service starrocks-be --reason test --yes`;
    expect(await runIn(cluster.project, ...restart.split(' '))).toMatchObject({ code: 0 });
    expect(await cluster.run('status')).toMatchObject({
      outcome: 'converged',
      canary: {
        nodes: [{ crashes: 0, process: { value: { queries: { failed: 0 } } } }],
        was_worse: [expect.stringContaining('crashed 3 times')],
      },
    });

    cluster.declare({ defaults, version: newer });
    expect(codesOf(await cluster.run('deploy'))).toEqual(['E_CANARY_HELD']);
  });

  it('a person accepts it, and the promotion goes through', async () => {
    cluster.declare({ defaults, version: newer, more: { accept_warnings: [`canary/${newer}`] } });
    expect((await cluster.deploy()).canary).toMatchObject({
      was_worse: [expect.any(String)],
      accepted: true,
    });
    await expectRelease(cluster, newer);
    expect(await verdict()).toBeUndefined();
  });

  epilogue(() => cluster);
});
