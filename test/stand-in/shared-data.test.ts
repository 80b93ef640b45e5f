import { appendFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { escape as quoted } from 'mysql2';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { bootstrap, type Machine, openSite, type Site, until, untilAlive } from './machine.ts';

const onObjectStorage = (machine: Machine): void =>
  appendFileSync(machine.path('fe/conf/fe.conf'), 'run_mode = shared_data\n');

function occupy(host: string, port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', reject).listen(port, host, () => resolve(server));
  });
}

describe('the run_mode of a simulated FE', () => {
  let site: Site;
  let one: Machine;
  let two: Machine;

  beforeAll(async () => {
    site = await openSite(108, '4.1.8');
    [one, two] = [site.machine(1), site.machine(2)];
    onObjectStorage(one);
  });
  beforeEach(async () => {
    if (await one.isReady()) return;
    one.startFe();
    await until('it is ready', () => one.isReady());
  });
  afterAll(() => site.close());

  it('is written into the VERSION file, and shared_data opens the StarManager port', async () => {
    expect(one.read('fe/meta/image/VERSION')).toMatch(/\nrunMode=shared_data\n$/);
    await expect(occupy(one.address, 6090)).rejects.toMatchObject({ code: 'EADDRINUSE' });
    expect((await one.sql("ADMIN SHOW FRONTEND CONFIG LIKE 'run_mode'"))[0]?.['Value']).toBe(
      'shared_data',
    );
  });

  it('cannot be changed: the FE exits, and starts again once the old mode is restored', async () => {
    await one.kill('fe');
    one.copy('fe/conf/fe.conf', 'fe.conf-kept');
    appendFileSync(one.path('fe/conf/fe.conf'), 'run_mode = shared_nothing\n');
    const fe = one.startFe();
    expect(await fe.exited).toBe(255);
    expect(fe.output).toContain(
      'Unmatched run mode between config file and version file: shared_nothing vs shared_data. will exit! \n',
    );
    one.copy('fe.conf-kept', 'fe/conf/fe.conf');
    one.startFe();
    await until('it is ready', () => one.isReady());
  });

  it('makes the FE exit if it is neither shared_nothing nor shared_data', async () => {
    appendFileSync(two.path('fe/conf/fe.conf'), 'run_mode = elsewhere\n');
    const fe = two.startFe();
    expect(await fe.exited).toBe(255);
    expect(fe.output).toContain(
      'Invalid run_mode "elsewhere". The candidates are "shared_nothing" and "shared_data"',
    );
    await two.install('4.1.8');
  });

  it('must match that of the helper FE, or the joining FE exits', async () => {
    await one.sql(`ALTER SYSTEM ADD OBSERVER "${two.editLog}"`);
    const fe = two.startFe(one);
    expect(await fe.exited).toBe(255);
    expect(fe.output).toContain(
      'config file and version file: shared_nothing vs shared_data. will exit!',
    );

    // Only an FE that has VERSION, but no ROLE, compares its own with the helper's.
    writeFileSync(
      two.path('fe/meta/image/VERSION'),
      two.read('fe/meta/image/VERSION').replace('shared_data', 'shared_nothing'),
    );
    rmSync(two.path('fe/meta/image/ROLE'));
    const again = two.startFe(one);
    expect(await again.exited).toBe(255);
    expect(again.output).toContain(
      `Unmatched run mode with helper node ${one.address}: shared_nothing vs shared_data, will exit .`,
    );

    two.aside('fe/meta');
    onObjectStorage(two);
    two.startFe(one);
    await untilAlive(one, two);
    await two.kill('fe');
    await one.sql(`ALTER SYSTEM DROP OBSERVER "${two.editLog}"`);
  });

  it('shared_data makes the FE exit if the StarManager port is in use', async () => {
    await one.kill('fe');
    const other = await occupy(one.address, 6090);
    const fe = one.startFe();
    expect(await fe.exited).toBe(255);
    expect(fe.output).toContain('Failed to bind to address 0.0.0.0/0.0.0.0:6090');
    other.close();
  });
});

