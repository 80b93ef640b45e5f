/*
 * `diagnose` follows each hint that a program can follow, such as "Write `x`". This file follows those that leave a choice
 * to a person, and fails if a snapshot has a hint of that kind that nobody follows.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { three, withDefaults, withHost, withHosts, withLine, withVersion } from './diagnose.ts';
import { isFollowedByProgram } from './follow-hint.ts';
import { read } from './reading.ts';

/** @param named what the hint has in backticks @returns the file of a person who has done what it says, one for each way */
type Follow = (...named: string[]) => string | readonly string[];

const inDefaults = (keys: string): string => withDefaults(keys, '4.1.8');
const twoHosts = withHosts('192.168.1.10', '192.168.1.11');
const withThird = (entry: string): string => withHosts('192.168.1.10', '192.168.1.11', entry);
const withFirst = (keys: string): string =>
  three.replace('- 192.168.1.10', `- { address: 192.168.1.10, ${keys} }`);
const without = (key: string): string =>
  three.replace(new RegExp(`^${key}:.*\n(  - .*\n)*`, 'm'), '');

/** Turns `be.storage` and a value into `be: { storage: VALUE }`. */
const at = (path: string, value: string): string =>
  path
    .split('.')
    .reduceRight(
      (inner, key, index, keys) => `${key}: ${index === keys.length - 1 ? inner : `{ ${inner} }`}`,
      value,
    );

const REGION = 'properties: { aws.s3.region: eu-central-1 }';
const KEYS = 'secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY }';
const PLACE = 'location: s3://lake/a';
const backup = (...keys: string[]): string => withLine(`backup: { ${keys.join(', ')} }`);
const shared = (...keys: string[]): string =>
  `${withVersion('4.1.8')}shared_data: { ${keys.join(', ')} }\n`;
const sharedWith = (keys: string): string =>
  `${shared(PLACE, REGION, KEYS)}defaults: { ${keys} }\n`;
const withEndpoint = (line: string): string =>
  backup(PLACE, `properties: { aws.s3.region: eu, ${line} }`, KEYS);
const ipv6 = (...entries: string[]): string =>
  withHosts('fd00::a', 'fd00::b', ...entries).replace('192.168.1.10', 'fd00::a');
const withCanary = (version: string, canary: string): string =>
  withVersion(`${version}, canary: { version: ${canary}, hosts: [192.168.1.12] }`);
const manyFollowers = (count: number, keys = (_: number): string => ''): string =>
  withHosts(
    ...Array.from(
      { length: count },
      (_, index) => `{ address: 192.168.1.${10 + index}, ${keys(index)} }`,
    ),
  );

