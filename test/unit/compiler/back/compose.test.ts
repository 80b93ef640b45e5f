import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { emitCluster } from '#compiler/emit/emit.ts';
import { be, cluster, host, resources, ulimits, withHost } from './sample.ts';

const textOf = (of: Parameters<typeof emitCluster>[0], address = '192.168.1.10'): string =>
  emitCluster(of).files.get(`hosts/${address}/docker-compose.yml`)?.text ?? '';

const servicesOf = (...of: Parameters<typeof textOf>) => parse(textOf(...of)).services;

describe('docker-compose.yml', () => {
  it('runs the FE on the host network behind its own entrypoint', () => {
    expect(servicesOf(cluster())['starrocks-fe']).toEqual({
      image: '${FE_IMAGE}',
      container_name: 'starrocks-fe',
      network_mode: 'host',
      command: ['bash', '/opt/starrocks/run/bin/fe-entrypoint.sh'],
      security_opt: ['no-new-privileges:true'],
      cap_drop: ['NET_RAW'],
      restart: 'unless-stopped',
      stop_grace_period: '60s',
      mem_limit: '${FE_CONTAINER_MEMORY}',
      ulimits: {
        nofile: { soft: '${NOFILE}', hard: '${NOFILE}' },
        nproc: { soft: '${NPROC}', hard: '${NPROC}' },
      },
      logging: { driver: 'json-file', options: { 'max-size': '100m', 'max-file': '5' } },
      labels: {
        'starrocks-ha.cluster': '${CLUSTER}',
        'starrocks-ha.service': 'starrocks-fe',
        'starrocks-ha.digest': '${FE_DIGEST}',
      },
      volumes: [
        './data/fe/meta:/opt/starrocks/fe/meta',
        './data/fe/plugins:/opt/starrocks/fe/plugins',
        './log/fe:/opt/starrocks/fe/log',
        './conf/fe:/opt/starrocks/run/conf/fe:ro',
        './run/bin:/opt/starrocks/run/bin:ro',
        './starrocks-fe.env:/opt/starrocks/run/starrocks-fe.env:ro',
        './state/fe:/opt/starrocks/run/state/fe',
        './data/fe/state:/opt/starrocks/run/state-copy',
      ],
      healthcheck: {
        test: [
          'CMD',
          'curl',
          '--noproxy',
          '*',
          '-f',
          'http://localhost:${HTTP_PORT}/api/bootstrap',
        ],
        interval: '10s',
        timeout: '5s',
        retries: 30,
        start_period: '30s',
      },
    });
  });

  it("has no extra_hosts, which would hide the machine's own /etc/hosts entries from the containers", () => {
    expect(textOf(cluster())).not.toContain('extra_hosts');
  });

  it('gives a BE its storage, only its own state, scripts that it cannot change, and time to stop', () => {
    expect(servicesOf(cluster())['starrocks-be']).toMatchObject({
      command: ['bash', '/opt/starrocks/run/bin/be-entrypoint.sh'],
      security_opt: ['no-new-privileges:true'],
      cap_drop: ['NET_RAW'],
      stop_grace_period: '120s',
      volumes: [
        '${BE_STORAGE_0}:/opt/starrocks/be/storage',
        './log/be:/opt/starrocks/be/log',
        './conf/be:/opt/starrocks/run/conf/be:ro',
        './run/bin:/opt/starrocks/run/bin:ro',
        './starrocks-be.env:/opt/starrocks/run/starrocks-be.env:ro',
        './state/be:/opt/starrocks/run/state/be',
        '${BE_STATE}:/opt/starrocks/run/state-copy',
      ],
      healthcheck: {
        test: ['CMD', 'bash', '/opt/starrocks/run/bin/be-health-check.sh'],
        interval: '30s',
        timeout: '10s',
        retries: 3,
        start_period: '40s',
      },
    });
  });

  it('gives a second BE its own folders on the machine and the same paths inside its container', () => {
    const two = withHost(cluster(), '192.168.1.10', () => ({ be: [be(0), be(1)] }));
    expect(servicesOf(two)['starrocks-be-1']).toMatchObject({
      image: '${BE_1_IMAGE}',
      container_name: 'starrocks-be-1',
      labels: { 'starrocks-ha.service': 'starrocks-be-1', 'starrocks-ha.digest': '${BE_1_DIGEST}' },
      volumes: [
        '${BE_1_STORAGE_0}:/opt/starrocks/be/storage',
        './log/be-1:/opt/starrocks/be/log',
        './conf/be-1:/opt/starrocks/run/conf/be:ro',
        './run/bin:/opt/starrocks/run/bin:ro',
        './starrocks-be-1.env:/opt/starrocks/run/starrocks-be.env:ro',
        './state/be-1:/opt/starrocks/run/state/be-1',
        '${BE_1_STATE}:/opt/starrocks/run/state-copy',
      ],
    });
  });

  it('mounts every storage folder at a path of its own', () => {
    const folders = ['/disk1/be', '/disk2/be'].map(path => ({
      path,
      medium: null,
      capacity: null,
    }));
    const two = withHost(cluster(), '192.168.1.10', () => ({ be: [be(0, { storage: folders })] }));
    expect(servicesOf(two)['starrocks-be'].volumes.slice(0, 2)).toEqual([
      '${BE_STORAGE_0}:/opt/starrocks/be/storage',
      '${BE_STORAGE_1}:/opt/starrocks/be/storage-1',
    ]);
  });

  it('is identical on hosts with the same services, even if their paths and limits differ', () => {
    const differing = withHost(cluster(), '192.168.1.11', () => ({
      be: [
        be(0, {
          mem_limit: '50G',
          storage: [{ path: '/disk1/be', medium: 'SSD', capacity: null }],
        }),
      ],
      ulimits: { ...ulimits, nofile: 20000, nproc: 4096 },
      deploy_dir: '/srv/sr',
      labels: { location: 'rack:r1' },
    }));
    expect(textOf(differing, '192.168.1.11')).toBe(textOf(differing, '192.168.1.10'));
  });

  it('passes environment variables with `$` escaped, so that Compose does not interpolate them', () => {
    const of = withHost(cluster(), '192.168.1.11', () => ({
      fe_env: { TZ: 'Asia/Shanghai', PRICE: '$5 ${A}' },
    }));
    const services = servicesOf(of, '192.168.1.11');
    expect(services['starrocks-fe'].environment).toEqual(['TZ=Asia/Shanghai', 'PRICE=$$5 $${A}']);
    expect(services['starrocks-be']).not.toHaveProperty('environment');
    expect(textOf(of, '192.168.1.10')).not.toContain('environment');
  });

  it('limits CPUs, core files and locked memory only if cluster.yaml sets limits', () => {
    const limited = withHost(cluster(), '192.168.1.11', () => ({
      be: [be(0, { cpuset: '0-7' })],
      resources: { ...resources, be_cpus: 2.5 },
      ulimits: { ...ulimits, core: 0, memlock: -1 },
    }));
    const services = servicesOf(limited, '192.168.1.11');
    expect(services['starrocks-be']).toMatchObject({
      cpuset: '0-7',
      cpu_quota: 250_000,
      ulimits: { core: { soft: 0, hard: 0 }, memlock: { soft: -1, hard: -1 } },
    });
    expect(services['starrocks-fe']).not.toHaveProperty('cpu_quota');
    expect(services['starrocks-fe'].ulimits).not.toHaveProperty('stack');
  });

  it('starts a container with `run_as` as root, which can chown the data, and then switches to that user', () => {
    const node = { ...be(0), index: 'cn' as const };
    const of = withHost(cluster(), '192.168.1.11', () => ({
      run_as: '1000:1000',
      be: [be(0), node],
    }));
    const services = servicesOf(of, '192.168.1.11');
    for (const kind of ['fe', 'be'])
      expect(services[`starrocks-${kind}`]).toMatchObject({
        user: '0:0',
        command: [
          'bash',
          '/opt/starrocks/run/bin/as-user.sh',
          '1000:1000',
          kind,
          'bash',
          `/opt/starrocks/run/bin/${kind}-entrypoint.sh`,
        ],
      });
    expect(services['starrocks-cn'].command).toContain('be-cn');
    expect(textOf(of, '192.168.1.10')).not.toMatch(/user|as-user/);
  });

  it('splits the configured log_size over five log files', () => {
    const of = withHost(cluster(), '192.168.1.11', () => ({
      resources: { ...resources, log_size: '5G' },
    }));
    expect(servicesOf(of, '192.168.1.11')['starrocks-be'].logging.options['max-size']).toBe(
      '1024m',
    );
    expect(servicesOf(of, '192.168.1.10')['starrocks-be'].logging.options['max-size']).toBe('100m');
  });

  it('has only the services that the host carries', () => {
    const of = cluster({
      hosts: [host('192.168.1.10', { be: [] }), host('192.168.1.11', { fe: null, be: [be()] })],
    });
    expect(Object.keys(servicesOf(of, '192.168.1.10'))).toEqual(['starrocks-fe']);
    expect(Object.keys(servicesOf(of, '192.168.1.11'))).toEqual(['starrocks-be']);
  });

  it('interpolates only what .env holds, and only as ${NAME}', () => {
    const { files } = emitCluster(
      withHost(cluster(), '192.168.1.10', () => ({ be: [be(0), be(1)] })),
    );
    const names = new Set(
      [...(files.get('hosts/192.168.1.10/.env')?.text ?? '').matchAll(/^([A-Z0-9_]+)=/gm)].map(
        match => match[1],
      ),
    );
    const text = files.get('hosts/192.168.1.10/docker-compose.yml')?.text ?? '';
    const used = [...text.matchAll(/\$\{([A-Z0-9_]+)\}/g)].map(match => match[1]);
    expect(used.filter(name => !names.has(name))).toEqual([]);
    expect(text.split('$').length - 1).toBe(used.length);
  });
});
