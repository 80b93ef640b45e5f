import { RELEASE_SERIES, type ReleaseSeries } from './release-table.ts';

/**
 * Strips the build from a version that StarRocks reports: `3.3.18-0fee310` becomes `3.3.18`. A suffix such as `-rc01`
 * stays.
 */
export const releaseWithoutBuild = (version: string): string => version.replace(/-(?!rc\d+$)[^-]*$/, '');

/** Returns the release in an image's tag, or null for a digest alone or a custom tag. */
export const releaseOfImage = (image: string): string | null =>
  /:(\d+\.\d+\.\d+(?:-rc\d+)?)(?:[-@]|$)/.exec(image)?.[1] ?? null;

/** Tells whether a text begins with the three numbers by which releases are compared. */
export const isRelease = (text: string): boolean => /^\d+\.\d+\.\d+/.test(text);

type Numbers = readonly [major: number, minor: number, patch: number, candidate: number];

function numbers(release: string): Numbers {
  const [, major, minor, patch, candidate] = /^(\d+)\.(\d+)\.(\d+)(?:-rc(\d+))?/.exec(release) ?? [];
  // A release candidate is older than its release.
  return [Number(major), Number(minor), Number(patch), Number(candidate ?? Number.POSITIVE_INFINITY)];
}

/** Returns a number below 0 if `a` is older than `b`, above 0 if it is newer, and 0 if both are the same. */
export function compareReleases(a: string, b: string): number {
  if (a === b) return 0;
  const other = numbers(b);
  for (const [at, number] of numbers(a).entries()) {
    if (number !== other[at]) return number < (other[at] ?? 0) ? -1 : 1;
  }
  return 0;
}

export const isAtLeast = (release: string, lowest: string): boolean => compareReleases(release, lowest) >= 0;

/** Returns `4.1` for `4.1.8`. */
export const seriesOf = (release: string): string => release.split('.').slice(0, 2).join('.');

/** Returns the entry of `RELEASE_SERIES` for a release's minor version, such as 4.1; undefined if there is none. */
export const findReleaseSeries = (release: string): ReleaseSeries | undefined =>
  RELEASE_SERIES.find(({ name }) => name === seriesOf(release));
