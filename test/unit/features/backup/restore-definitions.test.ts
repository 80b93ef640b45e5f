import { beforeEach, describe, expect, it } from 'vitest';
import {
  bucketFor,
  clusterWithBucket,
  desired,
  fe,
  manifests,
  restored,
  run,
  starrocks,
} from './cluster-with-bucket.ts';
import { PlayedCatalog } from './played-catalog.ts';

clusterWithBucket();
let catalog: PlayedCatalog;
beforeEach(() => {
  catalog = new PlayedCatalog();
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
  );
});

const everything = () => ({
  grants: [catalog.grantsOf('ann'), catalog.grantsOf('ROLE analyst')],
  login: catalog.sql('EXECUTE AS ann WITH NO REVERT', 'SELECT CURRENT_USER() AS who, CURRENT_ROLE() AS roles'),
  shown: [
    ...['sales.orders', 'sales.items', 'sales.by_day', 'reports.top'].map(name => `SHOW CREATE TABLE ${name}`),
    "SHOW PROPERTY FOR 'ann'",
    'SHOW GLOBAL VARIABLES',
  ].map(statement => catalog.sql(statement)),
  groups: catalog.sql('SHOW VERBOSE RESOURCE GROUPS ALL').filter(row => !row['classifiers']?.includes('unknown')),
});

const sent = (begin: RegExp): string[] => fe.statements.filter(sql => begin.test(sql));

describe('what belongs to the data comes back', () => {
  it.each([
    ['all', () => catalog.lose()],
    ['sales', () => catalog.sql('DROP DATABASE IF EXISTS `sales`')],
    ['reports', () => catalog.sql('DROP DATABASE IF EXISTS `reports`')],
    ['sales.orders', () => catalog.sql('DROP TABLE IF EXISTS `sales`.`orders` FORCE')],
  ])('with %s', async (what, lose) => {
    const before = everything();
    await run();
    lose();
    const report = await restored({ what });
    expect([report.outcome, report.problems, everything()]).toEqual(['changed', [], before]);
  });

  it('only with the chosen databases', async () => {
    await run();
    catalog.lose();
    const report = await restored({ what: 'all' }, { databases: ['hr'] });
    expect([report.outcome, Object.keys(starrocks.databases)]).toEqual(['changed', ['hr']]);
    expect(catalog.grantsOf('ROLE analyst')).toEqual([
      "GRANT ALTER ON RESOURCE GROUP bi TO ROLE 'analyst'",
      "GRANT SELECT ON ALL TABLES IN DATABASE hr TO ROLE 'analyst'",
    ]);
  });

  it('but nobody gets a right on a copy', async () => {
    await run();
    expect([(await restored({ what: 'sales' })).outcome, sent(/^(GRANT|CREATE MAT)/)]).toEqual(['changed', []]);
    expect(catalog.propertiesOf('sales_restored.orders')).toEqual({ colocate_with: 'g1', replication_num: '3' });
  });

  it('and no view takes the place of a database that did not', async () => {
    await run();
    catalog.lose();
    starrocks.refuse = sql => (sql.startsWith('RESTORE SNAPSHOT `sales`') ? 'The disks are full' : undefined);
    expect([(await restored({ what: 'all' })).outcome, sent(/^CREATE MAT/)]).toEqual(['failed', []]);
  });
});

