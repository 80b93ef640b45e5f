import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'starrocks-ha-names-'));
  mkdirSync(join(root, 'etc'));
});
afterEach(() => rmSync(root, { recursive: true }));

const run = (...words: string[]) =>
  spawnSync('bash', ['compiler/scripts/with-names.sh', ...words], {
    env: { ...process.env, STARROCKS_ROOT: root },
    encoding: 'utf8',
  });
const hosts = () => readFileSync(join(root, 'etc/hosts'), 'utf8');

describe('the `extra_hosts` entries of a container', () => {
  it("come before the machine's entries in /etc/hosts, and are not duplicated by a restart", () => {
    writeFileSync(join(root, 'etc/hosts'), '127.0.0.1 localhost\n10.0.0.8 kafka-1\n');
    for (const _start of [1, 2]) {
      expect(run('10.0.0.9 kafka-1', 'fe80::1 nn', '--', 'echo', 'a  b', '--')).toMatchObject({
        stdout: 'a  b --\n',
        stderr: '',
      });
      expect(hosts()).toBe('10.0.0.9 kafka-1\nfe80::1 nn\n127.0.0.1 localhost\n10.0.0.8 kafka-1\n');
    }
  });

  it('do not keep the node from starting if /etc/hosts cannot be written', () => {
    const { stdout, stderr, status } = run('10.0.0.9 kafka-1', '--', 'echo', 'started');
    expect([stdout, status]).toEqual(['started\n', 0]);
    expect(stderr).toContain('the names of `extra_hosts` are unknown here');
  });
});
