import type {
  Accounts,
  Grant,
  ResourceGroup,
} from '../../../planner/world/accounts/account-types.ts';
import { isGrantOnTable, userIdentitySql } from '../../../remote/starrocks/accounts/grants.ts';
import { readResourceGroups } from '../../../remote/starrocks/accounts/resource-groups.ts';
import { readAccounts } from '../../../remote/starrocks/accounts/users-and-roles.ts';
import { listUserDatabases } from '../../../remote/starrocks/databases.ts';
import {
  parseDataTables,
  showTablesStatement,
} from '../../../remote/starrocks/replicas/replicas.ts';
import { readGlobalVariables } from '../../../remote/starrocks/settings/global-variables.ts';
import type { RoutineLoad } from '../decide/routine-load.ts';
import { type LoginSettings, NO_ACCOUNTS, readLoginSettings } from './accounts.ts';
import { type Quota, readQuotas, readSqlBlacklist } from './limits.ts';
import { listNameOnlyObjects } from './name-only-objects.ts';
import { filterClassifiersByDatabase } from './resource-groups.ts';
import { readRoutineLoads } from './routine-loads.ts';
import {
  type Attempt,
  createSqlErrorCollector,
  type NamedDefinition,
  type Queryable,
  type Session,
  type UnreadableDefinition,
} from './sql-changes.ts';
import {
  readTableSettings,
  showCreateTable,
  type TableName,
  type TableSettings,
} from './tables-and-views.ts';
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
  const changedGlobals = [...(globals ?? [])].filter(([, { isDefault }]) => !isDefault);
  const variables = Object.fromEntries(changedGlobals.map(([name, { value }]) => [name, value]));

  const accounts = await attempt({ what: 'users, roles and grants' }, NO_ACCOUNTS, () =>
    readAccounts(sql),
  );
  const logins = await attempt({ what: 'properties of users' }, [], () =>
    readLoginSettings(sql, accounts.users),
  );
  // With this variable every session has all roles active, so default roles can neither be read, nor do they matter.
  const hasAllRoles = variables['activate_all_roles_on_login'] === 'true';
  const habits = hasAllRoles ? logins.map(login => ({ ...login, defaultRoles: [] })) : logins;

  const unreadUsers = habits.flatMap(({ user, defaultRoles }) =>
    defaultRoles === null ? userIdentitySql(user) : [],
  );
  if (unreadUsers.length > 0) {
    const why = `EXECUTE AS, which needs the privilege IMPERSONATE, did not show those of ${unreadUsers.join(', ')}`;
    untold.push({ what: 'default roles', why });
  }

  const groups = await attempt({ what: 'resource groups' }, [], () => readResourceGroups(sql));
  const blacklist = await attempt({ what: 'SQL blacklist' }, [], () => readSqlBlacklist(sql));

  const objects = await readObjects(sql, attempt);
  const quotas = (await readQuotas(sql)).filter(({ database }) =>
    objects.databases.includes(database),
  );
  const notKept = await listNameOnlyObjects(sql, objects.databases, attempt);
  const loads: RoutineLoad[] = [];
  for (const database of objects.databases)
    loads.push(...(await readRoutineLoads(sql, database, attempt)));

  return {
    accounts,
    habits,
    groups,
    variables,
    ...objects,
    loads,
    notKept,
    untold,
    quotas,
    blacklist,
  };
}

