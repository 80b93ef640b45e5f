import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { independentTests } from '../story-runner.ts';

const UID = 4711;
let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'starrocks-ha-user-'));
  chmodSync(root, 0o755);
  for (const folder of [
    'be/storage/data/7',
    'be/storage/meta',
    'be/conf',
    'be/lib',
    'run/state/be',
    'run/state-copy',
  ])
    mkdirSync(join(root, folder), { recursive: true });
  for (const file of [
    'be/storage/meta/CURRENT',
    'be/storage/data/7/tablet',
    'be/lib/starrocks_be',
    'run/state/be/secrets',
  ])
    writeFileSync(join(root, file), '');
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const run = (command: string) =>
  spawnSync('bash', ['compiler/scripts/as-user.sh', `${UID}:${UID}`, 'be', 'sh', '-c', command], {
    encoding: 'utf8',
    env: { ...process.env, STARROCKS_ROOT: root },
  });
const owner = (path: string) => statSync(join(root, path)).uid;

// Only root can give files to another user.
describeInLab('a node that does not run as root', () => {
  independentTests();

  it('takes ownership of its folders and of data written as root, but not of programs or secrets', () => {
    const { status, stdout, stderr } = run('id -u; echo more >"$STARROCKS_ROOT/be/pid"');
    expect([status, stderr]).toEqual([0, '']);
    expect(stdout).toMatch(
      new RegExp(`be/storage now belongs to ${UID}:${UID}\\n(.*\\n)*${UID}\\n$`),
    );
    expect(
      ['be/storage', 'be/storage/data/7/tablet', 'be/conf', 'be/lib', 'run/state/be'].map(owner),
    ).toEqual(Array(5).fill(UID));
    expect(['be/lib/starrocks_be', 'run/state/be/secrets'].map(owner)).toEqual([0, 0]);
  });

  it('changes the ownership of its files again only if root has written there since', () => {
    run('true');
    expect(run('true').stdout).toBe('');
    // Deep files alone are not looked at: a node that starts as root also writes at the top.
    writeFileSync(join(root, 'be/storage/meta/CURRENT.new'), '');
    writeFileSync(join(root, 'be/storage/data/7/later'), '');
    expect(run('true').stdout).toContain('be/storage now belongs');
    expect(owner('be/storage/data/7/later')).toBe(UID);
  });
});
