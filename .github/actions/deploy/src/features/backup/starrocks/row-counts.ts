import { sqlName } from '../../../base/sql-name.ts';
import { SqlFailure } from '../../../remote/starrocks/session/sql-failure.ts';
import { sqlRefusalReason } from '../../../remote/starrocks/session/sql-refusal.ts';
import {
  EMPTY_PARTITION_VERSION,
  isRowCountStillValid,
  type LivePartition,
  type LiveTable,
  type PartitionRowCount,
  type PartitionVersionsByTable,
  type RowCounts,
} from '../decide/compare-table.ts';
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
    const failedQueries: { table: string; batch: readonly NamedPartition[]; error: SqlFailure }[] =
      [];

    for (const table of tables) {
      const partitions = [...(before.get(table) ?? [])];
      const countsByPartition = knownCounts(table, partitions, known);
      const uncounted = partitions.filter(([name]) => !countsByPartition.has(name));

      for (let start = 0; start < uncounted.length; start += PARTITIONS_PER_QUERY) {
        const batch = uncounted.slice(start, start + PARTITIONS_PER_QUERY);
        const slowQueries = failedQueries.filter(({ error }) => isTooSlow(error));
        const finalTimeout = slowQueries[MAX_SLOW_QUERIES - 1]?.error;

        const answer =
          finalTimeout ?? (await countRows(sql, { database, table }, batch, known.bytes));
        if (answer instanceof SqlFailure) failedQueries.push({ table, batch, error: answer });
        else for (const [name, count] of answer) countsByPartition.set(name, count);
      }
      counts.push([table, Object.fromEntries(countsByPartition)]);
    }

    const after = await readPartitions(sql, database);
    const stillExists = (table: string, [name, partition]: NamedPartition) =>
      after.get(table)?.get(name)?.subPartitionIds === partition.subPartitionIds;
    const failures = failedQueries.filter(({ table, batch }) =>
      batch.some(partition => stillExists(table, partition)),
    );
    return {
      counts: stillValidRowCounts(Object.fromEntries(counts), after),
      failuresByTable: Object.fromEntries(
        failures.map(({ table, error }) => [table, countFailureText(error)]),
      ),
    };
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    return {
      counts: {},
      failuresByTable: Object.fromEntries(tables.map(table => [table, countFailureText(error)])),
    };
  }
}

function knownCounts(
  table: string,
  partitions: readonly NamedPartition[],
  { rowsOf }: KnownOfTables,
): Map<string, PartitionRowCount> {
  const counts = new Map<string, PartitionRowCount>();
  for (const [name, partition] of partitions) {
    const rows =
      partition.version === EMPTY_PARTITION_VERSION ? 0 : rowsOf?.(table, name, partition);
    if (rows !== undefined) counts.set(name, [partition.version, rows, partition.subPartitionIds]);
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
  bytes = partitions.reduce((sum, [, partition]) => sum + partition.bytes, 0),
): Promise<[string, PartitionRowCount][] | SqlFailure> {
  const names = partitions.map(([name]) => name);
  const rows = await resultOrSqlFailure(
    scan(sql, countRowsStatement(database, table, names), bytes),
  );
  if (rows instanceof SqlFailure) return rows;

  const countsByIndex = new Map(
    rows.map(({ part: index, found: count }) => [Number(index), Number(count)]),
  );
  if (countsByIndex.size !== partitions.length)
    return new SqlFailure('refused', 'its answer lacks a partition');

  return partitions.map(([name, { version, subPartitionIds }], index) => [
    name,
    [version, countsByIndex.get(index) ?? 0, subPartitionIds],
  ]);
}

/**
 * Returns the query that counts rows by partition. Its result identifies partitions by number, because their names may
 * contain any character.
 * @param partitions a null entry counts the whole table
 */
export function countRowsStatement(
  database: string,
  table: string,
  partitions: readonly (string | null)[],
): string {
  const selects = partitions.map((partition, index) => {
    const partitionClause = partition === null ? '' : ` PARTITION (${sqlName(partition)})`;
    return `SELECT ${index} AS part, COUNT(*) AS found FROM ${sqlName(database, table)}${partitionClause}`;
  });
  return selects.join(' UNION ALL ');
}

/** Returns the counts that are still valid for the partitions at these versions. */
export function stillValidRowCounts(
  rowCounts: RowCounts,
  versions: PartitionVersionsByTable,
): RowCounts {
  const validCountsOfTables = Object.entries(rowCounts).map(([table, countsByPartition]) => {
    const validCounts = Object.entries(countsByPartition).filter(([partition, count]) =>
      isRowCountStillValid(versions.get(table)?.get(partition), count),
    );
    return [table, Object.fromEntries(validCounts)] as const;
  });
  return Object.fromEntries(validCountsOfTables);
}
