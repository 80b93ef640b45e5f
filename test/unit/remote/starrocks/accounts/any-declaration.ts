/** The property that one deploy leads from any accounts to any others, and its judge, who knows only SHOW. */
import * as fc from 'fast-check';
import { expect } from 'vitest';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { deployAccounts } from './accounts-cluster.ts';

/** As SHOW GRANTS has them. */
const PRIVILEGES = [
  'SELECT ON ALL TABLES IN DATABASE sales',
  'INSERT ON ALL TABLES IN DATABASE sales',
  'SELECT ON ALL TABLES IN ALL DATABASES',
  'SELECT ON ALL VIEWS IN DATABASE sales',
  'CREATE TABLE ON DATABASE sales',
  'DROP ON ALL DATABASES',
  'OPERATE ON SYSTEM',
  "IMPERSONATE ON USER 'bystander'@'%'",
];
const ROLES = ['r1', 'r2', 'r3'];
const USERS = ['ann', 'bob', 'c.d-e'];

const privileges = fc
  .subarray(PRIVILEGES, { maxLength: 3 })
  .chain(lines =>
    fc.tuple(...lines.map(line => fc.constantFrom(line, line, `${line} WITH GRANT OPTION`))),
  );

const login = fc.constantFrom<object>(
  { password: 'A_PASSWORD' },
  { password: 'B_PASSWORD' },
  { ldap: true },
  { ldap: 'uid=x,dc=example' },
);

const limits = fc.record(
  {
    cpu_weight: fc.constant(1),
    mem_limit: fc.constantFrom('7%', '30%', '12.5%'),
    concurrency_limit: fc.constantFrom(5, 9),
    big_query_scan_rows_limit: fc.constant(1000),
    spill_mem_limit_threshold: fc.constantFrom('50%', '80%'),
  },
  { requiredKeys: ['cpu_weight', 'mem_limit'] },
);

const named = <T>(names: readonly string[], value: fc.Arbitrary<T>) =>
  fc.dictionary(fc.constantFrom(...names), value, { noNullPrototype: true });

/** A role may have those that come before it, so two declarations can nest the same roles in opposite ways. */
const declaration = fc.shuffledSubarray(ROLES).chain(roles =>
  fc.record({
    roles: fc.record(
      Object.fromEntries(
        roles.map((name, at) => [
          name,
          fc.tuple(fc.subarray(roles.slice(0, at)), privileges).map(lists => lists.flat()),
        ]),
      ),
    ),
    users: named(
      USERS,
      fc
        .tuple(
          login,
          fc.record({
            host: fc.constantFrom('%', '%', '10.%'),
            roles: fc.subarray([...roles, 'db_admin']),
            privileges,
          }),
        )
        .map(([how, rest]) => ({ ...how, ...rest })),
    ),
    resource_groups: named(
      ['g1', 'g2'],
      fc
        .tuple(
          limits,
          fc.record({ users: fc.subarray(USERS, { minLength: 1 }), roles: fc.subarray(roles) }),
        )
        .map(([properties, members]) => ({ ...properties, ...members })),
    ),
  }),
);

type Declaration = typeof declaration extends fc.Arbitrary<infer T> ? T : never;

/** Returns one line for each account, right, classifier and limit that the declaration asks for. */
const declaredFacts = ({ roles, users, resource_groups }: Declaration): string[] => [
  ...Object.entries(roles).flatMap(([name, entries]) => [
    name,
    ...entries.map(entry => `${name}: ${entry}`),
  ]),
  ...Object.entries(users).flatMap(([name, user]) => {
    const who = `'${name}'@'${user.host}'`;
    const how = 'ldap' in user ? `LDAP ${user.ldap === true ? 'NULL' : user.ldap}` : 'password';
    return [
      `${who} by ${how}`,
      ...[...user.roles, ...user.privileges].map(entry => `${who}: ${entry}`),
    ];
  }),
  ...Object.entries(resource_groups).flatMap(([name, { users, roles, ...properties }]) => [
    ...users.map(user => `${name}: user=${user}`),
    ...roles.map(role => `${name}: role=${role}`),
    ...Object.entries(properties).map(
      ([key, value]) => `${name}: ${key}=${Number.parseFloat(String(value))}`,
    ),
  ]),
];

async function rightsOf(sql: SqlConnection, who: string, grantee: string): Promise<string[]> {
  const rows = await sql.query(`SHOW GRANTS FOR ${grantee}`);
  return rows.flatMap(({ Grants: text = '' }) => {
    const [, list = '', object = '', option = ''] =
      /^GRANT (.+?)( ON .+)? TO (?:ROLE |USER )?\S+( WITH GRANT OPTION)?$/.exec(text) ?? [];
    return list.split(', ').map(entry => `${who}: ${entry.replaceAll("'", '')}${object}${option}`);
  });
}

const LIMITS = [
  'cpu_weight',
  'mem_limit',
  'concurrency_limit',
  'big_query_scan_rows_limit',
  'spill_mem_limit_threshold',
];

async function shownFacts(sql: SqlConnection): Promise<string[]> {
  const facts: string[] = [];
  for (const { Name: name = '', Builtin } of await sql.query('SHOW ROLES')) {
    if (Builtin === 'false' && name !== 'starrocks_ha_accounts')
      facts.push(name, ...(await rightsOf(sql, name, `ROLE ${name}`)));
  }

  for (const { UserIdentity: who = '', ...row } of await sql.query('SHOW ALL AUTHENTICATION')) {
    const password = row['Password'] === 'Yes' ? 'password' : 'nothing';
    const how = row['AuthPlugin']?.includes('LDAP') ? `LDAP ${row['UserForAuthPlugin']}` : password;
    facts.push(`${who} by ${how}`, ...(await rightsOf(sql, who, who)));
  }

  for (const { name, classifiers = '', ...row } of await sql.query(
    'SHOW VERBOSE RESOURCE GROUPS ALL',
  )) {
    const set = LIMITS.filter(key => !/^(null|0|100%)$/.test(row[key] ?? ''));
    facts.push(
      `${name}: ${/(user|role)=[^,)]+/.exec(classifiers)?.[0]}`,
      ...set.map(key => `${name}: ${key}=${Number(Number.parseFloat(row[key] ?? '').toFixed(4))}`),
    );
  }
  return facts;
}

const env = { A_PASSWORD: 'first secret', B_PASSWORD: 'second secret' };
const distinct = (facts: readonly string[]): string[] => [...new Set(facts)].sort();

/** Each declaration meets the cluster that the one before it has left, which also has accounts that none of them names. */
export async function checkAnyDeclarationIsReached(
  sql: SqlConnection,
  numRuns: number,
): Promise<void> {
  for (const statement of [
    'CREATE DATABASE IF NOT EXISTS sales',
    "CREATE USER bystander IDENTIFIED BY 'of somebody else'",
    'CREATE ROLE foreign_role',
    'GRANT SELECT ON ALL VIEWS IN DATABASE sales TO ROLE foreign_role',
    'GRANT foreign_role TO USER bystander',
  ])
    await sql.query(statement);
  const ofOthers = await shownFacts(sql);

  await fc.assert(
    fc.asyncProperty(declaration, declaration, async (from, to) => {
      for (const accounts of [from, to]) {
        expect((await deployAccounts(sql, accounts, { env })).postponed).toEqual([]);
        expect(distinct(await shownFacts(sql))).toEqual(
          distinct([...ofOthers, ...declaredFacts(accounts)]),
        );
        expect(await deployAccounts(sql, accounts, { env })).toMatchObject({
          titles: [],
          postponed: [],
        });
      }
    }),
    { numRuns },
  );
}
