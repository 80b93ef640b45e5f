import { appendFileSync, rmSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { emptyState } from './fe/cluster-state.ts';
import { computeNodeRows } from './fe/rows.ts';
import { bootstrap, type Machine, openSite, type Row, type Site, until } from './machine.ts';

let site: Site;
let fe: Machine;

async function row(of: Machine, asked = fe): Promise<Row> {
  const found = (await asked.sql('SHOW COMPUTE NODES')).find(({ IP }) => IP === of.address);
  if (found === undefined) throw new Error(`no row of ${of.address}`);
  return found;
}

const add = (of: Machine): Promise<unknown> =>
  fe.sql(`ALTER SYSTEM ADD COMPUTE NODE "${of.heartbeat}"`);
const drop = (of: Machine): Promise<unknown> =>
  fe.sql(`ALTER SYSTEM DROP COMPUTE NODE "${of.heartbeat}"`);

const untilAlive = (of: Machine): Promise<Row> =>
  until(`${of.address} is alive`, async () => {
    const seen = await row(of);
    return seen['Alive'] === 'true' ? seen : null;
  });

it.each([
  ['3.3.2', 'CpuCores NumRunningQueries MemUsedPct CpuUsedPct DataCacheMetrics HasStoragePath'],
  [
    '3.3.15',
    'CpuCores MemLimit NumRunningQueries MemUsedPct CpuUsedPct DataCacheMetrics HasStoragePath',
  ],
  [
    '3.4.0',
    'CpuCores MemLimit NumRunningQueries MemUsedPct CpuUsedPct DataCacheMetrics HasStoragePath StatusCode',
  ],
])('SHOW COMPUTE NODES has the columns of StarRocks %s', (release, last) => {
  const viewer = {
    release,
    time_zone: 'UTC',
    cluster_id: '7',
    host: '',
    http_port: 0,
    journal_index: 0,
    leader: null,
  };
  const first =
    'ComputeNodeId IP HeartbeatPort BePort HttpPort BrpcPort LastStartTime LastHeartbeat Alive SystemDecommissioned ClusterDecommissioned ErrMsg Version';
  expect(computeNodeRows(emptyState, viewer).columns.join(' ')).toBe(`${first} ${last}`);
});

describe('simulated compute nodes beside three BEs', () => {
  let node: Machine;
  let other: Machine;
  let follower: Machine;

  beforeAll(async () => {
    site = await openSite(180, '4.1.8');
    [fe, follower, node, other] = [
      site.machine(1),
      site.machine(2),
      site.machine(4),
      site.machine(5),
    ];
    await bootstrap(site, 2);
    for (const be of [1, 2, 3].map(number => site.machine(number))) {
      be.start('be');
      await fe.sql(`ALTER SYSTEM ADD BACKEND "${be.heartbeat}"`);
    }
    await until('the BEs hold all replicas', async () => {
      const total = (await fe.sql("SHOW PROC '/statistic'")).at(-1);
      return total?.['ReplicaNum'] === '90' && total['UnhealthyTabletNum'] === '0';
    });
  });
  afterAll(() => site.close());

  it('are shown as CONNECTING when added, and alive after their first heartbeat', async () => {
    await add(node);
    const before = await row(node);
    expect([
      before['StatusCode'],
      before['BePort'],
      before['HttpPort'],
      before['LastStartTime'],
    ]).toEqual(['CONNECTING', '-1', '-1', 'NULL']);
    const begun = Date.now();
    node.start('cn');
    const after = await untilAlive(node);
    expect(after).toMatchObject({
      HeartbeatPort: '9050',
      BePort: '9060',
      HttpPort: '8040',
      BrpcPort: '8060',
      ErrMsg: '',
      Version: expect.stringMatching(/^4\.1\.8-/),
      MemLimit: '4.000GB',
      HasStoragePath: 'false',
      StatusCode: 'OK',
    });
    const ahead = Date.parse(`${after['LastStartTime']}Z`) - begun;
    expect(Math.abs(ahead)).toBeLessThan(60_000);
  });

  it('hold no tablets and are not counted as BEs', async () => {
    const id = (await row(node))['ComputeNodeId'];
    await node.stop('cn');
    await until('it is dead', async () => (await row(node))['Alive'] === 'false');
    expect((await row(node))['StatusCode']).toBe('DISCONNECTED');
    const total = (await fe.sql("SHOW PROC '/statistic'")).at(-1);
    expect([total?.['ReplicaNum'], total?.['UnhealthyTabletNum']]).toEqual(['90', '0']);
    expect(await fe.get('/api/health')).toBe(
      '{"online_backend_num":3,"total_backend_num":3,"status":"OK"}',
    );
    expect(await fe.get('/metrics')).toContain(
      '\nnode_info{type="cn_node_num", state="total"} 1\n',
    );
    node.start('cn');
    await untilAlive(node);
    const settings = await fe.sql(
      'SELECT BE_ID, NAME, VALUE, `DEFAULT` FROM information_schema.be_configs WHERE VALUE <> `DEFAULT` LIMIT 99',
    );
    expect(new Set(settings.map(({ BE_ID }) => BE_ID)).size).toBe(3);
    expect(await fe.refusal(`SHOW PROC '/backends/${id}'`)).toContain(
      `Backend[${id}] does not exist.`,
    );
  });

  it('show a newer LastStartTime after a restart, and stay alive', async () => {
    const before = await untilAlive(node);
    await node.stop('cn');
    // LastStartTime has whole seconds.
    const second = Math.floor(Date.now() / 1000);
    await until('another second has begun', () => Math.floor(Date.now() / 1000) > second);
    node.start('cn');
    const after = await until('the leader has heard it', async () => {
      const seen = await row(node);
      return (seen['LastStartTime'] ?? '') > (before['LastStartTime'] ?? '') ? seen : null;
    });
    expect([after['Alive'], after['ComputeNodeId']]).toEqual(['true', before['ComputeNodeId']]);
  });

  it('are known to followers, and to a leader that starts again', async () => {
    const id = (await row(node))['ComputeNodeId'];
    const local = await follower.sql("SHOW PROC '/compute_nodes'");
    expect(local.map(({ ComputeNodeId, IP }) => [ComputeNodeId, IP])).toEqual([[id, node.address]]);
    expect((await row(node, follower))['ComputeNodeId']).toBe(id);
    await fe.kill('fe');
    fe.startFe();
    await until('it is ready', () => fe.isReady());
    expect((await row(node))['ComputeNodeId']).toBe(id);
  });

  it('vanish from SHOW COMPUTE NODES when dropped, and get a new id when added again', async () => {
    const before = await untilAlive(node);
    await drop(node);
    expect(await fe.sql('SHOW COMPUTE NODES')).toEqual([]);
    await add(node);
    expect((await untilAlive(node))['ComputeNodeId']).not.toBe(before['ComputeNodeId']);
  });

  it('are refused by ALTER SYSTEM statements for BEs, as BEs are by those for compute nodes', async () => {
    const be = site.machine(3);
    const refusals = await Promise.all(
      [
        `ADD BACKEND "${node.heartbeat}"`,
        `DROP BACKEND "${node.heartbeat}"`,
        `DECOMMISSION BACKEND "${node.heartbeat}"`,
        `MODIFY BACKEND "${node.heartbeat}" SET ("labels.location" = "rack:r1")`,
        `ADD COMPUTE NODE "${other.heartbeat}", "${be.heartbeat}"`,
        `DROP COMPUTE NODE "${be.heartbeat}"`,
      ].map(clause => fe.refusal(`ALTER SYSTEM ${clause}`)),
    );
    expect(refusals).toEqual(
      [
        `Compute node already exists with same host ${node.address} and port 9050`,
        `backend does not exists[${node.heartbeat}]`,
        `Backend does not exist[${node.heartbeat}]`,
        `backend [${node.heartbeat}] not found`,
        `Backend already exists with same host ${be.address} and port 9050`,
        `compute node does not exists[${be.heartbeat}]`,
      ].map(text => `ERROR 1064 (HY000): ${text}`),
    );
    expect(await fe.refusal(`ALTER SYSTEM DROP COMPUTE NODE "${node.heartbeat}" FORCE`)).toContain(
      'syntax error',
    );
    expect((await fe.sql('SHOW COMPUTE NODES')).map(({ IP }) => IP)).toEqual([node.address]);
  });

  it('report "Unmatched node type" when registered as a BE, as does a BE registered as a compute node', async () => {
    const refused = (look: () => Promise<Row | undefined>): Promise<Row> =>
      until('it compares the kinds', async () => {
        const seen = await look();
        return seen?.['ErrMsg']?.endsWith('Unmatched node type!') ? seen : null;
      });
    other.start('be');
    await add(other);
    expect(await refused(() => row(other))).toMatchObject({
      Alive: 'false',
      ErrMsg: 'expect to be CN but actually BE,Unmatched node type!',
      StatusCode: 'DISCONNECTED',
    });
    await drop(other);
    await other.kill('be');
    other.start('cn');
    await fe.sql(`ALTER SYSTEM ADD BACKEND "${other.heartbeat}"`);
    expect(await refused(() => fe.backend(other))).toMatchObject({
      Alive: 'false',
      ErrMsg: 'expect to be BE but actually CN,Unmatched node type!',
    });
  });
});

describe('a single simulated compute node', () => {
  let node: Machine;
  beforeAll(async () => {
    site = await openSite(181, '3.3.15');
    node = site.machine(1);
    fe = node;
  });
  afterEach(() => node.kill('cn'));
  afterAll(() => site.close());

  const isUp = async (): Promise<boolean> => (await node.get('/api/health', 8040)) !== null;

  it('reads cn.conf and writes its own log and pid files, not those of a BE', async () => {
    rmSync(node.path('be/conf/be.conf'));
    node.start('cn', ['--to-file']);
    await until('it is up', isUp);
    expect(node.read('be/log/cn.INFO')).toContain('CN started successfully');
    expect([node.has('be/log/cn.out'), node.has('be/bin/cn.pid')]).toEqual([true, true]);
    expect([node.has('be/log/be.INFO'), node.has('be/bin/be.pid')]).toEqual([false, false]);
    await node.kill('cn');
    appendFileSync(node.path('be/conf/cn.conf'), 'be_port = many\n');
    const broken = node.start('cn');
    expect([await broken.exited, broken.output.trim()]).toEqual([
      255,
      "Invalid value of config 'be_port': ' many'\nerror read config file.",
    ]);
    await node.install('3.3.15');
  });

  it('starts without a storage folder, unlike a BE', async () => {
    for (const kind of ['be', 'cn'] as const) {
      appendFileSync(node.path(`be/conf/${kind}.conf`), 'storage_root_path = /no/such/folder\n');
    }
    const be = node.start('be');
    expect(await be.exited).toBe(134);
    node.start('be', ['--cn']);
    await until('it is up as a compute node', isUp);
    await node.kill('be');
    await node.install('3.3.15');
  });

  it('writes no cluster id into its storage, and is accepted as a BE by 3.3, which does not check the node type', async () => {
    await bootstrap(site, 1);
    node.start('cn');
    await fe.sql(`ALTER SYSTEM ADD BACKEND "${node.heartbeat}"`);
    await until(
      'the leader takes it for a BE',
      async () => (await fe.backend(node))?.['Alive'] === 'true',
    );
    expect(node.read('be/storage/cluster_id')).toBe('');
  });
});
