import { analysisError, type Catalog, type User } from './catalog.ts';
import type { Rows, Statement } from './starrocks.ts';

const BUILT_IN_ROLES = [
  'root',
  'db_admin',
  'cluster_admin',
  'user_admin',
  'public',
  'security_admin',
];

/** The statements about users and their rights. No user has a password, so a restore can bring each back whole. */
export const ACCOUNT_STATEMENTS: readonly Statement[] = [
  [
    /^SHOW ROLES$/,
    () => BUILT_IN_ROLES.map(name => ({ Name: name, Builtin: 'true', Comment: 'built-in' })),
  ],
  [
    /^SHOW ALL AUTHENTICATION$/,
    ({ catalog }) =>
      [...catalog.users.keys()].map(name => ({
        UserIdentity: identity(name),
        Password: 'No',
        AuthPlugin: 'MYSQL_NATIVE_PASSWORD',
        UserForAuthPlugin: 'NULL',
      })),
  ],
  [
    /^SHOW GRANTS FOR ROLE public$/,
    () => [
      {
        UserIdentity: 'public',
        Catalog: 'default_catalog',
        Grants: "GRANT SELECT ON ALL TABLES IN DATABASE information_schema TO ROLE 'public'",
      },
    ],
  ],
  [/^SHOW GRANTS FOR '(\w+)'@'%'$/, ({ catalog }, name) => grantRows(catalog, name)],
  [
    /^EXECUTE AS '(\w+)'@'%' WITH NO REVERT$/,
    (starrocks, name) => {
      userOf(starrocks.catalog, name);
      starrocks.sessionUser = name;
    },
  ],
  [
    /^SELECT CONCAT\(CURRENT_USER\(\)\) AS who, CURRENT_ROLE\(\) AS roles$/,
    ({ catalog, sessionUser }) => [
      {
        who: identity(sessionUser),
        roles: userOf(catalog, sessionUser).defaultRoles.join(', ') || 'NONE',
      },
    ],
  ],
  [/^CREATE USER IF NOT EXISTS '(\w+)'@'%'$/, ({ catalog }, name) => void catalog.createUser(name)],
  [
    /^GRANT (\w+) TO USER '(\w+)'@'%'$/,
    ({ catalog }, role, name) => void userOf(catalog, name).roles.add(role),
  ],
  [
    /^GRANT SELECT ON TABLE (\w+)\.(\w+) TO USER '(\w+)'@'%'$/,
    ({ catalog }, database, table, name) =>
      void userOf(catalog, name).reads.add(catalog.table(database, table).id),
  ],
  [
    /^REVOKE SELECT ON TABLE (\w+)\.(\w+) FROM USER '(\w+)'@'%'$/,
    ({ catalog }, database, table, name) =>
      void userOf(catalog, name).reads.delete(catalog.table(database, table).id),
  ],
  [
    /^SET DEFAULT ROLE '(\w+)' TO '(\w+)'@'%'$/,
    ({ catalog }, role, name) => {
      userOf(catalog, name).defaultRoles = [role];
    },
  ],
];

const identity = (name: string): string => `'${name}'@'%'`;

function userOf({ users }: Catalog, name: string): User {
  const user = users.get(name);
  if (user === undefined) throw analysisError(`cannot find user ${identity(name)}!`);
  return user;
}

function grantRows(catalog: Catalog, name: string): Rows {
  const { roles, reads } = userOf(catalog, name);
  const who = identity(name);
  const tables = [...catalog.tablesByName()].filter(([, { id }]) => reads.has(id));
  return [
    ...[...roles].map(role => ({
      UserIdentity: who,
      Catalog: 'NULL',
      Grants: `GRANT '${role}' TO ${who}`,
    })),
    ...tables.map(([table]) => ({
      UserIdentity: who,
      Catalog: 'default_catalog',
      Grants: `GRANT SELECT ON TABLE ${table} TO USER ${who}`,
    })),
  ];
}
