import { expect, it } from 'vitest';
import type { BackupBucket } from '#deploy/features/backup/bucket/backup-bucket.ts';
import {
  type SnapshotInfo,
  snapshotPartitionVersions,
  tablesWithGarbledNames,
} from '#deploy/features/backup/bucket/snapshot-info.ts';
import { lostManifestPlaceholder } from '#deploy/features/backup/decide/manifest.ts';
import {
  PLACEHOLDER_PARTITION_NAME,
  readPartitions,
} from '#deploy/features/backup/starrocks/partitions.ts';
import { samplePartitionCandidates } from '#deploy/features/backup/starrocks/test-restore-data.ts';
import type { ClusterSql } from '#deploy/remote/starrocks/session/cluster-sql.ts';

const part = (id: number, version: number, index = 'orders') => ({
  id,
  version,
  indexes: { [index]: { tablets: {} } },
});
const infoOf = (
  tables: Readonly<Record<string, SnapshotInfo['backup_objects'][string]['partitions']>>,
): SnapshotInfo => ({
  id: 1,
  backup_objects: Object.fromEntries(
    Object.entries(tables).map(([name, partitions]) => [name, { id: 2, partitions }]),
  ),
});

/** Answers with rows of partitions_meta. */
const sqlWith = (...rows: readonly (readonly [name: string, id: number, version: number])[]) =>
  ({
    once: async () =>
      rows.map(([PARTITION_NAME, id, version]) => ({
        TABLE_NAME: 'orders',
        PARTITION_NAME,
        PARTITION_ID: `${id}`,
        VISIBLE_VERSION: `${version}`,
        IS_TEMP: '0',
      })),
  }) as unknown as ClusterSql;

it('a partition with sub-partitions gets the same combined version from the cluster and from a snapshot', async () => {
  const info = infoOf({
    orders: {
      p1: { ...part(8, 3), subPartitions: { 10: part(10, 2), 9: part(9, 3) } },
      [PLACEHOLDER_PARTITION_NAME]: part(11, 1),
    },
  });
  const now = await readPartitions(
    sqlWith(['p1', 9, 3], ['p1', 10, 2], [PLACEHOLDER_PARTITION_NAME, 11, 1]),
    'sales',
  );
  expect(snapshotPartitionVersions(info).get('orders')).toEqual(
    new Map([['p1', { version: 4, subPartitionIds: '9 10' }]]),
  );
  expect(now.get('orders')).toEqual(
    new Map([['p1', { version: 4, subPartitionIds: '9 10', writtenAt: '', bytes: 0 }]]),
  );
});

it('garbled names of tables, partitions, rollups and views are detected, but a real question mark is not flagged', () => {
  const good = { 'why?': { 'why?': part(1, 2, 'why?') } };
  const spoilt = (tables: Parameters<typeof infoOf>[0], name: string) =>
    tablesWithGarbledNames(infoOf({ ...good, ...tables }), ['why?', name]);
  expect(spoilt({ 明细: { 明细: part(2, 2, '明细') } }, '明细')).toBeNull();
  expect(spoilt({ '??': { '??': part(2, 2, '??') } }, '明细')).toEqual(['明细']);
  expect(spoilt({ orders: { 'p??': part(2, 2) } }, 'orders')).toEqual(['orders']);
  expect(spoilt({ orders: { p1: part(2, 2, 'by_??') } }, 'orders')).toEqual(['orders']);
  expect(spoilt({ orders: { p1: part(2, 2) }, '???': {} }, 'orders')).toEqual([]);
});

it('a test restore takes partition sizes from the bucket, and skips partitions of unknown size', async () => {
  const objects = [
    [10, 2 ** 41],
    [10, 5],
    [20, 7],
    [40, 1],
  ].map(([id, size]) => ({
    name: `__ss_content/__db_1/__tbl_2/__part_${id}/__idx_3/__4/a.dat.b`,
    size,
    etag: '',
  }));
  const bucket = { snapshotObjects: () => [objects] } as unknown as BackupBucket;
  const orders = {
    truncated: [2, 9, '10'],
    orders: [2, 9, '20'],
    unknown: [2, 9, '30'],
    empty: [1, 0, '40'],
  } as const;
  const databases = { sales: { snapshot: 's', timestamp: '', as_of: '', tables: ['orders'] } };
  const samples = await samplePartitionCandidates(
    { sql: sqlWith(['truncated', 50, 1]), bucket },
    { ...lostManifestPlaceholder('a'), databases },
    new Map([['sales', { orders }]]),
  );
  expect(samples.map(({ partition, bytes }) => [partition, bytes])).toEqual([
    ['truncated', 2 ** 41 + 5],
    [null, 2 ** 41 + 13],
  ]);
});
