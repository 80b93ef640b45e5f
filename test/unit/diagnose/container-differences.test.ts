import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import {
  compareUnmanagedContainersWithConfig,
  containerDifferences,
  describeSpillFolderMismatch,
} from '#deploy/diagnose/container-differences.ts';
import { emptyObservedMachine } from '#deploy/planner/world/build-world.ts';
import { FLAWLESS_REPLICAS } from '#deploy/planner/world/replicas/replica-map.ts';
import { parseCompiledConf } from '#deploy/planner/world/settings/parse-conf.ts';
import { Compiled } from '../planner/world/compiled.ts';

const SECRET = 'pw-7Gk2x9';
const HOST = '10.0.0.1';
const sample = new Compiled('default_replication_num: 1\n', {
  version: '3.3.18',
  hosts: [HOST],
  founder: HOST,
});
const { desired } = sample;
const compiled = sample.text(HOST, 'conf/fe/fe.conf');
const envOf = (service: string) =>
  Object.fromEntries(parseCompiledConf(sample.text(HOST, `${service}.env`), {}));
const env = envOf('starrocks-fe');

const handMade = {
  service: 'starrocks-fe',
  id: 'x',
  image: 'y',
  state: 'running' as const,
  started_at: '',
  mount_sources_by_target: {},
  network: 'host',
  restart_policy: 'always',
  env: {},
  image_env_names: ['JAVA_HOME', 'TZ'],
  conf_text: null,
  conf_differences: [],
};

function differences(
  conf: string | null,
  given: Record<string, string>,
  service = 'starrocks-fe',
  mounts = {},
): readonly string[] {
  const hand = {
    ...handMade,
    service,
    env: given,
    conf_text: conf,
    mount_sources_by_target: mounts,
  };
  const machine = { ...emptyObservedMachine(1), hand_made_containers: [hand] };
  const world = {
    hosts: { '10.0.0.1': knownValue(machine) },
    cluster: unknownWithReason(''),
    leaving_hosts: [],
    replicas: FLAWLESS_REPLICAS,
    table_replication: knownValue([]),
    node_answers: {},
    upgrade_overrides_by_fe: {},
  };
  const answer = compareUnmanagedContainersWithConfig(desired, world, [SECRET]).hosts['10.0.0.1'];
  return answer?.known === true
    ? (answer.value.hand_made_containers[0]?.conf_differences ?? [])
    : [];
}

