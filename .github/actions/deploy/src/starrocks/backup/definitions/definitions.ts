import { DATABASES, dataTables, OWN_DATABASE, tablesStatement } from '../../replicas.ts';
import type { ClusterSql } from '../cluster-sql.ts';
import { isProofDatabase } from '../proof-database.ts';
import { type Accounts, type Habits, NO_ACCOUNTS, readAccounts, readHabits } from './accounts.ts';
import { type Cluster, isRefusal, reasonOf } from './change.ts';
import { NOT_KEPT, type NotKept, readFunctions } from './not-kept.ts';
import { type ResourceGroup, readGroups } from './resource-groups.ts';
import { type RoutineLoad, readLoads } from './routine-loads.ts';
import { createText, readSettings, type TableSettings } from './table-settings.ts';
import { changedVariables, readVariables, type Variables } from './variables.ts';
import type { View } from './views.ts';

/** The definitions that StarRocks' snapshots omit, as a backup stores them. */
export interface Definitions {
  readonly accounts: Accounts;
  readonly habits: readonly Habits[];
  readonly groups: readonly ResourceGroup[];
  readonly variables: Variables;
  /** Includes databases without data. */
  readonly databases: readonly string[];
  readonly tables: readonly TableSettings[];
  /** The oldest first. */
  readonly views: readonly View[];
  readonly loads: readonly RoutineLoad[];
  readonly notKept: readonly NotKept[];
  readonly untold: readonly Untold[];
}

/** A definition that StarRocks refused to show. */
export interface Untold extends NotKept {
  readonly why: string;
}

export const untoldText = ({ what, why }: Untold): string => `The backup has no ${what}: ${why}.`;

/** Runs `read`. If StarRocks refuses, returns `otherwise`, so that the caller can continue. */
type Attempt = <T>(about: NotKept, otherwise: T, read: () => Promise<T>) => Promise<T>;

/** @param untold the list to which refusals are appended */
export const attemptInto =
  (untold: Untold[]): Attempt =>
  (about, otherwise, read) =>
    read().catch(error => {
      if (!isRefusal(error)) throw error;
      // Somebody has dropped it meanwhile.
      const isGone = about.database !== undefined && error.fault === 'does-not-exist';
      if (!isGone) untold.push({ ...about, why: reasonOf(error) });
      return otherwise;
    });

/** Closes the session of `sql` several times, so nothing else may use it meanwhile. */
export async function readDefinitions(sql: Pick<ClusterSql, 'query' | 'close'>): Promise<Definitions> {
  const untold: Untold[] = [];
  const attempt = attemptInto(untold);
  const accounts = await attempt({ what: 'users, roles and grants' }, NO_ACCOUNTS, () => readAccounts(sql));
  const habits = await attempt({ what: 'properties of users' }, [], () => readHabits(sql, accounts.users));
  const groups = await attempt({ what: 'resource groups' }, [], () => readGroups(sql));
  const variables = await attempt({ what: 'global variables' }, {}, async () =>
    changedVariables(sql, await readVariables(sql)),
  );
  const { databases, tables, views } = await readObjects(sql, attempt);
  const notKept = await readNotKept(sql, databases, attempt);
  // Read routine loads last, so that their offsets are as close to the snapshots as possible.
  const loads: RoutineLoad[] = [];
  for (const database of databases)
    loads.push(
      ...(await attempt({ what: `routine loads of ${database}`, database }, [], () => readLoads(sql, database))),
    );
  // With this variable every session has all roles active, so the default roles cannot be seen.
  const hasAllRoles = variables['activate_all_roles_on_login'] === 'true';
  const known = hasAllRoles ? habits.map(one => ({ ...one, defaultRoles: [] })) : habits;
  return { accounts, habits: known, groups, variables, databases, tables, views, loads, notKept, untold };
}

const isOfStarRocks = (database: string): boolean => [OWN_DATABASE, 'information_schema', 'sys'].includes(database);

async function readObjects(
  sql: Cluster,
  attempt: Attempt,
): Promise<Pick<Definitions, 'databases' | 'tables' | 'views'>> {
  const databases: string[] = [];
  const tables: TableSettings[] = [];
  const views = new Map<number, View>();
  for (const { DbId: id = '', DbName: database = '' } of await sql.query(DATABASES)) {
    if (isOfStarRocks(database) || isProofDatabase(database)) continue;
    databases.push(database);
    const about = (table: string): NotKept => ({ what: `definition of ${database}.${table}`, database });
    const rows = await attempt({ what: `views of ${database}`, database }, [], () => sql.query(tablesStatement(id)));
    for (const one of dataTables(database, id, rows).filter(({ materialized }) => !materialized))
      await attempt(about(one.table), 0, async () => tables.push(await readSettings(sql, one)));
    for (const { TableId: at, TableName: table = '', Type: type = '' } of rows.filter(row => row['Type'] !== 'OLAP')) {
      const text = await attempt(about(table), null, () => createText(sql, { database, table }));
      if (text !== null) views.set(Number(at), { database, table, type, text });
    }
  }
  return { databases, tables, views: [...views].toSorted(([a], [b]) => a - b).map(([, view]) => view) };
}

export async function readNotKept(sql: Cluster, databases: readonly string[], attempt: Attempt): Promise<NotKept[]> {
  const found: NotKept[] = [];
  for (const [kind, read] of Object.entries(NOT_KEPT))
    found.push(...(await attempt({ what: `list of ${kind}` }, [], () => read(sql))));
  for (const database of databases) {
    const about = { what: `list of the functions of ${database}`, database };
    found.push(...(await attempt(about, [], () => readFunctions(sql, database))));
  }
  return found;
}
