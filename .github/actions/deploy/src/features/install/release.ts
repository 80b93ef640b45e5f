/**
 * The files of a release, without its program. `release-files` prints them as JSON, so each release can read the next.
 */
export interface ProgramRelease {
  readonly version: string;
  readonly changelog: string;
  readonly action: Readonly<Record<string, string>>;
  readonly workflows: Readonly<Record<string, string>>;
}

/** Path in the repository → text. */
export type TextsByPath = ReadonlyMap<string, string>;
