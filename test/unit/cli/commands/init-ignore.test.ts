import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { installCommand, runInstalled } from '../installed.ts';

it("after `init`, git ignores a `.env`, but neither the machines' nor less than before", () => {
  const home = mkdtempSync(join(tmpdir(), 'starrocks-ha-ignore-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const env = installCommand(home);
  const cwd = join(home, 'shop');
  mkdirSync(cwd);
  writeFileSync(join(cwd, '.gitignore'), 'notes.txt');
  for (const name of ['.env', 'notes.txt']) writeFileSync(join(cwd, name), '');

  const init = () => runInstalled(cwd, env, 'init', '--name', 'shop', '--hosts', '127.0.0.241');
  expect(init().stdout).toContain('keeps .env out of git');
  expect(runInstalled(cwd, env, 'compile').code).toBe(0);
  init();

  execFileSync('git', ['init', '-q'], { cwd, env, stdio: 'pipe' });
  const added = execFileSync('git', ['add', '-An'], { cwd, env, encoding: 'utf8' });
  expect(added.match(/[^']*(\/\.env|(?<=')\.env|notes\.txt)(?=')/g)).toEqual([
    'generated/hosts/127.0.0.241/.env',
  ]);
  expect(readFileSync(join(cwd, '.gitignore'), 'utf8').match(/^\.env$/gm)).toHaveLength(1);
});
