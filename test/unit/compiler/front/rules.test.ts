import { describe, expect, it } from 'vitest';
import { renderBeConf, renderFeConf } from '#compiler/emit/conf.ts';
import { diagnose, saidOf, three, withHost, withHosts, withLine, withVersion } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

/** The fault, the file, and each of its diagnostics as `line:column CODE @ other place`. */
const cases: readonly [string, string, ...string[]][] = [
  ['a host name', withHosts('192.168.1.10', 'db-2', '192.168.1.12'), '6:5 E_ADDRESS_NAME'],
  ...[
    ['0.0.0.0', 'means “any address”'],
    ['192.168.1.255', 'is a broadcast address'],
    ['255.255.255.255', 'is a broadcast or reserved address'],
    ['192.168.1.0', 'is the address of a network'],
    ['224.0.0.1', 'is a multicast address'],
  ].map(([address = '', why]): [string, string, string] => [
    `${address}, which ${why}`,
    withHosts('192.168.1.10', address, '192.168.1.12'),
    '6:5 E_ADDRESS_RESERVED',
  ]),
  [
    'an address of three numbers',
    withHosts('192.168.1.10', '192.168.1', '192.168.1.12'),
    '6:5 E_ADDRESS',
  ],
  [
    'a number above 255',
    withHosts('192.168.1.10', '192.168.1.256', '192.168.1.12'),
    '6:5 E_ADDRESS',
  ],
  ['a command as an address', withHosts('192.168.1.10', '$(id)', '192.168.1.12'), '6:5 E_ADDRESS'],
  [
    'one address twice',
    withHosts('192.168.1.10', '192.168.1.11', '192.168.1.11'),
    '7:5 E_ADDRESS_DUPLICATE @ 6:5',
  ],
  [
    'one address in both forms',
    withHosts('192.168.1.10', '192.168.1.11', '{ address: 192.168.1.10 }'),
    '7:16 E_ADDRESS_DUPLICATE @ 5:5',
  ],
  [
    'loopback among others',
    withHosts('192.168.1.10', '127.0.0.2', '192.168.1.12'),
    '6:5 E_ADDRESS_LOOPBACK',
  ],
  [
    'a master_host that is no host',
    three.replace('master_host: 192.168.1.10', 'master_host: 192.168.1.13'),
    '3:14 E_MASTER_HOST',
  ],
  [
    'a master_host far from every host',
    three.replace('master_host: 192.168.1.10', 'master_host: 10.20.30.40'),
    '3:14 E_MASTER_HOST',
  ],
  [
    'a master_host without an FE',
    withHosts(
      '{ address: 192.168.1.10, fe: none }',
      '{ address: 192.168.1.11, fe: observer }',
      '192.168.1.12',
    ),
    '3:14 E_MASTER_HOST @ 5:16',
  ],
  [
    'an observer as master_host',
    withHosts(
      '{ address: 192.168.1.10, fe: observer }',
      '{ address: 192.168.1.11, fe: observer }',
      '192.168.1.12',
    ),
    '3:14 E_MASTER_HOST @ 5:16',
  ],
  [
    'a name as master_host',
    three.replace('master_host: 192.168.1.10', 'master_host: db1'),
    '3:14 E_ADDRESS_NAME',
  ],
  [
    'two followers',
    `${withHosts('192.168.1.10', '192.168.1.11')}default_replication_num: 2\n`,
    '4:1 W_FOLLOWERS_EVEN',
  ],
  [
    'nine followers',
    withHosts(...Array.from({ length: 9 }, (_, host) => `192.168.1.1${host}`)),
    '4:1 W_FOLLOWERS_MANY',
  ],
  ['three replicas on one BE', withHosts('192.168.1.10'), '4:1 E_REPLICATION'],
  ['four replicas on three BEs', withLine('default_replication_num: 4'), '8:26 E_REPLICATION'],
  [
    'three replicas on one machine',
    withHosts('{ address: 192.168.1.10, be: { count: 3 } }'),
    '4:1 W_REPLICATION_HOSTS',
    '5:43 N_PORT_MOVED',
    '5:43 N_PORT_MOVED',
  ],
  ['no BE at all', withLine('defaults: { be: none }'), '4:1 E_NO_BE'],
  ['a host that runs nothing', withHost('be: none'), '8:16 E_NO_SERVICE'],
  ['version latest', withVersion('latest'), '2:23 E_VERSION'],
  [
    'an image of a withdrawn release',
    withLine('images: { be: "mirror/be:3.3.10-patched" }'),
    '8:15 E_VERSION_WITHDRAWN',
  ],
  ['a withdrawn release', withVersion('3.3.10'), '2:23 E_VERSION_WITHDRAWN'],
  ['a release whose images are broken', withVersion('4.1.0'), '2:23 E_VERSION_WITHDRAWN'],
  ['a series that never existed', withVersion('3.6.0'), '2:23 E_VERSION'],
  ['an old release', withVersion('2.5.22'), '2:23 W_VERSION_UNTRIED'],
  ['a word as version', withVersion('three'), '2:23 E_VERSION'],
  ['an image without a tag', withLine('images: { fe: starrocks/fe-ubuntu }'), '8:15 E_IMAGE'],
  [
    'an image with a moving tag',
    withLine('images: { fe: "starrocks/fe-ubuntu:3.3-latest" }'),
    '8:15 E_IMAGE',
  ],
  [
    'an image of another release',
    withLine('images: { be: "starrocks/be-ubuntu:3.3.17" }'),
    '8:15 W_IMAGE_VERSION',
  ],
  ['an image with a space', withLine('images: { be: starrocks/be ubuntu }'), '8:15 E_IMAGE'],
  ['a password', withVersion('3.3.18, password: hunter2'), '2:41 E_PASSWORD'],
  [
    'a user for deploys without a password',
    withVersion('3.3.18, user: starrocks_ha, password: false'),
    '2:61 E_VALUE',
  ],
  ['a password of digits', withVersion('3.3.18, password: 12345'), '2:41 E_PASSWORD'],
  ['a password of strange characters', withVersion('3.3.18, password: "a$b"'), '2:41 E_PASSWORD'],
  [
    'two written ports',
    withHost('ports: { be_port: 9999, brpc_port: 9999 }'),
    '8:75 E_PORT_COLLISION @ 8:58',
  ],
  [
    'an FE port on a BE port, both written',
    withLine('defaults: { ports: { http_port: 8040, be_http_port: 8040 } }'),
    '8:53 E_PORT_COLLISION @ 8:33',
  ],
  [
    'a BE port on the FE’s default',
    withHosts(
      '192.168.1.10',
      '192.168.1.11',
      '{ address: 192.168.1.12, ports: { be_port: 9030 } }',
    ),
    '7:48 E_PORT_COLLISION @ 7:16',
  ],
  [
    'an FE port on another’s default',
    withLine('defaults: { ports: { http_port: 9030 } }'),
    '8:33 E_PORT_COLLISION @ 5:5',
  ],
  [
    'a written FE port on a default BE port',
    `${withHosts(
      '192.168.1.10',
      '{ address: 192.168.1.11, fe: none }',
      '{ address: 192.168.1.12, fe: none }',
    )}defaults: { ports: { http_port: 8040 } }\n`,
    '5:5 N_PORT_MOVED',
    '6:16 N_PORT_MOVED',
    '7:16 N_PORT_MOVED',
  ],
  [
    'ports of two instances',
    withHost('be: { instances: [{}, { ports: { be_port: 9060 } }] }, ports: { be_port: 9060 }'),
    '8:62 N_PORT_MOVED',
    '8:113 E_PORT_COLLISION @ 8:82',
  ],
  ['a second BE', withHost('be: { count: 2 }'), '8:53 N_PORT_MOVED'],
  ['the old name of a key', withLine('replication_num: 2'), '8:1 E_UNKNOWN_KEY'],
  [
    'old names of ports',
    withHost('ports: { webserver_port: 8041, heartbeat_port: 9051 }'),
    '8:49 E_UNKNOWN_KEY',
    '8:71 E_UNKNOWN_KEY',
  ],
  [
    'the old name of a port under `defaults`',
    withLine('defaults: { ports: { webserver_port: 8041 } }'),
    '8:22 E_UNKNOWN_KEY',
  ],
  [
    'the old name of a port of one BE',
    withHost('be: { instances: [{ ports: { webserver_port: 8041 } }] }'),
    '8:69 E_UNKNOWN_KEY',
  ],
  [
    "Alertmanager's file with the ending that it does not read",
    withLine('monitoring: { host: 192.168.1.10, alertmanager_files: { alertmanager.yaml: /a } }'),
    '8:57 E_FILE_PLACE',
  ],
  [
    'an old name beside the new one',
    withLine('replication_num: 2\ndefault_replication_num: 3'),
    '8:1 E_UNKNOWN_KEY',
  ],
  [
    'heap and limit above the memory',
    withHost(
      'fe: observer, be: { mem_limit: 60G }, resources: { memory: 64G, fe_heap: 8G }',
    ).replace('fe: none, ', ''),
    '8:61 E_MEMORY @ 8:89',
  ],
  [
    'a heap that leaves nothing',
    withHost('fe: observer, resources: { memory: 8G, fe_heap: 8G }').replace('fe: none, ', ''),
    '8:78 E_MEMORY @ 8:65',
  ],
  [
    'two BEs of 60 % beside an FE',
    withLine('defaults: { be: { mem_limit: 60%, instances: [{}, {}] } }'),
    '8:30 E_MEMORY',
    '8:51 N_PORT_MOVED',
    '8:51 N_PORT_MOVED',
    '8:51 N_PORT_MOVED',
  ],
  [
    'two BEs of 60 %',
    withHost('be: { mem_limit: 60%, instances: [{}, {}] }'),
    '8:57 E_MEMORY',
    '8:78 N_PORT_MOVED',
  ],
  [
    '90 % beside an FE',
    withHosts('192.168.1.10', '192.168.1.11', '{ address: 192.168.1.12, be: { mem_limit: 90% } }'),
    '7:47 W_MEMORY_SHARED',
  ],
  [
    'a bad memory limit for every host',
    withLine('defaults: { be: { mem_limit: 95% } }'),
    '8:30 W_MEMORY_SHARED',
  ],
  ['a relative folder', withHost('be: { storage: [{ path: data/be }] }'), '8:64 E_STORAGE_FOLDER'],
  [
    'a capacity, which StarRocks ignores',
    withHost('be: { storage: [{ path: /d/a, capacity: 500G }] }'),
    '8:80 W_STORAGE_CAPACITY',
  ],
  [
    'ports of a BE on a host that has only a compute node',
    withHost('be: none, cn: true, ports: { be_port: 9061 }'),
    '8:67 W_PORTS',
  ],
  [
    'ports of a BE on a host that has only an FE',
    `${three}  - { address: 192.168.1.13, fe: observer, be: none, ports: { be_port: 9061 } }\n`,
    '8:61 W_PORTS',
  ],
  [
    'folders in one another',
    withHost('be: { storage: [{ path: /d/a }, { path: /d/a/b }] }'),
    '8:80 E_STORAGE_SHARED @ 8:64',
  ],
  [
    'a folder of the system',
    withHost('be: { storage: [{ path: /etc/be }] }'),
    '8:64 E_STORAGE_FOLDER',
  ],
  ['the root folder', withHost('be: { storage: [{ path: / }] }'), '8:64 E_STORAGE_FOLDER'],
  [
    'a mount point of others',
    withHost('be: { storage: [{ path: /mnt }] }'),
    '8:64 E_STORAGE_FOLDER',
  ],
  ['a folder with ..', withHost('be: { storage: [{ path: /d/../etc }] }'), '8:64 E_STORAGE_FOLDER'],
  [
    'a folder that two instances share',
    withHost('be: { count: 2, storage: [{ path: /d/a }] }'),
    '8:53 N_PORT_MOVED',
    '8:74 E_STORAGE_SHARED @ 8:74',
  ],
  [
    'a folder that two instances name',
    withHost('be: { instances: [{ storage: [{ path: /d/a }] }, { storage: [{ path: /d/a }] }] }'),
    '8:89 N_PORT_MOVED',
    '8:109 E_STORAGE_SHARED @ 8:78',
  ],
  [
    'a folder in deploy_dir',
    withHost('be: { storage: [{ path: /opt/starrocks-ha/data/be }] }'),
    '8:64 E_STORAGE_SHARED @ 8:16',
  ],
  [
    'a folder that is emptied at boot',
    withHost('be: { storage: [{ path: /tmp/x }] }'),
    '8:64 E_STORAGE_FOLDER',
  ],
  [
    'a folder where a state lies',
    withHost('be: { storage: [{ path: /d/a }, { path: /d/a.state }] }'),
    '8:80 E_STORAGE_SHARED @ 8:64',
  ],
  ['a deploy_dir of the system', withHost('deploy_dir: /usr/local/sr'), '8:52 E_STORAGE_FOLDER'],
  ['a relative deploy_dir', withHost('deploy_dir: sr'), '8:52 E_STORAGE_FOLDER'],
  [
    'more instances than count',
    withHost('be: { count: 1, instances: [{}, {}] }'),
    '8:72 E_BE_INSTANCES',
  ],
  [
    'a conf key of the compiler',
    withLine('defaults: { fe_conf: { http_port: 8031 } }'),
    '8:24 E_CONF_KEY',
  ],
  ['shared data', withLine('defaults: { fe_conf: { run_mode: shared_data } }'), '8:24 E_CONF_KEY'],
  ['JAVA_OPTS', withLine('defaults: { fe_conf: { JAVA_OPTS: "-Xmx1g" } }'), '8:24 E_CONF_KEY'],
  [
    'a conf key in upper case',
    withLine('defaults: { fe_conf: { HTTP_PORT: 1 } }'),
    '8:24 E_CONF_KEY',
  ],
  [
    'a conf key that is a command',
    withLine('defaults: { fe_conf: { FOO: 1 } }'),
    '8:24 E_CONF_KEY',
  ],
  [
    'lines that every published conf file has',
    withLine(
      'defaults: { be_conf: { LOG_DIR: /data/log, JAVA_HOME: /usr/java, sys_log_verbose_modules: "", thrift_port: 9060 } }',
    ),
    '8:24 E_CONF_KEY',
    '8:44 E_CONF_KEY',
    '8:91 E_TYPE',
    '8:95 E_CONF_KEY',
  ],
  [
    'a conf key for recovery',
    withLine('defaults: { fe_conf: { bdbje_reset_election_group: true } }'),
    '8:24 E_CONF_KEY',
  ],
  [
    'no authentication',
    withLine('defaults: { fe_conf: { enable_auth_check: false } }'),
    '8:24 W_CONF_EMERGENCY',
  ],
  [
    'recovery mode',
    withLine('defaults: { fe_conf: { metadata_enable_recovery_mode: true } }'),
    '8:24 W_CONF_EMERGENCY',
  ],
  [
    'a command as a conf value',
    withLine('defaults: { be_conf: { a: x$(id) } }'),
    '8:27 E_CHARACTER',
  ],
  [
    'a conf value of two lines',
    withLine('defaults: { be_conf: { a: "x\\ny" } }'),
    '8:27 E_CHARACTER',
  ],
  ['a backtick', withLine('kafka_host: "a`id`"'), '8:13 E_CHARACTER'],
  ['a quote', withHost('labels: { location: "rack:r\'1" }'), '8:60 E_CHARACTER'],
  ['an escape sequence', three.replace('analytics', '"a\\e[31mb"'), '1:10 E_CHARACTER'],
  ['a NUL', three.replace('analytics', '"a\\0"'), '1:10 E_CHARACTER'],
  [
    'one ssh_host for two',
    withHosts(
      '{ address: 192.168.1.10, ssh: { ssh_host: gw, port: 2201 } }',
      '{ address: 192.168.1.11, ssh: { ssh_host: GW, port: 2201 } }',
      '192.168.1.12',
    ),
    '6:47 E_SSH_DUPLICATE @ 5:47',
  ],
  [
    'the address of another as ssh_host',
    withHosts(
      '{ address: 192.168.1.10, ssh: { ssh_host: 192.168.1.11 } }',
      '192.168.1.11',
      '192.168.1.12',
    ),
    '6:5 E_SSH_DUPLICATE @ 5:47',
  ],
  [
    'faults of schema and rules together',
    `${withHosts('192.168.1.10', 'db-2', '192.168.1.10').replace('3.3.18', 'latest')}defualts: {}\ndefault_replication_num: 0\n`,
    '2:23 E_VERSION',
    '6:5 E_ADDRESS_NAME',
    '7:5 E_ADDRESS_DUPLICATE @ 5:5',
    '8:1 E_UNKNOWN_KEY',
    '9:26 E_RANGE',
  ],
];

