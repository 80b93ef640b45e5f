import { describe, it } from 'vitest';
import { diagnose, three, withHost, withHosts, withLine, withVersion } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

/** The fault, the file, and each of its diagnostics as `line:column CODE @ other place`. */
const cases: readonly [string, string, ...string[]][] = [
  [
    'a slip in a key',
    withLine('defualts: { fe: none }'),
    '3:14 E_MASTER_HOST @ 5:5',
    '8:1 E_UNKNOWN_KEY',
  ],
  [
    'a slip in a nested key',
    withLine('defaults: { ports: { edit_log_prot: 9010 } }'),
    '8:22 E_UNKNOWN_KEY',
  ],
  ['a key that is like none', withLine('zzz: 1'), '8:1 E_UNKNOWN_KEY'],
  ['a key with the name of a built-in property', withLine('constructor: 1'), '8:1 E_UNKNOWN_KEY'],
  ['a key __proto__', withLine('__proto__: { a: 1 }'), '8:1 E_UNKNOWN_KEY'],
  [
    'a key of the top level in defaults',
    withLine('defaults: { kafka_host: 10.0.0.1 }'),
    '8:13 E_UNKNOWN_KEY',
  ],
  ['a key of ssh beside it', withHost('ssh_host: db1'), '8:40 E_UNKNOWN_KEY'],
  ['compute nodes of a host', withHost('compute_nodes: 1'), '8:40 E_UNKNOWN_KEY'],
  ['compute nodes by their short name', withHost('cns: 2'), '8:40 E_UNKNOWN_KEY'],
  ['a compute node at the top level', withLine('cn: true'), '8:1 E_UNKNOWN_KEY'],
  ['a merge key', withLine('defaults:\n  <<: { fe: none }'), '9:3 E_UNKNOWN_KEY'],
  [
    'three missing keys',
    'cluster: analytics\n',
    '1:1 E_MISSING_KEY',
    '1:1 E_MISSING_KEY',
    '1:1 E_MISSING_KEY',
  ],
  [
    'a host without an address',
    withHosts('192.168.1.10', '192.168.1.11', '192.168.1.12', '{ fe: none }'),
    '8:5 E_MISSING_KEY',
  ],
  ['a list as the file', '- a\n', '1:1 E_TYPE'],
  ['a word as the file', 'hello\n', '1:1 E_TYPE'],
  ['hosts as a mapping', three.replace(/hosts:[\s\S]*/, 'hosts: { a: 1 }\n'), '4:8 E_TYPE'],
  ['no host', three.replace(/hosts:[\s\S]*/, 'hosts: []\n'), '4:8 E_VALUE'],
  ['hosts without a value', three.replace(/hosts:[\s\S]*/, 'hosts:\n'), '4:1 E_TYPE'],
  ['a fraction', withLine('default_replication_num: 2.5'), '8:26 E_TYPE'],
  ['a number as a name', three.replace('analytics', '12'), '1:10 E_TYPE'],
  ['a version of two numbers', withVersion('3.3'), '2:23 E_VERSION'],
  ['a slip in a role', withHost('x: 1').replace('none, x: 1', 'obsever'), '8:34 E_VALUE'],
  ['no BE as a count', withHost('be: { count: 0 }'), '8:53 E_RANGE'],
  [
    'too many BEs',
    withHost('be: { count: 17 }'),
    '8:53 E_RANGE',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
    '8:53 N_PORT_MOVED',
  ],
  ['be as a word', withHost('be: one'), '8:44 E_FORMAT'],
  ['an address that is a number', withHosts('192.168.1.10', '10.1'), '6:5 E_TYPE'],
  ['a port above 65535', withHost('ports: { be_port: 70000 }'), '8:58 E_RANGE'],
  ['port 0', withHost('ports: { be_port: 0 }'), '8:58 E_RANGE'],
  ['an FE port of one host', withHost('ports: { http_port: 8031 }'), '8:49 E_PORT_PLACE'],
  ['a memory limit as a number', withHost('be: { mem_limit: 80 }'), '8:57 E_TYPE'],
  ['a memory limit of 0 %', withHost('be: { mem_limit: 0% }'), '8:57 E_FORMAT'],
  ['a memory limit above 100 %', withHost('be: { mem_limit: 120% }'), '8:57 E_FORMAT'],
  ['a colon in a folder', withHost('be: { storage: [{ path: "/d:a" }] }'), '8:64 E_FORMAT'],
  ['a location without a colon', withHost('labels: { location: rack1 }'), '8:60 E_FORMAT'],
  ['a host key that is none', withHost('ssh: { host_key: abc }'), '8:57 E_FORMAT'],
  ['a user that ssh would take for an option', withHost('ssh: { user: a -b }'), '8:53 E_FORMAT'],
  ['a bastion without a host', withHost('ssh: { bastion: { user: jump } }'), '8:56 E_MISSING_KEY'],
  [
    'a timeout of 0 and a slip beside it',
    withLine('timeouts: { ssh: 0, qurey: 1 }'),
    '8:18 E_RANGE',
    '8:21 E_UNKNOWN_KEY',
  ],
  ['a list as a conf value', withLine('defaults: { be_conf: { a: [1] } }'), '8:27 E_TYPE'],
  ['a conf key without a value', withLine('defaults: { be_conf: { a: } }'), '8:24 E_TYPE'],
];

describe('a file that the schema refuses', () => {
  it.each(cases)('gets the expected diagnostics for %s', (_name, text, ...expected) => {
    expectDiagnostics(diagnose(text), expected);
  });
});
