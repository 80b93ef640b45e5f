import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import type { TestProject } from 'vitest/node';
import { shellQuote } from '#compiler/base/shell-words.ts';

const VARIABLE = 'STARROCKS_HA_TEST_PROGRAM';

/** Returns the words behind `node` that start the program from today's sources. The first call may have to bundle it. */
export function program(): readonly string[] {
  const built = process.env[VARIABLE];
  if (!built) return [resolve('compiler/run.mjs'), resolve('.github/actions/deploy/src/main.ts')];

  if (!existsSync(built)) {
    // Another worker may do the same at this moment.
    const draft = mkdtempSync(join(dirname(built), 'draft-'));
    const build = ['compiler/run.mjs', '.github/actions/deploy/build.ts', draft];
    execFileSync(process.execPath, build, { cwd: join(import.meta.dirname, '..') });
    for (const file of ['licenses.txt', 'index.cjs'])
      renameSync(join(draft, file), join(dirname(built), file));
  }
  return [built];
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

/** Most of their files never start the program. The project without a name is the root of all others. */
const BUNDLE_ON_DEMAND: ReadonlySet<string> = new Set(['', 'unit', 'mutations']);

/** Gives all tests one bundle, which starts several times as fast as the sources. Every project has this setup. */
export default function setup({ name }: TestProject): (() => void) | undefined {
  const isFirst = process.env[VARIABLE] === undefined;
  const folder = isFirst ? mkdtempSync(join(tmpdir(), 'starrocks-ha-program-')) : null;
  if (folder !== null) {
    process.env[VARIABLE] = join(folder, 'index.cjs');
    hideOwnSshConfig(join(folder, 'bin'));
  }

  if (!BUNDLE_ON_DEMAND.has(name)) program();
  return folder === null ? undefined : () => rmSync(folder, { recursive: true });
}
