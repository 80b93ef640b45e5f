import { sqlName } from '../../../base/sql-name.ts';
import type {
  IdCounter,
  MetadataGap,
  UnreadCounter,
} from '../../../planner/world/recovery/recovery-types.ts';
import { qualifiedTableName } from '../../../planner/world/replicas/replica-map.ts';
import type { ListedDataTable } from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { SqlRowReader } from '../session/rows.ts';
import { isTransientFault, SqlFailure } from '../session/sql-failure.ts';
import { isTableOfUser, type LeaderConnections, queryEachTable } from '../tablets/each-table.ts';

/** A line of SHOW CREATE TABLE (Column.toSql). No other statement shows which column is AUTO_INCREMENT. */
const AUTO_INCREMENT_COLUMN = /^ +`([^`]+)` bigint\S* (?:\w+ )*?AUTO_INCREMENT\b/im;

/** Clients may insert ids of their own. A counter above this id would soon overflow, and then no load gets an id. */
const HIGHEST_USABLE_ID = 2n ** 63n - 2n ** 32n;

/**
 * Finds the users' tables with an AUTO_INCREMENT column, and reads the highest id in each.
 * @param withHiddenRows the names of tables whose queries miss rows, and so perhaps the highest id
 * @throws SqlFailure if a statement fails that may succeed later
 */
export async function readIdCounters(
  leader: LeaderConnections,
  tables: readonly ListedDataTable[],
  withHiddenRows: ReadonlySet<string>,
): Promise<Pick<MetadataGap, 'counters' | 'unread_counters'>> {
  const userTables = tables.filter(table => isTableOfUser(table) && !table.isMaterializedView);
  const readings = (await queryEachTable(leader, userTables, readIdCounter)).filter(
    reading => reading !== null,
  );

  const counters = readings.filter(reading => 'highest_id' in reading);
  const unread = readings.filter(reading => 'cause' in reading);
  const doubtful = counters
    .map(qualifiedTableName)
    .filter(table => withHiddenRows.has(table))
    .map((table): UnreadCounter => ({ table, cause: 'unreadable' }));
  return {
    counters,
    unread_counters: [...unread, ...doubtful].sort((a, b) => a.table.localeCompare(b.table)),
  };
}

async function readIdCounter(
  sql: SqlConnection,
  listed: ListedDataTable,
): Promise<IdCounter | UnreadCounter | null> {
  const { database, table } = listed;
  const unread = (cause: UnreadCounter['cause']): UnreadCounter => ({
    table: qualifiedTableName(listed),
    cause,
  });

  try {
    const [definition = {}] = await sql.query(`SHOW CREATE TABLE ${sqlName(database, table)}`);
    const text = new SqlRowReader('SHOW CREATE TABLE', definition).text('Create Table');
    const [, column] = AUTO_INCREMENT_COLUMN.exec(text) ?? [];
    if (column === undefined) return null;

    const [row = {}] = await sql.query(
      `SELECT COALESCE(MAX(${sqlName(column)}), 0) AS highest FROM ${sqlName(database, table)}`,
    );
    const highest = BigInt(new SqlRowReader('The highest id', row).text('highest'));
    if (highest > HIGHEST_USABLE_ID) return unread('unreadable');
    return { database, table, highest_id: String(highest < 0n ? 0n : highest) };
  } catch (error) {
    if (!(error instanceof SqlFailure) || isTransientFault(error.kind)) throw error;
    return unread(error.kind === 'no-privilege' ? 'no-privilege' : 'unreadable');
  }
}

/**
 * Lifts the counter above the highest id. If the counter is higher already, lifts it by one all the same: only a change
 * makes the BEs forget their blocks of ids, which the FE may have missed (LocalMetastore.alterTableAutoIncrement).
 */
export async function raiseCounter(
  sql: SqlConnection,
  { database, table, highest_id }: IdCounter,
): Promise<void> {
  const liftAbove = (id: string) =>
    sql.query(`ALTER TABLE ${sqlName(database, table)} AUTO_INCREMENT = ${BigInt(id) + 1n}`);

  try {
    await liftAbove(highest_id);
  } catch (error) {
    const current =
      error instanceof SqlFailure ? /greater than current value: (\d+)/.exec(error.message) : null;
    if (current?.[1] === undefined) throw error;
    await liftAbove(current[1]);
  }
}
