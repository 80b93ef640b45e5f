/** Earlier releases of this project, as git has them. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };

const { releases } = released;

export type OldRelease = keyof typeof releases;

/** The oldest first. */
export const OLD_RELEASES = Object.keys(releases) as OldRelease[];

export const PREVIOUS_VERSION = OLD_RELEASES.at(-1) as OldRelease;

/** Returns false in a shallow clone, and says what to do about it. Tests that need the release are skipped there. */
export function hasRelease(version: OldRelease): boolean {
  const there = spawnSync('git', ['cat-file', '-e', `${releases[version]}^{commit}`]).status === 0;
  if (!there)
    process.stderr.write(
      `Skipped: tests with release ${version}. This clone lacks its commit ${releases[version]}: git fetch --unshallow\n`,
    );
  return there;
}

/** Writes the files of a release into a folder. */
export function unpackRelease(version: OldRelease, folder: string): void {
  mkdirSync(folder, { recursive: true });
  const archive = execFileSync('git', ['archive', releases[version]], { maxBuffer: 2 ** 28 });
  execFileSync('tar', ['-x', '-C', folder], { input: archive });
}
