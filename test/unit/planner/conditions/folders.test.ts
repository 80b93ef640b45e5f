import { describe, expect, it } from 'vitest';
import type { ClusterJson, MountedFolder } from '#compiler/contract/cluster-json.ts';
import { checkAsJson, runMachineChecks } from '#deploy/diagnose/machine-checks.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { healthFindingsOf } from '#deploy/planner/world/health/cluster-health.ts';
import { reachedMachines, type World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyMachine,
  emptyWorld,
  everything,
  machineOf,
  stopped,
  tabletOn,
  withBackends,
  withMachine,
  withTablets,
} from '../plan/worlds.ts';
import { checksOf, good, wellMachine } from './examined.ts';

const ADDED = '/data2/be';
const three = cluster([{}, {}, {}]);

const withFolder = (use: MountedFolder['use'], of: ClusterJson = three): ClusterJson => ({
  ...of,
  hosts: of.hosts.map(host => ({
    ...host,
    be: host.be.map(be => ({
      ...be,
      digest: 'with the folder',
      folders: [...be.folders, { use, host: ADDED, container: '/opt/starrocks/be/storage-1' }],
    })),
  })),
});

const diskAt = (path: string, mount_point: string, free_bytes = 5e11) =>
  ({ path, mount_point, free_bytes, total_bytes: 1e12, access: 'writable' }) as const;

/** @param mounts where the file system of the added folder is mounted, on each machine */
const mounted = (world: World, ...mounts: readonly string[]): World =>
  mounts.reduce(
    (all, mount, at) =>
      withMachine(all, `10.0.0.${at + 1}`, one => ({ ...one, disks: [diskAt(ADDED, mount)] })),
    world,
  );

/** Returns the level and the sentence of a check on the first machine. */
function checked(name: string, desired: ClusterJson, world: World, facts: object = {}): string {
  const fleet = { desired, machines: reachedMachines(world.hosts) };
  const probeAnswer = { machineFacts: { ...good, ...facts }, connectResultsByTarget: {} };
  const all = desired.hosts
    .slice(0, 1)
    .flatMap(host =>
      runMachineChecks({ host, machine: machineOf(world, host.address), fleet, probeAnswer }),
    )
    .map(checkAsJson);
  const found = all.find(({ check }) => check === name);
  return found?.level === 'ok' ? 'ok' : `${found?.level} ${found?.seen.split('. ')[0]}`;
}

