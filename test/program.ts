import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { bundle } from '../.github/actions/deploy/build.ts';

const VARIABLE = 'STARROCKS_HA_TEST_PROGRAM';

/** Returns the words behind `node` that start the program from today's sources. */
export function program(): readonly string[] {
  const built = process.env[VARIABLE];
  return !built ? [resolve('compiler/run.mjs'), resolve('.github/actions/deploy/src/main.ts')] : [built];
}

/** Bundles the program once for all tests: `compiler/run.mjs` would do it again at each of many starts. */
export default async function setup(): Promise<(() => void) | undefined> {
  // Every project of the tests has this setup.
  if (process.env[VARIABLE] !== undefined) return undefined;
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-program-'));
  process.env[VARIABLE] = join(folder, 'index.cjs');
  await bundle(folder);
  return () => rmSync(folder, { recursive: true });
}
