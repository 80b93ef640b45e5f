import { beforeEach, describe, expect, it } from 'vitest';
import {
  parseRestoreScope,
  type RestorePlan,
} from '#deploy/features/backup/decide/restore-plan.ts';
import { readDefinitions } from '#deploy/features/backup/definitions/definitions.ts';
import {
  type DefinitionsTarget,
  describeRightsToRestore,
  restoreDefinitions,
  type SavedDefinitions,
} from '#deploy/features/backup/definitions/restore-definitions.ts';
import { namesakesOfBareNames } from '#deploy/features/backup/definitions/views.ts';
import { parseSavedDefinitions } from '#deploy/features/backup/stored/saved-definitions.ts';
import type { ItemResult } from '#deploy/report/item-result.ts';
import { CatalogSession } from './catalog-session.ts';

const TABLES = ['sales.orders', 'sales.items', 'hr.people'];

let catalog: CatalogSession;
beforeEach(() => {
  catalog = new CatalogSession().withTables(...TABLES);
  catalog.sql(
    "ALTER TABLE sales.orders SET ('colocate_with' = 'g1')",
    "ALTER TABLE sales.items SET ('replication_num' = '1')",
    'CREATE DATABASE IF NOT EXISTS reports',
    'CREATE MATERIALIZED VIEW sales.by_day REFRESH ASYNC AS SELECT * FROM sales.orders',
    'CREATE VIEW reports.top AS SELECT * FROM sales.by_day',
    'CREATE ROLE analyst',
    'CREATE USER ann',
    'GRANT analyst, db_admin TO ann',
    'SET DEFAULT ROLE analyst TO ann',
    "ALTER USER ann SET PROPERTIES ('max_user_connections' = '7')",
    "CREATE RESOURCE GROUP bi TO (role = 'analyst'), (db = 'sales') WITH ('cpu_weight' = '1', 'mem_limit' = '30%')",
    ...['MATERIALIZED VIEW sales.by_day', 'VIEW reports.top', 'ALL TABLES IN DATABASE hr'].map(
      on => `GRANT SELECT ON ${on} TO ROLE analyst`,
    ),
    'GRANT ALTER ON RESOURCE GROUP bi TO ROLE analyst',
    'GRANT INSERT, SELECT ON TABLE sales.orders TO USER ann WITH GRANT OPTION',
    "SET GLOBAL time_zone = 'Europe/Berlin'",
    'ALTER DATABASE sales SET DATA QUOTA 1536M',
    'ALTER DATABASE reports SET REPLICA QUOTA 5000',
    String.raw`ADD SQLBLACKLIST "select \\* from it's.+"`,
  );
});

const grantsOf = (whom: string) =>
  catalog
    .sql(`SHOW GRANTS FOR ${whom}`)
    .map(row => row['Grants'])
    .toSorted();

const everything = () => ({
  grants: [grantsOf('ann'), grantsOf('ROLE analyst')],
  login: catalog.sql(
    'EXECUTE AS ann WITH NO REVERT',
    'SELECT CURRENT_USER() AS who, CURRENT_ROLE() AS roles',
  ),
  shown: [
    ...['sales.orders', 'sales.items', 'sales.by_day', 'reports.top'].map(
      name => `SHOW CREATE TABLE ${name}`,
    ),
    "SHOW PROPERTY FOR 'ann'",
    'SHOW GLOBAL VARIABLES',
    'SHOW SQLBLACKLIST',
  ].map(statement => catalog.sql(statement)),
  quotas: Object.fromEntries(
    catalog
      .sql("SHOW PROC '/dbs'")
      .map(row => [row['DbName'], [row['Quota'], row['ReplicaQuota']]]),
  ),
  groups: catalog
    .sql('SHOW VERBOSE RESOURCE GROUPS ALL')
    .filter(row => !row['classifiers']?.includes('unknown'))
    .map(row => JSON.stringify({ ...row, id: '' }).replace(/id=\d+/, '')),
});

const sent = (begin: RegExp): string[] => catalog.sent.filter(sql => begin.test(sql));
const backUp = async (): Promise<string> => JSON.stringify(await readDefinitions(catalog));

