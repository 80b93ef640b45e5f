import { beforeEach, describe, expect, it } from 'vitest';
import { backupsBeyondRetention } from '#deploy/features/backup/decide/decide-backup.ts';
import { type Backup, repositoryName } from '#deploy/features/backup/decide/manifest.ts';
import { loseRows } from '../../../backup-model/staged-starrocks.ts';
import {
  bucketFor,
  clusterWithBucket,
  desired,
  manifests,
  own,
  play,
  run,
  starrocks,
} from './cluster-with-bucket.ts';

const backup = (day: number, more: Partial<Backup> = {}): Backup => ({
  format: 1,
  name: `202601${String(day).padStart(2, '0')}T000000Z`,
  cluster: desired.cluster,
  release: '4.1.8',
  repository: repositoryName(desired.cluster),
  missing: [],
  proven: false,
  databases: { sales: { snapshot: `sales_${day}`, timestamp: '1', as_of: '', tables: ['orders'] } },
  ...more,
});

describe('backup retention', () => {
  const days = (all: readonly Backup[], keep: number) =>
    backupsBeyondRetention(all, { keep, every: '1d' }).map(({ name }) => Number(name.slice(6, 8)));
  const missing = [{ what: 'hr', why: 'no healthy replica' }];

  it('deletes only the oldest backups beyond the number that cluster.yaml keeps', () => {
    expect(days([backup(4), backup(3), backup(2), backup(1)], 2)).toEqual([2, 1]);
    expect(days([backup(4), backup(3)], 2)).toEqual([]);
  });

  it('keeps the last backup of a dropped database, however many backups follow', () => {
    const databases = {
      ...backup(1).databases,
      hr: { snapshot: 'hr', timestamp: '1', as_of: '', tables: ['staff'] },
    };
    const all = [
      backup(5),
      backup(4),
      backup(3),
      backup(2, { databases }),
      backup(1, { databases }),
    ];
    expect(days(all, 2)).toEqual([3, 1]);
  });

  it('lets many backups of one day push out no more than one backup does', () => {
    const ofOneDay = [12, 11, 10].map(hour => backup(4, { name: `20260104T${hour}0000Z` }));
    expect(days([...ofOneDay, backup(3), backup(2), backup(1)], 3)).toEqual([1]);
    expect(days([backup(6), backup(5), ...ofOneDay], 2)).toEqual([4, 4, 4]);
  });

  it('keeps the newest backup that passed a test restore', () => {
    const all = [backup(4), backup(3), backup(2, { proven: true }), backup(1, { proven: true })];
    expect(days(all, 1)).toEqual([3, 1]);
  });

  it('keeps an older backup that has data which the newer ones lack', () => {
    expect(days([backup(4, { missing }), backup(3, { missing }), backup(2), backup(1)], 1)).toEqual(
      [1],
    );
  });

  it('counts neither damaged backups nor their test restores', () => {
    const damaged = { why: 'in sales.orders, a.dat is missing', by: 'check' } as const;
    const all = [
      backup(5, { damaged }),
      backup(4),
      backup(3, { damaged, proven: true }),
      backup(2, { proven: true }),
    ];
    expect(days(all, 1)).toEqual([3]);
  });

  it('neither deletes nor counts the backups of another cluster', () => {
    const foreign = true;
    expect(days([backup(4, { foreign }), backup(3), backup(2, { foreign }), backup(1)], 1)).toEqual(
      [1],
    );
  });

  it('keeps an older backup with users or metadata that the newer ones lack', () => {
    const gaps = [{ what: 'users, roles and grants', why: 'access denied' }];
    expect(days([backup(4, { gaps }), backup(3, { gaps }), backup(2), backup(1)], 1)).toEqual([
      3, 1,
    ]);
    const metadata = { host: '10.0.0.1', image: 7, parts: 1, sha256: '' };
    expect(days([backup(3), backup(2, { metadata }), backup(1, { metadata })], 1)).toEqual([1]);
  });

  it("does not count a backup that holds only this program's test rows", () => {
    const databases = {
      starrocks_ha_write_check: { snapshot: 's', timestamp: '1', as_of: '', tables: ['loaded'] },
    };
    expect(days([backup(2, { databases }), backup(1)], 1)).toEqual([]);
    expect(days([backup(3, { databases }), backup(2), backup(1)], 2)).toEqual([]);
  });

  it('keeps a full backup when the newer ones have only chosen databases', () => {
    const chosen = ['sales'];
    expect(days([backup(4, { chosen }), backup(3, { chosen }), backup(2), backup(1)], 1)).toEqual([
      3, 1,
    ]);
  });

  it('keeps a backup with data when the newer ones are of an empty cluster', () => {
    expect(
      days([backup(4, { databases: {} }), backup(3, { databases: {} }), backup(2), backup(1)], 1),
    ).toEqual([1]);
  });
});