const CASES: readonly (readonly [
  code: string,
  mistake: string,
  follow: Follow,
  previous?: unknown,
])[] = [
  ['E_ADDRESS', ipv6('fd00::c fd00::d'), (one, other) => ipv6(one.slice(2), other.slice(2))],
  [
    'E_ADDRESS',
    withThird('192.168.1.12:2222'),
    ssh => withThird(`{ address: 192.168.1.12, ${ssh.replace('…', '2222')} }`),
  ],
  [
    'E_ADDRESS_DUPLICATE',
    `${three}  - 192.168.1.12\n`,
    count => [three, withThird(`{ address: 192.168.1.12, ${count} }`)],
  ],
  ['E_ADDRESS_NAME', withThird('db-2'), ssh => withThird(`{ address: 192.168.1.12, ${ssh} }`)],
  ['E_ADDRESS_IPV6', ipv6('10.0.0.3'), ssh => ipv6(`{ address: "fd00::c", ${ssh} }`)],
  ['E_ADDRESS_IPV6', withThird('fd00::c'), ssh => withThird(`{ address: 192.168.1.12, ${ssh} }`)],
  [
    'E_FILE_PLACE',
    withLine('monitoring: { host: 192.168.1.10, alertmanager_files: { ../a: /srv/a } }'),
    name => withLine(`monitoring: { host: 192.168.1.10, alertmanager_files: { ${name}: /srv/a } }`),
  ],
  [
    'E_STORAGE_SHARED',
    inDefaults('folders: { be_log: /opt/starrocks-ha }'),
    key => [inDefaults(`folders: { be_log: /opt/starrocks-ha }, ${key}: /srv/ha`), three],
  ],
  [
    'E_CANARY',
    withCanary('4.1.8', '4.1.7'),
    () => [withCanary('4.1.8', '4.1.9'), withVersion('4.1.8')],
  ],
  [
    'E_CANARY',
    withCanary('4.1.8', '4.2.0'),
    () => [withCanary('4.1.9', '4.2.0'), withVersion('4.1.8')],
  ],
  ['E_CANARY', withCanary('4.0.5', '4.1.8'), () => withCanary('4.0.6', '4.1.8')],
  [
    'E_CANARY',
    `${withCanary('4.1.7', '4.1.8')}images: { be: "reg/be:build-7" }\n`,
    path =>
      `${withCanary('4.1.7', `4.1.8, ${path.split('.').at(-1)}: "reg/be:build-8"`)}images: { be: "reg/be:build-7" }\n`,
  ],
  ['E_VERSION_WITHDRAWN', withVersion('4.1.0'), version => withVersion(version)],
  [
    'W_PORTS',
    withHost('be: none, cn: true, ports: { be_port: 9061 }'),
    path => withHost(`be: none, ${at(path, '{ be_port: 9061 }')}`),
  ],
  [
    'W_PORT_OF_CLIENTS',
    inDefaults('ports: { http_port: 38030, heartbeat_service_port: 39050 }'),
    (one, other) => inDefaults(`ports: { ${one}: 18030, ${other}: 19050 }`),
  ],
  ['W_VERSION_UNTRIED', withVersion('2.5.22'), version => withVersion(version)],
  ['E_BACKUP', backup(PLACE, REGION), secrets => backup(PLACE, REGION, secrets)],
  [
    'E_BACKUP',
    backup(PLACE, KEYS),
    (key, parent) => backup(PLACE, KEYS, `${parent}: { ${key}: eu-central-1 }`),
  ],
  [
    'E_BACKUP',
    withEndpoint('aws.s3.endpoint: "minio:9000"'),
    (...lines) => lines.map(withEndpoint),
  ],
  [
    'E_BE_INSTANCES',
    withHost('be: { count: 1, instances: [{}, {}] }'),
    key => withHost(`be: { ${key}: 2, instances: [{}, {}] }`),
  ],
  [
    'E_CLIENTS_ADDRESS',
    withLine('clients: { hosts: [192.168.1.10], address: 192.168.1.100 }'),
    () => [
      withLine('clients: { hosts: [192.168.1.10, 192.168.1.11], address: 192.168.1.100 }'),
      withLine('clients: { hosts: [192.168.1.10] }'),
    ],
  ],
  [
    'E_CLIENTS_HOST',
    withLine('clients: { hosts: [192.168.1.20] }'),
    entry => `${three}  - ${entry}\nclients: { hosts: [192.168.1.20] }\n`,
  ],
  [
    'E_CONF_KEY',
    inDefaults('fe_conf: { HTTP_PORT: 18030 }'),
    (key, path) => withLine(at(`${path}.${key}`, '18030')),
  ],
  [
    'E_CONF_KEY',
    inDefaults('fe_conf: { KRB5_CONFIG: /etc/a }'),
    parent => inDefaults(`${parent}: { KRB5_CONFIG: /etc/a }`),
  ],
  [
    'E_CONF_KEY',
    inDefaults('be_conf: { sys_log_dir: /log }'),
    (...paths) => paths.map(path => inDefaults(at(path, '/log'))),
  ],
  ['E_CONF_KEY', inDefaults('be_conf: { LOG_DIR: /log }'), path => inDefaults(at(path, '/log'))],
  [
    'E_CONF_KEY',
    inDefaults('fe_conf: { meta_dir: /data/meta }'),
    path => inDefaults(at(path, '/data/meta')),
  ],
  [
    'E_CONF_KEY',
    inDefaults('be_conf: { storage_root_path: /data/be }'),
    path => inDefaults(at(path, '[/data/be]')),
  ],
  [
    'E_CONF_KEY',
    inDefaults('fe_conf: { run_mode: shared_data }'),
    () => shared(PLACE, REGION, KEYS),
  ],
  [
    'E_ENVIRONMENT',
    inDefaults('fe_env: { FE_JVM_XMX_PERCENTAGE: 50 }'),
    path => inDefaults(at(path, '8G')),
  ],
  [
    'E_ENVIRONMENT',
    inDefaults('fe_env: { JAVA_OPTS: -Xss4m }'),
    path => inDefaults(at(path, '-Xss4m')),
  ],
  [
    'E_EXTRA_HOSTS',
    inDefaults('extra_hosts: { "a b": 192.168.1.50 }'),
    name => inDefaults(`extra_hosts: { ${name}: 192.168.1.50 }`),
  ],
  [
    'E_FILE_CONTENT',
    inDefaults('fe_files: { a.xml: conf/a.xml }'),
    line => withLine(`defaults:\n  fe_files:\n    ${line}\n      <a/>`),
  ],
  [
    'E_FILE_PLACE',
    inDefaults('fe_files: { ../a: /srv/a }'),
    (...names) => names.map(name => inDefaults(`fe_files: { ${name}: /srv/a }`)),
  ],
  [
    'E_FILE_PLACE',
    inDefaults('fe_files: { fe.conf: /srv/a }'),
    parent => inDefaults(`${parent}: { qe_slow_log_ms: 7 }`),
  ],
  [
    'E_FILE_PLACE',
    inDefaults('fe_files: { /etc/hosts: /etc/hosts }'),
    parent => inDefaults(`${parent}: { namenode: 192.168.1.50 }`),
  ],
  ['E_MASTER_HOST', `${withFirst('fe: observer')}  - 192.168.1.13\n`, role => withFirst(role)],
  [
    'E_MASTER_HOST',
    three.replace('host: 192.168.1.10', 'host: 10.9.8.7'),
    () => [three, `${three.replace('host: 192.168.1.10', 'host: 10.9.8.7')}  - 10.9.8.7\n`],
  ],
  [
    'E_MEMORY',
    inDefaults('resources: { memory: 8G, fe_heap: 16G }'),
    (_limit, _heap, total) => inDefaults(at(total, '8G')),
  ],
  ['E_MISSING_KEY', `${three}  - { fe: none }\n`, line => `${three}  - { fe: none, ${line} }\n`],
  ['E_MISSING_KEY', without('hosts'), line => `${without('hosts')}${line}\n`],
  ['E_MISSING_KEY', backup(REGION, KEYS), line => backup(REGION, KEYS, line)],
  [
    'E_MISSING_KEY',
    without('master_host'),
    key => `${without('master_host')}${key}: 192.168.1.10\n`,
  ],
  [
    'E_MONITORING_HOST',
    withLine('monitoring: { host: 192.168.1.20 }'),
    entry => `${three}  - ${entry}\nmonitoring: { host: 192.168.1.20 }\n`,
  ],
  ['E_NO_BE', inDefaults('be: none'), line => inDefaults('be: none').replace(line, '')],
  [
    'E_PASSWORD',
    backup(PLACE, REGION, KEYS.replace('KEY }', 'a/b+c }')),
    line => backup(PLACE, REGION, `secrets: { aws.s3.access_key: ID, ${line} }`),
  ],
  [
    'E_PORT_COLLISION',
    withHost('be: { count: 2 }, be_conf: { arrow_flight_port: 9419 }'),
    keys => withHost(`${keys.replace('{ ', '{ count: 2, ')}, be_conf: { arrow_flight_port: 9419 }`),
  ],
  [
    'E_PORT_COLLISION',
    three,
    (key, parent) => withLine(`defaults: { ${parent}: { ${key}: 18060 } }`),
    { hosts: [{ address: '192.168.1.12', be: [{ index: 0, ports: { brpc_port: 9030 } }] }] },
  ],
  [
    'E_VERSION_WITHDRAWN',
    withLine('images: { fe: "mirror/fe:3.3.10" }'),
    version => `${withVersion(version)}images: { fe: "mirror/fe:${version}" }\n`,
  ],
  [
    'E_RANGE',
    withHost('be: { count: 0 }').replace('fe: none', 'fe: observer'),
    line => withHost(line).replace('fe: none', 'fe: observer'),
  ],
  ['E_REPLICATION', twoHosts, line => [`${twoHosts}${line}\n`, three]],
  ['E_SHARED_DATA', shared(PLACE, REGION), secrets => shared(PLACE, REGION, secrets)],
  [
    'E_SHARED_DATA',
    shared(PLACE, KEYS),
    (key, parent) => shared(PLACE, KEYS, `${parent}: { ${key}: eu-central-1 }`),
  ],
  [
    'E_SHARED_DATA',
    sharedWith('be: { mem_limit: 50%, storage: [/data/a] }'),
    (key, parent, cache) => [
      sharedWith(at(`${parent}.${key}`, '50%')),
      sharedWith(at(cache, '[/data/a]')),
    ],
  ],
  [
    'E_SSH_DUPLICATE',
    manyFollowers(3, () => 'ssh: { ssh_host: gate }'),
    (host, port) => [
      manyFollowers(3, index => `ssh: { ${host}: gate-${index} }`),
      manyFollowers(3, index => `ssh: { ${host}: gate, ${port}: ${2200 + index} }`),
    ],
  ],
  [
    'E_STORAGE_FOLDER',
    inDefaults('folders: { fe_log: /var/log }'),
    folder => inDefaults(`folders: { fe_log: ${folder} }`),
  ],
  [
    'E_STORAGE_FOLDER',
    inDefaults('be: { storage: [/etc] }'),
    folder => inDefaults(`be: { storage: [${folder}] }`),
  ],
  [
    'E_STORAGE_SHARED',
    withHost('be: { count: 2, storage: [/data/a] }'),
    path => withHost(at(path, '[{ storage: [/data/a] }, { storage: [/data/b] }], count: 2')),
  ],
  [
    'E_STORAGE_SHARED',
    inDefaults('be: { storage: [/opt/starrocks-ha] }'),
    key => [inDefaults(`be: { storage: [/opt/starrocks-ha] }, ${key}: /srv/ha`), three],
  ],
  [
    'E_TIME_ZONE',
    inDefaults('fe_env: { TZ: Nowhere }'),
    zone => inDefaults(`fe_env: { TZ: ${zone} }`),
  ],
  ['E_UNKNOWN_KEY', withLine('cn: true'), line => withFirst(line)],
  [
    'E_VALUE',
    withThird('{ address: 192.168.1.12, fe: obsever }'),
    role => withThird(`{ address: 192.168.1.12, fe: ${role} }`),
  ],
  ['E_VERSION', withVersion('latest'), version => withVersion(version)],
  ['E_VERSION', withVersion('banana'), version => withVersion(version)],
  ['E_VERSION_WITHDRAWN', withVersion('3.3.10'), version => withVersion(version)],
  [
    'W_CONF_KEY',
    inDefaults('be_conf: { webserver_prot: 18040 }'),
    (_meant, key, parent) => inDefaults(`${parent}: { ${key}: 18040 }`),
  ],
  [
    'W_CONF_KEY',
    inDefaults('fe_conf: { query_timeout: 600 }'),
    parent => withLine(`${parent}: { query_timeout: 600 }`),
  ],
  [
    'W_CONF_KEY',
    inDefaults('be_conf: { sys_log_delete_age: 7d }'),
    (mode, count) => inDefaults(`be_conf: { ${mode}: TIME-DAY, ${count}: 7 }`),
  ],
  [
    'W_FOLLOWERS_EVEN',
    manyFollowers(4),
    role => manyFollowers(4, index => (index === 3 ? role : '')),
  ],
  [
    'W_FOLLOWERS_MANY',
    manyFollowers(9),
    (defaults, role) => `${manyFollowers(9, index => (index < 3 ? role : ''))}${defaults}\n`,
  ],
  [
    'W_MEMORY_SHARED',
    inDefaults('be: { mem_limit: 90% }'),
    (_key, total) => [three, inDefaults(`be: { mem_limit: 90% }, ${at(total, '128G')}`)],
  ],
  [
    'W_STORAGE_CAPACITY',
    inDefaults('be: { storage: [{ path: /data/a, capacity: 100G }] }'),
    (key, parent) => inDefaults(`be: { storage: [/data/a] }, ${parent}: { ${key}: 100000000000 }`),
  ],
];