/** All machines are new, and these tables have come back. */
function lose(tables = TABLES): void {
  catalog = new CatalogSession().withTables(...tables);
}

function targetOf(what: string, more: Partial<DefinitionsTarget> = {}): DefinitionsTarget {
  return {
    scope: parseRestoreScope(what),
    plans: [],
    failedDatabases: [],
    isResumedRestore: false,
    backendCount: 3,
    ...more,
  };
}

function restore(
  saved: string | SavedDefinitions,
  what = 'all',
  more: Partial<DefinitionsTarget> = {},
) {
  const parsed = typeof saved === 'string' ? parseSavedDefinitions(2, saved) : saved;
  return restoreDefinitions(catalog, parsed, targetOf(what, more), () => undefined);
}

const messagesOf = (results: readonly ItemResult[]): string[] => [
  ...new Set(results.flatMap(one => ('message' in one && one.message) || [])),
];

/** Returns the results that make a run exit with 2, each as its kind and its message. */
const openOf = (results: readonly ItemResult[]): string[] =>
  results.flatMap(one =>
    /verified|present/.test(one.kind) ? [] : `${one.kind}: ${messagesOf([one])}`,
  );

describe('a restored view whose query names a table without its database', () => {
  it.each([
    ['SELECT * FROM orders', true],
    ['SELECT * FROM hr.people p JOIN /* theirs */ `orders` o', true],
    ['SELECT * FROM hr.people, orders', true],
    ['SELECT * FROM people', false],
    ['SELECT orders FROM sales.orders', false],
  ])('is not called verified if another database has that name: %s', (query, isDoubtful) => {
    const tables = ['hr.orders', 'hr.people', 'sales.orders'].map(name => name.split('.'));
    const text = `CREATE VIEW \`busy\` (\`id\`) AS ${query};`;
    const view = { database: 'hr', table: 'busy', type: 'VIEW', text };

    expect(
      namesakesOfBareNames(
        view,
        tables.map(([database = '', table = '']) => ({ database, table })),
      ),
    ).toEqual(isDoubtful ? ['sales.orders'] : []);
  });

  it('ends as not compared, with the table that it may have read', async () => {
    catalog.withTables('hr.orders');
    catalog.sql('CREATE VIEW hr.busy AS SELECT * FROM hr.orders');
    const saved = (await backUp()).replace(/FROM `?hr`?\.`?orders`?/, 'FROM orders');
    lose([...TABLES, 'hr.orders']);

    expect(openOf(await restore(saved, 'hr'))).toContainEqual(
      expect.stringMatching(/^not-compared: The query of the view hr\.busy .* sales\.orders/),
    );
  });
});

