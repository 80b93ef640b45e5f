import { withDeadline } from '../deadline.ts';
import { dialTcp } from '../ssh/dial.ts';
import { ROOT_USER } from '../world/place.ts';
import { type Known, known, unknown } from '../world/world.ts';
import { connectSql, type SqlConnection } from './client.ts';
import type { LowReplicaTables } from './cluster-seen.ts';
import { type FeQueryOptions, type MachineRoute, withFeConnection } from './cluster-state.ts';
import { listDataTables, queryEachTable, queryTablesOnLeader } from './each-table.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import { type DataTable, partitionsByReplicas, partitionsStatement, STATISTICS_DATABASE } from './replicas.ts';
import { sessionHasRole } from './rows.ts';
import { SqlFailure, starrocksMessageClause } from './sql-failure.ts';
import { SqlSession } from './sql-session.ts';
import type { SurveyAccess, SurveyLimits } from './survey-access.ts';
import {
  groupByReplicas,
  lowReplicaTablesStatement,
  parseLowReplicaTables,
  SEES_EVERYTHING_SQL,
} from './survey-statements.ts';

/** The share of a survey's time limit that the search for these tables may take. */
const SHARE_OF_SURVEY_TIME = 1 / 3;

/**
 * Finds tables with one or two replicas for a user who may not see every table in information_schema. Asks for the
 * partitions of each table, which needs no right on the table, only OPERATE on SYSTEM.
 * @param end `performance.now()` at which the survey ends
 */
export async function surveyLowReplicaTables(
  { user, password, host, query_port }: SurveyAccess,
  limits: SurveyLimits,
  end: number,
): Promise<Known<LowReplicaTables>> {
  const connect = () => dialTcp(host, query_port, limits.statement);
  const logIn = () => connectSql(connect, { user, password, queryTimeoutMs: limits.statement });
  const sessions: SqlSession[] = [];
  const open = (): Promise<SqlConnection> => {
    const session = new SqlSession<SqlConnection>({ logIn, settings: [FORWARD_TO_LEADER] });
    sessions.push(session);
    return session.connect();
  };
  const look = async (): Promise<Known<LowReplicaTables>> => {
    const tables = (await listDataTables(await open())).filter(({ database }) => database !== STATISTICS_DATABASE);
    if (tables.length > limits.tables)
      return unknown(`${tables.length} tables are too many ${tooManyTablesAdvice(user)}`);
    return known({ ...groupByReplicas(await queryEachTable(tables, open, fewestReplicas)), cut: false });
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
    return unknown(starrocksMessageClause(error.message));
  } finally {
    for (const session of sessions) session.close();
  }
}

async function fewestReplicas(
  sql: SqlConnection,
  table: DataTable,
): Promise<readonly [name: string, replicas: number]> {
  const counts = partitionsByReplicas(await sql.query(partitionsStatement(table))).keys();
  return [`${table.database}.${table.table}`, Math.min(...counts)];
}

/**
 * Finds tables that have a partition with one or two replicas, through a machine of the cluster. Sends one statement
 * for each table, and needs no BE.
 */
export async function findLowReplicasByPartition(
  ask: MachineRoute,
  options: FeQueryOptions,
): Promise<Known<readonly string[]>> {
  const replicas = await queryTablesOnLeader(
    ask,
    options,
    ({ database }) => database !== STATISTICS_DATABASE,
    fewestReplicas,
  );
  if (replicas === null)
    return unknown(
      `the leader did not show all tables within ${options.timeoutMs / 1000} s, the limit \`timeouts.query\``,
    );
  const { one_replica, two_replicas } = groupByReplicas(replicas);
  return known([...one_replica, ...two_replicas]);
}

const tooManyTablesAdvice = (user: string): string =>
  `to ask for one by one, and ${user} may not list them all: log in as root, or as a user with the role db_admin`;

const MAX_LISTED_TABLES = 1000;

/** Finds tables defined with one or two replicas, in one query. Needs a user who sees every table. */
export async function findLowReplicasByDefinition(
  ask: MachineRoute,
  options: FeQueryOptions,
): Promise<Known<LowReplicaTables>> {
  try {
    return await withFeConnection(ask, options, async sql => {
      if (options.user !== ROOT_USER && !sessionHasRole(await sql.query(SEES_EVERYTHING_SQL)))
        return unknown(`${options.user} may not list all tables`);
      return known(
        parseLowReplicaTables(await sql.query(lowReplicaTablesStatement(MAX_LISTED_TABLES)), MAX_LISTED_TABLES),
      );
    });
  } catch (error) {
    return unknown(error instanceof Error ? starrocksMessageClause(error.message) : 'no answer');
  }
}
