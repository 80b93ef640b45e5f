import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { userIdentitySql } from '../../../remote/starrocks/accounts/grants.ts';
import { readResourceGroups } from '../../../remote/starrocks/accounts/resource-groups.ts';
import {
  defaultRolesStatement,
  readAccounts,
} from '../../../remote/starrocks/accounts/users-and-roles.ts';
import {
  listDatabases,
  readDataTables,
  readExistingTables,
} from '../../../remote/starrocks/databases.ts';
import {
  readGlobalVariables,
  setGlobalStatement,
} from '../../../remote/starrocks/settings/global-variables.ts';
import type { ItemResult } from '../../../report/item-result.ts';
import { openResult } from '../decide/item-results.ts';
import {
  grantChanges,
  LOCKED,
  loginSettingChanges,
  NO_ACCOUNTS,
  readLoginSettings,
  userAndRoleChanges,
} from './accounts.ts';
import { type ClusterDefinitions, unreadableDefinitionText } from './definitions.ts';
import { type GainedRight, gainSentences } from './gained-rights.ts';
import { quotaChanges, sqlBlacklistChanges } from './limits.ts';
import { listNameOnlyObjects } from './name-only-objects.ts';
import { routineLoadResult } from './recreate-load.ts';
import { resourceGroupChanges } from './resource-groups.ts';
import {
  createSqlErrorCollector,
  executeSqlChangesWithRetry,
  type Queryable,
  rejectedSqlChangeMessage,
  type Session,
  type SqlChange,
  type UnreadableDefinition,
} from './sql-changes.ts';
import { readTableSettings, tableSettingChanges } from './tables-and-views.ts';
import { createViewSqlChange, viewLabel } from './views.ts';

interface TargetCluster {
  readonly sql: Session;
  /** How many BEs can hold a replica. */
  readonly backendCount: number;
  readonly release?: string;
  /** True if this run continues a restore that an earlier run began. */
  readonly isResumedRestore: boolean;
}

/** Compares one kind of object, such as views, with the cluster, and returns a change for each one in the backup. */
type FindChanges = (wanted: ClusterDefinitions, cluster: TargetCluster) => Promise<SqlChange[]>;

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
  'global variables': variableChanges,
  databases: databaseChanges,
  'replicas and colocation': settingChanges,
  'users and roles': async (wanted, { sql }) =>
    userAndRoleChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'resource groups': async ({ groups }, { sql }) =>
    groups.length === 0 ? [] : resourceGroupChanges(groups, await readResourceGroups(sql)),
  views: viewChanges,
  grants: async (wanted, { sql }) =>
    grantChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'default roles and properties of users': loginChanges,
  'objects that only a person can create': (wanted, { sql }) => manualSteps(wanted, sql),
  // These two come last, because they may refuse the statements of the others.
  quotas: ({ quotas = [] }, { sql }) => quotaChanges(quotas, sql),
  'patterns of the SQL blacklist': ({ blacklist = [] }, { sql }) =>
    sqlBlacklistChanges(blacklist, sql),
};

const ALL_ROLES_AT_LOGIN: GainedRight = {
  verb: 'give',
  grantee: 'every user',
  loginOrRight: 'all their roles at each login',
};

async function variableChanges(
  { variables }: ClusterDefinitions,
  { sql }: TargetCluster,
): Promise<SqlChange[]> {
  const globals = await readGlobalVariables(sql);

  return Object.entries(variables).map(([name, value]) => {
    const isSet = globals.get(name.toLowerCase())?.value === value;
    const activatesAllRoles = /^activate_all_roles_on_login$/i.test(name) && value !== 'false';
    return {
      what: `the global variable ${name} = ${value}`,
      statements: isSet ? [] : [setGlobalStatement(name, value)],
      ...(activatesAllRoles && { gainedRight: ALL_ROLES_AT_LOGIN }),
    };
  });
}

async function databaseChanges(
  { databases }: ClusterDefinitions,
  { sql }: TargetCluster,
): Promise<SqlChange[]> {
  const existingDatabases = await listDatabases(sql);

  return databases.map(name => {
    const exists = existingDatabases.some(database => database.name === name);
    return {
      what: `the database ${name}`,
      statements: exists ? [] : [`CREATE DATABASE IF NOT EXISTS ${sqlName(name)}`],
    };
  });
}

