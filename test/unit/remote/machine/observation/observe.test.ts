import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:net';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError, type Problem } from '#deploy/base/error.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { findMisplacedData } from '#deploy/planner/world/disks/misplaced-data.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { UPGRADE_SETTING_NAMES } from '#deploy/planner/world/releases/upgrade-overrides.ts';
import {
  NO_CACHED_FACTS,
  observeScriptArguments,
  parseObservedMachine,
  readMachineStateCommand,
} from '#deploy/remote/machine/observation/observation.ts';
import { unseenNodesError } from '#deploy/remote/machine/observation/unseen-nodes.ts';
import type { AuditRecord } from '#deploy/report/run-report.ts';
import { deployed } from '../../../planner/plan/worlds.ts';
import {
  cluster,
  describeOnMachines,
  FE_DIGEST,
  HOST_DIGEST,
  Machine,
  sha256,
  shells,
} from '../machine.ts';

const machines: Machine[] = [];
const servers: Server[] = [];
afterEach(() => {
  for (const machine of machines.splice(0)) machine.remove();
  for (const server of servers.splice(0)) server.close();
});

function machine(...given: ConstructorParameters<typeof Machine>): Machine {
  const made = new Machine(...given);
  machines.push(made);
  return made;
}

async function look(
  m: Machine,
  host: CompiledHost = m.host,
  before = '',
): Promise<ObservedMachine> {
  const asked = Date.now();
  return parseObservedMachine(
    host,
    cluster,
    await m.exec(before + readMachineStateCommand(host)),
    asked,
  );
}

function problem(work: () => unknown): Problem {
  try {
    work();
  } catch (error) {
    if (error instanceof DeployError) return error.problem;
    throw error;
  }
  throw new Error('it was taken for an answer');
}

const write = (m: Machine, path: string, text: string): void => {
  mkdirSync(dirname(join(m.deploy, path)), { recursive: true });
  writeFileSync(join(m.deploy, path), text);
};

/** What an answer says, before anybody reads it. */
const factsIn = (stdout: string): string =>
  Buffer.from(stdout.trim().replace('seen ', ''), 'base64').toString();

/** Listens on a port of the kernel's choice. */
async function listen(port: number, address: string): Promise<{ server: Server; port: number }> {
  const server = createServer();
  await new Promise<void>(resolve => server.listen(port, address, resolve));
  const at = server.address();
  if (at === null || typeof at === 'string') throw new Error('no port');
  return { server, port: at.port };
}

/** Takes a port that is free on all addresses: for one address, Linux also offers those that other tests hold elsewhere. */
async function listener(address: string): Promise<number> {
  const { server: trial, port } = await listen(0, '0.0.0.0');
  await new Promise(resolve => trial.close(resolve));
  servers.push((await listen(port, address)).server);
  return port;
}

function wanting(m: Machine, query_port: number, address = m.host.address): CompiledHost {
  const { fe } = m.host;
  if (fe === null) throw new Error('no FE');
  return { ...m.host, address, fe: { ...fe, ports: { ...fe.ports, query_port } } };
}

/** Listeners on one port: other tests of this machine hold others. */
const on = (port: number, { listeners }: ObservedMachine) =>
  listeners.filter(one => one.port === port);

const id = sha256('container');
const inspected = (pid: number, labels: Readonly<Record<string, string>>) => [
  {
    Id: id,
    Image: 'sha256:abc',
    RestartCount: 2,
    Config: { Image: 'starrocks/fe-ubuntu:3.3.18', Labels: labels },
    State: {
      Status: 'running',
      Pid: pid,
      StartedAt: '2026-01-01T00:00:00Z',
      Health: { Status: 'healthy' },
    },
    Mounts: [{ Source: '/data/fe', Destination: '/opt/starrocks/fe/meta' }],
  },
];
const ours = {
  'starrocks-ha.cluster': 'analytics',
  'starrocks-ha.service': 'starrocks-fe',
  'starrocks-ha.digest': FE_DIGEST,
};
const listed = (name: string, image: string, labels: string, command = 'x') =>
  `${JSON.stringify({ Command: command, ID: name === 'starrocks-fe' ? id : sha256(name), Image: image, Labels: labels, Names: name })}\n`;

