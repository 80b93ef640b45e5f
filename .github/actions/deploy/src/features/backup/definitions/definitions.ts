import { listUserDatabases } from '../../../remote/starrocks/databases.ts';
import { readGlobalVariables } from '../../../remote/starrocks/global-variables.ts';
import { parseDataTables, showTablesStatement } from '../../../remote/starrocks/replicas.ts';
import type { RoutineLoad } from '../decide/routine-load.ts';
import { type Accounts, type LoginSettings, NO_ACCOUNTS, readAccounts, readLoginSettings } from './accounts.ts';
import { type Grant, isGrantOnTable, userIdentitySql } from './grants.ts';
import { type Quota, readQuotas, readSqlBlacklist } from './limits.ts';
import { listNameOnlyObjects } from './name-only-objects.ts';
import { filterClassifiersByDatabase, type ResourceGroup, readResourceGroups } from './resource-groups.ts';
import { readRoutineLoads } from './routine-loads.ts';
import {
  type Attempt,
  createSqlErrorCollector,
  type NamedDefinition,
  type Queryable,
  type Session,
  type UnreadableDefinition,
} from './sql-changes.ts';
import { readTableSettings, showCreateTable, type TableName, type TableSettings } from './tables-and-views.ts';
import { type ViewDefinition, viewWithoutSecrets } from './views.ts';

/** The content of definitions.json: the users, grants, views and settings that StarRocks' snapshots omit. */
export interface ClusterDefinitions {
  readonly accounts: Accounts;
  readonly habits: readonly LoginSettings[];
  readonly groups: readonly ResourceGroup[];
  /** Only those that differ from their defaults: all others get the defaults of the release that restores. */
  readonly variables: Readonly<Record<string, string>>;
  /** The names of the databases, including those without data. */
  readonly databases: readonly string[];
  readonly tables: readonly TableSettings[];
  /** The views, materialized views and external tables, the oldest first. */
  readonly views: readonly ViewDefinition[];
  readonly loads: readonly RoutineLoad[];
  readonly notKept: readonly NamedDefinition[];
  readonly untold: readonly UnreadableDefinition[];
  /** Release 0.4.0 wrote neither of these two. */
  readonly quotas?: readonly Quota[];
  readonly blacklist?: readonly string[];
}

export const unreadableDefinitionText = ({ what, why }: UnreadableDefinition): string =>
  `The backup has no ${what}: ${why}.`;

/** Reads all definitions. Closes the session of `sql` several times, so nothing else may use it meanwhile. */
export async function readDefinitions(sql: Session): Promise<ClusterDefinitions> {
  const untold: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(untold);
  const globals = await attempt({ what: 'global variables' }, null, () => readGlobalVariables(sql));
  const changed = [...(globals ?? [])].filter(([, { isDefault }]) => !isDefault);
  const variables = Object.fromEntries(changed.map(([name, { value }]) => [name, value]));
  const accounts = await attempt({ what: 'users, roles and grants' }, NO_ACCOUNTS, () => readAccounts(sql));
  const logins = await attempt({ what: 'properties of users' }, [], () => readLoginSettings(sql, accounts.users));
  // With this variable every session has all roles active, so default roles can neither be read, nor do they matter.
  const hasAllRoles = variables['activate_all_roles_on_login'] === 'true';
  const habits = hasAllRoles ? logins.map(one => ({ ...one, defaultRoles: [] })) : logins;
  const unknown = habits.flatMap(({ user, defaultRoles }) => (defaultRoles === null ? userIdentitySql(user) : []));
  const why = `EXECUTE AS, which needs the privilege IMPERSONATE, did not show those of ${unknown.join(', ')}`;
  if (unknown.length > 0) untold.push({ what: 'default roles', why });
  const groups = await attempt({ what: 'resource groups' }, [], () => readResourceGroups(sql));
  const blacklist = await attempt({ what: 'SQL blacklist' }, [], () => readSqlBlacklist(sql));
  const objects = await readObjects(sql, attempt);
  const quotas = (await readQuotas(sql)).filter(({ database }) => objects.databases.includes(database));
  const notKept = await listNameOnlyObjects(sql, objects.databases, attempt);
  const loads: RoutineLoad[] = [];
  for (const database of objects.databases) loads.push(...(await readRoutineLoads(sql, database, attempt)));
  return { accounts, habits, groups, variables, ...objects, loads, notKept, untold, quotas, blacklist };
}

