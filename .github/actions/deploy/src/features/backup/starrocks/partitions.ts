import { groupBy } from '../../../base/group-by.ts';
import { listDatabases, readDataTables } from '../../../remote/starrocks/databases.ts';
import { sqlLiteral, sqlName } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import {
  EMPTY_PARTITION_VERSION,
  isRowCountStillValid,
  type LiveTable,
  type PartitionRowCount,
  type PartitionVersion,
  type PartitionVersionsByTable,
  type RowCounts,
  shortDigest,
} from '../decide/compare-table.ts';
import type { TableSchema } from '../decide/manifest.ts';
import { isSqlRefusal, sqlRefusalReason } from '../definitions/sql-changes.ts';
import { type BackupSql, isTooSlow, queryWithinTimeLimit, resultOrSqlFailure } from './backup-sql.ts';

type Partitions = LiveTable['partitions'];

/** The name of the placeholder partition, always empty, that StarRocks adds to a table with expression partitioning. */
export const PLACEHOLDER_PARTITION_NAME = '$shadow_automatic_partition';

interface SubPartition {
  readonly id: number;
  readonly version: number;
}

/** Combines the versions of a partition's sub-partitions. A growing partition gets several of them. */
export const combineSubPartitionVersions = (parts: readonly SubPartition[]): PartitionVersion => ({
  version: parts.reduce((sum, { version }) => sum + version - 1, 1),
  subPartitionIds: parts
    .map(({ id }) => id)
    .toSorted((a, b) => a - b)
    .join(' '),
});

/**
 * Returns the partitions of a database by table, without temporary ones. The query has no ORDER BY, with which it fails
 * on an FE of 3.5 over BEs of 4.x.
 * @throws SqlFailure
 */
export async function readPartitions(sql: BackupSql, database: string): Promise<ReadonlyMap<string, Partitions>> {
  const rows = await sql.query(
    `SELECT TABLE_NAME, PARTITION_NAME, PARTITION_ID, VISIBLE_VERSION, VISIBLE_VERSION_TIME, DATA_SIZE, REPLICATION_NUM, IS_TEMP FROM information_schema.partitions_meta WHERE DB_NAME = ${sqlLiteral(database)}`,
  );
  const kept = rows
    .filter(row => row['IS_TEMP'] !== '1' && row['PARTITION_NAME'] !== PLACEHOLDER_PARTITION_NAME)
    .toSorted((a, b) => Number(a['PARTITION_ID']) - Number(b['PARTITION_ID']));
  const tables = groupBy(kept, row => row['TABLE_NAME'] ?? '');
  return new Map([...tables].map(([table, own]) => [table, partitionsIn(own)]));
}

/** @param rows the rows of one table, one for each sub-partition */
const partitionsIn = (rows: readonly SqlRow[]): Partitions =>
  new Map(
    [...groupBy(rows, row => row['PARTITION_NAME'] ?? '')].map(([name, own]) => {
      const parts = own.map(row => ({ id: Number(row['PARTITION_ID']), version: Number(row['VISIBLE_VERSION']) }));
      const times = own.map(row => row['VISIBLE_VERSION_TIME'] ?? '');
      return [name, { ...combineSubPartitionVersions(parts), writtenAt: times.toSorted().at(-1) ?? '' }];
    }),
  );

/** Returns a table's columns with their types. @throws SqlFailure */
export async function readColumnTypes(sql: BackupSql, database: string, table: string): Promise<Map<string, string>> {
  const rows = await sql.query(`DESC ${sqlName(database, table)}`);
  return new Map(rows.map(({ Field: name = '', Type: type = '' }) => [name, type]));
}

/** Returns the ids and schemas of those of these tables that exist, by name. @throws SqlFailure */
async function readTableIdsAndSchemas(
  sql: BackupSql,
  database: string,
  names: readonly string[],
): Promise<Omit<LiveTable, 'partitions'>[]> {
  const there = (await listDatabases(sql)).find(({ name }) => name === database);
  if (there === undefined) return [];
  const wanted = new Set(names);
  const found: Omit<LiveTable, 'partitions'>[] = [];
  for (const { table: name, procPath } of await readDataTables(sql, there)) {
    if (!wanted.has(name)) continue;
    // Leave out the lengths of types, which releases show in different ways.
    const columns = [...(await readColumnTypes(sql, database, name))].map(([column, type]) => [
      column,
      type.replaceAll(/\(.*?\)/g, ''),
    ]);
    const [base] = await sql.query(`SHOW PROC '/dbs/${procPath}/index_schema'`);
    found.push({
      name,
      id: Number(procPath.split('/')[1]),
      schema: [shortDigest(columns), Number(base?.['SchemaVersion'])],
    });
  }
  return found;
}

