import type { Row } from '../faults/ask.ts';
import type { Failures } from './epilogue-predictions.ts';
import { allRowsOf } from './writing-client.ts';

/** Runs a statement on one FE. */
export type Sql = (statement: string) => Promise<readonly Row[]>;

export interface UserTable {
  /** `database.table` */
  readonly name: string;
  readonly quoted: string;
  /** False for a materialized view, which only StarRocks fills, and for a table without a partition. */
  readonly takesLoads: boolean;
}

const DATABASES_OF_STARROCKS = ['information_schema', 'sys', '_statistics_'];

/** Returns every table and materialized view that users have in the cluster. */
export async function userTables(sql: Sql): Promise<UserTable[]> {
  const tables: UserTable[] = [];
  for (const { DbId, DbName = '' } of await sql("SHOW PROC '/dbs'")) {
    if (DATABASES_OF_STARROCKS.includes(DbName)) continue;
    for (const { TableName, Type = '', PartitionNum } of await sql(`SHOW PROC '/dbs/${DbId}'`)) {
      if (Type === 'VIEW') continue;
      tables.push({
        name: `${DbName}.${TableName}`,
        quoted: `\`${DbName}\`.\`${TableName}\``,
        takesLoads: !Type.endsWith('MATERIALIZED_VIEW') && PartitionNum !== '0',
      });
    }
  }
  return tables;
}

/** Returns, by table, its rows with all their values, in an order that does not depend on the replica that answers. */
export async function contentsOf(
  tables: readonly UserTable[],
  sql: Sql,
): Promise<Record<string, string[]>> {
  const contents: Record<string, string[]> = {};
  for (const { name, quoted } of tables)
    contents[name] = (await sql(allRowsOf(quoted))).map(row => JSON.stringify(row)).sort();
  return contents;
}

/**
 * Reads each table, and loads into it, through each of these FEs. The load has no rows, so it leaves the table as its
 * story made it. StarRocks still refuses it if any tablet lacks the replicas for a write (OlapTableSink.java).
 */
export async function failuresIn(
  tables: readonly UserTable[],
  frontends: readonly Sql[],
): Promise<Failures> {
  const [queries, loads] = [new Map<string, string>(), new Map<string, string>()];
  const tryAll = async (sql: Sql): Promise<void> => {
    for (const { name, quoted, takesLoads } of tables) {
      await sql(allRowsOf(quoted)).catch((error: Error) => queries.set(name, error.message));
      if (!takesLoads) continue;
      const load = `INSERT INTO ${quoted} SELECT * FROM ${quoted} LIMIT 0`;
      await sql(load).catch((error: Error) => loads.set(name, error.message));
    }
  };
  await Promise.all(frontends.map(tryAll));
  return { queries, loads };
}
