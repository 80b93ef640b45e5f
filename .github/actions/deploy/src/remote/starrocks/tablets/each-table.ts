import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import type { SqlConnection } from '../client.ts';
import { type ListedDataTable, parseDataTables, SHOW_PROC_DBS, showTablesStatement } from '../replicas.ts';
import { emptyRowsOnNotFoundError } from '../sql-failure.ts';
import { SqlSession } from '../sql-session.ts';

/** Opens a connection that the leader answers, because a follower may lag. Its owner closes it. */
export type OpenLeaderConnection = () => Promise<SqlConnection>;

/** Each table needs a round trip of its own. More connections would keep a database's read lock taken without a gap. */
const PARALLEL_CONNECTIONS = 4;
/** A login takes several round trips, so a further connection needs this many tables to pay off. */
const TABLES_PER_CONNECTION = 16;

/** Returns every table that has data on BEs, also those on which the user has no right. */
export async function listDataTables(sql: SqlConnection): Promise<ListedDataTable[]> {
  const found: ListedDataTable[][] = [];
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(SHOW_PROC_DBS))
    found.push(parseDataTables(name, id, await sql.query(showTablesStatement(id)).catch(emptyRowsOnNotFoundError)));
  return found.flat();
}

export const isTableOfUser = ({ database }: Pick<ListedDataTable, 'database'>): boolean =>
  database !== STATISTICS_DATABASE;

/** A connection to the leader, and the way to open more. */
export interface LeaderConnections {
  readonly sql: SqlConnection;
  readonly open: OpenLeaderConnection;
}

/** Runs `ask` for every table, over several connections if they are many. Returns the answers in no order. */
export async function queryEachTable<T>(
  { sql, open }: LeaderConnections,
  tables: readonly ListedDataTable[],
  ask: (sql: SqlConnection, table: ListedDataTable) => Promise<T>,
): Promise<T[]> {
  const left = tables[Symbol.iterator]();
  const answers: T[] = [];
  const work = async (own: SqlConnection): Promise<void> => {
    // All connections take from the same iterator.
    for (const table of left) answers.push(await ask(own, table));
  };
  const further = Math.min(PARALLEL_CONNECTIONS - 1, Math.floor(tables.length / TABLES_PER_CONNECTION));
  // If an FE has no further connection to give, the first one asks for all tables.
  await Promise.all([work(sql), ...Array.from({ length: further }, () => open().then(work, () => undefined))]);
  return answers;
}

/** Runs `work` with connections from `logIn`, and closes them all afterwards, even one whose login ends later. */
export async function withLeaderConnections<T>(
  logIn: OpenLeaderConnection,
  work: (leader: LeaderConnections) => Promise<T>,
): Promise<T> {
  const sessions: SqlSession[] = [];
  const open = (): Promise<SqlConnection> => {
    const session = new SqlSession({ logIn });
    sessions.push(session);
    return session.connect();
  };
  try {
    return await work({ sql: await open(), open });
  } finally {
    for (const session of sessions) session.close();
  }
}