describe('a restore ends as `differs`, and names', () => {
  async function afterLoss(what = 'all'): Promise<readonly string[]> {
    catalog.lose();
    const { outcome, dangers } = await restored({ what });
    expect(outcome).toBe('differs');
    return dangers.filter(text => !/^The restore (gave|created)(?!.*new passwords)/.test(text));
  }

  it('each statement that StarRocks refuses', async () => {
    await run();
    starrocks.refuse = sql => (sql.startsWith('GRANT') ? 'Not today' : undefined);
    expect((await afterLoss()).filter(text => /^StarRocks refused GRANT .*: Not today\.$/.test(text))).toHaveLength(8);
  });

  it('a statement that has no effect', async () => {
    await run();
    const behind = fe.answer;
    fe.answer = sql => (sql.startsWith('SET GLOBAL') ? 'ok' : behind(sql));
    expect(await afterLoss()).toEqual([
      'StarRocks took the global variable time_zone = Europe/Berlin, but does not show it.',
    ]);
  });

  it('the grants of a user who is gone, and makes no user for a database', async () => {
    await run();
    expect(await afterLoss('sales')).toContain(
      "StarRocks refused GRANT INSERT ON TABLE `sales`.`orders` TO USER 'ann'@'%' WITH GRANT OPTION: cannot find user 'ann'@'%'!.",
    );
    expect(sent(/^CREATE (USER|ROLE|RESOURCE)/)).toEqual([]);
  });

  it('users who need a password, and lets nobody log in without one', async () => {
    catalog.sql("CREATE USER bob IDENTIFIED BY 'hidden'");
    await run();
    expect(await afterLoss()).toEqual([
      "The restore created 'bob'@'%' with a password that nobody knows. They cannot log in before they get new passwords.",
    ]);
    expect(catalog.sql('SHOW ALL AUTHENTICATION').at(-1)).toMatchObject({ UserIdentity: "'bob'@'%'", Password: 'Yes' });
    expect((await restored({ what: 'all' })).dangers).toContainEqual(
      expect.stringMatching(/may have created 'bob'@'%' .* new passwords/),
    );
  });

  it('users whose default roles nobody could read, and puts none in force', async () => {
    starrocks.refuse = sql => (sql.startsWith('EXECUTE AS') ? 'Access denied; you need IMPERSONATE' : undefined);
    await run();
    expect(await afterLoss()).toEqual([expect.stringMatching(/SET DEFAULT ROLE 'analyst', 'db_admin' TO 'ann'@'%';$/)]);
    expect(sent(/^SET DEFAULT/)).toEqual([]);
  });

  it('what StarRocks did not tell the backup, which says so too', async () => {
    starrocks.refuse = sql => (sql === 'SHOW ROLES' ? 'Access denied; you need the GRANT privilege' : undefined);
    const untold = 'The backup has no users, roles and grants: Access denied; you need the GRANT privilege.';
    expect(await run()).toMatchObject({ outcome: 'differs', dangers: [untold] });
    expect([await afterLoss(), sent(/^CREATE VIEW/).length]).toEqual([[untold], 1]);
  });

  it('definitions that the bucket has lost, and brings the data back', async () => {
    await run();
    await bucketFor(desired.cluster).remove(`${(await manifests())[0]?.name}/definitions.json`);
    expect(await afterLoss()).toContainEqual(
      expect.stringContaining('The backup has no users, grants, views or settings'),
    );
    expect(starrocks.databases).toEqual(starrocks.kept);
  });

  it('a routine load with its offsets, and starts none', async () => {
    const behind = fe.answer;
    const load = { Name: 'from_kafka', TableName: 'orders', State: 'PAUSED', Progress: '{"0":"499"}' };
    fe.answer = sql => (sql === 'SHOW ROUTINE LOAD FROM `sales`' ? [load] : behind(sql));
    await run();
    expect(await afterLoss()).toEqual([
      'The routine load sales.from_kafka did not come back; it was paused. It wrote into orders, and stood at {"0":"499"}.',
      expect.stringMatching(
        /^The offsets of the routine loads of sales are as of .* UTC, and its rows as of .* UTC\.$/,
      ),
    ]);
    expect(sent(/^CREATE ROUTINE/)).toEqual([]);
  });
});