describe('a cluster.yaml that breaks a validation rule', () => {
  it.each(cases)('gets the expected diagnostics for %s', (_name, text, ...expected) => {
    expectDiagnostics(diagnose(text), expected);
  });
});

/** What a person may set although the compiler has a value for it. */
const FREE =
  /log_(level|roll_num|roll_mode|roll_size_mb|delete_age|enable_compress)$|^(tablet_sched_checker|graceful_exit|loop_count|label_keep|log_cleaner)_|^enable_http_auth$/;

const compiled = [
  ...[...renderFeConf({}).matchAll(/^([a-z]\w*) = /gm)].map(
    ([, key = '']) => ['fe_conf', key] as const,
  ),
  ...[...renderBeConf({}).matchAll(/^([a-z]\w*) = /gm)].map(
    ([, key = '']) => ['be_conf', key] as const,
  ),
].filter(([, key]) => !FREE.test(key));

it.each([...compiled, ['fe_conf', 'big_query_log_dir'] as const])(
  '%s may not set %s, which the compiler writes itself',
  (conf, key) => {
    expect(saidOf(`${conf}: { ${key}: 1 }`)).toEqual([
      expect.stringContaining(`E_CONF_KEY \`${key}\` is written by the compiler`),
    ]);
  },
);

it('a cache in `deploy_dir` gets a hint that names `cn.cache`', () => {
  expect(
    diagnose(withHost('deploy_dir: /data/sr, cn: { cache: [/data/sr/cache] }')),
  ).toContainEqual(expect.stringMatching(/E_STORAGE_SHARED .* leave `cn.cache` out/));
});
