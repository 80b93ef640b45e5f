import type { ClusterSql } from '../../../remote/starrocks/cluster-sql.ts';
import { propertyList, sqlLiteral, sqlName } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import {
  type Grant,
  type Grantee,
  granteeSql,
  grantStatement,
  type ParsedGrants,
  parseGrantRows,
  parseUserName,
  type UserName,
  userIdentitySql,
} from './grants.ts';
import { isSqlRefusal, type Queryable, type SqlChange } from './sql-changes.ts';

export interface SqlRole {
  readonly name: string;
  /** The role's comment; '' if it has none. */
  readonly comment: string;
  /** The other roles that were granted to this role. */
  readonly roles: readonly string[];
}

export interface SqlUser extends UserName {
  /** How the user logs in. StarRocks shows no password, and no hash of one. */
  readonly login: 'open' | 'password' | { readonly plugin: string; readonly as: string | null };
  readonly roles: readonly string[];
}

export interface Accounts {
  /** The roles that are not built in, and `public`. */
  readonly roles: readonly SqlRole[];
  readonly users: readonly SqlUser[];
  readonly grants: readonly Grant[];
  /** Grants that a restore cannot recreate, in the words of SHOW GRANTS. */
  readonly otherRights: readonly string[];
}

/** The default roles and properties with which a user's sessions start. */
export interface LoginSettings {
  readonly user: UserName;
  /** The roles that are active after login; null if StarRocks did not show them. */
  readonly defaultRoles: readonly string[] | null;
  /** The user's properties from SHOW PROPERTY, without those that have no value. */
  readonly properties: Readonly<Record<string, string>>;
}

export const NO_ACCOUNTS: Accounts = { roles: [], users: [], grants: [], otherRights: [] };

/** The only built-in role to which privileges can be granted. */
const PUBLIC_ROLE = 'public';

const valueOrNull = (text = 'NULL'): string | null => (text === 'NULL' || text === '' ? null : text);

/** Reads all roles and users with their rights. @throws SqlFailure */
export async function readAccounts(sql: Queryable): Promise<Accounts> {
  const all: ParsedGrants[] = [];
  const rolesOf = async (whom: string, to: Grantee): Promise<readonly string[]> => {
    const rights = parseGrantRows(await sql.query(`SHOW GRANTS FOR ${whom}`), to);
    all.push(rights);
    return rights.roles;
  };
  const roles: SqlRole[] = [];
  for (const { Name: name = '', Builtin: builtin = 'false', Comment: comment } of await sql.query('SHOW ROLES')) {
    if (builtin.toLowerCase() === 'true' && name !== PUBLIC_ROLE) continue;
    const role = { role: name };
    roles.push({ name, comment: valueOrNull(comment) ?? '', roles: await rolesOf(granteeSql(role), role) });
  }
  const users: SqlUser[] = [];
  for (const row of await sql.query('SHOW ALL AUTHENTICATION')) {
    const identity = row['UserIdentity'] ?? '';
    const user = parseUserName(identity);
    if (user === null) all.push({ roles: [], grants: [], others: [`all rights of ${identity}`] });
    else users.push({ ...user, login: loginOf(row), roles: await rolesOf(userIdentitySql(user), { user }) });
  }
  return { roles, users, grants: all.flatMap(one => one.grants), otherRights: all.flatMap(one => one.others) };
}

function loginOf({ Password: password, AuthPlugin: named, UserForAuthPlugin: as }: SqlRow): SqlUser['login'] {
  const plugin = valueOrNull(named)?.toLowerCase() ?? NATIVE;
  if (plugin !== NATIVE) return { plugin, as: valueOrNull(as) };
  return password === 'No' ? 'open' : 'password';
}

const NATIVE = 'mysql_native_password';

/**
 * Reads the default roles and properties of users. Closes the session of `sql`, so nothing else may use it meanwhile.
 * @throws SqlFailure
 */
export async function readLoginSettings(
  sql: Pick<ClusterSql, 'query' | 'close'>,
  users: readonly SqlUser[],
): Promise<LoginSettings[]> {
  const found: LoginSettings[] = [];
  for (const { name, host, isDomain, roles } of users) {
    const user = { name, host, isDomain };
    const rows = await sql.query(`SHOW PROPERTY FOR ${sqlLiteral(name)}`);
    const properties = rows.flatMap(({ Key: key = '', Value: value }) =>
      valueOrNull(value) === null ? [] : [[key, value]],
    );
    // Skip the lookup of active roles for root: its roles cannot be changed, so all of them count as active.
    const inForce = roles.length === 0 || name === 'root' ? roles : await rolesAtLogin(sql, user);
    const defaultRoles = inForce === null ? null : roles.filter(role => inForce.includes(role));
    found.push({ user, defaultRoles, properties: Object.fromEntries(properties) });
  }
  return found;
}

/**
 * Returns the roles that are active when the user logs in, or null if they cannot be read. StarRocks shows them only in
 * a session of that user, so this impersonates the user, which needs the privilege IMPERSONATE.
 */