describe('old backups in the bucket', () => {
  clusterWithBucket();

  const repository = `__starrocks_repository_${repositoryName(desired.cluster)}`;
  const write = async (one: Backup) => {
    await bucketFor(desired.cluster).write(`${one.name}/manifest.json`, JSON.stringify(one));
    await bucketFor(desired.cluster).write(`${one.name}/rows.json`, '{}');
    for (const { snapshot } of Object.values(one.databases)) await copy(snapshot);
  };
  const copy = async (snapshot: string) => {
    for (const file of ['__info_1.a', '__meta.b', '__ss_content/__db_1/c.dat'])
      await bucketFor(repository).write(`__ss_${snapshot}/${file}`, 'data');
  };
  /** Days whose manifest is there, and snapshots that have files. */
  const left = async () => ({
    backups: (await manifests()).flatMap(({ name }) =>
      name.startsWith('202601') ? Number(name.slice(6, 8)) : [],
    ),
    data: [
      ...new Set(own().flatMap(name => /__ss_(sales_\d)\/.*\.\w+$/.exec(name)?.[1] ?? [])),
    ].sort(),
  });

  beforeEach(() => {
    play.keep = 2;
  });

  it('are deleted after a new backup, with their data and nothing else', async () => {
    for (const day of [1, 2, 3]) await write(backup(day));
    // Of an unfinished backup, and of another cluster in the same bucket.
    await copy('sales_9');
    await bucketFor(`${desired.cluster}-2`).write('20260101T000000Z/manifest.json', '{}');
    const report = await run();
    expect([report.problems, report.dangers, report.advice]).toEqual([
      [],
      [],
      ['2 old backups were deleted.'],
    ]);
    expect(await left()).toEqual({ backups: [3], data: ['sales_3', 'sales_9'] });
    expect(own().filter(name => /2026010[12]T.*\._S3rver_object$/.test(name))).toEqual([
      expect.stringContaining(`/${desired.cluster}-2/20260101T000000Z/manifest.json`),
    ]);
  });

  it('stay while somebody else restores or backs up', async () => {
    for (const day of [1, 2, 3]) await write(backup(day));
    starrocks.beginJob('restore', 'copy', 'sales_1');
    starrocks.faults.hold = database => (database === 'copy' ? '' : undefined);
    expect((await run()).dangers).toMatchSnapshot();
    expect(await left()).toMatchObject({
      backups: [3, 2, 1],
      data: ['sales_1', 'sales_2', 'sales_3'],
    });
  });

  it('stay if the new backup has lost rows', async () => {
    for (const day of [1, 2, 3]) await write(backup(day));
    starrocks.faults.onRestored = loseRows;
    expect(await run()).toMatchObject({ outcome: 'failed', problems: [{ code: 'E_ROWS_LOST' }] });
    expect(await left()).toMatchObject({ backups: [3, 2, 1] });
  });

  it('lose their manifest first, and the next run finishes an interrupted deletion', async () => {
    await write(backup(1));
    await bucketFor(desired.cluster).retire(backup(1));
    expect(await left()).toEqual({ backups: [], data: ['sales_1'] });
    await run();
    expect(await left()).toEqual({ backups: [], data: [] });
    expect(own().filter(name => name.includes('20260101T000000Z/'))).toEqual([]);
  });

  it('are deleted without the data that another backup shares', async () => {
    await write(backup(1));
    await write(backup(2, { databases: backup(1).databases }));
    await bucketFor(desired.cluster).retire(backup(1));
    await bucketFor(desired.cluster).deleteRetired();
    expect(await left()).toEqual({ backups: [2], data: ['sales_1'] });
  });
});
