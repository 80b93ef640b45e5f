import { SYSTEM_DATABASES } from '#compiler/contract/cluster-json.ts';
import {
  type ListedDataTable,
  parseDataTables,
  SHOW_PROC_DBS,
  showTablesStatement,
} from './replicas/replicas.ts';
import type { SqlConnection } from './session/client.ts';
import { WRITE_CHECK_DATABASE } from './write-check-tables.ts';

export interface Database {
  readonly name: string;
  /** The id in SHOW PROC '/dbs'. */
  readonly id: string;
}

/** Whether this is the temporary database of a test restore. No user would choose such a name. */
export const isTestRestoreDatabase = (name: string): boolean =>
  /^backup_proof_[0-9a-f]{24}$/.test(name);

/** Whether a database holds data of users: those of StarRocks itself and of this program do not. */
export const isUserDatabase = (name: string): boolean =>
  ![...SYSTEM_DATABASES, WRITE_CHECK_DATABASE].includes(name) && !isTestRestoreDatabase(name);

type Queries = Pick<SqlConnection, 'query'>;

/** Returns all databases, also those of StarRocks and of this program. @throws SqlFailure */
export const listDatabases = async (sql: Queries): Promise<Database[]> =>
  (await sql.query(SHOW_PROC_DBS)).map(({ DbId: id = '', DbName: name = '' }) => ({ name, id }));

export const listUserDatabases = async (sql: Queries): Promise<Database[]> =>
  (await listDatabases(sql)).filter(({ name }) => isUserDatabase(name));

/** Returns the tables and materialized views of a database. @throws SqlFailure */
export const readDataTables = async (
  sql: Queries,
  { name, id }: Database,
): Promise<ListedDataTable[]> =>
  parseDataTables(name, id, await sql.query(showTablesStatement(id)));

/** The ids of all tables and views, by database and name. */
export type ExistingTables = ReadonlyMap<string, ReadonlyMap<string, number>>;

/**
 * Returns the tables and views of all databases.
 * @param only reads no other database than this one
 * @throws SqlFailure
 */
export async function readExistingTables(sql: Queries, only?: string): Promise<ExistingTables> {
  const tablesByDatabase = new Map<string, ReadonlyMap<string, number>>();
  for (const { name, id } of await listDatabases(sql)) {
    if (only !== undefined && name !== only) continue;

    const rows = await sql.query(showTablesStatement(id));
    tablesByDatabase.set(
      name,
      new Map(rows.map(row => [row['TableName'] ?? '', Number(row['TableId'])])),
    );
  }
  return tablesByDatabase;
}
