import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import type { TabletTotals } from '../../../planner/world/replicas/replica-map.ts';
import { sanitizeNumericId } from '../replicas/replicas.ts';
import type { SqlConnection } from '../session/client.ts';
import { type SqlRow, SqlRowReader, unreadableAnswerError } from '../session/rows.ts';
import { emptyRowsOnNotFoundError, SqlFailure } from '../session/sql-failure.ts';
import { isTableOfUser } from './each-table.ts';

/*
 * SHOW PROC '/statistic' holds the read lock of a whole database while it visits each replica, and all callers share
 * one set of lists, which each of them clears (StatisticProcDir.java). So it is never polled, and its count never opens
 * a gate. But only it lists replicas in error state, and bad replicas of materialized views.
 */
export const SHOW_STATISTIC = "SHOW PROC '/statistic'";

/** A row of SHOW PROC '/statistic', with its numbers of tablets. */
interface DatabaseStatistic {
  readonly id: string;
  readonly database: string;
  readonly total: number;
  readonly unhealthy: number;
  readonly inconsistent: number;
}

type Count = Exclude<keyof DatabaseStatistic, 'id' | 'database'>;

const sumOf = (rows: readonly DatabaseStatistic[], count: Count): number =>
  rows.reduce((sum, row) => sum + row[count], 0);

const disturbedError = (): SqlFailure =>
  new SqlFailure('busy', `another client keeps running ${SHOW_STATISTIC} at the same time`);

function parseRow(row: SqlRow): DatabaseStatistic {
  const columns = new SqlRowReader(SHOW_STATISTIC, row);
  return {
    id: columns.text('DbId'),
    database: columns.text('DbName'),
    total: columns.number('TabletNum'),
    unhealthy: columns.number('UnhealthyTabletNum'),
    inconsistent: columns.number('InconsistentTabletNum'),
  };
}

/**
 * Returns the sums of the answer. Another caller may have cleared the lists behind the last row, or behind the row of
 * a database, so the larger number counts.
 */
export function parseTabletTotals(rows: readonly SqlRow[]): KnownOrUnknown<TabletTotals> {
  const databases = rows.map(parseRow);
  const last = databases.pop();
  if (last?.id !== 'Total') return unknownWithReason('the answer has no totals');

  const larger = (count: Count): number => Math.max(last[count], sumOf(databases, count));
  const internalDatabases = databases.filter(row => !isTableOfUser(row));
  return knownValue({
    total: last.total,
    unhealthy: larger('unhealthy'),
    unhealthy_internal: sumOf(internalDatabases, 'unhealthy'),
    inconsistent: larger('inconsistent'),
  });
}

/** The tablets that SHOW PROC '/statistic' points at. Their own rows then say which replica has which flaw. */
export interface TabletStatistic {
  readonly totals: TabletTotals;
  readonly unhealthyDatabases: ReadonlySet<string>;
  readonly errorStateTabletIds: ReadonlySet<string>;
  /** Only those of databases that have a materialized view. */
  readonly unhealthyTabletIds: ReadonlySet<string>;
}

const ATTEMPTS = 3;

/**
 * Counts the tablets, and again if the answer shows that another caller has disturbed a list that is needed.
 * @param hasViews tells whether a database has materialized views; called only if it has unhealthy tablets
 * @throws SqlFailure
 */
export async function readTabletStatistic(
  sql: SqlConnection,
  hasViews: (database: string) => Promise<boolean>,
): Promise<TabletStatistic> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await readOnce(sql, hasViews);
    } catch (error) {
      if (attempt === ATTEMPTS || !(error instanceof SqlFailure && error.kind === 'busy'))
        throw error;
    }
  }
}

async function readOnce(
  sql: SqlConnection,
  hasViews: (database: string) => Promise<boolean>,
): Promise<TabletStatistic> {
  const rows = await sql.query(SHOW_STATISTIC);
  const totals = parseTabletTotals(rows);
  if (!totals.known) throw unreadableAnswerError(SHOW_STATISTIC, 'has no totals');

  // The totals do without this column, because `look` also reads releases that are older than it.
  const databases = rows.map(row => ({
    ...parseRow(row),
    inErrorState: new SqlRowReader(SHOW_STATISTIC, row).number('ErrorStateTabletNum'),
  }));
  const totalRow = databases.pop();
  const sumInErrorState = databases.reduce((sum, row) => sum + row.inErrorState, 0);
  if (totalRow?.inErrorState !== sumInErrorState) throw disturbedError();

  const errorStateTabletIds = new Set<string>();
  const unhealthyTabletIds = new Set<string>();
  for (const { id, database, unhealthy, inErrorState } of databases) {
    const mayHideBadReplicas = unhealthy > 0 && (await hasViews(database));
    if (inErrorState === 0 && !mayHideBadReplicas) continue;

    const [row] = await sql
      .query(`SHOW PROC '/statistic/${sanitizeNumericId(id)}'`)
      .catch(emptyRowsOnNotFoundError);
    // The database was dropped in the meantime.
    if (row === undefined) continue;

    const collect = (column: string, expected: number, into: Set<string>): void => {
      const listed =
        new SqlRowReader("SHOW PROC '/statistic/…'", row).text(column).match(/\d+/g) ?? [];
      if (listed.length < expected) throw disturbedError();
      for (const tablet of listed) into.add(tablet);
    };
    collect('ErrorStateTablets', inErrorState, errorStateTabletIds);
    if (mayHideBadReplicas) collect('UnhealthyTablets', unhealthy, unhealthyTabletIds);
  }

  const unhealthyDatabases = new Set(
    databases.flatMap(row => (row.unhealthy > 0 ? row.database : [])),
  );
  return { totals: totals.value, unhealthyDatabases, errorStateTabletIds, unhealthyTabletIds };
}