describe('simulated storage volumes', () => {
  let site: Site;
  let leader: Machine;
  let follower: Machine;

  const keys = '"aws.s3.access_key" = "open", "aws.s3.secret_key" = "sesa\\"me"';
  const create = (volume: string, properties = keys): string =>
    `CREATE STORAGE VOLUME ${volume} TYPE = S3 LOCATIONS = ("s3://bucket/path") PROPERTIES (${properties})`;

  beforeAll(async () => {
    site = await openSite(109, '4.1.1');
    [leader, follower] = [site.machine(1), site.machine(2)];
    for (const machine of [leader, follower]) onObjectStorage(machine);
    await bootstrap(site, 2);
    await follower.sql(create('v'));
    await follower.sql('SET v AS DEFAULT STORAGE VOLUME');
  });
  afterAll(() => site.close());

  it('are known to every FE, and to a leader that starts again', async () => {
    const described = await follower.sql('DESC STORAGE VOLUME v');
    expect(described[0]).toMatchObject({ Name: 'v', IsDefault: 'true', Enabled: 'true' });
    await leader.kill('fe');
    leader.startFe();
    await until('it is ready', () => leader.isReady());
    expect(await leader.sql('DESCRIBE STORAGE VOLUME v')).toEqual(described);
    expect(await follower.sql("SHOW STORAGE VOLUMES LIKE 'v%'")).toEqual([
      { 'Storage Volume': 'v' },
    ]);
    expect(await follower.sql('DESC STORAGE VOLUME w')).toEqual([]);
  });

  it('allow ALTER of their properties and comment, but not of their location', async () => {
    const shown = async (): Promise<unknown> => (await leader.sql('DESC STORAGE VOLUME w'))[0];
    await leader.sql(`${create('w').replace(' PROPERTIES', " COMMENT 'cold''s' PROPERTIES")};`);
    await leader.sql(create('IF NOT EXISTS w', `"enabled" = "false", ${keys}`));
    expect(await shown()).toMatchObject({ Enabled: 'true', Comment: "cold's" });
    await leader.sql(
      'ALTER STORAGE VOLUME w COMMENT = "colder", SET ("aws.s3.region" = "eu-central-1")',
    );
    expect(await shown()).toMatchObject({
      Comment: 'colder',
      Params: expect.stringContaining('"aws.s3.region":"eu-central-1"'),
    });
    const written = "a 'quote', a \\ and\na line";
    await leader.sql(`ALTER STORAGE VOLUME w COMMENT = ${quoted(written)}`);
    expect(await shown()).toMatchObject({ Comment: written });
    await leader.sql('ALTER STORAGE VOLUME w SET ("enabled" = "false")');
    expect(await leader.refusal('SET w AS DEFAULT STORAGE VOLUME')).toContain(
      "Storage volume 'w' is disabled",
    );
    expect(await leader.refusal('ALTER STORAGE VOLUME v SET ("enabled" = "false")')).toContain(
      'Default volume can not be disabled',
    );
    expect(await leader.refusal('ALTER STORAGE VOLUME w LOCATIONS = ("s3://other")')).toContain(
      'syntax error',
    );
    await leader.sql('DROP STORAGE VOLUME w');
    await leader.sql('DROP STORAGE VOLUME IF EXISTS w');
    expect(await leader.refusal('DROP STORAGE VOLUME w')).toContain(
      "Storage volume 'w' does not exist",
    );
  });

  it.each([
    [
      '"aws.s3.region" = "eu-central-1"',
      'Storage params is not valid {"aws.s3.region":"eu-central-1"}',
    ],
    ['"aws.s3.acess_key" = "a"', 'Invalid properties aws.s3.acess_key'],
  ])('are refused with incomplete or misspelt properties: %s', async (properties, text) => {
    expect(await leader.refusal(create('x', properties))).toContain(text);
    expect(await leader.sql('SHOW STORAGE VOLUMES')).toHaveLength(1);
  });

  it('keep their access keys out of the audit log', async () => {
    const fe = site.machine(3);
    onObjectStorage(fe);
    const running = fe.startFe();
    await until('it is ready', () => fe.isReady());
    await fe.sql(create('v'));
    await fe.sql(`ALTER STORAGE VOLUME v SET (${keys})`);
    await until('both are logged', () => running.output.includes('Stmt=ALTER STORAGE VOLUME'));
    expect(running.output).toContain('"aws.s3.access_key" = ***, "aws.s3.secret_key" = ***)');
    expect(running.output).not.toContain('sesa');
  });

  it('can be listed and created by db_admin, but not by cluster_admin', async () => {
    for (const role of ['cluster_admin', 'db_admin']) {
      await leader.sql(`CREATE USER ${role} IDENTIFIED BY ''`);
      await leader.sql(`GRANT '${role}' TO ${role}`);
      await leader.sql(`SET DEFAULT ROLE ALL TO ${role}`);
    }
    expect(await leader.sql('SHOW STORAGE VOLUMES', { user: 'cluster_admin' })).toEqual([]);
    expect(await leader.refusal(create('y'), { user: 'cluster_admin' })).toContain(
      'you need (at least one of) the CREATE STORAGE VOLUME privilege(s) on SYSTEM',
    );
    expect(await leader.sql('SHOW STORAGE VOLUMES', { user: 'db_admin' })).toHaveLength(1);
    expect(await leader.refusal(create('y'), { user: 'db_admin' })).toBe('it succeeded');
  });
});

