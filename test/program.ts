import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { bundle } from '../.github/actions/deploy/build.ts';

const VARIABLE = 'STARROCKS_HA_TEST_PROGRAM';

/** Returns the words behind `node` that start the program from today's sources. */
export function program(): readonly string[] {
  const built = process.env[VARIABLE];
  return !built
    ? [resolve('compiler/run.mjs'), resolve('.github/actions/deploy/src/main.ts')]
    : [built];
}

/**
 * `ssh` finds ~/.ssh/config by the account, whatever HOME says. So the tests get an `ssh` that reads no such file, unless
 * a later `-F` names one.
 */
function hideOwnSshConfig(bin: string): void {
  const path = process.env['PATH'] ?? '';
  const ssh = path
    .split(delimiter)
    .map(folder => resolve(folder, 'ssh'))
    .find(existsSync);
  if (ssh === undefined) return;
  mkdirSync(bin);
  writeFileSync(join(bin, 'ssh'), `#!/bin/sh\nexec ${shellQuote(ssh)} -F /dev/null "$@"\n`, {
    mode: 0o755,
  });
  process.env['PATH'] = bin + delimiter + path;
}

/** Bundles the program once for all tests: `compiler/run.mjs` would do it again at each of many starts. */
export default async function setup(): Promise<(() => void) | undefined> {
  // Every project of the tests has this setup.
  if (process.env[VARIABLE] !== undefined) return undefined;
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-program-'));
  process.env[VARIABLE] = join(folder, 'index.cjs');
  hideOwnSshConfig(join(folder, 'bin'));
  await bundle(folder);
  return () => rmSync(folder, { recursive: true });
}
