import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { listDatabases, readDataTables } from '../databases.ts';
import { FORWARD_TO_LEADER } from '../probe-statements.ts';
import type { ListedDataTable } from '../replicas/replicas.ts';
import { withBatchedReads } from '../session/batched-reads.ts';
import type { SqlConnection } from '../session/client.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';
import { SqlSession } from '../session/sql-session.ts';

/** Opens a connection that the leader answers, because a follower may lag. Its owner closes it. */
export type OpenLeaderConnection = () => Promise<SqlConnection>;

/** A statement holds the read lock of its database while it makes its rows, so a large table is read in parts. */
export const REPLICAS_PER_STATEMENT = 5000;

const MOST_CONNECTIONS = 8;
/** About the time that the leader works on the statement for one table. */
const WORK_PER_TABLE_MS = 3;
/** A login takes several round trips, so a further connection needs this many tables to pay off. */
const TABLES_PER_CONNECTION = 16;

/** Returns every table that has data on BEs, also those on which the user has no right. */
export async function listDataTables(sql: SqlConnection): Promise<ListedDataTable[]> {
  const tablesByDatabase: ListedDataTable[][] = [];
  for (const database of await listDatabases(sql))
    tablesByDatabase.push(await readDataTables(sql, database).catch(emptyRowsOnNotFoundError));
  return tablesByDatabase.flat();
}

export const isTableOfUser = ({ database }: Pick<ListedDataTable, 'database'>): boolean =>
  database !== STATISTICS_DATABASE;

/** A connection to the leader, and the way to open more. */
export interface LeaderConnections {
  readonly sql: SqlConnection;
  readonly open: OpenLeaderConnection;
}

/**
 * Returns how many connections keep the leader busy with one statement at a time. Further ones only bridge the round
 * trips of a distant runner: statements that overlap would hold a database's read lock without a gap.
 */
async function connectionsForDistance(sql: SqlConnection): Promise<number> {
  let roundTripMs = Number.POSITIVE_INFINITY;
  for (let tries = 0; tries < 5; tries += 1) {
    const beganAtMs = performance.now();
    await (sql.ping?.() ?? sql.query(FORWARD_TO_LEADER));
    roundTripMs = Math.min(roundTripMs, performance.now() - beganAtMs);
  }
  return Math.ceil(roundTripMs / WORK_PER_TABLE_MS);
}

/** How hard a sweep works the leader. */
export interface SweepPace {
  /** How many statements the leader may work on at the same time. */
  readonly statementsAtOnce: number;
  /** How many small tables may share a round trip. */
  readonly tablesPerBatch: number;
}

const GENTLE: SweepPace = { statementsAtOnce: 1, tablesPerBatch: 1 };

/** For a sweep that a person waits for, and that happens once, on a cluster that is in trouble already. */
export const HURRIED: SweepPace = { statementsAtOnce: 3, tablesPerBatch: 16 };

/** A batch of several tables has no more replicas than one statement may list, so it needs no more memory. */
function* batchesOf(
  tables: readonly ListedDataTable[],
  maxTables: number,
): Generator<ListedDataTable[]> {
  let batch: ListedDataTable[] = [];
  let replicas = 0;

  for (const table of tables) {
    const fits =
      batch.length < maxTables && replicas + table.replicaCount <= REPLICAS_PER_STATEMENT;
    if (batch.length > 0 && !fits) {
      yield batch;
      batch = [];
      replicas = 0;
    }
    batch.push(table);
    replicas += table.replicaCount;
  }

  if (batch.length > 0) yield batch;
}

/** Runs `ask`, which must only read, for every table. Returns the answers in no order. */
export async function queryEachTable<T>(
  { sql, open }: LeaderConnections,
  tables: readonly ListedDataTable[],
  ask: (sql: SqlConnection, table: ListedDataTable) => Promise<T>,
  { statementsAtOnce, tablesPerBatch }: SweepPace = GENTLE,
): Promise<T[]> {
  const batches = [...batchesOf(tables, tablesPerBatch)].values();
  const answers: T[] = [];
  const work = async (connection: SqlConnection): Promise<void> => {
    // All connections take from the same iterator.
    for (const batch of batches) {
      const shared = batch.length > 1 ? withBatchedReads(connection) : connection;
      answers.push(...(await Promise.all(batch.map(table => ask(shared, table)))));
    }
  };

  const usefulCount = Math.min(MOST_CONNECTIONS, Math.ceil(tables.length / TABLES_PER_CONNECTION));
  const connectionCount =
    usefulCount > 1
      ? Math.min(usefulCount, statementsAtOnce * (await connectionsForDistance(sql)))
      : 1;
  const workOnNewConnection = () => open().then(work, () => undefined);

  // If an FE has no further connection to give, the first one asks for all tables.
  await Promise.all([
    work(sql),
    ...Array.from({ length: connectionCount - 1 }, workOnNewConnection),
  ]);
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