async function settingChanges(
  { tables }: ClusterDefinitions,
  { sql, backendCount }: TargetCluster,
): Promise<SqlChange[]> {
  const changes: SqlChange[] = [];

  for (const { id, name: database } of await listDatabases(sql)) {
    const settingsInDatabase = tables.filter(settings => settings.database === database);
    const savedByTable = new Map(settingsInDatabase.map(settings => [settings.table, settings]));
    if (savedByTable.size === 0) continue;

    for (const table of await readDataTables(sql, { id, name: database })) {
      const saved = savedByTable.get(table.table);
      if (saved === undefined) continue;

      const replicas = Math.min(saved.replicas, backendCount);
      const tableChanges = tableSettingChanges(
        { ...saved, replicas },
        await readTableSettings(sql, table),
      );
      if (tableChanges.length > 0) changes.push(...tableChanges);
      else changes.push({ what: `the settings of ${database}.${saved.table}`, statements: [] });
    }
  }

  return changes;
}

async function viewChanges(
  { views }: ClusterDefinitions,
  { sql, backendCount }: TargetCluster,
): Promise<SqlChange[]> {
  if (views.length === 0) return [];

  // Creating a view changes the session, which must not affect what is read here and afterwards.
  sql.close();
  const existingTables = await readExistingTables(sql);
  const globals = await readGlobalVariables(sql);

  return views.map(view => {
    const exists = existingTables.get(view.database)?.has(view.table);
    return exists
      ? { what: viewLabel(view), statements: [] }
      : createViewSqlChange(view, backendCount, globals);
  });
}

async function loginChanges(
  wanted: ClusterDefinitions,
  { sql }: TargetCluster,
): Promise<SqlChange[]> {
  const wantedIdentities = new Set(wanted.habits.map(({ user }) => userIdentitySql(user)));
  const accounts = await presentAccounts(wanted, sql);
  const users = accounts.users.filter(user => wantedIdentities.has(userIdentitySql(user)));
  return loginSettingChanges(wanted.habits, await readLoginSettings(sql, users));
}

/** Returns the sentences about who would be created and gain what. Changes nothing. */
export async function describeGains(
  wanted: ClusterDefinitions,
  cluster: TargetCluster,
): Promise<string[]> {
  const unreadable: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(unreadable);

  const gainsOfEachKind: GainedRight[][] = [];
  for (const kind of [
    'global variables',
    'users and roles',
    'grants',
    'default roles and properties of users',
  ]) {
    const changes = await attempt(
      { what: kind },
      [],
      async () => (await KINDS[kind]?.(wanted, cluster)) ?? [],
    );
    gainsOfEachKind.push(gainsOf(changes.filter(hasStatements)));
  }

  return [
    ...new Set(gainSentences(gainsOfEachKind.flat(), 'planned').values()),
    ...unreadable.map(
      ({ what, why }) => `The restore cannot tell which ${what} the cluster lacks: ${why}.`,
    ),
  ];
}

type Outcome = ItemResult & { readonly gainedRight?: GainedRight | undefined };

const hasStatements = ({ statements }: SqlChange): boolean => statements.length > 0;

const gainsOf = (items: readonly (SqlChange | Outcome)[]): GainedRight[] =>
  items.flatMap(({ gainedRight }) => gainedRight ?? []);

/**
 * Creates the users, grants, views and settings of `wanted` that the cluster lacks, and checks that they then exist.
 * Removes nothing, so it is safe to run twice.
 */
export async function applyDefinitions(
  wanted: ClusterDefinitions,
  cluster: TargetCluster,
  reportActivity: (activity: string) => void,
): Promise<ItemResult[]> {
  reportActivity('comparing definitions with the backup');

  const outcomesOfEachKind: Outcome[][] = [];
  for (const [kind, findChanges] of Object.entries(KINDS))
    outcomesOfEachKind.push(
      await applyAndVerify(cluster.sql, kind, () => findChanges(wanted, cluster), reportActivity),
    );

  return [
    ...withGainsNamed(outcomesOfEachKind.flat(), cluster),
    ...wanted.loads.map(load => routineLoadResult(load, 'lost', cluster.release)),
    ...fewerReplicas(wanted, cluster.backendCount),
  ];
}

async function applyAndVerify(
  sql: Queryable,
  kind: string,
  findChanges: () => Promise<SqlChange[]>,
  reportActivity: (activity: string) => void,
): Promise<Outcome[]> {
  const unreadable: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(unreadable);
  const readChanges = () => attempt({ what: kind }, null, findChanges);

  const changes = await readChanges();
  if (changes === null)
    return [
      openResult(
        'left-out',
        `the ${kind}`,
        `The ${kind} did not come back: ${unreadable[0]?.why}.`,
      ),
    ];

  const dueChanges = changes.filter(hasStatements);
  if (dueChanges.length > 0) reportActivity(`restoring ${kind}`);
  const rejections = await executeSqlChangesWithRetry(sql, dueChanges);
  const rejectionsByName = new Map(rejections.map(rejection => [rejection.what, rejection]));

  const changesAfterwards = dueChanges.length === 0 ? [] : await readChanges();
  const stillDueNames = new Set(changesAfterwards?.filter(hasStatements).map(({ what }) => what));

  return changes.map(({ what: name, statements, gainedRight, whyLeftOut }): Outcome => {
    if (whyLeftOut !== undefined) return openResult('left-out', name, whyLeftOut);
    if (statements.length === 0) return { item: 'definition', kind: 'present', name, gainedRight };

    const rejection = rejectionsByName.get(name);
    if (rejection !== undefined)
      return openResult('left-out', name, rejectedSqlChangeMessage(rejection));

    if (changesAfterwards === null) {
      const message = `StarRocks took the ${kind}, but did not show them afterwards: ${unreadable[0]?.why}.`;
      return { ...openResult('not-compared', name, message), gainedRight };
    }
    if (stillDueNames.has(name))
      return {
        ...openResult('differs', name, `StarRocks took ${name}, but does not show it.`),
        gainedRight,
      };
    return { item: 'definition', kind: 'verified', name, gainedRight };
  });
}

