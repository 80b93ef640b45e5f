import { groupBy } from '../../base/group-by.ts';
import type { UnhealthyTablet } from '../../planner/world/unhealthy-tablets.ts';
import type { SqlConnection } from './client.ts';
import { sqlName } from './quoting.ts';
import { type DataTable, digitsOnly, STATISTICS_DATABASE, showPartitionsStatement } from './replicas.ts';
import { type SqlRow, SqlRowReader } from './rows.ts';
import { emptyRowsOnNotFoundError, SqlFailure } from './sql-failure.ts';

/**
 * Reads the state of the replicas of each unhealthy tablet from the leader. That takes two statements for each table
 * and each partition that has such tablets, and none for the others.
 * @throws SqlFailure, also if the list of unhealthy tablets changes while it is read
 */
export async function readUnhealthyTablets(sql: SqlConnection): Promise<UnhealthyTablet[]> {
  const left = await unhealthyIds(sql);
  const found: UnhealthyTablet[] = [];
  const tables = new Map<string, TableRows>();
  for (const id of left) {
    const [row = {}] = await sql.query(`SHOW TABLET ${digitsOnly(id)}`);
    const place = new SqlRowReader('SHOW TABLET', row);
    // An IndexId of -1 means that the tablet's table was dropped in the meantime.
    if (place.text('IndexId') === '-1') continue;
    const [database, table] = [place.text('DbName'), place.text('TableName')];
    const path = `${digitsOnly(place.text('DbId'))}/${digitsOnly(place.text('TableId'))}`;
    const { partitions, bad } = tables.get(path) ?? (await readTable(sql, { database, table, path }));
    tables.set(path, { partitions, bad });
    const partition = digitsOnly(place.text('PartitionId'));
    const defined = partitions.find(one => one['PartitionId'] === partition);
    const replicas = await sql.query(
      `SHOW PROC '/dbs/${path}/partitions/${partition}/${digitsOnly(place.text('IndexId'))}'`,
    );
    for (const [tablet, rows] of groupBy(replicas, one => one['TabletId'] ?? '')) {
      if (!left.delete(tablet)) continue;
      found.push({
        table: `${database}.${table}`,
        is_own: database === STATISTICS_DATABASE,
        // A temporary partition is not in the table's list of partitions, so use the number of replicas that it has.
        wanted: defined === undefined ? rows.length : Number(defined['ReplicationNum']),
        ...stateOf(rows.filter(one => !bad.has(one['ReplicaId']))),
      });
    }
  }
  return found;
}

interface TableRows {
  readonly partitions: readonly SqlRow[];
  /**
   * The ReplicaIds of replicas with the status BAD. They are read separately, because SHOW PROC lists them as healthy.
   */
  readonly bad: ReadonlySet<string | undefined>;
}

export const badReplicasStatement = ({ database, table }: Pick<DataTable, 'database' | 'table'>): string =>
  `ADMIN SHOW REPLICA STATUS FROM ${sqlName(database, table)} WHERE STATUS = "BAD"`;

async function readTable(sql: SqlConnection, table: Omit<DataTable, 'materialized'>): Promise<TableRows> {
  const partitions = await sql.query(showPartitionsStatement(table));
  // Ignore "does not exist": StarRocks gives that error for a materialized view too, not only for a dropped table.
  const bad = await sql.query(badReplicasStatement(table)).catch(emptyRowsOnNotFoundError);
  return { partitions, bad: new Set(bad.map(row => row['ReplicaId'])) };
}

/**
 * Returns the ids of the unhealthy tablets. Queries '/statistic' first, because only that query refreshes the leader's
 * list for each database (StatisticProcDir.java).
 */
async function unhealthyIds(sql: SqlConnection): Promise<Set<string>> {
  const ids = new Set<string>();
  for (const { DbId: id = '', UnhealthyTabletNum: count } of await sql.query("SHOW PROC '/statistic'")) {
    if (id === 'Total' || Number(count) === 0) continue;
    const [row] = await sql.query(`SHOW PROC '/statistic/${digitsOnly(id)}'`);
    const listed = row?.['UnhealthyTablets']?.match(/\d+/g) ?? [];
    if (listed.length < Number(count))
      throw new SqlFailure('busy', 'the list of unhealthy tablets has changed meanwhile');
    for (const tablet of listed) ids.add(tablet);
  }
  return ids;
}

function stateOf(rows: readonly SqlRow[]): Pick<UnhealthyTablet, 'whole_on' | 'versions_behind'> {
  const replicas = rows.map(row => {
    const columns = new SqlRowReader("SHOW PROC '/dbs/…/partitions/…'", row);
    return {
      backend: columns.text('BackendId'),
      version: Number(columns.text('Version')),
      // A replica that has missed a write lags, and does not count for later writes
      // (OlapTableTxnStateListener.preCommit).
      lags: Number(columns.text('LstFailedVersion')) > 0,
      isNormal: columns.text('State') !== 'CLONE',
    };
  });
  const newest = Math.max(...replicas.map(({ version }) => version));
  const lagging = replicas.filter(({ lags, isNormal }) => lags && isNormal);
  return {
    whole_on: replicas.flatMap(({ backend, lags, isNormal }) => (isNormal && !lags ? backend : [])),
    versions_behind: Math.max(0, ...lagging.map(({ version }) => Math.max(1, newest - version))),
  };
}

/** Returns the most common error of the tablets that wait for the tablet scheduler; null if there is none. */
export async function readTabletCloneError(sql: SqlConnection): Promise<string | null> {
  const rows = await sql.query("SHOW PROC '/cluster_balance/pending_tablets'");
  const messages = rows.map(row => row['ErrMsg']?.trim() ?? '').filter(message => message !== '');
  // Group the messages without their numbers, because the same error names different ids each time.
  const kinds = [...groupBy(messages, message => message.replace(/\d+/g, '')).values()];
  return kinds.toSorted((a, b) => b.length - a.length)[0]?.[0] ?? null;
}
