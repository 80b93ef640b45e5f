import { afterAll, beforeAll, expect, it } from 'vitest';
import { query } from '../faults/ask.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { TREASURES, treasuresOf } from './treasures.ts';

const version = storyRelease();

describeInLab('backups on real machines', () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s3: BackupBucket;

  beforeAll(async () => {
    lab = await startLab({ hosts: 2, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new LabCluster(lab, { version });
    s3 = await startBackupBucket(lab);
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  it('a restore on new machines brings back every row, grant, group, view and variable after all were lost', async () => {
    cluster.project.env = s3.env;
    const { backup } = s3;
    cluster.declare({ more: { backup } });
    await cluster.deploy();
    for (const statement of TREASURES) await cluster.sql(cluster.host(0), statement);
    const before = await treasuresOf(cluster);
    const made = await cluster.run('backup');
    expect([made.outcome, problemsOf(made)]).toEqual(['changed', []]);
    await cluster.wipe();
    // Everything comes back only where nothing is, so no client writes here yet.
    expect((await cluster.run('deploy')).outcome).toBe('changed');
    const restored = await cluster.project.restore('all');
    expect([restored.outcome, problemsOf(restored)]).toEqual(['differs', []]);
    const starts = restored.dangers.flatMap(
      text => / again: (ALTER TABLE .*);$/.exec(text)?.[1] ?? [],
    );
    // The client may have written while its rows were counted.
    const usual =
      / again: ALTER|^Another cluster|^The backup has no number of rows for the partitions of (orders_of_a_client\.\w+,? )+that/;
    expect(restored.dangers.filter(text => !usual.test(text)).toSorted()).toEqual([
      "The restore created 'ann'@'%' with no password at all, so anybody can log in under that name.",
      "The restore created 'bob'@'10.%' with a password that nobody knows. They cannot log in before they get new passwords.",
      expect.stringMatching(
        /^The restore created the role (senior, the role analyst|analyst, the role senior)\.$/,
      ),
      "The restore gave 'ann'@'%': IMPERSONATE ON USER 'bob'@'10.%'; analyst as default roles; the role analyst; the role db_admin.",
      "The restore gave 'bob'@'10.%': INSERT, SELECT ON TABLE sales.order WITH GRANT OPTION; SELECT ON TABLE sales.明细.",
      'The restore gave the role analyst: SELECT ON ALL TABLES IN DATABASE sales; SELECT ON MATERIALIZED VIEW sales.by_day; SELECT ON VIEW reports.top; SELECT ON VIEW sales.big.',
      'The restore gave the role senior: ALTER ON RESOURCE GROUP bi; CREATE VIEW ON DATABASE reports; the role analyst.',
    ]);
    const held = JSON.stringify(await treasuresOf(cluster));
    for (const off of [
      '"dynamic_partition.enable" = "false"',
      '"partition_live_number" = "-1"',
      '"0 DAY"',
    ])
      expect(held).toContain(JSON.stringify(off).slice(1, -1));
    for (const statement of starts) await cluster.sql(cluster.host(0), statement);
    expect(await treasuresOf(cluster)).toEqual(before);
    const inForce = "SELECT is_role_in_session('analyst'), is_role_in_session('db_admin')";
    const [roles = {}] = await query(cluster.host(0).address, inForce, {
      user: 'ann',
      limitMs: patience(30_000),
    });
    expect(Object.values(roles)).toEqual(['1', '0']);
  });

  epilogue(() => cluster);
});
