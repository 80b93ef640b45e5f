import { describe, expect, it } from 'vitest';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import { renderBackupPrometheusRules } from '#deploy/features/backup/backup-metrics.ts';
import { checkBackupStatus } from '#deploy/features/backup/backup-status.ts';
import { checkSnapshotFiles } from '#deploy/features/backup/bucket/snapshot-files.ts';
import type { Backup } from '#deploy/features/backup/decide/manifest.ts';
import { backupListText } from '#deploy/features/backup/list-backups.ts';
import { runTestRestore } from '#deploy/features/backup/test-restore.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { loseRows } from '../../../backup-model/staged-starrocks.ts';
import {
  bucketFor,
  clusterWithBucket,
  desired,
  fe,
  gap,
  manifests,
  nobody,
  optionsOf,
  play,
  quick,
  restored,
  run,
  s3,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

async function backUp(): Promise<Backup> {
  expect((await run()).problems).toEqual([]);
  const [newest] = await manifests();
  if (newest === undefined) throw new Error('no backup');
  return newest;
}

const inSales = ({ databases }: Backup, files: string) =>
  new RegExp(`__ss_${databases['sales']?.snapshot}/.*${files}`);
const inFolder = ({ name }: Backup, files: string) =>
  new RegExp(`${play.folder}/.*${name}/${files}`);
const DATA = String.raw`\.dat\.`;
const options = () => optionsOf(new AbortController().signal, false, nobody);
const findings = async () =>
  (await checkBackupStatus({ ...options(), mode: 'status' }, new ClusterMachines(options())))
    .findings;
const restores = () => fe.statements.filter(sql => sql.startsWith('RESTORE'));

describe('the integrity check in each backup run', () => {
  it.each([
    [
      'a data file is gone',
      (one: Backup) => s3.lose(inSales(one, DATA)),
      /in sales\.orders, \w+_0\.dat is missing/,
    ],
    [
      'a data file has other bytes',
      (one: Backup) => s3.overwrite(inSales(one, DATA)),
      /\.dat has changed/,
    ],
    [
      '__meta is gone',
      (one: Backup) => s3.lose(inSales(one, '__meta')),
      /in sales, __meta is missing/,
    ],
    [
      'its metadata is gone',
      (one: Backup) => s3.lose(inFolder(one, 'metadata')),
      /enc\.00000 is missing/,
    ],
    [
      'its list is spoilt',
      (one: Backup) => s3.overwrite(inFolder(one, 'files/hr')),
      /files of hr cannot be read/,
    ],
    [
      'its manifest is spoilt',
      (one: Backup) => s3.overwrite(inFolder(one, 'manifest.json')),
      /json has changed/,
    ],
    [
      'its manifest is gone with the copy',
      (one: Backup) => s3.lose(inFolder(one, 'manifest')),
      /has no copy/,
    ],
  ])('fails the run and marks an older backup as damaged if %s', async (_, spoil, why) => {
    const old = await backUp();
    spoil(old);
    const report = await run();
    expect(report).toMatchObject({
      outcome: 'failed',
      problems: [{ code: 'E_ROWS_LOST', message: expect.stringMatching(why) }],
    });
    const [, marked] = await manifests();
    expect(marked).toMatchObject({
      name: old.name,
      damaged: { by: 'check', why: expect.stringMatching(why) },
    });
  });

  it('keeps an extra good backup for a damaged one, fails only once, and unmarks it when its files return', async () => {
    play.keep = 3;
    await backUp();
    const spoilt = await backUp();
    const bringBack = s3.lose(inSales(spoilt, DATA));
    await run();
    const next = await run();
    expect([next.problems, next.advice]).toEqual([
      [],
      [expect.stringContaining(`${spoilt.name} is not counted as usable`)],
    ]);
    expect(await manifests()).toHaveLength(4);
    bringBack();
    play.keep = 4;
    expect((await run()).advice).toContain(`The backup ${spoilt.name} has all its files again.`);
    expect((await manifests()).filter(({ damaged }) => damaged)).toEqual([]);
  });
});

describe('a new backup', () => {
  it('records the cluster id and every object in its manifest', async () => {
    expect(await backUp()).toMatchObject({
      format: 2,
      cluster_id: play.id,
      databases: { sales: { files: { objects: 7, gaps: [] } } },
      objects: expect.arrayContaining([
        { name: 'rows.json', size: expect.any(Number), etag: expect.any(String) },
      ]),
    });
  });

  it.each([
    ['its data files', DATA, 'in sales.orders, the data files of the partition p1 are missing'],
    ['the files of its generated columns', 'dcgs_snapshot', '.dcgs_snapshot is missing'],
    ['its tablets', '__idx_', 'in sales.orders, the tablet'],
  ])(
    'fails and deletes no older backup if it loses %s before its files are listed',
    async (_, files, why) => {
      play.keep = 1;
      const good = await backUp();
      const lose = () =>
        s3.lose(
          new RegExp(
            `${play.folder}/.*__ss_(?!${good.databases['sales']?.snapshot})sales.*${files}`,
          ),
        );
      const report = await run({
        onProgress: ({ activity }) => void (activity === 'listing the files of sales' && lose()),
      });
      expect(report).toMatchObject({
        outcome: 'failed',
        problems: [{ message: expect.stringContaining(why) }],
      });
      expect((await manifests()).map(({ damaged }) => damaged?.by)).toEqual(['check', undefined]);
    },
  );

  it('that lost the files of an uncounted partition warns of missing rows, and the good backup is kept', async () => {
    play.keep = 1;
    await backUp();
    const good = await backUp();
    starrocks.load('sales', { orders: 4 });
    starrocks.faults.hold = (database, state) => {
      if (database === 'sales' && state === 'SNAPSHOTING') starrocks.load('sales', { orders: 9 });
      return undefined;
    };
    const lose = () => {
      const snapshot = starrocks.jobOf('sales')['SnapshotName'];
      s3.lose(new RegExp(`${play.folder}/.*__ss_${snapshot}/.*${DATA}`));
    };
    const report = await run({
      onProgress: ({ activity }) => void (activity === 'listing the files of sales' && lose()),
    });
    expect([report.outcome, report.dangers]).toEqual([
      'differs',
      [expect.stringContaining('may lack rows of sales.orders')],
    ]);
    expect((await manifests()).map(({ name }) => name)).toContain(good.name);
  });

  it.each([DATA, '__idx_'])(
    'fails with E_ROWS_LOST and runs no RESTORE if it loses files matching %s right before its test restore',
    async files => {
      const lose = () => s3.lose(new RegExp(`${play.folder}/.*${files}`));
      const report = await run({
        onProgress: ({ activity }) => void (activity?.startsWith('choosing tables') && lose()),
      });
      expect([report.outcome, report.problems, restores()]).toMatchObject([
        'failed',
        [{ code: 'E_ROWS_LOST' }],
        [],
      ]);
      expect(await manifests()).toMatchObject([{ proven: false, damaged: { by: 'check' } }]);
    },
  );

  it('whose test restore loses rows stays marked as damaged, although it has all its files', async () => {
    starrocks.faults.onRestored = loseRows;
    await run();
    starrocks.faults.onRestored = undefined;
    await run();
    expect((await manifests()).map(({ damaged }) => damaged?.by)).toEqual([undefined, 'restore']);
  });

  it('fails if the bucket does not list its manifest', async () => {
    let writes = 0;
    const hide = () => s3.lose(new RegExp(`${play.folder}/.*/manifest\\.`));
    s3.fault = (method, url) => {
      if (method === 'PUT' && url.includes('/manifest.')) writes++;
      else if (writes === 2) hide();
      return undefined;
    };
    expect(await run()).toMatchObject({
      outcome: 'failed',
      problems: [
        { code: 'E_STORAGE', message: expect.stringContaining('the bucket does not list it') },
      ],
    });
  });
});

describe('the file check before a restore', () => {
  it('refuses a table with a lost file, and suggests the newest backup that has the table intact', async () => {
    const [good, spoilt] = [await backUp(), await backUp()];
    s3.lose(inSales(spoilt, String.raw`\.dcgs_snapshot`));
    fe.statements.length = 0;
    const report = await restored({ scopeText: 'sales.orders' });
    expect([report.problems, restores()]).toMatchObject([
      [{ code: 'E_ROWS_LOST', hint: expect.stringContaining(`sales.orders --from ${good.name}`) }],
      [],
    ]);
    expect((await manifests())[0]?.damaged?.why).toMatch(
      /^in sales\.orders, \d+\.dcgs_snapshot is missing$/,
    );
    expect((await restored({ scopeText: 'sales.orders', backupName: good.name })).problems).toEqual(
      [],
    );
  });

  it('marks the table as not compared and offers no swap if the file list is unreadable', async () => {
    s3.overwrite(inFolder(await backUp(), 'files/hr'));
    const { results, beside } = await restored({ scopeText: 'hr.people' });
    const message =
      'hr.people_restored may differ from the backup: the list of the files of hr cannot be read.';
    expect(results?.find(({ item }) => item === 'table')).toMatchObject({
      kind: 'not-compared',
      message,
    });
    expect(beside).toBeUndefined();
  });

  it('refuses a damaged database, and suggests the newest backup that has it intact', async () => {
    const [good, spoilt] = [await backUp(), await backUp()];
    s3.lose(inSales(spoilt, DATA));
    expect((await restored({ scopeText: 'sales' })).problems).toMatchObject([
      {
        message: expect.stringMatching(/^The backup \w+ is damaged: in sales\.orders, /),
        hint: expect.stringContaining(`npm run restore -- sales --from ${good.name}`),
      },
    ]);
  });

  it('allows restoring a table although another table is damaged', async () => {
    s3.lose(inSales(await backUp(), DATA));
    expect((await restored({ scopeText: 'sales.items' })).problems).toEqual([]);
    expect((await restored({ scopeText: 'sales' })).problems).toMatchObject([
      { code: 'E_ROWS_LOST' },
    ]);
  });

  it('uses the copy of a lost manifest, and warns about it', async () => {
    const backup = await backUp();
    s3.lose(inFolder(backup, String.raw`manifest\.json`));
    expect(await restored({ scopeText: 'hr.people', backupName: backup.name })).toMatchObject({
      outcome: 'differs',
      problems: [],
      dangers: expect.arrayContaining([
        expect.stringContaining('is damaged: manifest.json is missing'),
      ]),
    });
  });

  it('warns when `all` is restored from a backup of only some databases', async () => {
    await run({ databases: ['hr'] });
    starrocks.catalog.databases.clear();
    expect(await restored({ scopeText: 'all' })).toMatchObject({
      outcome: 'differs',
      problems: [],
      dangers: expect.arrayContaining([expect.stringMatching(/was made of hr only\.$/)]),
    });
  });

  it('accepts a backup whose checksums all changed, as after a copy into an encrypting bucket', async () => {
    const backup = await backUp();
    const { files } = backup.databases['sales'] ?? {};
    s3.overwrite(inSales(backup, ''));
    const listed = {
      bucket: bucketFor(desired.cluster),
      backupName: backup.name,
      snapshotName: backup.databases['sales']?.snapshot ?? '',
    };
    expect(files && (await checkSnapshotFiles(listed, files, null))).toEqual({
      losses: [],
      unreadListParts: [],
    });
  });
});

describe('an incomplete backup', () => {
  it('that is damaged is reported by the test restore, the backup list, status and the alerts', async () => {
    const backup = await backUp();
    s3.lose(inSales(backup, '__meta'));
    for (const _time of ['first', 'again']) {
      const report = await runTestRestore(options(), {
        polling: quick,
        access: new BackupConnections(options(), gap),
      });
      expect(report).toMatchObject({ outcome: 'failed', problems: [{ code: 'E_ROWS_LOST' }] });
      // A sample that happens to be from `sales` fails with the same code.
      expect(JSON.stringify(report)).toContain('nothing came back, because it is damaged');
    }
    expect(backupListText(await manifests())).toMatch(
      /3 tables\n {2}DAMAGED: in sales, __meta is missing$/,
    );
    expect(await findings()).toMatchObject([
      { found: `that the newest, ${backup.name}, is damaged: in sales, __meta is missing` },
      { kind: 'no-new-backup', found: 'none' },
    ]);
    expect(
      renderBackupPrometheusRules(options().desired.cluster, await manifests()).match(
        /starrocks_\w+/g,
      ),
    ).toEqual(['starrocks_incomplete_backup_timestamp_seconds']);
  });

  it('without users is flagged in the backup list and status, also if release 0.4.0 made it', async () => {
    starrocks.refuse = sql => (sql === 'SHOW ROLES' ? 'not today' : undefined);
    await run();
    const bucket = bucketFor(desired.cluster);
    const { gaps, proven: _, ...of040 } = (await manifests())[0] ?? expect.unreachable();
    for (const manifest of [{ ...of040, gaps }, of040]) {
      await bucket.writeManifest(manifest as Backup);
      expect(backupListText(await manifests())).toMatch(/\n {2}WITHOUT users, roles and grants$/);
      expect(await findings()).toMatchObject([
        {
          found: expect.stringMatching(/, has no users, roles and grants$/),
          hint: expect.stringMatching(/^The backup is usable, /),
        },
      ]);
    }
  });

  it('that lacks a database is flagged in the backup list and status, even if a recent full one exists', async () => {
    await backUp();
    starrocks.refuse = sql =>
      sql.startsWith('BACKUP SNAPSHOT `sales`') ? 'no healthy replica' : undefined;
    await run();
    expect(backupListText(await manifests())).toMatch(/1 table\n {2}WITHOUT sales\n/);
    expect(await findings()).toMatchObject([
      {
        found: expect.stringMatching(/, lacks sales$/),
        hint: expect.stringMatching(/^This backup is not counted as usable/),
      },
    ]);
  });
});
