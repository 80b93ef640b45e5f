import { parseDataTables, SHOW_PROC_DBS, STATISTICS_DATABASE, showTablesStatement } from '../../replicas.ts';
import type { ClusterSql } from '../cluster-sql.ts';
import { isProofDatabase } from '../proof-database.ts';
import { type Accounts, type LoginSettings, NO_ACCOUNTS, readAccounts, readLoginSettings } from './accounts.ts';
import { isSqlRefusal, type Queryable, sqlRefusalReason } from './change.ts';
import { NAME_ONLY_READERS, type NameOnlyObject, readFunctions } from './not-kept.ts';
import { type ResourceGroup, readResourceGroups } from './resource-groups.ts';
import { type RoutineLoad, readRoutineLoads } from './routine-loads.ts';
import { readTableSettings, showCreateTable, type TableSettings } from './table-settings.ts';
import { changedVariables, readVariables, type Variables } from './variables.ts';
import type { ViewDefinition } from './views.ts';

/** The definitions that StarRocks' snapshots omit, as a backup stores them. */
export interface ClusterDefinitions {
  readonly accounts: Accounts;
  readonly habits: readonly LoginSettings[];
  readonly groups: readonly ResourceGroup[];
  readonly variables: Variables;
  /** Includes databases without data. */
  readonly databases: readonly string[];
  readonly tables: readonly TableSettings[];
  /** The oldest first. */
  readonly views: readonly ViewDefinition[];
  readonly loads: readonly RoutineLoad[];
  readonly notKept: readonly NameOnlyObject[];
  readonly untold: readonly UnreadDefinition[];
}

/** A definition that StarRocks refused to show. */
export interface UnreadDefinition extends NameOnlyObject {
  readonly why: string;
}

export const unreadDefinitionText = ({ what, why }: UnreadDefinition): string => `The backup has no ${what}: ${why}.`;

/** Runs `read`. If StarRocks refuses, returns `otherwise`, so that the caller can continue. */
type Attempt = <T>(about: NameOnlyObject, otherwise: T, read: () => Promise<T>) => Promise<T>;

/** @param untold the list to which refusals are appended */
export const collectingRefusals =
  (untold: UnreadDefinition[]): Attempt =>
  (about, otherwise, read) =>
    read().catch(error => {
      if (!isSqlRefusal(error)) throw error;
      // Somebody has dropped it meanwhile.
      const isGone = about.database !== undefined && error.fault === 'does-not-exist';
      if (!isGone) untold.push({ ...about, why: sqlRefusalReason(error) });
      return otherwise;
    });

/** Closes the session of `sql` several times, so nothing else may use it meanwhile. */
export async function readDefinitions(sql: Pick<ClusterSql, 'query' | 'close'>): Promise<ClusterDefinitions> {
  const untold: UnreadDefinition[] = [];
  const attempt = collectingRefusals(untold);
  const accounts = await attempt({ what: 'users, roles and grants' }, NO_ACCOUNTS, () => readAccounts(sql));
  const habits = await attempt({ what: 'properties of users' }, [], () => readLoginSettings(sql, accounts.users));
  const groups = await attempt({ what: 'resource groups' }, [], () => readResourceGroups(sql));
  const variables = await attempt({ what: 'global variables' }, {}, async () =>
    changedVariables(sql, await readVariables(sql)),
  );
  const { databases, tables, views } = await readObjects(sql, attempt);
  const notKept = await readNameOnlyObjects(sql, databases, attempt);
  // Read routine loads last, so that their offsets are as close to the snapshots as possible.
  const loads: RoutineLoad[] = [];
  for (const database of databases)
    loads.push(
      ...(await attempt({ what: `routine loads of ${database}`, database }, [], () => readRoutineLoads(sql, database))),
    );
  // With this variable every session has all roles active, so the default roles cannot be seen.
  const hasAllRoles = variables['activate_all_roles_on_login'] === 'true';
  const known = hasAllRoles ? habits.map(one => ({ ...one, defaultRoles: [] })) : habits;
  return { accounts, habits: known, groups, variables, databases, tables, views, loads, notKept, untold };
}

const isOfStarRocks = (database: string): boolean =>
  [STATISTICS_DATABASE, 'information_schema', 'sys'].includes(database);

async function readObjects(
  sql: Queryable,
  attempt: Attempt,
): Promise<Pick<ClusterDefinitions, 'databases' | 'tables' | 'views'>> {
  const databases: string[] = [];
  const tables: TableSettings[] = [];
  const views = new Map<number, ViewDefinition>();
  for (const { DbId: id = '', DbName: database = '' } of await sql.query(SHOW_PROC_DBS)) {
    if (isOfStarRocks(database) || isProofDatabase(database)) continue;
    databases.push(database);
    const about = (table: string): NameOnlyObject => ({ what: `definition of ${database}.${table}`, database });
    const rows = await attempt({ what: `views of ${database}`, database }, [], () =>
      sql.query(showTablesStatement(id)),
    );
    for (const one of parseDataTables(database, id, rows).filter(({ materialized }) => !materialized))
      await attempt(about(one.table), 0, async () => tables.push(await readTableSettings(sql, one)));
    for (const { TableId: at, TableName: table = '', Type: type = '' } of rows.filter(row => row['Type'] !== 'OLAP')) {
      const text = await attempt(about(table), null, () => showCreateTable(sql, { database, table }));
      if (text !== null) views.set(Number(at), { database, table, type, text });
    }
  }
  return { databases, tables, views: [...views].toSorted(([a], [b]) => a - b).map(([, view]) => view) };
}

export async function readNameOnlyObjects(
  sql: Queryable,
  databases: readonly string[],
  attempt: Attempt,
): Promise<NameOnlyObject[]> {
  const found: NameOnlyObject[] = [];
  for (const [kind, read] of Object.entries(NAME_ONLY_READERS))
    found.push(...(await attempt({ what: `list of ${kind}` }, [], () => read(sql))));
  for (const database of databases) {
    const about = { what: `list of the functions of ${database}`, database };
    found.push(...(await attempt(about, [], () => readFunctions(sql, database))));
  }
  return found;
}