async function readObjects(
  sql: Queryable,
  attempt: Attempt,
): Promise<Pick<ClusterDefinitions, 'databases' | 'tables' | 'views'>> {
  const databases: string[] = [];
  const tables: TableSettings[] = [];
  const views = new Map<number, ViewDefinition>();
  for (const { id, name: database } of await listUserDatabases(sql)) {
    databases.push(database);
    const about = (table: string): NamedDefinition => ({ what: `definition of ${database}.${table}`, database });
    const rows = await attempt({ what: `views of ${database}`, database }, [], () =>
      sql.query(showTablesStatement(id)),
    );
    for (const one of parseDataTables(database, id, rows).filter(({ isMaterializedView }) => !isMaterializedView))
      await attempt(about(one.table), 0, async () => tables.push(await readTableSettings(sql, one)));
    for (const { TableId: at, TableName: table = '', Type: type = '' } of rows.filter(row => row['Type'] !== 'OLAP')) {
      const text = await attempt(about(table), null, () => showCreateTable(sql, { database, table }));
      if (text !== null) views.set(Number(at), viewWithoutSecrets({ database, table, type, text }));
    }
  }
  return { databases, tables, views: [...views].toSorted(([a], [b]) => a - b).map(([, view]) => view) };
}

/** Returns the cluster-wide definitions and those of the wanted databases. */
export function definitionsOfCluster(
  all: ClusterDefinitions,
  isWanted: (database: string) => boolean,
): ClusterDefinitions {
  const isIn = ({ database }: { readonly database?: string }): boolean => database === undefined || isWanted(database);
  return {
    ...all,
    accounts: { ...all.accounts, grants: all.accounts.grants.filter(({ on }) => isIn(on)) },
    groups: all.groups.map(group => filterClassifiersByDatabase(group, isWanted)),
    databases: all.databases.filter(isWanted),
    tables: all.tables.filter(isIn),
    views: all.views.filter(isIn),
    loads: all.loads.filter(isIn),
    notKept: all.notKept.filter(isIn),
    untold: all.untold.filter(isIn),
    quotas: all.quotas?.filter(isIn) ?? [],
  };
}

export const NO_DEFINITIONS: ClusterDefinitions = {
  accounts: NO_ACCOUNTS,
  habits: [],
  groups: [],
  variables: {},
  databases: [],
  tables: [],
  views: [],
  loads: [],
  notKept: [],
  untold: [],
};

/** Returns the definitions of one database. Omits users and roles, which may have been dropped on purpose. */
export function definitionsOfDatabase(all: ClusterDefinitions, name: string): ClusterDefinitions {
  const own = definitionsOfCluster(all, database => database === name);
  const groups = own.groups.flatMap(({ name: group, classifiers }) => {
    const named = classifiers.filter(({ db }) => db !== undefined);
    return named.length === 0 ? [] : { name: group, properties: {}, classifiers: named };
  });
  const otherRights = all.accounts.otherRights.filter(text => text.split(/[ .]/).includes(name));
  return {
    ...own,
    habits: [],
    variables: {},
    blacklist: [],
    groups,
    untold: own.untold.filter(one => one.database === name || /grants|resource groups|tasks|pipes/.test(one.what)),
    notKept: own.notKept.filter(({ database }) => database === name),
    accounts: { ...NO_ACCOUNTS, otherRights, grants: own.accounts.grants.filter(({ on }) => on.database === name) },
  };
}

/**
 * Returns the grants, settings and routine loads that a backup has for one table.
 * @param among the tables and views that the table's database has now. If it has no others, the database may have been
 * dropped along with its grants on ALL TABLES, so those grants are included too
 */
export function definitionsOfTable(
  all: ClusterDefinitions,
  { database, table }: TableName,
  among: readonly string[],
): ClusterDefinitions {
  const { accounts, tables, loads, untold } = definitionsOfDatabase(all, database);
  const isAlone = among.every(name => name === table);
  const isOwn = (grant: Grant): boolean =>
    isGrantOnTable(grant, database, table) || (isAlone && grant.on.kind === 'ALL TABLES');
  return {
    ...NO_DEFINITIONS,
    untold,
    accounts: { ...NO_ACCOUNTS, grants: accounts.grants.filter(isOwn) },
    tables: tables.filter(one => one.table === table),
    loads: loads.filter(one => one.table === table),
  };
}
