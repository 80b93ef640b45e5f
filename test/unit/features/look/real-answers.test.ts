import { expect, test } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { importRunningCluster } from '#deploy/features/look/cluster-yaml.ts';
import type { RunningNode } from '#deploy/remote/machine/observation/inventory-types.ts';
import {
  parseChangedBeSettings,
  parseStorageDisks,
} from '#deploy/remote/starrocks/survey-statements.ts';
import { transcript } from '../../remote/starrocks/transcript.ts';
import { cluster, container, node } from './seen.ts';

test('of 21 BE settings that print differently from their defaults, only the four really changed are reported', () => {
  expect(
    Object.keys(
      parseChangedBeSettings(transcript('4.1/be-configs-that-differ.tsv'))['10002'] ?? {},
    ),
  ).toEqual(['mem_limit', 'min_file_descriptor_number', 'priority_networks', 'sys_log_roll_mode']);
});

test('a BE setting with an empty value counts as changed from a default of zero', () => {
  const row = { BE_ID: '10002', NAME: 'ratio', DEFAULT: '0.0' };
  expect(parseChangedBeSettings([{ ...row, VALUE: '0' }])).toEqual({});
  expect(parseChangedBeSettings([{ ...row, VALUE: '' }])).toEqual({ '10002': { ratio: '' } });
});

test('import does not guess the settings of a BE that is down', () => {
  const seen = cluster(2, { be_settings: knownValue({ '10011': { mem_limit: '3G' } }) });
  const backends = seen.backends.map((row, at) => ({ ...row, alive: at === 0 }));
  const { clusterYaml, notes } = importRunningCluster({ ...seen, backends }, {}, null);
  expect(clusterYaml.match(/mem_limit: .*/g)).toEqual(['mem_limit: 3G']);
  expect(notes).toContain(
    'The memory limit and the settings of the BE on 10.0.0.12 are not known.',
  );
});

const mounts = { '/opt/starrocks/be/storage': '/ssd', '/opt/starrocks/be/storage-1': '/hdd' };

function imported(disks: string, be: Partial<RunningNode>) {
  const seen = cluster(
    1,
    { disks: { '10011': knownValue(parseStorageDisks(transcript(`4.1/${disks}.tsv`))) } },
    1,
  );
  const nodes = [
    node('fe'),
    node('be', { container: container({ mount_sources_by_target: mounts }), ...be }),
  ];
  return importRunningCluster(
    seen,
    { '10.0.0.11': knownValue({ probeFactsByName: {}, ranAsRoot: true, nodes }) },
    null,
  );
}

const SSD_AND_HDD = /- path: \/ssd\n +medium: SSD\n +- path: \/hdd\n(?! +medium)/;

test("import takes a disk's medium (SSD or HDD) from what its BE has reported", () => {
  expect(imported('proc-backend-two-disks', {}).clusterYaml).toMatch(SSD_AND_HDD);
});

test("import takes a disk's medium from be.conf while a new leader still shows every disk as HDD", () => {
  const conf =
    'storage_root_path = /opt/starrocks/be/storage/, medium:ssd; /opt/starrocks/be/storage-1\n';
  expect(imported('proc-backend-after-leader-start', { confText: conf }).clusterYaml).toMatch(
    SSD_AND_HDD,
  );
  expect(imported('proc-backend-after-leader-start', { confText: null }).notes).toContain(
    'The medium of /ssd on 10.0.0.11 is not known: write `medium: SSD` if the BE has it so.',
  );
});

test('import accepts a mounted conf folder, and notes that only be.conf was read from it', () => {
  const be = {
    container: container({
      mount_sources_by_target: { ...mounts, '/opt/starrocks/be/conf': '/srv/be/conf' },
    }),
  };
  expect(
    imported('proc-backend-two-disks', be).notes.filter(note => note.includes('conf')),
  ).toEqual([
    expect.stringContaining('The compiled fe.conf changes'),
    expect.stringContaining('The compiled be.conf changes'),
    'Of /srv/be/conf, only be.conf was read: name other files that the BE needs under `be_files`.',
  ]);
});
