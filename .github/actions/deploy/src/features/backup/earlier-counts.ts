import type { BackupBucket } from './bucket/backup-bucket.ts';
import {
  isRowCountStillValid,
  type LivePartition,
  type RowCounts,
} from './decide/compare-table.ts';
import type { Backup, CopiedDatabase, TableSchema } from './decide/manifest.ts';

/** A database as its last backup has counted it. */
export interface EarlierCounts extends Pick<CopiedDatabase, 'as_of' | 'schemas'> {
  readonly rowCounts: RowCounts;
}

/**
 * Returns, by database, the counts of this cluster's last backup of it. Another cluster gives the same ids to other
 * partitions. After a damaged backup there are none, because a wrong count may be what has failed its test restore.
 * @param backups the newest first
 */
export async function readEarlierCounts(
  bucket: BackupBucket,
  backups: readonly Backup[],
): Promise<ReadonlyMap<string, EarlierCounts>> {
  const ownBackups = backups.filter(backup => backup.foreign !== true);

  const countsByDatabase = new Map<string, EarlierCounts>();
  for (const backup of ownBackups) {
    const unseenDatabases = Object.entries(backup.databases).filter(
      ([name]) => !countsByDatabase.has(name),
    );
    if (unseenDatabases.length === 0) continue;

    const counts = backup.damaged === undefined ? await bucket.rowCountsOf(backup) : null;
    for (const [name, { as_of, schemas = {} }] of unseenDatabases)
      countsByDatabase.set(name, { as_of, schemas, rowCounts: counts?.get(name) ?? {} });
  }
  return countsByDatabase;
}

/**
 * Returns a function that gives the rows of a partition, if they cannot have changed since they were counted.
 * @param schemas by table, as they are now
 */
export function rowsOfUnchanged(
  earlier: EarlierCounts,
  schemas: Readonly<Record<string, TableSchema>>,
): (table: string, partitionName: string, partition: LivePartition) => number | undefined {
  const copiedAt = Date.parse(earlier.as_of);

  return (table, partitionName, partition) => {
    const count = earlier.rowCounts[table]?.[partitionName];
    if (!Array.isArray(count) || !isRowCountStillValid(partition, count)) return undefined;

    // Dropping a key column merges rows, and keeps the version.
    const hasSameSchema =
      schemas[table] !== undefined && `${schemas[table]}` === `${earlier.schemas?.[table]}`;
    if (!hasSameSchema) return undefined;

    // A cluster that was recovered from older metadata gives the same version to other rows.
    const writtenAt = Date.parse(`${partition.writtenAt.replace(' ', 'T')}+08:00`);
    const [, rows] = count;
    return writtenAt <= copiedAt ? rows : undefined;
  };
}
