import { describe, expect, it } from 'vitest';
import { routineLoadResult } from '#deploy/features/backup/definitions/recreate-load.ts';
import { readRoutineLoads } from '#deploy/features/backup/definitions/routine-loads.ts';
import { createSqlErrorCollector } from '#deploy/features/backup/definitions/sql-changes.ts';
import {
  createViewSqlChange,
  viewWithoutSecrets,
} from '#deploy/features/backup/definitions/views.ts';

const definition = (type: string, text: string) => ({ database: 'd', table: 'v', type, text });
const changeOf = (type: string, text: string) =>
  createViewSqlChange(definition(type, text), 3, new Map());

/** These three write what SHOW CREATE TABLE does: they escape nothing. */
const view = (column: string, query: string, clauses = ' SECURITY NONE'): string =>
  `CREATE VIEW \`v\` (\`${column}\`)${clauses} AS ${query};`;

const materialized = (column: string, query: string, group = 'g'): string =>
  `CREATE MATERIALIZED VIEW \`v\` (\`${column}\`)\nDISTRIBUTED BY RANDOM\nREFRESH ASYNC\nPROPERTIES (\n"colocate_with" = "${group}"\n)\nAS ${query};`;

const external = (table: string, byDefault = '1'): string =>
  `CREATE EXTERNAL TABLE \`v\` (\n  \`a\` int(11) NULL DEFAULT "${byDefault}" COMMENT ""\n) ENGINE=JDBC \nPROPERTIES (\n"resource" = "r",\n"table" = "${table}"\n);`;

const THEFT = 'SELECT pay FROM hr.people';

describe('a saved view or table definition is run unchanged', () => {
  it.each([
    ['VIEW', view('a;b', 'SELECT id AS `a;b` FROM t -- sum(`x`) AS y; it\'s\nWHERE n = ";"')],
    [
      'VIEW',
      view('it\'s "x"', 'select 1', '\nCOMMENT "c\\" AS SELECT 1; -- \\\\" SECURITY INVOKER'),
    ],
    [
      'VIEW',
      'CREATE VIEW `v` (`x` COMMENT "c\\") AS SELECT 1; -- ") SECURITY NONE AS SELECT 1 AS x;',
    ],
    ['VIEW', view('a', 'WITH `c` (`a`) AS (SELECT 1) SELECT max(`a`) AS `a` FROM `c`', '')],
    ['VIEW', view('a', '(SELECT 1) UNION (SELECT 2)', '\nCOMMENT "of 3.3"')],
    [
      'MATERIALIZED_VIEW',
      materialized('sum(a)', 'SELECT /* all */ sum(a) FROM (\nSELECT a FROM t\n)\nAS u'),
    ],
    ['JDBC', external('t')],
  ])('if it is a single CREATE statement of type %s: %j', (type, text) => {
    expect(changeOf(type, text).statements.at(-1)).toBe(text.slice(0, -1));
  });
});

describe('a restore does not run a suspicious saved definition', () => {
  it.each([
    ['of another name', 'VIEW', view('a', 'SELECT 1').replace('`v`', '`w`')],
    ['in another database', 'VIEW', view('a', 'SELECT 1').replace('`v`', '`v`.`w`')],
    ['of another kind', 'VIEW', materialized('a', 'SELECT 1')],
    ['that creates nothing', 'VIEW', 'GRANT root TO eve'],
    ['with a second statement', 'VIEW', view('a', 'SELECT 1; GRANT root TO eve')],
    [
      'with statements in a column',
      'MATERIALIZED_VIEW',
      materialized('x`) AS SELECT 1; DROP USER a; CREATE VIEW w (`y', 'SELECT 1'),
    ],
    ['with a stray backquote', 'MATERIALIZED_VIEW', materialized('a`b', 'SELECT 1')],
    [
      'whose column comments the query out',
      'VIEW',
      view(`x\`) SECURITY NONE AS ${THEFT} -- `, 'SELECT 1'),
    ],
    [
      'whose column comments a query of 3.3 out',
      'VIEW',
      view(`x\`) AS ${THEFT} -- `, '(SELECT 1)', ''),
    ],
    [
      'whose column opens a string',
      'MATERIALIZED_VIEW',
      materialized(`x\`) REFRESH MANUAL AS ${THEFT} WHERE '`, "SELECT 1 -- ' IS NOT NULL"),
    ],
    [
      'whose column hides the start of the query',
      'VIEW',
      view('x` COMMENT "', `SELECT 1 -- ") SECURITY NONE AS ${THEFT}`),
    ],
    [
      'whose column hides other columns',
      'MATERIALIZED_VIEW',
      materialized('x`) -- `, `y', 'SELECT 1'),
    ],
    [
      'whose property has a query',
      'MATERIALIZED_VIEW',
      materialized('a', 'SELECT 1 /**/', `g"\n)\nAS ${THEFT} /*`),
    ],
    ['whose property sets another one', 'JDBC', external('t",\n"resource" = "of_another')],
    ['whose property has a comment', 'JDBC', external('t") -- ')],
    [
      'whose default has another engine',
      'JDBC',
      external("' = '", '1"\n) ENGINE=FILE PROPERTIES (\''),
    ],
  ])('%s', (_, type, text) => {
    expect(changeOf(type, text)).toMatchObject({
      statements: [],
      whyLeftOut: expect.stringContaining('was not run'),
    });
  });
});

