import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';

const EARLIER = ['haproxy:3.4.8', 'osixia/keepalived:2.3.4'];
const NEWEST = ['haproxy:3.5.2', 'osixia/keepalived:2.4.3'];

function compiled(images: string, previous: string | null = null) {
  const text = `cluster: sales
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
clients: { hosts: [10.0.0.2, 10.0.0.3], address: 10.0.0.100 }
images: { ${images} }
`;
  const { files, clusterJson } = compile({ file: 'cluster.yaml', text, previous });
  const tools = clusterJson?.hosts[1]?.tools ?? [];
  return {
    json: files?.get('cluster.json')?.text ?? null,
    images: tools.map(({ image }) => image),
    digests: tools.map(({ digest }) => digest),
  };
}

const naming = ([haproxy, keepalived]: readonly string[]): string =>
  `haproxy: "${haproxy}", keepalived: "${keepalived}"`;

describe('the default images of the proxies', () => {
  it('are the newest ones in a new cluster', () => {
    expect(compiled('').images).toEqual(NEWEST);
  });

  it.each([
    ['', EARLIER],
    [
      'registry: mirror.internal',
      [`mirror.internal/library/${EARLIER[0]}`, `mirror.internal/${EARLIER[1]}`],
    ],
  ])('stay after an update, so that no proxy closes its connections: %s', (registry, images) => {
    const before = compiled(naming(images));
    const updated = compiled(registry, before.json);

    expect([updated.images, updated.digests]).toEqual([images, before.digests]);
    expect(compiled(registry, updated.json).images).toEqual(images);
  });

  it('change once cluster.yaml has named the newest ones, and stay so without that line', () => {
    const named = compiled(naming(NEWEST), compiled(naming(EARLIER)).json);

    expect(named.images).toEqual(NEWEST);
    expect(compiled('', named.json).images).toEqual(NEWEST);
  });

  it('come back when the line with an own image is deleted', () => {
    const own = compiled(naming(['own/my-haproxy:3.4.8', 'own/vrrp:1']));
    expect(compiled('', own.json).images).toEqual(NEWEST);
  });
});
