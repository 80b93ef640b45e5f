import { describe, expect, it } from 'vitest';
import { readCluster } from '#compiler/read.ts';
import { three, withHost, withHosts, withLine } from './diagnose.ts';
import { read } from './reading.ts';
import { wayOut } from './to-the-end.ts';

const numbered = (before: string, behind: string): string =>
  three
    .replace(/\n$/, '')
    .split('\n')
    .map((line, index) => `${before}${index + 1}${behind}${line}`)
    .join('\n');

const slips: Readonly<Record<string, string>> = {
  'an address as a key': withHosts(
    '192.168.1.10',
    '192.168.1.11',
    '192.168.1.12: { fe: follower, be: { count: 1 } }',
  ),
  'an address as a key, over several lines': withHosts(
    '192.168.1.10',
    '192.168.1.11',
    '192.168.1.12:\n      be: { count: 1 }',
  ),
  'an address as a key beside others': withHosts(
    '192.168.1.10',
    '192.168.1.11',
    '192.168.1.12:\n    fe: follower',
  ),
  'an address with the role behind it': withHosts(
    '192.168.1.10',
    '192.168.1.11',
    '192.168.1.12: follower',
  ),
  'machines as keys': `${withHosts().trimEnd()}\n  192.168.1.10:\n  192.168.1.11: { fe: observer }\n  192.168.1.12:\n`,
  'a folder as a key': withLine('defaults: { be: { storage: [{ /disk1: { medium: SSD } }] } }'),
  'a folder with the kind of disk behind it': withLine(
    'defaults: { be: { storage: [{ /disk1: ssd }] } }',
  ),
  'no spaces between braces': withHosts(
    '192.168.1.10',
    '192.168.1.11',
    '{address:192.168.1.12,fe:observer}',
  ),
  'no space in a conf line': withLine('defaults: { fe_conf: {qe_max_connection:2048} }'),
  'a key below an address': withHosts(
    '192.168.1.10',
    '192.168.1.11\n    fe: observer',
    '192.168.1.12',
  ),
  'a key below a folder': withLine(
    'defaults:\n  be:\n    storage:\n      - /disk1\n        medium: SSD\n      - /disk2',
  ),
  'an entry without a value': `${three}  -\n`,
  'two of them': withHosts('192.168.1.10', '', '192.168.1.11', '192.168.1.12', ''),
  'line numbers of an editor': numbered('', ' '),
  'line numbers of cat -n': numbered('     ', '\t'),
  'line numbers of grep -n': numbered('', ':'),
  'the prompt of root': `root@fe1:/srv# cat cluster.yaml\n${three}root@fe1:/srv#`,
  'the prompt of Red Hat': `[ops@fe1 ~]$ less clusters/eu/cluster.yaml\n${three}`,
  'the prompt of PowerShell': `PS C:\\ops> type cluster.yaml\n${three}`,
  'the name of the file': `clusters/eu/cluster.yaml\n${three}`,
  'the name of the file by head': `==> cluster.yaml <==\n${three}`,
  'the language above a block of code': `yaml\nCopy code\n${three}`,
  'a login as in Ansible': withHost('ansible_user: deploy, ansible_port: 2222'),
  'a login as in StarGo': withHost('ssh_port: 2222, meta_dir: /ssd/meta'),
  'the memory of a BE': withHost('resources: { be_memory: 16G }'),
  'the memory of all BEs': withLine('defaults: { resources: { mem_limit: 70% } }'),
  'the heap by another name': withLine('defaults: { resources: { fe_memory: 4G } }'),
  'a range': withHosts('192.168.1.10–12'),
  'a list of last numbers': withHosts('192.168.1.10,11,12'),
  'a StarGo topology': `fe_servers:\n  - host: 10.0.0.1\nbe_servers:\n  - host: 10.0.0.1\n`,
  'an Ansible inventory': 'fe:\n  hosts:\n    10.0.0.1:\nbe:\n  hosts:\n    10.0.0.1:\n',
  'the role of a machine': withHost('').replace('fe: none,', 'role: backend'),
  'an SSH server by another name': withHost('ssh: { hostname: db-3.internal }'),
};

describe('following the hints leads to a cluster.yaml that compiles', () => {
  it.each(Object.entries(slips))('from this mistake: %s', (_what, text) => {
    const way = wayOut(text);
    expect(way.at(-1), way.join('\n')).toBe('compiled');
    expect(way.length, way.join('\n')).toBeGreaterThan(1);
  });
});

describe('a host entry that cannot be parsed', () => {
  const counts = /replica|followers|memory/i;
  it.each([
    ['a range', withHosts('192.168.1.10~12')],
    ['a number for an address', withHosts('192.168.1.10', '192.168.1', '192.168.1.12')],
    [
      'an unknown word for `be`',
      withHosts('192.168.1.10', '192.168.1.11', '{ address: 192.168.1.12, be: nine }'),
    ],
    ['an unknown key', withHosts('192.168.1.10', '{ address: 192.168.1.11, zzz: 1 }')],
  ])('(%s) causes no follow-up error about replicas, followers or memory', (_what, text) => {
    const { cluster, diagnostics } = read(text);
    expect(cluster).toBeNull();
    expect(diagnostics.filter(({ message, hint }) => counts.test(message + hint))).toEqual([]);
  });

  it('is needed to suppress E_REPLICATION: a file with only two hosts, both valid, still gets that error', () => {
    const { diagnostics } = read(withHosts('192.168.1.10', '192.168.1.11'));
    expect(diagnostics.map(({ code }) => code)).toContain('E_REPLICATION');
  });
});

describe("another tool's file saved as cluster.yaml", () => {
  it.each([
    [
      'a StarGo topology',
      'global: { user: sr }\nfe_servers:\n  - host: 10.0.0.1\nbe_servers:\n  - host: 10.0.0.1\n',
    ],
    [
      'a Kubernetes manifest',
      'apiVersion: starrocks.com/v1\nkind: StarRocksCluster\nspec: { starRocksFeSpec: {} }\n',
    ],
    ['a Docker Compose file', 'services:\n  fe:\n    image: starrocks/fe-ubuntu:4.1.8\n'],
    [
      'an Ansible inventory',
      'all:\n  children:\n    fe:\n      hosts:\n        10.0.0.1:\n          ansible_user: sr\n',
    ],
    ['an Ansible inventory', 'starrocks:\n  hosts:\n    10.0.0.1:\n'],
  ])('(%s) causes one error that suggests `npm run import`', (name, text) => {
    const { diagnostics } = readCluster({
      file: 'clusters/eu/cluster.yaml',
      text,
      previous: undefined,
    });
    expect(diagnostics.map(({ message }) => message)).toEqual([
      `This is ${name}, not a cluster.yaml.`,
    ]);
    expect(diagnostics[0]?.hint).toMatch(/`npm run import -- .*--out clusters\/eu\/cluster\.yaml/);
  });

  it('is not suspected in a real cluster.yaml with a stray `services` key', () => {
    const text = `${withHosts('192.168.1.10')}services: 1\n`;
    const { diagnostics } = read(text);
    expect(diagnostics.map(({ code }) => code)).toContain('E_UNKNOWN_KEY');
  });
});
