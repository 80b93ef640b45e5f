import {
  compareReleases,
  DOWNGRADE_LIMITS,
  isAtLeast,
  OLDEST_TESTED_SERIES,
  RELEASE_SERIES,
} from '#compiler/releases/release-table.ts';
import { table } from './markdown-table.ts';

/** Series that were tried, the newest first. */
export function releasesTable(): string {
  const tried = RELEASE_SERIES.filter(series =>
    isAtLeast(series.newestPatch, `${OLDEST_TESTED_SERIES}.0`),
  ).toReversed();
  return table(
    ['series', 'newest patch', 'fixes', 'from it back to'],
    tried.map(({ name, newestPatch, newestPatchDate, maintained }) => {
      const before =
        RELEASE_SERIES[RELEASE_SERIES.findIndex(series => series.name === name) - 1]?.name ?? '';
      const floors = DOWNGRADE_LIMITS.filter(
        floor => isAtLeast(newestPatch, floor.sinceRelease) && floor.targetSeries === before,
      );
      const lowest = floors
        .map(floor => floor.lowestRelease)
        .sort(compareReleases)
        .at(-1);
      const back = lowest === undefined ? `${before}, by hand` : `${lowest} or later`;
      return [name, `${newestPatch} (${newestPatchDate})`, maintained ? 'yes' : 'no more', back];
    }),
  );
}