describe('a folder on the root disk', () => {
  const rootDisk = (desired: ClusterJson, world: World) =>
    checked('new folders are not on the root disk', desired, world);
  const grown = withFolder('storage');
  const REFUSED = `fail ${ADDED} on 10.0.0.1 is on the root disk, unlike on 2 other machines`;

  it.each([
    ['is added to a BE', deployed(three)],
    ['comes with a new machine', emptyWorld(grown)],
  ])('that %s is refused if the other machines have a disk there', (_, before) => {
    const world = mounted(before, '/', '/data2', '/data2');
    expect(rootDisk(grown, world)).toBe(REFUSED);
    const steps = makePlan(grown, world, everything).waves.flatMap(wave => wave.steps);
    expect(
      steps.filter(({ host, service }) => host === '10.0.0.1' && service === 'starrocks-be'),
    ).toEqual([]);
  });

  it.each([
    ['no other machine has', '/'],
    ['only half of the other machines have', '/data2'],
  ])('gets a warning if %s a disk there', (_, second) => {
    const world = mounted(deployed(three), '/', second, '/');
    expect(rootDisk(grown, world)).toBe(`warn ${ADDED} on 10.0.0.1 is on the root disk`);
    expect(makePlan(grown, world, everything).problems).toEqual([]);
  });

  it('gets the same warning as the target of a move', () => {
    const hosts = three.hosts.map(host => ({
      ...host,
      be: host.be.map(be => ({
        ...be,
        digest: 'moved',
        folders: be.folders.map(one => (one.use === 'storage' ? { ...one, host: ADDED } : one)),
      })),
    }));
    const world = mounted(deployed(three), '/', '/', '/');
    expect(rootDisk({ ...three, hosts }, world)).toBe(
      `warn ${ADDED} on 10.0.0.1 is on the root disk`,
    );
  });

  it('is accepted with `root_disk: true`', () => {
    const meant = {
      ...grown,
      hosts: grown.hosts.map(host => ({ ...host, root_disk: true as const })),
    };
    expect(rootDisk(meant, mounted(deployed(three), '/', '/data2', '/data2'))).toBe('ok');
  });

  it('is accepted once the node has used it, even if its container is gone', () => {
    const world = mounted(deployed(grown), '/', '/data2', '/data2');
    const removed = withMachine(world, '10.0.0.1', one => ({ ...one, containers: [] }));
    expect([rootDisk(grown, world), rootDisk(grown, removed)]).toEqual(['ok', 'ok']);
  });

  it('that holds logs is reported only if the other machines have a disk there', () => {
    const logs = (others: string) =>
      rootDisk(withFolder('log'), mounted(deployed(three), '/', others, others));
    expect([logs('/'), logs('/data2')]).toEqual(['ok', REFUSED]);
  });

  it('of a reinstalled machine is refused beside the data that its BE has lost', () => {
    const before = withBackends(
      stopped(withTablets(deployed(grown), tabletOn([1, 2, 3])), '10.0.0.1', 'starrocks-be'),
      '10.0.0.1',
      { tablet_num: 5 },
    );
    const be = {
      'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: null },
    } as const;
    const reinstalled = withMachine(before, '10.0.0.1', () => ({ ...emptyMachine(), be }));
    const world = mounted(reinstalled, '/', '/data2', '/data2');
    const { waves, postponed } = makePlan(grown, world, everything);
    expect([waves, postponed.map(({ code }) => code)]).toEqual([
      [],
      ['E_NOT_MOUNTED', 'E_STORAGE_LOST'],
    ]);
  });
});

describe('`doctor` examines a folder on another disk', () => {
  const grown = withFolder('storage');
  const world = mounted(deployed(three), '/data2');

  it.each([
    ['file system', { file_system: 'xfs xfs xfs nfs' }, `${ADDED} on 10.0.0.1 is on nfs`],
    [
      'inodes',
      { inodes_free: '0 0 0 990' },
      `The file system of ${ADDED} on 10.0.0.1 has room for 990 more files`,
    ],
    [
      'new folders hold no other files',
      { folder_entries: './conf/././data/./a/b/c/d/' },
      `${ADDED} on 10.0.0.1 already holds a, b, c and more`,
    ],
  ])('for the check "%s"', (name, facts, said) => {
    expect(checked(name, grown, world, facts)).toBe(`warn ${said}`);
  });

  it('for its SELinux label, until it has it', () => {
    const [right, wrong] = [
      'system_u:object_r:container_file_t:s0',
      'system_u:object_r:default_t:s0',
    ];
    const mend = (last: string) =>
      checksOf(
        { selinux: `Enforcing ${right} ${right} ${right} ${last}` },
        wellMachine(),
        grown,
      ).find(({ check }) => check === 'SELinux')?.mend;
    expect(mend(wrong)).toContain(
      `sudo mkdir -p '${ADDED}' && sudo chcon -Rt container_file_t '${ADDED}' `,
    );
    expect(mend(right)).toBe('');
  });
});

it("a compute node's full disk gets advice for a cache, and none for data", () => {
  const desired = cluster([{ be: 0, cn: '' }]);
  const folders = desired.hosts[0]?.be[0]?.folders ?? [];
  const disks = folders.flatMap(({ use, host }) =>
    use === 'storage' ? diskAt(host, '/ssd', 1e8) : [],
  );
  const world = withMachine(deployed(desired), '10.0.0.1', one => ({ ...one, disks }));
  const findings = healthFindingsOf(readOnlyView(desired, world));
  expect(findings.map(({ level, check }) => `${level} ${check.name}`)).toEqual(['warn cache-full']);
  expect(checked('disks of the BE storage', desired, world)).toBe('ok');
  expect(checked('disks of logs, caches and spilled rows', desired, world)).toMatch(
    /^warn .* has 95\.3 MiB free/,
  );
});