describe('restoring definitions (users, grants, views, settings)', () => {
  it.each([
    ['all', () => lose()],
    [
      'sales',
      () =>
        void (
          catalog.sql('DROP DATABASE IF EXISTS `sales`') &&
          catalog.withTables('sales.orders', 'sales.items')
        ),
    ],
    ['reports', () => catalog.sql('DROP DATABASE IF EXISTS `reports`')],
    [
      'sales.orders',
      () =>
        void (
          catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE') &&
          catalog.withTables('sales.orders')
        ),
    ],
  ])('brings everything back as it was for the scope %s', async (what, loseIt) => {
    const [before, saved] = [everything(), await backUp()];
    loseIt();
    expect([openOf(await restore(saved, what)), everything()]).toEqual([[], before]);
  });

  it('changes nothing if all are already present', async () => {
    const results = await restore(await backUp());
    expect([new Set(results.map(({ kind }) => kind)), messagesOf(results)]).toEqual([
      new Set(['present']),
      [],
    ]);
    expect(sent(/^(ADD|ALTER|CREATE|GRANT|SET)/)).toEqual([]);
  });

  it('brings back only the grants on the chosen databases', async () => {
    const saved = await backUp();
    lose(['hr.people']);
    expect(
      openOf(await restore(saved, 'all', { scope: { kind: 'all', databases: ['hr'] } })),
    ).toEqual([]);
    expect(grantsOf('ROLE analyst')).toEqual([
      "GRANT ALTER ON RESOURCE GROUP bi TO ROLE 'analyst'",
      "GRANT SELECT ON ALL TABLES IN DATABASE hr TO ROLE 'analyst'",
    ]);
  });

  it('gives no grants on a database that is restored as a copy', async () => {
    const saved = await backUp();
    const tables = [{ nameInBackup: 'orders', restoredName: 'orders' }];
    const plan: RestorePlan = {
      sourceDatabase: 'sales',
      targetDatabase: 'copy',
      tables,
      isWholeDatabase: false,
      snapshot: '',
      timestamp: '',
      as_of: '',
    };
    lose(['copy.orders']);
    expect([
      openOf(await restore(saved, 'sales', { plans: [plan] })),
      sent(/^(GRANT|CREATE)/),
    ]).toEqual([[], []]);
    expect(catalog.sql('SHOW CREATE TABLE copy.orders')[0]?.['Create Table']).toContain(
      '"colocate_with" = "g1"',
    );
  });

  it.each(['all', 'sales'])(
    'for the scope %s creates no view in a database whose restore failed',
    async what => {
      const saved = await backUp();
      lose(['hr.people']);
      await restore(saved, what, { failedDatabases: ['sales'] });
      expect(sent(/^CREATE (MAT|DATABASE.*sales)/)).toEqual([]);
    },
  );

  it('sets quotas and the SQL blacklist last, since they may block other statements', async () => {
    const saved = await backUp();
    lose();
    await restore(saved);
    expect(sent(/^(?!SHOW )/).slice(-3)).toEqual([
      'ALTER DATABASE `sales` SET DATA QUOTA 1610612736B',
      'ALTER DATABASE `reports` SET REPLICA QUOTA 5000',
      String.raw`ADD SQLBLACKLIST 'select \\* from it\'s.+'`,
    ]);
  });

  it('works from a backup of release 0.4.0, which has no quotas or SQL blacklist', async () => {
    const saved = JSON.stringify({
      ...JSON.parse(await backUp()),
      quotas: undefined,
      blacklist: undefined,
    });
    lose();
    expect([openOf(await restore(saved)), sent(/^CREATE VIEW|QUOTA|^ADD/).length]).toEqual([[], 1]);
  });

  it('creates views under the global sql_mode', async () => {
    catalog.sql("SET GLOBAL sql_mode = 'PIPES_AS_CONCAT'");
    const saved = await backUp();
    lose();
    await restore(saved);
    const before = catalog.sent[catalog.sent.findIndex(sql => sql.startsWith('CREATE VIEW')) - 1];
    expect(before).toBe("SET sql_mode = 'PIPES_AS_CONCAT', time_zone = 'Europe/Berlin'");
  });
});

