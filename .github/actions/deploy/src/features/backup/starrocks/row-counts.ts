import { sqlName } from '../../../base/sql-name.ts';
import { SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import {
  EMPTY_PARTITION_VERSION,
  isRowCountStillValid,
  type LivePartition,
  type LiveTable,
  type PartitionRowCount,
  type PartitionVersionsByTable,
  type RowCounts,
} from '../decide/compare-table.ts';
import { sqlRefusalReason } from '../definitions/sql-changes.ts';
import type { TableName } from '../definitions/tables-and-views.ts';
import { type BackupSql, isTooSlow, resultOrSqlFailure, scan } from './backup-sql.ts';
import { readPartitions } from './partitions.ts';

const PARTITIONS_PER_QUERY = 50;
/** After this many queries that were too slow, the rest of the database is not counted. */
const MAX_SLOW_QUERIES = 3;

export interface CountedRows {
  readonly counts: RowCounts;
  /** By table, a clause that says why a partition that stood still has no count. */
  readonly failuresByTable: Readonly<Record<string, string>>;
}

type NamedPartition = readonly [name: string, partition: LivePartition];

/** Facts that the caller has already. */
interface KnownOfTables {
  /** By table, the partitions that the caller has just read. */
  readonly partitions?: ReadonlyMap<string, LiveTable['partitions']>;
  /** Returns the rows of a partition that needs no count. */
  readonly rowsOf?: (table: string, name: string, partition: LivePartition) => number | undefined;
  /** The most that a query can have to read, for tables whose sizes StarRocks does not know yet. */
  readonly bytes?: number | undefined;
}

/**
 * Counts the rows of each partition, and records its version, so that a restore can be verified. Omits partitions that
 * are written to, replaced or dropped meanwhile.
 */
export async function countPartitionRows(
  sql: BackupSql,
  database: string,
  tables: readonly string[],
  known: KnownOfTables,
): Promise<CountedRows> {
  try {
    const before = known.partitions ?? (await readPartitions(sql, database));
    const counts: [string, RowCounts[string]][] = [];
    const failed: { table: string; batch: readonly NamedPartition[]; error: SqlFailure }[] = [];
    for (const table of tables) {
      const partitions = [...(before.get(table) ?? [])];
      const rows = knownCounts(table, partitions, known);
      const open = partitions.filter(([name]) => !rows.has(name));
      for (let at = 0; at < open.length; at += PARTITIONS_PER_QUERY) {
        const batch = open.slice(at, at + PARTITIONS_PER_QUERY);
        const slow = failed.filter(({ error }) => isTooSlow(error))[MAX_SLOW_QUERIES - 1]?.error;
        const answer = slow ?? (await countRows(sql, { database, table }, batch, known.bytes));
        if (answer instanceof SqlFailure) failed.push({ table, batch, error: answer });
        else for (const [name, count] of answer) rows.set(name, count);
      }
      counts.push([table, Object.fromEntries(rows)]);
    }
    const after = await readPartitions(sql, database);
    const failures = failed.filter(({ table, batch }) =>
      batch.some(([name, one]) => after.get(table)?.get(name)?.subPartitionIds === one.subPartitionIds),
    );
    return {
      counts: stillValidRowCounts(Object.fromEntries(counts), after),
      failuresByTable: Object.fromEntries(failures.map(({ table, error }) => [table, countFailureText(error)])),
    };
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    return { counts: {}, failuresByTable: Object.fromEntries(tables.map(table => [table, countFailureText(error)])) };
  }
}

function knownCounts(
  table: string,
  partitions: readonly NamedPartition[],
  { rowsOf }: KnownOfTables,
): Map<string, PartitionRowCount> {
  const counts = new Map<string, PartitionRowCount>();
  for (const [name, one] of partitions) {
    const rows = one.version === EMPTY_PARTITION_VERSION ? 0 : rowsOf?.(table, name, one);
    if (rows !== undefined) counts.set(name, [one.version, rows, one.subPartitionIds]);
  }
  return counts;
}

const countFailureText = (error: SqlFailure): string =>
  isTooSlow(error)
    ? 'counting timed out (a higher `timeouts.query` gives it more time)'
    : `counting failed (${sqlRefusalReason(error)})`;

async function countRows(
  sql: BackupSql,
  { database, table }: TableName,
  partitions: readonly NamedPartition[],
  bytes = partitions.reduce((sum, [, one]) => sum + one.bytes, 0),
): Promise<[string, PartitionRowCount][] | SqlFailure> {
  const names = partitions.map(([name]) => name);
  const rows = await resultOrSqlFailure(scan(sql, countRowsStatement(database, table, names), bytes));
  if (rows instanceof SqlFailure) return rows;
  const found = new Map(rows.map(({ part, found: count }) => [Number(part), Number(count)]));
  if (found.size !== partitions.length) return new SqlFailure('refused', 'its answer lacks a partition');
  return partitions.map(([name, { version, subPartitionIds }], at) => [
    name,
    [version, found.get(at) ?? 0, subPartitionIds],
  ]);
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

/** Returns the counts that are still valid for the partitions in `now`. */
export const stillValidRowCounts = (counted: RowCounts, now: PartitionVersionsByTable): RowCounts =>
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
