import { sqlName } from '../quoting.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { readPartitions, type Version } from './partitions.ts';

/** The version of a partition's data, how many rows it has, and what tells it from a later one of the same name. */
export type Counted = readonly [version: number, rows: number, ids?: string];

/** By table and partition. */
export type RowCounts = Readonly<Record<string, Readonly<Record<string, Counted>>>>;

/** Partitions of one statement. */
const AT_ONCE = 50;
/** A version that no load has changed. */
const EMPTY = 1;
/** Statements without an answer, after which the rest of a database is not counted. */
const PATIENCE = 3;

/**
 * Counts the rows of a database, so that a restore can prove that all came back: a restored partition has the version that
 * it had in the backup. Leaves out what is written meanwhile, and what cannot be counted within the limit of a query.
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

/** Names stay out of the answer, because they may have any character. @param partitions null for the whole table */
export const countStatement = (database: string, table: string, partitions: readonly (string | null)[]): string =>
  partitions
    .map(
      (partition, at) =>
        `SELECT ${at} AS part, COUNT(*) AS found FROM ${sqlName(database, table)}${partition === null ? '' : ` PARTITION (${sqlName(partition)})`}`,
    )
    .join(' UNION ALL ');

/** Whether nobody has written to a partition since it was counted, or made another one of its name. */
export const isUnchanged = (now: Version | undefined, [version, , ids]: Counted): boolean =>
  now !== undefined && now.version === version && now.ids === ids;

/** Returns the counts that hold for these partitions, by table and name. */
export const unchanged = (counted: RowCounts, now: ReadonlyMap<string, ReadonlyMap<string, Version>>): RowCounts =>
  Object.fromEntries(
    Object.entries(counted).map(([table, rows]) => [
      table,
      Object.fromEntries(
        Object.entries(rows).filter(([partition, before]) => isUnchanged(now.get(table)?.get(partition), before)),
      ),
    ]),
  );