async function rolesAtLogin(sql: Pick<ClusterSql, 'query' | 'close'>, user: UserName): Promise<string[] | null> {
  try {
    await sql.query(`EXECUTE AS ${userIdentitySql(user)} WITH NO REVERT`);
    const [{ who, roles = '' } = {}] = await sql.query('SELECT CURRENT_USER() AS who, CURRENT_ROLE() AS roles');
    // Check that the session still runs as the impersonated user. After a reconnect between the two statements, the
    // roles would be those of this program's own SQL user.
    return who === userIdentitySql(user) ? roles.split(/, */) : null;
  } catch (error) {
    if (!isSqlRefusal(error)) throw error;
    return null;
  } finally {
    sql.close();
  }
}

/** A hash that matches no password, so a user with it cannot log in. */
export const LOCKED_PASSWORD_HASH = `*${'0'.repeat(40)}`;

function userStatement(user: SqlUser): string {
  const { login } = user;
  if (login === 'open') return `CREATE USER IF NOT EXISTS ${userIdentitySql(user)}`;
  const { plugin, as } = login === 'password' ? { plugin: NATIVE, as: LOCKED_PASSWORD_HASH } : login;
  return `CREATE USER IF NOT EXISTS ${userIdentitySql(user)} IDENTIFIED WITH ${sqlName(plugin)}${as === null ? '' : ` AS ${sqlLiteral(as)}`}`;
}

const sameUser = (one: UserName) => (other: UserName) => userIdentitySql(one) === userIdentitySql(other);

/** Returns the users of `wanted` that the cluster does not have. */
export const usersToCreate = (wanted: Accounts, present: Accounts): SqlUser[] =>
  wanted.users.filter(user => !present.users.some(sameUser(user)));

/** Returns the changes that create missing roles and users, without grants. Existing users keep their passwords. */
export function missingUserAndRoleChanges(wanted: Accounts, present: Accounts): SqlChange[] {
  const roles = wanted.roles.filter(({ name }) => !present.roles.some(role => role.name === name));
  return [
    ...roles.map(({ name, comment }) => ({
      what: `the role ${name}`,
      statements: [
        `CREATE ROLE IF NOT EXISTS ${sqlName(name)}${comment === '' ? '' : ` COMMENT ${sqlLiteral(comment)}`}`,
      ],
    })),
    ...usersToCreate(wanted, present).map(user => ({
      what: `the user ${userIdentitySql(user)}`,
      statements: [userStatement(user)],
    })),
  ];
}

const roleStatement = (role: string, to: Grantee): string => `GRANT ${sqlName(role)} TO ${granteeSql(to)}`;

const rightStatements = ({ roles, users, grants }: Accounts): string[] => [
  ...grants.map(grantStatement),
  ...roles.flatMap(one => one.roles.map(role => roleStatement(role, { role: one.name }))),
  ...users.flatMap(user => user.roles.map(role => roleStatement(role, { user }))),
];

/** Returns the changes that grant missing privileges and roles. The objects of the grants must exist. */
export function missingGrantChanges(wanted: Accounts, present: Accounts): SqlChange[] {
  const given = new Set(rightStatements(present));
  return rightStatements(wanted)
    .filter(statement => !given.has(statement))
    .map(statement => ({ what: statement, statements: [statement] }));
}

/**
 * Returns the changes that restore users' properties and default roles. A role becomes a default role only if the
 * backup recorded it as one, and existing users also keep their current default roles.
 */
export function loginSettingChanges(wanted: readonly LoginSettings[], present: readonly LoginSettings[]): SqlChange[] {
  return wanted.flatMap(({ user, defaultRoles, properties }) => {
    const now = present.find(one => sameUser(user)(one.user));
    const roles = new Set([...(now?.defaultRoles ?? []), ...(defaultRoles ?? [])]);
    const changes = Object.entries(properties)
      .filter(([key, value]) => now?.properties[key] !== value)
      .map(([key, value]) => ({
        what: `the property ${key} of ${user.name}`,
        statements: [propertyStatement(user, key, value)],
      }));
    if (roles.size === (now?.defaultRoles?.length ?? 0)) return changes;
    return [
      { what: `the default roles of ${userIdentitySql(user)}`, statements: [defaultRolesStatement(user, [...roles])] },
      ...changes,
    ];
  });
}

/**
 * Returns the statement that sets a user's property. `max_user_connections` is set with SET PROPERTY instead of ALTER
 * USER for two reasons: only root may run ALTER USER on root, and early releases of 3.3 have no other property.
 */
const propertyStatement = (user: UserName, key: string, value: string): string =>
  key === 'max_user_connections'
    ? `SET PROPERTY FOR ${sqlLiteral(user.name)} ${propertyList({ [key]: value })}`
    : `ALTER USER ${userIdentitySql(user)} SET PROPERTIES (${propertyList({ [key]: value })})`;

export const defaultRolesStatement = (user: UserName, roles: readonly string[]): string =>
  `SET DEFAULT ROLE ${roles.map(role => sqlLiteral(role)).join(', ')} TO ${userIdentitySql(user)}`;
