import { describe, expect, it } from 'vitest';
import { runBackup } from '#deploy/features/backup/back-up.ts';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import {
  filesOfResumableBackups,
  unfinishedBackups,
} from '#deploy/features/backup/bucket/unfinished-backup.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import {
  bucketFor,
  clock,
  clusterWithBucket,
  desired,
  fe,
  gap,
  manifests,
  optionsOf,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

const HOUR = 3_600_000;
/** No job is still, however long a test holds it. */
const pace = { pollMs: 3000, stallLimitMs: HOUR };

const isUpload = (doing: string): boolean => /^backing up .*: uploading/.test(doing);
const later = (hours: number) => clock.pass(hours * HOUR);
const begun = () => fe.statements.filter(sql => sql.startsWith('BACKUP')).length;
const days = async () => (await manifests()).map(({ name }) => name.slice(0, 11));

function backUp(
  hear: (doing: string, stop: () => void) => void = () => undefined,
  more: Partial<RunOptions> = {},
) {
  const cancel = new AbortController();
  const options = {
    ...optionsOf(cancel.signal, false, ({ activity }) =>
      hear(activity ?? '', () => cancel.abort()),
    ),
    ...more,
  };
  return runBackup(options, { polling: pace, access: new BackupConnections(options, gap) });
}

/** Holds the uploads of all snapshots of a day. */
function hold(day: string): void {
  starrocks.faults.hold = (database, state) =>
    state === 'UPLOADING' && starrocks.jobOf(database)['SnapshotName']?.includes(day)
      ? ''
      : undefined;
}

async function interrupted(more: Partial<RunOptions> = {}) {
  hold('20261224');
  const report = await backUp((doing, stop) => isUpload(doing) && stop(), more);
  starrocks.faults.hold = () => undefined;
  return report;
}

describe('an interrupted backup run', () => {
  it('has started all databases and writes no manifest; the next run completes the backup', async () => {
    expect((await interrupted()).problems).toMatchObject([{ code: 'E_CANCELLED' }]);
    expect([begun(), await manifests()]).toEqual([2, []]);
    later(1);
    const next = await backUp();
    expect([next.outcome, next.dangers, begun()]).toEqual([
      'changed',
      [
        expect.stringMatching(
          /^This run completed the backup 20261224T01\w+, which is as of 2026-12-24 01:00 UTC\.$/,
        ),
      ],
      2,
    ]);
    expect([await days(), await unfinishedBackups(bucketFor(desired.cluster))]).toEqual([
      ['20261224T01'],
      [],
    ]);
    expect([(await backUp()).dangers, begun()]).toEqual([[], 4]);
  });

  it('that could not read the roles has that gap reported by the next run', async () => {
    starrocks.refuse = sql => (sql === 'SHOW ROLES' ? 'not today' : undefined);
    await interrupted();
    starrocks.refuse = () => undefined;
    const { outcome, dangers } = await backUp();
    expect([outcome, dangers[0]]).toEqual([
      'differs',
      expect.stringMatching(/^The backup has no .*not today\.$/),
    ]);
  });

  it('keeps its row counts, even if rows are written before the next run', async () => {
    await interrupted();
    starrocks.load('hr', { people: 9 });
    await backUp();
    const rows = String(
      await bucketFor(desired.cluster).readBytes(`${(await manifests())[0]?.name}/rows.json`),
    );
    expect(JSON.parse(rows).hr.people.p1).toEqual([2, 7, expect.any(String)]);
  });

  it('is completed by the next run, which makes a second backup if a table was created meanwhile', async () => {
    await interrupted();
    starrocks.load('hr', { teams: 1 });
    later(1);
    expect((await backUp()).outcome).toBe('changed');
    expect((await manifests()).map(({ databases }) => databases['hr']?.tables)).toEqual([
      ['people', 'teams'],
      ['people'],
    ]);
  });

  it('keeps its snapshot of a database that is dropped before the next run', async () => {
    starrocks.faults.hold = (database, state) =>
      database === 'sales' && state === 'UPLOADING' ? '' : undefined;
    await backUp((doing, stop) => doing.startsWith('backing up sales: ') && stop());
    starrocks.faults.hold = () => undefined;
    starrocks.drop('hr');
    expect((await backUp()).problems).toEqual([]);
    expect(await manifests()).toMatchObject([
      { databases: { sales: {}, hr: { tables: ['people'] } } },
    ]);
  });

  it('whose jobs were cancelled is not resumed: the next backup gets a new name', async () => {
    await interrupted();
    for (const database of ['sales', 'hr']) starrocks.answer(`CANCEL BACKUP FROM ${database}`);
    later(1);
    expect([(await backUp()).dangers, await days()]).toEqual([[], ['20261224T02']]);
  });

  it('of another cluster, or for other databases, is not resumed or deleted', async () => {
    await interrupted({ databases: ['hr'] });
    const bucket = bucketFor(desired.cluster);
    const [own] = await unfinishedBackups(bucket);
    const foreign = { ...own, name: '20261224T013000Z', cluster_id: '7', chosen: undefined };
    await bucket.write(`unfinished/${foreign.name}.json`, JSON.stringify(foreign));
    later(1);
    expect([(await backUp()).problems, await days()]).toEqual([[], ['20261224T02']]);
    expect(await unfinishedBackups(bucket)).toHaveLength(2);
  });

  it('has its files protected from cleanup for four days', async () => {
    await interrupted();
    const needed = async (hours: number) => {
      const { backupNames, snapshotNames } = await filesOfResumableBackups(
        bucketFor(desired.cluster),
        new Date(Date.now() + hours * HOUR),
      );
      return [backupNames.size, snapshotNames.size];
    };
    expect([await needed(95), await needed(97)]).toEqual([
      [1, 2],
      [0, 0],
    ]);
  });
});

