import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { readClusterJson, readPreviousClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { emitCluster } from '#compiler/emit/emit.ts';
import { cluster, randomCluster } from './sample.ts';

const textOf = (of = cluster()): string => emitCluster(of).files.get('cluster.json')?.text ?? '';

describe('cluster.json', () => {
  it('is read back as it was written, for any cluster', async () => {
    await fc.assert(
      fc.property(randomCluster, of => {
        const { clusterJson, files } = emitCluster(of);
        expect(readClusterJson(files.get('cluster.json')?.text ?? '')).toEqual({
          cluster: clusterJson,
        });
      }),
      { numRuns: 50 },
    );
  });

  it('lists each file of a host with the service that it belongs to, or with null if it is shared', () => {
    const listed = emitCluster(cluster()).clusterJson.hosts[0]?.files.map(
      ({ path, mode, service }) => [path, mode, service],
    );
    expect(listed).toEqual([
      ['.env', '0644', null],
      ['app.env', '0644', null],
      ['conf/be/be.conf', '0644', 'starrocks-be'],
      ['conf/fe/fe.conf', '0644', 'starrocks-fe'],
      ['docker-compose.yml', '0644', null],
      ['run/bin/be-entrypoint.sh', '0755', 'starrocks-be'],
      ['run/bin/be-health-check.sh', '0755', 'starrocks-be'],
      ['run/bin/fe-entrypoint.sh', '0755', 'starrocks-fe'],
      ['starrocks-be.env', '0644', 'starrocks-be'],
      ['starrocks-fe.env', '0644', 'starrocks-fe'],
    ]);
  });

  it('lists the folders of a service with their absolute paths on the machine', () => {
    expect(emitCluster(cluster()).clusterJson.hosts[0]?.fe?.folders).toContainEqual({
      use: 'meta',
      host: '/opt/starrocks-ha/data/fe/meta',
      container: '/opt/starrocks/fe/meta',
    });
  });

  /** Every path to a value inside, as keys. */
  function* pathsOf(
    value: unknown,
    path: readonly (string | number)[] = [],
  ): Generator<readonly (string | number)[]> {
    if (typeof value !== 'object' || value === null) return;
    for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
      if (typeof key === 'string') yield [...path, key];
      yield* pathsOf((value as Record<string | number, unknown>)[key], [...path, key]);
    }
  }

  it('is refused if any key is missing or has the wrong type', () => {
    const whole = JSON.parse(
      textOf(
        cluster({ hosts: cluster().hosts.slice(0, 1), password_by_default: false, firewall: null }),
      ),
    );
    const paths = [...pathsOf(whole)];
    expect(paths.length).toBeGreaterThan(100);
    for (const path of paths) {
      for (const change of ['remove', 'replace'] as const) {
        // A folder that an earlier release compiled has no such limit, and is read with its default.
        if (change === 'remove' && /^timeouts\.(image|jobs)$/.test(path.join('.'))) continue;
        const broken = structuredClone(whole);
        const parent = path.slice(0, -1).reduce((at, key) => at[key], broken);
        const key = path.at(-1) ?? '';
        if (change === 'remove') delete parent[key];
        else parent[key] = [[]];
        expect(
          readClusterJson(JSON.stringify(broken)).cluster,
          `${change} ${path.join('.')}`,
        ).toBeNull();
      }
    }
  });

  it.each([
    ['../../etc/passwd'],
    ['/etc/passwd'],
    ['conf/../../x'],
    ['..'],
    ['conf/./x'],
    ['conf//x'],
    ['a b'],
    ['a\nb'],
    [''],
  ])('refuses the file name %j, which would leave the folder of the host', path => {
    const json = JSON.parse(textOf());
    json.hosts[0].files[0].path = path;
    expect(readClusterJson(JSON.stringify(json)).problems?.[0]).toContain('/hosts/0/files/0/path');
  });

  it.each([
    ['', 'It is not JSON.'],
    ['{', 'It is not JSON.'],
    ['null', '`/` must be object.'],
    ['{"format":2}', 'It has format 2, and this program reads format 1.'],
  ])(
    'with the invalid content %j is refused with a message that says what is wrong',
    (text, problem) => {
      expect(readClusterJson(text)).toEqual({ cluster: null, problems: [problem] });
    },
  );

  it('refuses two entries for one machine', () => {
    const json = JSON.parse(textOf());
    json.hosts[1] = json.hosts[0];
    expect(readClusterJson(JSON.stringify(json)).problems).toEqual([
      '192.168.1.10 is in it twice.',
    ]);
  });

  it('may list tools such as Prometheus for a host, and is refused if a tool lacks a field', () => {
    const json = JSON.parse(textOf());
    const tool = {
      kind: 'prometheus',
      name: 'starrocks-prometheus',
      image: 'prom/prometheus:v3.5.0',
      digest: 'a'.repeat(64),
      port: 9090,
      data: '/opt/starrocks-ha/data/prometheus',
    };
    json.hosts[0].tools = [tool];
    json.hosts[0].files.push({
      path: 'conf/prometheus/prometheus.yml',
      sha256: 'b'.repeat(64),
      mode: '0644',
      service: tool.name,
    });
    expect(readClusterJson(JSON.stringify(json))).toEqual({ cluster: json });
    for (const key of Object.keys(tool)) {
      json.hosts[0].tools = [{ ...tool, [key]: undefined }];
      expect(readClusterJson(JSON.stringify(json)).problems?.[0], key).toContain(
        `must have required property '${key}'`,
      );
    }
  });

  it('holds no secret: the name of the password’s variable, not a value', () => {
    expect(JSON.parse(textOf(cluster({ password_env: 'SR_PASSWORD' }))).password_env).toBe(
      'SR_PASSWORD',
    );
  });
});

describe('the cluster.json of the previous compile', () => {
  it('may be missing', () => {
    expect(readPreviousClusterJson(null)).toEqual({ json: undefined, problem: null });
  });

  it('is accepted with only ports and addresses, as an earlier release wrote it', () => {
    const { format, fe_ports, hosts } = JSON.parse(textOf());
    const old = {
      format,
      fe_ports,
      hosts: hosts.map(({ address, be }: { address: string; be: unknown }) => ({ address, be })),
    };
    expect(readPreviousClusterJson(JSON.stringify(old))).toEqual({ json: old, problem: null });
  });

  it.each([
    ['no JSON', '{"format": 1,', 1],
    ['an unresolved merge', '{\n  "format": 1,\n<<<<<<< HEAD\n  "cluster": "a",\n', 3],
    ['a list', '[]', 1],
  ])(
    'is reported as an error if it is %s, because its allocated ports would be lost',
    (_what, text, line) => {
      expect(readPreviousClusterJson(text)).toMatchSnapshot({ json: undefined, problem: { line } });
    },
  );

  it('is reported as an error if a port in it is out of range', () => {
    const json = JSON.parse(textOf());
    json.hosts[0].be[0].ports.be_port = 99999;
    expect(readPreviousClusterJson(JSON.stringify(json)).problem?.message).toBe(
      'This is not what the compiler wrote: `/hosts/0/be/0/ports/be_port` must be <= 65535.',
    );
  });
});