/**
 * Returns the schemas of tables, or none if StarRocks refuses to show one. A restore then cannot vouch for the tables
 * after an interruption, and says so.
 */
export const readTableSchemas = (
  sql: BackupSql,
  database: string,
  names: readonly string[],
): Promise<Record<string, TableSchema>> =>
  readTableIdsAndSchemas(sql, database, names).then(
    all => Object.fromEntries(all.map(({ name, schema }) => [name, schema])),
    error => (isSqlRefusal(error) ? {} : Promise.reject(error)),
  );

/** Returns those of these tables that exist, by name. @throws SqlFailure */
export async function readLiveTables(
  sql: BackupSql,
  database: string,
  names: readonly string[],
): Promise<ReadonlyMap<string, LiveTable>> {
  const tables = await readTableIdsAndSchemas(sql, database, names);
  const partitions = await readPartitions(sql, database);
  return new Map(tables.map(one => [one.name, { ...one, partitions: partitions.get(one.name) ?? new Map() }]));
}

const PARTITIONS_PER_QUERY = 50;
/** After this many queries that were too slow, the rest of the database is not counted. */
const MAX_SLOW_QUERIES = 3;

export interface CountedRows {
  readonly counts: RowCounts;
  /** By table, a clause that says why a partition that stood still has no count. */
  readonly failuresByTable: Readonly<Record<string, string>>;
}

/**
 * Counts the rows of each partition, and records its version, so that a restore can be verified. Omits partitions that
 * are written to meanwhile.
 * @param known the partitions of the tables, if the caller has just read them
 */
export async function countPartitionRows(
  sql: BackupSql,
  name: string,
  tables: readonly string[],
  known?: PartitionVersionsByTable,
): Promise<CountedRows> {
  try {
    const before = known ?? (await readPartitions(sql, name));
    const counts: [string, RowCounts[string]][] = [];
    const errors: [string, SqlFailure][] = [];
    for (const table of tables) {
      const rows = new Map<string, PartitionRowCount>();
      const partitions = [...(before.get(table) ?? [])];
      for (const [partition, { version, subPartitionIds }] of partitions)
        if (version === EMPTY_PARTITION_VERSION) rows.set(partition, [version, 0, subPartitionIds]);
      const written = partitions.filter(([partition]) => !rows.has(partition));
      for (let at = 0; at < written.length; at += PARTITIONS_PER_QUERY) {
        const slow = errors.filter(([, error]) => isTooSlow(error))[MAX_SLOW_QUERIES - 1]?.[1];
        const answer = slow ?? (await countRows(sql, name, table, written.slice(at, at + PARTITIONS_PER_QUERY)));
        if (answer instanceof SqlFailure) errors.push([table, answer]);
        else for (const [partition, count] of answer) rows.set(partition, count);
      }
      counts.push([table, Object.fromEntries(rows)]);
    }
    const after = await readPartitions(sql, name);
    const failures = errors.filter(([table]) => after.has(table));
    return {
      counts: stillValidRowCounts(Object.fromEntries(counts), after),
      failuresByTable: Object.fromEntries(failures.map(([table, error]) => [table, countFailureText(error)])),
    };
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    return { counts: {}, failuresByTable: Object.fromEntries(tables.map(table => [table, countFailureText(error)])) };
  }
}

const countFailureText = (error: SqlFailure): string =>
  isTooSlow(error) ? 'counting took longer than `timeouts.query`' : `counting failed (${sqlRefusalReason(error)})`;

async function countRows(
  sql: BackupSql,
  database: string,
  table: string,
  partitions: readonly (readonly [string, PartitionVersion])[],
): Promise<[string, PartitionRowCount][] | SqlFailure> {
  const names = partitions.map(([name]) => name);
  const rows = await resultOrSqlFailure(queryWithinTimeLimit(sql, countRowsStatement(database, table, names)));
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
