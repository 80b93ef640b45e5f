/**
 * The files that a release installs, apart from the bundled program itself. The command `release-files` prints them as
 * JSON, which is how an installed release learns about the files of a newer one.
 */
export interface ProgramRelease {
  readonly version: string;
  readonly changelog: string;
  readonly action: Readonly<Record<string, string>>;
  readonly workflows: Readonly<Record<string, string>>;
}

/** The texts of files, by their paths in the repository. */
export type TextsByPath = ReadonlyMap<string, string>;
