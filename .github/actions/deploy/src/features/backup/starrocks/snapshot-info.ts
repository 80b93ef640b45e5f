import type { BackupBucket } from './backup-bucket.ts';
import { combineSubPartitionVersions, type PartitionVersion } from './partitions.ts';

type ByName<T> = Readonly<Record<string, T>>;

interface InfoPartition {
  readonly id: number;
  readonly version: number;
  readonly indexes: ByName<{ readonly tablets: ByName<unknown> }>;
  readonly subPartitions?: ByName<InfoPartition>;
}

/** StarRocks' `__info` file, which says what a snapshot holds (BackupJobInfo.toJson). It names no file. */
export interface SnapshotInfo {
  /** The id of the database. */
  readonly id: number;
  /** Tables and views. */
  readonly backup_objects: ByName<{ readonly id: number; readonly partitions: ByName<InfoPartition> }>;
}

/**
 * Returns the file that StarRocks writes last, and the time in its name, which RESTORE needs.
 * @returns null if the snapshot is not whole in the bucket
 */
export async function findSnapshotInfoFile(
  bucket: BackupBucket,
  snapshot: string,
): Promise<{ readonly name: string; readonly timestamp: string } | null> {
  for await (const page of bucket.snapshotObjects(snapshot, '__info_')) {
    for (const { name } of page) {
      const timestamp = /^__info_([\d-]+)\.(?!part$)\w+$/.exec(name)?.[1];
      if (timestamp !== undefined) return { name, timestamp };
    }
  }
  return null;
}

/** @returns null if the bucket has none that can be read */
export async function readSnapshotInfo(
  bucket: BackupBucket,
  snapshot: string,
): Promise<(SnapshotInfo & { readonly timestamp: string }) | null> {
  const file = await findSnapshotInfoFile(bucket, snapshot);
  if (file === null) return null;
  const text = await bucket.readOfSnapshot(snapshot, file.name);
  try {
    const info = JSON.parse(text);
    return info?.backup_objects instanceof Object ? { ...info, timestamp: file.timestamp } : null;
  } catch {
    return null;
  }
}

/** Returns the sub-partitions of a partition that has grown. Older releases list none for other partitions. */
function partsOf(partition: InfoPartition): InfoPartition[] {
  const parts = Object.values(partition.subPartitions ?? {});
  return parts.length === 0 ? [partition] : parts;
}

/** Returns the partitions as they were at the moment of the snapshot, by table and name. */
export const snapshotPartitionVersions = ({
  backup_objects,
}: SnapshotInfo): ReadonlyMap<string, ReadonlyMap<string, PartitionVersion>> =>
  new Map(
    Object.entries(backup_objects).map(([table, { partitions }]) => [
      table,
      new Map(
        Object.entries(partitions).map(([name, partition]) => [name, combineSubPartitionVersions(partsOf(partition))]),
      ),
    ]),
  );

/**
 * Finds names that an FE without UTF-8 has garbled: it writes `?` for each non-ASCII character. StarRocks cannot
 * restore such a snapshot as a whole, nor any of its tables if two names have become equal.
 * @param tables the tables that the snapshot should hold
 * @returns the tables with a garbled table, partition or rollup name; null if no name is garbled, not even a view's
 */
export function tablesWithGarbledNames({ backup_objects }: SnapshotInfo, tables: readonly string[]): string[] | null {
  const isSpoilt = (name: string): boolean => /[?\ufffd]/.test(name) && !tables.includes(name);
  const names = new Map(
    Object.entries(backup_objects).map(([table, { partitions }]) => {
      const rollups = Object.values(partitions)
        .flatMap(partsOf)
        .flatMap(({ indexes }) => Object.keys(indexes));
      return [table, [table, ...Object.keys(partitions), ...rollups]];
    }),
  );
  if (![...names.values()].flat().some(isSpoilt)) return null;
  return tables.filter(table => names.get(table)?.some(isSpoilt) ?? /\P{ASCII}/u.test(table));
}
