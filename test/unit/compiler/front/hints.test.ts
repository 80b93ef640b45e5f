import { expect, it } from 'vitest';
import { diagnose, three, withBackup, withHost, withHosts, withLine } from './diagnose.ts';
import { refusedNext } from './follow-hint.ts';
import { read } from './reading.ts';

// `diagnose` follows the hints of every file in these tests. This shows that it would notice one that leads nowhere.
it('the test helper that follows hints notices a hint that leads to another error', () => {
  const text = withLine('defaults: { be_conf: { small_file_dir: /opt/starrocks/be/small } }');
  const { diagnostics } = read(text);
  const [one] = diagnostics;
  if (one === undefined) throw new Error('nothing is said');
  const hint = 'Bring it from the machine: `be_files: { /opt/starrocks/be/small: /small }`.';
  expect(refusedNext(text, { ...one, hint }, diagnostics)).toEqual([
    expect.stringMatching(/leads to: .*`\/opt\/starrocks\/be\/small` would cover/),
  ]);
});

it.each([
  ['role: be', 'Write `fe: none`.'],
  ['role: leader', 'Write `fe: follower`.'],
])('a host entry with `%s` gets the hint: %s', (keys, hint) => {
  expect(diagnose(withHost(keys).replace('fe: none, ', '')).join('\n')).toContain(` | ${hint}`);
});

it('a location label with a space after its colon gets a hint without the space', () => {
  const text = withHost('').replace(
    '{ address: 192.168.1.13, fe: none,  }',
    'address: 192.168.1.13\n    labels:\n      location: rack: r1',
  );
  expect(diagnose(text)).toEqual([expect.stringContaining('| Write `location: rack:r1`.')]);
});

const byName = (last: string): string =>
  withHosts('db-1.internal', 'db-2.internal', last).replace('192.168.1.10', 'db-1.internal');

it.each([
  ['days for `keep`', withBackup('keep: 30 days'), '`keep` counts backups, not days.'],
  ['a unit in Chinese', withLine('timeouts: { lock: 10分钟 }'), '| Write `10m`.'],
  ['a unit in Chinese where no time belongs', withBackup('keep: 30天'), '| Write this in ASCII.'],
  [
    'a port among the proxies',
    withLine('clients: { hosts: [192.168.1.10:3307] }'),
    'the port is `clients.port`',
  ],
  ['a final dot', byName('db-3.internal.'), 'ends with a dot. | Write `db-3.internal`.'],
  [
    'a user before a name',
    byName('ops@db-3.internal'),
    '| Write db-3.internal, and ops as `ssh.user`.',
  ],
  [
    'a user before an address',
    `${three}  - ops@192.168.1.13\n`,
    '| Write 192.168.1.13, and ops as `ssh.user`.',
  ],
  [
    'a variable without its colon',
    withLine('variables:\n  query_timeout 600'),
    '| Write `{ query_timeout: 600 }`.',
  ],
  [
    'a semicolon behind quotes',
    withLine('variables:\n  spill_mode: "auto";'),
    'A semicolon follows the closing quote.',
  ],
  [
    'a variable with its scope',
    withLine('variables: { global.query_timeout: 5 }'),
    'Did you mean `query_timeout`?',
  ],
  [
    'a role as a mapping',
    withLine('defaults: { fe: { role: observer } }'),
    '| Write `fe: observer`.',
  ],
  [
    'a line of a diff',
    `${three}+  - 192.168.1.13\n`,
    '8:1 E_FILE_PASTED This line begins with the `+`',
  ],
  [
    'a statement for a conf line',
    withLine('defaults:\n  fe_conf: |\n    ADMIN SET FRONTEND CONFIG ("qe_slow_log_ms" = "3000");'),
    '| Write `{ qe_slow_log_ms: 3000 }`.',
  ],
  [
    'a line of /etc/hosts',
    withLine('defaults:\n  extra_hosts: |\n    10.0.0.5 namenode1 nn1'),
    '| Write `{ namenode1: 10.0.0.5, nn1: 10.0.0.5 }`.',
  ],
  [
    'the folder of UDFs',
    withLine('defaults: { be_files: { /opt/starrocks/be/lib/udf: /udf } }'),
    '`user_function_dir`',
  ],
  [
    'a placeholder',
    withBackup('').replace('//backups', '//<bucket_name>'),
    '`<bucket_name>` is a placeholder.',
  ],
  [
    'the console of a storage server',
    withBackup('').replace(
      'region: eu-central-1',
      'endpoint: "http://minio.internal:9001/browser"',
    ),
    'is a page of the console',
  ],
])("the compiler's diagnostic for %s in cluster.yaml names the cause", (_what, text, said) => {
  expect(diagnose(text)).toEqual([expect.stringContaining(said)]);
});

