import type { SqlConnection } from './client.ts';
import { type FeQueryOptions, type MachineRoute, withNodeStreams } from './cluster-state.ts';
import { logInToFe, type SqlAccess } from './login.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import { type DataTable, parseDataTables, SHOW_PROC_DBS, showTablesStatement } from './replicas.ts';
import { SqlFailure } from './sql-failure.ts';

/** A statement about a single table takes a round trip, so several run at the same time. */
const PARALLEL_CONNECTIONS = 8;

/** Opens a connection whose statements the leader answers, because the rows of a follower may be old. */
async function loginForwardingToLeader(access: SqlAccess): Promise<SqlConnection> {
  const { sql } = await logInToFe(access);
  await sql.query(FORWARD_TO_LEADER);
  return sql;
}

/** Returns every table that has data on BEs, also those on which the user has no right. */
export async function listDataTables(sql: SqlConnection): Promise<DataTable[]> {
  const found: DataTable[] = [];
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(SHOW_PROC_DBS)) {
    found.push(...parseDataTables(name, id, await sql.query(showTablesStatement(id))));
  }
  return found;
}

/**
 * Runs `ask` for every table, over several connections.
 * @param open opens a connection that the leader answers, because a follower may lag; the caller closes it
 * @returns the answers in no order, without those of tables that are gone
 */
export async function queryEachTable<T>(
  tables: readonly DataTable[],
  open: () => Promise<SqlConnection>,
  ask: (sql: SqlConnection, table: DataTable) => Promise<T>,
): Promise<T[]> {
  const left = tables[Symbol.iterator]();
  const answers: T[] = [];
  const work = async (): Promise<void> => {
    const sql = await open();
    // All connections take from the same iterator.
    for (const table of left) {
      try {
        answers.push(await ask(sql, table));
      } catch (error) {
        // The table was dropped in the meantime.
        if (!(error instanceof SqlFailure && error.fault === 'does-not-exist')) throw error;
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(PARALLEL_CONNECTIONS, tables.length) }, work));
  return answers;
}

/**
 * Runs `work` for each wanted table.
 * @returns null if the leader does not answer everything within the limit
 */
export const queryTablesOnLeader = <T>(
  ask: MachineRoute,
  { query_port, ...options }: FeQueryOptions,
  wanted: (table: DataTable) => boolean,
  work: (sql: SqlConnection, table: DataTable) => Promise<T>,
): Promise<T[] | null> =>
  withNodeStreams(ask, query_port, options, async connect => {
    const open = () => loginForwardingToLeader({ connect, ...options });
    return queryEachTable((await listDataTables(await open())).filter(wanted), open, work);
  }).catch(() => null);