describe('a restore reports every privilege that it grants', () => {
  const SENTENCES = [
    'The restore created the role analyst.',
    "The restore created 'ann'@'%' with no password at all, so anybody can log in under that name.",
    'The restore gave the role analyst: ALTER ON RESOURCE GROUP bi; SELECT ON ALL TABLES IN DATABASE hr; SELECT ON MATERIALIZED VIEW sales.by_day; SELECT ON VIEW reports.top.',
    "The restore gave 'ann'@'%': INSERT, SELECT ON TABLE sales.orders WITH GRANT OPTION; analyst as default roles; the role analyst; the role db_admin.",
  ];

  it('in the result of each statement', async () => {
    const saved = await backUp();
    lose();
    const results = await restore(saved);
    expect(messagesOf(results)).toEqual(SENTENCES);
    const named = results
      .filter(one => one.kind === 'verified' && one.message !== undefined)
      .map(({ name }) => name);
    expect(named).toEqual([
      'the role analyst',
      "the user 'ann'@'%'",
      ...sent(/^(GRANT|SET DEFAULT)/),
    ]);
  });

  it('in a preview that changes nothing', async () => {
    const saved = parseSavedDefinitions(2, await backUp());
    lose([]);
    expect(await describeRightsToRestore(catalog, saved, targetOf('all'))).toEqual(
      SENTENCES.map(text => text.replace('created', 'would create').replace('gave', 'would give')),
    );
    expect(sent(/^(?!SHOW |SELECT )/)).toEqual([]);
  });

  it('also if an earlier, killed run granted it', async () => {
    expect(messagesOf(await restore(await backUp(), 'all', { isResumedRestore: true }))).toEqual(
      SENTENCES.map(text =>
        text.replace('The restore', 'An earlier run may have').replace('gave', 'given'),
      ),
    );
  });

  it('also if StarRocks does not show it afterwards', async () => {
    const saved = await backUp();
    lose();
    catalog.instead = sql =>
      sql === 'SHOW ROLES' && sent(/^GRANT/).length > 0 ? 'Not now' : undefined;
    expect(
      (await restore(saved)).find(({ name }) => name.startsWith('GRANT `db_admin`')),
    ).toMatchObject({
      kind: 'not-compared',
      message: expect.stringMatching(
        /^The restore gave 'ann'@'%': .* the role db_admin\. .*: Not now\.$/,
      ),
    });
  });

  it('also if a global variable grants it', async () => {
    catalog.sql('SET GLOBAL activate_all_roles_on_login = true');
    const saved = await backUp();
    lose();
    expect(messagesOf(await restore(saved))).toContain(
      'The restore gave every user: all their roles at each login.',
    );
  });

  it('in one shared sentence for 300 users with the same privileges', async () => {
    const users = Array.from({ length: 300 }, (_, at) => `u${at}`);
    catalog.sql(...users.flatMap(user => [`CREATE USER ${user}`, `GRANT analyst TO ${user}`]));
    const saved = await backUp();
    lose();
    const names = users.map(user => `'${user}'@'%'`).join(', ');
    const sentences = messagesOf(await restore(saved));
    expect([sentences.length, sentences.at(-1)]).toEqual([
      5,
      `The restore gave ${names}: the role analyst.`,
    ]);
  });
});

describe('a restore asks for manual follow-up on', () => {
  async function afterLoss(what = 'all', instead = catalog.instead): Promise<string[]> {
    const saved = await backUp();
    lose();
    catalog.instead = instead;
    return openOf(await restore(saved, what));
  }

  it('each statement that StarRocks refuses', async () => {
    const open = await afterLoss('all', sql => (sql.startsWith('GRANT') ? 'Not today' : undefined));
    expect(
      open.filter(text => /^left-out: StarRocks refused GRANT .*: Not today\.$/.test(text)),
    ).toHaveLength(8);
  });

  it('a statement that StarRocks accepts without effect', async () => {
    expect(await afterLoss('all', sql => (sql.startsWith('SET GLOBAL') ? [] : undefined))).toEqual([
      'differs: StarRocks took the global variable time_zone = Europe/Berlin, but does not show it.',
    ]);
  });

  it('a grant to a missing user, since restoring one database creates no users', async () => {
    expect(await afterLoss('sales')).toContain(
      "left-out: StarRocks refused GRANT INSERT ON TABLE `sales`.`orders` TO USER 'ann'@'%' WITH GRANT OPTION: cannot find user 'ann'@'%'!.",
    );
    expect(sent(/^CREATE (USER|ROLE|RESOURCE)/)).toEqual([]);
  });

  it('a user who had a password, and who needs a new one to log in', async () => {
    catalog.sql("CREATE USER bob IDENTIFIED BY 'hidden'");
    const rest =
      "created 'bob'@'%' with a password that nobody knows. They cannot log in before they get new passwords.";
    expect(await afterLoss()).toEqual([`differs: The restore ${rest}`]);
    expect(catalog.sql('SHOW ALL AUTHENTICATION').at(-1)).toMatchObject({
      UserIdentity: "'bob'@'%'",
      Password: 'Yes',
    });
    expect(openOf(await restore(await backUp(), 'all', { isResumedRestore: true }))).toEqual([
      `differs: An earlier run may have ${rest}`,
    ]);
  });

  it('default roles that the backup could not read, and activates none', async () => {
    catalog.instead = sql =>
      sql.startsWith('EXECUTE AS') ? 'Access denied; you need IMPERSONATE' : undefined;
    expect(await afterLoss()).toContainEqual(
      expect.stringMatching(/SET DEFAULT ROLE 'analyst', 'db_admin' TO 'ann'@'%';$/),
    );
    expect(sent(/^SET DEFAULT/)).toEqual([]);
  });

  it('definitions that StarRocks refused to show to the backup', async () => {
    catalog.instead = sql =>
      sql === 'SHOW ROLES' ? 'Access denied; you need the GRANT privilege' : undefined;
    const untold =
      'left-out: The backup has no users, roles and grants: Access denied; you need the GRANT privilege.';
    expect([await afterLoss(), sent(/^CREATE VIEW/).length]).toEqual([[untold], 1]);
  });

  it('a routine load, listing its offsets without starting it', async () => {
    const load = {
      Name: 'from_kafka',
      TableName: 'orders',
      State: 'PAUSED',
      Progress: '{"0":"499"}',
    };
    catalog.instead = sql => (sql === 'SHOW ROUTINE LOAD FROM `sales`' ? [load] : undefined);
    expect(await afterLoss()).toEqual([
      'left-out: The routine load sales.from_kafka did not come back; it was paused. The backup began at the offsets 500 (partitions 0), and its rows are newer, so an unknown number of messages will load twice. Create it again on orders, with your own statement. A job with kafka_partitions never reads other partitions: add any new ones.',
    ]);
    expect(sent(/^CREATE ROUTINE/)).toEqual([]);
  });
});