it('a UDF folder that is set with user_function_dir and mounted with be_files compiles', () => {
  expect(
    diagnose(
      withLine('defaults: { be_conf: { user_function_dir: /udf }, be_files: { /udf: /udf } }'),
    ),
  ).toEqual([]);
});

it('a conf value with an exponent, such as 1E11, is accepted and written as a whole number', () => {
  const key = 'storage_flood_stage_left_capacity_bytes';
  const { cluster } = read(withLine(`defaults: { be_conf: { ${key}: 1E11 } }`));
  expect(cluster?.hosts[0]?.be[0]?.conf).toEqual({ [key]: '100000000000' });
});

const LONG_PATH = `/srv/${'a-folder-with-a-long-name/'.repeat(5)}storage`;

it.each([
  ['a long path', `[{ path: ${LONG_PATH} }]`],
  ['five folders', `[${[1, 2, 3, 4, 5].map(disk => `{ path: /disk${disk}/be }`).join(', ')}]`],
])('the hint for a misplaced key repeats its whole value: %s', (_name, value) => {
  expect(diagnose(withHost(`storage: ${value}`))).toEqual([
    expect.stringContaining(`Write \`be: { storage: ${value} }\``),
  ]);
});

it('the hint for a misplaced key keeps the quotes that its value needs', () => {
  expect(diagnose(withHost('cpuset: "0-3,8-11"'))).toEqual([
    expect.stringContaining('`be: { cpuset: "0-3,8-11" }`'),
  ]);
});

it.each([
  [
    'a secret in the text of a file',
    '{ a.xml: "<name>password</name><value>hunter2</value>" }',
    '{ a.xml: … }',
  ],
  ['a value that is too long to paste', `{ a.xml: /${'a'.repeat(2000)} }`, '…'],
])('the hint for a misplaced key shows no part of %s', (_name, value, shown) => {
  expect(diagnose(withHost(`be_file: ${value}`))[0]).toContain(`| Write \`be_files: ${shown}\`.`);
});

it.each([
  ['be_conf: { thrift_port: 9060 }', '`be_port` under `ports`'],
  ['cn: true, be_conf: { thrift_port: 9060 }', '`be_port` under `ports`'],
  ['cn: { be_conf: { thrift_port: 9160 } }', '`be_port` under `cn.ports`'],
  ['be: none, cn: true, be_conf: { brpc_port: 8160 }', 'under `cn.ports`'],
  ['be: none, cn: true, be_conf: { mem_limit: 20G }', 'as `cn.mem_limit`'],
])('the hint for `%s` names a key of the nodes that read this line', (keys, hint) => {
  expect(diagnose(withHost(keys)).filter(said => said.includes('E_CONF_KEY'))).toEqual([
    expect.stringContaining(hint),
  ]);
});

it('a line for pasting stays whole in a long hint, and is left out of a huge one', () => {
  const options = (count: number): string =>
    Array.from({ length: count }, (_, at) => `-Dsetting.number${at}=on`).join(' ');
  const hintFor = (count: number) =>
    diagnose(withLine(`defaults: { fe_conf: { JAVA_OPTS: ${options(count)} } }`))[0];

  expect(hintFor(40)).toContain(`Write \`fe_java_options: ${options(40)}\``);
  expect(hintFor(400)).toContain('| Write `…` beside');
});
