import { expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { compile } from '#compiler/compile.ts';
import { importRunningCluster } from '#deploy/features/look/cluster-yaml.ts';
import { cluster, container, node } from './seen.ts';

const [META, STORAGE] = ['/opt/starrocks/fe/meta', '/opt/starrocks/be/storage'];

it.each(['/data2/be', '/srv/sr/data/be/storage2', '/srv/sr/disk2'])(
  'import keeps both data folders of a BE that stores in data/be/storage and %s',
  second => {
    const mounts = { [STORAGE]: '/srv/sr/data/be/storage', [`${STORAGE}-1`]: second };
    const seen = cluster(1, {}, 1);
    const disks = knownValue(
      Object.keys(mounts).map(path => ({
        path,
        medium: 'HDD',
        state: 'ONLINE',
        used_percent: 1,
        free: '9.000 GB',
        total: '10.000 GB',
      })),
    );
    const nodes = [
      node('fe', {
        container: container({ mount_sources_by_target: { [META]: '/srv/sr/data/fe/meta' } }),
      }),
      node('be', { container: container({ mount_sources_by_target: mounts }) }),
    ];
    const { clusterYaml } = importRunningCluster(
      { ...seen, disks: Object.fromEntries(seen.backends.map(({ id }) => [id, disks])) },
      { '10.0.0.11': knownValue({ probeFactsByName: {}, ranAsRoot: true, nodes }) },
      null,
    );
    const [host] =
      compile({ file: 'cluster.yaml', text: clusterYaml, previous: null }).clusterJson?.hosts ?? [];
    const data = [...(host?.fe?.folders ?? []), ...(host?.be[0]?.folders ?? [])].filter(({ use }) =>
      ['meta', 'storage'].includes(use),
    );
    expect(Object.fromEntries(data.map(one => [one.container, one.host]))).toEqual({
      [META]: '/srv/sr/data/fe/meta',
      ...mounts,
    });
  },
);
