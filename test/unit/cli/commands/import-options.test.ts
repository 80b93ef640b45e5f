import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { program } from '../../../program.ts';
import { clusterOf } from '../../compiler/front/reading.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-import-'));
  mkdirSync(join(folder, 'h1'));
  writeFileSync(
    join(folder, 'h1/app.env'),
    'CLUSTER=old\nMASTER_HOST=127.0.0.31\nLOCAL_HOST=127.0.0.31\n',
  );
  const machine = '127.0.0.31 ansible_user=ann ansible_port=2200';
  writeFileSync(join(folder, 'hosts.ini'), `[fe]\n${machine}\n[be]\n${machine}\n`);
});

afterEach(() => rmSync(folder, { recursive: true }));

const runImport = (...words: readonly string[]) =>
  spawnSync(process.execPath, [...program(), 'import', ...words], {
    cwd: folder,
    encoding: 'utf8',
  });

const ignoredOptions = (stderr: string): string[] =>
  stderr.match(/(?<=warning: )--[\w-]+(?= has no effect)/g) ?? [];

describe('`import FILE`', () => {
  it('writes the name and the SSH login of its options, and warns of none of them', () => {
    const { stderr } = runImport(
      'h1',
      '--cluster',
      'analytics',
      '--ssh-user',
      'ubuntu',
      '--ssh-port',
      '2222',
    );
    const text = readFileSync(join(folder, 'clusters/analytics/cluster.yaml'), 'utf8');
    expect(text).toMatch(/^cluster: analytics$/m);
    expect(clusterOf(text).hosts[0]?.ssh).toMatchObject({ user: 'ubuntu', sudo: true, port: 2222 });
    expect(ignoredOptions(stderr)).toEqual([]);
  });

  it.each([
    [['--ssh-port', '22'], { user: 'ann', sudo: true, port: 22 }],
    [['--ssh-user', 'root'], { user: 'root', sudo: false, port: 2200 }],
  ])("replaces only that part of an inventory's login which an option names: %j", (words, ssh) => {
    const { stdout } = runImport(
      'hosts.ini',
      '--out',
      '-',
      '--cluster-name',
      'analytics',
      ...words,
    );
    expect(stdout).toMatch(/^cluster: analytics$/m);
    expect(clusterOf(stdout).hosts[0]?.ssh).toMatchObject(ssh);
  });

  it('names each option that only a login needs', () => {
    const { status, stderr } = runImport(
      'h1',
      '--user',
      'ops',
      '--no-ssh',
      '--known-hosts',
      'k',
      '--identity',
      'i',
    );
    expect([status, ignoredOptions(stderr)]).toEqual([
      0,
      ['--user', '--no-ssh', '--known-hosts', '--identity'],
    ]);
  });
});

it('`import --from` names the options that it does not use', () => {
  // The existing file ends the command before it connects.
  writeFileSync(join(folder, 'cluster.yaml'), '');
  const { stderr } = runImport(
    '--from',
    '127.0.0.31',
    '--version',
    '4.1.8',
    '--no-ssh',
    '--identity',
    'i',
    '--user',
    'a',
  );
  expect(stderr).toContain('cluster.yaml exists');
  expect(ignoredOptions(stderr)).toEqual(['--version', '--identity']);
});
