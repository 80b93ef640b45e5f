import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Host } from '#compiler/model/cluster.ts';
import { readCluster } from '#compiler/read.ts';
import { diagnose, three, withHost, withHosts, withVersion } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { clusterOf } from './reading.ts';

const fourth = (keys: string): Host | undefined => clusterOf(withHost(keys)).hosts[3];

const plainHost = (address: string) => ({
  address,
  ssh: { host: address, port: 22, user: 'root', sudo: false, host_key: null, bastion: null },
  maintenance: false,
  disks_lost: false,
  deploy_dir: '/opt/starrocks-ha',
  labels: { location: null },
  resources: { memory: null, memory_nodes: null, fe_heap: null, fe_cpus: null, be_cpus: null },
  ulimits: { nofile: 655350, nproc: 65535, core: null, memlock: null, stack: null },
  folders: { fe_meta: null, fe_log: null, be_log: null, be_spill: null },
  fe_java_options: null,
  be_java_options: null,
  fe_env: {},
  be_env: {},
  extra_hosts: {},
  run_as: null,
  root_disk: false,
  fe: {
    role: 'follower',
    heap_mib: 4096,
    container_memory: 0,
    conf: {},
    conf_ports: {},
    files: [],
    secrets: {},
  },
  be: [
    {
      index: 0,
      ports: {
        be_port: 9060,
        be_http_port: 8040,
        heartbeat_service_port: 9050,
        brpc_port: 8060,
        starlet_port: 9070,
      },
      mem_limit: '70%',
      container_memory: 0,
      storage: [{ path: null, medium: null, capacity: null }],
      conf: {},
      cpuset: null,
      memory_nodes: null,
      conf_ports: {},
      folders: { log: null, spill: null },
      files: [],
      secrets: {},
    },
  ],
  monitoring: null,
});

describe('a minimal cluster.yaml with three addresses', () => {
  it('gets the default value for every setting that it leaves out', () => {
    expect(clusterOf(three)).toMatchObject({
      name: 'analytics',
      version: '3.3.18',
      master_host: '192.168.1.10',
      fe_ports: { http_port: 8030, rpc_port: 9020, query_port: 9030, edit_log_port: 9010 },
      default_replication_num: 3,
      kafka_host: '127.0.0.1',
      user: 'root',
      password_env: 'STARROCKS_PASSWORD',
      password_by_default: true,
      allow_outage: false,
      max_unavailable: null,
      interrupt_jobs: false,
      restart_window: null,
      notify: null,
      skip_metadata_image: null,
      variables: {},
      timeouts: {
        ssh: 20,
        query: 20,
        pull: 1800,
        fe_ready: 300,
        be_ready: 300,
        image: 1800,
        jobs: 900,
        drain: 300,
        lock: 600,
      },
      images: {
        fe: 'starrocks/fe-ubuntu:3.3.18',
        be: 'starrocks/be-ubuntu:3.3.18',
        over_ssh: false,
      },
      shared_data: null,
      backup: null,
      hosts: ['192.168.1.10', '192.168.1.11', '192.168.1.12'].map(plainHost),
    });
  });

  it('causes no diagnostics', () => {
    expect(diagnose(three)).toEqual([]);
  });

  it.each([
    ['as bytes', new TextEncoder().encode(three)],
    ['with a byte order mark', `\ufeff${three}`],
    ['with a byte order mark in bytes', new TextEncoder().encode(`\ufeff${three}`)],
    ['with CRLF', three.replaceAll('\n', '\r\n')],
    ['without a line feed at the end', three.trimEnd()],
    [
      'in flow style',
      '{ cluster: analytics, starrocks: { version: 3.3.18 }, master_host: 192.168.1.10, hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12] }',
    ],
    ['with a comment behind a tab', three.replace('analytics', 'analytics\t# a comment')],
    [
      'with an alias',
      three
        .replace('192.168.1.10\n', '&master 192.168.1.10\n')
        .replace('- 192.168.1.10', '- *master'),
    ],
  ])('yields the same cluster as its plain form when it is given %s', (_name, text) => {
    expect(clusterOf(text)).toEqual(clusterOf(three));
  });

  it('equals the sample cluster.yaml of the repository, which points editors to the schema', () => {
    const sample = readFileSync('cluster.yaml', 'utf8');
    const cluster = clusterOf(sample);
    expect(cluster).toEqual(clusterOf(three.replace('3.3.18', cluster.version)));
    expect(sample.split('\n').slice(0, 2)).toEqual([
      '# yaml-language-server: $schema=./compiler/cluster.schema.json',
      '# $schema: ./compiler/cluster.schema.json',
    ]);
  });
});

