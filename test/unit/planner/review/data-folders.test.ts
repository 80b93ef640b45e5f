import { expect, it } from 'vitest';
import { describeDataFolders } from '#deploy/planner/review/headline.ts';
import { cluster, emptyMachine } from '../plan/worlds.ts';

const on = (mount: string | undefined, gb: number) => (_: string) => ({
  ...emptyMachine(),
  disks: ['/opt/starrocks-ha/data/be-0/storage', '/data1/be-0/storage'].map(path => ({
    path,
    free_bytes: gb * 1e9,
    total_bytes: 2 ** 42,
    access: 'writable' as const,
    ...(mount !== undefined && { mount_point: mount }),
  })),
});
const later = 'Moving it later means copying all of it.';

it.each([
  [
    'the root disk',
    [{}, {}],
    on('/', 30),
    '/opt/starrocks-ha/data, on the root disk (27.9 GiB free, or more)',
  ],
  [
    'a disk for data',
    [{ data: '/data1' }],
    on('/data1', 900),
    '/data1/be-0/storage, on the disk of /data1 (838.1 GiB free, or more)',
  ],
  [
    'a machine that tells no disk',
    [{}],
    on(undefined, 30),
    '/opt/starrocks-ha/data (27.9 GiB free, or more)',
  ],
  [
    'a disk that is not mounted',
    [{ data: '/data1' }],
    (address: string) => ({ ...on('/', 30)(address), unmounted_folders: ['/data1/be-0/storage'] }),
    '/data1/be-0/storage',
  ],
  ['a machine that nobody saw', [{}], () => undefined, '/opt/starrocks-ha/data'],
])(
  'the plan review names the data folder, and its disk if known, for %s',
  (_, sketches, machineAt, says) => {
    expect(describeDataFolders(cluster(sketches).hosts, machineAt)).toEqual([
      `Data goes to ${says}. ${later}`,
    ]);
  },
);