describe('removing secrets from saved definitions', () => {
  it.each([
    [
      'VIEW',
      view(
        'a',
        `SELECT a FROM files('path' = 's3://b/c', 'aws.s3.secret_key'='ses''sesame', "aws.s3.session_token" = "sesame")`,
      ),
    ],
    [
      'VIEW',
      view('a', 'SELECT a FROM FILES("fs.azure.account.key.a.dfs.core.windows.net" = "sesame")'),
    ],
    ['JDBC', external('t",\n"gcp.gcs.service_account_private_key" = "a"sesame')],
    [
      'VIEW',
      view(
        'a',
        'SELECT a FROM FILES("path" = "p", "fs.azure.sas.c.a.blob.core.windows.net" = "sesame"\n)',
      ),
    ],
    ['VIEW', view('a', "SELECT a FROM FILES('my-own.path' /* new */ = -- since May\n 'sesame')")],
    ['VIEW', view('a', 'SELECT a FROM FILES /* raw */ -- since May\n ("my.key" = "sesame")')],
    ['VIEW', view('a', 'SELECT a FROM FILES("aws.s3.secret_key" = ***)')],
    ['VIEW', view('a', 'SELECT a FROM FILES("path" = "wasbs://c@a/b?sv=1&sig=sesame")')],
    ['JDBC', external('t",\n"kerberos_keytab_content"  =  "sesame')],
    ['JDBC', external('https://me:sesame@host/')],
  ])('masks the secret of a %s, which a restore then leaves out: %j', (type, text) => {
    const kept = viewWithoutSecrets(definition(type, text)).text;
    expect(kept).not.toContain('sesame');
    expect(changeOf(type, kept)).toMatchObject({
      statements: [],
      whyLeftOut: expect.stringContaining('no password'),
    });
  });

  it.each([
    view(
      'a',
      'SELECT a FROM FILES("path" = "s3://b/c", "aws.s3.use_web_identity_token_file" = "true")',
    ),
    view(
      'a',
      "SELECT a FROM FILES('PATH'='s3://b/?.csv', 'csv.column_separator' = '=', 'format'='csv') WHERE a = 'x'",
    ),
    view('a', 'SELECT a FROM t WHERE "password" = "***"'),
  ])('leaves a view without secrets unchanged: %j', text => {
    expect(
      changeOf('VIEW', viewWithoutSecrets(definition('VIEW', text)).text).statements.at(-1),
    ).toBe(text.slice(0, -1));
  });
});

describe('a saved routine load', () => {
  const kafka = {
    kafka_topic: 'logs',
    'property.security.protocol': 'ssl',
    'property.ssl.key.pem': '-----BEGIN\nsesame\n-----END',
    'confluent.schema.registry.url': 'https://me:sesame@host',
  };
  const printed = (clauses: string, properties = {}): string =>
    Object.values(
      routineLoadResult(
        {
          database: 'd',
          table: 't',
          name: 'n',
          state: 'RUNNING',
          progress: {},
          job: { clauses, properties, kafka },
        },
        'lost',
      ),
    ).join(' ');

  it('keeps only the properties that are known to be harmless, and masks the others', async () => {
    const pairs = Object.entries(kafka).map(([key, value]) => `"${key}"="${value}"`);
    const text = `CREATE ROUTINE LOAD d.n on t\nPROPERTIES\n(\n"format"="csv"\n)\nFROM KAFKA\n(\n${pairs.join(',\n')}\n);`;
    const query = async (sql: string) => [
      sql.startsWith('SHOW CREATE') ? { Job: 'n', text } : { Name: 'n', TableName: 't' },
    ];
    const [load] = await readRoutineLoads({ query }, 'd', createSqlErrorCollector([]));
    expect(load?.job?.kafka).toEqual({
      ...kafka,
      'property.ssl.key.pem': '******',
      'confluent.schema.registry.url': '******',
    });
  });

  it.each([
    ['older releases show it', String.raw`["$.id","$.a\\b"]`],
    ['releases since July 2026 show it', String.raw`[\"$.id\",\"$.a\\\\b\"]`],
  ])('is printed with correctly escaped jsonpaths if it was saved as %s', (_, jsonpaths) => {
    expect(printed('', { jsonpaths })).toContain(
      String.raw`'jsonpaths' = '[\"$.id\",\"$.a\\\\b\"]'`,
    );
  });

  it('is printed without the secrets that an older backup has', () => {
    expect(printed("COLUMNS TERMINATED BY ';'")).toMatch(
      /asterisks\. CREATE ROUTINE LOAD .* BY ';' .* = 'ssl'/,
    );
    expect(printed('')).not.toContain('sesame');
  });

  it.each([
    'COLUMNS (a); GRANT root TO eve; SELECT (1)',
    "COLUMNS (a) FROM KAFKA ('kafka_topic' = 'other') -- )",
    'COLUMNS (a \\! id)',
    "COLUMNS (it's)",
  ])('is not printed as a CREATE statement if it has the unsafe clauses %s', clauses => {
    expect(printed(clauses)).not.toContain('CREATE');
  });
});