describe('a simulated shared-data cluster', () => {
  let site: Site;
  let leader: Machine;
  let follower: Machine;
  let nodes: readonly Machine[];

  const stored = async (): Promise<string | undefined> =>
    (await leader.sql("SHOW PROC '/statistic'")).at(-1)?.['TabletNum'];
  const tablets = async (): Promise<unknown> =>
    (await leader.sql('SHOW COMPUTE NODES')).map(({ IP, TabletNum }) => [IP, TabletNum]);
  const untilTablets = (...counts: readonly string[]): Promise<void> =>
    expect
      .poll(tablets, { timeout: 20_000 })
      .toEqual(nodes.map(({ address }, at) => [address, counts[at]]));

  beforeAll(async () => {
    site = await openSite(111, '4.1.8');
    [leader, follower] = [site.machine(1), site.machine(2)];
    nodes = [site.machine(3), site.machine(4)];
    for (const machine of [leader, follower, site.machine(5)]) onObjectStorage(machine);
    await bootstrap(site, 2);
    for (const node of nodes) await leader.sql(`ALTER SYSTEM ADD COMPUTE NODE "${node.heartbeat}"`);
  });
  afterAll(() => site.close());

  it('spreads its tablets over the live compute nodes, and loses no tablet when a node dies or is dropped', async () => {
    const [one, two] = nodes as [Machine, Machine];
    expect(await stored()).toBe('0');
    one.start('cn');
    await untilTablets('30', '0');
    two.start('cn');
    await untilTablets('15', '15');
    expect(await leader.sql('SHOW COMPUTE NODES')).toEqual([
      expect.objectContaining({ StarletPort: '9070', WorkerId: '1', HasStoragePath: 'true' }),
      expect.objectContaining({
        StarletPort: '9070',
        WorkerId: '2',
        WarehouseName: 'default_warehouse',
      }),
    ]);
    expect((await leader.sql('SHOW WAREHOUSES'))[0]?.['NodeCount']).toBe('2');

    await one.kill('cn');
    await untilTablets('0', '30');
    nodes = [two];
    await leader.sql(`ALTER SYSTEM DROP COMPUTE NODE "${one.heartbeat}"`);
    await untilTablets('30');
    await leader.sql(`ALTER SYSTEM DROP COMPUTE NODE "${two.heartbeat}"`);
    expect(await stored()).toBe('30');
    await leader.sql(`ALTER SYSTEM ADD COMPUTE NODE "${two.heartbeat}"`);
    await untilTablets('30');
  });

  it('gains a tablet for a new table, which is readable only while a compute node is alive', async () => {
    await leader.sql('ADMIN SET FRONTEND CONFIG ("enable_storage_volume_access_check" = "false")');
    const keys = '"aws.s3.access_key" = "open", "aws.s3.secret_key" = "sesame"';
    await leader.sql(
      `CREATE STORAGE VOLUME v TYPE = S3 LOCATIONS = ("s3://bucket") PROPERTIES (${keys})`,
    );
    await leader.sql('SET v AS DEFAULT STORAGE VOLUME');
    await leader.sql('CREATE DATABASE shop');
    await leader.sql('CREATE TABLE shop.orders (id INT) DISTRIBUTED BY HASH(id) BUCKETS 1');
    await leader.sql('INSERT INTO shop.orders VALUES (1)');
    await untilTablets('31');
    const count = 'SELECT COUNT(DISTINCT id) AS found FROM shop.orders WHERE id <= 9';
    const [node] = nodes as [Machine];
    await node.kill('cn');
    await untilTablets('0');
    expect(await leader.refusal(count)).toBe(
      'ERROR 5905 (42000): No alive backend or compute node in warehouse default_warehouse.',
    );
    node.start('cn');
    await untilTablets('31');
    expect(await leader.sql(count)).toEqual([{ found: '1' }]);
  });

  it('keeps both metadata images (FE and StarManager) on every FE, also on an FE that joins later', async () => {
    const images = (machine: Machine): readonly (readonly string[])[] =>
      ['v2', 'starmgr'].map(folder => readdirSync(machine.path('fe/meta/image', folder)));
    expect(images(leader)).toEqual([[], []]);
    await leader.sql('ALTER SYSTEM CREATE IMAGE');
    const both = await until('both are there', () => {
      const made = images(leader);
      return made.every(({ length }) => length === 1) ? made : null;
    });
    expect(both.flat()).toEqual([
      expect.stringMatching(/^image\.\d+$/),
      expect.stringMatching(/^image\.\d+$/),
    ]);
    expect(new Set(both.flat()).size).toBe(2);
    await expect.poll(() => images(follower)).toEqual(both);

    const late = site.machine(5);
    await leader.sql(`ALTER SYSTEM ADD OBSERVER "${late.editLog}"`);
    late.startFe(leader);
    await untilAlive(leader, late);
    expect(images(late)).toEqual(both);
  });
});