describeOnMachines(shells, 'reading the state of a machine with', shell => {
  it('finds no containers, files or data on a new machine', async () => {
    const m = machine(shell);
    const world = await look(m);
    expect(world).toMatchObject({
      docker: { known: true, value: { engine_version: '28.5.2', compose_version: '2.40.0' } },
      last_deploy: null,
      file_hashes: {},
      staged_digests: [],
      containers: [],
      foreign_starrocks: [],
      fe: {
        metadata: 'empty',
        cluster_id: null,
        state: {
          joined_cluster_id: null,
          joining: false,
          founding: false,
          metadata_refused: false,
          peers: [],
        },
      },
      be: { 'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: null } },
      image_ids_by_reference: {
        'starrocks/fe-ubuntu:3.3.18': null,
        'starrocks/be-ubuntu:3.3.18': null,
      },
      lock: null,
    });
    expect(world.memory_bytes).toBeGreaterThan(2 ** 28);
    expect(world.disks.map(disk => disk.path)).toEqual([
      m.deploy,
      `${m.deploy}/data/fe/meta`,
      `${m.deploy}/data/be/storage`,
      `${m.deploy}/data/be/second`,
    ]);
    for (const disk of world.disks) {
      expect(disk.total_bytes).toBeGreaterThan(disk.free_bytes);
      expect(disk.access).toBe('writable');
    }
    expect(Math.abs(world.clock_skew_ms)).toBeLessThan(60_000);
  });

  it('finds leftover FE metadata and state on a machine that no longer declares an FE', async () => {
    const m = machine(shell);
    write(m, 'data/fe/meta/image/VERSION', 'clusterId=12345\n');
    write(m, 'state/fe/member', '12345\n');
    write(m, 'data/fe/state/peers', '10.0.0.9\n');
    const { fe } = await look(m, { ...m.host, fe: null });
    expect(fe).toMatchObject({
      metadata: 'partial',
      cluster_id: '12345',
      state: { joined_cluster_id: '12345', peers: ['10.0.0.9'] },
    });
  });

  it('lists the mounted BE disks that are no longer in cluster.yaml and hold no tablets', async () => {
    const m = machine(shell);
    const disks = ['vacant', 'filled', 'not-mounted', 'not-made-by-a-BE'].map(name =>
      join(m.root, name),
    );
    const [vacant = '', filled = '', notMounted = '', notMade = ''] = disks;
    for (const disk of [vacant, filled, notMade])
      mkdirSync(join(disk, 'data/7'), { recursive: true });
    writeFileSync(join(filled, 'cluster_id'), '12345-3.3.18');
    // No heartbeat has come since it was added.
    writeFileSync(join(vacant, 'cluster_id'), '');
    mkdirSync(join(filled, 'data/7/10042'));
    mkdirSync(notMounted);
    const wanted = `${m.deploy}/data/be/storage`;
    mkdirSync(join(wanted, 'data'), { recursive: true });
    writeFileSync(join(wanted, 'cluster_id'), '12345-3.3.18');
    const labels = { ...ours, 'starrocks-ha.service': 'starrocks-be' };
    const mounts = [wanted, ...disks].map((Source, at) => ({
      Type: 'bind',
      Source,
      Destination: `/opt/starrocks/be/storage${at === 0 ? '' : `-${at}`}`,
    }));
    const log = { Source: m.root, Destination: '/opt/starrocks/be/log' };
    m.set(
      'ps',
      listed('starrocks-fe', 'starrocks/be-ubuntu:3.3.18', 'starrocks-ha.cluster=analytics'),
    );
    const found = inspected(4711, labels).map(one => ({ ...one, Mounts: [...mounts, log] }));
    m.set('inspect', JSON.stringify(found, null, 4));
    expect((await look(m)).undeclared_empty_folders).toEqual([vacant]);
  });

  it.each([
    ['3.3 and 3.4, in both places', ['image.9', 'v2/image.9'], 9],
    ['3.5 and later', ['v2/image.9', 'v2/image.112', 'v2/image.112.checksum'], 112],
    ['3.5 and later, beside one that an older release has left', ['image.40', 'v2/image.112'], 112],
  ])('finds the newest image of the metadata as written by %s', async (_, images, newest) => {
    const m = machine(shell, {});
    for (const image of images) write(m, `data/fe/meta/image/${image}`, 'x');
    expect((await look(m)).fe.image_journal_id).toBe(newest);
  });

  it('reports the disk size of a folder that the container still mounts while cluster.yaml names another', async () => {
    const m = machine(shell);
    const Mounts = [{ Source: m.root, Destination: '/opt/starrocks/fe/meta' }];
    m.set(
      'ps',
      listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', 'starrocks-ha.cluster=analytics'),
    );
    const found = inspected(4711, ours).map(one => ({ Name: '/starrocks-fe', ...one, Mounts }));
    m.set('inspect', JSON.stringify(found, null, 4));
    const [former] = (await look(m)).disks_of_old_folders ?? [];
    expect([former?.path, Number(former?.total_bytes) > 0]).toEqual([m.root, true]);
  });

  it('reads the deployed files, the deploy marker, staged uploads, node state and data folders', async () => {
    const m = machine(shell, { folder: `it's "there" $(x) é` });
    write(m, '.env', 'A=b\n');
    write(m, 'conf/fe/odd name\n.conf', 'x');
    write(m, 'conf/fe/half.starrocks-ha-new', 'left by a killed move');
    write(
      m,
      'data/fe/meta/image/ROLE',
      '#x\nhostType=IP\nname=10.0.0.2_9010_1764\nrole=FOLLOWER\n',
    );
    write(m, 'data/fe/meta/image/VERSION', '#x\nclusterId=12345\ntoken=t\n');
    write(m, 'data/fe/meta/bdb/00000000.jdb', 'x');
    for (const image of ['image.9', 'image.112', 'image.ckpt'])
      write(m, `data/fe/meta/image/${image}`, 'x');
    write(
      m,
      'state/fe/switches',
      `${UPGRADE_SETTING_NAMES.map(key => `${key} 7\n`).join('')}unhealthy 4\n`,
    );
    write(m, 'data/fe/state/member', '12345\n');
    write(m, 'data/fe/state/peers', '10.0.0.2\n10.0.0.3\n');
    write(m, 'state/fe/peers', '10.0.0.3\nno machine\n');
    for (const name of ['joining', 'refused']) write(m, `state/fe/${name}`, '');
    write(m, 'state/fe/changed-settings', 'qe_slow_log_ms disable_balance ');
    write(m, 'state/be/member', '12345\n/opt/starrocks/be/storage\n');
    write(m, 'data/be/storage/cluster_id', '12345-3.3.18');
    write(m, 'data/be/second/cluster_id', '');
    write(m, 'state/deployed.json', '{"cluster":"analytics","commit":"abc"}');
    mkdirSync(join(m.deploy, '.staged', HOST_DIGEST), { recursive: true });
    mkdirSync(join(m.deploy, '.staged/.new.XyZ'), { recursive: true });
    m.set('pulled', '');
    const world = await look(m);
    expect(world.file_hashes['.env']).toBe(sha256('A=b\n'));
    expect(Object.keys(world.file_hashes)).toEqual(['.env', expect.stringContaining('odd name')]);
    expect(world.staged_digests).toEqual([HOST_DIGEST]);
    expect(world.last_deploy).toMatchObject({ cluster: 'analytics', commit: 'abc' });
    expect(world.fe).toEqual({
      metadata: 'whole',
      image_journal_id: 112,
      image_file: { bytes: 1, age_seconds: expect.toSatisfy(age => age >= 0 && age < 600) },
      cluster_id: '12345',
      node_name: '10.0.0.2_9010_1764',
      role: 'FOLLOWER',
      possibly_older_folders: [expect.objectContaining({ evidence: 'write' })],
      state: {
        joined_cluster_id: '12345',
        joining: true,
        founding: false,
        metadata_refused: true,
        peers: ['10.0.0.2', '10.0.0.3'],
        settings_before_upgrade: Object.fromEntries(UPGRADE_SETTING_NAMES.map(key => [key, '7'])),
        unhealthy_tablets_before: 4,
        changed_settings: ['qe_slow_log_ms', 'disable_balance'],
      },
    });
    expect(world.be).toEqual({
      'starrocks-be': {
        storage: 'partial',
        cluster_id: '12345',
        joined_cluster_id: '12345',
        is_unclaimed: true,
      },
    });
    expect(world.image_ids_by_reference['starrocks/fe-ubuntu:3.3.18']).toBe(
      'sha256:starrocks/fe-ubuntu:3.3.18',
    );
  });

  it('flags data as possibly outdated if state/ has a newer timestamp or no record of it', async () => {
    const m = machine(shell);
    const [image = '', storage = ''] = ['data/fe/meta/image', 'data/be/storage'].map(path =>
      join(m.deploy, path),
    );
    for (const file of ['image/ROLE', 'image/VERSION', 'bdb/00000000.jdb'])
      write(m, `data/fe/meta/${file}`, 'x');
    write(m, 'data/be/storage/cluster_id', '7-3.3.18');
    await m.exec(
      `find ${m.deploy}/data -exec touch -d @1000 {} + && touch -d @2000 ${m.deploy}/data/fe/meta/bdb/*`,
    );
    const doubts = async () =>
      look(m).then(({ fe, be }) => [
        fe.possibly_older_folders,
        be['starrocks-be']?.possibly_older_folders,
      ]);
    expect(await doubts()).toEqual([
      [{ path: image, evidence: 'write', epoch_seconds: 2000 }],
      [{ path: storage, evidence: 'write', epoch_seconds: 1000 }],
    ]);

    write(m, 'state/fe/member', '7\n');
    write(m, 'state/be/member', '7\n/opt/starrocks/be/storage\n');
    // The second disk is new: the BE has given it a cluster id, and has no stamp there yet.
    write(m, 'data/be/second/cluster_id', '7-3.3.18');
    for (const folder of ['state/fe', 'state/be'])
      write(m, `${folder}/starrocks-ha.stamp`, '100\n');
    write(m, 'data/fe/meta/image/starrocks-ha.stamp', '99\n');
    expect(await doubts()).toEqual(
      [image, storage].map(path => [{ path, evidence: 'stamp', epoch_seconds: 100 }]),
    );

    for (const folder of ['data/fe/meta/image', 'data/be/storage'])
      write(m, `${folder}/starrocks-ha.stamp`, '100\n');
    expect(await doubts()).toEqual([undefined, undefined]);
  });

  it('finds a storage folder that has the id of another BE', async () => {
    const m = machine(shell);
    write(m, 'state/be/member', '7\n/opt/starrocks/be/storage\n');
    for (const folder of ['state/be', 'data/be/storage', 'data/be/second'])
      write(m, `${folder}/starrocks-ha.owner`, 'a\n');
    for (const folder of ['storage', 'second'])
      write(m, `data/be/${folder}/cluster_id`, '7-3.3.18');
    expect((await look(m)).misplaced_folders).toBeUndefined();
    write(m, 'data/be/second/starrocks-ha.owner', 'b\n');
    const { misplaced_folders, be } = await look(m);
    expect(misplaced_folders).toEqual([
      { service: 'starrocks-be', path: join(m.deploy, 'data/be/second') },
    ]);
    expect(be['starrocks-be']?.is_unclaimed).toBeUndefined();
    expect(be['starrocks-be']?.owner_id).toBe('a');
  });

  it.each([
    ['is free if its BE has left it empty', {}, 0],
    ['is misplaced if it holds a tablet', { 'data/be/second/data/0/10001/a.dat': '' }, 1],
    ['is misplaced while its BE is a member', { 'state/be-1/member': '7\n' }, 1],
    [
      'is misplaced where this BE had data',
      { 'state/be/member': '7\n/opt/starrocks/be/storage-1\n' },
      1,
    ],
  ])('the folder of another BE %s', async (_, files: Readonly<Record<string, string>>, count) => {
    const m = machine(shell);
    write(m, 'state/be/member', '7\n/opt/starrocks/be/storage\n');
    for (const folder of ['state/be', 'data/be/storage'])
      write(m, `${folder}/starrocks-ha.owner`, 'a\n');
    for (const folder of ['state/be-1', 'data/be/second'])
      write(m, `${folder}/starrocks-ha.owner`, 'b\n');
    for (const folder of ['storage', 'second'])
      write(m, `data/be/${folder}/cluster_id`, '7-3.3.18');
    mkdirSync(join(m.deploy, 'data/be/second/data/0'), { recursive: true });
    for (const [path, text] of Object.entries(files)) write(m, path, text);
    expect((await look(m)).misplaced_folders ?? []).toHaveLength(count);
  });

  it('accepts the data under a restored system disk after the command of the hint', async () => {
    const m = machine(shell);
    m.fakeCommand('sudo', 'exec "$@"');
    write(m, 'state/be/member', '7\n/opt/starrocks/be/storage\n');
    write(m, 'state/be/starrocks-ha.owner', 'before-the-rejoin\n');
    write(m, 'data/be/storage/starrocks-ha.owner', 'a\n');
    write(m, 'data/be/storage/cluster_id', '7-3.3.18');
    const desired = { ...cluster, hosts: [m.host] };
    const world = { ...deployed(desired), hosts: { [m.host.address]: knownValue(await look(m)) } };
    const [hint = ''] = readOnlyView(desired, world).backends.map(
      node => findMisplacedData(node)?.advice.hint,
    );
    expect(hint).toContain('system disk');
    await m.exec(hint.split('`')[1] ?? '');
    expect((await look(m)).misplaced_folders).toBeUndefined();
  });

  it('finds the data of an empty folder on another disk, unless it is that of another BE', async () => {
    const m = machine(shell);
    const disk = join(m.deploy, 'disk2');
    m.fakeCommand('df', `echo head; shift; for one; do echo "dev 100 50 50 50% ${disk}"; done`);
    write(m, 'state/fe/member', '7\n');
    write(m, 'state/be/member', '7\n/opt/starrocks/be/storage\n');
    write(m, 'state/be/starrocks-ha.owner', 'a\n');
    expect((await look(m)).misplaced_folders).toBeUndefined();
    write(m, 'disk2/fe/meta/image/VERSION', 'clusterId=7\n');
    write(m, 'disk2/storage/cluster_id', '7-3.3.18');
    write(m, 'disk2/storage/starrocks-ha.owner', 'a\n');
    const metadata = {
      service: 'starrocks-fe',
      path: join(m.deploy, 'data/fe/meta'),
      found_in: `${disk}/fe/meta`,
    };
    expect((await look(m)).misplaced_folders).toEqual([
      metadata,
      {
        service: 'starrocks-be',
        path: join(m.deploy, 'data/be/storage'),
        found_in: `${disk}/storage`,
      },
    ]);
    write(m, 'disk2/storage/starrocks-ha.owner', 'b\n');
    expect((await look(m)).misplaced_folders).toEqual([metadata]);
  });

  it('does not call metadata misplaced that a rejoining FE writes during the observation', async () => {
    const m = machine(shell);
    write(m, 'state/fe/member', '7\n');
    write(m, 'data/fe/meta/image/ROLE', 'role=FOLLOWER\n');
    const writeVersion = `echo clusterId=7 >'${m.deploy}/data/fe/meta/image/VERSION'`;
    m.fakeCommand('df', `${writeVersion}; exec /usr/bin/df "$@"`);
    expect((await look(m)).misplaced_folders).toBeUndefined();
  });

  it('reads the name of an FE with an IPv6 address as Java wrote it, and its peers', async () => {
    const m = machine(shell);
    write(m, 'data/fe/meta/image/ROLE', 'name=fd00\\:\\:2_9010_1764\nrole=FOLLOWER\n');
    write(m, 'data/fe/meta/image/VERSION', 'clusterId=7\n');
    write(m, 'data/fe/meta/bdb/1.jdb', 'x');
    write(m, 'state/fe/peers', 'fd00::3\n');
    expect((await look(m)).fe).toMatchObject({
      node_name: 'fd00::2_9010_1764',
      state: { peers: ['fd00::3'] },
    });
  });

  it('finds both metadata checkpoints (FE and StarMgr) of a cluster on object storage', async () => {
    const m = machine(shell);
    write(m, 'data/fe/meta/image/ROLE', 'role=FOLLOWER\n');
    write(m, 'data/fe/meta/image/VERSION', 'clusterId=7\nrunMode=shared_data\n');
    expect((await look(m)).fe).toMatchObject({ shared_data: true, storage_image_journal_id: null });
    for (const image of ['v2/image.9', 'starmgr/image.9', 'starmgr/image.12', 'starmgr/image.ckpt'])
      write(m, `data/fe/meta/image/${image}`, 'x');
    expect((await look(m)).fe).toMatchObject({ image_journal_id: 9, storage_image_journal_id: 12 });
  });

  it.each([
    ['is empty', '# /dev/sdb %/data ext4\n/dev/sda / ext4\n', false],
    [
      'is empty and whose disk is not mounted',
      '/dev/sda / ext4\n\n/dev/sdb %/data/be/second/ ext4 nofail\n',
      true,
    ],
  ])('reports a storage folder as lost if it once had data and %s', async (_, fstab, unmounted) => {
    const m = machine(shell);
    write(m, 'data/be/storage/cluster_id', '12345-3.3.18');
    write(m, 'data/be/second/other', 'x');
    write(m, 'state/be/member', '12345\n/opt/starrocks/be/storage\n/opt/starrocks/be/storage-1\n');
    m.variables['LIBMOUNT_FSTAB'] = join(m.root, 'fstab');
    writeFileSync(join(m.root, 'fstab'), fstab.replaceAll('%', m.deploy));
    const lost = [{ path: `${m.deploy}/data/be/second`, unmounted }];
    expect((await look(m)).be['starrocks-be']).toMatchObject({
      storage: 'partial',
      lost_folders: lost,
    });
    // A disk that was added has never had data.
    write(m, 'state/be/member', '12345\n/opt/starrocks/be/storage\n');
    expect((await look(m)).be['starrocks-be']).not.toHaveProperty('lost_folders');
  });

  it('reports an emptied folder of an adopted BE as lost, although no start script has recorded it', async () => {
    const m = machine(shell);
    const storage = `${m.deploy}/data/be/storage`;
    const lostWith = async (state: object) => {
      const [usual] = inspected(1, {});
      const Mounts = [{ Source: storage, Destination: '/opt/starrocks/be/storage' }];
      const Config = { Image: 'starrocks/be-ubuntu:3.3.18', Labels: null, Env: [] };
      const State = { ...usual?.State, ...state };
      m.set(
        'inspect',
        JSON.stringify([{ ...usual, Name: '/starrocks-be', Config, Mounts, State }]),
      );
      return (await look(m)).be['starrocks-be']?.lost_folders;
    };
    m.set('ps', listed('starrocks-be', 'starrocks/be-ubuntu:3.3.18', ''));
    write(m, 'state/adopted', `starrocks-be ${id} ${FE_DIGEST}\n`);
    // A BE makes this folder again for the next tablet. The container does not mount the second disk, which is new.
    write(m, 'data/be/storage/data/0', '');
    expect(await lostWith({})).toEqual([{ path: storage, unmounted: false }]);
    expect(
      await lostWith({ StartedAt: new Date().toISOString() }),
      'before its first heartbeat',
    ).toBeUndefined();

    m.variables['LIBMOUNT_FSTAB'] = join(m.root, 'fstab');
    writeFileSync(join(m.root, 'fstab'), `/dev/sdb ${storage} ext4\n`);
    expect(await lostWith({})).toEqual([{ path: storage, unmounted: true }]);
    write(m, 'data/be/storage/cluster_id', '12345-3.3.18');
    expect(await lostWith({})).toBeUndefined();
  });

  it('names the disk of each data folder, and new folders whose disk is not mounted', async () => {
    const m = machine(shell);
    write(m, 'data/be/storage/cluster_id', '12345-3.3.18');
    m.variables['LIBMOUNT_FSTAB'] = join(m.root, 'fstab');
    writeFileSync(join(m.root, 'fstab'), `/dev/sdb ${m.deploy}/data ext4\n`);
    const { disks, unmounted_folders } = await look(m);
    const mounts = disks.map(({ mount_point = '' }) => mount_point);
    expect(
      mounts.filter(mount => !`${m.deploy}/`.startsWith(mount === '/' ? '/' : `${mount}/`)),
    ).toEqual([]);
    expect(unmounted_folders).toContain(`${m.deploy}/data/fe/meta`);
    expect(unmounted_folders).not.toContain(`${m.deploy}/data/be/storage`);
    expect(unmounted_folders).not.toContain(m.deploy);
  });

  it('takes no record of `doctor --fix` for a sign that the disk of deploy_dir is mounted', async () => {
    const m = machine(shell);
    write(m, 'state/history/doctor/1.json', '{}');
    m.variables['LIBMOUNT_FSTAB'] = join(m.root, 'fstab');
    writeFileSync(join(m.root, 'fstab'), `/dev/sdb ${m.deploy} ext4\n`);
    expect((await look(m)).unmounted_folders).toContain(m.deploy);
    write(m, 'state/deployed.json', '{"cluster":"analytics"}');
    expect((await look(m)).unmounted_folders).not.toContain(m.deploy);
  });

  it('takes the empty state/ that Docker creates at a boot for no sign that the disk is mounted', async () => {
    const m = machine(shell);
    mkdirSync(join(m.deploy, 'state'), { recursive: true });
    m.variables['LIBMOUNT_FSTAB'] = join(m.root, 'fstab');
    writeFileSync(join(m.root, 'fstab'), `/dev/sdb ${m.deploy} ext4\n`);
    expect((await look(m)).unmounted_folders).toContain(m.deploy);
  });

  it('reports a mounted file that is gone, or has got other content since the start of its container', async () => {
    const m = machine(shell);
    const file = join(m.deploy, 'keystore');
    const machine_files = [{ host: file, container: '/keystore' }];
    const host = { ...m.host, fe: m.host.fe && { ...m.host.fe, machine_files } };
    const seenAfterStartAt = async (StartedAt: string) => {
      const [usual] = inspected(1, ours);
      const Mounts = [{ Source: file, Destination: '/keystore' }];
      m.set(
        'inspect',
        JSON.stringify([{ ...usual, Mounts, State: { ...usual?.State, StartedAt } }]),
      );
      const { missing_files, containers } = await look(m, host);
      return { missing: missing_files, changed: containers[0]?.changed_files };
    };
    const longAgo = '2020-01-01T00:00:00Z';
    m.set(
      'ps',
      listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', 'starrocks-ha.cluster=analytics'),
    );
    expect(await seenAfterStartAt(longAgo)).toEqual({ missing: [file] });

    write(m, 'keystore', 'new');
    expect(await seenAfterStartAt(longAgo)).toEqual({ changed: [file] });
    expect(await seenAfterStartAt(new Date().toISOString())).toEqual({});

    write(m, 'state/fe/mounted.sha256', `${sha256('new')}  ${file}\n`);
    expect(await seenAfterStartAt(longAgo), 'only written again').toEqual({});
  });

  describe('the cost of mounted files', () => {
    /** Both nodes mount these files, and a run has recorded their content at this time. */
    function mounting(names: readonly string[], recordedAt: Date) {
      const m = machine(shell);
      const machine_files = names.map(name => ({
        host: join(m.root, name),
        container: `/${name}`,
      }));
      for (const { host } of machine_files) writeFileSync(host, 'same');
      for (const note of ['state/fe/mounted.sha256', 'state/be/mounted.sha256']) {
        write(m, note, machine_files.map(({ host }) => `${sha256('same')}  ${host}\n`).join(''));
        utimesSync(join(m.deploy, note), recordedAt, recordedAt);
      }

      const asked = join(m.root, 'asked');
      const watch = (program: string, action = '') =>
        m.fakeCommand(
          program,
          `case "$*" in *.jar) echo "$*" >>${asked}; ${action} ;; esac; PATH=\${PATH#*:}; exec ${program} "$@"`,
        );
      const host = {
        ...m.host,
        fe: m.host.fe && { ...m.host.fe, machine_files },
        be: m.host.be.map(be => ({ ...be, machine_files })),
      };
      const askedFiles = () =>
        existsSync(asked) ? readFileSync(asked, 'utf8').match(/\w+\.jar/g) : [];
      return { root: m.root, watch, askedFiles, observe: () => look(m, host) };
    }

    it('reads no file that is older than the record', async () => {
      const { watch, askedFiles, observe } = mounting(['a.jar'], new Date(Date.now() + 60_000));
      watch('sha256sum');
      await observe();
      expect(askedFiles()).toEqual([]);
    });

    it('reads a newer file once for all nodes, and no large one', async () => {
      const { root, watch, askedFiles, observe } = mounting(['a.jar', 'large.jar'], new Date(0));
      truncateSync(join(root, 'large.jar'), 2 ** 30);
      watch('sha256sum');
      await observe();
      expect(askedFiles()).toEqual(['a.jar']);
    });

    it('asks once for each file on a mount that hangs, calls it unanswered, and still sees the others', async () => {
      const { root, watch, askedFiles, observe } = mounting(
        ['a.jar', 'b.jar', 'gone.xml'],
        new Date(0),
      );
      rmSync(join(root, 'gone.xml'));
      watch('stat', 'exec sleep 600');
      expect(await observe()).toMatchObject({
        unanswered_files: [join(root, 'a.jar'), join(root, 'b.jar')],
        missing_files: [join(root, 'gone.xml')],
      });
      expect(askedFiles()?.sort()).toEqual(['a.jar', 'b.jar']);
    });
  });

  it('tells a start that Docker has failed at from a stop', async () => {
    const m = machine(shell);
    const [usual] = inspected(0, ours);
    const hasFailedWith = async (error: string) => {
      m.set(
        'inspect',
        JSON.stringify([{ ...usual, State: { ...usual?.State, Status: 'exited', Error: error } }]),
      );
      return (await look(m)).containers[0]?.has_failed_to_start;
    };
    m.set(
      'ps',
      listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', 'starrocks-ha.cluster=analytics'),
    );
    expect([await hasFailedWith('not a directory'), await hasFailedWith('')]).toEqual([
      true,
      undefined,
    ]);
  });

  it('reads state files from another version of this tool, with missing and unknown fields', async () => {
    const m = machine(shell);
    write(m, 'data/fe/meta/image/ROLE', 'role=FOLLOWER\n');
    write(m, 'data/fe/meta/image/VERSION', 'clusterId=7\n');
    write(m, 'data/fe/meta/bdb/1.jdb', 'x');
    write(m, 'state/fe/member', '7\n');
    write(m, 'state/fe/of-a-later-version', 'x');
    write(m, 'state/deployed.json', '{"cluster":"analytics","of_a_later_version":{"a":1}}');
    const { fe, last_deploy } = await look(m);
    expect(last_deploy).toEqual({
      cluster: 'analytics',
      repository: '',
      commit: '',
      run: '',
      time: '',
    });
    expect(fe).toEqual({
      metadata: 'whole',
      image_journal_id: null,
      cluster_id: '7',
      role: 'FOLLOWER',
      state: {
        joined_cluster_id: '7',
        joining: false,
        founding: false,
        metadata_refused: false,
        peers: [],
        settings_before_upgrade: null,
      },
    });
  });

  it('reports which Docker images are missing', async () => {
    const m = machine(shell);
    const [fe, be] = ['starrocks/fe-ubuntu:3.3.18', 'starrocks/be-ubuntu:3.3.18'] as const;
    m.set('pulled', '');
    m.set('not-pulled', `${fe}\n`);
    expect((await look(m)).image_ids_by_reference).toEqual({ [fe]: null, [be]: `sha256:${be}` });
  });

  it('reports the disk size of the other folders if df fails for one of them', async () => {
    const m = machine(shell);
    m.fakeCommand('df', 'case "$*" in *second*) exit 1 ;; esac; exec /usr/bin/df "$@"');
    mkdirSync(join(m.deploy, 'data/be/second'), { recursive: true });
    const { disks } = await look(m);
    expect(
      disks.map(({ path, total_bytes }) => [path.replace(m.deploy, ''), total_bytes > 0]),
    ).toEqual([
      ['', true],
      ['/data/fe/meta', true],
      ['/data/be/storage', true],
      ['/data/be/second', false],
    ]);
  });

  it('does not mix up the disk sizes of folders if one is on a file system without a size', async () => {
    const m = machine(shell);
    // As uutils leaves out the line of such a one, unless it is to show all.
    m.fakeCommand(
      'df',
      'case $1 in -*a*) exec /usr/bin/df "$@" ;; esac; /usr/bin/df "$@" | sed "/ [/]proc$/d"',
    );
    const { fe } = m.host;
    if (fe === null) throw new Error('no FE');
    const folders = fe.folders.map(folder =>
      folder.use === 'meta' ? { ...folder, host: '/proc/meta' } : folder,
    );
    const { disks } = await look(m, { ...m.host, fe: { ...fe, folders } });
    expect(disks.filter(({ total_bytes }) => total_bytes === 0).map(({ path }) => path)).toEqual([
      '/proc/meta',
    ]);
  });

  it("lists a hand-made container separately, and as one of the cluster's once it is adopted", async () => {
    const m = machine(shell);
    m.set('ps', listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', ''));
    const made = {
      ...inspected(1, {})[0],
      Name: '/starrocks-fe',
      Config: {
        Image: 'starrocks/fe-ubuntu:3.3.18',
        Labels: null,
        Env: ['HTTP_PORT=8030', 'A=b=c', 'B=1', 'C=2'],
      },
      HostConfig: { NetworkMode: 'host', RestartPolicy: { Name: 'always' } },
    };
    m.set('inspect', JSON.stringify([made]));
    m.set('exec', 'http_port = 8030\n');
    m.set('image-env', `other ["A=b=c"]\nsha256:abc ["B=1","C=3","D=4"]\nwithout null\n`);
    const before = await look(m);
    expect([before.containers, before.foreign_starrocks.length]).toEqual([[], 1]);
    expect(before.hand_made_containers).toEqual([
      {
        service: 'starrocks-fe',
        id,
        image: 'starrocks/fe-ubuntu:3.3.18',
        state: 'running',
        started_at: '2026-01-01T00:00:00Z',
        network: 'host',
        restart_policy: 'always',
        mount_sources_by_target: { '/opt/starrocks/fe/meta': '/data/fe' },
        env: { HTTP_PORT: '8030', A: 'b=c', B: '1', C: '2' },
        image_env_names: ['B'],
        conf_text: 'http_port = 8030\n',
        conf_differences: [],
        data_folders: ['/data/fe'],
      },
    ]);
    write(m, 'state/adopted', `starrocks-fe ${id} ${FE_DIGEST}\n`);
    const after = await look(m);
    expect([after.hand_made_containers, after.foreign_starrocks]).toEqual([[], []]);
    expect(after.containers.map(one => [one.service, one.digest])).toEqual([
      ['starrocks-fe', FE_DIGEST],
    ]);
  });

  it.each([
    [{ NanoCpus: 2_500_000_000 }, { cpus: 2.5 }],
    [{ CpuQuota: 400_000 }, { cpus: 4 }],
    [{ CpuQuota: 100_000, CpuPeriod: 50_000 }, { cpus: 2 }],
    [{ CpuQuota: -1, Ulimits: [{ Name: 'core', Hard: 0 }] }, { limits: { core: 0 } }],
    [
      {
        CpusetCpus: '0-7',
        Ulimits: [
          { Name: 'memlock', Hard: -1 },
          { Name: 'nofile', Hard: 65_536 },
        ],
      },
      { cpuset: '0-7', limits: { memlock: -1 } },
    ],
    [{ NanoCpus: 0, CpuQuota: 0, CpuPeriod: 0, Ulimits: null }, {}],
  ])('reads the limits of a container that a person made: %j', async (config, expected) => {
    const m = machine(shell);
    m.set('ps', listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', ''));
    const made = {
      ...inspected(1, {})[0],
      Name: '/starrocks-fe',
      Config: { Image: 'a', Labels: null },
      HostConfig: config,
    };
    m.set('inspect', JSON.stringify([made]));
    const [{ cpu_limit, cpuset, ulimits_by_name } = {}] = (await look(m)).hand_made_containers;
    expect({ cpus: cpu_limit, cpuset, limits: ulimits_by_name }).toEqual(expected);
  });

  it("searches the FE's metadata folder also on a machine that declares no FE", () => {
    const { host } = machine(shell);
    const asked = (more: Partial<typeof host>) =>
      observeScriptArguments({ ...host, fe: null, ...more }, NO_CACHED_FACTS).slice(2, 5);
    expect(asked({})).toEqual(
      ['data/fe/meta', 'state/fe', 'data/fe/state'].map(path => `${host.deploy_dir}/${path}`),
    );
    expect(asked({ fe_meta: '/data/meta' })).toEqual([
      '/data/meta',
      `${host.deploy_dir}/state/fe`,
      '/data/meta.state',
    ]);
  });

  it('reports incomplete FE metadata as partial', async () => {
    const m = machine(shell);
    write(m, 'data/fe/meta/image/ROLE', 'x');
    expect((await look(m)).fe?.metadata).toBe('partial');
  });

  it('reports the exit code and OOM kill of a container that Docker is restarting', async () => {
    const m = machine(shell);
    const labels = Object.entries(ours).map(([key, value]) => `${key}=${value}`);
    m.set('ps', listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', labels.join(',')));
    const [one] = inspected(1, ours);
    const State = { ...one?.State, Status: 'restarting', ExitCode: 137, OOMKilled: true };
    m.set('inspect', JSON.stringify([{ ...one, State }]));
    expect((await look(m)).containers[0]).toMatchObject({
      restarts: 2,
      exit: { code: 137, oom_killed: true },
    });
  });

  it('reports FE metadata as partial if its journal is gone, even though other BDB files remain', async () => {
    const m = machine(shell);
    for (const name of [
      'image/ROLE',
      'image/VERSION',
      'bdb/je.lck',
      'bdb/je.info.0',
      'bdb/je.config.csv',
    ])
      write(m, `data/fe/meta/${name}`, 'x');
    expect((await look(m)).fe.metadata).toBe('partial');
    write(m, 'data/fe/meta/bdb/00000000.jdb', 'x');
    expect((await look(m)).fe.metadata).toBe('whole');
  });

  it('finds the line with which the kernel killed a node that Docker has restarted', async () => {
    const m = machine(shell);
    const [fe] = inspected(1, ours);
    m.set('ps', listed('starrocks-fe', 'x', 'starrocks-ha.cluster=analytics'));
    m.set(
      'inspect',
      JSON.stringify([{ ...fe, State: { ...fe?.State, StartedAt: new Date().toISOString() } }]),
    );
    m.fakeCommand(
      'dmesg',
      'read -r now _ </proc/uptime; echo "[ $now] Out of memory: Killed process 7 (java) total-vm:1kB"',
    );
    expect((await look(m)).recent_exits).toEqual({
      'starrocks-fe': { kernel_line: 'Out of memory: Killed process 7 (java)' },
    });
  });

  it('finds a cluster that this program has deployed into another folder', async () => {
    const m = machine(shell);
    m.set('ps', listed('starrocks-fe', 'x', 'starrocks-ha.cluster=billing'));
    m.set('inspect', JSON.stringify(inspected(1, { ...ours, 'starrocks-ha.cluster': 'billing' })));
    expect((await look(m)).neighbour_cluster).toBe('billing');
  });

  it('runs no `find` in the folder of the login, which root may be unable to open', async () => {
    const m = machine(shell);
    m.fakeCommand(
      'find',
      `[ "$PWD" != '${m.temporary}' ] || exit 1; PATH=\${PATH#*:}; exec find "$@"`,
    );
    expect(await look(m, m.host, `cd '${m.temporary}' && `)).toMatchObject({ last_deploy: null });
  });

  it('finds this cluster’s containers, and lists other StarRocks containers as foreign', async () => {
    const m = machine(shell);
    const labels = Object.entries(ours)
      .map(([key, value]) => `${key}=${value}`)
      .join(',');
    m.set(
      'ps',
      listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', labels) +
        listed('theirs', 'starrocks/be-ubuntu:3.1', '') +
        listed('other', 'x', 'starrocks-ha.cluster=other') +
        listed('web', 'nginx', 'a=b'),
    );
    m.set('inspect', JSON.stringify(inspected(1, ours)));
    const world = await look(m);
    expect(world.containers).toEqual([
      {
        service: 'starrocks-fe',
        digest: FE_DIGEST,
        image: 'starrocks/fe-ubuntu:3.3.18',
        image_id: 'sha256:abc',
        state: 'running',
        health: 'healthy',
        started_at: '2026-01-01T00:00:00Z',
        restarts: 2,
        mount_sources_by_target: { '/opt/starrocks/fe/meta': '/data/fe' },
      },
    ]);
    expect(world.foreign_starrocks).toEqual([
      'the container theirs (starrocks/be-ubuntu:3.1)',
      'the container other of the cluster other of this program',
    ]);
  });

  it.each([
    [
      'is down',
      'Cannot connect to the Docker daemon at unix:///x. Is the docker daemon running?\n',
      /is not running/,
    ],
    [
      'may not be used',
      'permission denied while trying to connect to the Docker daemon socket\n',
      /may not use it/,
    ],
    ['fails otherwise', 'something odd\nhappened.\n', /^something odd happened$/],
  ])('reports a Docker that %s, and still reads the other facts', async (_, said, reason) => {
    const m = machine(shell);
    m.set('said', said);
    const world = await look(m);
    expect(world.docker).toMatchObject({ known: false, reason: expect.stringMatching(reason) });
    expect(!world.docker.known && world.docker.cause === 'forbidden').toBe(
      said.includes('permission denied'),
    );
    expect(world.fe?.metadata).toBe('empty');
  });

  it('reports a missing Compose plugin, and still reads the other facts', async () => {
    const m = machine(shell);
    m.set('no-compose', '');
    const world = await look(m);
    expect(world.docker).toEqual({
      known: false,
      cause: 'no-compose',
      reason: 'the Compose plugin (docker compose, v2) is missing',
    });
    expect(world.fe?.metadata).toBe('empty');
  });

  it('reports that the docker command is really podman', async () => {
    const m = machine(shell);
    m.set('version', 'podman version 5.8.6');
    expect((await look(m)).docker).toEqual({
      known: false,
      cause: 'podman',
      reason: 'its command docker is podman, and Docker Engine is not installed',
    });
  });

  it('reports a Compose plugin older than 2.6 as too old', async () => {
    const m = machine(shell);
    m.set('compose-version', '2.5.1');
    const reason = 'the Compose plugin is 2.5.1, but a deploy needs 2.6 or later';
    expect((await look(m)).docker).toEqual({ known: false, cause: 'no-compose', reason });
    m.set('compose-version', 'v2.6.0');
    expect((await look(m)).docker.known).toBe(true);
  });

  it.each([
    [
      'a snap',
      '/var/snap/docker/common/var-lib-docker',
      "it is Docker from Ubuntu's snap, which cannot see /",
    ],
    [
      'rootless',
      '/home/ann/docker\n["name=seccomp,profile=builtin","name=rootless"]',
      'it is rootless Docker, whose',
    ],
    [
      'one with other users',
      '/var/lib/docker/165536.165536\n["name=userns"]',
      'it has `userns-remap`, with which',
    ],
    ['podman behind the socket', '/var/lib/containers/storage', 'podman answers in its place'],
    [
      'Docker Desktop',
      '/var/lib/docker\nname docker-desktop\nsystem Docker Desktop',
      'it is Docker Desktop, whose',
    ],
  ])('reports an unsupported Docker installation, with a fix: %s', async (_, info, reason) => {
    const m = machine(shell);
    m.set('info', `${info}\n`);
    expect((await look(m)).docker).toEqual({
      known: false,
      reason: expect.stringContaining(reason),
      fix: expect.stringMatching(/./),
    });
  });

  it('accepts a Docker that has already run a container of the cluster, unless it is on another machine', async () => {
    const m = machine(shell);
    m.set(
      'ps',
      listed('starrocks-fe', 'starrocks/fe-ubuntu:3.3.18', 'starrocks-ha.cluster=analytics'),
    );
    m.set('info', '/var/snap/docker/common/var-lib-docker\nname db-9\n');
    const never = inspected(1, {}).map(one => ({
      ...one,
      State: { ...one.State, StartedAt: '0001-01-01T00:00:00Z' },
    }));
    m.set('inspect', JSON.stringify(never, null, 4));
    expect((await look(m)).docker.known).toBe(false);
    m.set('inspect', JSON.stringify(inspected(1, {}), null, 4));
    expect((await look(m)).docker.known).toBe(true);
    expect(m.calls.filter(call => call.startsWith('info'))).toHaveLength(1);
    m.variables['DOCKER_HOST'] = 'tcp://db-9:2375';
    expect((await look(m)).docker).toMatchObject({
      reason: 'the command docker reaches the Docker of another machine, db-9',
    });
  });

  it('finds the machines that were removed while unreachable, also in the records of 0.5.0', async () => {
    const m = machine(shell);
    const history = join(m.deploy, 'state/history');
    mkdirSync(history, { recursive: true });
    const records: Partial<AuditRecord>[] = [
      { notes: ['10.0.0.4 leaves the cluster unseen: it is off.'] },
      { removed_while_unreachable: ['10.0.0.5', 'fd00::6'], problems: ['10.0.0.7'] },
      { why: '"removed_while_unreachable":["10.0.0.8"]' },
    ];
    for (const [at, record] of records.entries())
      writeFileSync(join(history, `${at}.json`), JSON.stringify(record));
    expect((await look(m)).hosts_removed_while_unreachable).toEqual([
      '10.0.0.4',
      '10.0.0.5',
      'fd00::6',
    ]);
  });

  it('skips lines of `docker ps` that have an unexpected form', async () => {
    const m = machine(shell);
    const theirs = {
      Id: id,
      Names: ['starrocks-fe'],
      Image: 'starrocks/fe-ubuntu:3.3.18',
      Labels: { a: 'b' },
    };
    m.set(
      'ps',
      `${JSON.stringify(theirs)}\nnull\n7\nno JSON\n${listed('theirs', 'starrocks/be-ubuntu:3.1', '')}`,
    );
    expect((await look(m)).foreign_starrocks).toEqual([
      'the container theirs (starrocks/be-ubuntu:3.1)',
    ]);
  });

  it('reports that Docker is not installed', async () => {
    const m = machine(shell);
    const { stdout } = await m.exec(readMachineStateCommand(m.host));
    const facts = factsIn(stdout);
    const reason = 'not-installed';
    const changed = facts.replace(
      'docker 13\n28.5.2\n2.40.0\n',
      `docker-error ${reason.length}\n${reason}\n`,
    );
    expect(changed).not.toBe(facts);
    const without = `seen ${Buffer.from(changed).toString('base64')}\n`;
    const world = parseObservedMachine(
      m.host,
      cluster,
      { stdout: without, stderr: '', exitCode: 0 },
      0,
    );
    expect(world.docker).toEqual({
      known: false,
      cause: 'not-installed',
      reason: 'docker is not installed',
    });
  });

  it('does not call Compose missing if it only answers too late', async () => {
    const m = machine(shell);
    m.fakeCommand('timeout', '[ "$3" != compose ] || exit 124; shift; exec "$@"');
    expect((await look(m)).docker).toEqual({ known: false, reason: 'its daemon does not answer' });
  });

  it('limits each docker command to 8 s, so that a hanging Docker does not hang the whole check', async () => {
    const m = machine(shell);
    m.set('ps', listed('starrocks-fe', 'x', ''));
    m.set('inspect', JSON.stringify([{ ...inspected(1, {})[0], Name: '/starrocks-fe' }]));
    m.set('exec', 'http_port = 8030\n');
    m.set('pulled', '');
    m.fakeCommand('timeout', `echo "$1 $2 $3" >>'${m.fake}/limits'; shift; exec "$@"`);
    await look(m);
    const limited = readFileSync(join(m.fake, 'limits'), 'utf8').split('\n').slice(0, -1);
    expect(new Set(limited.map(line => line.split(' ').slice(0, 2).join(' ')))).toEqual(
      new Set(['8 docker', '3 dmesg', '3 find', '5 nft']),
    );
    expect(limited.filter(line => line.startsWith('8 docker')).length).toBe(m.calls.length);
  });

  it('gives Docker more time if `timeouts.query` is longer', async () => {
    const m = machine(shell);
    m.fakeCommand(
      'timeout',
      `[ "$2" != docker ] || echo "$1" >>'${m.fake}/limits'; shift; exec "$@"`,
    );
    await m.exec(readMachineStateCommand(m.host, { query: 120 }));
    expect(new Set(readFileSync(join(m.fake, 'limits'), 'utf8').trim().split('\n'))).toEqual(
      new Set(['48']),
    );
  });

  it.each(['version', 'compose', 'ps', 'inspect'])(
    'calls the nodes unseen if `docker %s` times out',
    async verb => {
      const m = machine(shell);
      m.set('ps', listed('starrocks-fe', 'x', ''));
      m.fakeCommand('timeout', `[ "$3" != ${verb} ] || exit 124; shift; exec "$@"`);
      const error = unseenNodesError('10.0.0.1', await look(m), cluster);
      expect(error?.problem.message).toBe(
        'Docker on 10.0.0.1 did not answer within 8 s, so its containers are unknown.',
      );
    },
  );

  it('calls the nodes of a stopped Docker unseen only while they may run, as with live-restore', async () => {
    const m = machine(shell);
    m.fakeCommand('docker', 'echo "Cannot connect to the Docker daemon" >&2; exit 1');
    const last_deploy = { cluster: cluster.cluster, repository: '', commit: '', run: '', time: '' };
    const stopped = { ...(await look(m)), last_deploy, listeners: [], foreign_starrocks: [] };
    const running = {
      ...stopped,
      listeners: [{ port: 9030, service: null, owner_process: 'java' }],
    };

    expect(unseenNodesError('10.0.0.1', stopped, cluster)).toBeNull();
    expect(unseenNodesError('10.0.0.1', running, cluster)?.problem.message).toContain(
      'its daemon is not running',
    );
  });

  it('reports Docker as not answering, not as having no containers, if `docker inspect` times out', async () => {
    const m = machine(shell);
    m.set('ps', listed('starrocks-fe', 'x', ''));
    m.fakeCommand('timeout', '[ "$3" != inspect ] || exit 124; shift; exec "$@"');
    expect((await look(m)).docker).toEqual({ known: false, reason: 'its daemon does not answer' });
  });

  it('reports clock skew only beyond what a slow answer explains', async () => {
    const m = machine(shell);
    const answer = await m.exec(readMachineStateCommand(m.host));
    const skewOf = (seconds: number) =>
      parseObservedMachine(m.host, cluster, answer, Date.now() - seconds * 1000).clock_skew_ms;
    expect([skewOf(20), skewOf(3600)]).toEqual([0, 0]);
    expect(skewOf(-60)).toBeLessThan(-59_000);
    m.fakeCommand('date', 'echo $(($(/usr/bin/date +%s) + 60))');
    expect((await look(m)).clock_skew_ms).toBeGreaterThan(50_000);
  });

  it("finds the same skew after a slow observation, if the runner's clock is ahead", async () => {
    const m = machine(shell);
    const asked = join(m.root, 'date-was-asked');
    m.fakeCommand(
      'date',
      `if [ -e ${asked} ]; then echo 1700000020; else : >${asked}; echo 1700000000; fi`,
    );
    const answer = await m.exec(readMachineStateCommand(m.host));

    const { clock_skew_ms } = parseObservedMachine(m.host, cluster, answer, 1_700_003_600_000);

    expect(clock_skew_ms).toBe(-3_599_000);
  });

  it('reads the clock correctly if `date` prints more digits than requested', async () => {
    const m = machine(shell);
    // As that of uutils 0.8, which Ubuntu 26.04 has.
    m.fakeCommand(
      'date',
      'case $1 in *N*) exec /usr/bin/date +%s%N ;; *) exec /usr/bin/date "$@" ;; esac',
    );
    expect(Math.abs((await look(m)).clock_skew_ms)).toBeLessThan(5000);
  });

  it('fails with E_OBSERVE, instead of reporting clock skew, if `date` prints an unexpected format', async () => {
    const m = machine(shell);
    m.fakeCommand('date', 'echo Thu Dec 17');
    const answer = await m.exec(readMachineStateCommand(m.host));
    const { code, message } = problem(() =>
      parseObservedMachine(m.host, cluster, answer, Date.now()),
    );
    expect([code, message]).toEqual([
      'E_OBSERVE',
      '`date +%s` on 127.0.0.77 printed "Thu Dec 17" instead of the seconds since 1970.',
    ]);
  });

  it('names the process that holds a wanted port', async () => {
    const m = machine(shell);
    const port = await listener('127.0.0.77');
    expect(on(port, await look(m, wanting(m, port)))).toEqual([
      { port, owner_process: expect.stringContaining(`(${process.pid})`), service: null },
    ]);
  });

  it("attributes a used port to the cluster's own container by the process id", async () => {
    const m = machine(shell);
    const port = await listener('0.0.0.0');
    m.set('ps', listed('starrocks-fe', 'x', 'starrocks-ha.cluster=analytics'));
    m.set('inspect', JSON.stringify(inspected(process.pid, ours)));
    expect(on(port, await look(m, wanting(m, port)))).toMatchObject([
      { port, service: 'starrocks-fe' },
    ]);
  });

  it("ignores listeners on other loopback addresses only if the host's own address is a loopback address", async () => {
    const m = machine(shell);
    const port = await listener('127.0.0.78');
    expect(on(port, await look(m, wanting(m, port)))).toEqual([]);
    expect(on(port, await look(m, wanting(m, port, '192.0.2.1')))).toHaveLength(1);
  });

  it('reports who holds the deploy lock', async () => {
    const m = machine(shell);
    write(m, '.lock', '');
    write(
      m,
      '.lock.owner',
      JSON.stringify({ run: 'run 7', actor: 'you', commit: 'c', since: 's' }),
    );
    expect((await look(m)).lock).toBeNull();
    const held = await look(m, m.host, `exec 8>>'${m.deploy}/.lock'; flock 8; `);
    expect(held.lock).toEqual({ run: 'run 7', actor: 'you', commit: 'c', since: 's' });
  });

  it.each(['data/fe/meta', 'data/be/second', '.'])(
    'fails with E_PERMISSION instead of treating an unreadable folder as empty: %s',
    async path => {
      const m = machine(shell, { visitor: true });
      const folder = join(m.deploy, path);
      mkdirSync(folder, { recursive: true });
      chmodSync(folder, 0o000);
      const answer = await m.exec(readMachineStateCommand(m.host));
      chmodSync(folder, 0o755);
      const refused = problem(() => parseObservedMachine(m.host, cluster, answer, 0));
      expect(refused).toMatchObject({ code: 'E_PERMISSION', host: '127.0.0.77' });
      expect(refused.message).toContain(join(m.deploy, path));
      expect(refused.hint).toContain('sudo: true');
    },
  );

  it('reports whether the SSH user is root', async () => {
    expect((await look(machine(shell, { visitor: true }))).is_without_root).toBe(true);
    expect((await look(machine(shell))).is_without_root).toBe(
      process.getuid?.() === 0 ? undefined : true,
    );
  });

  it('fails with E_TOOLS if `find` is not GNU find', async () => {
    const m = machine(shell);
    write(m, 'data/fe/meta/image/VERSION', 'clusterId=12345\n');
    m.fakeCommand('find', 'echo "find: unrecognized: -printf" >&2; exit 1');
    const answer = await m.exec(readMachineStateCommand(m.host));
    const { code, message } = problem(() =>
      parseObservedMachine(m.host, cluster, answer, Date.now()),
    );
    expect([code, message]).toEqual(['E_TOOLS', expect.stringContaining('find of GNU findutils')]);
  });

  it("ignores text that the login shell prints before the script's output", async () => {
    const m = machine(shell);
    const noise = 'Welcome!\nseen b2sK\nseen ZW5kIDAKCg==\nno newline at the end';
    const answer = await m.exec(`printf '%s' '${noise}'; ${readMachineStateCommand(m.host)}`);
    const world = parseObservedMachine(m.host, cluster, answer, 0);
    expect(world.memory_bytes).toBeGreaterThan(2 ** 28);
    expect(world.docker.known).toBe(true);
  });

  it('changes no file and no container', async () => {
    const m = machine(shell);
    await look(m);
    expect(m.tree()).toEqual([]);
    expect(m.changes).toEqual([]);
  });
});

describe("the script that reads a machine's state", () => {
  const m = new Machine('dash');
  machines.push(m);
  const said = (stdout: string, stderr = '', code: number | null = 0) =>
    problem(() => parseObservedMachine(m.host, cluster, { stdout, stderr, exitCode: code }, 0));

  it('fails with E_OBSERVE if its output is truncated', async () => {
    const whole = new Machine('dash');
    const { stdout } = await whole.exec(readMachineStateCommand(whole.host));
    whole.remove();
    const end = stdout.lastIndexOf('\n');
    for (const length of [0, 10, Math.floor(stdout.length / 2), end - 4, end - 8]) {
      expect(said(stdout.slice(0, length))).toMatchObject({
        code: 'E_OBSERVE',
        host: '127.0.0.77',
      });
    }
  });

  it('fails with E_OBSERVE if a field of its output does not have the announced length', async () => {
    const whole = new Machine('dash');
    const { stdout } = await whole.exec(readMachineStateCommand(whole.host));
    whole.remove();
    const facts = factsIn(stdout);
    for (const [what, instead] of [
      ['docker 13', 'docker 12'],
      ['docker 13', 'docker 14'],
      ['end 0', 'end'],
    ] as const) {
      const forged = Buffer.from(facts.replace(what, instead)).toString('base64');
      expect(said(`seen ${forged}\n`)).toMatchObject({ code: 'E_OBSERVE' });
    }
  });

  it.each([
    'sudo: a password is required\n',
    'sudo: sorry, you must have a tty to run sudo\n',
    'bash: line 1: sudo: command not found\n',
  ])('fails with E_SUDO if sudo refuses: %s', stderr => {
    const refused = said('', stderr, 1);
    expect(refused.code).toBe('E_SUDO');
    expect(refused.message).toContain('deployer');
  });

  it.each(['else: endif not found.\n', "Unmatched '''.\n", 'seen: Event not found.\n'])(
    'fails with a hint to change the login shell if that shell is csh: %s',
    stderr => {
      const refused = said('', stderr, 1);
      expect(refused.code).toBe('E_LOGIN_SHELL');
      expect(refused.hint).toContain("chsh -s /bin/bash 'deployer'");
    },
  );

  it('fails with the exit code and the last line of stderr if the shell fails', () => {
    expect(said('', 'one\nsh: awk: not found\n', 127).message).toContain(
      'exit 127: sh: awk: not found',
    );
  });

  it('fits into one shell argument, and runs under sudo if that is configured', () => {
    const sudo = readMachineStateCommand({ ...m.host, ssh: { ...m.host.ssh, sudo: true } });
    expect(sudo.startsWith('sudo -n sh -c ')).toBe(true);
    // The kernel's MAX_ARG_STRLEN: the login shell gets all of it as one argument.
    expect(Buffer.byteLength(sudo)).toBeLessThan(128 * 1024);
  });
});
