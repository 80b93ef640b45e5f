import { createHash } from 'node:crypto';
import { hasShortUserError } from '../releases.ts';
import { passwordHash } from '../wire/mysql-packets.ts';
import {
  asks,
  type CatalogRule,
  changes,
  NAME,
  plain,
  propertiesIn,
  TEXT,
  table,
} from './catalog-rule.ts';
import type { ClusterState, User } from './cluster-state.ts';
import { onSystem } from './privileges.ts';
import { databasesOf, definedTables } from './replicas.ts';
import type { Table } from './rows.ts';
import { analyzing, SqlError } from './sql-error.ts';

const WORD = `(?:${NAME}|${TEXT})`;
const LIST = `${WORD}(?: ?, ?${WORD})*`;
const ACCOUNT = `(${WORD}(?:@${TEXT})?)`;
const LOGIN = ` IDENTIFIED (?:BY ${TEXT}|WITH ${NAME}(?: AS ${TEXT})?)`;
/** A role or a user, as two groups. */
const GRANTEE = `(?:ROLE (${WORD})|(?:USER )?${ACCOUNT})`;

const BUILT_IN = ['root', 'db_admin', 'cluster_admin', 'user_admin', 'security_admin', 'public'];
const OPTION = ' WITH GRANT OPTION';
const admin = onSystem('GRANT');

const namesIn = (list = ''): string[] => (list === '' ? [] : list.split(/\s*,\s*/).map(plain));
const union = (...lists: readonly (readonly string[])[]): string[] => [...new Set(lists.flat())];

/** A privilege with the grant option replaces the one without. */
const merged = (held: readonly string[], added: readonly string[]): string[] =>
  union(held, added).filter((grant, _, all) => !all.includes(`${grant}${OPTION}`));

const identityOf = ({ users }: ClusterState, key: string): string =>
  `'${key.replace(/@.*/, '')}'@'${users[key]?.host ?? '%'}'`;

function partsOfAccount(account: string): { readonly name: string; readonly host?: string } {
  const [, name, host] = new RegExp(`^(${WORD})(?:@(${TEXT}))?$`).exec(account) ?? [];
  return { name: plain(name), ...(host !== undefined && { host: plain(host) }) };
}

/** The first user of a name has that name as its key, and only it can log in. The others have `name@host`. */
function keyOf({ users }: ClusterState, account = ''): string {
  const { name, host } = partsOfAccount(account);
  return host === undefined || (users[name]?.host ?? '%') === host ? name : `${name}@${host}`;
}

