/** The releases that stories play besides `RECOMMENDED_RELEASE`, which is their default. */
import { OLDEST_TESTED_SERIES, RECOMMENDED_RELEASE, RELEASE_SERIES } from '#compiler/releases/release-table.ts';

const oldestIndex = RELEASE_SERIES.findIndex(({ name }) => name === OLDEST_TESTED_SERIES);

/** The last patch of the oldest series that we test, and that of the series to which it can be upgraded. */
export const [OLDEST_RELEASE = '', SECOND_OLDEST_RELEASE = ''] = RELEASE_SERIES.slice(oldestIndex).map(
  ({ newestPatch }) => newestPatch,
);

/** The last patch of the newest series that we know. */
export const NEWEST_RELEASE = RELEASE_SERIES.at(-1)?.newestPatch ?? '';

/** The patch after the recommended release. The stand-in plays it even if StarRocks has not published it. */
export const NEXT_PATCH = RECOMMENDED_RELEASE.replace(/\d+$/, patch => String(Number(patch) + 1));