describe("a backup's list of missing definitions", () => {
  const gapsIf = async (instead: typeof catalog.instead): Promise<string[]> => {
    catalog.instead = instead;
    return (await readDefinitions(catalog)).untold.map(({ what }) => what);
  };

  it.each([
    ['EXECUTE AS', 'default roles'],
    ['SHOW GLOBAL VARIABLES', 'global variables'],
    ['SHOW SQLBLACKLIST', 'SQL blacklist'],
    ['SHOW DICTIONARY', 'list of dictionaries'],
  ])('gets an entry if StarRocks refuses %s', async (begin, what) => {
    expect(await gapsIf(sql => (sql.startsWith(begin) ? 'Access denied' : undefined))).toEqual([
      what,
    ]);
  });

  it('gets an entry if StarRocks refuses to show a routine load, unless it reads from Pulsar', async () => {
    const loads = ['KAFKA', 'PULSAR'].map(type => ({ Name: type, DataSourceType: type }));
    const instead = (sql: string) =>
      sql === 'SHOW ROUTINE LOAD FROM `hr`'
        ? loads
        : sql.startsWith('SHOW CREATE ROUTINE')
          ? 'No'
          : undefined;
    expect(await gapsIf(instead)).toEqual(['definition of the routine load hr.KAFKA']);
  });

  it('gets no entry for a statement that the StarRocks release does not support', async () => {
    const unknown =
      "Getting syntax error at line 1, column 5. Detail message: No viable statement for input 'SHOW BASELINE'.";
    expect(await gapsIf(sql => (sql === 'SHOW BASELINE' ? unknown : undefined))).toEqual([]);
  });

  it('has cluster-wide entries that the restore of a single database does not report', async () => {
    await gapsIf(sql => (/^(EXECUTE AS|SHOW PLUGINS)/.test(sql) ? 'Access denied' : undefined));
    expect(openOf(await restore(await backUp(), 'sales'))).toEqual([]);
  });
});

describe('an object of which a backup has only the name', () => {
  const rows = ['host', 'password'].map(Key => ({ Name: 'pg', Key, Value: 'sesame' }));

  it.each([
    [rows, []],
    [[], ['left-out: The backup has only the name of the resource pg. Create it again.']],
    [
      'Not now',
      [
        expect.stringContaining(
          'gave no list of resources, so the run may name some that exist: Not now.',
        ),
        expect.stringContaining('resource pg'),
      ],
    ],
  ])(
    'is reported once by a restore unless the cluster already has it: %j',
    async (answer, open) => {
      catalog.instead = sql => (sql === 'SHOW RESOURCES' ? rows : undefined);
      const saved = await backUp();
      catalog.instead = sql => (sql === 'SHOW RESOURCES' ? answer : undefined);
      expect([openOf(await restore(saved)), saved]).toEqual([
        open,
        expect.not.stringContaining('sesame'),
      ]);
    },
  );
});