it('if a copy takes 20 hours, each nightly run completes one backup and starts the next', async () => {
  await interrupted();
  for (const day of ['20261225', '20261226']) {
    clock.now = Date.parse(`2026-12-${day.slice(-2)}T01:00:00Z`);
    hold(day);
    const before = begun();
    const report = await backUp(doing => begun() > before && isUpload(doing) && later(3));
    expect([report.outcome, report.problems, report.dangers.at(-1)]).toEqual([
      'changed',
      [],
      expect.stringMatching(`^StarRocks is copying the next backup, ${day}T`),
    ]);
  }
  expect([await days(), begun()]).toEqual([['20261225T01', '20261224T01'], 6]);
});

it('a day after an interrupted backup, the next run completes it and also makes a new one if copying is fast', async () => {
  await interrupted();
  later(24);
  expect((await backUp()).headline).toMatch(/ as 20261225T01\w+$/);
  expect(await days()).toEqual(['20261225T01', '20261224T01']);
});

it('of two concurrent backup runs, the later one takes over and completes the backup', async () => {
  hold('20261224');
  let second: ReturnType<typeof backUp> | undefined;
  const first = await backUp(doing => {
    if (!isUpload(doing)) return;
    second ??= backUp(other => other.startsWith('backing up') && hold('no day'));
  });
  expect(first.problems).toMatchObject([
    { message: expect.stringContaining('Another run has taken over') },
  ]);
  expect([(await second)?.problems, begun(), await days()]).toEqual([[], 2, ['20261224T01']]);
});

it('a long upload reports how many bytes have reached the bucket', async () => {
  hold('20261224');
  let told = '';
  await backUp((doing, stop) => {
    told = doing;
    if (doing.includes('so far')) stop();
  });
  const files = [...starrocks.snapshots.values()]
    .flatMap(one => one.files)
    .filter(one => one.partition !== null);
  expect(told).toBe(
    `backing up 2 databases: uploading, ${files.map(({ body }) => body).join('').length} B so far`,
  );
});

describe('a backup of chosen databases', () => {
  const declaring = (databases: readonly string[]): Partial<RunOptions> => {
    const { desired: own } = optionsOf(new AbortController().signal, false, () => undefined);
    const { backup } = own.cluster;
    return {
      desired: {
        ...own,
        cluster: { ...own.cluster, ...(backup && { backup: { ...backup, databases } }) },
      },
    };
  };

  it('holds only those and says so; the command line overrides cluster.yaml', async () => {
    const report = await backUp(undefined, { ...declaring(['sales']), databases: ['hr'] });
    expect([report.headline, report.advice]).toEqual([
      expect.stringMatching(/^backed up 1 chosen database with 1 table /),
      ['The backup leaves out sales, as chosen.'],
    ]);
    const [{ chosen, databases = {} } = {}] = await manifests();
    expect([chosen, Object.keys(databases)]).toEqual([['hr'], ['hr']]);
  });

  it('is refused if a name on the command line does not exist', async () => {
    const report = await backUp(undefined, { databases: ['sales', 'HR'] });
    expect([report.outcome, report.problems, begun()]).toMatchObject([
      'refused',
      [
        {
          message: 'The cluster has no database HR.',
          hint: 'These have tables: sales, hr. Without a choice, a backup takes those of `backup.databases`, or all.',
        },
      ],
      0,
    ]);
  });

  it('warns in a dry run if a database listed in cluster.yaml does not exist', async () => {
    const { dangers } = await backUp(undefined, { ...declaring(['sales', 'gone']), dryRun: true });
    expect(dangers).toEqual([expect.stringContaining('the cluster has no database gone')]);
  });

  it('fails if a database listed in cluster.yaml does not exist, but backs up the others', async () => {
    expect((await backUp(undefined, declaring(['sales', 'gone']))).outcome).toBe('failed');
    expect(await manifests()).toMatchObject([
      { databases: { sales: {} }, missing: [{ what: 'gone' }] },
    ]);
  });
});
