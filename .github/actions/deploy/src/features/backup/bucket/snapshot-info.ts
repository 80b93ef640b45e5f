import type { PartitionVersionsByTable } from '../decide/compare-table.ts';
import {
  combineSubPartitionVersions,
  PLACEHOLDER_PARTITION_NAME,
} from '../starrocks/partitions.ts';
import type { BackupBucket } from './backup-bucket.ts';

type ByName<T> = Readonly<Record<string, T>>;

interface InfoPartition {
  readonly id: number;
  readonly version: number;
  readonly indexes: ByName<{ readonly tablets: ByName<unknown> }>;
  readonly subPartitions?: ByName<InfoPartition>;
}

/**
 * The content of a snapshot's `__info` file, in which StarRocks lists the tables, partitions and tablets
 * (BackupJobInfo.toJson). It does not list the data files.
 */
export interface SnapshotInfo {
  /** The id of the database. */
  readonly id: number;
  /** The tables and views in the snapshot, by name. */
  readonly backup_objects: ByName<{
    readonly id: number;
    readonly partitions: ByName<InfoPartition>;
  }>;
}

/**
 * Finds a snapshot's `__info` file, which StarRocks writes last. Returns its name, and the timestamp in that name,
 * which RESTORE needs.
 * @returns null if the snapshot is not completely uploaded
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

/** Reads a snapshot's `__info` file. @returns null if it is missing or cannot be parsed */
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

/**
 * Returns the sub-partitions of a partition, or the partition itself if none are listed. Older StarRocks releases list
 * sub-partitions only for a partition that has grown beyond one.
 */
function subPartitionsOf(partition: InfoPartition): InfoPartition[] {
  const subPartitions = Object.values(partition.subPartitions ?? {});
  return subPartitions.length === 0 ? [partition] : subPartitions;
}

/** Returns the partitions as they were at the moment of the snapshot, by table and name. */
export function snapshotPartitionVersions({
  backup_objects,
}: SnapshotInfo): PartitionVersionsByTable {
  const versionsOf = (partitions: ByName<InfoPartition>) =>
    new Map(
      Object.entries(partitions)
        .filter(([name]) => name !== PLACEHOLDER_PARTITION_NAME)
        .map(([name, partition]) => [
          name,
          combineSubPartitionVersions(subPartitionsOf(partition)),
        ]),
    );

  return new Map(
    Object.entries(backup_objects).map(([table, { partitions }]) => [
      table,
      versionsOf(partitions),
    ]),
  );
}

/**
 * Finds names that an FE without UTF-8 has garbled: it writes `?` for each non-ASCII character. StarRocks cannot
 * restore such a snapshot as a whole, nor any of its tables if two names have become equal.
 * @param tables the tables that the snapshot should hold
 * @returns the tables with a garbled table, partition or rollup name; null if no name is garbled, not even a view's
 */
export function tablesWithGarbledNames(
  { backup_objects }: SnapshotInfo,
  tables: readonly string[],
): string[] | null {
  const namesByTable = new Map(
    Object.entries(backup_objects).map(([table, { partitions }]) => {
      const rollups = Object.values(partitions)
        .flatMap(subPartitionsOf)
        .flatMap(({ indexes }) => Object.keys(indexes));
      return [table, [table, ...Object.keys(partitions), ...rollups]];
    }),
  );

  const isGarbled = (name: string): boolean => /[?\ufffd]/.test(name) && !tables.includes(name);
  const hasGarbledName = [...namesByTable.values()].flat().some(isGarbled);
  if (!hasGarbledName) return null;

  // The snapshot does not list a table under its real name if that name itself was garbled.
  return tables.filter(
    table => namesByTable.get(table)?.some(isGarbled) ?? /\P{ASCII}/u.test(table),
  );
}
