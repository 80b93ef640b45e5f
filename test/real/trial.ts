/** `npm run test:real -- trial`: one short story, with a result that anybody can paste into an issue. */
import { spawnSync } from 'node:child_process';
import { availableParallelism, machine, release, totalmem } from 'node:os';
import { VERSION } from '#deploy/base/version.ts';
import type { TestedFile } from '../reporter.ts';
import type { ImageOrigin } from './unpack.ts';

export const TRIAL_STORY = 'short-life';

/** `4.1.7` for `4.1.8`. */
export const previousPatchOf = (version: string): string =>
  version.replace(/\d+$/, patch => `${Number(patch) - 1}`);

const outputOf = (program: string, ...words: readonly string[]): string =>
  spawnSync(program, words, { encoding: 'utf8' }).stdout?.trim() || 'unknown';

/** Names no user, host or folder. */
export function versionLines(): string[] {
  const system = outputOf('sh', '-c', '. /etc/os-release && echo "$PRETTY_NAME"');
  return [
    `starrocks-ha ${VERSION} (${outputOf('git', 'rev-parse', '--short', 'HEAD')}), Node ${process.versions.node}`,
    `${system}, Linux ${release()}`,
    `${machine()}, ${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GiB`,
    `${outputOf('dockerd', '--version')}, Compose ${outputOf('docker', 'compose', 'version', '--short')}`,
  ];
}

export function resultLines(
  images: readonly ImageOrigin[],
  { tests, complaints, seconds }: TestedFile,
): string[] {
  // A step continues from the one before, so none runs after a failure.
  const firstFailure = tests.findIndex(({ state }) => state !== 'passed');
  const steps = tests.map(({ title, state, seconds: own }, index) =>
    state === 'passed' || (state === 'failed' && index === firstFailure)
      ? `${state} ${`${Math.round(own)}`.padStart(4)} s  ${title}`
      : `not run        ${title}`,
  );
  return [
    ...images.flatMap(({ name, digest }) => [
      name,
      `  ${digest ?? 'from --images, not from the registry'}`,
    ]),
    ...steps,
    `After ${Math.ceil(seconds / 60)} min: ${complaints[0] ?? 'all steps passed.'}`,
  ];
}

/** An estimate for one unpacked image: nobody has measured the official ones yet. */
const IMAGE_BYTES = 5e9;
/** An FE starts only with 5.4 GB free, and the nodes write logs and rows. */
const WORKING_BYTES = 8e9;

/** Says why a disk is too small for so many further images; null if it is not. Loads need 5 % of it, or 100 GiB. */
export function whyDiskIsTooSmall(
  { bavail, blocks, bsize }: { bavail: number; blocks: number; bsize: number },
  images: number,
): string | null {
  const needed =
    images * IMAGE_BYTES + WORKING_BYTES + Math.min(0.05 * blocks * bsize, 100 * 2 ** 30);
  const free = bavail * bsize;
  return free < needed
    ? `has ${Math.floor(free / 1e9)} GB free, and needs about ${Math.ceil(needed / 1e9)} GB`
    : null;
}
