import type { Sql } from './client.ts';
import { type Ask, bounded, type FeOptions } from './cluster-state.ts';
import { login, type SqlAccess } from './login.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import { DATABASES, type DataTable, dataTables, tablesStatement } from './replicas.ts';
import { SqlFailure } from './sql-failure.ts';

/** A statement about a single table takes a round trip, so several run at the same time. */
const SESSIONS = 8;

/** Opens a connection whose statements the leader answers, because the rows of a follower may be old. */
async function withLeader(access: SqlAccess): Promise<Sql> {
  const { sql } = await login(access);
  await sql.query(FORWARD_TO_LEADER);
  return sql;
}

/** Returns every table that has data on BEs, also those on which the user has no right. */
export async function allTables(sql: Sql): Promise<DataTable[]> {
  const found: DataTable[] = [];
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(DATABASES)) {
    found.push(...dataTables(name, id, await sql.query(tablesStatement(id))));
  }
  return found;
}

/**
 * Runs `ask` for every table, over several connections.
 * @param open opens a connection that the leader answers, because a follower may lag; the caller closes it
 * @returns the answers in no order, without those of tables that are gone
 */
export async function ofEachTable<T>(
  tables: readonly DataTable[],
  open: () => Promise<Sql>,
  ask: (sql: Sql, table: DataTable) => Promise<T>,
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
  await Promise.all(Array.from({ length: Math.min(SESSIONS, tables.length) }, work));
  return answers;
}

/**
 * Runs `work` for each wanted table.
 * @returns null if the leader does not answer everything within the limit
 */
export const askTables = <T>(
  ask: Ask,
  { query_port, ...options }: FeOptions,
  wanted: (table: DataTable) => boolean,
  work: (sql: Sql, table: DataTable) => Promise<T>,
): Promise<T[] | null> =>
  bounded(ask, query_port, options, async connect => {
    const open = () => withLeader({ connect, ...options });
    return ofEachTable((await allTables(await open())).filter(wanted), open, work);
  }).catch(() => null);
