/** The releases that stories play. Their default is `RECOMMENDED_RELEASE`. */
import {
  OLDEST_TESTED_SERIES,
  RECOMMENDED_RELEASE,
  RELEASE_SERIES,
} from '#compiler/releases/release-table.ts';
import { releasesOfRun } from '../lab/real-images.ts';

const oldestIndex = RELEASE_SERIES.findIndex(({ name }) => name === OLDEST_TESTED_SERIES);

/** The last patch of the oldest series that we test, and that of the series to which it can be upgraded. */
export const [OLDEST_RELEASE = '', SECOND_OLDEST_RELEASE = ''] = RELEASE_SERIES.slice(
  oldestIndex,
).map(({ newestPatch }) => newestPatch);

/** The last patch of the newest series that we know. */
export const NEWEST_RELEASE = RELEASE_SERIES.at(-1)?.newestPatch ?? '';

/** The patch after the recommended release. The stand-in plays it even if StarRocks has not published it. */
export const NEXT_PATCH = RECOMMENDED_RELEASE.replace(/\d+$/, patch => String(Number(patch) + 1));

/** Returns the release of a story in the lab: that of the real images, or else the one that the stand-in shall play. */
export const storyRelease = (played: string = RECOMMENDED_RELEASE): string =>
  releasesOfRun(played)[0] ?? played;

/** The same for a story that changes the release. Throws if the run has real images of only one. */
export function storyReleases(
  older: string = RECOMMENDED_RELEASE,
  newer: string = NEXT_PATCH,
): readonly [older: string, newer: string] {
  const [first = older, second] = releasesOfRun(older, newer);
  if (second === undefined)
    throw new Error('This story changes the release: name the second one with --next.');
  return [first, second];
}
