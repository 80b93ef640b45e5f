import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { becomes, column } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

/** Four machines have a BE, and the first has the only FE. Each test follows the cure that `status` prints. */
describeInLab('a drain that a prepared transaction and a colocated table hold', () => {
  let cluster: LabCluster;
  let hosts: readonly LabHost[];
  // A slow machine must not outlast StarRocks' own 15 minutes.
  const fe_conf: Record<string, string> = {
    ...QUICK_TABLET_REPAIR,
    tablet_sched_colocate_balance_wait_system_stable_time_s: '86400',
  };

  const declare = (drainSeconds: number): void =>
    cluster.declare({
      hosts,
      host: (_, at) => (at === 0 ? {} : { fe: 'none' }),
      defaults: { fe_conf },
      more: { timeouts: { drain: drainSeconds } },
    });

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const drain = async () =>
    (await cluster.run('status')).findings.find(({ kind }) => kind === 'draining');
  const heldBy = async () => /held by (.*)/.exec((await drain())?.found ?? '')?.[1];

  /** Without a terminal, curl reads root's empty password from its input. */
  async function expectOk(curl: string): Promise<void> {
    const answer = await must(cluster.host(0), `echo | no_proxy='*' setsid --wait ${curl}`);
    expect(JSON.parse(answer)).toMatchObject({ Status: 'OK' });
  }

  /** Does what a job does that crashes before its commit. */
  async function leavePreparedTransaction(): Promise<void> {
    const curl =
      "curl --location-trusted -u root -H 'Expect: 100-continue' -H 'db: live' -H 'table: crashed' -H 'label: job-7'";
    const url = `http://${cluster.host(0).address}:8030/api/transaction`;
    await expectOk(`${curl} -X POST ${url}/begin`);
    await expectOk(`${curl} -X PUT --data-binary 1 ${url}/load`);
    await expectOk(`${curl} -X POST ${url}/prepare`);
  }

  async function machineWithReplicasOf(...tables: readonly string[]): Promise<LabHost> {
    const held = await Promise.all(
      tables.map(table => sql(`ADMIN SHOW REPLICA STATUS FROM \`live\`.\`${table}\``)),
    );
    const found = (await sql('SHOW BACKENDS')).find(
      ({ IP, BackendId }) =>
        IP !== cluster.host(0).address &&
        held.every(rows => rows.some(row => row['BackendId'] === BackendId)),
    );
    return cluster.at(found?.['IP']);
  }

  inOwnLab({ machines: 4, version: storyRelease() }, made => {
    cluster = made;
    hosts = cluster.hosts;
    declare(1);
    return cluster.deploy();
  });

  it('status, deploy and drop name both, and promise no time', async () => {
    const shape = '(id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 8';
    await sql('CREATE DATABASE live');
    await sql(`CREATE TABLE live.crashed ${shape}`);
    await sql(`CREATE TABLE live.paired ${shape} PROPERTIES ("colocate_with" = "pair")`);
    await sql('INSERT INTO live.paired VALUES (1)');
    await leavePreparedTransaction();
    const leaving = await machineWithReplicasOf('crashed', 'paired');
    hosts = hosts.filter(host => host !== leaving);
    declare(1);
    expect((await cluster.deploy()).outcome).toBe('draining');
    await becomes(heldBy, 'an open transaction and colocated tables');

    const named = expect.stringMatching(
      /transaction job-7 in the database live, open for \d+ .*\(live\.paired\)/,
    );
    const found = expect.not.stringContaining('to go');
    expect(await drain()).toMatchObject({ found, hint: named });
    expect((await cluster.deploy()).findings).toContainEqual(
      expect.objectContaining({ found, hint: named }),
    );
    expect((await cluster.run('drop', { reason: 'it takes too long' })).problems).toMatchObject([
      { code: 'E_TABLETS', hint: named },
    ]);
  });

  it('the printed rollback leaves only the colocated table', async () => {
    await expectOk(/`(curl [^`]+)`/.exec((await drain())?.hint ?? '')?.[1] ?? 'false');
    await becomes(heldBy, 'colocated tables');
  });

  it('the BE leaves with the printed setting', async () => {
    const [, name = '', value = ''] =
      /`(\w+): (\w+)` under `fe_conf`/.exec((await drain())?.hint ?? '') ?? [];
    fe_conf[name] = value;
    declare(patience(60_000) / 1000);
    expect(column((await cluster.deploy()).backends, 'IP').sort()).toEqual(
      hosts.map(({ address }) => address).sort(),
    );
  });

  epilogue(() => cluster);
});