async function readObjects(
  sql: Queryable,
  attempt: Attempt,
): Promise<Pick<ClusterDefinitions, 'databases' | 'tables' | 'views'>> {
  const databases: string[] = [];
  const tables: TableSettings[] = [];
  const viewsById = new Map<number, ViewDefinition>();

  for (const { id, name: database } of await listUserDatabases(sql)) {
    databases.push(database);
    const definitionOf = (table: string): NamedDefinition => ({
      what: `definition of ${database}.${table}`,
      database,
    });
    const rows = await attempt({ what: `views of ${database}`, database }, [], () =>
      sql.query(showTablesStatement(id)),
    );

    const dataTables = parseDataTables(database, id, rows).filter(
      ({ isMaterializedView }) => !isMaterializedView,
    );
    for (const dataTable of dataTables) {
      const settings = await attempt(definitionOf(dataTable.table), null, () =>
        readTableSettings(sql, dataTable),
      );
      if (settings !== null) tables.push(settings);
    }

    const viewRows = rows.filter(row => row['Type'] !== 'OLAP');
    for (const { TableId: viewId, TableName: table = '', Type: type = '' } of viewRows) {
      const text = await attempt(definitionOf(table), null, () =>
        showCreateTable(sql, { database, table }),
      );
      if (text !== null)
        viewsById.set(Number(viewId), viewWithoutSecrets({ database, table, type, text }));
    }
  }

  const views = [...viewsById].toSorted(([a], [b]) => a - b).map(([, view]) => view);
  return { databases, tables, views };
}

/** Returns the cluster-wide definitions and those of the wanted databases. */
export function definitionsOfCluster(
  saved: ClusterDefinitions,
  isWanted: (database: string) => boolean,
): ClusterDefinitions {
  const isInScope = ({ database }: { readonly database?: string }): boolean =>
    database === undefined || isWanted(database);

  return {
    ...saved,
    accounts: {
      ...saved.accounts,
      grants: saved.accounts.grants.filter(({ on }) => isInScope(on)),
    },
    groups: saved.groups.map(group => filterClassifiersByDatabase(group, isWanted)),
    databases: saved.databases.filter(isWanted),
    tables: saved.tables.filter(isInScope),
    views: saved.views.filter(isInScope),
    loads: saved.loads.filter(isInScope),
    notKept: saved.notKept.filter(isInScope),
    untold: saved.untold.filter(isInScope),
    quotas: saved.quotas?.filter(isInScope) ?? [],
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
export function definitionsOfDatabase(saved: ClusterDefinitions, name: string): ClusterDefinitions {
  const inScope = definitionsOfCluster(saved, database => database === name);

  const groups = inScope.groups.flatMap(({ name: group, classifiers }) => {
    const classifiersOfDatabase = classifiers.filter(({ db }) => db !== undefined);
    return classifiersOfDatabase.length === 0
      ? []
      : { name: group, properties: {}, classifiers: classifiersOfDatabase };
  });
  const grants = inScope.accounts.grants.filter(({ on }) => on.database === name);
  const otherRights = saved.accounts.otherRights.filter(text => text.split(/[ .]/).includes(name));
  const mayConcernDatabase = ({ database, what }: UnreadableDefinition): boolean =>
    database === name || /grants|resource groups|tasks|pipes/.test(what);

  return {
    ...inScope,
    habits: [],
    variables: {},
    blacklist: [],
    groups,
    untold: inScope.untold.filter(mayConcernDatabase),
    notKept: inScope.notKept.filter(({ database }) => database === name),
    accounts: { ...NO_ACCOUNTS, otherRights, grants },
  };
}

/**
 * Returns the grants, settings and routine loads that a backup has for one table.
 * @param existingTables the tables and views that the table's database has now. If it has no others, the database may
 * have been dropped along with its grants on ALL TABLES, so those grants are included too
 */
export function definitionsOfTable(
  saved: ClusterDefinitions,
  { database, table }: TableName,
  existingTables: readonly string[],
): ClusterDefinitions {
  const { accounts, tables, loads, untold } = definitionsOfDatabase(saved, database);
  const isOnlyTable = existingTables.every(name => name === table);
  const concernsTable = (grant: Grant): boolean =>
    isGrantOnTable(grant, database, table) || (isOnlyTable && grant.on.kind === 'ALL TABLES');

  return {
    ...NO_DEFINITIONS,
    untold,
    accounts: { ...NO_ACCOUNTS, grants: accounts.grants.filter(concernsTable) },
    tables: tables.filter(settings => settings.table === table),
    loads: loads.filter(load => load.table === table),
  };
}
