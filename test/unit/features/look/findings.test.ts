import { expect, test } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { clusterFindings } from '#deploy/features/look/findings.ts';
import type { ClusterSurvey, StorageDisk } from '#deploy/remote/starrocks/survey-types.ts';
import { backend, cluster, disk, frontend } from './seen.ts';

const told = (seen: ClusterSurvey): string[] =>
  clusterFindings(seen).map(({ level, code, text }) => `${level} ${code}: ${text}`);

const three = cluster(3);
const withDisk = (more: Partial<StorageDisk>): ClusterSurvey => ({
  ...three,
  disks: { ...three.disks, 10012: knownValue([disk(), disk({ path: '/data2', ...more })]) },
});
const fe = (settings: Record<string, string>) =>
  knownValue({ qe_max_connection: '4096', ...settings });

test('a healthy cluster has no findings', () => {
  expect(told(three)).toEqual([]);
});

test('a stopped routine load is named with its reason', () => {
  const stopped_loads = knownValue([
    { name: 'shop.feed', state: 'cancelled', reason: 'table not exist' } as const,
  ]);
  expect(told({ ...three, stopped_loads })).toEqual([
    'warning routine-load-paused: The routine load shop.feed was cancelled: table not exist.',
  ]);
});

test.each<[string, ClusterSurvey, string[]]>([
  [
    'nodes that are down come first, with the words of BEs and without those of FEs',
    {
      ...three,
      logs_in_without_password: true,
      frontends: [
        ...three.frontends.slice(0, 2),
        frontend('10.0.0.13', {
          alive: false,
          err_msg: 'Cannot invoke "String.length()" because "s" is null',
        }),
      ],
      backends: [
        ...three.backends.slice(0, 2),
        backend('10.0.0.13', { alive: false, err_msg: 'Unmatched token. ' }),
      ],
    },
    ['bad fe-down', 'bad be-down', 'warning no-password'],
  ],
  ['four voters', cluster(4, {}, 4), ['warning fe-count']],
  [
    'a disk beyond both limits of StarRocks refuses loads',
    withDisk({ used_percent: 95.1, free: '99.000 GB', total: '1.973 TB' }),
    ['bad disk-full'],
  ],
  [
    'a large disk has space left at 96 %',
    withDisk({ used_percent: 96, free: '1.400 TB', total: '35.000 TB' }),
    ['warning disk-filling'],
  ],
  [
    'a cache may fill nine tenths of a disk',
    withDisk({ used_percent: 89, free: '110.000 GB', total: '1000.000 GB' }),
    [],
  ],
  [
    'an FE that is far behind',
    {
      ...three,
      frontends: three.frontends.map(row => ({
        ...row,
        replayed_journal_id: row.role === 'LEADER' || row.host === '10.0.0.12' ? 20_000 : 1,
      })),
    },
    ['bad lagging'],
  ],
  ['a disk that StarRocks has given up', withDisk({ state: 'OFFLINE' }), ['bad disk-broken']],
  [
    'settings that one FE has alone; folders and addresses are its own',
    {
      ...three,
      fe_settings: {
        '10.0.0.11': fe({ meta_dir: '/a', ssl_keystore_password: 'one' }),
        '10.0.0.12': fe({
          meta_dir: '/b',
          ssl_keystore_password: 'one',
          qe_max_connection: '1024',
        }),
        '10.0.0.13': fe({ meta_dir: '/c', ssl_keystore_password: 'two' }),
      },
    },
    ['warning fe-settings', 'warning fe-settings'],
  ],
  [
    'two BEs of one machine are told apart by their port',
    {
      ...three,
      backends: [...three.backends, backend('10.0.0.13', { id: '2', heartbeat_port: 9051 })],
      be_settings: knownValue({ 2: { mem_limit: '40%', be_port: '9061' } }),
    },
    ['warning be-settings'],
  ],
  [
    'two releases: settings are compared within each',
    {
      ...three,
      backends: [backend('10.0.0.11', { version: '4.0.16-1234567' }), ...three.backends.slice(1)],
      be_settings: knownValue({ 10011: { mem_limit: '40%' } }),
    },
    ['warning mixed-releases'],
  ],
])(
  'the cluster assessment reports the expected findings for this case: %s',
  (_name, seen, wanted) => {
    expect(clusterFindings(seen).map(({ level, code }) => `${level} ${code}`)).toEqual(wanted);
    expect(told(seen)).toMatchSnapshot();
  },
);
