import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { type KnownOrUnknown, knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { withDeadline } from '../../base/async-limits.ts';
import { groupBy } from '../../base/group-by.ts';
import { ROOT_USER } from '../../planner/world/placement.ts';
import type { OtherReplicas, TableWithTooManyReplicas } from '../../planner/world/status-rows.ts';
import type { UnhealthyTablet } from '../../planner/world/unhealthy-tablets.ts';
import { dialTcp } from '../ssh/tcp.ts';
import { connectSql, type SqlConnection } from './client.ts';
import { type FeQueryOptions, type MachineRoute, withFeConnection, withStreamsToNodePort } from './cluster-state.ts';
import { logInToFe } from './login.ts';
import { sqlName } from './quoting.ts';
import {
  countTabletsAtRiskWithoutBe,
  type DataTable,
  highestReplicaCountOf,
  parseDataTables,
  partitionNamesByReplicaCount,
  SHOW_PROC_DBS,
  sanitizeNumericId,
  showPartitionsStatement,
  showReplicaStatusStatement,
  showTablesStatement,
} from './replicas.ts';
import { type SqlRow, SqlRowReader, sessionHasRole } from './rows.ts';
import { ANSWERED_BY_LEADER, withOwnVariables } from './session-variables.ts';
import { bareStarRocksErrorText, emptyRowsOnNotFoundError, SqlFailure } from './sql-failure.ts';
import { SqlSession } from './sql-session.ts';
import {
  groupTablesByReplicaCount,
  HAS_ADMIN_ROLE_SQL,
  lowReplicaTablesStatement,
  parseLowReplicaTables,
} from './survey-statements.ts';
import type { FeAddressAndCredentials, LowReplicaTables, SurveyLimits } from './survey-types.ts';

/**
 * How many connections query tables at the same time. Each table needs a statement, and so a round trip, of its own.
 */
const PARALLEL_CONNECTIONS = 8;

/** Returns every table that has data on BEs, also those on which the user has no right. */
async function listDataTables(sql: SqlConnection): Promise<DataTable[]> {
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
async function queryEachTable<T>(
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
        if (!(error instanceof SqlFailure && error.kind === 'does-not-exist')) throw error;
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
const queryTablesOnLeader = <T>(
  ask: MachineRoute,
  { query_port, ...options }: FeQueryOptions,
  wanted: (table: DataTable) => boolean,
  work: (sql: SqlConnection, table: DataTable) => Promise<T>,
): Promise<T[] | null> =>
  withStreamsToNodePort(ask, query_port, options, async connect => {
    const open = async () => (await logInToFe({ connect, ...options, session: ANSWERED_BY_LEADER })).sql;
    return queryEachTable((await listDataTables(await open())).filter(wanted), open, work);
  }).catch(() => null);

/** The share of a survey's time limit that the search for tables with one or two replicas may take. */
const SHARE_OF_SURVEY_TIME = 1 / 3;

/**
 * Finds tables with one or two replicas for a user who may not see every table in information_schema. Asks for the
 * partitions of each table, which needs no right on the table, only OPERATE on SYSTEM.
 * @param end `performance.now()` at which the survey ends
 */
export async function findLowReplicaTablesAsNonAdmin(
  { user, password, host, query_port }: FeAddressAndCredentials,
  limits: SurveyLimits,
  end: number,
): Promise<KnownOrUnknown<LowReplicaTables>> {
  const connect = () => dialTcp(host, query_port, limits.statementMs);
  const settings = { timeoutMs: limits.statementMs, session: ANSWERED_BY_LEADER };
  const logIn = async () =>
    withOwnVariables(await connectSql(connect, { user, password, queryTimeoutMs: limits.statementMs }), settings);
  const sessions: SqlSession[] = [];
  const open = (): Promise<SqlConnection> => {
    const session = new SqlSession({ logIn });
    sessions.push(session);
    return session.connect();
  };
  const look = async (): Promise<KnownOrUnknown<LowReplicaTables>> => {
    const tables = (await listDataTables(await open())).filter(({ database }) => database !== STATISTICS_DATABASE);
    if (tables.length > limits.maxTables)
      return unknownWithReason(`${tables.length} tables are too many ${tooManyTablesAdvice(user)}`);
    return knownValue({
      ...groupTablesByReplicaCount(await queryEachTable(tables, open, fewestReplicas)),
      is_truncated: false,
    });
  };
  const limitMs = Math.max(0, Math.min(SHARE_OF_SURVEY_TIME * limits.totalMs, end - performance.now()));
  const timeoutError = () =>
    new SqlFailure(
      'timeout',
      `${Math.round(limitMs / 1000)} s were too short for the tables, which are too many ${tooManyTablesAdvice(user)}`,
    );
  try {
    return await withDeadline(look(), { limitMs, timeoutError });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return unknownWithReason(bareStarRocksErrorText(error.message));
  } finally {
    for (const session of sessions) session.close();
  }
}

async function fewestReplicas(
  sql: SqlConnection,
  table: DataTable,
): Promise<readonly [name: string, replicas: number]> {
  const counts = partitionNamesByReplicaCount(await sql.query(showPartitionsStatement(table))).keys();
  return [`${table.database}.${table.table}`, Math.min(...counts)];
}

/**
 * Finds tables that have a partition with one or two replicas, through a machine of the cluster. Sends one statement
 * for each table, and needs no BE.
 */
export async function findTablesWithLowReplicaPartitions(
  ask: MachineRoute,
  options: FeQueryOptions,
): Promise<KnownOrUnknown<readonly string[]>> {
  const replicas = await queryTablesOnLeader(
    ask,
    options,
    ({ database }) => database !== STATISTICS_DATABASE,
    fewestReplicas,
  );
  if (replicas === null)
    return unknownWithReason(
      `the leader did not show all tables within ${options.timeoutMs / 1000} s, the limit \`timeouts.query\``,
    );
  const { one_replica, two_replicas } = groupTablesByReplicaCount(replicas);
  return knownValue([...one_replica, ...two_replicas]);
}

const tooManyTablesAdvice = (user: string): string =>
  `to ask for one by one, and ${user} may not list them all: log in as root, or as a user with the role db_admin`;

const MAX_LISTED_TABLES = 1000;

/** Finds tables defined with one or two replicas, in one query. Needs a user who sees every table. */
export async function findTablesDefinedWithFewReplicas(
  ask: MachineRoute,
  options: FeQueryOptions,
): Promise<KnownOrUnknown<LowReplicaTables>> {
  try {
    return await withFeConnection(ask, options, async sql => {
      if (options.user !== ROOT_USER && !sessionHasRole(await sql.query(HAS_ADMIN_ROLE_SQL)))
        return unknownWithReason(`${options.user} may not list all tables`);
      return knownValue(
        parseLowReplicaTables(await sql.query(lowReplicaTablesStatement(MAX_LISTED_TABLES)), MAX_LISTED_TABLES),
      );
    });
  } catch (error) {
    return unknownWithReason(error instanceof Error ? bareStarRocksErrorText(error.message) : 'no answer');
  }
}

/**
 * Finds the tables that have more replicas than there will be BEs. Sends a statement for each table, so call it only if
 * a BE is to be removed.
 * @param backends how many BEs will remain
 * @returns null if the FE does not answer everything within the limit
 */
export async function findTablesWithTooManyReplicas(
  ask: MachineRoute,
  backends: number,
  options: FeQueryOptions,
): Promise<readonly TableWithTooManyReplicas[] | null> {
  // Skip StarRocks' own statistics tables, whose replica count it lowers by itself.
  const isOfUser = ({ database }: DataTable) => database !== STATISTICS_DATABASE;
  const all = await queryTablesOnLeader(ask, options, isOfUser, async (sql, table) =>
    highestReplicaCountOf(table, await sql.query(showPartitionsStatement(table))),
  );
  const name = ({ database, table }: TableWithTooManyReplicas): string => `${database}.${table}`;
  return (
    all?.filter(({ replica_count }) => replica_count > backends).sort((a, b) => (name(a) < name(b) ? -1 : 1)) ?? null
  );
}

type CountsByBackend = Readonly<Record<string, number>>;

/**
 * Counts the tablets that would have too few healthy replicas without each of these BEs. The answer walks over every
 * replica of the cluster, so ask only if a BE has lost data.
 * @param ids BackendIds
 * @returns counts by BackendId; {} if the FE does not answer everything within the limit
 */
export async function countTabletsAtRiskByBe(
  ask: MachineRoute,
  ids: readonly string[],
  options: FeQueryOptions,
): Promise<CountsByBackend> {
  // ADMIN SHOW REPLICA STATUS refuses materialized views.
  const isTable = ({ isMaterializedView }: DataTable) => !isMaterializedView;
  const counts = await queryTablesOnLeader(ask, options, isTable, (sql, table) => countScarceInTable(sql, table, ids));
  if (counts === null) return {};
  return Object.fromEntries(ids.map(id => [id, counts.reduce((sum, one) => sum + (one[id] ?? 0), 0)]));
}

/**
 * Counts, for each of these BEs, the table's tablets that would have too few healthy replicas without that BE. Reads
 * the partitions first, because each has its own wanted number of replicas.
 */
async function countScarceInTable(
  sql: SqlConnection,
  table: DataTable,
  ids: readonly string[],
): Promise<CountsByBackend> {
  const groups = partitionNamesByReplicaCount(await sql.query(showPartitionsStatement(table)));
  const counts = new Map(ids.map(id => [id, 0]));
  for (const [wanted, partitions] of groups) {
    const rows = await sql.query(showReplicaStatusStatement(table, groups.size === 1 ? null : partitions));
    for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + countTabletsAtRiskWithoutBe(id, rows, wanted));
  }
  return Object.fromEntries(counts);
}

/**
 * Finds the other BEs that have the tablets of this one. The answer walks over every replica of the cluster.
 * @returns null if the FE does not answer everything within the limit
 */
export async function findOtherReplicas(
  ask: MachineRoute,
  id: string,
  options: FeQueryOptions,
): Promise<readonly OtherReplicas[] | null> {
  const found = await queryTablesOnLeader(
    ask,
    options,
    () => true,
    (sql, table) => otherReplicasInTable(sql, table, id),
  );
  return found?.flat() ?? null;
}

async function otherReplicasInTable(sql: SqlConnection, of: DataTable, id: string): Promise<OtherReplicas[]> {
  if (of.isMaterializedView) {
    // ADMIN SHOW REPLICA STATUS refuses materialized views. So the single replica of one may be on any BE.
    const [table, replicas] = await fewestReplicas(sql, of);
    return replicas < 2 ? [{ table, healthy_backend_ids: [] }] : [];
  }
  const replicas = (await sql.query(showReplicaStatusStatement(of, null))).map(row => {
    const columns = new SqlRowReader('ADMIN SHOW REPLICA STATUS', row);
    return { tablet: columns.text('TabletId'), be: columns.text('BackendId'), status: columns.text('Status') };
  });
  const places = [...groupBy(replicas, ({ tablet }) => tablet).values()]
    .filter(all => all.some(({ be }) => be === id))
    .map(all => all.flatMap(({ be, status }) => (be !== id && status === 'OK' ? be : [])).sort());
  return [...new Map(places.map(on => [on.join(), on])).values()].map(on => ({
    table: `${of.database}.${of.table}`,
    healthy_backend_ids: on,
  }));
}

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
    const [row = {}] = await sql.query(`SHOW TABLET ${sanitizeNumericId(id)}`);
    const place = new SqlRowReader('SHOW TABLET', row);
    // An IndexId of -1 means that the tablet's table was dropped in the meantime.
    if (place.text('IndexId') === '-1') continue;
    const [database, table] = [place.text('DbName'), place.text('TableName')];
    const procPath = `${sanitizeNumericId(place.text('DbId'))}/${sanitizeNumericId(place.text('TableId'))}`;
    const { partitions, badReplicaIds } = tables.get(procPath) ?? (await readTable(sql, { database, table, procPath }));
    tables.set(procPath, { partitions, badReplicaIds });
    const partition = sanitizeNumericId(place.text('PartitionId'));
    const defined = partitions.find(one => one['PartitionId'] === partition);
    const replicas = await sql.query(
      `SHOW PROC '/dbs/${procPath}/partitions/${partition}/${sanitizeNumericId(place.text('IndexId'))}'`,
    );
    for (const [tablet, rows] of groupBy(replicas, one => one['TabletId'] ?? '')) {
      if (!left.delete(tablet)) continue;
      found.push({
        table: `${database}.${table}`,
        is_internal: database === STATISTICS_DATABASE,
        // A temporary partition is not in the table's list of partitions, so use the number of replicas that it has.
        wanted_replicas: defined === undefined ? rows.length : Number(defined['ReplicationNum']),
        ...stateOf(rows.filter(one => !badReplicaIds.has(one['ReplicaId']))),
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
  readonly badReplicaIds: ReadonlySet<string | undefined>;
}

export const badReplicasStatement = ({ database, table }: Pick<DataTable, 'database' | 'table'>): string =>
  `ADMIN SHOW REPLICA STATUS FROM ${sqlName(database, table)} WHERE STATUS = "BAD"`;

async function readTable(sql: SqlConnection, table: Omit<DataTable, 'isMaterializedView'>): Promise<TableRows> {
  const partitions = await sql.query(showPartitionsStatement(table));
  // Ignore "does not exist": StarRocks gives that error for a materialized view too, not only for a dropped table.
  const bad = await sql.query(badReplicasStatement(table)).catch(emptyRowsOnNotFoundError);
  return { partitions, badReplicaIds: new Set(bad.map(row => row['ReplicaId'])) };
}

/**
 * Returns the ids of the unhealthy tablets. Queries '/statistic' first, because only that query refreshes the leader's
 * list for each database (StatisticProcDir.java).
 */
async function unhealthyIds(sql: SqlConnection): Promise<Set<string>> {
  const ids = new Set<string>();
  for (const { DbId: id = '', UnhealthyTabletNum: count } of await sql.query("SHOW PROC '/statistic'")) {
    if (id === 'Total' || Number(count) === 0) continue;
    const [row] = await sql.query(`SHOW PROC '/statistic/${sanitizeNumericId(id)}'`);
    const listed = row?.['UnhealthyTablets']?.match(/\d+/g) ?? [];
    if (listed.length < Number(count))
      throw new SqlFailure('busy', 'the list of unhealthy tablets has changed meanwhile');
    for (const tablet of listed) ids.add(tablet);
  }
  return ids;
}

function stateOf(rows: readonly SqlRow[]): Pick<UnhealthyTablet, 'up_to_date_backend_ids' | 'versions_behind'> {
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
    up_to_date_backend_ids: replicas.flatMap(({ backend, lags, isNormal }) => (isNormal && !lags ? backend : [])),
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
