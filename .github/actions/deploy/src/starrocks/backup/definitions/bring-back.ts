import { enumerated, plural } from '#compiler/diagnostics/counted.ts';
import { sqlName } from '../../quoting.ts';
import { DATABASES, dataTables, tablesStatement } from '../../replicas.ts';
import type { ClusterSql } from '../cluster-sql.ts';
import { readPresent } from '../restore-database.ts';
import {
  type Accounts,
  accountChanges,
  defaultStatement,
  habitChanges,
  NO_ACCOUNTS,
  newUsers,
  readAccounts,
  readHabits,
  rightChanges,
} from './accounts.ts';
import { type Change, type Cluster, refusalText, sendAll } from './change.ts';
import { attemptInto, type Definitions, readNotKept, type Untold, untoldText } from './definitions.ts';
import { userText } from './grants.ts';
import { groupChanges, readGroups } from './resource-groups.ts';
import { loadNote } from './routine-loads.ts';
import { readSettings, settingChanges } from './table-settings.ts';
import { readVariables, variableChanges } from './variables.ts';
import { lacksSecret, viewChange, viewName } from './views.ts';

interface Into {
  readonly sql: Pick<ClusterSql, 'query' | 'close'>;
  /** How many BEs can hold a replica. */
  readonly backends: number;
  /** An earlier run has begun this restore. */
  readonly isResumed: boolean;
}

/** Reads the cluster, and returns the changes that it still needs for one kind of definition. */
type Lacking = (wanted: Definitions, into: Into) => Promise<Change[]>;

/** Skips the read if no account is wanted, because reading may need a privilege. */
const presentAccounts = async ({ accounts }: Definitions, sql: Cluster) =>
  accounts.users.length + accounts.grants.length === 0 ? NO_ACCOUNTS : readAccounts(sql);

/**
 * In the order of restoring: each kind depends only on earlier ones. Materialized views need the time zone variable.
 */
const KINDS: Readonly<Record<string, Lacking>> = {
  'global variables': async ({ variables }, { sql }) => variableChanges(variables, await readVariables(sql)),
  databases: async ({ databases }, { sql }) => {
    const present = await readPresent(sql);
    return databases
      .filter(name => !present.has(name))
      .map(name => ({ what: `the database ${name}`, statements: [`CREATE DATABASE IF NOT EXISTS ${sqlName(name)}`] }));
  },
  'replicas and colocation': lackingSettings,
  'users and roles': async (wanted, { sql }) => accountChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'resource groups': async ({ groups }, { sql }) =>
    groups.length === 0 ? [] : groupChanges(groups, await readGroups(sql)),
  views: async ({ views }, { sql, backends }) => {
    const present = await readPresent(sql);
    return views
      .filter(view => !lacksSecret(view) && present.get(view.database)?.includes(view.table) !== true)
      .map(view => viewChange(view, backends));
  },
  grants: async (wanted, { sql }) => rightChanges(wanted.accounts, await presentAccounts(wanted, sql)),
  'default roles and properties of users': async (wanted, { sql }) => {
    const names = new Set(wanted.habits.map(({ user }) => userText(user)));
    const users = (await presentAccounts(wanted, sql)).users.filter(user => names.has(userText(user)));
    return habitChanges(wanted.habits, await readHabits(sql, users));
  },
};

async function lackingSettings({ tables }: Definitions, { sql, backends }: Into): Promise<Change[]> {
  const changes: Change[] = [];
  for (const { DbId: id = '', DbName: database = '' } of await sql.query(DATABASES)) {
    const wanted = new Map(tables.filter(one => one.database === database).map(one => [one.table, one]));
    if (wanted.size === 0) continue;
    for (const table of dataTables(database, id, await sql.query(tablesStatement(id)))) {
      const then = wanted.get(table.table);
      if (then === undefined) continue;
      const replicas = Math.min(then.replicas, backends);
      changes.push(...settingChanges({ ...then, replicas }, await readSettings(sql, table)));
    }
  }
  return changes;
}

/**
 * Creates the definitions of `wanted` that the cluster lacks, and verifies them. Removes nothing, so it may run twice.
 * @returns a sentence about each definition that differs from the backup
 */
export async function bringBack(wanted: Definitions, into: Into, doing: (what: string) => void): Promise<string[]> {
  const { sql } = into;
  const untold: Untold[] = [];
  const attempt = attemptInto(untold);
  const before = await attempt({ what: 'users' }, wanted.accounts, () => presentAccounts(wanted, sql));
  const undone: string[] = [];
  for (const [kind, lacking] of Object.entries(KINDS)) {
    doing(`restoring ${kind}`);
    undone.push(...(await attempt({ what: kind }, [], () => make(sql, () => lacking(wanted, into)))));
  }
  return [
    ...untold.map(({ what, why }) => `The ${what} did not come back: ${why}.`),
    ...undone,
    ...passwordNotes(wanted.accounts, before, into),
    ...fewerReplicas(wanted, into.backends),
    ...(await leftToPeople(wanted, sql)),
  ];
}

async function make(sql: Cluster, lacking: () => Promise<Change[]>): Promise<string[]> {
  const changes = await lacking();
  if (changes.length === 0) return [];
  const refused = await sendAll(sql, changes);
  const unseen = (await lacking()).filter(({ what }) => !refused.some(one => one.what === what));
  return [...refused.map(refusalText), ...unseen.map(({ what }) => `StarRocks took ${what}, but does not show it.`)];
}

function passwordNotes(wanted: Accounts, before: Accounts, { isResumed }: Into): string[] {
  const all = wanted.users.filter(({ login, name }) => login === 'password' && name !== 'root').map(userText);
  const made = newUsers(wanted, before).map(userText);
  const earlier = isResumed ? all.filter(user => !made.includes(user)) : [];
  return [
    ...lockedNotes(all.filter(user => made.includes(user))),
    ...(earlier.length === 0
      ? []
      : [`Users whom an earlier run has made need new passwords. Check ${earlier.join(', ')}.`]),
  ];
}

export const lockedNotes = (users: readonly string[]): string[] =>
  users.length === 0 ? [] : [`These users cannot log in before they get new passwords: ${users.join(', ')}.`];

function fewerReplicas({ tables }: Definitions, backends: number): string[] {
  const names = tables.filter(({ replicas }) => replicas > backends).map(one => `${one.database}.${one.table}`);
  return names.length === 0
    ? []
    : [`The cluster has ${plural(backends, 'living BE')}, so ${enumerated(names)} got fewer replicas than before.`];
}

async function leftToPeople(wanted: Definitions, sql: Cluster): Promise<string[]> {
  const { accounts, habits, databases, views, loads, notKept, untold } = wanted;
  const there = notKept.length === 0 ? [] : await readNotKept(sql, databases, attemptInto([]));
  const gone = notKept.filter(({ what }) => !there.some(one => one.what === what));
  const inactive = accounts.users.filter(user =>
    habits.some(one => one.defaultRoles === null && userText(one.user) === userText(user)),
  );
  return [
    ...untold.map(untoldText),
    ...inactive.map(
      user =>
        `The backup does not know the default roles of ${userText(user)}, so it gave none. To put all in force: ${defaultStatement(user, user.roles)};`,
    ),
    ...accounts.otherRights.map(text => `This right did not come back: ${text}.`),
    ...views.filter(lacksSecret).map(view => `The backup has no password of ${viewName(view)}. Create it again.`),
    ...gone.map(({ what }) => `The backup has only the name of ${what}. Create it again.`),
    ...loads.map(loadNote),
  ];
}
