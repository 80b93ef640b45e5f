import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { compile } from '#compiler/compile.ts';
import { importRunningCluster } from '#deploy/features/look/cluster-yaml.ts';
import type {
  InventoryByAddress,
  MachineInventory,
  RunningNode,
} from '#deploy/remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '#deploy/remote/starrocks/survey-types.ts';
import { backend, cluster, container, disk, frontend, node } from './seen.ts';

const machine = (...nodes: RunningNode[]): MachineInventory => ({
  probeFactsByName: {},
  nodes,
  ranAsRoot: true,
});

/** The same nodes on each machine of the cluster. */
const everywhere = (seen: ClusterSurvey, ...nodes: RunningNode[]): InventoryByAddress =>
  Object.fromEntries(seen.backends.map(({ host }) => [host, knownValue(machine(...nodes))]));

const inContainers = (seen: ClusterSurvey): ClusterSurvey => ({
  ...seen,
  disks: Object.fromEntries(
    seen.backends.map(({ id }) => [id, knownValue([disk({ path: '/opt/starrocks/be/storage' })])]),
  ),
});

/** Without the comments at the top. */
const body = (text: string): string => text.replace(/^(#.*\n)+\n/, '');
const errors = (text: string): string[] =>
  compile({ file: 'cluster.yaml', text, previous: null })
    .diagnostics.filter(({ severity }) => severity === 'error')
    .map(({ message }) => message);

const FE_DEFAULTS_CHANGE = expect.stringMatching(
  /^The compiled fe.conf changes .*audit_log_enable_compress false → true/,
);
const BE_DEFAULTS_CHANGE = expect.stringMatching(
  /^The compiled be.conf changes .*loop_count_wait_fragments_finish 2 → 10/,
);

test('importing three machines with containers gives a complete cluster.yaml that compiles', () => {
  const seen = inContainers(cluster(3, { be_settings: knownValue({}) }));
  const settings = {
    qe_max_connection: '4096',
    qe_slow_log_ms: '777',
    audit_log_modules: '[query]',
    http_port: '8030',
  };
  const changed = {
    ...seen,
    fe_settings: Object.fromEntries(seen.frontends.map(({ host }) => [host, knownValue(settings)])),
    be_settings: knownValue(
      Object.fromEntries(
        seen.backends.map(({ id }) => [id, { mem_limit: '60%', sys_log_dir: '/x' }]),
      ),
    ),
    backends: seen.backends.map((row, at) => ({ ...row, location: `rack:r${at}` })),
  };
  const conf =
    'JAVA_OPTS="-Xmx16384m"\nqe_slow_log_ms = 777\naudit_log_modules = query\nqe_max_connection = 4096\n';
  const { clusterYaml, notes } = importRunningCluster(
    changed,
    everywhere(seen, node('fe', { confText: conf }), node('be')),
    {
      user: 'deploy',
      port: 2222,
    },
  );
  expect(notes).toEqual([FE_DEFAULTS_CHANGE, BE_DEFAULTS_CHANGE]);
  expect(body(clusterYaml)).toBe(`cluster: starrocks
starrocks:
  version: 4.1.8
  password: true
master_host: 10.0.0.11
defaults:
  deploy_dir: /srv/starrocks
  be:
    storage:
      - path: /data1/starrocks
        medium: SSD
    mem_limit: 60%
  resources:
    fe_heap: 16384M
  fe_conf:
    log_roll_size_mb: 1024
    profile_log_roll_size_mb: 1024
    audit_log_roll_num: 90
    internal_log_roll_num: 90
    qe_slow_log_ms: 777
    audit_log_modules: query
  be_conf:
    sys_log_roll_mode: SIZE-MB-1024
  ssh:
    user: deploy
    sudo: true
    port: 2222
hosts:
  - address: 10.0.0.11
    labels:
      location: rack:r0
  - address: 10.0.0.12
    labels:
      location: rack:r1
  - address: 10.0.0.13
    labels:
      location: rack:r2
`);
  expect(errors(clusterYaml)).toEqual([]);
});

test('importing over SQL alone gives a cluster.yaml that compiles, with notes on what it could not see', () => {
  const { clusterYaml, notes } = importRunningCluster(
    cluster(3, { logs_in_without_password: true }),
    {},
    null,
  );
  expect(body(clusterYaml)).toBe(`cluster: starrocks
starrocks:
  version: 4.1.8
master_host: 10.0.0.11
defaults:
  be:
    mem_limit: 90%
  resources:
    fe_heap: 8192M
  fe_conf:
    log_roll_size_mb: 1024
    profile_log_roll_size_mb: 1024
    audit_log_roll_num: 90
    internal_log_roll_num: 90
  be_conf:
    sys_log_roll_mode: SIZE-MB-1024
hosts:
  - 10.0.0.11
  - 10.0.0.12
  - 10.0.0.13
`);
  expect(notes).toHaveLength(7);
  expect(notes.at(-1)).toMatch(/^Nobody looked at the machines over SSH: /);
  for (const one of notes) expect(clusterYaml).toContain(`# - ${one}`);
  expect(errors(clusterYaml)).toEqual([]);
});

test('importing thirty machines defaults to `fe: none`, and lists the three with an FE explicitly', () => {
  const { clusterYaml } = importRunningCluster(cluster(30), {}, null);
  expect(body(clusterYaml)).toContain('defaults:\n  fe: none\n');
  expect(body(clusterYaml)).toContain(
    '  - address: 10.0.0.13\n    fe: follower\n    be:\n      mem_limit: 90%\n  - 10.0.0.14\n',
  );
  expect(errors(clusterYaml)).toEqual([]);
});

test('import keeps custom ports, an observer, and two BEs on one machine', () => {
  const seen = cluster(3);
  const ports = { be_port: 9061, http_port: 8041, brpc_port: 8061, heartbeat_port: 9051 };
  const { clusterYaml } = importRunningCluster(
    {
      ...seen,
      frontends: [
        ...seen.frontends.map(row => ({
          ...row,
          query_port: 19030,
          raw_columns: { HttpPort: '18030', RpcPort: '9020' },
        })),
        frontend('10.0.0.14', { role: 'OBSERVER' }),
      ],
      backends: [...seen.backends, backend('10.0.0.13', { id: '9', ...ports })],
      be_settings: knownValue({ 10013: { mem_limit: '35%' }, 9: { mem_limit: '35%' } }),
      fe_settings: {},
    },
    {},
    null,
  );
  expect(body(clusterYaml)).toContain('  ports:\n    http_port: 18030\n    query_port: 19030\n');
  expect(body(clusterYaml)).toContain('  - address: 10.0.0.14\n    fe: observer\n    be: none\n');
  expect(body(clusterYaml)).toContain(
    '        - mem_limit: 35%\n          ports:\n            be_port: 9061\n',
  );
  expect(errors(clusterYaml)).toEqual([]);
});

test('import leaves out what StarRocks does not read, and writes settings common to all machines once', () => {
  const seen = inContainers(cluster(3, { be_settings: knownValue({}) }));
  const env = { LOCAL_HOST: '10.0.0.11', KAFKA_HOST: '10.0.0.9', TZ: 'UTC' };
  const byHand = (kind: 'fe' | 'be') => {
    const { container: usual } = node(kind);
    const mounts = {
      ...usual?.mount_sources_by_target,
      [`/opt/starrocks/${kind}_entrypoint.sh`]: '/srv/scripts/start.sh',
    };
    return node(kind, { container: container({ ...usual, mount_sources_by_target: mounts, env }) });
  };
  const backends = seen.backends.map(row => ({ ...row, http_port: 18040 }));
  const { clusterYaml, notes } = importRunningCluster(
    { ...seen, backends },
    everywhere(seen, byHand('fe'), byHand('be')),
    null,
  );
  expect(notes).toEqual([FE_DEFAULTS_CHANGE, BE_DEFAULTS_CHANGE]);
  expect(clusterYaml).not.toMatch(/_HOST|\.sh/);
  expect(body(clusterYaml)).toMatch(/^ {2}ports:\n {4}be_http_port: 18040\n/m);
  expect(body(clusterYaml)).toMatch(
    /hosts:\n {2}- 10\.0\.0\.11\n {2}- 10\.0\.0\.12\n {2}- 10\.0\.0\.13\n$/,
  );
  expect(errors(clusterYaml)).toEqual([]);
});

test('import keeps secrets out of cluster.yaml, and notes settings that cluster.yaml has no key for', () => {
  const seen = inContainers(cluster(1, {}, 1));
  const fe = node('fe', {
    confText:
      'JAVA_OPTS="-Xmx4096m -Djava.security.krb5.conf=/etc/krb5.conf -Djavax.net.ssl.trustStorePassword=hunter2"\nssl_keystore_password = hunter2\n',
    container: container({
      mount_sources_by_target: {
        '/data/fe': '/data/fe',
        '/etc/krb5.conf': '/etc/krb5.conf',
        '/opt/starrocks/fe/conf/hdfs-site.xml': '/etc/hadoop/hdfs-site.xml',
        '/opt/starrocks/fe/lib': '/srv/lib',
      },
      env: { TZ: 'Asia/Shanghai', AWS_SECRET_ACCESS_KEY: 'hunter2', HOST_TYPE: 'IP' },
    }),
    metadataFolder: { path: '/data/fe/meta', free_bytes: 5e10, total_bytes: 1e11 },
  });
  const { clusterYaml, notes } = importRunningCluster(
    {
      ...seen,
      fe_settings: {
        '10.0.0.11': knownValue({ ssl_keystore_password: 'hunter2', default_replication_num: '3' }),
      },
    },
    everywhere(
      seen,
      fe,
      node('be', { container: container({ image: 'starrocks/be-ubuntu:latest' }) }),
    ),
    { user: 'root', port: 22 },
  );
  expect(clusterYaml).not.toContain('hunter2');
  expect(body(clusterYaml)).toContain(
    '    fe_java_options: -Djava.security.krb5.conf=/etc/krb5.conf\n',
  );
  expect(body(clusterYaml)).toContain('    fe_env:\n      TZ: Asia/Shanghai\n');
  expect(body(clusterYaml)).toContain(
    '    fe_secrets:\n      ssl_keystore_password: SSL_KEYSTORE_PASSWORD\n      AWS_SECRET_ACCESS_KEY: AWS_SECRET_ACCESS_KEY\n',
  );
  expect(body(clusterYaml)).toContain(
    '    fe_files:\n      /etc/krb5.conf: /etc/krb5.conf\n      hdfs-site.xml: /etc/hadoop/hdfs-site.xml\n',
  );
  expect(body(clusterYaml)).toContain('default_replication_num: 1\n');
  expect(body(clusterYaml)).toContain('    folders:\n      fe_meta: /data/fe/meta\n');
  expect(notes).toMatchSnapshot();
  expect(errors(clusterYaml)).toEqual([]);
});

test("import leaves out JVM options that the image's Java lacks, and notes them", () => {
  const seen = inContainers(cluster(1, {}, 1));
  const options =
    '-Xmx4096m -XX:SurvivorRatio=8 -XX:+UseConcMarkSweepGC -XX:+PrintGCDateStamps -XX:CMSInitiatingOccupancyFraction=80';
  const conf = `JAVA_OPTS="${options} -XX:MaxDirectMemorySize=8GB"\n`;
  const { clusterYaml, notes } = importRunningCluster(
    seen,
    everywhere(seen, node('fe', { confText: conf }), node('be')),
    null,
  );
  expect(body(clusterYaml)).toContain(
    '    fe_java_options: -XX:SurvivorRatio=8 -XX:MaxDirectMemorySize=8G\n',
  );
  expect(notes).toEqual([
    FE_DEFAULTS_CHANGE,
    'JVM options of the FE on 10.0.0.11 had -XX:+UseConcMarkSweepGC, and the compiler chooses G1.',
    'JVM options of the FE on 10.0.0.11 were left out, because Java 17 does not have them: -XX:+PrintGCDateStamps -XX:CMSInitiatingOccupancyFraction=80.',
    BE_DEFAULTS_CHANGE,
    '`default_replication_num` is 1, because only 1 machine has a BE.',
  ]);
  expect(errors(clusterYaml)).toEqual([]);
});

test("import keeps a BE's CPU set, NUMA memory node and user", () => {
  const seen = inContainers(
    cluster(1, { be_settings: knownValue({ '10011': { mem_limit: '240G' } }) }, 1),
  );
  const settings = { user: '998:998', cpuset: '0-71', memory_nodes: '0' };
  const { clusterYaml } = importRunningCluster(
    seen,
    everywhere(seen, node('fe', { user: '998:998' }), node('be', settings)),
    null,
  );
  expect(body(clusterYaml)).toContain(
    '      mem_limit: 240G\n      cpuset: 0-71\n      memory_nodes: "0"\n',
  );
  expect(body(clusterYaml)).toContain('    run_as: "998"\n');
  expect(errors(clusterYaml)).toEqual([]);
  const mixed = importRunningCluster(
    seen,
    everywhere(seen, node('fe'), node('be', settings)),
    null,
  );
  expect(mixed.clusterYaml).not.toContain('run_as:');
  expect(mixed.notes).toContain(
    'The nodes on 10.0.0.11 run as different users, and `run_as` applies to all.',
  );
});

test('import takes a setting that this program does not know only if the conf file has it', () => {
  const seen = cluster(3, {}, 1);
  const settings = { '10.0.0.11': knownValue({ brand_new: '7', enable_http_auth: 'false' }) };
  const described = (machines: InventoryByAddress) =>
    importRunningCluster({ ...seen, fe_settings: settings }, machines, null);
  expect(described({}).notes).toContain(
    'The FEs may have their own brand_new: this program does not know the defaults of 4.1.8.',
  );
  const conf = 'JAVA_OPTS="-Xmx4096m"\nbrand_new = 7\n';
  const { clusterYaml } = described({
    '10.0.0.11': knownValue(machine(node('fe', { confText: conf }))),
  });
  expect(body(clusterYaml)).toContain('\n      brand_new: 7\n');
  expect(body(clusterYaml)).not.toContain('enable_http_auth');
});

test('import keeps the login that a BE asks for, although new clusters have it by default', () => {
  const seen = cluster(3, {}, 1);
  const machines = everywhere(
    seen,
    node('fe'),
    node('be', { confText: 'enable_http_auth = true\n' }),
  );
  const { clusterYaml } = importRunningCluster(seen, machines, null);
  expect(body(clusterYaml)).toContain(' enable_http_auth: true\n');
  expect(errors(clusterYaml)).toEqual([]);
});

test("import keeps a setting's older name from the conf file, and notes settings that exist only in memory", () => {
  const seen = cluster(3, {}, 1);
  const running = { tablet_sched_disable_balance: 'true', qe_slow_log_ms: '777' };
  const { clusterYaml, notes } = importRunningCluster(
    { ...seen, fe_settings: { '10.0.0.11': knownValue(running) } },
    { '10.0.0.11': knownValue(machine(node('fe', { confText: 'disable_balance = true\n' }))) },
    null,
  );
  expect(body(clusterYaml)).toContain('\n      disable_balance: true\n');
  expect(notes).toContain(
    'The FE on 10.0.0.11 runs with qe_slow_log_ms = 777, which fe.conf lacks: unless that is the default of 4.1.8, its next restart forgets it.',
  );
});

test.each([
  [
    'BEs under host names',
    { backends: [backend('be-1.example.com')] },
    /\(be-1\.example\.com\), and the others are not/,
  ],
  [
    'object storage and no volume',
    { backends: [], volume: knownValue(null) },
    /no default storage volume/,
  ],
  [
    'object storage and BEs',
    { volume: knownValue({ location: 's3://a/b', properties: {} }) },
    /and has BEs/,
  ],
])('importing a cluster with %s is refused with the reason', (_name, more, message) => {
  expect(() => importRunningCluster(cluster(3, more), {}, null)).toThrow(message);
});

test('importing a shared-data cluster writes its storage volume, and turns its secrets into variables', () => {
  const seen = cluster(3, {
    compute_nodes: ['10.0.0.11', '10.0.0.12'].map(host => ({
      ...backend(host),
      is_compute_node: true,
    })),
    backends: [],
    volume: knownValue({
      location: 's3://lake/a',
      properties: {
        'aws.s3.access_key': '******',
        'aws.s3.secret_key': '******',
        'aws.s3.region': 'eu-central-1',
        'aws.s3.use_instance_profile': 'false',
      },
    }),
  });
  const { clusterYaml, notes } = importRunningCluster(seen, {}, null);
  expect(body(clusterYaml)).toBe(`cluster: starrocks
starrocks:
  version: 4.1.8
  password: true
master_host: 10.0.0.11
shared_data:
  location: s3://lake/a
  properties:
    aws.s3.region: eu-central-1
  secrets:
    aws.s3.access_key: AWS_S3_ACCESS_KEY
    aws.s3.secret_key: AWS_S3_SECRET_KEY
defaults:
  fe_conf:
    log_roll_size_mb: 1024
    profile_log_roll_size_mb: 1024
    audit_log_roll_num: 90
    internal_log_roll_num: 90
hosts:
  - address: 10.0.0.11
    cn:
      mem_limit: 90%
      be_conf:
        sys_log_roll_mode: SIZE-MB-1024
    resources:
      fe_heap: 8192M
  - address: 10.0.0.12
    cn:
      mem_limit: 90%
      be_conf:
        sys_log_roll_mode: SIZE-MB-1024
    resources:
      fe_heap: 8192M
  - address: 10.0.0.13
    cn: none
`);
  expect(notes).toContain(
    'Give the run the secrets of the storage volume as AWS_S3_ACCESS_KEY and AWS_S3_SECRET_KEY.',
  );
  expect(errors(clusterYaml)).toEqual([]);
});

test('import notes the machines and FEs that it could not inspect', () => {
  const seen = cluster(3);
  const { notes } = importRunningCluster(
    {
      ...seen,
      fe_settings: { ...seen.fe_settings, '10.0.0.13': unknownWithReason('closed') },
      be_settings: unknownWithReason('slow'),
      backends: seen.backends.map((row, at) =>
        at === 2 ? { ...row, version: '4.0.16-1234567' } : row,
      ),
    },
    {
      ...everywhere(seen, node('fe'), node('be')),
      '10.0.0.12': unknownWithReason('SSH does not answer'),
    },
    { user: 'root', port: 22 },
  );
  expect(notes).toEqual(
    expect.arrayContaining([
      'The nodes on 10.0.0.13 run 4.0.16: finish the upgrade first.',
      'The settings of the FEs on 10.0.0.13 are not known: check fe_conf.',
      expect.stringMatching(/^Nobody could see StarRocks on 10\.0\.0\.12: /),
      'The memory limit and the settings of the BE on 10.0.0.12 are not known.',
    ]),
  );
});

test('import keeps host names, and refuses a cluster that mixes names and IP addresses', () => {
  const names = ['db-1.internal', 'db-2.internal', 'db-10.internal'];
  const [frontends, backends] = [
    names.map(host => ({ ...frontend(host) })),
    names.map(host => backend(host)),
  ];
  const { clusterYaml } = importRunningCluster(cluster(3, { frontends, backends }), {}, null);
  expect(clusterYaml).toContain('master_host: db-1.internal\n');
  expect(body(clusterYaml)).toMatch(
    /hosts:\n {2}- db-1\.internal\n {2}- db-2\.internal\n {2}- db-10\.internal\n$/,
  );
  const { clusterJson, diagnostics } = compile({
    file: 'cluster.yaml',
    text: clusterYaml,
    previous: null,
  });
  expect([
    diagnostics.filter(({ severity }) => severity === 'error'),
    clusterJson?.master_host,
  ]).toEqual([[], 'db-1.internal']);
  const mixed = cluster(3, { frontends, backends: [...backends, backend('10.0.0.9')] });
  expect(() => importRunningCluster(mixed, {}, null)).toThrow(/under addresses \(10\.0\.0\.9\)/);
});

test('importing a cluster that cluster.yaml cannot describe is refused with the reason and a draft', () => {
  expect(() => importRunningCluster(cluster(3, { backends: [] }), {}, null)).toThrow(
    expect.objectContaining({
      problem: expect.objectContaining({
        code: 'E_NOT_IMPORTED',
        detail: expect.arrayContaining([
          expect.stringContaining('No host has a BE'),
          'master_host: 10.0.0.11',
        ]),
      }),
    }),
  );
});

test("import leaves out an FE's ulimit that would keep the BE beside it from starting, and notes it", () => {
  const seen = inContainers(cluster(1, {}, 1));
  const fe = node('fe', { limits: { nofile: '4096', nproc: '65535' } });
  const { clusterYaml, notes } = importRunningCluster(seen, everywhere(seen, fe, node('be')), null);
  expect(notes).toContainEqual(
    expect.stringMatching(/^Not imported: ulimits\.nofile of 10\.0\.0\.11\. /),
  );
  expect(errors(clusterYaml)).toEqual([]);
});

test('an imported cluster gets the name that the person has chosen', () => {
  expect(body(importRunningCluster(cluster(3), {}, null, 'analytics').clusterYaml)).toMatch(
    /^cluster: analytics\n/,
  );
});

describe('a value that the compiler would change', () => {
  const seen = inContainers(cluster(1, { be_settings: knownValue({}) }, 1));
  const ARROW = '--add-opens=java.base/java.nio=org.apache.arrow.memory.core,ALL-UNNAMED';
  const LANG = '--add-opens=java.base/java.lang=ALL-UNNAMED';

  function importWith(fe: string, be: string) {
    const nodes = [node('fe', { confText: fe }), node('be', { confText: be })];
    const { clusterYaml, notes } = importRunningCluster(seen, everywhere(seen, ...nodes), null);
    return { host: parse(clusterYaml).hosts[0], notes: notes.join('\n') };
  }

  test("is kept if the conf file has it, even if it is StarRocks' default", () => {
    const { host, notes } = importWith(
      'audit_log_delete_age = 7d\naudit_log_enable_compress = false\nqe_slow_log_ms = 5000\nsys_log_level = INFO\n',
      'sys_log_level = WARNING\nsys_log_roll_num = 10\n',
    );
    expect(host.fe_conf).toEqual({
      audit_log_delete_age: '7d',
      audit_log_enable_compress: false,
      audit_log_roll_num: 90,
      internal_log_roll_num: 90,
      log_roll_size_mb: 1024,
      profile_log_roll_size_mb: 1024,
    });
    expect(host.be_conf).toEqual({ sys_log_level: 'WARNING', sys_log_roll_mode: 'SIZE-MB-1024' });
    expect(notes).not.toMatch(/audit_log_(delete_age|roll_num|enable_compress)|sys_log_level/);
  });

  test('is kept if it is a JVM option that only resembles ours', () => {
    const { host } = importWith(
      `JAVA_OPTS="-Xmx8g -Xss4m ${ARROW} -XX:+UseG1GC -Xlog:gc*:\${LOG_DIR}/fe.gc.log"\n`,
      `JAVA_OPTS="--add-opens=java.base/java.nio=ALL-UNNAMED ${LANG.replace('=', ' ')}"\n`,
    );
    expect([host.fe_java_options, host.be_java_options]).toEqual([`-Xss4m ${ARROW}`, LANG]);
  });

  test('is kept with its argument, or named, if it is a JVM option of several words', () => {
    const { host, notes } = importWith(
      `JAVA_OPTS="-Xmx8g -XX:OnError='kill -9 %p' --module-path /opt/mods -cp /a.jar -Xlog:gc*=debug:stdout"\n`,
      '',
    );
    expect(host.fe_java_options).toBe('--module-path=/opt/mods');
    expect(notes).toContain('were left out, because they hold a space: -XX:OnError -cp');
    expect(notes).toContain('had -Xlog:gc*=debug:stdout');
  });

  test("stays below StarRocks' home if it is a path there", () => {
    const { host } = importWith('', 'user_function_dir = ${STARROCKS_HOME}/lib/udf2\n');
    expect(host.be_conf.user_function_dir).toBe('${STARROCKS_HOME}/lib/udf2');
  });

  test('is named, without its value, if cluster.yaml has no line for it', () => {
    const { notes } = importWith(
      'LOG_DIR = ${STARROCKS_HOME}/log\naudit_log_dir = /audit\naudit_log_modules =\nhttp_port = 8030\n',
      'JEMALLOC_CONF = "hunter2"\nbe_port = 9060\n',
    );
    expect(notes.match(/^`\w+`(?= of the)/gm)).toEqual([
      '`audit_log_dir`',
      '`audit_log_modules`',
      '`JEMALLOC_CONF`',
    ]);
    expect(notes).not.toContain('hunter2');
  });

  test('is kept or named for a compute node too', () => {
    const confText = `query_cache_capacity = 1024\nstorage_root_path = /ssd/cache\nJAVA_OPTS="${LANG}"\n`;
    const withCn = { ...seen, compute_nodes: [backend('10.0.0.12', { id: '7' })] };
    const machines = {
      '10.0.0.12': knownValue(machine({ ...node('be', { confText }), kind: 'cn' })),
    };
    const { clusterYaml, notes } = importRunningCluster(withCn, machines, null);
    expect(parse(clusterYaml).hosts[1]).toMatchObject({
      cn: { be_conf: { query_cache_capacity: 1024 } },
      be_java_options: LANG,
    });
    expect(notes).toContainEqual(expect.stringContaining('/ssd/cache'));
  });
});

describe('a value that a node has from its machine', () => {
  const GIB = 2 ** 30;
  const bare = { container: null, confText: '' };

  function importOne(
    zone: string | undefined,
    fe: Partial<RunningNode>,
    be: Partial<RunningNode>,
    gib = 128,
  ) {
    const seen = cluster(1, { fe_time_zones: zone === undefined ? {} : { '10.0.0.11': zone } }, 1);
    const inventory = { ...machine(node('fe', fe), node('be', be)), memory_bytes: gib * GIB };
    const { clusterYaml, notes } = importRunningCluster(
      seen,
      { '10.0.0.11': knownValue(inventory) },
      null,
    );
    return { host: parse(clusterYaml).hosts[0], notes: notes.join('\n') };
  }

  test.each<[string, string, Partial<RunningNode>, (string | undefined)[]]>([
    ['a link', 'Asia/Shanghai', { timeZone: 'Asia/Shanghai' }, ['Asia/Shanghai', 'Asia/Shanghai']],
    ['a copied file', 'Asia/Shanghai', {}, ['Asia/Shanghai', 'Asia/Shanghai']],
    ['a zone without a name', 'GMT+08:00', {}, ['Asia/Shanghai', 'Asia/Shanghai']],
    [
      'a link to an offset',
      'Etc/GMT-8',
      { timeZone: 'Etc/GMT-8' },
      ['Asia/Shanghai', 'Asia/Shanghai'],
    ],
    [
      'a variable',
      'Asia/Tokyo',
      { env: { TZ: 'Asia/Tokyo' }, timeZone: 'UTC' },
      ['Asia/Tokyo', 'Asia/Tokyo'],
    ],
    ['another zone in Java', 'Asia/Tokyo', { timeZone: 'Etc/UTC' }, ['Asia/Tokyo', undefined]],
    ['UTC', 'Etc/UTC', { timeZone: 'Etc/UTC' }, [undefined, undefined]],
  ])('is the time zone of nodes without a container, by %s', (_how, zone, seen, zones) => {
    const { host } = importOne(zone, { ...bare, ...seen }, { ...bare, ...seen });
    expect([host.fe_env?.TZ, host.be_env?.TZ]).toEqual(zones);
  });

  test('is no new variable for a container that mounts the zone, so that `adopt` finds no difference', () => {
    const mounting = container({ mount_sources_by_target: { '/etc/localtime': '/etc/localtime' } });
    const { host } = importOne('Asia/Shanghai', { container: mounting }, { timeZone: 'UTC' });
    expect([host.fe_env, host.fe_files]).toEqual([
      undefined,
      { '/etc/localtime': '/etc/localtime' },
    ]);
  });

  test('is named if nobody could tell the time zone', () => {
    expect(importOne(undefined, bare, bare).notes).toContain('they will run in UTC');
  });

  test("is the share that a BE has of its container's memory", () => {
    const limited = container({ ...node('be').container, memory_limit_bytes: 10 * GIB });
    expect(importOne('UTC', {}, { container: limited }).host.be.mem_limit).toBe('9216M');

    const larger = container({ ...node('be').container, memory_limit_bytes: 4096 * GIB });
    expect(importOne('UTC', {}, { container: larger }).host.be.mem_limit).toBe('90%');
  });

  test("is named if StarRocks' defaults exceed the machine, and lowered for a node that restarts anyway", () => {
    expect(importOne('UTC', bare, bare).host).toMatchObject({
      resources: { fe_heap: '8192M' },
      be: { mem_limit: '90%' },
    });

    const small = importOne('UTC', bare, bare, 32);
    expect([small.host.be.mem_limit, small.notes]).toEqual([
      '65%',
      expect.stringContaining('mem_limit 90% → 65%'),
    ]);
    const adopted = importOne('UTC', { confText: '' }, {}, 32);
    expect([adopted.host.be.mem_limit, adopted.notes]).toEqual([
      '90%',
      expect.stringContaining('lower one of them'),
    ]);
  });

  test('is named if it is a heap that the JVM has chosen', () => {
    expect(importOne('UTC', { confText: 'JAVA_OPTS="-Xss4m"' }, {}).notes).toContain(
      'leave the heap to a share',
    );
  });
});