describe('the positions of diagnostics', () => {
  it('do not move with a byte order mark or CRLF', () => {
    const wrong = withHosts('192.168.1.10', 'db-2', '192.168.1.12');
    expect(diagnose(`\ufeff${wrong.replaceAll('\n', '\r\n')}`)).toEqual(diagnose(wrong));
  });

  it('end where the value ends, and never beyond the line', () => {
    const { diagnostics } = readCluster({
      file: 'x.yaml',
      text: `${withHosts('db-2')}zzz:\n  a: 1\n`,
      previous: null,
    });
    const ranges = diagnostics.map(({ file, code, line, column, endLine, endColumn }) => [
      file,
      code,
      line,
      column,
      endLine,
      endColumn,
    ]);
    expect(ranges).toContainEqual(['x.yaml', 'E_ADDRESS_NAME', 5, 5, 5, 9]);
    expect(ranges).toContainEqual(['x.yaml', 'E_UNKNOWN_KEY', 6, 1, 6, 4]);
  });
});

describe('the `defaults` of cluster.yaml', () => {
  it('apply to every host, and a host overrides them key by key', () => {
    const text = `${withHosts(
      '{ address: 192.168.1.10, fe: follower }',
      '192.168.1.11',
      '{ address: 192.168.1.12, ulimits: { nproc: 2000 }, ssh: { port: 2222, ssh_host: db-3.internal }, fe_conf: { b: 3 }, be_conf: { x: 9 } }',
    )}defaults: { fe: none, ulimits: { nofile: 70000 }, ssh: { user: deploy, sudo: true, bastion: { host: gate, user: jump } }, be_conf: { x: 1, y: 2 }, labels: { location: "rack:r1" }, deploy_dir: /srv/sr }\n`;
    const [, plain, own] = clusterOf(text).hosts;
    expect(plain?.fe).toBeNull();
    expect(plain?.ssh).toEqual({
      host: '192.168.1.11',
      port: 22,
      user: 'deploy',
      sudo: true,
      host_key: null,
      bastion: { host: 'gate', port: 22, user: 'jump', host_key: null },
    });
    expect(own?.ssh).toMatchObject({
      host: 'db-3.internal',
      port: 2222,
      user: 'deploy',
      sudo: true,
    });
    expect(own?.ulimits).toMatchObject({ nofile: 70000, nproc: 2000 });
    expect(own?.be[0]?.conf).toEqual({ x: '9', y: '2' });
    expect([plain?.labels.location, plain?.deploy_dir]).toEqual(['rack:r1', '/srv/sr']);
  });

  it('let thirty machines with three FEs be written as one `fe: none` line and thirty entries', () => {
    const entries = Array.from(
      { length: 30 },
      (_, host) => `192.168.1.1${String(host).padStart(2, '0')}`,
    ).map((address, host) => (host < 3 ? `{ address: ${address}, fe: follower }` : address));
    const text = `${withHosts(...entries).replace('192.168.1.10\n', '192.168.1.100\n')}defaults: { fe: none }\n`;
    const { hosts } = clusterOf(text);
    expect(hosts.map(({ fe }) => fe?.role ?? 'none')).toEqual([
      ...Array(3).fill('follower'),
      ...Array(27).fill('none'),
    ]);
    expect(text.split('\n').length - 1).toBe(4 + 30 + 1);
    expect(diagnose(text)).toEqual([]);
  });

  it('with `be: none` give a BE only to hosts that declare one', () => {
    const text = `${withHosts('192.168.1.10', '{ address: 192.168.1.11, be: { count: 1 } }', '{ address: 192.168.1.12, be: { mem_limit: 40G } }')}defaults: { be: none }\ndefault_replication_num: 2\n`;
    expect(clusterOf(text).hosts.map(({ be }) => be.map(({ mem_limit }) => mem_limit))).toEqual([
      [],
      ['70%'],
      ['40G'],
    ]);
  });
});

