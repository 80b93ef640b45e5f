import type { Cluster } from './cluster.ts';

interface Table {
  readonly name: string;
  /** Between the name and DISTRIBUTED BY. */
  readonly shape: string;
  /** The values of row number `g`; null for a table without rows. */
  readonly row: string | null;
  readonly properties?: Readonly<Record<string, string>>;
  /** The columns that get these values, if not all. */
  readonly into?: string;
}

const MONTHS =
  "PARTITION p1 VALUES LESS THAN ('2026-02-01'), PARTITION p2 VALUES LESS THAN ('2026-03-01')";
const BY_DAY = "(id INT, d DATE NOT NULL) DUPLICATE KEY(id) PARTITION BY date_trunc('day', d)";

/** Each kind of key, of partitions and of expiry. The stand-in keeps only their `id`. */
const TABLES: readonly Table[] = [
  {
    name: 'sales.orders',
    shape: `(id INT NOT NULL, d DATE NOT NULL, amount DECIMAL(18,2)) DUPLICATE KEY(id) PARTITION BY RANGE(d) (${MONTHS})`,
    row: "g, date_add('2026-01-20', g), g * 1.25",
    properties: { colocate_with: 'g1' },
  },
  {
    name: 'sales.customers',
    shape:
      '(id INT NOT NULL, name VARCHAR(50), info JSON, tags ARRAY<VARCHAR(10)>) PRIMARY KEY(id)',
    row: `g, concat('客户', g), parse_json(concat('{"a":', g, '}')), ['x', cast(g AS VARCHAR)]`,
    properties: { colocate_with: 'g1' },
  },
  {
    name: 'sales.visits',
    shape: '(id INT, n BIGINT SUM, u BITMAP BITMAP_UNION) AGGREGATE KEY(id)',
    row: 'g % 5, g, to_bitmap(g)',
  },
  { name: 'sales.`order`', shape: '(id INT, `select` VARCHAR(20)) UNIQUE KEY(id)', row: "g, 'a'" },
  {
    name: 'sales.by_city',
    shape:
      "(id INT, city VARCHAR(20) NOT NULL) DUPLICATE KEY(id) PARTITION BY LIST(city) (PARTITION pa VALUES IN ('Paris'), PARTITION pb VALUES IN ('北京'))",
    row: "g, if(g % 2 = 0, 'Paris', '北京')",
  },
  {
    name: 'sales.counted',
    shape: '(id BIGINT NOT NULL AUTO_INCREMENT, v INT) PRIMARY KEY(id)',
    row: 'g',
    into: '(v) ',
  },
  {
    name: 'sales.`明细`',
    shape: '(id INT, `名称` VARCHAR(30)) DUPLICATE KEY(id)',
    row: "g, concat('名', g)",
    properties: { replication_num: '1' },
  },
  {
    name: 'aging.dyn',
    shape: '(id INT, d DATE NOT NULL) DUPLICATE KEY(id) PARTITION BY RANGE(d) ()',
    row: null,
    properties: {
      'dynamic_partition.enable': 'true',
      'dynamic_partition.time_unit': 'DAY',
      'dynamic_partition.prefix': 'p',
      'dynamic_partition.start': '-3',
      'dynamic_partition.end': '1',
    },
  },
  {
    name: 'aging.live',
    shape: BY_DAY,
    row: 'g, current_date()',
    properties: { partition_live_number: '3' },
  },
  {
    name: 'aging.ttl',
    shape: BY_DAY,
    row: 'g, current_date()',
    properties: { partition_ttl: '3 DAY' },
  },
];

function tableStatements({ name, shape, row, properties, into = '' }: Table): string[] {
  const all = Object.entries({ replication_num: '2', ...properties }).map(
    ([key, value]) => `"${key}" = "${value}"`,
  );
  return [
    `CREATE TABLE ${name} ${shape} DISTRIBUTED BY HASH(id) BUCKETS 2 PROPERTIES (${all.join(', ')})`,
    ...(row === null
      ? []
      : [`INSERT INTO ${name} ${into}SELECT ${row} FROM TABLE(generate_series(1, 20)) t(g)`]),
  ];
}

