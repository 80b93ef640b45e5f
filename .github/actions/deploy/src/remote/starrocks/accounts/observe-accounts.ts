import type {
  DeclaredAccounts,
  DeclaredGrantee,
  DeclaredUser,
} from '#compiler/accounts/declared-accounts.ts';
import { declaredTargetText, type GrantTarget } from '#compiler/accounts/privileges.ts';
import type { Grantee, SqlUser } from '../../../planner/world/accounts/account-types.ts';
import {
  declaredAccountKeys,
  declaredRightsOf,
  groupAccountKey,
  type HeldRights,
  type ObservedAccounts,
  type ObservedUser,
  type PasswordState,
  passwordVariableOf,
  roleAccountKey,
  userAccountKey,
} from '../../../planner/world/accounts/observed-accounts.ts';
import { listDatabases } from '../databases.ts';
import { showTablesStatement } from '../replicas/replicas.ts';
import { withBatchedReads } from '../session/batched-reads.ts';
import type { SqlConnection } from '../session/client.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';
import { type AccountRecord, accountRecordIn, ageOfPassword } from './account-record.ts';
import { parseHeldRights } from './grants.ts';
import { digestOfPassword, readStoredLogins, type StoredLogin } from './read-logins.ts';
import { readResourceGroups } from './resource-groups.ts';
import { listRoles, listUsers, readGrantRows } from './users-and-roles.ts';

/** The accounts that a run wants, with its secrets. */
export interface WantedAccounts {
  readonly declared: DeclaredAccounts;
  /** The variables that are set, by name. */
  readonly passwords: ReadonlyMap<string, string>;
  /** Whether a password may come back that a deploy has replaced. */
  readonly revertsSecrets: boolean;
}

/** So many statements share a round trip, and its time limit. */
const BATCH_SIZE = 200;

async function mapInBatches<T, R>(
  items: readonly T[],
  read: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for (let start = 0; start < items.length; start += BATCH_SIZE)
    results.push(...(await Promise.all(items.slice(start, start + BATCH_SIZE).map(read))));
  return results;
}

/** Reads the accounts that are declared, or that the cluster's record lists. @throws SqlFailure */
export async function observeAccounts(
  connection: SqlConnection,
  wanted: WantedAccounts,
): Promise<ObservedAccounts> {
  const { declared } = wanted;
  const sql = withBatchedReads(connection);
  const allRoles = await listRoles(sql);
  const record = accountRecordIn(allRoles);
  const recorded_keys = Object.keys(record.accounts);
  const ours = new Set([...recorded_keys, ...declaredAccountKeys(declared)]);
  if (ours.size === 0) return { roles: [], users: [], groups: [], recorded_keys, passwords: {} };

  const [{ users: allUsers }, allGroups] = await Promise.all([
    listUsers(sql),
    readResourceGroups(sql),
  ]);
  const listedUsers = allUsers.filter(user => !user.isDomain && ours.has(userAccountKey(user)));
  const logins = listedUsers.length === 0 ? null : await readStoredLogins(connection);
  const loginOf = (user: DeclaredUser | Omit<SqlUser, 'roles'>): StoredLogin | undefined =>
    logins?.known === true ? logins.value.get(userAccountKey(user)) : undefined;

  const roles = await mapInBatches(
    allRoles.filter(role => ours.has(roleAccountKey(role))),
    async ({ name }) => ({ name, ...(await readHeldRights(sql, { role: name })) }),
  );
  const users = await mapInBatches(listedUsers, user => observeUser(sql, user, loginOf(user)));

  const usersByKey = new Map(users.map(user => [userAccountKey(user), user]));
  const passwords = declared.users
    .filter(({ login }) => 'password_env' in login)
    .map(async user => {
      const account = userAccountKey(user);
      const stored = loginOf(user) ?? usersByKey.get(account)?.login;
      return [account, await passwordStateOf(user, stored, record, wanted)] as const;
    });

  const rolesByName = new Map(roles.map(role => [role.name, role]));
  const ungrantedTargets = [
    ...declared.roles.flatMap(role => targetsWithoutRights(role, rolesByName.get(role.name))),
    ...declared.users.flatMap(user =>
      targetsWithoutRights(user, usersByKey.get(userAccountKey(user))),
    ),
  ];
  const existingAccounts = new Set([
    ...allUsers.map(userAccountKey),
    ...allGroups.map(groupAccountKey),
  ]);

  return {
    roles,
    users,
    groups: allGroups.filter(group => ours.has(groupAccountKey(group))),
    recorded_keys,
    passwords: Object.fromEntries(await Promise.all(passwords)),
    missing_objects: await findMissingObjects(sql, ungrantedTargets, existingAccounts),
    ...(logins?.known === false && { why_logins_unread: logins.reason }),
  };
}

