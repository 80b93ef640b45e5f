import { joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { listDatabases, readDataTables, readExistingTables } from '../../../remote/starrocks/databases.ts';
import { readGlobalVariables, setGlobalStatement } from '../../../remote/starrocks/global-variables.ts';
import type { ItemResult } from '../../../report/item-result.ts';
import { openResult } from '../decide/verdict.ts';
import {
  defaultRolesStatement,
  grantChanges,
  LOCKED,
  loginSettingChanges,
  NO_ACCOUNTS,
  readAccounts,
  readLoginSettings,
  userAndRoleChanges,
} from './accounts.ts';
import { type ClusterDefinitions, unreadableDefinitionText } from './definitions.ts';
import { type GainedRight, gainSentences } from './gained-rights.ts';
import { userIdentitySql } from './grants.ts';
import { quotaChanges, sqlBlacklistChanges } from './limits.ts';
import { listNameOnlyObjects } from './name-only-objects.ts';
import { routineLoadResult } from './recreate-load.ts';
import { readResourceGroups, resourceGroupChanges } from './resource-groups.ts';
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
  'global variables': async ({ variables }, { sql }) => {
    const present = await readGlobalVariables(sql);
    return Object.entries(variables).map(([name, value]) => ({
      what: `the global variable ${name} = ${value}`,
      statements: present.get(name.toLowerCase())?.value === value ? [] : [setGlobalStatement(name, value)],
      ...(/^activate_all_roles_on_login$/i.test(name) && value !== 'false' && { gainedRight: ALL_ROLES_AT_LOGIN }),
    }));
  },
  databases: async ({ databases }, { sql }) => {
    const present = await listDatabases(sql);
    return databases.map(name => ({
      what: `the database ${name}`,
      statements: present.some(one => one.name === name) ? [] : [`CREATE DATABASE IF NOT EXISTS ${sqlName(name)}`],
    }));
  },
  'replicas and colocation': settingChanges,
  'users and roles': async (wanted, { sql }) => userAndRoleChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'resource groups': async ({ groups }, { sql }) =>
    groups.length === 0 ? [] : resourceGroupChanges(groups, await readResourceGroups(sql)),
  views: async ({ views }, { sql, backendCount }) => {
    if (views.length === 0) return [];
    // Creating a view changes the session, which must not affect what is read here and afterwards.
    sql.close();
    const [present, globals] = [await readExistingTables(sql), await readGlobalVariables(sql)];
    return views.map(view =>
      present.get(view.database)?.has(view.table)
        ? { what: viewLabel(view), statements: [] }
        : createViewSqlChange(view, backendCount, globals),
    );
  },
  grants: async (wanted, { sql }) => grantChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'default roles and properties of users': async (wanted, { sql }) => {
    const names = new Set(wanted.habits.map(({ user }) => userIdentitySql(user)));
    const users = (await presentAccounts(wanted, sql)).users.filter(user => names.has(userIdentitySql(user)));
    return loginSettingChanges(wanted.habits, await readLoginSettings(sql, users));
  },
  'objects that only a person can create': (wanted, { sql }) => manualSteps(wanted, sql),
  // These two come last, because they may refuse the statements of the others.
  quotas: ({ quotas = [] }, { sql }) => quotaChanges(quotas, sql),
  'patterns of the SQL blacklist': ({ blacklist = [] }, { sql }) => sqlBlacklistChanges(blacklist, sql),
};

const ALL_ROLES_AT_LOGIN: GainedRight = {
  verb: 'give',
  grantee: 'every user',
  loginOrRight: 'all their roles at each login',
};

async function settingChanges(
  { tables }: ClusterDefinitions,
  { sql, backendCount }: TargetCluster,
): Promise<SqlChange[]> {
  const changes: SqlChange[] = [];
  for (const { id, name: database } of await listDatabases(sql)) {
    const wanted = new Map(tables.filter(one => one.database === database).map(one => [one.table, one]));
    if (wanted.size === 0) continue;
    for (const table of await readDataTables(sql, { id, name: database })) {
      const then = wanted.get(table.table);
      if (then === undefined) continue;
      const replicas = Math.min(then.replicas, backendCount);
      const own = tableSettingChanges({ ...then, replicas }, await readTableSettings(sql, table));
      changes.push(...(own.length > 0 ? own : [{ what: `the settings of ${database}.${then.table}`, statements: [] }]));
    }
  }
  return changes;
}

/** Returns the sentences about who would be created and gain what. Changes nothing. */
export async function describeGains(wanted: ClusterDefinitions, into: TargetCluster): Promise<string[]> {
  const unread: UnreadableDefinition[] = [];
  const attempt = createSqlErrorCollector(unread);
  const gains: GainedRight[][] = [];
  for (const kind of ['global variables', 'users and roles', 'grants', 'default roles and properties of users']) {
    const changes = await attempt({ what: kind }, [], async () => (await KINDS[kind]?.(wanted, into)) ?? []);
    gains.push(changes.flatMap(({ statements, gainedRight }) => (statements.length > 0 && gainedRight) || []));
  }
  return [
    ...new Set(gainSentences(gains.flat(), 'planned').values()),
    ...unread.map(({ what, why }) => `The restore cannot tell which ${what} the cluster lacks: ${why}.`),
  ];
}

type Outcome = ItemResult & { readonly gainedRight?: GainedRight | undefined };

/**
 * Creates the users, grants, views and settings of `wanted` that the cluster lacks, and checks that they then exist.
 * Removes nothing, so it is safe to run twice.
 */