function loginIn(clause = ''): Pick<User, 'password_hash' | 'ldap'> {
  const text = plain(new RegExp(`${TEXT}$`).exec(clause)?.[0]);
  if (/WITH\s+`?authentication_ldap_simple/i.test(clause)) return { password_hash: '', ldap: text };

  const isHash = /^\s+IDENTIFIED\s+WITH/i.test(clause);
  return {
    password_hash: isHash ? text.slice(1).toLowerCase() : passwordHash(text),
    ldap: undefined,
  };
}

function checkMayGrant(roles: readonly string[], sender: string): void {
  if (roles.some(one => one === 'root' || one === 'cluster_admin') && sender !== 'root')
    throw new SqlError('Can not grant root or cluster_admin role except root user');
}

const hasRoleInside = (state: ClusterState, outer: string, role: string): boolean =>
  outer === role ||
  (state.roles_of_roles?.[outer] ?? []).some(one => hasRoleInside(state, one, role));

function withoutRole(state: ClusterState, role: string): ClusterState {
  const others = (names: readonly string[]) => names.filter(name => name !== role);
  const rest = <T>(byName: Readonly<Record<string, T>> = {}) =>
    Object.entries(byName).filter(([name]) => name !== role);
  const users = Object.entries(state.users).map(([key, user]) => [
    key,
    { ...user, roles: others(user.roles), default_roles: others(user.default_roles) },
  ]);
  return {
    ...state,
    users: Object.fromEntries(users),
    roles: Object.fromEntries(rest(state.roles)),
    role_comments: Object.fromEntries(rest(state.role_comments)),
    roles_of_roles: Object.fromEntries(
      rest(state.roles_of_roles).map(([name, inner]) => [name, others(inner)]),
    ),
  };
}

/** The output of the script with which a deploy reads the users' logins. */
const loginScriptRows = (state: ClusterState): Table =>
  table(
    'result',
    Object.entries(state.users).map(([key, { password_hash, grants, roles, default_roles }]) => {
      const stored = password_hash === '' ? '' : `*${password_hash.toUpperCase()}`;
      const digest = createHash('sha256').update(stored).digest('hex');
      return [[digest, grants.length > 0, roles, default_roles, identityOf(state, key)].join(' ')];
    }),
  );

/** The row of `SELECT CURRENT_USER() AS who, CURRENT_ROLE() AS roles`. */
export const whoAmI = (state: ClusterState, name: string): Table =>
  table('who roles', [
    [identityOf(state, name), userOf(state, name).default_roles.toSorted().join(', ') || 'NONE'],
  ]);

function userOf(state: ClusterState, name: string): User {
  const user = state.users[name];
  if (user === undefined) throw analyzing(`cannot find user '${name}'@'%'!`);
  return user;
}

export const withUser = (
  state: ClusterState,
  name: string,
  change: (user: User) => Partial<User>,
): ClusterState => ({
  ...state,
  users: { ...state.users, [name]: { ...userOf(state, name), ...change(userOf(state, name)) } },
});

function checkRole({ roles }: ClusterState, name: string): void {
  if (!BUILT_IN.includes(name) && !(name in roles))
    throw analyzing(`Can not grant/revoke to role: cannot find role ${name}!`);
}

/** @param on as SHOW GRANTS has it */
function checkObject(state: ClusterState, on: string): void {
  const [, kind = '', inside, name] = /^(TABLE|VIEW|MATERIALIZED VIEW) (\w+)\.(.+)$/.exec(on) ?? [];
  const database = inside ?? /DATABASE (\w+)$/.exec(on)?.[1];
  if (database !== undefined && !databasesOf(state).includes(database))
    throw analyzing(`cannot find db: ${database}`);
  const objects = [...definedTables(state), ...(state.views ?? [])];
  if (name !== undefined && !objects.some(one => one.database === database && one.table === name))
    throw analyzing(`cannot find ${kind.toLowerCase()} ${name} in db ${database}`);
  const group = /^RESOURCE GROUP (.+)$/.exec(on)?.[1];
  if (group !== undefined && state.groups?.[group] === undefined)
    throw analyzing(`cannot find resource group: ${group}`);
  const user = /^USER (.+)$/.exec(on)?.[1];
  if (user !== undefined) userOf(state, keyOf(state, user));
}

/** Rights belong to the ids of their objects. @param change gets `TABLE sales.orders`; null takes the right away */
export function withObjects(
  state: ClusterState,
  change: (on: string) => string | null,
): ClusterState {
  const changed = (grants: readonly string[]): string[] =>
    grants.flatMap(grant => {
      const { privilege, on, option } = partsOf(grant);
      return change(on) === null ? [] : `${privilege} ON ${change(on)}${option}`;
    });
  const users = Object.entries(state.users).map(([name, user]) => [
    name,
    { ...user, grants: changed(user.grants) },
  ]);
  const roles = Object.entries(state.roles).map(([name, grants]) => [name, changed(grants)]);
  return { ...state, users: Object.fromEntries(users), roles: Object.fromEntries(roles) };
}

function partsOf(grant: string): {
  readonly privilege: string;
  readonly on: string;
  readonly option: string;
} {
  const [, privilege = '', on = '', option = ''] =
    /^(.+?) ON (.+?)( WITH GRANT OPTION)?$/.exec(grant) ?? [];
  return { privilege, on, option };
}

/** Rows of SHOW GRANTS: one for all roles, and one for each object. */
function grantRows(who: string, roles: readonly string[], grants: readonly string[]): Table {
  const isUser = who.includes('@');
  const all = grants.map(partsOf);
  const rows = all.map(({ on, option }) => {
    const privileges = all
      .filter(one => one.on === on && one.option === option)
      .map(({ privilege }) => privilege);
    return `GRANT ${privileges.toSorted().join(', ')} ON ${on} TO ${isUser ? `USER ${who}` : `ROLE '${who}'`}${option}`;
  });
  const names = roles.toSorted().map(name => `'${name}'`);
  return table('UserIdentity Catalog Grants', [
    ...(roles.length === 0
      ? []
      : [[who, 'NULL', `GRANT ${names.join(', ')} TO ${isUser ? who : `ROLE ${who}`}`]]),
    ...union(rows).map(text => [who, 'default_catalog', text]),
  ]);
}

const setProperties = (name: string | undefined, list: string | undefined) =>
  changes(admin, state =>
    withUser(state, keyOf(state, name), ({ properties }) => ({
      properties: { ...properties, ...propertiesIn(list) },
    })),
  );

const userExistsText = (account: string, release: string): string =>
  hasShortUserError(release)
    ? `user ${account} already exists!`
    : `Operation CREATE USER failed for ${account} : user already exists`;

export const ACCOUNT_RULES: readonly CatalogRule[] = [
  [
    'SHOW ROLES',
    () =>
      asks(admin, ({ roles, role_comments }) =>
        table(
          'Name Builtin Comment',
          union(BUILT_IN, Object.keys(roles)).map(name => [
            name,
            String(BUILT_IN.includes(name)),
            role_comments?.[name] ?? 'NULL',
          ]),
        ),
      ),
  ],
  [
    'SHOW ALL AUTHENTICATION',
    () =>
      asks(admin, state =>
        table(
          'UserIdentity Password AuthPlugin UserForAuthPlugin',
          Object.entries(state.users).map(([name, { password_hash, ldap }]) => [
            identityOf(state, name),
            password_hash === '' ? 'No' : 'Yes',
            ldap === undefined ? 'MYSQL_NATIVE_PASSWORD' : 'AUTHENTICATION_LDAP_SIMPLE',
            ldap || 'NULL',
          ]),
        ),
      ),
  ],
  [
    `SHOW GRANTS FOR ${GRANTEE}`,
    ([role, user]) =>
      asks(admin, state => {
        const name = role === undefined ? keyOf(state, user) : plain(role);
        if (role === undefined)
          return grantRows(
            identityOf(state, name),
            userOf(state, name).roles,
            userOf(state, name).grants,
          );
        checkRole(state, name);
        return grantRows(name, state.roles_of_roles?.[name] ?? [], state.roles[name] ?? []);
      }),
  ],
  [
    `SHOW PROPERTY FOR (${TEXT})`,
    ([name]) =>
      asks(admin, state => {
        const byDefault = {
          max_user_connections: '1024',
          catalog: 'default_catalog',
          database: '',
        };
        return table(
          'Key Value',
          Object.entries({ ...byDefault, ...userOf(state, plain(name)).properties }),
        );
      }),
  ],
  [
    `SET PROPERTY FOR (${TEXT}) (.max_user_connections. ?= ?${TEXT})`,
    ([name, list]) => setProperties(name, list),
  ],
  [`ALTER USER ${ACCOUNT} SET PROPERTIES ?(.+)`, ([name, list]) => setProperties(name, list)],
  [
    `CREATE USER( IF NOT EXISTS)? ${ACCOUNT}(${LOGIN})?(?: DEFAULT ROLE (${LIST}))?`,
    ([ifNew, account = '', login, list], release) =>
      changes(admin, state => {
        const { name, host = '%' } = partsOfAccount(account);
        const isTaken = keyOf(state, `'${name}'@'${host}'`) in state.users;
        if (isTaken && ifNew !== undefined) return state;
        if (isTaken) throw analyzing(userExistsText(`'${name}'@'${host}'`, release));

        const roles = namesIn(list);
        const user: User = { ...loginIn(login), host, roles, default_roles: roles, grants: [] };
        const key = name in state.users ? `${name}@${host}` : name;
        return { ...state, users: { ...state.users, [key]: user } };
      }),
  ],
  [
    `ALTER USER ${ACCOUNT}(${LOGIN})`,
    ([account, login]) =>
      changes(admin, state => withUser(state, keyOf(state, account), () => loginIn(login))),
  ],
  [
    `DROP USER( IF EXISTS)? ${ACCOUNT}`,
    ([ifExists, account]) =>
      changes(admin, state => {
        const key = keyOf(state, account);
        if (ifExists !== undefined && !(key in state.users)) return state;
        userOf(state, key);

        // A namesake at another host takes the place of the user, so that it can log in.
        const heir = Object.keys(state.users).find(other => other.startsWith(`${key}@`));
        const rest = withObjects(state, on =>
          on === `USER ${identityOf(state, key)}` ? null : on,
        );
        const users = Object.entries(rest.users)
          .filter(([other]) => other !== key)
          .map(([other, user]) => [other === heir ? key : other, user]);
        return { ...rest, users: Object.fromEntries(users) };
      }),
  ],
  [
    `REVOKE (.+?) ON (.+) FROM ${GRANTEE}`,
    ([privilege, object = '', role, account]) =>
      changes(admin, state => {
        const on = object.replaceAll('`', '');
        const without = (grants: readonly string[] = []): string[] => {
          if (!grants.some(grant => partsOf(grant).on === on))
            throw new SqlError(`There is no such grant defined on ${on}`);
          return grants.filter(grant => grant.replace(OPTION, '') !== `${privilege} ON ${on}`);
        };
        if (role === undefined)
          return withUser(state, keyOf(state, account), ({ grants }) => ({
            grants: without(grants),
          }));
        return {
          ...state,
          roles: { ...state.roles, [plain(role)]: without(state.roles[plain(role)]) },
        };
      }),
  ],
  [
    `REVOKE (${LIST}) FROM ${GRANTEE}`,
    ([list, role, account]) =>
      changes(admin, (state, by) => {
        checkMayGrant(namesIn(list), by.user);
        const without = (roles: readonly string[] = []) =>
          roles.filter(one => !namesIn(list).includes(one));
        if (role === undefined)
          return withUser(state, keyOf(state, account), ({ roles, default_roles }) => ({
            roles: without(roles),
            default_roles: without(default_roles),
          }));
        const inner = without(state.roles_of_roles?.[plain(role)]);
        return { ...state, roles_of_roles: { ...state.roles_of_roles, [plain(role)]: inner } };
      }),
  ],
  [
    `CREATE ROLE(?: IF NOT EXISTS)? (${NAME})`,
    ([name]) =>
      changes(admin, state => ({ ...state, roles: { [plain(name)]: [], ...state.roles } })),
  ],
  [
    `ALTER ROLE (${NAME}) SET COMMENT ?= ?(${TEXT})`,
    ([name, comment]) =>
      changes(admin, state => {
        checkRole(state, plain(name));
        return {
          ...state,
          role_comments: { ...state.role_comments, [plain(name)]: plain(comment) },
        };
      }),
  ],
  [
    `DROP ROLE( IF EXISTS)? (${NAME})`,
    ([ifExists, name]) =>
      changes(admin, state => {
        if (ifExists === undefined) checkRole(state, plain(name));
        return withoutRole(state, plain(name));
      }),
  ],
  [
    'ADMIN EXECUTE ON FRONTEND .*userToAuthenticationInfo.*',
    () => asks(onSystem('OPERATE'), loginScriptRows),
  ],
  [
    `GRANT (.+?) ON (.+) TO ${GRANTEE}(${OPTION})?`,
    ([privileges = '', object = '', role, user, option]) =>
      changes(admin, state => {
        const on = object.replaceAll('`', '');
        const grants = privileges
          .split(/\s*,\s*/)
          .map(one => `${one} ON ${on}${option === undefined ? '' : OPTION}`);
        const name = role === undefined ? keyOf(state, user) : plain(role);
        if (role === undefined) userOf(state, name);
        else checkRole(state, name);
        checkObject(state, on);
        if (role === undefined)
          return withUser(state, name, one => ({ grants: merged(one.grants, grants) }));
        return {
          ...state,
          roles: { ...state.roles, [name]: merged(state.roles[name] ?? [], grants) },
        };
      }),
  ],
  [
    `GRANT (${LIST}) TO ${GRANTEE}`,
    ([list, role, user]) =>
      changes(admin, (state, by) => {
        const roles = namesIn(list);
        checkMayGrant(roles, by.user);
        for (const one of roles) checkRole(state, one);
        if (role === undefined)
          return withUser(state, keyOf(state, user), one => ({ roles: union(one.roles, roles) }));
        if (roles.some(one => hasRoleInside(state, one, plain(role))))
          throw new SqlError(
            `role ${plain(role)} is already a predecessor role of ${roles.join()}`,
          );
        const all = union(state.roles_of_roles?.[plain(role)] ?? [], roles);
        return { ...state, roles_of_roles: { ...state.roles_of_roles, [plain(role)]: all } };
      }),
  ],
  [
    `SET DEFAULT ROLE (${LIST}) TO ${ACCOUNT}`,
    ([list = '', user]) =>
      changes(admin, state =>
        withUser(state, keyOf(state, user), ({ roles }) => {
          if (/^(ALL|NONE)$/i.test(list))
            return { default_roles: /^ALL$/i.test(list) ? roles : [] };

          const lacking = namesIn(list).find(one => !roles.includes(one));
          if (lacking !== undefined)
            throw analyzing(
              `Role ${lacking} is not granted to ${identityOf(state, keyOf(state, user))}`,
            );
          return { default_roles: namesIn(list) };
        }),
      ),
  ],
];
