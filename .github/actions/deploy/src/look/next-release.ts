import { downgradeWarning } from '#compiler/releases/advice.ts';
import { compareReleases, seriesOf } from '#compiler/releases/order.ts';
import { requiredDetour } from '#compiler/releases/path.ts';
import { RELEASE_SERIES, UNUSABLE_RELEASES } from '#compiler/releases/release-table.ts';

/** Returns reasons to change the release, and what an upgrade to the next series requires, one sentence each. */
export function releaseAdvice(release: string): string[] {
  const at = RELEASE_SERIES.findIndex(({ name }) => name === seriesOf(release));
  const series = RELEASE_SERIES[at];
  if (series === undefined) return [`This program does not know StarRocks ${seriesOf(release)}: look for a newer one.`];
  const next = RELEASE_SERIES[at + 1];
  const bad = UNUSABLE_RELEASES.get(release);
  return [
    ...(bad === undefined ? [] : [`StarRocks ${release} ${bad.why}. Take ${bad.instead}.`]),
    compareReleases(release, series.newest) < 0
      ? `${series.newest} of ${series.date} is the newest patch of ${series.name}.`
      : `${release} is the newest patch of ${series.name}.`,
    ...(series.maintained ? [] : [`${series.name} gets no more fixes.`]),
    ...(next === undefined ? [] : nextSeriesAdvice(release, next.newest, series.java === next.java ? null : next.java)),
  ];
}

/** @param java the other JDK that the next series needs, or null */
function nextSeriesAdvice(from: string, to: string, java: number | null): string[] {
  const first = requiredDetour('fe', from, to);
  const back = downgradeWarning(from, to);
  return [
    `The next series is ${seriesOf(to)}, now at ${to}. Upgrade BEs first, then FEs, and the leader last.`,
    ...(first === null ? [] : [`Before ${seriesOf(to)}: ${first.why}.`]),
    ...(java === null ? [] : [`${seriesOf(to)} is built for Java ${java}, which its container images bring.`]),
    ...(back === null ? [] : [back]),
  ];
}
