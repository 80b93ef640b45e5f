import { type KnownOrUnknown, knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { withDeadline } from '../../base/async-limits.ts';
import { groupBy } from '../../base/group-by.ts';
import { ROOT_USER } from '../../planner/world/placement.ts';
import { qualifiedTableName, type TableReplication } from '../../planner/world/replica-map.ts';
import { dialTcp } from '../ssh/tcp.ts';
import { connectSql, type SqlConnection } from './client.ts';
import { type FeQueryOptions, type MachineRoute, withFeConnection } from './cluster-state.ts';
import { type ListedDataTable, showPartitionsStatement, wantedReplicaCounts } from './replicas.ts';
import { sessionHasRole } from './rows.ts';
import { ANSWERED_BY_LEADER, withOwnVariables } from './session-variables.ts';
import { bareStarRocksErrorText, emptyRowsOnNotFoundError, SqlFailure } from './sql-failure.ts';
import {
  groupTablesByReplicaCount,
  HAS_ADMIN_ROLE_SQL,
  lowReplicaTablesStatement,
  parseLowReplicaTables,
} from './survey-statements.ts';
import type { FeAddressAndCredentials, LowReplicaTables, SurveyLimits } from './survey-types.ts';
import {
  isTableOfUser,
  type LeaderConnections,
  listDataTables,
  queryEachTable,
  withLeaderConnections,
} from './tablets/each-table.ts';

/**
 * Reads how many replicas the tables of users should have, with one statement for each. Needs no BE and no right on a
 * table. Leaves out StarRocks' own tables, whose replica count it adapts by itself.
 */
export async function readTableReplication(
  leader: LeaderConnections,
  tables: readonly ListedDataTable[],
): Promise<TableReplication[]> {
  const groups = await leader.sql.query("SHOW PROC '/colocation_group'");
  const colocated = new Set(groups.flatMap(row => row['TableIds']?.match(/\d+/g) ?? []));
  const found = await queryEachTable(
    leader,
    tables.filter(isTableOfUser),
    async (sql, of): Promise<TableReplication[]> => {
      const rows = await sql.query(showPartitionsStatement(of)).catch(emptyRowsOnNotFoundError);
      const counts = wantedReplicaCounts(rows);
      if (counts.length === 0) return [];
      return [
        {
          database: of.database,
          table: of.table,
          fewest_replicas: Math.min(...counts),
          most_replicas: Math.max(...counts),
          kind: of.isMaterializedView ? 'view' : rows.some(row => row['PartitionKey'] !== '') ? 'partitioned' : 'whole',
          is_colocated: colocated.has(of.procPath.replace(/.*\//, '')),
        },
      ];
    },
  );
  return found.flat().sort((a, b) => (qualifiedTableName(a) < qualifiedTableName(b) ? -1 : 1));
}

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
  const look = async (leader: LeaderConnections): Promise<KnownOrUnknown<LowReplicaTables>> => {
    const tables = (await listDataTables(leader.sql)).filter(isTableOfUser);
    if (tables.length > limits.maxTables)
      return unknownWithReason(`${tables.length} tables are too many ${tooManyTablesAdvice(user)}`);
    return knownValue({
      ...groupTablesByReplicaCount(await queryEachTable(leader, tables, fewestReplicas)),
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
    return await withLeaderConnections(logIn, leader => withDeadline(look(leader), { limitMs, timeoutError }));
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return unknownWithReason(bareStarRocksErrorText(error.message));
  }
}

async function fewestReplicas(
  sql: SqlConnection,
  table: ListedDataTable,
): Promise<readonly [name: string, replicas: number]> {
  const counts = wantedReplicaCounts(await sql.query(showPartitionsStatement(table)).catch(emptyRowsOnNotFoundError));
  return [qualifiedTableName(table), Math.min(...counts)];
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

/** Returns the most common error of the tablets that wait for the tablet scheduler; null if there is none. */
export async function readTabletCloneError(sql: SqlConnection): Promise<string | null> {
  const rows = await sql.query("SHOW PROC '/cluster_balance/pending_tablets'");
  const messages = rows.map(row => row['ErrMsg']?.trim() ?? '').filter(message => message !== '');
  // Group the messages without their numbers, because the same error names different ids each time.
  const kinds = [...groupBy(messages, message => message.replace(/\d+/g, '')).values()];
  return kinds.toSorted((a, b) => b.length - a.length)[0]?.[0] ?? null;
}