describe('expiry', () => {
  it.each([
    ['dynamic_partition.enable', 'true', 'false'],
    ['partition_live_number', '3', '-1'],
    ['partition_ttl', '2 DAY', '0 DAY'],
    ['partition_retention_condition', 'd >= current_date()', ''],
  ])('by %s is held, and the printed statement starts it', async (key, value, held) => {
    catalog.sql(`ALTER TABLE hr.people SET ('${key}' = '${value}')`);
    await run();
    catalog.lose();
    const { outcome, dangers } = await restored({ what: 'all' });
    const hints = dangers.filter(text => !text.startsWith('The restore '));
    expect([outcome, hints.length, catalog.propertiesOf('hr.people')[key]]).toEqual(['changed', 1, held]);
    catalog.sql(hints.join().replace(/.* again: /, ''));
    expect(catalog.propertiesOf('hr.people')[key]).toBe(value);
  });

  it('that StarRocks does not switch off is named', async () => {
    catalog.sql("ALTER TABLE hr.people SET ('partition_ttl' = '2 DAY')");
    await run();
    starrocks.refuse = sql => (sql.includes('partition_ttl') ? 'Unknown table property' : undefined);
    const { outcome, dangers } = await restored({ what: 'hr' });
    expect([outcome, dangers]).toEqual(['differs', [expect.stringContaining('so it may soon delete old partitions')]]);
  });
});

describe('a backup of format 1', () => {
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

-- views of sales

CREATE DATABASE IF NOT EXISTS \`sales\`;

USE \`sales\`;

CREATE MATERIALIZED VIEW \`by_day\`
REFRESH ASYNC AS SELECT * FROM orders;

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

  beforeEach(async () => {
    await run();
    const bucket = bucketFor(desired.cluster);
    const [{ name = '', cluster, release, repository, databases = {} } = {}] = await manifests();
    const copies = Object.entries(databases).map(([database, { files: _, ...copy }]) => [database, copy]);
    const manifest = {
      format: 1,
      name,
      cluster,
      release,
      repository,
      missing: [],
      databases: Object.fromEntries(copies),
    };
    await bucket.write(`${name}/manifest.json`, JSON.stringify(manifest));
    await bucket.write(`${name}/definitions.sql`, TEXT);
    for (const object of ['manifest.copy.json', 'definitions.json']) await bucket.remove(`${name}/${object}`);
    catalog.lose();
  });

  it('has its statements sent, except those of routine loads', async () => {
    const { outcome, dangers } = await restored({ what: 'all' });
    expect([outcome, starrocks.databases, sent(/^CREATE ROUTINE/)]).toEqual(['differs', starrocks.kept, []]);
    expect(catalog.grantsOf('ROLE analyst')).toEqual([
      "GRANT SELECT ON MATERIALIZED VIEW sales.by_day TO ROLE 'analyst'",
    ]);
    expect(dangers).toEqual([
      "The restore created 'ann'@'%' with a password that nobody knows. They cannot log in before they get new passwords.",
      "StarRocks refused GRANT SELECT ON TABLE `sales`.`gone` TO USER 'ann'@'%': cannot find table gone in db sales.",
      expect.stringContaining('The routine load sales.from_kafka did not come back'),
      expect.stringContaining('all roles of a user are in force at each login'),
      'The restore created the role analyst.',
      'The restore gave the role analyst: SELECT ON MATERIALIZED VIEW sales.by_day.',
      "The restore gave 'ann'@'%': analyst as default roles; the role analyst.",
      expect.stringContaining('It knows no colocation'),
    ]);
  });

  it.each([
    ['hr', []],
    ['sales.orders', ['the routine']],
    ['sales', ['GRANT SELECT', 'GRANT SELECT', 'the materialized', 'the routine']],
  ])('names what does not come back with %s', async (what, begins) => {
    const { outcome, dangers } = await restored({ what });
    expect(dangers.flatMap(text => /did not come back with \S+: (\w+ \w+)/.exec(text)?.[1] ?? [])).toEqual(begins);
    expect(outcome).toBe(begins.length === 0 ? 'changed' : 'differs');
  });
});
