import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export type Kind = 'fe' | 'be';

/** The part of `docker image inspect` that says how a container of the image starts. */
export interface ImageConfig {
  readonly Env?: readonly string[] | null;
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
  readonly WorkingDir?: string;
  readonly User?: string;
  readonly StopSignal?: string;
}

/** What `npm run test:real` tells the stories. */
export interface RealRun {
  /** Holds the unpacked images: see `unpackedAt`. */
  readonly folder: string;
  /** Stories begin with the first one, and change to the second. Only `there-and-back` goes through further ones. */
  readonly releases: readonly string[];
  /** The answers to the contract replace the recorded ones. */
  readonly record: boolean;
}

export const REAL_RUN_VARIABLE = 'LAB_REAL_RUN';

const run: RealRun | null = JSON.parse(process.env[REAL_RUN_VARIABLE] ?? 'null');

export const isReal = run !== null;
export const isRecording = run?.record === true;

/** Returns the folder with the root file system of an image. Its `ImageConfig` lies beside it, with the ending `.json`. */
export const unpackedAt = (folder: string, release: string, kind: Kind): string =>
  join(folder, release, kind);

/** Returns a real image. Throws if this run does not have it. */
export function realImage(
  kind: Kind,
  release: string,
): { readonly root: string; readonly config: ImageConfig } {
  const root = run === null ? null : unpackedAt(run.folder, release, kind);
  if (root === null || !existsSync(root))
    throw new Error(`This run has no real image of ${release}.`);
  return { root, config: JSON.parse(readFileSync(`${root}.json`, 'utf8')) };
}

/** Returns the releases of the real images, or else those that the stand-in shall play. */
export const releasesOfRun = (...played: readonly string[]): readonly string[] =>
  run?.releases ?? played;

/** Extends time limits for real images: a real FE takes 10 to 45 s to start, and several of them share this machine. */
export const patience = (ms: number): number => (isReal ? 5 * ms : ms);