/** Puts each new user, role and right into the message of its result. A user who needs a new password differs. */
function withGainsNamed(
  outcomes: readonly Outcome[],
  { isResumedRestore }: TargetCluster,
): ItemResult[] {
  const newGains = gainsOf(outcomes.filter(({ kind }) => kind !== 'present'));
  const earlierGains = isResumedRestore
    ? gainsOf(outcomes.filter(({ kind }) => kind === 'present'))
    : [];
  const sentences = new Map([
    ...gainSentences(newGains, 'done'),
    ...gainSentences(earlierGains, 'earlier'),
  ]);

  return outcomes.map(({ gainedRight, ...result }) => {
    const sentence = gainedRight && sentences.get(gainedRight);
    if (sentence === undefined || 'problem' in result) return result;

    const message = result.message === undefined ? sentence : `${sentence} ${result.message}`;
    const needsNewPassword = gainedRight?.loginOrRight === LOCKED;
    if (!needsNewPassword) return { ...result, message };
    return openResult(
      'differs',
      result.name,
      `${message} They cannot log in before they get new passwords.`,
    );
  });
}

function fewerReplicas({ tables }: ClusterDefinitions, backendCount: number): ItemResult[] {
  const reducedTables = tables.filter(({ replicas }) => replicas > backendCount);
  const names = reducedTables.map(({ database, table }) => `${database}.${table}`);
  const message = `The cluster has ${plural(backendCount, 'live BE')}, so ${joinWithAnd(names)} got fewer replicas than before.`;
  return names.map(name => openResult('differs', `the replicas of ${name}`, message));
}

/** Returns the definitions that a person has to create. */
async function manualSteps(wanted: ClusterDefinitions, sql: Queryable): Promise<SqlChange[]> {
  const { accounts, habits, databases, notKept, untold } = wanted;
  const leftOut = (what: string, why: string): SqlChange => ({
    what,
    statements: [],
    whyLeftOut: why,
  });

  const unreadable: UnreadableDefinition[] = [];
  const existingObjects =
    notKept.length === 0
      ? []
      : await listNameOnlyObjects(sql, databases, createSqlErrorCollector(unreadable));

  const gapsOfBackup = untold.map(definition =>
    leftOut(`the ${definition.what}`, unreadableDefinitionText(definition)),
  );

  const hasUnknownDefaultRoles = (identity: string) =>
    habits.some(
      ({ user, defaultRoles }) => defaultRoles === null && userIdentitySql(user) === identity,
    );
  const unknownDefaultRoles = accounts.users
    .filter(user => hasUnknownDefaultRoles(userIdentitySql(user)))
    .map(user =>
      leftOut(
        `the default roles of ${userIdentitySql(user)}`,
        `The backup does not know the default roles of ${userIdentitySql(user)}, so it gave none. Leave out those that were none, and run: ${defaultRolesStatement(user, user.roles)};`,
      ),
    );

  // Names are unquoted in this text, and somebody may paste it into a client.
  const unparsedRights = accounts.otherRights
    .map(text => text.replace(/[;#\\\n]|--|\/\*/g, '?'))
    .map(text => leftOut(text, `This right did not come back: ${text}.`));

  const refusedListings = unreadable.map(({ what, why }) =>
    leftOut(
      `the cluster's ${what}`,
      `StarRocks gave no ${what}, so the run may name some that exist: ${why}.`,
    ),
  );

  const nameOnlyObjects = notKept.map(({ what }) => {
    const exists = existingObjects.some(object => object.what === what);
    return exists
      ? { what, statements: [] }
      : leftOut(what, `The backup has only the name of ${what}. Create it again.`);
  });

  return [
    ...gapsOfBackup,
    ...unknownDefaultRoles,
    ...unparsedRights,
    ...refusedListings,
    ...nameOnlyObjects,
  ];
}
