import { afterAll, beforeAll, expect, it } from 'vitest';
import { bootstrap, type Machine, openSite, type Site, until } from './machine.ts';

/** Statements that read a whole cluster, as BackendProcNode.java, tables_config and be_configs answer them. */
let site: Site;
let fe: Machine;

const TABLES =
  "SELECT TABLE_SCHEMA, TABLE_NAME, get_json_string(PROPERTIES, '$.replication_num') AS REPLICAS FROM information_schema.tables_config WHERE get_json_string(PROPERTIES, '$.replication_num') IN ('1', '2') AND TABLE_SCHEMA <> '_statistics_' LIMIT 10";
const SETTINGS =
  'SELECT BE_ID, NAME, VALUE, `DEFAULT` FROM information_schema.be_configs WHERE VALUE <> `DEFAULT` LIMIT 100';

beforeAll(async () => {
  site = await openSite(106, '4.1.0', { STANDIN_TABLES: 'shop.orders=3 shop.notes=1 shop.tags=2' });
  fe = site.machine(1);
  await bootstrap(site, 1);
  await fe.sql(`ALTER SYSTEM ADD BACKEND "${fe.heartbeat}"`);
});
afterAll(() => site.close());

it('queries of information_schema fail while no BE is alive', async () => {
  const refused = 'ERROR 1064 (HY000): Backend node not found. Check if any backend node is down.';
  expect([await fe.refusal(TABLES), await fe.refusal(SETTINGS)]).toEqual([refused, refused]);
  fe.start('be');
  await until('the BE is alive', async () => (await fe.backend(fe))?.['Alive'] === 'true');
});

it('information_schema.tables_config lists the tables with one or two replicas', async () => {
  expect(await fe.sql(TABLES)).toEqual([
    { TABLE_SCHEMA: 'shop', TABLE_NAME: 'notes', REPLICAS: '1' },
    { TABLE_SCHEMA: 'shop', TABLE_NAME: 'tags', REPLICAS: '2' },
  ]);
});

it('tables_config hides tables on which the user has no privilege, but SHOW PROC lists them', async () => {
  const login = { user: 'ops', password: 'secret' };
  await fe.sql("CREATE USER ops IDENTIFIED BY 'secret'");
  await fe.sql('GRANT OPERATE ON SYSTEM TO USER ops');
  expect(await fe.sql(TABLES, login)).toEqual([]);
  const [database] = await fe.sql("SHOW PROC '/dbs'", login);
  const tables = await fe.sql(`SHOW PROC '/dbs/${database?.['DbId']}'`, login);
  expect(tables.map(row => row['TableName'])).toEqual(expect.arrayContaining(['notes', 'tags']));
  await fe.sql('GRANT SELECT ON ALL TABLES IN DATABASE shop TO USER ops');
  expect(await fe.sql(TABLES, login)).toHaveLength(2);
});

it('be_configs lists the non-default settings of a BE, and SHOW PROC lists its disks', async () => {
  const id = (await fe.backend(fe))?.['BackendId'] ?? '';
  const settings = await fe.sql(SETTINGS);
  expect(settings).toContainEqual({
    BE_ID: id,
    NAME: 'datacache_skip_read_factor',
    VALUE: '1',
    DEFAULT: '1.0',
  });
  expect(settings.slice(0, 2)).toEqual([
    { BE_ID: id, NAME: 'mem_limit', VALUE: '4G', DEFAULT: '90%' },
    { BE_ID: id, NAME: 'priority_networks', VALUE: `${fe.address}/32`, DEFAULT: '' },
  ]);
  const [disk] = await fe.sql(`SHOW PROC '/backends/${id}'`);
  expect(disk).toMatchObject({
    RootPath: fe.path('be', 'storage'),
    State: 'ONLINE',
    StorageMedium: 'HDD',
  });
  expect(await fe.refusal("SHOW PROC '/backends/7'")).toContain('Backend[7] does not exist.');
});
