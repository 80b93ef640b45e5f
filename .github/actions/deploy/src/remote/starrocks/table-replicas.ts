import { withDeadline } from '../../base/deadline.ts';
import { ROOT_USER } from '../../planner/world/placement.ts';
import {
  type KnownOrUnknown,
  knownValue,
  type TableWithTooManyReplicas,
  unknownWithReason,
} from '../../planner/world/world.ts';
import { dialTcp } from '../ssh/dial.ts';
import { connectSql, type SqlConnection } from './client.ts';
import { type FeQueryOptions, type MachineRoute, withFeConnection, withStreamsToNodePort } from './cluster-state.ts';
import { type FeConnectionSettings, logInToFe } from './login.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import {
  countTabletsAtRiskWithoutBe,
  type DataTable,
  highestReplicaCountOf,
  parseDataTables,
  partitionNamesByReplicaCount,
  SHOW_PROC_DBS,
  STATISTICS_DATABASE,
  showPartitionsStatement,
  showReplicaStatusStatement,
  showTablesStatement,
} from './replicas.ts';
import { sessionHasRole } from './rows.ts';
import { bareStarRocksErrorText, SqlFailure } from './sql-failure.ts';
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

/** Opens a connection whose statements the leader answers, because the rows of a follower may be old. */
async function loginForwardingToLeader(access: FeConnectionSettings): Promise<SqlConnection> {
  const { sql } = await logInToFe(access);
  await sql.query(FORWARD_TO_LEADER);
  return sql;
}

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
const queryTablesOnLeader = <T>(
  ask: MachineRoute,
  { query_port, ...options }: FeQueryOptions,
  wanted: (table: DataTable) => boolean,
  work: (sql: SqlConnection, table: DataTable) => Promise<T>,
): Promise<T[] | null> =>
  withStreamsToNodePort(ask, query_port, options, async connect => {
    const open = () => loginForwardingToLeader({ connect, ...options });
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
  const connect = () => dialTcp(host, query_port, limits.statement);
  const logIn = () => connectSql(connect, { user, password, queryTimeoutMs: limits.statement });
  const sessions: SqlSession[] = [];
  const open = (): Promise<SqlConnection> => {
    const session = new SqlSession<SqlConnection>({ logIn, settings: [FORWARD_TO_LEADER] });
    sessions.push(session);
    return session.connect();
  };
  const look = async (): Promise<KnownOrUnknown<LowReplicaTables>> => {
    const tables = (await listDataTables(await open())).filter(({ database }) => database !== STATISTICS_DATABASE);
    if (tables.length > limits.tables)
      return unknownWithReason(`${tables.length} tables are too many ${tooManyTablesAdvice(user)}`);
    return knownValue({ ...groupTablesByReplicaCount(await queryEachTable(tables, open, fewestReplicas)), cut: false });
  };
  const ms = Math.max(0, Math.min(SHARE_OF_SURVEY_TIME * limits.time, end - performance.now()));
  const late = () =>
    new SqlFailure(
      'timeout',
      `${Math.round(ms / 1000)} s were too short for the tables, which are too many ${tooManyTablesAdvice(user)}`,
    );
  try {
    return await withDeadline(look(), { ms, late });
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
  return all?.filter(({ replicas }) => replicas > backends).sort((a, b) => (name(a) < name(b) ? -1 : 1)) ?? null;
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
  const isTable = ({ materialized }: DataTable) => !materialized;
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
