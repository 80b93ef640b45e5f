import { afterAll, expect, it } from 'vitest';
import { lowestDowngradeTarget } from '#compiler/releases/upgrade-path.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { BackupCommands, PATIENT_PLANNER } from './backup-commands.ts';
import { column, problemsOf, watched } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { expectRelease } from './release.ts';
import { allRowsOf } from './writing-client.ts';

const [older, newer] = storyReleases('4.1.7', '4.1.8');
const IDS = Array.from({ length: 20 }, (_, at) => at + 1);

/** `npm run test:real -- trial` prints the titles of these tests as its result. */
describeInLab('a short life', () => {
  let cluster: LabCluster;
  let s3: BackupBucket;
  /** This computer watches the BEs' ports. */
  let firewall: { allow: string[] };

  inOwnLab({ machines: 3, version: older, next: newer }, async (made, lab) => {
    [cluster, s3] = [made, await startBackupBucket(lab)];
    cluster.project.env = s3.env;
    firewall = { allow: [lab.subnet.replace('.0/24', '.1')] };
  });

  afterAll(() => s3?.stop());

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const idsIn = async (table: string) =>
    column(await sql(allRowsOf(table)), 'id')
      .map(Number)
      .sort((one, other) => one - other);

  async function deploy(version: string): Promise<void> {
    cluster.declare({ version, firewall, more: { backup: s3.backup } });
    await cluster.deploy();
    await expectRelease(cluster, version);
  }

  /** Each node restarts, and two FEs and two BEs are up at all times. */
  async function expectRolling(work: () => Promise<void>): Promise<void> {
    const before = await cluster.containers();
    const [, fewest] = await watched(cluster.hosts, work);
    expect([(await cluster.touchedSince(before)).length, fewest]).toEqual([
      6,
      { frontends: 2, backends: 2 },
    ]);
  }

  it(`deploy ${older} to three machines, and start a writing client`, () => deploy(older));

  it('load a table', async () => {
    await sql(PATIENT_PLANNER);
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT NOT NULL) PRIMARY KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3 PROPERTIES ("replication_num" = "3")',
    );
    for (const id of IDS) await sql(`INSERT INTO sales.orders VALUES (${id})`);
    expect(await idsIn('sales.orders')).toEqual(IDS);
  });

  it('rolling restart', () =>
    expectRolling(async () =>
      expect(problemsOf(await cluster.run('restart', { reason: 'the story' }))).toEqual([]),
    ));

  it(`upgrade to ${newer}`, () => expectRolling(() => deploy(newer)));

  if (lowestDowngradeTarget(older, newer) === null)
    it(`roll back to ${older}`, () => expectRolling(() => deploy(older)));

  it('all replicas have every acknowledged row of the client', async () => {
    expect(await (await cluster.client()).end()).toEqual({ lost: 0, differing: 0 });
  });

  it('back up to S3, with a test restore', async () => {
    expect(problemsOf(await cluster.run('backup'))).toEqual([]);
    expect(await new BackupCommands(cluster.project).list()).toMatchObject([{ proven: true }]);
  });

  it('restore the table as it was at the backup', async () => {
    await sql('INSERT INTO sales.orders VALUES (0)');
    expect(problemsOf(await cluster.project.restore('sales.orders'))).toEqual([]);
    expect([await idsIn('sales.orders_restored'), await idsIn('sales.orders')]).toEqual([
      IDS,
      [0, ...IDS],
    ]);
  });

  epilogue(() => cluster);
});
