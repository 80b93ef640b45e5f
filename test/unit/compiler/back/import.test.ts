import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { emitCluster } from '#compiler/emit/emit.ts';
import {
  type HostEnvFiles,
  importEnvFiles,
  parseEnvFile,
} from '#compiler/import/import-env-files.ts';
import type { Cluster } from '#compiler/model/cluster.ts';
import { be, cluster, fe, host } from './sample.ts';

const app = (address: string, more = ''): string =>
  `KAFKA_HOST=127.0.0.1\nDEFAULT_REPLICATION_NUM=3\nMASTER_HOST=192.168.1.10\nLOCAL_HOST=${address}\n${more}`;

const machine = (
  folder: string,
  appText: string,
  services: Record<string, string> = {},
): HostEnvFiles => ({
  appEnv: { file: `${folder}/app.env`, text: appText },
  serviceEnvs: Object.entries(services).map(([name, text]) => ({
    file: `${folder}/starrocks-${name}.env`,
    text,
  })),
});

const three = (...more: HostEnvFiles[]): HostEnvFiles[] => [
  machine('h1', app('192.168.1.10')),
  machine('h2', app('192.168.1.11')),
  ...(more.length === 0 ? [machine('h3', app('192.168.1.12'))] : more),
];

describe('importing env files', () => {
  it("writes StarRocks' defaults for three hosts that name no settings", () => {
    expect(importEnvFiles(three()).clusterYaml?.replace(/^#.*\n/gm, '')).toBe(`
cluster: starrocks
starrocks:
  version: 4.1.8
master_host: 192.168.1.10
defaults:
  be:
    mem_limit: 90%
  resources:
    fe_heap: 8G
  fe_conf:
    log_roll_size_mb: 1024
    profile_log_roll_size_mb: 1024
    audit_log_roll_num: 90
    internal_log_roll_num: 90
  be_conf:
    sys_log_roll_mode: SIZE-MB-1024
hosts:
  - 192.168.1.10
  - 192.168.1.11
  - 192.168.1.12
`);
  });

  it('takes over a variable with a name in lower case', () => {
    const { clusterYaml } = importEnvFiles(
      three(machine('h3', app('192.168.1.12'), { be: 'http_proxy=http://proxy:3128' })),
    );
    expect(clusterYaml).toContain('be_env:\n      http_proxy: http://proxy:3128\n');
  });

  it('refuses an fe.conf and says that its lines belong in `fe_conf`', () => {
    expect(
      importEnvFiles([
        { appEnv: { file: 'fe.conf', text: 'http_port = 8030\n' }, serviceEnvs: [] },
      ]),
    ).toEqual({
      clusterYaml: null,
      problems: [expect.stringMatching(/^fe\.conf is a conf file .*--from ADDRESS.*`fe_conf`/)],
    });
  });

  it('takes over what differs from the defaults: ports of all FEs, ports of one BE, Kafka, replication', () => {
    const other = (address: string) =>
      `KAFKA_HOST=192.168.1.50\nDEFAULT_REPLICATION_NUM=2\nMASTER_HOST=192.168.1.10\nLOCAL_HOST=${address}\n`;
    const services = { fe: 'HTTP_PORT=18030\nFE_QUERY_PORT=9030\n', be: 'BE_HTTP_PORT=8040\n' };
    const { clusterYaml } = importEnvFiles([
      machine('h1', other('192.168.1.10'), services),
      machine('h2', other('192.168.1.11'), { ...services, be: 'BE_HTTP_PORT="18040" # taken\n' }),
    ]);
    expect(clusterYaml?.replace(/^#.*\n/gm, '')).toBe(`
cluster: starrocks
starrocks:
  version: 4.1.8
master_host: 192.168.1.10
default_replication_num: 2
kafka_host: 192.168.1.50
defaults:
  be:
    mem_limit: 90%
  resources:
    fe_heap: 8G
  fe_conf:
    log_roll_size_mb: 1024
    profile_log_roll_size_mb: 1024
    audit_log_roll_num: 90
    internal_log_roll_num: 90
  be_conf:
    sys_log_roll_mode: SIZE-MB-1024
  ports:
    http_port: 18030
hosts:
  - 192.168.1.10
  - address: 192.168.1.11
    ports:
      be_http_port: 18040
`);
  });

  it.each<[what: string, hosts: HostEnvFiles[], files: string[]]>([
    [
      'two founding hosts',
      three(
        machine(
          'h3',
          app('192.168.1.12').replace('MASTER_HOST=192.168.1.10', 'MASTER_HOST=192.168.1.12'),
        ),
      ),
      ['h1/app.env', 'h3/app.env'],
    ],
    [
      'two Kafkas',
      three(machine('h3', app('192.168.1.12').replace('127.0.0.1', '192.168.1.50'))),
      ['h1/app.env', 'h3/app.env'],
    ],
    [
      'two replication numbers',
      three(machine('h3', app('192.168.1.12'), { fe: 'DEFAULT_REPLICATION_NUM=1\n' })),
      ['h1/app.env', 'h3/starrocks-fe.env'],
    ],
    [
      'an FE port that one file gives and another leaves to the default',
      three(
        machine('h3', app('192.168.1.12'), { fe: 'HTTP_PORT=18030\n' }),
        machine('h4', app('192.168.1.13'), { fe: 'RPC_PORT=9020\n' }),
      ),
      ['h3/starrocks-fe.env', 'h4/starrocks-fe.env'],
    ],
    [
      'two addresses of one machine',
      three(machine('h3', app('192.168.1.12'), { be: 'HOST_IP=192.168.1.13\n' })),
      ['h3/app.env', 'h3/starrocks-be.env'],
    ],
    [
      'one address of two machines',
      three(machine('h3', app('192.168.1.11'))),
      ['h2/app.env', 'h3/app.env'],
    ],
    [
      'a joiner that would found',
      three(machine('h3', app('192.168.1.12'), { fe: 'FE_INDEX=0\n' })),
      ['h3/starrocks-fe.env', 'h3/app.env'],
    ],
    ['a founding host that is not among them', [machine('h2', app('192.168.1.11'))], []],
    ['no address', three(machine('h3', 'MASTER_HOST=192.168.1.10\n')), ['h3/app.env']],
    ['no founding host', [machine('h1', 'LOCAL_HOST=192.168.1.10\n')], ['h1/app.env']],
    [
      'a port that is no number',
      three(machine('h3', app('192.168.1.12'), { be: 'BE_PORT=$PORT\n' })),
      ['h3/starrocks-be.env'],
    ],
    [
      'a gap in the instances',
      three(machine('h3', app('192.168.1.12'), { be: '', 'be-2': '' })),
      ['h3/app.env'],
    ],
  ])('refuses %s, and names the files and the values', (_what, hosts, files) => {
    const imported = importEnvFiles(hosts);
    expect([...new Set(imported.problems?.join().match(/h\d\/[\w-]+\.env/g))]).toEqual(files);
    expect(imported).toMatchSnapshot({ clusterYaml: null });
  });

  it('reports all conflicts between the files at once', () => {
    const hosts = three(
      machine('h3', 'KAFKA_HOST=a\nMASTER_HOST=192.168.1.12\nLOCAL_HOST=192.168.1.12\n'),
    );
    expect(importEnvFiles(hosts).problems).toHaveLength(2);
  });

  it('quotes values that contain YAML syntax', () => {
    const hosts = [machine('h1', app('192.168.1.10'), { be: 'MOTD=yes: [\n', fe: '' })];
    expect(importEnvFiles(hosts).clusterYaml).toContain(' MOTD: "yes: ["\n');
  });

  it('names each line that it did not take over, without its value', () => {
    const services = {
      fe: 'HTTP_PORT=8030\nJAVA_OPTS="-Xmx8g"\n',
      be: '# ports\n\nBE_PORT=9060\nBE_PORT=9061\nbe_http_port=18040\nHEARTBEAT_PORT: 19050\n',
      'be-1': '# later\n',
    };
    const { notes } = importEnvFiles([
      machine('h1', app('192.168.1.10', 'PASSWORD=hunter2\nBE_PORT=1\n'), services),
    ]);
    expect(notes).toMatchSnapshot();
  });

  const zoned = (address: string, zone: string, more = '') =>
    machine(address, app(address), {
      fe: `HTTP_PORT=8030\nTZ=${zone}\n${more}`,
      be: 'BE_PORT=9060\n',
    });

  it('takes over environment variables, once where all machines have the same', () => {
    const hosts = ['192.168.1.10', '192.168.1.11', '192.168.1.12'];
    expect(
      importEnvFiles(hosts.map(address => zoned(address, 'Asia/Shanghai'))).clusterYaml,
    ).toContain('\n  fe_env:\n    TZ: Asia/Shanghai\nhosts:\n  - 192.168.1.10\n');
    const { clusterYaml } = importEnvFiles(
      hosts.map((address, index) => zoned(address, index === 2 ? 'UTC' : 'Asia/Shanghai')),
    );
    expect(clusterYaml).toContain('\n  - address: 192.168.1.12\n    fe_env:\n      TZ: UTC\n');
    expect(clusterYaml).not.toContain('\n  fe_env:');
  });

  it('replaces secrets with variable names, and drops variables that differ between the BEs of a machine', () => {
    const secrets = 'AWS_SECRET_ACCESS_KEY=hunter2\nAWS_SESSION_TOKEN=hunter2\nMYSQL_PWD=hunter2\n';
    const { clusterYaml, notes } = importEnvFiles([
      zoned('192.168.1.10', 'UTC', secrets),
      machine('h2', app('192.168.1.11'), {
        be: 'TZ=UTC\nAWS_REGION=a\n',
        'be-1': 'TZ=UTC\nAWS_REGION=b\n',
      }),
    ]);
    expect(clusterYaml).not.toContain('hunter2');
    expect(clusterYaml).toContain('\n    be_env:\n      TZ: UTC\n');
    expect(notes).toMatchSnapshot();
  });

  it.each(['http://ops:hunter2#1@proxy:3128', 'AKIAHUNTER2HUNTER2HU'])(
    'keeps the secret-looking value %s out of cluster.yaml, whatever its variable is called',
    value => {
      const { clusterYaml, notes } = importEnvFiles([
        zoned('192.168.1.10', 'UTC', `LOGIN=${value}\n`),
      ]);
      expect(clusterYaml).toContain('    fe_env:\n      TZ: UTC\n');
      expect(clusterYaml).toContain('    fe_secrets:\n      LOGIN: LOGIN\n');
      expect(`${clusterYaml}${notes}`).not.toMatch(/hunter2/i);
      expect(notes).toContain('Give the deploy the secrets of the FEs as LOGIN.');
    },
  );

  it('preserves non-ASCII text in the value of a variable', () => {
    const { clusterYaml } = importEnvFiles([zoned('192.168.1.10', 'UTC', 'OWNER=数据 – 平台\n')]);
    const { files } = compile({ file: 'cluster.yaml', text: clusterYaml ?? '', previous: null });
    expect([...(files?.values() ?? [])].map(file => file.text).join()).toContain('数据 – 平台');
  });

  it('points to the malformed lines when LOCAL_HOST is missing', () => {
    const hosts = three(machine('h3', 'MASTER_HOST=192.168.1.10\nLOCAL_HOST: 192.168.1.12\n'));
    expect(importEnvFiles(hosts).problems).toEqual([
      'h3/app.env has no LOCAL_HOST. Not KEY=value: line 2.',
    ]);
  });

  it('reads FE_ROLE in upper or lower case, and refuses an unknown role', () => {
    const role = (word: string) =>
      importEnvFiles(three(machine('h3', app('192.168.1.12'), { fe: `FE_ROLE=${word}\n` })));
    expect(role('OBSERVER').clusterYaml).toContain('fe: observer');
    expect(role('leader').problems).toMatchSnapshot();
  });

  it('accepts quotes, comments, `export`, CRLF and a byte order mark', () => {
    const text =
      '\uFEFF# ports\r\n export A="1 # 2" # three\r\nB = \'x\'\r\nC=plain # why\nD=\nlower=1\nnot a line\nA=2\n';
    expect(parseEnvFile('f', text).values).toEqual({
      A: '2',
      B: 'x',
      C: 'plain',
      D: '',
      lower: '1',
    });
  });

  it('reads curly quotes, no-break spaces and full-width characters as their ASCII look-alikes', () => {
    const text = [
      '\u200bMASTER_HOST\u00a0=\u00a0192.168.1.10',
      'LOCAL_HOST＝“１９２．１６８．１．１０” ＃ 主节点',
      'BE_PORT=‘19060’',
      'CITY=“Köln – Süd”',
    ].join('\n');
    expect(parseEnvFile('f', text)).toMatchObject({
      values: {
        MASTER_HOST: '192.168.1.10',
        LOCAL_HOST: '192.168.1.10',
        BE_PORT: '19060',
        CITY: 'Köln – Süd',
      },
      ignoredLineNumbers: [],
    });
  });

  /** What `npm run import` reads of a compiled folder. */
  const generated = (of: Cluster): HostEnvFiles[] => {
    const { files } = emitCluster(of);
    return of.hosts.map(({ address }) => {
      const text = (path: string) => files.get(`hosts/${address}/${path}`)?.text ?? '';
      const names = [...files.keys()].flatMap(
        path => path.match(new RegExp(`^hosts/${address}/starrocks-(.*)\\.env$`))?.[1] ?? [],
      );
      return machine(
        address,
        text('app.env'),
        Object.fromEntries(names.map(name => [name, text(`starrocks-${name}.env`)])),
      );
    });
  };

  const port = fc.integer({ min: 10000, max: 10999 });
  const fePorts = fc.record({
    http_port: port,
    rpc_port: port.map(one => one + 1000),
    query_port: port.map(one => one + 2000),
    edit_log_port: port.map(one => one + 3000),
  });
  const shape = fc.record({
    fe: fc.constantFrom('follower' as const, 'observer' as const, null),
    bes: fc.integer({ min: 0, max: 3 }),
  });

  it('recovers the addresses, roles, ports and memory of any compiled cluster', async () => {
    await fc.assert(
      fc.property(
        fc.array(shape, { maxLength: 4 }),
        fePorts,
        fc.integer({ min: 0, max: 40 }),
        (shapes, fe_ports, shift) => {
          const others = shapes
            .filter(({ fe: role, bes }) => role !== null || bes > 0)
            .map(({ fe: role, bes }, index) =>
              host(`192.168.1.${index + 11}`, {
                fe: role === null ? null : fe({ role }),
                be: Array.from({ length: bes }, (_, number) =>
                  be(number + shift, { mem_limit: `${20 + number}%` }),
                ).map((one, number) => ({
                  ...one,
                  index: number,
                })),
              }),
            );
          const of = cluster({
            fe_ports,
            default_replication_num: 1,
            hosts: [host('192.168.1.10'), ...others],
          });
          const imported = importEnvFiles(generated(of));
          const again = compile({
            file: 'cluster.yaml',
            text: imported.clusterYaml ?? '',
            previous: null,
          });
          expect(again.diagnostics.filter(({ severity }) => severity === 'error')).toEqual([]);
          const facts = (json: typeof again.clusterJson) => ({
            ports: json?.fe_ports,
            master: json?.master_host,
            replication: json?.default_replication_num,
            name: json?.cluster,
            hosts: json?.hosts.map(one => [
              one.address,
              one.fe?.role,
              one.fe?.heap_mib,
              one.be.map(({ ports, mem_limit }) => [ports, mem_limit]),
            ]),
          });
          expect(facts(again.clusterJson)).toEqual(facts(emitCluster(of).clusterJson));
        },
      ),
      { numRuns: 60 },
    );
  });
});
