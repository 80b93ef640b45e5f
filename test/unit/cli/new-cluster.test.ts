import { expect, it } from 'vitest';
import {
  askForNewCluster,
  disksPresentOnAllMachines,
  suggestDataFolder,
} from '#deploy/cli/new-cluster.ts';
import {
  parseNewMachineFacts,
  suggestedLoginUser,
} from '#deploy/remote/machine/observation/new-machine.ts';

const GB = 1e6;
const answer = (disks: Readonly<Record<string, number>>, more = 'uid 0') =>
  parseNewMachineFacts(
    `${more}\ndisks ${Object.entries(disks)
      .map(([mount, gb]) => `/dev/sda ${gb * GB} ${mount};`)
      .join('')}`,
  );
const folderFor = (...all: readonly Readonly<Record<string, number>>[]): string =>
  suggestDataFolder(disksPresentOnAllMachines(all.flatMap(disks => answer(disks) ?? [])));

it.each([
  [
    'a disk for data that every machine has',
    [
      { '/': 80, '/data': 1800 },
      { '/': 80, '/data': 900 },
    ],
    '/data/starrocks-ha',
  ],
  [
    'the usual place where only some machines have one',
    [{ '/': 80, '/data': 1800 }, { '/': 80 }],
    '/opt/starrocks-ha',
  ],
  [
    'the usual place where the other disk is hardly larger',
    [{ '/': 80, '/home': 100 }],
    '/opt/starrocks-ha',
  ],
  [
    'the usual place on a disk of its own',
    [{ '/': 80, '/opt': 500, '/srv': 900 }],
    '/opt/starrocks-ha',
  ],
  [
    'no place from which a machine boots, and none in memory',
    [{ '/': 80, '/boot': 500, '/run': 500 }],
    '/opt/starrocks-ha',
  ],
  ['the usual place where no machine could be asked', [], '/opt/starrocks-ha'],
])('as the data folder, `init` proposes %s', (_what, disks, folder) => {
  expect(folderFor(...disks)).toBe(folder);
});

it('`init` detects root and passwordless sudo, and the user that a refused root login suggests', () => {
  expect(answer({}, 'uid 1000\nsudo')).toMatchObject({ isRoot: false, hasPasswordlessSudo: true });
  expect(answer({}, 'uid 1000')).toMatchObject({ isRoot: false, hasPasswordlessSudo: false });
  const refusal = 'Please login as the user "ubuntu" rather than the user "root".';
  expect([parseNewMachineFacts(refusal), suggestedLoginUser(refusal)]).toEqual([null, 'ubuntu']);
});

it('`init` without a terminal takes all answers from options, and the cluster name from the folder', async () => {
  const options = { hosts: '10.0.0.1,10.0.0.2', version: '4.1.8' };
  const common = { name: 'my-cluster-2', hosts: ['10.0.0.1', '10.0.0.2'], version: '4.1.8' };
  expect(await askForNewCluster(options, '/srv/2. My Cluster_2')).toEqual({
    cluster: common,
    hostKeys: [],
  });
  expect(
    await askForNewCluster({ ...options, sshUser: 'ubuntu', data: '/data/sr' }, 'my-cluster-2'),
  ).toEqual({
    cluster: { ...common, ssh: { user: 'ubuntu', sudo: true }, deploy_dir: '/data/sr' },
    hostKeys: [],
  });
  await expect(askForNewCluster({}, 'analytics')).rejects.toMatchObject({
    problem: { code: 'E_INPUT' },
  });
});
