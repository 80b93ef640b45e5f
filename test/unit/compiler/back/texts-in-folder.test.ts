import { expect, it } from 'vitest';
import { isContainerDigestCurrent } from '#compiler/emit/kept-digests.ts';
import { digestInputsFromHostFolder } from '#compiler/emit/service-digest.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import { side } from '../../planner/review/sides.ts';

const yaml = `cluster: analytics
starrocks: { version: 4.1.8 }
master_host: 192.168.1.10
default_replication_num: 1
defaults:
  extra_hosts: { lake.example.org: 10.0.0.9 }
  fe_secrets: { ssl_keystore_password: KEYSTORE }
hosts:
  - { address: 192.168.1.10, be: { count: 2 } }
  - { address: 192.168.1.11, be_conf: { tablet_max_versions: 900 } }
  - { address: 192.168.1.12, be: none, fe: observer }
`;

it('the digest of each service can be recomputed from the files in its host folder', () => {
  const { json, files } = side(yaml);
  const all = json.hosts.flatMap(host =>
    nodeServicesOf(host).map(({ name, digest }) => {
      const texts = new Map(
        host.files.map(({ path }) => [path, files.get(`hosts/${host.address}/${path}`) ?? '']),
      );
      return isContainerDigestCurrent(
        digest,
        digestInputsFromHostFolder(host, name, texts),
        json.version,
        [],
      );
    }),
  );
  expect(all).toEqual([true, true, true, true, true, true]);
});
