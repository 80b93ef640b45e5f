import { describe, expect, it } from 'vitest';
import { whyDockerIsUnfit } from '#deploy/remote/machine/machines/unfit-docker.ts';
import { cluster } from '../../../planner/plan/worlds.ts';

const [host] = cluster([{}]).hosts;
if (host === undefined) throw new Error('there is a host');

const at = (folder: string) =>
  JSON.parse(JSON.stringify(host).replaceAll('/opt/starrocks-ha', folder)) as typeof host;
const snap = {
  dockerInfoOutput: '/var/snap/docker/common/var-lib-docker\n',
  hostname: 'db-1',
  daemonEndpoint: 'unix:///var/run/docker.sock',
  hasRunStarRocks: false,
};

describe('Docker from Ubuntu’s snap', () => {
  it('is accepted only if it can see every folder of the deploy', () => {
    expect(whyDockerIsUnfit(at('/home/starrocks'), snap)).toBeNull();
    expect(whyDockerIsUnfit(at('/opt/starrocks-ha'), snap)?.reason).toContain(
      'cannot see /opt/starrocks-ha',
    );
  });

  it('is rejected if only the data folder is outside the paths that a snap can see', () => {
    const moved = at('/home/starrocks');
    const be = moved.be.map(one => ({
      ...one,
      folders: one.folders.map(folder =>
        folder.use === 'storage' ? { ...folder, host: '/data1/be' } : folder,
      ),
    }));
    expect(whyDockerIsUnfit({ ...moved, be }, snap)?.reason).toContain('cannot see /data1/be');
  });
});

it('an ordinary Docker is accepted, and so is one whose `docker info` is empty', () => {
  const info =
    '/var/lib/docker\nname db-1\nsystem Ubuntu 24.04.3 LTS\n["name=apparmor","name=seccomp,profile=builtin","name=cgroupns"]';
  expect(
    whyDockerIsUnfit(host, {
      dockerInfoOutput: info,
      hostname: 'db-1',
      daemonEndpoint: 'unix:///var/run/docker.sock',
      hasRunStarRocks: false,
    }),
  ).toBeNull();
  expect(
    whyDockerIsUnfit(host, {
      dockerInfoOutput: '',
      hostname: 'db-1',
      daemonEndpoint: 'unix:///var/run/docker.sock',
      hasRunStarRocks: false,
    }),
  ).toBeNull();
});

it.each([
  ['tcp://10.0.0.9:2375', 'db-9', 'the command docker reaches the Docker of another machine, db-9'],
  ['tcp://10.0.0.1:2375', 'db-1', undefined],
  ['unix:///var/run/docker.sock', 'name-before-a-change', undefined],
])(
  'Docker at %s with the host name %s is rejected only if it runs on another machine',
  (endpoint, name, reason) => {
    const info = `/var/lib/docker\nname ${name}\nsystem Debian\n[]`;
    expect(
      whyDockerIsUnfit(host, {
        dockerInfoOutput: info,
        hostname: 'db-1',
        daemonEndpoint: endpoint,
        hasRunStarRocks: true,
      })?.reason,
    ).toBe(reason);
  },
);
