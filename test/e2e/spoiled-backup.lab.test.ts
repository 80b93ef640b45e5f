import { afterAll, beforeAll, expect, it } from 'vitest';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type BackupBucket, startBackupBucket } from '../lab/backup-bucket.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();

/** The tests build on one another. */
describeInLab('a damaged backup never gives exit code 0', () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s3: BackupBucket;
  let [older, newer, snapshot] = ['', '', ''];

  const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
  const told = (report: RunReport): string =>
    JSON.stringify([report.problems, report.dangers, report.findings]);

  const foundCluster = async (keep: number): Promise<void> => {
    const backup = { ...s3.backup, keep };
    cluster.declare({ more: { backup } });
    await cluster.deploy();
  };

  /** @returns the name of the backup */
  const backUp = async (): Promise<string> => {
    const report = await cluster.run('backup');
    expect([exitCodeOfReport(report), problemsOf(report)], told(report)).toEqual([0, []]);
    return /\d{8}T\d{6}Z/.exec(report.headline ?? '')?.[0] ?? '';
  };

  /** Names of the backups that have a manifest, the oldest first. */
  const kept = (): string[] =>
    s3
      .objects()
      .flatMap(name => /(\w+)\/manifest\.json\._S3rver_object$/.exec(name)?.[1] ?? [])
      .sort();

  beforeAll(async () => {
    lab = await startLab({ hosts: 1, docker: true });
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    cluster = new LabCluster(lab, { version });
    s3 = await startBackupBucket(lab);
    cluster.project.env = s3.env;
  });

  afterAll(async () => {
    await s3?.stop();
    cluster?.remove();
    await lab?.stop();
  });

  it('setup: two intact backups are made, and status exits with 0', async () => {
    await foundCluster(2);
    await sql('CREATE DATABASE sales');
    await sql(
      'CREATE TABLE IF NOT EXISTS sales.orders (id BIGINT) PROPERTIES ("replication_num" = "1")',
    );
    await sql('INSERT INTO sales.orders VALUES (7)');
    [older, newer] = [await backUp(), await backUp()];
    snapshot = (await sql('SHOW BACKUP FROM sales'))[0]?.['SnapshotName'] ?? '';
    const status = await cluster.run('status');
    expect(exitCodeOfReport(status), told(status)).toBe(0);
  });

  it.each([
    ['a data file', String.raw`\.dat\.`],
    ['another file', String.raw`\.dcgs_snapshot\.`],
    ['a whole tablet', String.raw`/__idx_\d+/__\d+/`],
  ])(
    'if the backup lacks %s, a restore does not begin and names the older backup',
    async (_, files) => {
      const bringBack = s3.lose(new RegExp(`__ss_${snapshot}/.*${files}`));
      const restored = await cluster.project.restore('sales.orders');
      expect([exitCodeOfReport(restored), restored.problems]).toMatchObject([
        1,
        [{ code: 'E_ROWS_LOST' }],
      ]);
      expect(told(restored)).toMatch(
        new RegExp(`${newer} is damaged: in sales.orders, .* is missing.*--from ${older}`),
      );
      expect(await sql('SHOW RESTORE FROM sales')).toEqual([]);
      const status = await cluster.run('status');
      expect([exitCodeOfReport(status), told(status)]).toEqual([
        2,
        expect.stringContaining(`${newer}, is damaged`),
      ]);
      bringBack();
      s3.lose(/damaged\.json/);
    },
  );

  it('status reports a backup without a manifest, and the next backup keeps the older intact one instead', async () => {
    s3.lose(new RegExp(String.raw`${newer}/manifest\.json`));
    const status = await cluster.run('status');
    expect([exitCodeOfReport(status), told(status)]).toEqual([
      2,
      expect.stringContaining('manifest.json is missing'),
    ]);
    const next = await cluster.run('backup');
    expect([exitCodeOfReport(next), told(next)]).toEqual([
      1,
      expect.stringContaining(`${newer} is damaged`),
    ]);
    expect(kept()).toEqual([older, expect.any(String)]);
  });

  it('a backup of another cluster with the same name does not count as recent, can be restored, and is never deleted', async () => {
    const before = kept();
    await cluster.wipe();
    await foundCluster(1);
    const status = await cluster.run('status');
    expect([exitCodeOfReport(status), status.findings], told(status)).toMatchObject([
      2,
      [{ kind: 'no-new-backup', found: 'none' }],
    ]);
    const restored = await cluster.project.restore('sales');
    expect([problemsOf(restored), told(restored)]).toEqual([
      [],
      expect.stringContaining('Another cluster of this name'),
    ]);
    expect(
      await sql('SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99'),
    ).toEqual([{ found: '1' }]);
    const own = await backUp();
    expect(kept()).toEqual([...before, own]);
  });

  epilogue(() => cluster);
});
