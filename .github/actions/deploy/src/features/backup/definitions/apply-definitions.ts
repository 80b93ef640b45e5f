import { joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import type { ClusterSql } from '../../../remote/starrocks/cluster-sql.ts';
import { readExistingTables } from '../../../remote/starrocks/databases.ts';
import { sqlName } from '../../../remote/starrocks/quoting.ts';
import { parseDataTables, SHOW_PROC_DBS, showTablesStatement } from '../../../remote/starrocks/replicas.ts';
import {
  type Accounts,
  defaultRolesStatement,
  loginSettingChanges,
  missingGrantChanges,
  missingUserAndRoleChanges,
  NO_ACCOUNTS,
  readAccounts,
  readLoginSettings,
  usersToCreate,
} from './accounts.ts';
import {
  type ClusterDefinitions,
  createSqlErrorCollector,
  listObjectsNeedingManualRestore,
  type UnreadableDefinition,
  unreadableDefinitionText,
} from './definitions.ts';
import { userIdentitySql } from './grants.ts';
import { readResourceGroups, resourceGroupChanges } from './resource-groups.ts';
import { recreateRoutineLoadInstructions } from './routine-loads.ts';
import { executeSqlChangesWithRetry, type Queryable, rejectedSqlChangeMessage, type SqlChange } from './sql-changes.ts';
import {
  createViewSqlChange,
  hasHiddenPassword,
  readTableSettings,
  tableSettingChanges,
  viewLabelForMessages,
} from './tables-and-views.ts';
import { readGlobalVariableValues, setGlobalVariableChanges } from './variables.ts';

interface TargetCluster {
  readonly sql: Pick<ClusterSql, 'query' | 'close'>;
  /** How many BEs can hold a replica. */
  readonly backends: number;
  /** True if this run continues a restore that an earlier run began. */
  readonly isResumed: boolean;
}

/**
 * A function that compares one kind of object, such as views, between a backup and the cluster, and returns the SQL
 * changes that the cluster still needs.
 */
type FindChanges = (wanted: ClusterDefinitions, into: TargetCluster) => Promise<SqlChange[]>;

/**
 * Reads the cluster's users, roles and grants. Skips the read if there are none to restore, because it needs a
 * privilege that the SQL user may lack.
 */
const presentAccounts = async ({ accounts }: ClusterDefinitions, sql: Queryable) =>
  accounts.users.length + accounts.grants.length === 0 ? NO_ACCOUNTS : readAccounts(sql);

/**
 * The kinds of objects and settings that a restore recreates, in the order in which it does so. Each kind depends only
 * on earlier ones: for example, materialized views need the global time zone variable.
 */
const KINDS: Readonly<Record<string, FindChanges>> = {
  'global variables': async ({ variables }, { sql }) =>
    setGlobalVariableChanges(variables, await readGlobalVariableValues(sql)),
  databases: async ({ databases }, { sql }) => {
    const present = await readExistingTables(sql);
    return databases
      .filter(name => !present.has(name))
      .map(name => ({ what: `the database ${name}`, statements: [`CREATE DATABASE IF NOT EXISTS ${sqlName(name)}`] }));
  },
  'replicas and colocation': lackingSettings,
  'users and roles': async (wanted, { sql }) =>
    missingUserAndRoleChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'resource groups': async ({ groups }, { sql }) =>
    groups.length === 0 ? [] : resourceGroupChanges(groups, await readResourceGroups(sql)),
  views: async ({ views }, { sql, backends }) => {
    const present = await readExistingTables(sql);
    return views
      .filter(view => !hasHiddenPassword(view) && present.get(view.database)?.has(view.table) !== true)
      .map(view => createViewSqlChange(view, backends));
  },
  grants: async (wanted, { sql }) => missingGrantChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'default roles and properties of users': async (wanted, { sql }) => {
    const names = new Set(wanted.habits.map(({ user }) => userIdentitySql(user)));
    const users = (await presentAccounts(wanted, sql)).users.filter(user => names.has(userIdentitySql(user)));
    return loginSettingChanges(wanted.habits, await readLoginSettings(sql, users));
  },
};

async function lackingSettings({ tables }: ClusterDefinitions, { sql, backends }: TargetCluster): Promise<SqlChange[]> {
  const changes: SqlChange[] = [];
  for (const { DbId: id = '', DbName: database = '' } of await sql.query(SHOW_PROC_DBS)) {
    const wanted = new Map(tables.filter(one => one.database === database).map(one => [one.table, one]));
    if (wanted.size === 0) continue;
    for (const table of parseDataTables(database, id, await sql.query(showTablesStatement(id)))) {
      const then = wanted.get(table.table);
      if (then === undefined) continue;
      const replicas = Math.min(then.replicas, backends);
      changes.push(...tableSettingChanges({ ...then, replicas }, await readTableSettings(sql, table)));
    }
  }
  return changes;
}

/**
 * Creates the users, grants, views and settings of `wanted` that the cluster lacks, and checks that they then exist.
 * Removes nothing, so it is safe to run twice.
 * @returns a sentence about each one that still differs from the backup
 */
export async function applyDefinitions(
  wanted: ClusterDefinitions,
  into: TargetCluster,
  doing: (what: string) => void,
): Promise<string[]> {
  const { sql } = into;
  const untold: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(untold);
  const before = await attempt({ what: 'users' }, wanted.accounts, () => presentAccounts(wanted, sql));
  const undone: string[] = [];
  for (const [kind, lacking] of Object.entries(KINDS)) {
    doing(`restoring ${kind}`);
    undone.push(...(await attempt({ what: kind }, [], () => applyAndVerify(sql, () => lacking(wanted, into)))));
  }
  return [
    ...untold.map(({ what, why }) => `The ${what} did not come back: ${why}.`),
    ...undone,
    ...passwordNotes(wanted.accounts, before, into),
    ...fewerReplicas(wanted, into.backends),
    ...(await manualStepNotes(wanted, sql)),
  ];
}

async function applyAndVerify(sql: Queryable, lacking: () => Promise<SqlChange[]>): Promise<string[]> {
  const changes = await lacking();
  if (changes.length === 0) return [];
  const refused = await executeSqlChangesWithRetry(sql, changes);
  const unseen = (await lacking()).filter(({ what }) => !refused.some(one => one.what === what));
  return [
    ...refused.map(rejectedSqlChangeMessage),
    ...unseen.map(({ what }) => `StarRocks took ${what}, but does not show it.`),
  ];
}

function passwordNotes(wanted: Accounts, before: Accounts, { isResumed }: TargetCluster): string[] {
  const all = wanted.users.filter(({ login, name }) => login === 'password' && name !== 'root').map(userIdentitySql);
  const made = usersToCreate(wanted, before).map(userIdentitySql);
  const earlier = isResumed ? all.filter(user => !made.includes(user)) : [];
  return [
    ...passwordResetNeededNotes(all.filter(user => made.includes(user))),
    ...(earlier.length === 0
      ? []
      : [`Users whom an earlier run has made need new passwords. Check ${earlier.join(', ')}.`]),
  ];
}

export const passwordResetNeededNotes = (users: readonly string[]): string[] =>
  users.length === 0 ? [] : [`These users cannot log in before they get new passwords: ${users.join(', ')}.`];

function fewerReplicas({ tables }: ClusterDefinitions, backends: number): string[] {
  const names = tables.filter(({ replicas }) => replicas > backends).map(one => `${one.database}.${one.table}`);
  return names.length === 0
    ? []
    : [`The cluster has ${plural(backends, 'living BE')}, so ${joinWithAnd(names)} got fewer replicas than before.`];
}

async function manualStepNotes(wanted: ClusterDefinitions, sql: Queryable): Promise<string[]> {
  const { accounts, habits, databases, views, loads, notKept, untold } = wanted;
  const there =
    notKept.length === 0 ? [] : await listObjectsNeedingManualRestore(sql, databases, createSqlErrorCollector([]));
  const gone = notKept.filter(({ what }) => !there.some(one => one.what === what));
  const inactive = accounts.users.filter(user =>
    habits.some(one => one.defaultRoles === null && userIdentitySql(one.user) === userIdentitySql(user)),
  );
  return [
    ...untold.map(unreadableDefinitionText),
    ...inactive.map(
      user =>
        `The backup does not know the default roles of ${userIdentitySql(user)}, so it gave none. To put all in force: ${defaultRolesStatement(user, user.roles)};`,
    ),
    ...accounts.otherRights.map(text => `This right did not come back: ${text}.`),
    ...views
      .filter(hasHiddenPassword)
      .map(view => `The backup has no password of ${viewLabelForMessages(view)}. Create it again.`),
    ...gone.map(({ what }) => `The backup has only the name of ${what}. Create it again.`),
    ...loads.map(recreateRoutineLoadInstructions),
  ];
}
