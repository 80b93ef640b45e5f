import { parseStarRocksTime } from '../../../planner/world/nodes/member-rows.ts';
import type { OpenTransaction } from '../../../planner/world/replicas/drain-facts.ts';
import type { Database } from '../databases.ts';
import { sanitizeNumericId } from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { parseFrontendRows, type SqlRow, SqlRowReader } from '../session/rows.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';

/** No BE has to wait for a committed transaction: its replicas are already chosen, and a majority of them is enough. */
const UNCOMMITTED = ['PREPARE', 'PREPARED'];

const STREAM_LOAD_SOURCES = [
  'BACKEND_STREAMING',
  'FRONTEND_STREAMING',
  'MULTI_STATEMENT_STREAMING',
];

/** On object storage, each compaction is a transaction too. StarRocks repeats one that a restart ends. */
const isLoadIn = (states: readonly string[], row: SqlRow): boolean =>
  states.includes(row['TransactionStatus'] ?? '') && row['LoadJobSourceType'] !== 'LAKE_COMPACTION';

export const showRunningTransactionsStatement = ({ id }: Database): string =>
  `SHOW PROC '/transactions/${sanitizeNumericId(id)}/running'`;

/**
 * Reads the uncommitted transactions, the oldest first. That takes no lock of a database or table.
 * @param databases null for all
 * @throws SqlFailure
 */
export const readOpenTransactions = (
  sql: SqlConnection,
  databases: readonly Database[] | null,
): Promise<OpenTransaction[]> => readTransactions(sql, databases, UNCOMMITTED);

/** The same with the committed ones, whose clients get their answer from the leader only when the rows are visible. */
export const readUnfinishedTransactions = (
  sql: SqlConnection,
  databases: readonly Database[] | null,
): Promise<OpenTransaction[]> => readTransactions(sql, databases, [...UNCOMMITTED, 'COMMITTED']);

async function readTransactions(
  sql: SqlConnection,
  databases: readonly Database[] | null,
  states: readonly string[],
): Promise<OpenTransaction[]> {
  const open: { readonly database: Database; readonly row: SqlRow }[] = [];
  for (const database of databases ?? (await listDatabasesWithTransactions(sql))) {
    // The database may have been dropped in the meantime.
    const rows = await sql
      .query(showRunningTransactionsStatement(database))
      .catch(emptyRowsOnNotFoundError);
    for (const row of rows) if (isLoadIn(states, row)) open.push({ database, row });
  }
  if (open.length === 0) return [];

  const now = await readLeadersTime(sql);
  return open
    .map(({ database, row }) => parseTransaction(database, row, now))
    .sort((a, b) => Number(a.id) - Number(b.id));
}

/** Returns each of their databases once. */
export const databasesOf = (items: readonly { readonly database: Database }[]): Database[] => [
  ...new Map(items.map(({ database }) => [database.id, database])).values(),
];

const listDatabasesWithTransactions = async (sql: SqlConnection): Promise<Database[]> =>
  (await sql.query("SHOW PROC '/transactions'")).map(({ DbId: id = '', DbName: name = '' }) => ({
    id,
    name,
  }));

/** The zone in which SHOW prints times differs by release. The newest heartbeat has that zone, and is seconds old. */
async function readLeadersTime(sql: SqlConnection): Promise<number> {
  const beats = parseFrontendRows(await sql.query('SHOW FRONTENDS')).flatMap(
    row => row.last_heartbeat ?? [],
  );
  return Math.max(...beats.map(parseStarRocksTime));
}

function parseTransaction(database: Database, row: SqlRow, now: number): OpenTransaction {
  const columns = new SqlRowReader("SHOW PROC '/transactions/…/running'", row);
  const secondsSince = (column: string): number =>
    Math.max(0, (now - parseStarRocksTime(row[column] ?? '')) / 1000);
  const is_prepared = columns.text('TransactionStatus') === 'PREPARED';

  // A prepared transaction gets a new time limit (TransactionState.isTimeout), which older releases do not show.
  const startColumn = is_prepared ? 'PreparedTime' : 'PrepareTime';
  const limitColumn = is_prepared ? 'PreparedTimeoutMs' : 'TimeoutMs';
  const secondsLeft = Number(row[limitColumn]) / 1000 - secondsSince(startColumn);

  return {
    id: columns.text('TransactionId'),
    database,
    label: columns.text('Label'),
    is_prepared,
    ...(row['LoadJobSourceType'] === 'ROUTINE_LOAD_TASK' && { is_repeated: true }),
    ...(STREAM_LOAD_SOURCES.includes(row['LoadJobSourceType'] ?? '') && { is_streamed: true }),
    age_seconds: secondsSince(
      row['TransactionStatus'] === 'COMMITTED' ? 'CommitTime' : 'PrepareTime',
    ),
    seconds_until_timeout: secondsLeft > 0 ? secondsLeft : null,
  };
}

/** Returns the ids of the tables that a transaction writes to; [] while it still loads, and once it is gone. */
export async function readTableIdsOfTransaction(
  sql: SqlConnection,
  { id, database }: OpenTransaction,
): Promise<string[]> {
  const rows = await sql
    .query(
      `SHOW PROC '/transactions/${sanitizeNumericId(database.id)}/running/${sanitizeNumericId(id)}'`,
    )
    .catch(emptyRowsOnNotFoundError);
  return rows.map(row => row['TableId'] ?? '');
}
