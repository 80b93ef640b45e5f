import { appendFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import {
  countWrittenRows,
  hasWriteCheckDatabase,
  sendWriteCheckStatement,
} from '#deploy/remote/starrocks/write-check-tables.ts';
import { replicasOf } from '../e2e/writing-client.ts';
import { bootstrap, type Machine, openSite, type Row, type Site, until } from './machine.ts';

let site: Site;
let fe: Machine;

async function row(of: Machine): Promise<Row> {
  const found = await fe.backend(of);
  if (found === undefined) throw new Error(`no row of ${of.address}`);
  return found;
}

async function addBackend(of: Machine): Promise<void> {
  await fe.sql(`ALTER SYSTEM ADD BACKEND "${of.heartbeat}"`);
}

const untilAlive = (of: Machine): Promise<boolean> =>
  until(`${of.address} is alive`, async () => (await row(of))['Alive'] === 'true');

/** The FE, as the product asks it. */
const sql = { query: async (text: string) => [...(await fe.sql(text))], close: () => undefined };

describe('simulated BEs of one FE', () => {
  beforeEach(async () => {
    site = await openSite(141, '3.4.2');
    fe = site.machine(1);
    await bootstrap(site, 1);
  });
  afterEach(() => site.close());

  it('come alive whether they are added first or started first, also three at once', async () => {
    const [one, two, three] = [1, 2, 3].map(number => site.machine(number)) as [
      Machine,
      Machine,
      Machine,
    ];
    one.start('be');
    await addBackend(two);
    const before = await row(two);
    expect(
      ['BePort', 'HttpPort', 'BrpcPort', 'LastStartTime', 'LastHeartbeat', 'StatusCode'].map(
        key => before[key],
      ),
    ).toEqual(['-1', '-1', '-1', 'NULL', 'NULL', 'CONNECTING']);
    await fe.sql(`ALTER SYSTEM DROP BACKEND "${two.heartbeat}"`);
    two.start('be');
    await Promise.all([one, two, three].map(addBackend));
    three.start('be');
    for (const machine of [one, two, three]) await untilAlive(machine);
    const after = await row(two);
    expect(['BePort', 'HttpPort', 'BrpcPort', 'StatusCode'].map(key => after[key])).toEqual([
      '9060',
      '8040',
      '8060',
      'OK',
    ]);
    expect(await fe.get('/api/health')).toBe(
      '{"online_backend_num":3,"total_backend_num":3,"status":"OK"}',
    );
    expect(one.read('be/storage/cluster_id')).toBe(
      `${(await fe.sql('SHOW FRONTENDS'))[0]?.['ClusterId']}-3.4.2`,
    );
  });

  it('catch up on the rows that were written while they were down', async () => {
    const machines = [1, 2, 3].map(number => site.machine(number)) as [Machine, Machine, Machine];
    for (const machine of machines) {
      machine.start('be');
      await addBackend(machine);
    }
    for (const machine of machines) await untilAlive(machine);
    const [late] = machines;
    await sendWriteCheckStatement(sql, { kind: 'createRows', replicas: 3, backends: 3 }, 'root');
    await sendWriteCheckStatement(sql, { kind: 'writeRow', rowNumber: 1 }, 'root');
    await late.stop('be');
    await until('it is called dead', async () => (await row(late))['Alive'] === 'false');
    await sendWriteCheckStatement(sql, { kind: 'writeRow', rowNumber: 2 }, 'root');
    const replicas = async () => {
      const found = await fe.sql(replicasOf('starrocks_ha_write_check', 'acknowledged'));
      return found.map(({ MAX_VERSION, NUM_ROW }) => `version ${MAX_VERSION}, ${NUM_ROW} rows`);
    };
    expect(await replicas()).toEqual(['version 3, 2 rows', 'version 3, 2 rows']);
    await fe.sql('ADMIN SET FRONTEND CONFIG ("tablet_sched_max_scheduling_tablets" = "0")');
    late.start('be');
    await untilAlive(late);
    const ofDatabase = (await fe.sql("SHOW PROC '/statistic'")).find(one =>
      one['DbName']?.endsWith('write_check'),
    );
    expect([ofDatabase?.['UnhealthyTabletNum'], (await replicas())[0]]).toEqual([
      '1',
      'version 2, 1 rows',
    ]);
    await fe.sql('ADMIN SET FRONTEND CONFIG ("tablet_sched_max_scheduling_tablets" = "10000")');
    await until('its replica is whole', async () =>
      (await replicas()).every(one => one === 'version 3, 2 rows'),
    );
    expect(await replicas()).toHaveLength(3);
  });

  it('create a table only with one BE per replica, and accept writes only while a majority of replicas is up', async () => {
    const [one, two] = [site.machine(1), site.machine(2)];
    const create = () =>
      sendWriteCheckStatement(sql, { kind: 'createRows', replicas: 2, backends: 2 }, 'root');
    const write = (rowNumber: number) =>
      sendWriteCheckStatement(sql, { kind: 'writeRow', rowNumber }, 'root');
    one.start('be');
    await addBackend(one);
    await untilAlive(one);
    await expect(create()).rejects.toThrow('Table replication num should be less than or equal to');
    two.start('be');
    await addBackend(two);
    await untilAlive(two);
    await create();
    for (const number of [1, 2, 2, 3]) await write(number);
    expect([
      await countWrittenRows(sql, 'inserts', 3),
      await countWrittenRows(sql, 'inserts', 2),
      await hasWriteCheckDatabase(sql),
    ]).toEqual([3, 2, true]);
    await two.stop('be');
    await until('it is called dead', async () => (await row(two))['Alive'] === 'false');
    await expect(write(4)).rejects.toThrow('Tablet lost replicas');
    expect(await countWrittenRows(sql, 'inserts', 4)).toBe(3);
    await sendWriteCheckStatement(sql, { kind: 'dropRows' }, 'root');
    expect(await hasWriteCheckDatabase(sql)).toBe(false);
  });

  it('vanish from SHOW BACKENDS when dropped, keep running, and get a new id when added again', async () => {
    const be = site.machine(2);
    const running = be.start('be');
    await addBackend(be);
    await untilAlive(be);
    const id = (await row(be))['BackendId'];
    await fe.sql(`ALTER SYSTEM DROP BACKEND "${be.heartbeat}"`);
    expect(await fe.sql('SHOW BACKENDS')).toEqual([]);
    expect(running.hasEnded).toBe(false);
    await addBackend(be);
    await untilAlive(be);
    expect((await row(be))['BackendId']).not.toBe(id);
  });

  it('are shown alive throughout a restart, and for a while after a stop', async () => {
    const be = site.machine(2);
    be.start('be');
    await addBackend(be);
    await untilAlive(be);
    const before = (await row(be))['LastStartTime'] ?? '';
    const alive: (string | undefined)[] = [];
    await be.stop('be');
    be.start('be');
    await until('LastStartTime is newer', async () => {
      const seen = await row(be);
      alive.push(seen['Alive']);
      if ((seen['LastStartTime'] ?? '') > before) return true;
      await be.stop('be');
      be.start('be');
      await until(
        'a heartbeat has come',
        async () => (await row(be))['LastHeartbeat'] !== seen['LastHeartbeat'],
      );
      return false;
    });
    expect(new Set(alive)).toEqual(new Set(['true']));

    await be.stop('be');
    expect((await row(be))['Alive']).toBe('true');
    const dead = await until('it is called dead', async () => {
      const seen = await row(be);
      return seen['Alive'] === 'false' ? seen : null;
    });
    expect([dead['ErrMsg'], dead['StatusCode']]).toEqual([
      'java.net.ConnectException: Connection refused',
      'DISCONNECTED',
    ]);
  });

  it('report "Unmatched cluster id" if their storage belongs to another cluster', async () => {
    const be = site.machine(2);
    writeFileSync(be.path('be/storage/cluster_id'), '12345-3.3.15');
    be.start('be');
    await addBackend(be);
    expect([(await row(be))['Alive'], (await row(be))['ErrMsg']]).toEqual(['false', '']);
    await until('it says why', async () => (await row(be))['ErrMsg'] === 'Unmatched cluster id');
    expect(be.read('be/storage/cluster_id')).toBe('12345-3.3.15');
  });

  it('are unreachable when registered under an address that is not their own', async () => {
    const be = site.machine(2);
    be.start('be', [], { HOST_IP: '127.0.0.1' });
    await fe.sql('ALTER SYSTEM ADD BACKEND "127.0.0.1:9050"');
    await addBackend(be);
    await until(
      'it is unreachable',
      async () => (await row(be))['ErrMsg'] === 'java.net.ConnectException: Connection refused',
    );
  });

  it('show a location label as soon as it is set, and refuse a malformed label', async () => {
    const be = site.machine(2);
    await addBackend(be);
    const set = (location: string): string =>
      `ALTER SYSTEM MODIFY BACKEND "${be.heartbeat}" SET ("labels.location" = "${location}")`;
    await fe.sql(set('rack:r1'));
    expect((await row(be))['Location']).toBe('rack:r1');
    expect(await fe.refusal(set('bad label'))).toBe(
      "ERROR 1064 (HY000): invalid location format: bad label, should be like: 'key:val'.",
    );
  });
});

describe('simulated tablets', () => {
  const unhealthy = async (): Promise<number> =>
    Number((await fe.sql("SHOW PROC '/statistic'")).at(-1)?.['UnhealthyTabletNum']);

  beforeAll(async () => {
    site = await openSite(142, '3.3.15');
    fe = site.machine(1);
    await bootstrap(site, 1);
    for (const number of [1, 2, 3, 4]) {
      site.machine(number).start('be');
      await addBackend(site.machine(number));
    }
    await until('every BE holds its share', async () => {
      const rows = await fe.sql('SHOW BACKENDS');
      const shared = rows.every(
        ({ TabletNum }) => Number(TabletNum) >= 20 && Number(TabletNum) < 30,
      );
      // The BE that was added last may still receive replicas that another one lacks.
      return rows.length === 4 && shared && (await unhealthy()) === 0;
    });
  });
  afterAll(() => site.close());

  const decommission = (of: Machine): Promise<unknown> =>
    fe.sql(`ALTER SYSTEM DECOMMISSION BACKEND "${of.heartbeat}"`);

  it("are counted in the last row of SHOW PROC '/statistic'", async () => {
    const total = (await fe.sql("SHOW PROC '/statistic'")).at(-1);
    expect(Object.keys(total ?? {})).toEqual(
      'DbId DbName TableNum PartitionNum IndexNum TabletNum ReplicaNum UnhealthyTabletNum InconsistentTabletNum CloningTabletNum ErrorStateTabletNum'.split(
        ' ',
      ),
    );
    expect([
      total?.['DbId'],
      total?.['TabletNum'],
      total?.['ReplicaNum'],
      total?.['UnhealthyTabletNum'],
    ]).toEqual(['Total', '30', '90', '0']);
  });

  it('stay healthy while their BE is down and nobody writes', async () => {
    const be = site.machine(4);
    await be.kill('be');
    await until('it is called dead', async () => (await row(be))['Alive'] === 'false');
    expect(await unhealthy()).toBe(0);
    be.start('be');
    await untilAlive(be);
  });

  it('move off a decommissioned BE, which then leaves SHOW BACKENDS unless the decommission is cancelled', async () => {
    const be = site.machine(4);
    await fe.sql('ADMIN SET FRONTEND CONFIG ("tablet_sched_max_scheduling_tablets" = "0")');
    await decommission(be);
    expect([
      (await row(be))['SystemDecommissioned'],
      (await row(be))['ClusterDecommissioned'],
    ]).toEqual(['true', 'false']);
    await fe.sql(`CANCEL DECOMMISSION BACKEND "${be.heartbeat}"`);
    expect((await row(be))['SystemDecommissioned']).toBe('false');
    await fe.sql('ADMIN SET FRONTEND CONFIG ("tablet_sched_max_scheduling_tablets" = "10000")');
    await decommission(be);
    await until('its row is gone', async () => (await fe.backend(be)) === undefined);
    const left = await fe.sql('SHOW BACKENDS');
    expect(left.map(({ TabletNum }) => TabletNum)).toEqual(['30', '30', '30']);
  });

  it('do not delay the decommission of an empty BE', async () => {
    const empty = '127.9.9.9:9050';
    await fe.sql(`ALTER SYSTEM ADD BACKEND "${empty}"`);
    await fe.sql(`ALTER SYSTEM DECOMMISSION BACKEND "${empty}"`);
    await until('its row is gone', async () => (await fe.sql('SHOW BACKENDS')).length === 3);
  });

  it('block the decommission of a BE that their table needs, until replication_num is lowered', async () => {
    const be = site.machine(3);
    expect(await fe.refusal(`ALTER SYSTEM DECOMMISSION BACKEND "${be.heartbeat}"`)).toContain(
      'It will cause insufficient BE number if these BEs are decommissioned because the table shop.orders requires 3 replicas.',
    );
    const [database] = await fe.sql("SHOW PROC '/dbs'");
    const [table] = await fe.sql(`SHOW PROC '/dbs/${database?.['DbId']}'`);
    const partitions = () =>
      fe.sql(`SHOW PROC '/dbs/${database?.['DbId']}/${table?.['TableId']}/partitions'`);
    expect(await partitions()).toMatchObject([
      { PartitionName: 'orders', PartitionKey: '', ReplicationNum: '3' },
    ]);
    await fe.sql('ALTER TABLE shop.orders SET ("replication_num" = "2")');
    expect(await partitions()).toMatchObject([{ ReplicationNum: '2' }]);
    await decommission(be);
    await until('its row is gone', async () => (await fe.backend(be)) === undefined);
    expect((await fe.sql('SHOW BACKENDS')).map(({ TabletNum }) => TabletNum)).toEqual(['30', '30']);
  });
});

describe('a simulated BE without an FE', () => {
  let be: Machine;
  beforeAll(async () => {
    site = await openSite(143, '3.3.15');
    be = site.machine(1);
  });
  afterEach(() => be.kill('be'));
  afterAll(() => site.close());

  const ended = async (line: string): Promise<readonly [number | null, string]> => {
    const conf = be.read('be/conf/be.conf');
    writeFileSync(be.path('be/conf/be.conf'), `${conf}${line}\n`);
    const running = be.start('be');
    const code = await running.exited;
    writeFileSync(be.path('be/conf/be.conf'), conf);
    return [code, running.output];
  };

  it('creates an empty cluster_id before it knows a cluster, and is healthy', async () => {
    be.start('be');
    await until(
      'it answers',
      async () => (await be.get('/api/health', 8040)) === '{"status": "OK","msg": "To Be Added"}',
    );
    expect(be.read('be/storage/cluster_id')).toBe('');
  });

  it('refuses a storage folder that is not there', async () => {
    const [code, output] = await ended('storage_root_path = /no/such/folder,medium:SSD');
    expect([
      code,
      output.includes('parse config storage path failed, path=/no/such/folder'),
    ]).toEqual([134, true]);
  });

  it('refuses storage folders that belong to two different clusters', async () => {
    be.copy('be/storage', 'disk1');
    be.copy('be/storage', 'disk2');
    writeFileSync(be.path('disk1/cluster_id'), '1-3.3.15');
    writeFileSync(be.path('disk2/cluster_id'), '2-3.3.15');
    const [code, output] = await ended(
      `storage_root_path = ${be.path('disk1')},medium:SSD;${be.path('disk2')}`,
    );
    expect([code, output.includes('multiple cluster ids is not equal')]).toEqual([134, true]);
    rmSync(be.path('disk1'), { recursive: true });
  });

  it('refuses a be.conf with an undefined variable or a value that does not parse', async () => {
    expect((await ended('mem_limit = ${NOPE}%')).slice(0, 2)).toEqual([
      255,
      "Invalid value of config 'mem_limit': ' ${NOPE}%'\nerror read config file. \n",
    ]);
    expect((await ended('mem_limit = 50GB'))[1]).toContain("Failed to parse mem limit from '50GB'");
    expect((await ended('be_port = many'))[1]).toBe(
      "Invalid value of config 'be_port': ' many'\nerror read config file. \n",
    );
    expect((await ended('be_port = many'))[0]).toBe(255);
  });

  it('parses the be.conf keys of its release and ignores all other keys', async () => {
    await be.install('3.5.12');
    expect((await ended('arrow_flight_port = none'))[1]).toContain(
      "Invalid value of config 'arrow_flight_port'",
    );
    const seen: string[] = [];
    for (const [release, line] of [
      ['3.4.10', 'arrow_flight_port = none'],
      ['3.5.12', 'datacache_disk_high_level = 90'],
      ['4.0.16', 'datacache_disk_high_level = 90'],
    ] as const) {
      await be.install(release);
      appendFileSync(be.path('be/conf/be.conf'), `${line}\n`);
      const running = be.start('be');
      await until('it is up', () => running.output.includes('BE started successfully'));
      seen.push(/Ignored unknown config: \w+/.exec(running.output)?.[0] ?? 'taken');
      await be.kill('be');
    }
    expect(seen).toEqual([
      'Ignored unknown config: arrow_flight_port',
      'taken',
      'Ignored unknown config: datacache_disk_high_level',
    ]);
    await be.install('3.3.15');
  });

  it('warns of an unknown conf key, and exits if its port is in use', async () => {
    const first = be.start('be');
    await until('it is up', () => first.output.includes('BE started successfully'));
    rmSync(be.path('be/bin/be.pid'));
    const [code, output] = await ended('no_such_key = 1');
    expect(output).toContain('Ignored unknown config: no_such_key');
    expect([code, output.includes('EADDRINUSE')]).toEqual([134, true]);
    await first.end('SIGKILL');
  });
});
