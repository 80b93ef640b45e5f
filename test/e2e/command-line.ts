import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { $, type ProcessPromise } from 'zx';
import { program } from '../program.ts';

/** A folder with a cluster.yaml, and what a person needs to reach its machines. A `Project` is one. */
export interface Clone {
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
  /** The program of another version. */
  readonly bundle?: string;
  /** Returns the file with the SSH key. Without it, `env` has the key. */
  keepKey?(): string;
}

/** Runs a command of the program there, without a terminal. Returns its exit code, and all that it has printed. */
export async function runIn(
  clone: Clone,
  ...words: readonly string[]
): Promise<{ code: number | null; screen: string }> {
  const { exitCode, stdall } = await outputIn(clone, words);
  return { code: exitCode, screen: stdall };
}

/** The same for a caller that needs standard output and standard error apart. */
export function outputIn(clone: Clone, words: readonly string[]): ProcessPromise {
  const identity = clone.keepKey === undefined ? [] : ['--identity', clone.keepKey()];
  // A `Project` keeps the host keys here, and not where the commands look for them.
  const known = existsSync(join(clone.folder, 'known_hosts'))
    ? ['--known-hosts', 'known_hosts']
    : [];
  const env = { ...process.env, ...clone.env, NO_COLOR: '1' };
  const run = $({
    cwd: clone.folder,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    nothrow: true,
    quiet: true,
  });
  return run`${process.execPath} ${clone.bundle ?? program()} ${words} ${identity} ${known}`;
}
