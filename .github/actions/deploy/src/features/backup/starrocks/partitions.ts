import { parseStarRocksByteSize } from '../../../planner/world/gates.ts';
import type { ClusterSql } from '../../../remote/starrocks/cluster-sql.ts';
import { sqlLiteral, sqlName } from '../../../remote/starrocks/quoting.ts';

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

interface Partition extends PartitionVersion {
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

/**
 * A partition's version, its number of rows, and the ids that distinguish it from a later partition of the same name.
 */
export type PartitionRowCount = readonly [version: number, rows: number, ids?: string];

/** The row counts of a database, by table name and then by partition name. */
export type RowCounts = Readonly<Record<string, Readonly<Record<string, PartitionRowCount>>>>;

const PARTITIONS_PER_QUERY = 50;
/** The version of a partition that was never loaded into. */
const EMPTY_VERSION = 1;
/** After this many unanswered queries, the rest of the database is not counted. */
const MAX_UNANSWERED_QUERIES = 3;

/**
 * Counts the rows of each partition, and records its version, so that a restore can be verified. Counts can be matched
 * by version, because a restored partition keeps the version that it had in the backup. Omits partitions that are
 * written to meanwhile, or whose count times out.
 */
export async function countPartitionRows(sql: ClusterSql, name: string, tables: readonly string[]): Promise<RowCounts> {
  const before = await readPartitions(sql, name);
  const counted: (readonly [string, RowCounts[string]])[] = [];
  let silent = 0;
  for (const table of tables) {
    const rows = new Map<string, PartitionRowCount>();
    const partitions = [...(before.get(table) ?? [])];
    for (const [partition, { version, ids }] of partitions)
      if (version === EMPTY_VERSION) rows.set(partition, [version, 0, ids]);
    const written = partitions.filter(([, { version }]) => version > EMPTY_VERSION);
    for (let at = 0; at < written.length && silent < MAX_UNANSWERED_QUERIES; at += PARTITIONS_PER_QUERY) {
      const some = written.slice(at, at + PARTITIONS_PER_QUERY);
      const names = some.map(([partition]) => partition);
      const answer = await sql.ask(countRowsStatement(name, table, names));
      if (answer === null) silent++;
      for (const [index, row] of (answer ?? []).entries()) {
        const [partition, { version, ids }] = some[Number(row['part'] ?? index)] ?? ['', { version: 0, ids: '' }];
        rows.set(partition, [version, Number(row['found']), ids]);
      }
    }
    counted.push([table, Object.fromEntries(rows)]);
  }
  return stillValidRowCounts(Object.fromEntries(counted), await readPartitions(sql, name));
}

/**
 * Returns the query that counts rows by partition. Its result identifies partitions by number, because their names may
 * contain any character.
 * @param partitions a null entry counts the whole table
 */
export const countRowsStatement = (database: string, table: string, partitions: readonly (string | null)[]): string =>
  partitions
    .map(
      (partition, at) =>
        `SELECT ${at} AS part, COUNT(*) AS found FROM ${sqlName(database, table)}${partition === null ? '' : ` PARTITION (${sqlName(partition)})`}`,
    )
    .join(' UNION ALL ');

/** Whether a partition has been neither written to nor replaced since it was counted. */
export const isRowCountStillValid = (now: PartitionVersion | undefined, [version, , ids]: PartitionRowCount): boolean =>
  now !== undefined && now.version === version && now.ids === ids;

/** Returns the counts that are still valid for the partitions in `now`. */
export const stillValidRowCounts = (
  counted: RowCounts,
  now: ReadonlyMap<string, ReadonlyMap<string, PartitionVersion>>,
): RowCounts =>
  Object.fromEntries(
    Object.entries(counted).map(([table, rows]) => [
      table,
      Object.fromEntries(
        Object.entries(rows).filter(([partition, before]) =>
          isRowCountStillValid(now.get(table)?.get(partition), before),
        ),
      ),
    ]),
  );

type Counts = RowCounts[string];

export interface RowCountComparison {
  /** The number of partitions with as many rows as in the backup. */
  readonly equal: number;
  /** The number of rows in these partitions. */
  readonly rows: number;
  /** The number of partitions that cannot be compared: they were written to during the backup, or were not counted. */
  readonly unknown: number;
  /** One clause for each partition that lacks rows. */
  readonly lost: readonly string[];
}

/**
 * Compares a restored table with the backup. A partition for which the backup has no count is `unknown`.
 * @param before the counts in the backup
 * @param now the partitions of the restored table, and the counts that could be taken
 */
export function compareRowCountsWithBackup(
  { name, before }: { readonly name: string; readonly before: Counts },
  now: {
    readonly name: string;
    readonly partitions: ReadonlyMap<string, Pick<Partition, 'version'>> | undefined;
    readonly rows: Counts;
  },
): RowCountComparison {
  const { partitions } = now;
  const counts = new Map(Object.entries(now.rows));
  const lost: string[] = [];
  const uncompared = new Set(partitions?.keys());
  let equal = 0;
  let sum = 0;
  for (const [partition, [version, rows]] of Object.entries(before)) {
    if (partition === PLACEHOLDER_PARTITION_NAME) continue;
    // An unpartitioned table has one partition, named after the table.
    const own = partition === name && partitions?.has(now.name) ? now.name : partition;
    const there = partitions?.get(own);
    const counted = counts.get(own);
    uncompared.delete(own);
    if (partitions !== undefined && there === undefined) lost.push(`partition ${partition} is missing`);
    else if (there?.version !== version || counted === undefined) uncompared.add(own);
    else if (counted[1] === rows) [equal, sum] = [equal + 1, sum + rows];
    else lost.push(`partition ${partition} has ${counted[1]} of ${rows} rows`);
  }
  return { equal, rows: sum, unknown: uncompared.size, lost };
}
