import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseRights } from '#compiler/accounts/parse-rights.ts';
import { declaredRightLines } from '#compiler/accounts/privileges.ts';
import { compile } from '#compiler/compile.ts';
import { grantStatement } from '#deploy/remote/starrocks/accounts/grants.ts';
import { isSingleStatement } from '#deploy/remote/starrocks/session/split-statements.ts';

const HEAD = `cluster: shop
starrocks: { version: 4.1.10, user: deployer }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`;

const compiled = (lines: string) =>
  compile({ file: 'cluster.yaml', text: `${HEAD}${lines}\n`, previous: null });

const errorsOf = (accounts: string) =>
  compiled(`accounts:\n  ${accounts}`).diagnostics.filter(({ severity }) => severity === 'error');

describe('a privilege', () => {
  it.each([
    ['select , Insert on sales.orders', 'SELECT, INSERT ON TABLE sales.orders'],
    [
      'SELECT ON TABLE `sales`."order items", sales.明细',
      'SELECT ON TABLE sales.`order items`|SELECT ON TABLE sales.明细',
    ],
    [
      'ALL PRIVILEGES ON VIEW a.b with grant option',
      'SELECT, ALTER, DROP ON VIEW a.b WITH GRANT OPTION',
    ],
    ['SELECT ON TABLE default_catalog.sales.orders', 'SELECT ON TABLE sales.orders'],
    ['ALTER ON RESOURCE GROUP bi', 'ALTER ON RESOURCE GROUP bi'],
    ['CREATE MATERIALIZED VIEW ON DATABASE `all`', 'CREATE MATERIALIZED VIEW ON DATABASE `all`'],
    [
      'REFRESH ON ALL MATERIALIZED VIEWS IN ALL DATABASES',
      'REFRESH ON ALL MATERIALIZED VIEWS IN ALL DATABASES',
    ],
    [
      "IMPERSONATE ON USER ann, 'bob'@'10.%'",
      "IMPERSONATE ON USER 'ann'@'%'|IMPERSONATE ON USER 'bob'@'10.%'",
    ],
    [
      'USAGE ON FUNCTION a.F(string, array<int>, varchar(9))',
      'USAGE ON FUNCTION a.f(VARCHAR,ARRAY<INT>,VARCHAR)',
    ],
  ])('%s has one spelling, which reads the same again', (written, expected) => {
    const lines = declaredRightLines(parseRights(written, '4.1.10').rights ?? []);
    expect(lines.join('|')).toBe(expected);
    expect(lines.flatMap(line => declaredRightLines(parseRights(line).rights ?? []))).toEqual(
      lines,
    );
  });

  it.each([
    ['SELCT ON TABLE sales.orders', '`SELECT ON TABLE sales.orders`'],
    ['SELECT ON DATABASE sales', '`SELECT ON ALL TABLES IN DATABASE sales`'],
    ['SELECT ON ALL TABLE IN DATABASE sales', '`ALL TABLES`'],
    ['SELECT ON TABLES IN DATABASE sales', '`ALL TABLES`'],
    ['SELECT ON ALL TABLES', 'IN ALL DATABASES'],
    ['SELECT ON sales.*', 'ALL TABLES IN DATABASE'],
    ['SELECT ON TABLE sales.`*`', 'ALL TABLES IN DATABASE'],
    ['SELECT ON TABLE orders', '`TABLE sales.orders`'],
    ['SELECT ON TABLE my-sales.orders', 'backquotes'],
    ['SELECT ON TABLE hive.sales.orders', 'external catalogs'],
    ['GRANT SELECT ON TABLE a.b', 'For example'],
    ['SELECT ON TABLE a.b TO USER ann', 'Delete `TO`'],
    ['SELECT ON TABLE a.b; DROP DATABASE a', 'one privilege'],
    ['NODE ON SYSTEM', '`cluster_admin`'],
    ['ALL ON SYSTEM', '`db_admin`'],
    ['EXPORT ON VIEW a.b', 'upgrade'],
  ])('%s is refused at its place, with %s', (written, hint) => {
    expect(errorsOf(`roles:\n    analyst:\n      - ${JSON.stringify(written)}`)).toMatchObject([
      { code: 'E_PRIVILEGE', column: 9, hint: expect.stringContaining(hint) },
    ]);
  });

  it('`ALL` means the privileges of the declared release', () => {
    const countIn = (release: string) => parseRights('ALL ON TABLE a.b', release).rights?.length;
    expect([countIn('3.5.5'), countIn('3.5.6')]).toEqual([7, 8]);
  });

  it('is refused, or becomes one statement with the grantee that cluster.yaml names', async () => {
    const piece = fc.constantFrom(
      ...[
        '`',
        "'",
        '"',
        ';',
        '\\',
        '--',
        '/*',
        '(',
        ')',
        ',',
        '.',
        '@',
        '*',
        ' ',
        'a',
        'INT',
        ' TO ROLE b',
        '\n',
      ],
    );
    const text = fc.array(piece, { maxLength: 4 }).map(pieces => pieces.join(''));
    const forms = [
      'SELECT ON TABLE a.`x#`',
      "SELECT ON TABLE 'a#'.b",
      'USAGE ON FUNCTION a.f(INT#)',
      "IMPERSONATE ON USER 'a#'",
      'USAGE ON RESOURCE "a#"',
    ];

    await fc.assert(
      fc.property(fc.constantFrom(...forms), text, (form, inserted) => {
        for (const right of parseRights(form.replace('#', () => inserted)).rights ?? []) {
          const statement = grantStatement({ ...right, to: { role: 'analyst' } });
          expect(isSingleStatement(statement)).toBe(true);
          expect(statement.replace(/`[^`]+`|'[\w.%-]+'/g, 'x')).toMatch(
            /^GRANT \w+ ON \w+ x([.@]x)?(\([\w,]+\))? TO ROLE x$/,
          );
        }
      }),
      { numRuns: 2000 },
    );
  });
});

it.each([
  ['users: { root: { ldap: true } }', 'E_VALUE', 'cannot name `root`'],
  ['users: { starrocks_ha_metrics: { ldap: true } }', 'E_VALUE', 'belongs to the deploy'],
  ['users: { deployer: { ldap: true } }', 'E_VALUE', 'cannot name `deployer`'],
  ['users: { "a\'; DROP USER b": { ldap: true } }', 'E_FORMAT', 'no user of this name'],
  ['users: { ann: { roles: [] } }', 'E_MISSING_KEY', 'no way to log in'],
  ['users: { ann: { password: ANN_PASSWORD, ldap: true } }', 'E_VALUE', '`password` too'],
  ['users: { ann: { password: STARROCKS_PASSWORD } }', 'E_VALUE', 'password of deploys'],
  ['users: { ann: { password: "op://prod/ann/password" } }', 'E_PASSWORD', 'PASSWORD_COMMAND'],
  ['users: { ann: { ldap: true, host: 10.0.0.0/8 } }', 'E_FORMAT', '10.0.5.%'],
  ['users: { ann: { ldap: true, role: [] } }', 'E_UNKNOWN_KEY', '`roles`'],
  ['users: { ann: { ldap: true, roles: [db_admn] } }', 'E_VALUE', '`db_admin`'],
  ['roles: { public: [] }', 'E_VALUE', 'belongs to StarRocks'],
  ['roles: { starrocks_ha: [] }', 'E_VALUE', 'belongs to the deploy'],
  ['roles: { a: [b], b: [a] }', 'E_VALUE', 'a → b → a'],
  ['roles: { a: [SELECT, INSERT ON TABLE a.b] }', 'E_VALUE', 'a comma ends an entry'],
  [
    'resource_groups: { bi: { cpu_weight: 1, mem_limit: 30% } }',
    'E_MISSING_KEY',
    'No query would run',
  ],
  [
    'resource_groups: { bi: { roles: [db_admin], cpu_weight: 1, mem_limit: 30% } }',
    'E_VALUE',
    'built-in role',
  ],
  ['resource_groups: { bi: { users: [a], mem_limit: 30% } }', 'E_VALUE', 'exactly one'],
  [
    'resource_groups: { bi: { users: [a], cpu_weight: 1, mem_limit: 8G } }',
    'E_FORMAT',
    'percentage',
  ],
])('%s is refused with %s', (accounts, code, phrase) => {
  const errors = errorsOf(accounts);
  expect(errors.map(error => error.code)).toEqual([code]);
  expect(`${errors[0]?.message} ${errors[0]?.hint}`).toContain(phrase);
});

it.each([
  ['roles:\n    a: SELECT, INSERT ON TABLE a.b', 'roles: { a: ["SELECT, INSERT ON TABLE a.b"] }'],
  ['users: { ann: { password: $ANN_PASSWORD } }', 'users: { ann: { password: ANN_PASSWORD } }'],
])('%s is read as %s', (written, clean) => {
  const accountsOf = (lines: string) => compiled(`accounts:\n  ${lines}`).clusterJson?.accounts;
  expect(errorsOf(written)).toEqual([]);
  expect(accountsOf(written)).toEqual(accountsOf(clean));
});

it.each([
  ['3.3.3', '3.3.4', 'users: { ann: { ldap: true } }'],
  [
    '4.0.18',
    '4.1.1',
    'resource_groups: { bi: { users: [a], cpu_weight_percent: 5, mem_limit: 30% } }',
  ],
])('StarRocks %s is too old, and %s is not, for %s', (older, newer, accounts) => {
  const refusalsIn = (release: string) => {
    const text = `${HEAD.replace('4.1.10', release)}accounts:\n  ${accounts}\n`;
    const { diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
    return diagnostics.filter(({ code }) => code === 'E_VALUE').map(({ message }) => message);
  };
  expect(refusalsIn(older)).toEqual([expect.stringContaining('needs StarRocks')]);
  expect(refusalsIn(newer)).toEqual([]);
});

it.each(['hunter2$x', '20240101'])('the password %s is refused, and not repeated', password => {
  const errors = errorsOf(`users: { ann: { password: ${password} } }`);
  expect(errors.map(({ code }) => code)).toEqual(['E_PASSWORD']);
  expect(JSON.stringify(errors)).not.toContain(password);
});

it('accounts change no file of a machine, and an empty key changes no file at all', () => {
  const without = compiled('').files;
  expect(compiled('accounts:\n  users:').files).toEqual(without);

  const users = Array.from(
    { length: 1100 },
    (_, at) => `    u${at}: { password: U${at}_PASSWORD }`,
  );
  const { files } = compiled(`accounts:\n  users:\n${users.join('\n')}`);
  const changed = [...(files ?? [])].filter(
    ([path, { text }]) => without?.get(path)?.text !== text,
  );
  expect(changed.map(([path]) => path)).toEqual(['cluster.json', 'README.md']);
});
