/** Says whether a changed program is one that the project has published. The program is only read, and never started. */
import { createHash } from 'node:crypto';
import { DeployError } from '../../base/error.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import {
  digestInChecksums,
  fetchChecksums,
  parseReleaseLocation,
} from '../../remote/github/release-assets.ts';
import type { ProgramOrigin } from '../../report/privileged-changes.ts';

/** The name of the program in the SHA256SUMS of a release. */
const PROGRAM_ASSET = 'starrocks-ha.cjs';

/** Returns the version that a bundle claims to be; null if it names none. */
export function versionClaimedBy(program: Buffer): string | null {
  for (let at = program.indexOf('VERSION'); at !== -1; at = program.indexOf('VERSION', at + 1)) {
    const around = program.toString('latin1', Math.max(0, at - 1), at + 32);
    const version = /^\W?VERSION ?= ?"(\d+\.\d+\.\d+)"/.exec(around)?.[1];
    if (version !== undefined) return version;
  }
  return null;
}

/**
 * Compares a program with the checksum of the version that it claims to be. A false claim can only make it differ.
 * @param source where updates come from. It must be that of the base commit: a pull request can name its own releases.
 */
export async function findProgramOrigin(
  program: Buffer,
  source: string,
  env: ProcessEnvironment,
): Promise<ProgramOrigin> {
  const version = versionClaimedBy(program);
  const location = parseReleaseLocation(source, env);
  if (location === null)
    return {
      kind: 'unknown',
      reason: 'The base commit does not take its updates from releases on GitHub.',
    };
  if (version === null) return { kind: 'unknown', reason: 'The file names no version.' };

  const publisher = `${location.host}/${location.repository}`;
  try {
    const published = digestInChecksums(
      await fetchChecksums({ ...location, tag: `v${version}` }, env),
      PROGRAM_ASSET,
    );
    if (published === null)
      return { kind: 'unknown', reason: `${publisher} has no checksum of the program ${version}.` };

    const digest = createHash('sha256').update(program).digest('hex');
    return { kind: digest === published ? 'published' : 'modified', version, publisher };
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    return { kind: 'unknown', reason: error.problem.message };
  }
}
