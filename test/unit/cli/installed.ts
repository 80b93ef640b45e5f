import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { program } from '../../program.ts';

/** Links today's program into `home`/bin, as a global install does. @returns the environment of a shell that finds it */
export function installCommand(home: string): Readonly<Record<string, string>> {
  const bin = join(home, 'bin');
  mkdirSync(bin, { recursive: true });
  symlinkSync(program()[0] ?? '', join(bin, 'starrocks-ha'));
  // The tests themselves may run under npm, and on GitHub.
  return {
    HOME: home,
    PATH: bin + delimiter + process.env['PATH'],
    npm_lifecycle_event: '',
    GITHUB_ACTIONS: '',
  };
}

/** Runs the installed command without a terminal. */
export function runInstalled(
  cwd: string,
  env: Readonly<Record<string, string>>,
  ...words: readonly string[]
) {
  const { status, stdout, stderr } = spawnSync('starrocks-ha', words, {
    cwd,
    env,
    encoding: 'utf8',
  });
  return { code: status, stdout, stderr };
}
