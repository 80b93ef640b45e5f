import { deadline } from '../deadline.ts';
import { dial } from '../ssh/dial.ts';
import { ROOT } from '../world/place.ts';
import { type Known, known, unknown } from '../world/world.ts';
import { connectSql, type Sql } from './client.ts';
import type { ThinTables } from './cluster-seen.ts';
import { type Ask, type FeOptions, inFeSession } from './cluster-state.ts';
import { allTables, askTables, ofEachTable } from './each-table.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import { type DataTable, OWN_DATABASE, partitionsByReplicas, partitionsStatement } from './replicas.ts';
import { hasRole } from './rows.ts';
import { clause, SqlFailure } from './sql-failure.ts';
import { SqlSession } from './sql-session.ts';
import type { SurveyAccess, SurveyLimits } from './survey-access.ts';
import { byReplicas, SEES_EVERYTHING, thinTables, thinTablesStatement } from './survey-statements.ts';

/** The share of a survey's time limit that the search for these tables may take. */
const SHARE = 1 / 3;

/**
 * Finds tables with one or two replicas for a user who may not see every table in information_schema. Asks for the
 * partitions of each table, which needs no right on the table, only OPERATE on SYSTEM.
 * @param end `performance.now()` at which the survey ends
 */
export async function thinTablesByProc(
  { user, password, host, query_port }: SurveyAccess,
  limits: SurveyLimits,
  end: number,
): Promise<Known<ThinTables>> {
  const connect = () => dial(host, query_port, limits.statement);
  const logIn = () => connectSql(connect, { user, password, queryTimeoutMs: limits.statement });
  const sessions: SqlSession[] = [];
  const open = (): Promise<Sql> => {
    const session = new SqlSession<Sql>({ logIn, settings: [FORWARD_TO_LEADER] });
    sessions.push(session);
    return session.connect();
  };
  const look = async (): Promise<Known<ThinTables>> => {
    const tables = (await allTables(await open())).filter(({ database }) => database !== OWN_DATABASE);
    if (tables.length > limits.tables) return unknown(`${tables.length} tables are too many ${oneByOne(user)}`);
    return known({ ...byReplicas(await ofEachTable(tables, open, fewestReplicas)), cut: false });
  };
  const ms = Math.max(0, Math.min(SHARE * limits.time, end - performance.now()));
  const late = () =>
    new SqlFailure(
      'timeout',
      `${Math.round(ms / 1000)} s were too short for the tables, which are too many ${oneByOne(user)}`,
    );
  try {
    return await deadline(look(), { ms, late });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return unknown(clause(error.message));
  } finally {
    for (const session of sessions) session.close();
  }
}

async function fewestReplicas(sql: Sql, table: DataTable): Promise<readonly [name: string, replicas: number]> {
  const counts = partitionsByReplicas(await sql.query(partitionsStatement(table))).keys();
  return [`${table.database}.${table.table}`, Math.min(...counts)];
}

/**
 * Finds tables that have a partition with one or two replicas, through a machine of the cluster. Sends one statement
 * for each table, and needs no BE.
 */
export async function observeLowReplicaTables(ask: Ask, options: FeOptions): Promise<Known<readonly string[]>> {
  const replicas = await askTables(ask, options, ({ database }) => database !== OWN_DATABASE, fewestReplicas);
  if (replicas === null)
    return unknown(
      `the leader did not show all tables within ${options.timeoutMs / 1000} s, the limit \`timeouts.query\``,
    );
  const { one_replica, two_replicas } = byReplicas(replicas);
  return known([...one_replica, ...two_replicas]);
}

const oneByOne = (user: string): string =>
  `to ask for one by one, and ${user} may not list them all: log in as root, or as a user with the role db_admin`;

const COUNTED = 1000;

/** Finds tables defined with one or two replicas, in one query. Needs a user who sees every table. */
export async function observeThinTables(ask: Ask, options: FeOptions): Promise<Known<ThinTables>> {
  try {
    return await inFeSession(ask, options, async sql => {
      if (options.user !== ROOT && !hasRole(await sql.query(SEES_EVERYTHING)))
        return unknown(`${options.user} may not list all tables`);
      return known(thinTables(await sql.query(thinTablesStatement(COUNTED)), COUNTED));
    });
  } catch (error) {
    return unknown(error instanceof Error ? clause(error.message) : 'no answer');
  }
}