describe('definitions.json', () => {
  it.each([
    ['is lost', () => null],
    ['is cut', (text: string) => text.slice(0, 100)],
    ['is no object', () => 'null'],
    ['lacks a key', (text: string) => text.replace('"habits"', '"other"')],
    ['has a text for a number', (text: string) => text.replace('"replicas":3', '"replicas":"3"')],
    ['has SQL in a quota', (text: string) => text.replace('"5000"', '"5000 -- "')],
    [
      'has a grant without a grantee',
      (text: string) => text.replace('"to":{"role":"analyst"}', '"to":{}'),
    ],
  ])('that %s is reported, and none of its statements are run', async (_, spoil) => {
    const saved = parseSavedDefinitions(2, spoil(await backUp()));
    lose();
    expect([openOf(await restore(saved)), sent(/^(?!SHOW )/)]).toEqual([
      [expect.stringContaining('left-out: The backup has no users, grants, views or settings')],
      [],
    ]);
  });

  it.each([
    ['"privilege":"INSERT"', '"privilege":"root TO ann -- "'],
    ['"privilege":"INSERT"', '"privilege":"ALL ON SYSTEM TO ANN"'],
    ['"kind":"VIEW"', '"kind":"ALL TABLES IN ALL DATABASES TO ROLE public -- "'],
    ['"name":"top"', '"name":"top","takes":"int), other(int"'],
    ['"name":"top"', '"name":"*"'],
  ])('tampered so that %s reads %s has that grant left out of the restore', async (from, to) => {
    const saved = (await backUp()).replace(from, to);
    lose();
    expect(openOf(await restore(saved))).toEqual([
      expect.stringMatching(/^left-out: .* could mean more/),
    ]);
    expect(sent(/^GRANT/)).toHaveLength(7);
  });

  it('does not store the secret key of a view on FILES()', async () => {
    catalog.sql(
      'CREATE VIEW hr.v AS SELECT id FROM hr.people, FILES("aws.s3.secret_key" = "sesame")',
    );
    expect(await backUp()).toMatch(/secret_key.{7}\*{6}(?!.*sesame)/);
  });

  it("from release 0.4.0 may hold a task's SQL, which a restore does not print", async () => {
    const what = `the task t (PERIODICAL START(2026-12-26T12:11:10) EVERY(1 DAYS): INSERT INTO a SELECT * FROM FILES("k" = "sesame"))`;
    const saved = JSON.stringify({ ...JSON.parse(await backUp()), notKept: [{ what }] });
    expect((await restore(saved)).filter(({ kind }) => kind !== 'present')).toEqual([
      {
        item: 'definition',
        kind: 'left-out',
        name: 'the task t (PERIODICAL START(2026-12-26T12:11:10) EVERY(1 DAYS))',
        message: expect.not.stringContaining('sesame'),
      },
    ]);
  });
});

