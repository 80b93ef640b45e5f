import { PUBLIC_ROLE, type UserName } from '#compiler/accounts/privileges.ts';
import type { Accounts, Grantee, SqlUser } from '../../../planner/world/accounts/account-types.ts';
import {
  grantStatement,
  isUnambiguous,
  rightText,
  userIdentitySql,
} from '../../../remote/starrocks/accounts/grants.ts';
import {
  createRoleStatement,
  createUserStatement,
  defaultRolesStatement,
  grantRoleStatement,
  textOrNull,
} from '../../../remote/starrocks/accounts/users-and-roles.ts';
import { propertyList, sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
import { isSqlRefusal } from '../../../remote/starrocks/session/sql-refusal.ts';
import type { Session, SqlChange } from './sql-changes.ts';

/** The default roles and properties with which a user's sessions start. */
export interface LoginSettings {
  readonly user: UserName;
  /** The roles that are active after login; null if StarRocks did not show them. */
  readonly defaultRoles: readonly string[] | null;
  /** The user's properties from SHOW PROPERTY, without those that have no value. */
  readonly properties: Readonly<Record<string, string>>;
}

export const NO_ACCOUNTS: Accounts = { roles: [], users: [], grants: [], otherRights: [] };

/**
 * Reads the default roles and properties of users. Closes the session of `sql`, so nothing else may use it meanwhile.
 * @throws SqlFailure
 */
export async function readLoginSettings(
  sql: Session,
  users: readonly SqlUser[],
): Promise<LoginSettings[]> {
  const settings: LoginSettings[] = [];

  for (const { name, host, isDomain, roles } of users) {
    const user = { name, host, isDomain };
    const rows = await sql.query(`SHOW PROPERTY FOR ${sqlLiteral(name)}`);
    const properties = rows.flatMap(({ Key: key = '', Value: value }) =>
      textOrNull(value) === null ? [] : [[key, value]],
    );

    // Skip the lookup of active roles for root: its roles cannot be changed, so all of them count as active.
    const activeRoles =
      roles.length === 0 || name === 'root' ? roles : await rolesAtLogin(sql, user);
    const defaultRoles =
      activeRoles === null ? null : roles.filter(role => activeRoles.includes(role));
    settings.push({ user, defaultRoles, properties: Object.fromEntries(properties) });
  }

  return settings;
}

/**
 * Returns the roles that are active when the user logs in, or null if they cannot be read. StarRocks shows them only in
 * a session of that user, so this impersonates the user, which needs the privilege IMPERSONATE.
 */
async function rolesAtLogin(sql: Session, user: UserName): Promise<string[] | null> {
  try {
    await sql.query(`EXECUTE AS ${userIdentitySql(user)} WITH NO REVERT`);
    // Without CONCAT, releases before March 2026 put the roles into both columns.
    const [row = {}] = await sql.query(
      'SELECT CONCAT(CURRENT_USER()) AS who, CURRENT_ROLE() AS roles',
    );
    const { who: sessionUser, roles = '' } = row;

    // Check that the session still runs as the impersonated user. After a reconnect between the two statements, the
    // roles would be those of this program's own SQL user.
    return sessionUser === userIdentitySql(user) ? roles.split(/, */) : null;
  } catch (error) {
    if (!isSqlRefusal(error)) throw error;
    return null;
  } finally {
    sql.close();
  }
}

/** A hash that matches no password, so a user with it cannot log in. */
export const LOCKED_PASSWORD_HASH = `*${'0'.repeat(40)}`;

const restoreUserStatement = ({ login, ...user }: SqlUser): string =>
  createUserStatement(user, login === 'password' ? { hash: LOCKED_PASSWORD_HASH } : login);

/** How a restored user logs in who had a password. */
export const LOCKED = 'with a password that nobody knows';

function loginText({ login }: SqlUser): string {
  if (login === 'open') return 'with no password at all, so anybody can log in under that name';
  if (login === 'password') return LOCKED;
  return `with a login by ${login.plugin}`;
}

const granteeName = (grantee: Grantee): string =>
  'role' in grantee ? `the role ${grantee.role}` : userIdentitySql(grantee.user);

/** Returns the changes that create roles and users, without grants. Existing users keep their passwords. */
export function userAndRoleChanges(wanted: Accounts, present: Accounts): SqlChange[] {
  const roleChanges = wanted.roles.map(({ name, comment }): SqlChange => {
    const what = granteeName({ role: name });
    const exists = present.roles.some(role => role.name === name);
    return {
      what,
      statements: exists ? [] : [createRoleStatement(name, comment)],
      ...(name !== PUBLIC_ROLE && {
        gainedRight: { verb: 'create', grantee: what, loginOrRight: '' },
      }),
    };
  });

  const existingUsers = new Set(present.users.map(userIdentitySql));
  const userChanges = wanted.users.map((user): SqlChange => {
    const grantee = userIdentitySql(user);
    const gainedRight = { verb: 'create', grantee, loginOrRight: loginText(user) } as const;
    return {
      what: `the user ${grantee}`,
      statements: existingUsers.has(grantee) ? [] : [restoreUserStatement(user)],
      ...(!isRoot(user) && { gainedRight }),
    };
  });

  return [...roleChanges, ...userChanges];
}

/** Every cluster has this user, with all rights. */
const isRoot = ({ name, host }: UserName): boolean => name === 'root' && host === '%';

function rightChanges({ roles, users, grants }: Accounts): SqlChange[] {
  const privilegeChanges = grants.map((grant): SqlChange => {
    if (isUnambiguous(grant))
      return rightChange(grantStatement(grant), grant.to, rightText(grant).replaceAll('`', ''));

    const what = `a right of ${granteeName(grant.to)}`;
    return {
      what,
      statements: [],
      whyLeftOut: `The backup has ${what} in a form that could mean more. It was not given.`,
    };
  });

  const membershipChanges = (grantedRoles: readonly string[], grantee: Grantee): SqlChange[] =>
    grantedRoles.map(role =>
      rightChange(grantRoleStatement(role, grantee), grantee, `the role ${role}`),
    );

  return [
    ...privilegeChanges,
    ...roles.flatMap(role => membershipChanges(role.roles, { role: role.name })),
    ...users.flatMap(user => membershipChanges(user.roles, { user })),
  ];
}

function rightChange(statement: string, grantee: Grantee, right: string): SqlChange {
  const change = { what: statement, statements: [statement] };
  if ('user' in grantee && isRoot(grantee.user)) return change;
  return {
    ...change,
    gainedRight: { verb: 'give', grantee: granteeName(grantee), loginOrRight: right },
  };
}

/** Every new cluster has this grant (AuthorizationMgr.java), so its presence is no gain from an earlier restore. */
const BUILT_IN_GRANT = grantStatement({
  privilege: 'SELECT',
  on: { kind: 'ALL TABLES', database: 'information_schema' },
  to: { role: PUBLIC_ROLE },
  mayPassOn: false,
});

/** Returns the changes that grant privileges and roles. The objects of the grants must exist. */
export function grantChanges(wanted: Accounts, present: Accounts): SqlChange[] {
  const presentRights = new Set(rightChanges(present).map(({ what }) => what));

  return rightChanges(wanted).map(change => {
    if (!presentRights.has(change.what)) return change;
    if (change.what === BUILT_IN_GRANT) return { what: change.what, statements: [] };
    return { ...change, statements: [] };
  });
}

/**
 * Returns the changes that restore users' properties and default roles. A role becomes a default role only if the
 * backup recorded it as one, and existing users also keep their current default roles.
 */
export function loginSettingChanges(
  wanted: readonly LoginSettings[],
  present: readonly LoginSettings[],
): SqlChange[] {
  return wanted.flatMap(({ user, defaultRoles, properties }) => {
    const grantee = userIdentitySql(user);
    const current = present.find(settings => userIdentitySql(settings.user) === grantee);

    const propertyChanges = Object.entries(properties).map(([key, value]) => ({
      what: `the property ${key} of ${grantee}`,
      statements: current?.properties[key] === value ? [] : [propertyStatement(user, key, value)],
    }));
    if (defaultRoles === null || defaultRoles.length === 0 || isRoot(user)) return propertyChanges;

    const mergedRoles = new Set([...(current?.defaultRoles ?? []), ...defaultRoles]);
    const hasAllAlready = mergedRoles.size === current?.defaultRoles?.length;
    const statements = hasAllAlready ? [] : [defaultRolesStatement(user, [...mergedRoles])];
    const gainedRight = {
      verb: 'give',
      grantee,
      loginOrRight: `${defaultRoles.join(', ')} as default roles`,
    } as const;
    return [
      { what: defaultRolesStatement(user, defaultRoles), statements, gainedRight },
      ...propertyChanges,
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