describe('comparing a manually started FE container with the compiled one', () => {
  it('finds no difference in an equal conf, whether values are literal or come from the environment', () => {
    expect(differences(compiled, env)).toEqual([]);
    const literal = compiled.replace(/\$\{(\w+)\}/g, (whole, name: string) => env[name] ?? whole);
    expect(differences(literal, {})).toEqual([]);
  });

  it('accepts the compiled mounts, and the usual StarRocks mounts', () => {
    const { services } = parse(sample.text(HOST, 'docker-compose.yml'));
    const volumes: readonly string[] = services['starrocks-fe'].volumes;
    const ours = Object.fromEntries(volumes.map(volume => volume.split(':', 2).reverse()));
    expect(Object.keys(ours).length).toBeGreaterThan(5);
    expect(differences(compiled, env, 'starrocks-fe', ours)).toEqual([]);
    const usual = ['meta', 'log', 'conf', 'conf/fe.conf'].map(name => [
      `/opt/starrocks/fe/${name}`,
      `/data/fe/${name}`,
    ]);
    expect(differences(compiled, env, 'starrocks-fe', Object.fromEntries(usual))).toEqual([]);
  });

  it('ignores environment variables for other programs and the old start script', () => {
    const given = { ...env, LOCAL_HOST: '10.0.0.1', KAFKA_HOST: '10.0.0.9' };
    const script = { '/opt/starrocks/fe_entrypoint.sh': '/srv/start.sh' };
    expect(differences(compiled, given, 'starrocks-fe', script)).toEqual([]);
    expect(
      differences(
        compiled,
        { ...given, HOOK: '/opt/starrocks/fe_entrypoint.sh' },
        'starrocks-fe',
        script,
      ),
    ).toEqual([
      expect.stringContaining('environment variable HOOK'),
      expect.stringContaining('it would lose /opt/starrocks/fe_entrypoint.sh'),
    ]);
  });

  it('lists each conf value that differs', () => {
    const other = compiled.replace('${HTTP_PORT}', '18030');
    expect(differences(`${other}\nqe_slow_log_ms = 7\n`, env)).toEqual([
      'fe.conf: http_port is 18030 instead of 8030',
      'fe.conf: qe_slow_log_ms is 7 instead of unset',
    ]);
  });

  it('hides secret values, also those from the environment', () => {
    const options = '-Xmx${FE_HEAP_MIB}m -Dstore.password=hunter2';
    const other = `${compiled.replace('-Xmx${FE_HEAP_MIB}m', options)}\nssl_keystore_password = \${KEYSTORE}\n`;
    expect(differences(other, { ...env, KEYSTORE: 'hunter2' })).toEqual([
      'fe.conf: ssl_keystore_password is a secret instead of unset',
      'fe.conf: the JVM would lose -Dstore.password=***; keep it with `fe_java_options`',
      'it would lose the environment variable KEYSTORE; keep it with `fe_env`',
    ]);
  });

  it('masks a secret of the run under any name', () => {
    const options = `-Xmx\${FE_HEAP_MIB}m -Dlogin=${SECRET}`;
    const other = `${compiled.replace('-Xmx${FE_HEAP_MIB}m', options)}\nx_login = ${SECRET}\n`;
    expect(differences(other, env)).toEqual([
      'fe.conf: x_login is *** instead of unset',
      'fe.conf: the JVM would lose -Dlogin=***; keep it with `fe_java_options`',
    ]);
  });

  it('lists the environment variables that would be lost, except those of the image or compiler', () => {
    const image = {
      JAVA_HOME: '/lib/jvm/default-java',
      PATH: '/usr/bin',
      HOST_TYPE: 'IP',
      MYSQL_PWD: 'hunter2',
    };
    expect(differences(compiled, { ...env, ...image })).toEqual([]);
    expect(differences(compiled, { ...env, LANG: 'C' })).toEqual([
      'it would lose the environment variable LANG; keep it with `fe_env`',
    ]);
  });

  it('accepts a secret variable that the deploy supplies, and suggests `fe_secrets` for others', () => {
    const hand = { ...handMade, env: { AWS_SECRET_ACCESS_KEY: 'hunter2' } };
    expect(containerDifferences(hand, '', ['AWS_SECRET_ACCESS_KEY'])).toEqual([]);
    expect(containerDifferences(hand, '')).toEqual([
      'it would lose the environment variable AWS_SECRET_ACCESS_KEY; keep it with `fe_secrets`',
    ]);
  });

  it('lists resource limits that differ, each with its cluster.yaml key', () => {
    const compose =
      'services: { starrocks-fe: { cpu_quota: 400000, ulimits: { core: { soft: 0, hard: 0 } } } }';
    expect(
      containerDifferences({ ...handMade, cpu_limit: 4, ulimits_by_name: { core: 0 } }, compose),
    ).toEqual([]);
    expect(containerDifferences({ ...handMade, cpu_limit: 8 }, compose)).toEqual([
      'its CPU limit (`resources.fe_cpus`) is 8 instead of 4',
      'its limit on core files (`ulimits.core`) is unset instead of 0',
    ]);
    expect(
      containerDifferences(
        { ...handMade, cpu_limit: 8, cpuset: '0-7', ulimits_by_name: { memlock: -1 } },
        '',
      ),
    ).toEqual([
      'its CPU limit (`resources.fe_cpus`) is 8 instead of unset',
      'its limit on locked memory (`ulimits.memlock`) is -1 instead of unset',
    ]);
    expect(
      containerDifferences({ ...handMade, service: 'starrocks-be', cpuset: '0-7' }, ''),
    ).toEqual(['its set of CPUs (`be.cpuset`) is 0-7 instead of unset']);
    const bound = 'services: { starrocks-be: { x-memory-nodes: "0" } }';
    const be = { ...handMade, service: 'starrocks-be', memory_nodes: '0' };
    expect(containerDifferences(be, bound)).toEqual([]);
    expect(containerDifferences({ ...be, memory_nodes: '1' }, bound)).toEqual([
      'its set of NUMA nodes (`be.memory_nodes`) is 1 instead of 0',
    ]);
  });

  it('reports that the new container would run as another user', () => {
    const command = [
      'bash',
      '/opt/starrocks/run/bin/as-user.sh',
      '1000',
      'fe',
      'bash',
      'fe-entrypoint.sh',
    ];
    const compose = JSON.stringify({ services: { 'starrocks-fe': { command } } });
    expect(containerDifferences({ ...handMade, user: '1000:1000' }, compose)).toEqual([]);
    expect(containerDifferences({ ...handMade, user: 'root' }, '')).toEqual([]);
    expect(containerDifferences({ ...handMade, user: 'starrocks' }, '')).toEqual([
      'it runs as the user starrocks, and the next one as root: see `run_as`',
    ]);
  });

  it("lists the `extra_hosts` names that would be lost, in any of Docker's notations", () => {
    const command = [
      'bash',
      'with-names.sh',
      '10.0.0.9 kafka-1',
      'fe80::1 nn',
      '--',
      'bash',
      'fe-entrypoint.sh',
    ];
    const compose = JSON.stringify({ services: { 'starrocks-fe': { command } } });
    const extra_hosts = ['kafka-1:10.0.0.9', 'nn:fe80::1', 'nn=[fe80::1]'];
    expect(containerDifferences({ ...handMade, extra_hosts }, compose)).toEqual([]);
    expect(
      containerDifferences(
        { ...handMade, extra_hosts: [...extra_hosts, 'kafka-2:10.0.0.10'] },
        compose,
      ),
    ).toEqual(['it would lose the names kafka-2:10.0.0.10; keep them with `extra_hosts`']);
  });

  it('lists the mounted files that would be lost, with the cluster.yaml line that keeps them', () => {
    const own = { '/opt/starrocks/fe/log': '/log', '/opt/starrocks/fe/conf/fe.conf': '/a/fe.conf' };
    const mounts = {
      ...own,
      '/opt/starrocks/fe/conf/hdfs-site.xml': '/a/hdfs-site.xml',
      '/etc/krb5.conf': '/etc/krb5.conf',
    };
    const volumes = ['./files/fe/conf/hdfs-site.xml:/opt/starrocks/fe/conf/hdfs-site.xml:ro'];
    const krb5 = { type: 'bind', source: '/etc/krb5.conf', target: '/etc/krb5.conf' };
    const told = (all: unknown[]) =>
      containerDifferences(
        { ...handMade, mount_sources_by_target: mounts },
        JSON.stringify({ services: { 'starrocks-fe': { volumes: all } } }),
      );
    expect(told([...volumes, krb5])).toEqual([]);
    expect(told([])).toEqual([
      'it would lose /opt/starrocks/fe/conf/hdfs-site.xml; keep it with `fe_files: { hdfs-site.xml: /a/hdfs-site.xml }`',
      'it would lose /etc/krb5.conf; keep it with `fe_files: { /etc/krb5.conf: /etc/krb5.conf }`',
    ]);
  });

  it('lists environment variables that would be added or get another value', () => {
    const compose = `services: { starrocks-fe: { environment: ["TZ=UTC", "A=$$5=x"] } }`;
    const told = (given: Record<string, string>) =>
      containerDifferences({ ...handMade, env: given }, compose);
    expect(told({ TZ: 'UTC', A: '$5=x' })).toEqual([]);
    expect(told({ TZ: 'Asia/Shanghai' })).toEqual([
      'its environment variable TZ has another value than `fe_env` gives it',
      'it has no environment variable A, which `fe_env` sets',
    ]);
  });

  it.each([
    ['in other units', '-Xmx1g', 1024],
    ['said twice, the last counts', '-Xmx512m -Xmx2048m', 2048],
    ['not said', '', 8192],
  ])('reports a different heap size: %s', (_what, options, heap) => {
    const other = compiled.replace('-Xmx${FE_HEAP_MIB}m', options);
    const ours = Number(env['FE_HEAP_MIB']);
    expect(differences(other, env)).toEqual([
      `fe.conf: the heap (-Xmx) is ${heap} MiB instead of ${ours} MiB`,
    ]);
    expect(
      differences(compiled.replace('-Xmx${FE_HEAP_MIB}m', `-Xmx${ours * 1024}k`), env),
    ).toEqual([]);
  });

  it('lists the JVM options that would be lost, and the key that keeps them', () => {
    const other = compiled.replace(
      '-XX:+UseG1GC',
      '-XX:+UseZGC -Xms1g -Djava.security.krb5.conf=/etc/krb5.conf -ea',
    );
    expect(differences(other, env)).toEqual([
      'fe.conf: the JVM would lose -Djava.security.krb5.conf=/etc/krb5.conf -ea; keep it with `fe_java_options`',
    ]);
  });

  it('ignores a different log level', () => {
    expect(differences(`${compiled}\nsys_log_level = WARN\n`, env)).toEqual([]);
  });

  it('reports a different log retention only if fe.conf sets one', () => {
    const line = /^audit_log_delete_age = .*$/m;
    expect(differences(compiled.replace(line, ''), env)).toEqual([]);
    expect(differences(compiled.replace(line, 'audit_log_delete_age = 90d'), env)).toEqual([
      'fe.conf: audit_log_delete_age is 90d instead of 30d',
    ]);
  });

  it('reports an unreadable fe.conf instead of treating it as equal', () => {
    expect(differences(null, {})).toEqual(['its fe.conf could not be read']);
  });
});

