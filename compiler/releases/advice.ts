import { compareReleases, isAtLeast, knownSeries, seriesOf } from './order.ts';
import { lowestDowngradeTarget } from './path.ts';
import { RELEASE_SERIES } from './release-table.ts';

/** Returns a sentence about a newer patch of the same series, or about the end of the series, or nothing. */
export function patchAdvice(release: string): string[] {
  const series = knownSeries(release);
  if (series === undefined) return [];
  const newer = compareReleases(release, series.newest) < 0;
  if (series.maintained) {
    return newer
      ? [
          `StarRocks ${series.newest} (${series.date}) is the newest patch of ${series.name}; cluster.yaml says ${release}.`,
        ]
      : [];
  }
  const next = RELEASE_SERIES[RELEASE_SERIES.indexOf(series) + 1]?.name;
  const last = newer ? `its last patch is ${series.newest}` : 'this is its last patch';
  return [`StarRocks ${series.name} gets no more fixes (${last}, of ${series.date}); the next series is ${next}.`];
}

/**
 * Returns a warning if nobody can undo the upgrade once an FE runs the newer release, or null if there is a way back.
 */
export function downgradeWarning(from: string, to: string): string | null {
  const lowest = lowestDowngradeTarget(from, to);
  if (lowest === null) return null;
  const newest = knownSeries(from)?.newest;
  const known = newest !== undefined && isAtLeast(newest, lowest);
  const first = known
    ? `Upgrade to ${lowest} or a later release of ${seriesOf(from)} first`
    : `No release of ${seriesOf(from)} that could read it is known yet (${lowest} is announced): wait for it`;
  return `There is no way back from ${to} to ${from}: once an FE runs ${to}, only ${lowest} and later can read the metadata. ${first}, if you may want to go back.`;
}
