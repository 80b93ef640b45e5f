import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { USER_CONF_SECTION_HEADING } from '#compiler/emit/conf.ts';
import { emitCluster } from '#compiler/emit/emit.ts';
import { envKeysOutsideDigest } from '#compiler/emit/env-files.ts';
import { serviceDigest } from '#compiler/emit/service-digest.ts';
import type { Cluster } from '#compiler/model/cluster.ts';
import { CONF_LINES_ADDED_AFTER_V020 } from '#compiler/stored/earlier-digests.ts';
import {
  be,
  cluster,
  digestsOf,
  fe,
  host,
  randomCluster,
  resources,
  ulimits,
  withHost,
} from './sample.ts';

/** The services whose digest a change of the cluster changes, and those that come and go. */
function changed(before: Cluster, after: Cluster): string[] {
  const [old, now] = [
    digestsOf(emitCluster(before).clusterJson),
    digestsOf(emitCluster(after).clusterJson),
  ];
  return [...new Set([...Object.keys(old), ...Object.keys(now)])]
    .filter(name => old[name] !== now[name])
    .sort();
}

const hostsChanged = (before: Cluster, after: Cluster): string[] => {
  const old = new Map(
    emitCluster(before).clusterJson.hosts.map(({ address, digest }) => [address, digest]),
  );
  return emitCluster(after)
    .clusterJson.hosts.filter(({ address, digest }) => old.get(address) !== digest)
    .map(({ address }) => address);
};

describe('the config digest of a service, whose change triggers a restart,', () => {
  it('does not change with master_host, which matters only before a node is initialised', () => {
    const moved = { ...cluster(), master_host: '192.168.1.12' };
    expect(changed(cluster(), moved)).toEqual([]);
    expect(hostsChanged(cluster(), moved)).toEqual([
      '192.168.1.10',
      '192.168.1.11',
      '192.168.1.12',
    ]);
  });

  it('changes with a conf override, for exactly that service', () => {
    const slower = withHost(cluster(), '192.168.1.11', () => ({
      be: [be(0, { conf: { max_compaction_threads: '2' } })],
    }));
    expect(changed(cluster(), slower)).toEqual(['192.168.1.11 starrocks-be']);
    const louder = withHost(cluster(), '192.168.1.11', () => ({
      fe: fe({ conf: { sys_log_level: 'WARN' } }),
    }));
    expect(changed(cluster(), louder)).toEqual(['192.168.1.11 starrocks-fe']);
  });

  it('changes with an environment variable, for exactly that service, and with each of its characters', () => {
    const having = (value: string) =>
      withHost(cluster(), '192.168.1.11', () => ({ be_env: { OPTION: value } }));
    expect(changed(cluster(), having('a'))).toEqual(['192.168.1.11 starrocks-be']);
    // Compose and the deploy folder must not make two texts equal.
    const values = [
      '${HTTP_PORT}',
      '${RPC_PORT}',
      '8030',
      '$${RPC_PORT}',
      '"./a"',
      '"/opt/starrocks-ha/a"',
      './a',
    ];
    const digests = values.map(
      value => digestsOf(emitCluster(having(value)).clusterJson)['192.168.1.11 starrocks-be'],
    );
    expect(new Set(digests).size).toBe(values.length);
  });

  it("changes with a user's JVM option, even one that the compiler itself writes for another Java version", () => {
    const asked = withHost(cluster(), '192.168.1.11', () => ({
      fe_java_options: '-Djava.security.manager=allow',
    }));
    expect(changed(cluster(), asked)).toEqual(['192.168.1.11 starrocks-fe']);
  });

  it('changes with memory, ports and image, for exactly the services that have them', () => {
    const heap = withHost(cluster(), '192.168.1.10', () => ({ fe: fe({ heap_mib: 8192 }) }));
    expect(changed(cluster(), heap)).toEqual(['192.168.1.10 starrocks-fe']);
    const limit = withHost(cluster(), '192.168.1.10', () => ({
      be: [be(0, { container_memory: 2 ** 30 })],
    }));
    expect(changed(cluster(), limit)).toEqual(['192.168.1.10 starrocks-be']);
    const image = cluster({
      images: { ...cluster().images, fe: 'starrocks/fe-ubuntu:3.3.19' },
    });
    expect(changed(cluster(), image)).toEqual(
      [10, 11, 12].map(last => `192.168.1.${last} starrocks-fe`),
    );
  });

  it("changes with the FE's query port for FEs, but not for BEs, which use that port only to register", () => {
    const moved = cluster({ fe_ports: { ...cluster().fe_ports, query_port: 19030 } });
    expect(changed(cluster(), moved)).toEqual(
      [10, 11, 12].map(last => `192.168.1.${last} starrocks-fe`),
    );
  });

  it('changes with ulimits for every service of the host', () => {
    const lower = withHost(cluster(), '192.168.1.10', () => ({
      ulimits: { ...ulimits, nofile: 20000, nproc: 4096 },
    }));
    expect(changed(cluster(), lower)).toEqual([
      '192.168.1.10 starrocks-be',
      '192.168.1.10 starrocks-fe',
    ]);
  });

  it('changes with deploy_dir, because relative folders then point elsewhere', () => {
    const elsewhere = withHost(cluster(), '192.168.1.10', () => ({ deploy_dir: '/srv/sr' }));
    expect(changed(cluster(), elsewhere)).toEqual([
      '192.168.1.10 starrocks-be',
      '192.168.1.10 starrocks-fe',
    ]);
  });

  it('does not change with settings that only the deploy reads, such as ssh, labels and maintenance', () => {
    const tended = withHost(cluster(), '192.168.1.10', ({ ssh }) => ({
      maintenance: true,
      labels: { location: 'rack:r1' },
      resources: { ...resources, memory: '64G' },
      ssh: { ...ssh, user: 'deploy', sudo: true },
    }));
    expect(changed(cluster(), tended)).toEqual([]);
    expect(hostsChanged(cluster(), tended)).toEqual([]);
  });

  it('does not change when a second BE comes beside the first', () => {
    const two = withHost(cluster(), '192.168.1.10', () => ({ be: [be(0), be(1)] }));
    expect(changed(cluster(), two)).toEqual(['192.168.1.10 starrocks-be-1']);
  });

  it('is written to .env, from where the container label takes it', () => {
    const { files, clusterJson } = emitCluster(cluster());
    const env = files.get('hosts/192.168.1.10/.env')?.text;
    expect(env).toContain(`\nFE_DIGEST=${clusterJson.hosts[0]?.fe?.digest}\n`);
    expect(env).toContain(`\nBE_DIGEST=${clusterJson.hosts[0]?.be[0]?.digest}\n`);
  });
});