describe('restoring definitions from an old backup that stores them as SQL text (format 1)', () => {
  const TEXT = `-- roles and users

CREATE ROLE IF NOT EXISTS \`analyst\`;

GRANT SELECT ON MATERIALIZED VIEW sales.by_day TO ROLE 'analyst';

CREATE USER IF NOT EXISTS 'root'@'%';
GRANT 'root' TO 'root'@'%';
SET DEFAULT ROLE ALL TO 'root'@'%';

-- Needs a new password:
CREATE USER IF NOT EXISTS 'ann'@'%' IDENTIFIED WITH mysql_native_password AS '*${'0'.repeat(40)}';
GRANT 'analyst' TO 'ann'@'%';
GRANT SELECT ON TABLE sales.gone TO USER 'ann'@'%';
SET DEFAULT ROLE ALL TO 'ann'@'%';

-- resource groups

CREATE RESOURCE GROUP IF NOT EXISTS \`bi\` TO (role='analyst', query_type in ('select', 'insert')), (db='sales') WITH ('cpu_weight' = '1', 'mem_limit' = '30%');

-- views of sales

CREATE DATABASE IF NOT EXISTS \`sales\`;

USE \`sales\`;

CREATE MATERIALIZED VIEW \`by_day\` (\`id\`)
DISTRIBUTED BY RANDOM
REFRESH ASYNC
PROPERTIES (
"replication_num" = "1"
)
AS SELECT * FROM orders;

-- routine loads of sales

CREATE ROUTINE LOAD sales.from_kafka on orders
PROPERTIES
(
"escape"="0"
)
FROM KAFKA
(
"kafka_topic"="orders"
);
`;

  beforeEach(() => lose());

  it('brings back everything except routine loads, and reports every new privilege', async () => {
    const saved = parseSavedDefinitions(1, TEXT);
    expect(await describeRightsToRestore(catalog, saved, targetOf('all'))).toContain(
      "The restore would give 'ann'@'%': SELECT ON TABLE sales.gone; analyst as default roles; the role analyst.",
    );
    const results = await restore(saved);
    expect([grantsOf('ROLE analyst'), sent(/^CREATE (RESOURCE|ROUTINE)/)]).toEqual([
      ["GRANT SELECT ON MATERIALIZED VIEW sales.by_day TO ROLE 'analyst'"],
      [
        "CREATE RESOURCE GROUP IF NOT EXISTS `bi` TO (`role` = 'analyst', `query_type` IN ('select', 'insert')), (`db` = 'sales') WITH ('cpu_weight' = '1', 'mem_limit' = '30%')",
      ],
    ]);
    expect(openOf(results)).toEqual([
      expect.stringMatching(/^differs: The restore created 'ann'@'%' .* new passwords\.$/),
      "left-out: StarRocks refused GRANT SELECT ON TABLE `sales`.`gone` TO USER 'ann'@'%': cannot find table gone in db sales.",
      expect.stringContaining('The routine load sales.from_kafka did not come back'),
      expect.stringContaining('all roles of a user are in force at each login'),
    ]);
    expect(messagesOf(results)).toEqual(
      expect.arrayContaining([
        'The restore created the role analyst.',
        "The restore gave 'ann'@'%': analyst as default roles; the role analyst.",
        expect.stringContaining('It knows no colocation'),
      ]),
    );
  });

  it.each([
    [
      'a column',
      '(`id`)',
      "(`x`) REFRESH MANUAL AS SELECT * FROM orders; GRANT 'root' TO 'ann'@'%'; CREATE VIEW v (`y`)",
    ],
    [
      'a column with line breaks',
      '(`id`)',
      "(`x`) REFRESH MANUAL AS SELECT * FROM orders;\n\nGRANT 'root' TO 'ann'@'%';\n\nCREATE VIEW v (`y`)",
    ],
    [
      'a table in a grant',
      'sales.gone',
      "sales.orders TO USER 'ann'@'%'; GRANT 'root' TO 'ann'@'%'; GRANT DROP ON TABLE sales.orders",
    ],
  ])('runs no SQL that was injected through the name of %s', async (_, name, forged) => {
    const results = await restore(parseSavedDefinitions(1, TEXT.replace(name, forged)));
    expect([grantsOf('ann'), sent(/MANUAL|^CREATE VIEW/)]).toEqual([
      ["GRANT 'analyst' TO 'ann'@'%'"],
      [],
    ]);
    expect(openOf(results)).toContainEqual(
      expect.stringMatching(/not run|refused GRANT SELECT ON TABLE `sales`.`orders TO/),
    );
  });

  it('reports the statements that a stray quote has swallowed', async () => {
    const more =
      '\n-- views of hr\n\nCREATE DATABASE IF NOT EXISTS `hr`;\n\nUSE `hr`;\n\nCREATE VIEW `v` (`a`) AS SELECT 1;\n';
    const results = await restore(
      parseSavedDefinitions(1, TEXT.replace('"orders"', '"ord"ers"') + more),
    );
    expect(openOf(results)).toContainEqual(
      expect.stringContaining('the text at "CREATE VIEW `v`"'),
    );
  });

  it.each([
    ['hr', []],
    ['sales.orders', ['the routine']],
    ['sales', ['GRANT SELECT', 'GRANT SELECT', 'the materialized', 'the routine']],
  ])('reports the definitions that a restore of only %s leaves out', async (what, begins) => {
    const open = openOf(await restore(parseSavedDefinitions(1, TEXT), what));
    expect(open.map(text => /did not come back with \S+: (\w+ \w+)/.exec(text)?.[1])).toEqual(
      begins,
    );
    expect(sent(/^(?!SHOW )/)).toEqual([]);
  });
});