/** Fills a cluster of two BEs with all kinds of things that a person would miss. */
export const TREASURES: readonly string[] = [
  ...['sales', 'aging', 'reports'].map(name => `CREATE DATABASE ${name}`),
  ...TABLES.flatMap(tableStatements),
  'DELETE FROM sales.customers WHERE id > 18',
  'CREATE VIEW sales.big AS SELECT id, amount FROM sales.orders WHERE amount > 10',
  'CREATE MATERIALIZED VIEW sales.by_day DISTRIBUTED BY HASH(d) BUCKETS 1 REFRESH ASYNC AS SELECT d, sum(amount) s FROM sales.orders GROUP BY d',
  'CREATE VIEW reports.top AS SELECT d, s FROM sales.by_day WHERE s > 10',
  'CREATE ROLE analyst',
  'CREATE ROLE senior',
  'GRANT analyst TO ROLE senior',
  'CREATE USER ann DEFAULT ROLE analyst',
  'GRANT db_admin TO ann',
  "CREATE USER 'bob'@'10.%' IDENTIFIED BY 'hidden'",
  "ALTER USER ann SET PROPERTIES ('max_user_connections' = '7')",
  "CREATE RESOURCE GROUP etl TO (user = 'bob', query_type IN ('insert')) WITH ('cpu_weight' = '1', 'mem_limit' = '20%', 'concurrency_limit' = '5')",
  "CREATE RESOURCE GROUP bi TO (role = 'analyst'), (db = 'sales') WITH ('cpu_weight' = '1', 'mem_limit' = '30%', 'spill_mem_limit_threshold' = '80%')",
  ...[
    'ALL TABLES IN DATABASE sales',
    'VIEW sales.big',
    'VIEW reports.top',
    'MATERIALIZED VIEW sales.by_day',
  ].map(on => `GRANT SELECT ON ${on} TO ROLE analyst`),
  'GRANT CREATE VIEW ON DATABASE reports TO ROLE senior',
  'GRANT ALTER ON RESOURCE GROUP bi TO ROLE senior',
  "GRANT INSERT, SELECT ON TABLE sales.`order` TO USER 'bob'@'10.%' WITH GRANT OPTION",
  "GRANT SELECT ON TABLE sales.`明细` TO USER 'bob'@'10.%'",
  "GRANT IMPERSONATE ON USER 'bob'@'10.%' TO USER ann",
  "SET GLOBAL time_zone = 'Europe/Berlin'",
  'SET GLOBAL query_timeout = 777',
];

/** Ids are new after a restore, and the order of rows and of roles follows them. */
const withoutIds = ({
  id: _,
  classifiers = '',
  ...group
}: Readonly<Record<string, string>>): string =>
  JSON.stringify([group, classifiers.replace(/id=\d+/, '')]);
const rolesSorted = (grant = ''): string =>
  grant.replace(/(?<=^GRANT )'.*?'(?= TO )/, roles => roles.split(', ').toSorted().join(', '));

/** Returns what the cluster shows of them, by statement. */
export async function treasuresOf(cluster: Cluster): Promise<Record<string, unknown>> {
  const found: Record<string, unknown> = {};
  type Rows = Awaited<ReturnType<Cluster['sql']>>;
  const ask = async (
    statement: string,
    read: (rows: Rows) => unknown = rows => rows,
  ): Promise<void> => {
    found[statement] = read(await cluster.sql(cluster.host(0), statement));
  };
  for (const { name, shape } of TABLES) {
    await ask(
      `SELECT *${shape.includes('BITMAP') ? ', bitmap_to_string(u)' : ''} FROM ${name} ORDER BY id`,
    );
    // Dynamic partitions come with the days.
    await ask(`SHOW CREATE TABLE ${name}`, ([row]) =>
      row?.['Create Table']?.replace(/\(PARTITION p\d{8}.*\)\)\)|\(\)/s, ''),
    );
  }
  for (const view of ['sales.big', 'sales.by_day', 'reports.top'])
    await ask(`SHOW CREATE TABLE ${view}`);
  for (const whom of ['ROLE analyst', 'ROLE senior', 'ann', "'bob'@'10.%'"])
    await ask(`SHOW GRANTS FOR ${whom}`, rows =>
      rows.map(row => rolesSorted(row['Grants'])).toSorted(),
    );
  await ask('SHOW VERBOSE RESOURCE GROUPS ALL', rows => rows.map(withoutIds).toSorted());
  await ask("SHOW PROPERTY FOR 'ann'");
  await ask('SHOW GLOBAL VARIABLES');
  return found;
}
