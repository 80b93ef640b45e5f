import { expect, test } from 'vitest';
import { isEquivalentSetting } from '#deploy/diagnose/container-differences.ts';
import { containerDataFoldersOnHost } from '#deploy/remote/machine/nodes/docker-inspect.ts';

test.each<[string, 'fe' | 'be', Record<string, string>, Record<string, string>, (string | null)[]]>(
  [
    ['the usual mount', 'fe', {}, { '/opt/starrocks/fe/meta': '/srv/meta' }, ['/srv/meta']],
    [
      'a folder above it',
      'fe',
      { meta_dir: '/data/fe/meta' },
      { '/data': '/disk', '/data/fe': '/ssd' },
      ['/ssd/meta'],
    ],
    ['no mount', 'be', {}, { '/opt/starrocks/be/storage-2': '/d2' }, [null]],
    [
      'several disks, as people write them',
      'be',
      { storage_root_path: '/d1/,medium:SSD; /d2;' },
      { '/d1': '/mnt/1', '/d2': '/mnt/2' },
      ['/mnt/1', '/mnt/2'],
    ],
  ],
)(
  "a container's data folders are mapped to host paths, given %s",
  (_name, kind, conf, mounts, wanted) => {
    expect(containerDataFoldersOnHost(kind, new Map(Object.entries(conf)), mounts)).toEqual(wanted);
  },
);

const fe = { kind: 'fe' as const, release: '4.1.8', address: '10.1.2.3', backendCount: 3 };
const be = { ...fe, kind: 'be' as const };

test.each([
  ['priority_networks', '192.168.0.0/16;10.1.0.0/16', '10.1.2.3/32', fe, true],
  ['priority_networks', '192.168.0.0/16', '10.1.2.3/32', fe, false],
  ['priority_networks', undefined, '10.1.2.3/32', be, true],
  ['meta_dir', '/data/fe/meta', '/opt/starrocks/fe/meta', fe, true],
  ['run_mode', undefined, 'shared_nothing', fe, true],
  ['run_mode', undefined, 'shared_data', fe, false],
  ['qe_slow_log_ms', '5000', undefined, fe, true],
  ['qe_slow_log_ms', '777', undefined, fe, false],
  ['http_port', undefined, '18030', fe, false],
  ['mem_limit', undefined, '90%', be, true],
  ['mem_limit', undefined, '70%', be, false],
  ['tablet_sched_checker_interval_seconds', undefined, '3', fe, true],
  ['tablet_sched_checker_interval_seconds', '20', '3', fe, true],
  ['tablet_sched_checker_interval_seconds', '60', '3', fe, false],
  ['loop_count_wait_fragments_finish', '2', '10', be, true],
  ['loop_count_wait_fragments_finish', undefined, '30', be, false],
  ['default_replication_num', undefined, '3', fe, true],
  ['default_replication_num', undefined, '2', fe, false],
  ['default_replication_num', undefined, '2', { ...fe, backendCount: 2 }, true],
])(
  "a hand-made node's setting %s = %s matches the declared value %s only if both have the same effect",
  (key, found, wanted, place, same) => {
    expect(isEquivalentSetting(key, found, wanted, place)).toBe(same);
  },
);