describe('comparing a manually started BE container with the compiled one', () => {
  const ours = sample.text(HOST, 'conf/be/be.conf');
  const given = envOf('starrocks-be');
  const told = (conf: string) => differences(conf, given, 'starrocks-be');
  const java = /^JAVA_OPTS\w* = .*$/m;

  it('lists the JVM options that would be lost, from the JAVA_OPTS line that the start script uses', () => {
    expect(told(ours)).toEqual([]);
    const krb5 = '-Djava.security.krb5.conf=/etc/krb5.conf';
    const lost = [`be.conf: the JVM would lose ${krb5} -Xmx12G; keep it with \`be_java_options\``];
    expect(told(ours.replace(java, `JAVA_OPTS="${krb5} -Xmx12G"`))).toEqual(lost);
    expect(
      told(ours.replace(java, `JAVA_OPTS="-ea"\nJAVA_OPTS_FOR_JDK_9_AND_LATER="${krb5} -Xmx12G"`)),
    ).toEqual(lost);
  });

  it('accepts a spill folder inside the container, and reports a mounted one that would be lost', () => {
    const line = /^spill_local_storage_dir = .*$/m;
    expect(told(ours.replace(line, ''))).toEqual([]);
    const conf = ours.replace(line, 'spill_local_storage_dir = /nvme/spill');
    expect(told(conf)).toEqual([]);
    const mounts = { '/nvme': '/disk3' };
    expect(differences(conf, given, 'starrocks-be', mounts)).toEqual([
      'it spills to /disk3/spill; keep that with `folders.be_spill`',
    ]);
    const hand = { ...handMade, service: 'starrocks-be', mount_sources_by_target: mounts };
    const compose =
      'services: { starrocks-be: { volumes: ["/disk3/spill:/opt/starrocks/be/spill"] } }';
    expect(describeSpillFolderMismatch(hand, compose, '/nvme/spill')).toEqual([]);
  });
});
