import { hasNewErrorTexts } from '../releases.ts';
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
/** The stand-in tells users apart by their names alone. */
const ACCOUNT = `(${WORD})(?:@${TEXT})?`;
/** A role or a user, as two groups. */
const GRANTEE = `(?:ROLE (${WORD})|(?:USER )?${ACCOUNT})`;

const BUILT_IN = ['root', 'db_admin', 'cluster_admin', 'user_admin', 'security_admin', 'public'];
const OPTION = ' WITH GRANT OPTION';
const admin = onSystem('GRANT');

const namesIn = (list = ''): string[] => (list === '' ? [] : list.split(/\s*,\s*/).map(plain));
const union = (...lists: readonly (readonly string[])[]): string[] => [...new Set(lists.flat())];

const identityOf = ({ users }: ClusterState, name: string): string =>
  `'${name}'@'${users[name]?.host ?? '%'}'`;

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
  const user = /^USER '(\w+)'/.exec(on)?.[1];
  if (user !== undefined) userOf(state, user);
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
    withUser(state, plain(name), ({ properties }) => ({
      properties: { ...properties, ...propertiesIn(list) },
    })),
  );

const userExistsText = (account: string, release: string): string =>
  hasNewErrorTexts(release)
    ? `user ${account} already exists!`
    : `Operation CREATE USER failed for ${account} : user already exists`;

export const ACCOUNT_RULES: readonly CatalogRule[] = [
  [
    'SHOW ROLES',
    () =>
      asks(admin, ({ roles }) =>
        table(
          'Name Builtin Comment',
          union(BUILT_IN, Object.keys(roles)).map(name => [
            name,
            String(BUILT_IN.includes(name)),
            'NULL',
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
          Object.entries(state.users).map(([name, { password_hash }]) => [
            identityOf(state, name),
            password_hash === '' ? 'No' : 'Yes',
            'MYSQL_NATIVE_PASSWORD',
            'NULL',
          ]),
        ),
      ),
  ],
  [
    `SHOW GRANTS FOR ${GRANTEE}`,
    ([role, user]) =>
      asks(admin, state => {
        const name = plain(role ?? user);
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
    `CREATE USER( IF NOT EXISTS)? (${WORD})(?:@(${TEXT}))?(?: IDENTIFIED (?:BY (${TEXT})|WITH \`?mysql_native_password\`? AS '\\*([0-9a-f]{40})'))?(?: DEFAULT ROLE (${LIST}))?`,
    ([ifNew, word, host = '%', password, hash, list], release) =>
      changes(admin, state => {
        const name = plain(word);
        if (name in state.users && ifNew !== undefined) return state;
        if (name in state.users) throw analyzing(userExistsText(`'${name}'@'%'`, release));
        const password_hash = hash?.toLowerCase() ?? passwordHash(plain(password));
        const roles = namesIn(list);
        const user: User = {
          password_hash,
          host: plain(host),
          roles,
          default_roles: roles,
          grants: [],
        };
        return { ...state, users: { ...state.users, [name]: user } };
      }),
  ],
  [
    `DROP USER ${ACCOUNT}`,
    ([word]) =>
      changes(admin, state => {
        userOf(state, plain(word));
        const { [plain(word)]: _, ...users } = state.users;
        return { ...state, users };
      }),
  ],
  [
    `REVOKE (\\w+) ON (.+) FROM USER ${ACCOUNT}`,
    ([privilege, object = '', user]) =>
      changes(admin, state =>
        withUser(state, plain(user), ({ grants }) => ({
          grants: grants.filter(
            grant => grant.replace(OPTION, '') !== `${privilege} ON ${object.replaceAll('`', '')}`,
          ),
        })),
      ),
  ],
  [
    `CREATE ROLE(?: IF NOT EXISTS)? (${NAME})`,
    ([name]) =>
      changes(admin, state => ({ ...state, roles: { [plain(name)]: [], ...state.roles } })),
  ],
  [
    `GRANT (.+?) ON (.+) TO ${GRANTEE}(${OPTION})?`,
    ([privileges = '', object = '', role, user, option]) =>
      changes(admin, state => {
        const on = object.replaceAll('`', '');
        const grants = privileges
          .split(/\s*,\s*/)
          .map(one => `${one} ON ${on}${option === undefined ? '' : OPTION}`);
        const name = plain(role ?? user);
        if (role === undefined) userOf(state, name);
        else checkRole(state, name);
        checkObject(state, on);
        if (role === undefined)
          return withUser(state, name, one => ({ grants: union(one.grants, grants) }));
        return {
          ...state,
          roles: { ...state.roles, [name]: union(state.roles[name] ?? [], grants) },
        };
      }),
  ],
  [
    `GRANT (${LIST}) TO ${GRANTEE}`,
    ([list, role, user]) =>
      changes(admin, (state, by) => {
        const roles = namesIn(list);
        if (roles.some(one => one === 'root' || one === 'cluster_admin') && by.user !== 'root')
          throw new SqlError('Can not grant root or cluster_admin role except root user');
        for (const one of roles) checkRole(state, one);
        if (role === undefined)
          return withUser(state, plain(user), one => ({ roles: union(one.roles, roles) }));
        const all = union(state.roles_of_roles?.[plain(role)] ?? [], roles);
        return { ...state, roles_of_roles: { ...state.roles_of_roles, [plain(role)]: all } };
      }),
  ],
  [
    `SET DEFAULT ROLE (${LIST}) TO ${ACCOUNT}`,
    ([list = '', user]) =>
      changes(admin, state =>
        withUser(state, plain(user), ({ roles }) => ({
          default_roles: /^ALL$/i.test(list) ? roles : namesIn(list),
        })),
      ),
  ],
];
