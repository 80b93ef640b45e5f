import { describe, expect, it } from 'vitest';
import {
  compareTable,
  isAsRestored,
  type LiveTable,
  type RowCounts,
  type SavedTable,
  tableDigest,
} from '#deploy/features/backup/decide/compare-table.ts';

const partitionsOf = (
  versions: Readonly<Record<string, number>>,
  writtenAt = '2026-12-24 01:00:00',
) =>
  new Map(
    Object.entries(versions).map(([name, version]) => [
      name,
      { version, subPartitionIds: name, writtenAt, bytes: 0 },
    ]),
  );

const VERSIONS = { p1: 5, p2: 2, p3: 9 };
const COUNTS = { p1: [5, 100], p2: [2, 7], p3: [9, 1] } as const;
const saved: SavedTable = {
  name: 't',
  partitions: partitionsOf(VERSIONS),
  rowCounts: COUNTS,
  schema: ['a', 3],
  whyCountsProveNothing: null,
};
const live: LiveTable = { name: 't', id: 20, partitions: partitionsOf(VERSIONS), schema: ['a', 3] };

const compare = (
  now: Partial<LiveTable>,
  counts: RowCounts[string] = COUNTS,
  before: Partial<SavedTable> = {},
) => compareTable({ ...saved, ...before }, { ...live, ...now }, { counts, failure: undefined });

describe('a restored table, compared with its backup,', () => {
  it('is verified if each partition has the version and the rows of the backup', () => {
    expect(compare({})).toEqual({
      kind: 'verified',
      why: '',
      equalPartitionCount: 3,
      rowsInEqualPartitions: 108,
    });
  });

  it('gets the verdict "lost" if a partition has fewer rows', () => {
    expect(compare({}, { ...COUNTS, p1: [5, 97] })).toMatchObject({
      kind: 'lost',
      why: 'partition p1 has 97 of 100 rows',
    });
  });

  it('gets the verdict "failed", not "lost", if a partition is missing', () => {
    const partitions = partitionsOf({ p1: 5, p2: 2 });
    expect(compare({ partitions })).toMatchObject({
      kind: 'failed',
      why: 'partition p3 is missing',
    });
  });

  it('gets the verdict "uncounted" if a partition changed during the backup', () => {
    const rowCounts = { p1: [4, 90], p2: COUNTS.p2 } as const;
    expect(compare({}, COUNTS, { rowCounts })).toMatchObject({
      kind: 'uncounted',
      equalPartitionCount: 1,
      rowsInEqualPartitions: 7,
    });
  });

  it('gets the verdict "not-compared" if counting its rows fails', () => {
    const counted = { counts: { p1: COUNTS.p1 }, failure: 'counting failed' };
    expect(compareTable(saved, live, counted)).toMatchObject({
      kind: 'not-compared',
      why: 'counting failed',
    });
  });

  it.each([
    ['a partition has another version', { partitions: partitionsOf({ ...VERSIONS, p1: 6 }) }],
    ['it has a further partition with rows', { partitions: partitionsOf({ ...VERSIONS, p4: 2 }) }],
    ['it has other columns', { schema: ['b', 3] as const }],
  ])('gets the verdict "not-compared" if %s', (_, now) =>
    expect(compare(now).kind).toBe('not-compared'),
  );

  it('is verified even if it has an extra empty partition', () => {
    expect(compare({ partitions: partitionsOf({ ...VERSIONS, tomorrow: 1 }) }).kind).toBe(
      'verified',
    );
  });

  it('without partitions is compared with the backup although it has a new name', () => {
    const before = { partitions: partitionsOf({ t: 5 }), rowCounts: { t: [5, 4] as const } };
    const now = { name: 't_restored', partitions: partitionsOf({ t_restored: 5 }) };
    expect(compare(now, { t_restored: [5, 3] }, before).why).toBe('partition t has 3 of 4 rows');
  });
});

describe('after a killed restore, a table', () => {
  const job = {
    id: 10,
    snapshotName: 's',
    state: 'finished',
    finishedAt: '2026-12-24 02:00:00',
  } as const;
  const byJob = (now: Partial<LiveTable>) =>
    isAsRestored({ ...live, ...now }, saved, { kind: 'job', job });
  const byRecord = (now: Partial<LiveTable>) =>
    isAsRestored({ ...live, ...now }, saved, {
      kind: 'recorded',
      digestsByTable: { t: tableDigest(live) },
    });

  it('is recognised as the restored table if it is unchanged', () =>
    expect([byJob({}), byRecord({})]).toEqual([true, true]));

  it.each([
    ['it is an older table of that name', { id: 5 }],
    ['a column was dropped and added again', { schema: ['a', 5] as const }],
    [
      'it was emptied and filled to the same version',
      {
        partitions: new Map(live.partitions).set('p2', {
          bytes: 0,
          version: 2,
          subPartitionIds: 'new',
          writtenAt: '2026-12-24 03:00:00',
        }),
      },
    ],
  ])('is not recognised as the restored table if %s', (_, now) =>
    expect([byJob(now), byRecord(now)]).toEqual([false, false]),
  );
});