describe('a host entry written as a mapping', () => {
  it('may have BE instances with their own folders, limits and ports', () => {
    const host = fourth(
      'be: { mem_limit: 30%, instances: [{ storage: [{ path: /d1/be, medium: SSD, capacity: 2T }, { path: /d2/be }] }, { storage: [{ path: /d3/be }], mem_limit: 20G, ports: { be_port: 19060 } }] }, ports: { be_port: 9160 }',
    );
    expect(
      host?.be.map(({ index, mem_limit, storage, ports }) => ({
        index,
        mem_limit,
        storage,
        be_port: ports.be_port,
      })),
    ).toEqual([
      {
        index: 0,
        mem_limit: '30%',
        be_port: 9160,
        storage: [
          { path: '/d1/be', medium: 'SSD', capacity: 2 * 2 ** 40 },
          { path: '/d2/be', medium: null, capacity: null },
        ],
      },
      {
        index: 1,
        mem_limit: '20G',
        be_port: 19060,
        storage: [{ path: '/d3/be', medium: null, capacity: null }],
      },
    ]);
  });

  it('keeps numbers in be_conf exactly as written, such as 1.10 and 64-bit integers', () => {
    const host = fourth('be_conf: { a: 1.10, b: 9223372036854775807, c: true, d: x=1;y }');
    expect(host?.be[0]?.conf).toEqual({
      a: '1.10',
      b: '9223372036854775807',
      c: 'true',
      d: 'x=1;y',
    });
  });

  it('can be in maintenance, with a pinned key', () => {
    const host = fourth(
      'maintenance: true, ssh: { host_key: "SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA" }',
    );
    expect([host?.maintenance, host?.ssh.host_key]).toEqual([
      true,
      'SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA',
    ]);
  });
});

describe('the cluster-wide settings', () => {
  it.each([
    ['true', 'STARROCKS_PASSWORD'],
    ['ANALYTICS_ROOT', 'ANALYTICS_ROOT'],
    ['false', null],
  ])('map `password: %s` to the environment variable %s', (written, expected) => {
    expect(clusterOf(withVersion(`3.3.18, password: ${written}`)).password_env).toBe(expected);
  });

  it('imply a password when a custom StarRocks user is set', () => {
    expect(clusterOf(withVersion('3.3.18, user: starrocks_ha'))).toMatchObject({
      user: 'starrocks_ha',
      password_env: 'STARROCKS_PASSWORD',
    });
    expect(
      clusterOf(withVersion('3.3.18, user: starrocks_ha, password: HA_PASSWORD')).password_env,
    ).toBe('HA_PASSWORD');
  });

  it('accept a release candidate, an image digest and custom timeouts', () => {
    const digest = `reg:5000/be@sha256:${'a'.repeat(64)}`;
    const cluster = clusterOf(
      `${withVersion('3.5.0-rc01')}images: { be: "${digest}" }\ntimeouts: { lock: 5 }\nallow_outage: true\nkafka_host: kafka.internal:9092\n`,
    );
    expect(cluster.images).toMatchObject({
      fe: 'starrocks/fe-ubuntu:3.5.0-rc01',
      be: digest,
      over_ssh: false,
    });
    expect(cluster.timeouts).toMatchObject({ ssh: 20, lock: 5 });
    expect([cluster.allow_outage, cluster.kafka_host]).toEqual([true, 'kafka.internal:9092']);
  });

  it('accept loopback addresses and folders in /tmp if all hosts are loopback', () => {
    const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'].map(
      address => `{ address: ${address}, deploy_dir: /tmp/sandbox/${address} }`,
    );
    expect(diagnose(withHosts(...hosts).replace('192.168.1.10', '127.0.0.1'))).toEqual([]);
  });
});

describe('many hosts', () => {
  const addresses = (count: number): string[] =>
    Array.from(
      { length: count },
      (_, host) => `10.${1 + (host >> 14)}.${(host >> 7) & 127}.${1 + (host & 127)}`,
    );

  it('are read in the order of the file', () => {
    const all = addresses(1000);
    const text =
      `${withHosts(...all).replace('192.168.1.10', '10.1.0.1')}defaults: { fe: observer }\n`.replace(
        '- 10.1.0.1\n',
        '- { address: 10.1.0.1, fe: follower }\n',
      );
    expect(clusterOf(text).hosts.map(({ address }) => address)).toEqual(all);
  });

  it('with the same mistake cause one error that lists the lines', () => {
    const wrong = withHosts(...addresses(900).map(address => `${address}.1`));
    expectDiagnostics(
      diagnose(wrong).filter(line => line.includes('E_ADDRESS ')),
      ['5:5 E_ADDRESS'],
    );
  });
});
