import { sqlName } from '../quoting.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { readPartitions, type Version } from './partitions.ts';

/**
 * A partition's version, its number of rows, and the ids that distinguish it from a later partition of the same name.
 */
export type Counted = readonly [version: number, rows: number, ids?: string];

/** By table and partition. */
export type RowCounts = Readonly<Record<string, Readonly<Record<string, Counted>>>>;

const AT_ONCE = 50;
/** The version of a partition that was never loaded into. */
const EMPTY = 1;
/** After this many unanswered queries, the rest of the database is not counted. */
const PATIENCE = 3;

/**
 * Counts the rows of each partition, so that a restore can be verified: a restored partition keeps the version that it
 * had in the backup. Omits partitions that are written to meanwhile, or whose count times out.
 */
export async function countRows(sql: ClusterSql, name: string, tables: readonly string[]): Promise<RowCounts> {
  const before = await readPartitions(sql, name);
  const counted: (readonly [string, RowCounts[string]])[] = [];
  let silent = 0;
  for (const table of tables) {
    const rows = new Map<string, Counted>();
    const partitions = [...(before.get(table) ?? [])];
    for (const [partition, { version, ids }] of partitions)
      if (version === EMPTY) rows.set(partition, [version, 0, ids]);
    const written = partitions.filter(([, { version }]) => version > EMPTY);
    for (let at = 0; at < written.length && silent < PATIENCE; at += AT_ONCE) {
      const some = written.slice(at, at + AT_ONCE);
      const names = some.map(([partition]) => partition);
      const answer = await sql.ask(countStatement(name, table, names));
      if (answer === null) silent++;
      for (const [index, row] of (answer ?? []).entries()) {
        const [partition, { version, ids }] = some[Number(row['part'] ?? index)] ?? ['', { version: 0, ids: '' }];
        rows.set(partition, [version, Number(row['found']), ids]);
      }
    }
    counted.push([table, Object.fromEntries(rows)]);
  }
  return unchanged(Object.fromEntries(counted), await readPartitions(sql, name));
}

/**
 * The result numbers the partitions, because their names may contain any character.
 * @param partitions a null entry counts the whole table
 */
export const countStatement = (database: string, table: string, partitions: readonly (string | null)[]): string =>
  partitions
    .map(
      (partition, at) =>
        `SELECT ${at} AS part, COUNT(*) AS found FROM ${sqlName(database, table)}${partition === null ? '' : ` PARTITION (${sqlName(partition)})`}`,
    )
    .join(' UNION ALL ');

/** Whether a partition has been neither written to nor replaced since it was counted. */
export const isUnchanged = (now: Version | undefined, [version, , ids]: Counted): boolean =>
  now !== undefined && now.version === version && now.ids === ids;

/** Returns the counts that are still valid for the partitions in `now`. */
export const unchanged = (counted: RowCounts, now: ReadonlyMap<string, ReadonlyMap<string, Version>>): RowCounts =>
  Object.fromEntries(
    Object.entries(counted).map(([table, rows]) => [
      table,
      Object.fromEntries(
        Object.entries(rows).filter(([partition, before]) => isUnchanged(now.get(table)?.get(partition), before)),
      ),
    ]),
  );
