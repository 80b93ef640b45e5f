import type { ClusterSql } from '../../../remote/starrocks/cluster-sql.ts';
import { listUserDatabases } from '../../../remote/starrocks/databases.ts';
import { sqlName } from '../../../remote/starrocks/quoting.ts';
import { parseDataTables, showTablesStatement } from '../../../remote/starrocks/replicas.ts';
import { type Accounts, type LoginSettings, NO_ACCOUNTS, readAccounts, readLoginSettings } from './accounts.ts';
import { type Grant, isGrantOnTable } from './grants.ts';
import { filterClassifiersByDatabase, type ResourceGroup, readResourceGroups } from './resource-groups.ts';
import { type RoutineLoad, readRoutineLoads } from './routine-loads.ts';
import { isSqlRefusal, type Queryable, sqlRefusalReason } from './sql-changes.ts';
import { readTableSettings, showCreateTable, type TableName, type TableSettings } from './tables-and-views.ts';
import { type GlobalVariables, readGlobalVariableValues, readNonDefaultVariables } from './variables.ts';
import { type ViewDefinition, viewWithoutSecrets } from './views.ts';

/**
 * The users, grants, views and settings of a cluster. A backup stores them itself, because StarRocks' snapshots omit
 * them.
 */
export interface ClusterDefinitions {
  readonly accounts: Accounts;
  readonly habits: readonly LoginSettings[];
  readonly groups: readonly ResourceGroup[];
  readonly variables: GlobalVariables;
  /** The names of the databases, including those without data. */
  readonly databases: readonly string[];
  readonly tables: readonly TableSettings[];
  /** The views, materialized views and external tables, the oldest first. */
  readonly views: readonly ViewDefinition[];
  readonly loads: readonly RoutineLoad[];
  readonly notKept: readonly NameOnlyObject[];
  readonly untold: readonly UnreadableDefinition[];
}

/** A user list, view or other definition that is missing from a backup because StarRocks refused to show it. */
export interface UnreadableDefinition extends NameOnlyObject {
  readonly why: string;
}

export const unreadableDefinitionText = ({ what, why }: UnreadableDefinition): string =>
  `The backup has no ${what}: ${why}.`;

/** A function that runs `read`, and returns `otherwise` instead of throwing if StarRocks rejects the SQL. */
type Attempt = <T>(about: NameOnlyObject, otherwise: T, read: () => Promise<T>) => Promise<T>;

/**
 * Returns a function that runs a read and, if StarRocks refuses it, records the refusal instead of throwing.
 * @param untold the list to which refusals are appended
 */
export const createSqlErrorCollector =
  (untold: UnreadableDefinition[]): Attempt =>
  (about, otherwise, read) =>
    read().catch(error => {
      if (!isSqlRefusal(error)) throw error;
      // An object that no longer exists was dropped during the backup, so do not report it as unreadable.
      const isGone = about.database !== undefined && error.fault === 'does-not-exist';
      if (!isGone) untold.push({ ...about, why: sqlRefusalReason(error) });
      return otherwise;
    });

/**
 * Reads the users, grants, views and settings that StarRocks' snapshots omit. Closes the session of `sql` several
 * times, so nothing else may use it meanwhile.
 */
