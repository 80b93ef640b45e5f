import { sqlName } from '../../../base/sql-name.ts';
import { parseStarRocksByteSize } from '../../../planner/world/byte-sizes.ts';
import { listDatabases, readDataTables } from '../../../remote/starrocks/databases.ts';
import { sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import { emptyRowsOnNotFoundError } from '../../../remote/starrocks/session/sql-failure.ts';
import { isSqlRefusal } from '../../../remote/starrocks/session/sql-refusal.ts';
import { type LiveTable, type PartitionVersion, shortDigest } from '../decide/compare-table.ts';
import type { TableSchema } from '../decide/manifest.ts';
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
export const combineSubPartitionVersions = (
  subPartitions: readonly SubPartition[],
): PartitionVersion => ({
  version: subPartitions.reduce((sum, { version }) => sum + version - 1, 1),
  subPartitionIds: subPartitions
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
export async function readTablesWithTemporaryPartitions(
  sql: BackupSql,
  database: string,
): Promise<string[]> {
  const rows = await readPartitionRows(sql, database);
  return rows.filter(row => row['IS_TEMP'] === '1').map(row => row['TABLE_NAME'] ?? '');
}

/** A sub-partition with a load that is committed, but not yet visible. */
export interface UnpublishedPartition extends SubPartition {
  readonly database: string;
  readonly table: string;
}

/** Returns the unpublished sub-partitions of a database, each with its visible version. @throws SqlFailure */
export async function readUnpublishedPartitions(
  sql: BackupSql,
  database: string,
): Promise<UnpublishedPartition[]> {
  const rows = await readPartitionRows(sql, database);
  return rows
    .filter(row => Number(row['NEXT_VERSION']) > Number(row['VISIBLE_VERSION']) + 1)
    .map(row => ({ database, table: row['TABLE_NAME'] ?? '', ...subPartitionOf(row) }));
}

/** Returns the partitions of a database by table, without temporary ones. @throws SqlFailure */
export async function readPartitions(
  sql: BackupSql,
  database: string,
): Promise<ReadonlyMap<string, Partitions>> {
  const rows = await readPartitionRows(sql, database);
  const regularRows = rows
    .filter(row => row['IS_TEMP'] !== '1' && row['PARTITION_NAME'] !== PLACEHOLDER_PARTITION_NAME)
    .toSorted((a, b) => Number(a['PARTITION_ID']) - Number(b['PARTITION_ID']));

  const rowsByTable = Map.groupBy(regularRows, row => row['TABLE_NAME'] ?? '');
  return new Map([...rowsByTable].map(([table, tableRows]) => [table, partitionsIn(tableRows)]));
}

/** Older releases show a size with its unit. */
const sizeOf = ({ DATA_SIZE: size = '' }: SqlRow): number =>
  parseStarRocksByteSize(size) ?? (Number(size) || 0);

/** @param tableRows the rows of one table, one for each sub-partition */
function partitionsIn(tableRows: readonly SqlRow[]): Partitions {
  const rowsByPartition = Map.groupBy(tableRows, row => row['PARTITION_NAME'] ?? '');

  return new Map(
    [...rowsByPartition].map(([name, rows]) => {
      const version = combineSubPartitionVersions(rows.map(subPartitionOf));
      const bytes = rows.reduce((sum, row) => sum + sizeOf(row), 0);
      const writeTimes = rows.map(row => row['VISIBLE_VERSION_TIME'] ?? '');
      return [name, { ...version, bytes, writtenAt: writeTimes.toSorted().at(-1) ?? '' }];
    }),
  );
}

/** Returns a table's columns with their types. @throws SqlFailure */
export async function readColumnTypes(
  sql: BackupSql,
  database: string,
  table: string,
): Promise<Map<string, string>> {
  const rows = await sql.query(`DESC ${sqlName(database, table)}`);
  return new Map(rows.map(({ Field: name = '', Type: type = '' }) => [name, type]));
}

/** Returns the ids and schemas of those of these tables that exist, by name. @throws SqlFailure */
async function readTableIdsAndSchemas(
  sql: BackupSql,
  database: string,
  names: readonly string[],
): Promise<Omit<LiveTable, 'partitions'>[]> {
  const listedDatabase = (await listDatabases(sql)).find(({ name }) => name === database);
  if (listedDatabase === undefined) return [];

  const wantedNames = new Set(names);
  const tables: Omit<LiveTable, 'partitions'>[] = [];
  for (const { table: name, procPath } of await readDataTables(sql, listedDatabase)) {
    if (!wantedNames.has(name)) continue;

    const columnTypes = [
      ...(await readColumnTypes(sql, database, name).catch(emptyRowsOnNotFoundError)),
    ];
    const [baseIndex] = await sql
      .query(`SHOW PROC '/dbs/${procPath}/index_schema'`)
      .catch(emptyRowsOnNotFoundError);
    // Somebody has dropped or renamed the table since it was listed.
    if (columnTypes.length === 0 || baseIndex === undefined) continue;

    // Leave out the lengths of types, which releases show in different ways.
    const columns = columnTypes.map(([column, type]) => [column, type.replaceAll(/\(.*?\)/g, '')]);
    tables.push({
      name,
      id: Number(procPath.split('/')[1]),
      schema: [shortDigest(columns), Number(baseIndex['SchemaVersion'])],
    });
  }
  return tables;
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
    tables => Object.fromEntries(tables.map(({ name, schema }) => [name, schema])),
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
  return new Map(
    tables.map(table => [
      table.name,
      { ...table, partitions: partitions.get(table.name) ?? new Map() },
    ]),
  );
}