/** Emitted files of every kind that a container reads, by their paths on a machine. */
function mountedTexts(): ReadonlyMap<string, string> {
  const text = `cluster: sales
starrocks: { version: 3.5.20 }
master_host: 10.0.0.1
monitoring: { host: 10.0.0.3 }
defaults:
  extra_hosts: { hive: 10.0.0.9 }
  fe_conf: { sys_log_roll_num: 5, qe_max_connection: 2048 }
  be_conf: { scanner_thread_pool_thread_num: 64, sys_log_level: WARNING }
  fe_secrets: { ssl_keystore_password: KEYSTORE }
hosts:
  - { address: 10.0.0.1, be: none }
  - { address: 10.0.0.2, be: { count: 2 }, folders: { be_spill: /fast/spill } }
  - 10.0.0.3
  - { address: 10.0.0.4, fe: none, be: none, cn: { cache: [/ssd/cn] } }
`;
  const { files, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  if (files === null) throw new Error(JSON.stringify(diagnostics));
  return new Map(
    [...files].flatMap(([path, { text: emitted }]) => {
      const [, own = ''] = /^hosts\/[^/]+\/(.+)$/.exec(path) ?? [];
      return own === '' ? [] : [[own, emitted] as const];
    }),
  );
}

const digestWith = (path: string, text: string): string =>
  serviceDigest({
    name: 'starrocks-fe',
    definitionJson: '{}',
    env: {},
    deploy_dir: '/',
    files: [{ path, text, mode: '0644', services: ['starrocks-fe'] }],
  });

describe('the digest of a service, for each file that its container reads', () => {
  const isComment = (line: string) => /^\s*#/.test(line) && line !== USER_CONF_SECTION_HEADING;
  const texts = [...mountedTexts()].filter(
    ([path]) => !/^(\.env|app\.env|docker-compose\.yml)$|\.json$/.test(path),
  );
  const settings = texts.filter(([path]) => /\.(conf|env)$/.test(path));
  // Prometheus reads its files again whenever they change.
  const withComments = texts.filter(([path]) => !path.startsWith('conf/prometheus/'));

  it.each(withComments)('does not change with comments and blank lines: %s', (path, text) => {
    const lines = text
      .split('\n')
      .flatMap(line => (isComment(line) ? ['# In other words.', '', '# And more.'] : [line]));
    expect(digestWith(path, lines.join('\n'))).toBe(digestWith(path, text));
    const bare = text.split('\n').filter(line => line !== '' && !isComment(line));
    expect(digestWith(path, `\n${bare.join('\n')}\n`)).toBe(digestWith(path, text));
  });

  it.each(settings)('does not change with the order of settings: %s', (path, text) => {
    const parts = text
      .split(`\n${USER_CONF_SECTION_HEADING}\n`)
      .map(part => part.trim().split('\n').reverse().join('\n'));
    expect(digestWith(path, `${parts.join(`\n${USER_CONF_SECTION_HEADING}\n`)}\n`)).toBe(
      digestWith(path, text),
    );
  });

  it.each(settings)('changes with each setting: %s', (path, text) => {
    const lines = text.split('\n');
    const changes = lines.flatMap((line, at) =>
      line === '' ||
      isComment(line) ||
      line === USER_CONF_SECTION_HEADING ||
      envKeysOutsideDigest(path).has(line.split('=')[0] ?? '')
        ? []
        : [
            lines.with(at, `${line}1`),
            ...(CONF_LINES_ADDED_AFTER_V020.has(line) ? [] : [lines.toSpliced(at, 1)]),
          ],
    );
    const digests = [lines, ...changes].map(changed => digestWith(path, changed.join('\n')));
    expect(new Set(digests).size).toBe(digests.length);
  });

  it('changes even with a comment in a file that the user supplied', () => {
    const [one, other] = ['# a\n[libdefaults]\n', '# b\n[libdefaults]\n'].map(text =>
      digestWith('files/fe/krb5.conf', text),
    );
    expect(one).not.toBe(other);
  });
});

describe('the digest of a host', () => {
  it('covers every file of its folder, with its mode', () => {
    const { files, clusterJson } = emitCluster(cluster());
    for (const { address, files: listed } of clusterJson.hosts) {
      const folder = [...files].filter(([path]) => path.startsWith(`hosts/${address}/`));
      expect(listed.map(({ path, sha256, mode }) => [path, sha256, mode])).toEqual(
        folder.map(([path, { text, mode }]) => [
          path.slice(`hosts/${address}/`.length),
          createHash('sha256').update(text).digest('hex'),
          mode,
        ]),
      );
    }
  });

  it('changes when any of its files changes, even one that no container mounts', () => {
    const other = cluster({ kafka_host: '192.168.1.50' });
    expect(changed(cluster(), other)).toEqual([]);
    expect(hostsChanged(cluster(), other)).toEqual([
      '192.168.1.10',
      '192.168.1.11',
      '192.168.1.12',
    ]);
  });
});

describe('adding a host', () => {
  const folderFiles = (of: Cluster): Map<string, string> =>
    new Map(
      [...emitCluster(of).files]
        .filter(([path]) => path.startsWith('hosts/'))
        .map(([path, { text }]) => [path, text]),
    );

  it('writes its folder and the files about the whole cluster, and not one byte elsewhere', () => {
    const before = emitCluster(cluster()).files;
    const after = emitCluster(cluster({ hosts: [...cluster().hosts, host('192.168.1.13')] })).files;
    const touched = [...after]
      .filter(([path, { text }]) => before.get(path)?.text !== text)
      .map(([path]) => path);
    const others = touched.filter(path => !path.startsWith('hosts/192.168.1.13/')).sort();
    expect(others).toEqual([
      'README.md',
      'cluster.json',
      'digests.txt',
      'firewall.nft',
      'monitoring/targets.yml',
    ]);
    expect(touched.length - others.length).toBe(10);
  });

  it('changes no byte of another host’s folder, in any cluster and at any place of the list', async () => {
    await fc.assert(
      fc.property(randomCluster, fc.nat(), fc.ipV4(), (of, place, address) => {
        fc.pre(of.hosts.every(one => one.address !== address));
        const hosts = [...of.hosts];
        hosts.splice(place % (hosts.length + 1), 0, host(address));
        const after = folderFiles({ ...of, hosts });
        for (const [path, text] of folderFiles(of)) expect(after.get(path)).toBe(text);
      }),
      { numRuns: 60 },
    );
  });

  it('changes no service digest when master_host moves to another host', async () => {
    await fc.assert(
      fc.property(randomCluster, fc.nat(), (of, place) => {
        const master = of.hosts[place % of.hosts.length]?.address ?? '';
        expect(changed(of, { ...of, master_host: master })).toEqual([]);
      }),
      { numRuns: 40 },
    );
  });
});