export async function readDefinitions(sql: Pick<ClusterSql, 'query' | 'close'>): Promise<ClusterDefinitions> {
  const untold: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(untold);
  const accounts = await attempt({ what: 'users, roles and grants' }, NO_ACCOUNTS, () => readAccounts(sql));
  const habits = await attempt({ what: 'properties of users' }, [], () => readLoginSettings(sql, accounts.users));
  const groups = await attempt({ what: 'resource groups' }, [], () => readResourceGroups(sql));
  const variables = await attempt({ what: 'global variables' }, {}, async () =>
    readNonDefaultVariables(sql, await readGlobalVariableValues(sql)),
  );
  const { databases, tables, views } = await readObjects(sql, attempt);
  const notKept = await listObjectsNeedingManualRestore(sql, databases, attempt);
  // Read routine loads last, so that their Kafka offsets are recorded as shortly as possible before the data is copied.
  const loads: RoutineLoad[] = [];
  for (const database of databases)
    loads.push(
      ...(await attempt({ what: `routine loads of ${database}`, database }, [], () => readRoutineLoads(sql, database))),
    );
  // With `activate_all_roles_on_login`, every session has all roles active, so the users' default roles cannot be read.
  // Record none in that case.
  const hasAllRoles = variables['activate_all_roles_on_login'] === 'true';
  const known = hasAllRoles ? habits.map(one => ({ ...one, defaultRoles: [] })) : habits;
  return { accounts, habits: known, groups, variables, databases, tables, views, loads, notKept, untold };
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
    const about = (table: string): NameOnlyObject => ({ what: `definition of ${database}.${table}`, database });
    const rows = await attempt({ what: `views of ${database}`, database }, [], () =>
      sql.query(showTablesStatement(id)),
    );
    for (const one of parseDataTables(database, id, rows).filter(({ materialized }) => !materialized))
      await attempt(about(one.table), 0, async () => tables.push(await readTableSettings(sql, one)));
    for (const { TableId: at, TableName: table = '', Type: type = '' } of rows.filter(row => row['Type'] !== 'OLAP')) {
      const text = await attempt(about(table), null, () => showCreateTable(sql, { database, table }));
      if (text !== null) views.set(Number(at), viewWithoutSecrets({ database, table, type, text }));
    }
  }
  return { databases, tables, views: [...views].toSorted(([a], [b]) => a - b).map(([, view]) => view) };
}

export async function listObjectsNeedingManualRestore(
  sql: Queryable,
  databases: readonly string[],
  attempt: Attempt,
): Promise<NameOnlyObject[]> {
  const found: NameOnlyObject[] = [];
  for (const [kind, read] of Object.entries(UNRESTORABLE_OBJECT_READERS))
    found.push(...(await attempt({ what: `list of ${kind}` }, [], () => read(sql))));
  for (const database of databases) {
    const about = { what: `list of the functions of ${database}`, database };
    found.push(...(await attempt(about, [], () => readFunctions(sql, database))));
  }
  return found;
}

/**
 * An object that a backup records only by name, and that a person must recreate: StarRocks hides its secrets, or would
 * start it as soon as it is created.
 */
interface NameOnlyObject {
  /** The name in messages, such as `the pipe sales.from_s3`. */
  readonly what: string;
  /** Absent if the object belongs to the whole cluster. */
  readonly database?: string;
}

/** For each kind of object that a backup records only by name, the function that lists those objects. */
export const UNRESTORABLE_OBJECT_READERS: Readonly<Record<string, (sql: Queryable) => Promise<NameOnlyObject[]>>> = {
  'external catalogs': async sql =>
    (await sql.query('SHOW CATALOGS')).flatMap(({ Catalog: name, Type: type }) =>
      type === 'Internal' ? [] : { what: `the external catalog ${name}` },
    ),
  'global functions': async sql =>
    (await sql.query('SHOW GLOBAL FUNCTIONS')).map(row => ({ what: `the global function ${Object.values(row)[0]}` })),
  'scheduled tasks': async sql =>
    (await sql.query('SELECT TASK_NAME, SCHEDULE, `DATABASE` FROM information_schema.tasks')).flatMap(
      ({ TASK_NAME: name = '', SCHEDULE: schedule = '', DATABASE: database = '' }) =>
        // Skip tasks that are not periodic, and tasks of materialized views, which create their own.
        !schedule.startsWith('PERIODICAL') || /^mv-\d+$/.test(name)
          ? []
          : { what: `the task ${name} (${schedule})`, ...(database !== '' && { database }) },
    ),
  pipes: async sql =>
    (await sql.query('SELECT DATABASE_NAME, PIPE_NAME FROM information_schema.pipes')).map(
      ({ DATABASE_NAME: database = '', PIPE_NAME: name }) => ({ what: `the pipe ${database}.${name}`, database }),
    ),
};

/**
 * Lists the names of a database's functions, so that a restore can report missing ones. StarRocks restores functions
 * only from 3.4 on, and only with the snapshot of a whole database.
 */
const readFunctions = async (sql: Queryable, database: string): Promise<NameOnlyObject[]> =>
  (await sql.query(`SHOW FUNCTIONS FROM ${sqlName(database)}`)).map(row => ({
    what: `the function ${database}.${Object.values(row)[0]}`,
    database,
  }));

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
    groups,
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
