import { compareReleases, isRelease } from '#compiler/releases/release-table.ts';

/** Whether `version` is newer than `reference`; false unless both have three numbers. */
export const isNewerProgramVersion = (version: string, reference: string): boolean =>
  isRelease(version) && isRelease(reference) && compareReleases(version, reference) > 0;
