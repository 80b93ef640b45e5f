import { sqlName } from '../quoting.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { type PartitionVersion, readPartitions } from './partitions.ts';

/**
 * A partition's version, its number of rows, and the ids that distinguish it from a later partition of the same name.
 */
export type PartitionCount = readonly [version: number, rows: number, ids?: string];

/** By table and partition. */
export type RowCounts = Readonly<Record<string, Readonly<Record<string, PartitionCount>>>>;

const PARTITIONS_PER_QUERY = 50;
/** The version of a partition that was never loaded into. */
const EMPTY_VERSION = 1;
/** After this many unanswered queries, the rest of the database is not counted. */
const MAX_UNANSWERED_QUERIES = 3;

/**
 * Counts the rows of each partition, so that a restore can be verified: a restored partition keeps the version that it
 * had in the backup. Omits partitions that are written to meanwhile, or whose count times out.
 */
export async function countPartitionRows(sql: ClusterSql, name: string, tables: readonly string[]): Promise<RowCounts> {
  const before = await readPartitions(sql, name);
  const counted: (readonly [string, RowCounts[string]])[] = [];
  let silent = 0;
  for (const table of tables) {
    const rows = new Map<string, PartitionCount>();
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
  return currentCounts(Object.fromEntries(counted), await readPartitions(sql, name));
}

/**
 * The result numbers the partitions, because their names may contain any character.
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
export const isCountCurrent = (now: PartitionVersion | undefined, [version, , ids]: PartitionCount): boolean =>
  now !== undefined && now.version === version && now.ids === ids;

/** Returns the counts that are still valid for the partitions in `now`. */
export const currentCounts = (
  counted: RowCounts,
  now: ReadonlyMap<string, ReadonlyMap<string, PartitionVersion>>,
): RowCounts =>
  Object.fromEntries(
    Object.entries(counted).map(([table, rows]) => [
      table,
      Object.fromEntries(
        Object.entries(rows).filter(([partition, before]) => isCountCurrent(now.get(table)?.get(partition), before)),
      ),
    ]),
  );
