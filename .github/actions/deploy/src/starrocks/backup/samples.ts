import type { BackupBucket } from './backup-bucket.ts';
import type { SamplePartition } from './choose-sample.ts';
import type { ClusterSql } from './cluster-sql.ts';
import type { BackupManifest } from './manifest.ts';
import { readPartitions } from './partitions.ts';
import { isCountCurrent, type RowCounts } from './row-counts.ts';

interface Sizes {
  /** Bytes of a partition, and of its whole table. */
  partition: number;
  readonly table: { bytes: number };
}

/**
 * Returns the sizes in a snapshot by partition id. The live cluster's sizes may be much smaller, or not yet reported.
 */
async function sizesIn(bucket: BackupBucket, snapshot: string): Promise<ReadonlyMap<string, Sizes>> {
  const tables = new Map<string, Sizes['table']>();
  const found = new Map<string, Sizes>();
  for await (const page of bucket.snapshotObjects(snapshot)) {
    for (const { name, size } of page) {
      const [, tableId = '', id = ''] = /\/__tbl_(\d+)\/__part_(\d+)\//.exec(name) ?? [];
      if (id === '') continue;
      const table = tables.get(tableId) ?? { bytes: 0 };
      const sizes = found.get(id) ?? { partition: 0, table };
      table.bytes += size;
      sizes.partition += size;
      tables.set(tableId, table);
      found.set(id, sizes);
    }
  }
  return found;
}

/**
 * Returns the partitions of a backup that have rows, and whose size in the bucket is known.
 * @param counts by database
 */
export async function sampleCandidates(
  { sql, bucket }: { readonly sql: ClusterSql; readonly bucket: BackupBucket },
  { databases }: Pick<BackupManifest, 'databases'>,
  counts: Readonly<Record<string, RowCounts>>,
): Promise<SamplePartition[]> {
  const found: SamplePartition[] = [];
  for (const [database, { snapshot }] of Object.entries(databases)) {
    const now = await readPartitions(sql, database);
    const sizes = await sizesIn(bucket, snapshot);
    for (const [table, partitions] of Object.entries(counts[database] ?? {})) {
      for (const [name, counted] of Object.entries(partitions)) {
        const [, rows, ids = ''] = counted;
        const parts = ids.split(' ').map(id => sizes.get(id));
        if (rows === 0 || !parts.every(part => part !== undefined)) continue;
        // An unpartitioned table has one partition, named after the table. The whole table is restored then.
        const partition = name === table ? null : name;
        const bytes = parts.reduce((sum, part) => (partition === null ? part.table.bytes : sum + part.partition), 0);
        found.push({
          database,
          table,
          partition,
          bytes,
          unchanged: isCountCurrent(now.get(table)?.get(name), counted),
        });
      }
    }
  }
  return found;
}