const namedIn = (hint: string): string[] =>
  [...hint.matchAll(/`([^`]+)`/g)].map(([, text = '']) => text);
const hintOf = (code: string, text: string, previous: unknown): string =>
  read(text, previous).diagnostics.find(one => one.code === code)?.hint ?? '';

it.each(CASES.map(([code, mistake, follow, previous]) => ({ code, mistake, follow, previous })))(
  'a person who follows a hint of $code gets a file that compiles (%#)',
  ({ code, mistake, follow, previous }) => {
    const hint = hintOf(code, mistake, previous);
    expect(namedIn(hint), `the hint for\n${mistake}`).not.toEqual([]);

    for (const text of [follow(...namedIn(hint))].flat()) {
      const left = read(text, previous).diagnostics.filter(
        one => one.severity === 'error' || one.code === code,
      );
      expect(
        left.map(({ message }) => message),
        `${hint}\n${text}`,
      ).toEqual([]);
    }
  },
);

/** Hints whose backticks hold characters, commands, or keys that the person is not told to write. */
const NAMES_NOTHING_TO_WRITE =
  /^(Choose a name without|Write each machine on a line|Write one line of|A name holds|Write it of letters|Write it without|Write the full path|Write `name|Write `password: …|Allowed: |Begin with |Delete |Below `lib`|`shared_data.location` is not)|under `defaults`\.$/;

const formOf = (hint: string): string => hint.replaceAll(/`[^`]*`/g, '`').replaceAll(/\d+/g, '0');

it('each hint in a snapshot that names a key or a value is followed by a program or by a case here', () => {
  const folder = new URL('__snapshots__/', import.meta.url);
  const hints = readdirSync(folder).flatMap(name =>
    [
      ...readFileSync(new URL(name, folder), 'utf8').matchAll(
        /\d+:\d+ [EW]_\w+ .* \| (.*?)(?: @ \d+:\d+)*(?:"(?:`;)?)?$/gm,
      ),
    ].map(([, hint = '']) => hint.replaceAll('\\`', '`')),
  );
  const followedHere = new Set(
    CASES.map(([code, mistake, , previous]) => formOf(hintOf(code, mistake, previous))),
  );
  const unfollowed = hints.filter(
    hint =>
      hint.includes('`') &&
      !isFollowedByProgram(hint) &&
      !NAMES_NOTHING_TO_WRITE.test(hint) &&
      !followedHere.has(formOf(hint)),
  );

  expect(hints.length).toBeGreaterThan(200);
  expect([...new Set(unfollowed)]).toEqual([]);
});