const readHeldRights = async (sql: SqlConnection, grantee: Grantee): Promise<HeldRights> =>
  parseHeldRights(await readGrantRows(sql, grantee), grantee);

async function observeUser(
  sql: SqlConnection,
  user: Omit<SqlUser, 'roles'>,
  login: StoredLogin | undefined,
): Promise<ObservedUser> {
  const held =
    login?.hasOwnPrivileges === false
      ? { roles: login.roles, rights: [] }
      : await readHeldRights(sql, { user });
  return { ...user, ...held, ...(login !== undefined && { inactive_roles: login.inactiveRoles }) };
}

/** @param stored only the kind of login if the FE has not shown more; undefined if the user does not exist */
async function passwordStateOf(
  user: DeclaredUser,
  stored: StoredLogin | SqlUser['login'] | undefined,
  record: AccountRecord,
  { passwords, revertsSecrets }: WantedAccounts,
): Promise<PasswordState> {
  const variable = passwordVariableOf(user.login) ?? '';
  const password = passwords.get(variable);
  if (password === undefined) return 'unset';

  const isStoredPassword =
    typeof stored === 'object' &&
    'passwordDigest' in stored &&
    stored.passwordDigest === digestOfPassword(password);
  if (isStoredPassword) return 'same';

  const age = await ageOfPassword(record, { account: userAccountKey(user), variable, password });
  if (age === 'latest' && stored === 'password') return 'same';
  return age === 'replaced' && !revertsSecrets ? 'outdated' : 'new';
}

/** An object on which the account has a right exists, so a cluster that is as declared pays for no listing. */
function targetsWithoutRights(
  declared: DeclaredGrantee,
  held: HeldRights | undefined,
): GrantTarget[] {
  const granted = new Set(held?.rights.map(({ on }) => declaredTargetText(on)));
  return declaredRightsOf(declared).flatMap(({ on }) =>
    granted.has(declaredTargetText(on)) ? [] : on,
  );
}

/** The kind of object for each `Type` of SHOW PROC '/dbs/…'. All others are tables. */
const KINDS_BY_TYPE: Readonly<Record<string, string>> = {
  VIEW: 'VIEW',
  MATERIALIZED_VIEW: 'MATERIALIZED VIEW',
  CLOUD_NATIVE_MATERIALIZED_VIEW: 'MATERIALIZED VIEW',
};

/**
 * Returns those of the databases, tables, views, users and resource groups that do not exist. Only an attempt tells
 * that of the other kinds, because StarRocks lists none on which the deploy user has no right.
 */
async function findMissingObjects(
  sql: SqlConnection,
  targets: readonly GrantTarget[],
  existingAccounts: ReadonlySet<string>,
): Promise<string[]> {
  const isTableOrView = ({ kind }: GrantTarget): boolean =>
    /^(TABLE|(MATERIALIZED )?VIEW)$/.test(kind);
  const databases = targets.some(({ database }) => database !== undefined)
    ? await listDatabases(sql)
    : [];
  const databaseNames = new Set(databases.map(({ name }) => name));

  const searched = new Set(targets.filter(isTableOrView).map(({ database }) => database));
  const tablesOfEach = await mapInBatches(
    databases.filter(({ name }) => searched.has(name)),
    async ({ name: database, id }) => {
      const rows = await sql.query(showTablesStatement(id)).catch(emptyRowsOnNotFoundError);
      return rows.map(({ TableName: name = '', Type: type = '' }) =>
        declaredTargetText({ kind: KINDS_BY_TYPE[type] ?? 'TABLE', database, name }),
      );
    },
  );
  const tables = new Set(tablesOfEach.flat());

  const isMissing = (target: GrantTarget): boolean => {
    const { kind, database, name = '', user } = target;
    if (user !== undefined) return !existingAccounts.has(userAccountKey(user));
    if (kind === 'RESOURCE GROUP') return !existingAccounts.has(groupAccountKey({ name }));
    if (isTableOrView(target)) return !tables.has(declaredTargetText(target));
    return database !== undefined && !databaseNames.has(database);
  };
  return [...new Set(targets.filter(isMissing).map(declaredTargetText))];
}
