import { parseStarRocksByteSize } from '../../../planner/world/gates.ts';
import { sqlLiteral } from '../../../remote/starrocks/quoting.ts';
import type { ClusterSql } from './cluster-sql.ts';

/** Identifies one state of a partition's rows. */
export interface PartitionVersion {
  /** The partition's data version, which starts at 1 and rises with each load. */
  readonly version: number;
  /**
   * The ids of the partition's sub-partitions, separated by spaces. The version alone is not enough, because INSERT
   * OVERWRITE and TRUNCATE replace a partition with a new one that may have the same version.
   */
  readonly ids: string;
}

export interface Partition extends PartitionVersion {
  /** The size of one replica as the BEs reported it: 0 for some minutes after the first load. */
  readonly bytes: number;
}

/** The partitions of a database, by table name and then by partition name. */
export type PartitionsByTable = ReadonlyMap<string, ReadonlyMap<string, Partition>>;

/** The name of the placeholder partition, always empty, that StarRocks adds to a table with expression partitioning. */
export const PLACEHOLDER_PARTITION_NAME = '$shadow_automatic_partition';

interface SubPartition {
  readonly id: number;
  readonly version: number;
}

/** Combines the versions of a partition's sub-partitions. A growing partition gets several of them. */
export const combineSubPartitionVersions = (parts: readonly SubPartition[]): PartitionVersion => ({
  version: parts.reduce((sum, { version }) => sum + version - 1, 1),
  ids: parts
    .map(({ id }) => id)
    .toSorted((a, b) => a - b)
    .join(' '),
});

/** Returns the partitions of a database, without temporary ones; empty if StarRocks does not answer. */
export async function readPartitions(sql: ClusterSql, database: string): Promise<PartitionsByTable> {
  const rows = await sql.ask(
    `SELECT TABLE_NAME, PARTITION_NAME, PARTITION_ID, VISIBLE_VERSION, DATA_SIZE, REPLICATION_NUM, IS_TEMP FROM information_schema.partitions_meta WHERE DB_NAME = ${sqlLiteral(database)} ORDER BY PARTITION_ID`,
  );
  const found = new Map<string, Map<string, (SubPartition & Pick<Partition, 'bytes'>)[]>>();
  for (const row of rows ?? []) {
    const { TABLE_NAME: table = '', PARTITION_NAME: name = '', DATA_SIZE: size = '' } = row;
    if (row['IS_TEMP'] === '1' || name === PLACEHOLDER_PARTITION_NAME) continue;
    const partitions = found.get(table) ?? new Map();
    const part = {
      id: Number(row['PARTITION_ID']),
      version: Number(row['VISIBLE_VERSION']),
      bytes: bytesIn(size) / (Number(row['REPLICATION_NUM']) || 1),
    };
    found.set(table, partitions.set(name, [...(partitions.get(name) ?? []), part]));
  }
  return new Map(
    [...found].map(([table, partitions]) => [
      table,
      new Map(
        [...partitions].map(([name, parts]) => [
          name,
          { ...combineSubPartitionVersions(parts), bytes: parts.reduce((sum, part) => sum + part.bytes, 0) },
        ]),
      ),
    ]),
  );
}

/** Parses a size. StarRocks 4.1 shows a plain number, and 3.5 a number with a unit. */
const bytesIn = (size: string): number =>
  /^\d+$/.test(size) ? Number(size) : (parseStarRocksByteSize(size.toUpperCase()) ?? 0);
