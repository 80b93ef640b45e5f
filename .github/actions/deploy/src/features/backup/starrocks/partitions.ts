import { groupBy } from '../../../base/group-by.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { parseStarRocksByteSize } from '../../../planner/world/byte-sizes.ts';
import { listDatabases, readDataTables } from '../../../remote/starrocks/databases.ts';
import { sqlLiteral } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { emptyRowsOnNotFoundError } from '../../../remote/starrocks/sql-failure.ts';
import { type LiveTable, type PartitionVersion, shortDigest } from '../decide/compare-table.ts';
import type { TableSchema } from '../decide/manifest.ts';
import { isSqlRefusal } from '../definitions/sql-changes.ts';
import { type BackupSql, scan } from './backup-sql.ts';

type Partitions = LiveTable['partitions'];

/** The name of the placeholder partition, always empty, that StarRocks adds to a table with expression partitioning. */
export const PLACEHOLDER_PARTITION_NAME = '$shadow_automatic_partition';

interface SubPartition {
  readonly id: number;
  readonly version: number;
}

const subPartitionOf = (row: SqlRow): SubPartition => ({
  id: Number(row['PARTITION_ID']),
  version: Number(row['VISIBLE_VERSION']),
});

/** Combines the versions of a partition's sub-partitions. A growing partition gets several of them. */
export const combineSubPartitionVersions = (parts: readonly SubPartition[]): PartitionVersion => ({
  version: parts.reduce((sum, { version }) => sum + version - 1, 1),
  subPartitionIds: parts
    .map(({ id }) => id)
    .toSorted((a, b) => a - b)
    .join(' '),
});

/** The query has no ORDER BY, with which it fails on an FE of 3.5 over BEs of 4.x. */
const readPartitionRows = (sql: BackupSql, database: string): Promise<SqlRow[]> =>
  scan(
    sql,
    `SELECT TABLE_NAME, PARTITION_NAME, PARTITION_ID, VISIBLE_VERSION, VISIBLE_VERSION_TIME, NEXT_VERSION, DATA_SIZE, REPLICATION_NUM, IS_TEMP FROM information_schema.partitions_meta WHERE DB_NAME = ${sqlLiteral(database)}`,
    0,
  );

/** Returns the tables that have a temporary partition, as during an INSERT OVERWRITE. @throws SqlFailure */
export const readTablesWithTemporaryPartitions = async (sql: BackupSql, database: string): Promise<string[]> =>
  (await readPartitionRows(sql, database)).filter(row => row['IS_TEMP'] === '1').map(row => row['TABLE_NAME'] ?? '');

/** A sub-partition with a load that is committed, but not yet visible. */
export interface UnpublishedPartition extends SubPartition {
  readonly database: string;
  readonly table: string;
}

/** Returns each with its visible version. @throws SqlFailure */
export const readUnpublishedPartitions = async (sql: BackupSql, database: string): Promise<UnpublishedPartition[]> =>
  (await readPartitionRows(sql, database))
    .filter(row => Number(row['NEXT_VERSION']) > Number(row['VISIBLE_VERSION']) + 1)
    .map(row => ({ database, table: row['TABLE_NAME'] ?? '', ...subPartitionOf(row) }));

/** Returns the partitions of a database by table, without temporary ones. @throws SqlFailure */
export async function readPartitions(sql: BackupSql, database: string): Promise<ReadonlyMap<string, Partitions>> {
  const kept = (await readPartitionRows(sql, database))
    .filter(row => row['IS_TEMP'] !== '1' && row['PARTITION_NAME'] !== PLACEHOLDER_PARTITION_NAME)
    .toSorted((a, b) => Number(a['PARTITION_ID']) - Number(b['PARTITION_ID']));
  const tables = groupBy(kept, row => row['TABLE_NAME'] ?? '');
  return new Map([...tables].map(([table, own]) => [table, partitionsIn(own)]));
}

/** Older releases show a size with its unit. */
const sizeOf = ({ DATA_SIZE: size = '' }: SqlRow): number => parseStarRocksByteSize(size) ?? (Number(size) || 0);

/** @param rows the rows of one table, one for each sub-partition */
const partitionsIn = (rows: readonly SqlRow[]): Partitions =>
  new Map(
    [...groupBy(rows, row => row['PARTITION_NAME'] ?? '')].map(([name, own]) => {
      const parts = own.map(subPartitionOf);
      const times = own.map(row => row['VISIBLE_VERSION_TIME'] ?? '');
      const bytes = own.reduce((sum, row) => sum + sizeOf(row), 0);
      return [name, { ...combineSubPartitionVersions(parts), bytes, writtenAt: times.toSorted().at(-1) ?? '' }];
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
    const types = [...(await readColumnTypes(sql, database, name).catch(emptyRowsOnNotFoundError))];
    const [base] = await sql.query(`SHOW PROC '/dbs/${procPath}/index_schema'`).catch(emptyRowsOnNotFoundError);
    // Somebody has dropped or renamed the table since it was listed.
    if (types.length === 0 || base === undefined) continue;
    // Leave out the lengths of types, which releases show in different ways.
    const columns = types.map(([column, type]) => [column, type.replaceAll(/\(.*?\)/g, '')]);
    found.push({
      name,
      id: Number(procPath.split('/')[1]),
      schema: [shortDigest(columns), Number(base['SchemaVersion'])],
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
