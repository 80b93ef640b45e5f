import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { haproxyFiles } from '#compiler/clients/proxy-services.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { emitCluster } from '#compiler/emit/emit.ts';
import { renderReadme } from '#compiler/emit/readme.ts';
import type { ClientProxy, Cluster } from '#compiler/model/cluster.ts';
import { cluster, host, withHost } from './sample.ts';
import { scratch } from './scratch.ts';

const AT = '192.168.1.10';
const proxy: ClientProxy = {
  address: null,
  port: 3306,
  http_port: 8080,
  hosts: [AT, '192.168.1.11'],
};

const proxied = (more: Partial<ClientProxy> = {}, of: Cluster = cluster()): Cluster =>
  withHost(of, AT, () => ({ proxy: { ...proxy, ...more } }));

const textOf = (of: Cluster, path: string): string =>
  emitCluster(of).files.get(`hosts/${AT}/${path}`)?.text ?? '';

const digests = (of: Cluster) => {
  const [first] = emitCluster(of).clusterJson.hosts;
  return { nodes: [first?.fe?.digest, first?.be[0]?.digest], proxy: first?.tools?.[0]?.digest };
};

describe('the HAProxy for clients', () => {
  it('runs in its own container and does not restart the FE or BE beside it', () => {
    const { files, clusterJson } = emitCluster(proxied());
    expect(clusterJson.hosts[0]?.tools).toEqual([
      {
        kind: 'haproxy',
        name: 'starrocks-haproxy',
        image: 'haproxy:3.5.2',
        digest: expect.stringMatching(/^[0-9a-f]{64}$/),
        port: 3306,
        http_port: 8080,
        data: '/opt/starrocks-ha/data/haproxy',
      },
    ]);
    expect(digests(proxied()).nodes).toEqual(digests(cluster()).nodes);
    expect(readClusterJson(files.get('cluster.json')?.text ?? '').problems).toBeUndefined();
    const { services } = parse(textOf(proxied(), 'docker-compose.yml'));
    expect(services['starrocks-haproxy'].cap_drop).toEqual(['ALL']);
  });

  it('is where generated/README.md sends every client, also without a virtual IP', () => {
    const [, connect] = renderReadme(proxied()).split(/^## (?:Connect|Ports to open)$/m);
    expect(connect).toContain('mysql -h 192.168.1.10 -P 3306');
    expect(connect).toContain('jdbc:mysql:loadbalance://192.168.1.10:3306,192.168.1.11:3306/');
    expect(connect).toContain('http://192.168.1.10:8080/api/');
    expect(connect).not.toMatch(/9030|8030/);
  });

  it('is described in generated/README.md', () => {
    expect(renderReadme(proxied())).toContain('`192.168.1.10:3306` or `192.168.1.11:3306` (MySQL)');
    expect(renderReadme(proxied())).toContain('["HAProxy"]');
    expect(renderReadme(proxied())).toMatch(
      /curl -u root -H .* http:\/\/192.168.1.10:8080\/api\/DATABASE/,
    );
    expect(renderReadme(proxied())).toContain('| 192.168.1.10 | BE machines | 8040 |');
  });

  it('changes no file of other machines', () => {
    const before = emitCluster(cluster()).files;
    const others = [...emitCluster(proxied()).files].filter(([path]) =>
      /^hosts\/(?!192\.168\.1\.10)/.test(path),
    );
    expect(others.filter(([path, { text }]) => text !== before.get(path)?.text)).toEqual([]);
  });

  it.each([
    ['10.0.0.1', [':PORT', '10.0.0.1:PORT']],
    ['fd00::1', ['[::]:PORT v4v6', '[fd00::1]:PORT']],
    // The name may resolve to loopback there.
    ['db-1', [':PORT']],
    ['127.0.0.31', ['127.0.0.31:PORT']],
  ])('listens in every network of the machine, unless it is on loopback: %s', (address, binds) => {
    const config = haproxyFiles(cluster(), host(address, { proxy })).find(({ path }) =>
      path.endsWith('haproxy.cfg'),
    );
    expect(config?.text.match(/(?<=^ {2}bind ).*/gm)).toEqual(
      ['3306', '8080'].flatMap(port => binds.map(bind => bind.replace('PORT', port))),
    );
  });

  it('needs no restart for a new FE, another port or a changed list of proxies', () => {
    const grown = cluster({ hosts: [...cluster().hosts, host('192.168.1.13')] });
    expect(textOf(proxied({}, grown), 'conf/haproxy/haproxy.cfg')).toContain(
      'server 192.168.1.13 192.168.1.13:9030',
    );
    expect(digests(proxied({}, grown)).proxy).toBe(digests(proxied()).proxy);
    expect(digests(proxied({ port: 13306, hosts: [AT] })).proxy).toBe(digests(proxied()).proxy);
  });

  it('sends no client to an FE that is shutting down or knows no leader', () => {
    const backends = textOf(proxied(), 'conf/haproxy/haproxy.cfg').split(/^backend /m);
    const [mysql, leaders] = ['mysql', 'leaders'].map(name =>
      backends.find(one => one.startsWith(name)),
    );
    expect(mysql).toMatch(/uri \/api\/health\n {2}http-check expect ! rstatus \^5\n/);
    expect(leaders).toMatch(
      /SHOW_HA\n {2}http-check expect ! rstring '"\(master\|role\)":"\(unknown\|UNKNOWN\)"'\n/,
    );
    expect(textOf(proxied(), 'conf/haproxy/leaders.lua')).toContain('server:set_drain()');
  });

  it('gives no frontend the name of a backend, which HAProxy refuses from 3.3 on', () => {
    const config = textOf(proxied({ address: '192.168.1.100' }), 'conf/haproxy/haproxy.cfg');
    const names = [...config.matchAll(/^(?:front|back)end (\S+)/gm)].map(([, name]) => name);
    expect(names).toContain('mysql');
    expect(names).toEqual([...new Set(names)]);
  });

  it('never shares an HTTP connection between clients, because an FE ties SQL API sessions to the connection', () => {
    expect(textOf(proxied(), 'conf/haproxy/haproxy.cfg')).toMatch(
      /^backend http\n(?: .*\n)* {2}http-reuse never\n/m,
    );
  });

  it('allows more than 54 s for the leader check, which a real FE needs while a follower is unresponsive', () => {
    const [, minutes] =
      /^backend leaders\n(?: .*\n)* {2}timeout check (\d+)m\n/m.exec(
        textOf(proxied(), 'conf/haproxy/haproxy.cfg'),
      ) ?? [];
    expect(Number(minutes) * 60).toBeGreaterThan(54);
  });

  it('asks for no more open files than `ulimits` allows', () => {
    const filesWith = (nofile: number) => {
      const limited = withHost(proxied(), AT, ({ ulimits }) => ({
        ulimits: { ...ulimits, nofile },
      }));
      return parse(textOf(limited, 'docker-compose.yml')).services['starrocks-haproxy'].ulimits
        .nofile.hard;
    };
    expect([filesWith(20_000), filesWith(655_350)]).toEqual([20_000, 50_000]);
  });

  const isThere = spawnSync('haproxy', ['-v']).status === 0;
  const { root } = scratch(emitCluster(proxied()).files);
  it.skipIf(!isThere)('has a configuration that HAProxy accepts', () => {
    const folder = join(root, 'hosts', AT, 'conf/haproxy');
    const env = { ...process.env, CONFIG: folder };
    const checked = spawnSync('haproxy', ['-c', '-f', 'haproxy.cfg'], {
      cwd: folder,
      env,
      encoding: 'utf8',
    });

    expect(checked).toMatchObject({ status: 0, stderr: '' });
  });
});

describe('the floating client address (keepalived)', () => {
  const address = '192.168.1.100';
  const moving = proxied({ address });
  const keepalivedOf = (of: Cluster) => emitCluster(of).clusterJson.hosts[0]?.tools?.[1];

  it('has a container of its own, and restarts neither a node nor HAProxy', () => {
    expect(keepalivedOf(moving)).toMatchObject({
      name: 'starrocks-keepalived',
      moving_address: address,
      port: 3306,
    });
    expect(digests(moving)).toEqual(digests(proxied()));
    expect(
      readClusterJson(emitCluster(moving).files.get('cluster.json')?.text ?? '').problems,
    ).toBeUndefined();
    expect(
      parse(textOf(moving, 'docker-compose.yml')).services['starrocks-keepalived'],
    ).toMatchObject({
      cap_drop: ['ALL'],
      cap_add: ['DAC_OVERRIDE', 'NET_ADMIN', 'NET_RAW'],
    });
  });

  it('keeps the digests that 0.3.0 gave to HAProxy and keepalived, so that an update ends no connection', () => {
    const kept = { haproxy: 'haproxy:3.4.8', keepalived: 'osixia/keepalived:2.3.4' };
    const updated = { ...moving, images: { ...moving.images, ...kept } };
    expect(emitCluster(updated).clusterJson.hosts[0]?.tools?.map(({ digest }) => digest)).toEqual([
      'acd5b6a90d5d2beb0eda63d25cbc816c6270cb62524e4afc2682b43b98a10ffd',
      '604c91f5873e0eb1f0e54f86154d12659faf94e5fa8e932d8d3a6b5272d77522',
    ]);
  });

  it('restarts keepalived for another address, and not for another peer or port', () => {
    const grown = proxied({ address, hosts: ['192.168.1.12', ...proxy.hosts], http_port: 18080 });
    expect(textOf(grown, 'conf/keepalived/settings')).toBe(
      'own 192.168.1.10\nothers 192.168.1.12 192.168.1.11\npriority 230\nhealth http://127.0.0.112:18080/health\n',
    );
    expect(keepalivedOf(grown)?.digest).toBe(keepalivedOf(moving)?.digest);
    expect(keepalivedOf(proxied({ address: '192.168.1.101' }))?.digest).not.toBe(
      keepalivedOf(moving)?.digest,
    );
  });

  it('is not held by a machine whose HAProxy reaches no FE', () => {
    expect(textOf(moving, 'conf/haproxy/haproxy.cfg')).toContain(
      'monitor fail if { nbsrv(mysql) eq 0 }',
    );
  });

  it('makes a stopping HAProxy close its connections, which cannot finish once the address has moved', () => {
    expect([proxied(), moving].map(one => textOf(one, 'conf/haproxy/others'))).toEqual([
      '192.168.1.11\n',
      '',
    ]);
  });

  it('is the address for all clients in generated/README.md, which also names the VRRP protocol', () => {
    const page = renderReadme(moving);
    for (const way of [
      `mysql -h ${address} -P 3306`,
      `jdbc:mysql://${address}:3306/`,
      `http://${address}:8080/api/`,
    ])
      expect(page).toContain(way);
    expect(page).toContain(
      'IP protocol 112 (VRRP), which has no ports, pass between 192.168.1.10 and 192.168.1.11',
    );
  });
});
