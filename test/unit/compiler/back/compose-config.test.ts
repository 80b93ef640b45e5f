/** What real Compose makes of the compiled files. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { emitCluster } from '#compiler/emit/emit.ts';
import { be, cluster, fe, folders, host, resources, ulimits } from './sample.ts';
import { scratch } from './scratch.ts';

const compose = (...args: string[]) =>
  spawnSync('docker', ['compose', ...args], { encoding: 'utf8' });
const there = compose('version').status === 0;

const env = {
  TZ: 'Asia/Shanghai',
  EMPTY: '',
  SIGNS: `$A \${HTTP_PORT} $$ # 'one' "two" \\ = {a: b} é`,
  SPACE: ' x ',
};

const further = [
  {
    target: '/opt/starrocks/fe/conf/keystore.p12',
    source: '/etc/starrocks/keystore.p12',
    text: null,
  },
  {
    target: '/opt/starrocks/fe/conf/hdfs-site.xml',
    source: './files/fe/conf/hdfs-site.xml',
    text: '<configuration/>\n',
  },
];

const folder = (path: string) => ({ path, medium: 'SSD' as const, capacity: null });
const shapes = cluster({
  images: {
    ...cluster().images,
    fe: `starrocks/fe-ubuntu:3.3.18@sha256:${'a'.repeat(64)}`,
  },
  hosts: [
    host('192.168.1.10', {
      fe: fe({ files: further }),
      fe_env: env,
      resources: { ...resources, fe_cpus: 0.5 },
      ulimits: { ...ulimits, core: -1, memlock: -1 },
      extra_hosts: { 'kafka-1': '10.0.0.9' },
    }),
    host('192.168.1.11', {
      be: [],
      fe: fe({ container_memory: 2 ** 33 }),
      folders: { ...folders, fe_meta: '/data/fe/meta', fe_log: '/log/fe' },
      resources: { ...resources, memory_nodes: '0,1' },
      run_as: '1000:1000',
    }),
    host('192.168.1.12', {
      fe: null,
      be: [be(0), be(1), be(2, { folders: { log: '/log/be-2', spill: '/nvme/spill-2' } })],
    }),
    host('192.168.1.13', {
      be: [
        be(0, {
          image: 'registry.example:5000/be:3.3.18',
          storage: [folder('/disk1/be'), folder('/disk2/be')],
        }),
      ],
    }),
  ],
});

const { root } = scratch(emitCluster(shapes).files);

describe.skipIf(!there)('docker compose config', () => {
  const configOf = (address: string, ...args: string[]) =>
    compose('-f', join(root, 'hosts', address, 'docker-compose.yml'), 'config', ...args);

  it.each(shapes.hosts.map(({ address }) => address))(
    'accepts the generated docker-compose.yml of %s without a warning',
    address => {
      expect(configOf(address, '-q')).toMatchObject({ status: 0, stdout: '', stderr: '' });
    },
  );

  it('reads the intended names, limits, labels and mounts from the generated file', () => {
    const { name, services } = JSON.parse(configOf('192.168.1.13', '--format', 'json').stdout);
    expect(name).toBe('starrocks-analytics');
    const starrocks = services['starrocks-be'];
    expect(starrocks).toMatchObject({
      image: 'registry.example:5000/be:3.3.18',
      network_mode: 'host',
      restart: 'unless-stopped',
      stop_grace_period: '2m0s',
      ulimits: { nofile: { soft: 655350, hard: 655350 }, nproc: { soft: 65535, hard: 65535 } },
      labels: { 'starrocks-ha.cluster': 'analytics', 'starrocks-ha.service': 'starrocks-be' },
      logging: { driver: 'json-file', options: { 'max-size': '100m', 'max-file': '5' } },
    });
    expect(starrocks.labels['starrocks-ha.digest']).toMatch(/^[0-9a-f]{64}$/);
    const mounts = starrocks.volumes.map((mount: { source: string; target: string }) => [
      mount.source,
      mount.target,
    ]);
    expect(mounts.slice(0, 2)).toEqual([
      ['/disk1/be', '/opt/starrocks/be/storage'],
      ['/disk2/be', '/opt/starrocks/be/storage-1'],
    ]);
    expect(mounts.at(-1)).toEqual(['/disk1/be.state', '/opt/starrocks/run/state-copy']);
    expect(services['starrocks-fe'].healthcheck.test).toEqual([
      'CMD',
      'curl',
      '--noproxy',
      '*',
      '-f',
      'http://localhost:8030/api/bootstrap',
    ]);
  });

  it('hands environment variables over as they are written', () => {
    const { services } = JSON.parse(configOf('192.168.1.10', '--format', 'json').stdout);
    // `config` prints a file that can be read again, so it doubles each `$`.
    const read = Object.entries(services['starrocks-fe'].environment as Record<string, string>);
    expect(
      Object.fromEntries(read.map(([name, value]) => [name, value.replaceAll('$$', () => '$')])),
    ).toEqual(env);
    expect(services['starrocks-be'].environment).toBeUndefined();
  });

  it('shows that a file from the machine must exist, and that an inline file is mounted read-only', () => {
    const { services } = JSON.parse(configOf('192.168.1.10', '--format', 'json').stdout);
    expect(services['starrocks-fe'].volumes.slice(-2)).toEqual([
      // Compose leaves out `false`.
      { type: 'bind', source: further[0]?.source, target: further[0]?.target, bind: {} },
      {
        type: 'bind',
        source: join(root, 'hosts/192.168.1.10/files/fe/conf/hdfs-site.xml'),
        target: further[1]?.target,
        read_only: true,
        bind: { create_host_path: true },
      },
    ]);
  });

  it('reads the limits for CPUs and core files', () => {
    const { services } = JSON.parse(configOf('192.168.1.10', '--format', 'json').stdout);
    expect(services['starrocks-fe']).toMatchObject({
      cpu_quota: 50_000,
      ulimits: { core: { soft: -1, hard: -1 } },
    });
  });

  it('shows each folder mounted at the paths that cluster.json lists', () => {
    const { clusterJson } = emitCluster(shapes);
    for (const { address, deploy_dir, fe: one, be: bes } of clusterJson.hosts) {
      const { services } = JSON.parse(configOf(address, '--format', 'json').stdout);
      for (const { name, folders } of [...(one === null ? [] : [one]), ...bes]) {
        const mounted = services[name].volumes.map((mount: { source: string; target: string }) =>
          [mount.source.replace(join(root, 'hosts', address), deploy_dir), mount.target].join(':'),
        );
        expect(mounted).toEqual(
          expect.arrayContaining(
            folders.map(({ host: source, container }) => `${source}:${container}`),
          ),
        );
      }
    }
  });
});
