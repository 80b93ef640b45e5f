import { ACCOUNT_RECORD_ROLE } from '#compiler/accounts/declared-accounts.ts';
import { PUBLIC_ROLE, type UserName } from '#compiler/accounts/privileges.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type {
  Accounts,
  Grantee,
  SqlRole,
  SqlUser,
} from '../../../planner/world/accounts/account-types.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';
import type { SqlRow } from '../session/rows.ts';
import {
  granteeSql,
  type ParsedGrants,
  parseGrantRows,
  parseUserName,
  userIdentitySql,
} from './grants.ts';

type Queries = Pick<SqlConnection, 'query'>;

export const textOrNull = (text = 'NULL'): string | null =>
  text === 'NULL' || text === '' ? null : text;

/** Returns the roles that are not built in, and `public`. @throws SqlFailure */
export async function listRoles(sql: Queries): Promise<Omit<SqlRole, 'roles'>[]> {
  const rows = await sql.query('SHOW ROLES');
  return rows
    .filter(
      ({ Name: name, Builtin: builtin }) =>
        builtin?.toLowerCase() !== 'true' || name === PUBLIC_ROLE,
    )
    .map(({ Name: name = '', Comment: comment }) => ({ name, comment: textOrNull(comment) ?? '' }));
}

interface UserList {
  readonly users: readonly Omit<SqlUser, 'roles'>[];
  /** The users whose names StarRocks shows ambiguously. */
  readonly unreadableNames: readonly string[];
}

/** @throws SqlFailure */
export async function listUsers(sql: Queries): Promise<UserList> {
  const users: Omit<SqlUser, 'roles'>[] = [];
  const unreadableNames: string[] = [];

  for (const row of await sql.query('SHOW ALL AUTHENTICATION')) {
    const identity = row['UserIdentity'] ?? '';
    const user = parseUserName(identity);
    if (user === null) unreadableNames.push(identity);
    else users.push({ ...user, login: loginOf(row) });
  }
  return { users, unreadableNames };
}

const NATIVE_PLUGIN = 'mysql_native_password';

function loginOf(row: SqlRow): SqlUser['login'] {
  const plugin = textOrNull(row['AuthPlugin'])?.toLowerCase() ?? NATIVE_PLUGIN;
  if (plugin !== NATIVE_PLUGIN) return { plugin, as: textOrNull(row['UserForAuthPlugin']) };
  return row['Password'] === 'No' ? 'open' : 'password';
}

/** Returns the rows for `parseGrantRows`. @throws SqlFailure */
export const readGrantRows = (sql: Queries, grantee: Grantee): Promise<SqlRow[]> =>
  sql.query(
    `SHOW GRANTS FOR ${'user' in grantee ? userIdentitySql(grantee.user) : granteeSql(grantee)}`,
  );

/**
 * Reads all roles and users with their rights. The record of the declared accounts is left out: it speaks only of its
 * own cluster, and holds hashes of passwords.
 * @throws SqlFailure
 */
export async function readAccounts(sql: Queries): Promise<Accounts> {
  const grantsOfEach: ParsedGrants[] = [];
  /** Adds the grants of a user or a role to `grantsOfEach`. @returns the roles that it has */
  const readGrantsOf = async (grantee: Grantee): Promise<readonly string[]> => {
    const parsed = parseGrantRows(await readGrantRows(sql, grantee), grantee);
    grantsOfEach.push(parsed);
    return parsed.roles;
  };

  const roles: SqlRole[] = [];
  for (const role of await listRoles(sql)) {
    if (role.name !== ACCOUNT_RECORD_ROLE)
      roles.push({ ...role, roles: await readGrantsOf({ role: role.name }) });
  }

  const listed = await listUsers(sql);
  const users: SqlUser[] = [];
  for (const { login, ...user } of listed.users)
    users.push({ ...user, login, roles: await readGrantsOf({ user }) });

  return {
    roles,
    users,
    grants: grantsOfEach.flatMap(({ grants }) => grants),
    otherRights: [
      ...grantsOfEach.flatMap(({ unparsedGrants }) => unparsedGrants),
      ...listed.unreadableNames.map(identity => `all rights of ${identity}`),
    ],
  };
}

/** A login as a statement sets it. A password travels only as its hash, because an FE may log the whole statement. */
export type LoginToSet = Exclude<SqlUser['login'], 'password'> | { readonly hash: string };

function identifiedClause(login: LoginToSet): string {
  if (login === 'open') return '';

  const { plugin, as } = 'hash' in login ? { plugin: NATIVE_PLUGIN, as: login.hash } : login;
  return ` IDENTIFIED WITH ${sqlName(plugin)}${as === null ? '' : ` AS ${sqlLiteral(as)}`}`;
}

export const createUserStatement = (user: UserName, login: LoginToSet): string =>
  `CREATE USER IF NOT EXISTS ${userIdentitySql(user)}${identifiedClause(login)}`;

export const setLoginStatement = (user: UserName, login: Exclude<LoginToSet, 'open'>): string =>
  `ALTER USER ${userIdentitySql(user)}${identifiedClause(login)}`;

export const createRoleStatement = (name: string, comment = ''): string =>
  `CREATE ROLE IF NOT EXISTS ${sqlName(name)}${comment === '' ? '' : ` COMMENT ${sqlLiteral(comment)}`}`;

export const grantRoleStatement = (role: string, to: Grantee): string =>
  `GRANT ${sqlName(role)} TO ${granteeSql(to)}`;

export const defaultRolesStatement = (user: UserName, roles: readonly string[]): string =>
  `SET DEFAULT ROLE ${roles.map(role => sqlLiteral(role)).join(', ')} TO ${userIdentitySql(user)}`;