export async function applyDefinitions(
  wanted: ClusterDefinitions,
  into: TargetCluster,
  doing: (what: string) => void,
): Promise<ItemResult[]> {
  const outcomes: Outcome[][] = [];
  doing('comparing definitions with the backup');
  for (const [kind, compare] of Object.entries(KINDS)) {
    outcomes.push(await applyAndVerify(into.sql, kind, () => compare(wanted, into), doing));
  }
  return [
    ...withGainsNamed(outcomes.flat(), into),
    ...wanted.loads.map(load => routineLoadResult(load, 'lost', into.release)),
    ...fewerReplicas(wanted, into.backendCount),
  ];
}

async function applyAndVerify(
  sql: Queryable,
  kind: string,
  compare: () => Promise<SqlChange[]>,
  doing: (what: string) => void,
): Promise<Outcome[]> {
  const unread: UnreadableDefinition[] = [];
  const read = () => createSqlErrorCollector(unread)({ what: kind }, null, compare);
  const before = await read();
  if (before === null)
    return [openResult('left-out', `the ${kind}`, `The ${kind} did not come back: ${unread[0]?.why}.`)];
  const lacking = before.filter(({ statements }) => statements.length > 0);
  if (lacking.length > 0) doing(`restoring ${kind}`);
  const refused = new Map((await executeSqlChangesWithRetry(sql, lacking)).map(one => [one.what, one]));
  const after = lacking.length === 0 ? [] : await read();
  const unseen = new Set(after?.flatMap(({ what, statements }) => (statements.length > 0 ? what : [])));
  return before.map(({ what: name, statements, gainedRight, whyLeftOut }): Outcome => {
    const refusal = refused.get(name);
    if (whyLeftOut !== undefined) return openResult('left-out', name, whyLeftOut);
    if (statements.length === 0) return { item: 'definition', kind: 'present', name, gainedRight };
    if (refusal !== undefined) return openResult('left-out', name, rejectedSqlChangeMessage(refusal));
    const message = `StarRocks took the ${kind}, but did not show them afterwards: ${unread[0]?.why}.`;
    if (after === null) return { ...openResult('not-compared', name, message), gainedRight };
    if (unseen.has(name))
      return { ...openResult('differs', name, `StarRocks took ${name}, but does not show it.`), gainedRight };
    return { item: 'definition', kind: 'verified', name, gainedRight };
  });
}

/** Puts each new user, role and right into the message of its result. A user who needs a new password differs. */
function withGainsNamed(outcomes: readonly Outcome[], { isResumedRestore }: TargetCluster): ItemResult[] {
  const done = outcomes.flatMap(({ kind, gainedRight }) => (kind !== 'present' && gainedRight) || []);
  const earlier = outcomes.flatMap(
    ({ kind, gainedRight }) => (kind === 'present' && isResumedRestore && gainedRight) || [],
  );
  const sentences = new Map([...gainSentences(done, 'done'), ...gainSentences(earlier, 'earlier')]);
  return outcomes.map(({ gainedRight, ...result }) => {
    const sentence = gainedRight && sentences.get(gainedRight);
    if (sentence === undefined || 'problem' in result) return result;
    const message = result.message === undefined ? sentence : `${sentence} ${result.message}`;
    if (gainedRight?.loginOrRight !== LOCKED) return { ...result, message };
    return openResult('differs', result.name, `${message} They cannot log in before they get new passwords.`);
  });
}

function fewerReplicas({ tables }: ClusterDefinitions, backends: number): ItemResult[] {
  const names = tables.filter(({ replicas }) => replicas > backends).map(one => `${one.database}.${one.table}`);
  const message = `The cluster has ${plural(backends, 'live BE')}, so ${joinWithAnd(names)} got fewer replicas than before.`;
  return names.map(name => openResult('differs', `the replicas of ${name}`, message));
}

/** Returns the definitions that a person has to create. */
async function manualSteps(wanted: ClusterDefinitions, sql: Queryable): Promise<SqlChange[]> {
  const { accounts, habits, databases, notKept, untold } = wanted;
  const unread: UnreadableDefinition[] = [];
  const there = notKept.length === 0 ? [] : await listNameOnlyObjects(sql, databases, createSqlErrorCollector(unread));
  const inactive = accounts.users.filter(user =>
    habits.some(one => one.defaultRoles === null && userIdentitySql(one.user) === userIdentitySql(user)),
  );
  const leftOut = (what: string, why: string): SqlChange => ({ what, statements: [], whyLeftOut: why });
  return [
    ...untold.map(one => leftOut(`the ${one.what}`, unreadableDefinitionText(one))),
    ...inactive.map(user =>
      leftOut(
        `the default roles of ${userIdentitySql(user)}`,
        `The backup does not know the default roles of ${userIdentitySql(user)}, so it gave none. Leave out those that were none, and run: ${defaultRolesStatement(user, user.roles)};`,
      ),
    ),
    // Names are unquoted in this text, and somebody may paste it into a client.
    ...accounts.otherRights
      .map(text => text.replace(/[;#\\\n]|--|\/\*/g, '?'))
      .map(text => leftOut(text, `This right did not come back: ${text}.`)),
    ...unread.map(({ what, why }) =>
      leftOut(`the cluster's ${what}`, `StarRocks gave no ${what}, so the run may name some that exist: ${why}.`),
    ),
    ...notKept.map(({ what }) =>
      there.some(one => one.what === what)
        ? { what, statements: [] }
        : leftOut(what, `The backup has only the name of ${what}. Create it again.`),
    ),
  ];
}
