import {
  compareReleases,
  DOWNGRADE_LIMITS,
  type DowngradeLimit,
  findReleaseSeries,
  IRREVERSIBLE_SETTINGS,
  type IrreversibleSetting,
  isAtLeast,
  RELEASE_SERIES,
  seriesOf,
  UPGRADE_PREREQUISITES,
} from './release-table.ts';

export interface VersionChangeObstacle {
  /** Why the version change is refused, as a clause without a full stop. */
  readonly why: string;
  /** A sentence that says what to write into cluster.yaml instead, or what to do before. */
  readonly advice: string;
}

/**
 * Returns the reason why a node must not go from one release directly to the other, or null if it may.
 * @param kind a BE may go back further than an FE, because only FEs write metadata
 */
export function directVersionChangeObstacle(kind: 'fe' | 'be', from: string, to: string): VersionChangeObstacle | null {
  const up = compareReleases(from, to) < 0;
  if (!areNeighbours(seriesOf(from), seriesOf(to))) {
    return {
      why: 'StarRocks goes from one minor release to the next, and leaves none out',
      advice: firstStepAdvice(kind, from, to),
    };
  }
  if (up) return startTooLow(from, to);
  return kind === 'be' ? null : (manualDowngrade(from, to) ?? belowFloor(from, to));
}

/** Names the release to install first on a way that crosses several series. */
function firstStepAdvice(kind: 'fe' | 'be', from: string, to: string): string {
  const direction = compareReleases(from, to);
  const next = RELEASE_SERIES.find(
    ({ name, newestPatch }) =>
      name !== seriesOf(from) &&
      areNeighbours(seriesOf(from), name) &&
      compareReleases(from, newestPatch) === direction,
  );
  if (next === undefined)
    return `Write a release of the series ${direction < 0 ? 'after' : 'before'} ${seriesOf(from)}, deploy, and continue from there.`;

  // The first step may have a condition of its own, which a person must meet first.
  const obstacle = directVersionChangeObstacle(kind, from, next.newestPatch);
  return obstacle?.advice ?? `Write ${next.newestPatch}, deploy, and continue from there.`;
}

function areNeighbours(one: string, other: string): boolean {
  if (one === other) return true;
  const [a, b] = [one, other].map(name => RELEASE_SERIES.findIndex(series => series.name === name));
  if (a !== undefined && b !== undefined && a >= 0 && b >= 0) return Math.abs(a - b) === 1;
  // For a series that the release table does not know yet, consecutive minor versions of one major version are
  // neighbours.
  const [major, minor] = one.split('.').map(Number);
  const [otherMajor, otherMinor] = other.split('.').map(Number);
  return major === otherMajor && Math.abs((minor ?? 0) - (otherMinor ?? 0)) === 1;
}

function startTooLow(from: string, to: string): VersionChangeObstacle | null {
  if (seriesOf(from) === seriesOf(to)) return null;
  const start = UPGRADE_PREREQUISITES.find(
    one => one.targetSeries === seriesOf(to) && !isAtLeast(from, one.lowestRelease),
  );
  if (start === undefined) return null;
  return {
    why: `StarRocks asks for ${start.lowestRelease} or a later release before ${start.targetSeries}`,
    advice: `Write ${start.lowestRelease} or a later release of ${seriesOf(from)}, deploy, and continue from there.`,
  };
}

const manualDowngrade = (from: string, to: string): VersionChangeObstacle | null =>
  seriesOf(from) === '3.3' && seriesOf(to) === '3.2'
    ? {
        why: 'all schema changes must be finished and forgotten before 3.2 can read the metadata, which only a person can check',
        advice: 'Follow StarRocks’ documentation of this downgrade by hand.',
      }
    : null;

/** Returns the strictest rule on how old a release of the series of `to` may be after a downgrade from `from`. */
function floorOf(from: string, to: string): DowngradeLimit | undefined {
  return DOWNGRADE_LIMITS.filter(
    ({ sinceRelease, targetSeries }) => isAtLeast(from, sinceRelease) && targetSeries === seriesOf(to),
  )
    .sort((a, b) => compareReleases(a.lowestRelease, b.lowestRelease))
    .at(-1);
}

function belowFloor(from: string, to: string): VersionChangeObstacle | null {
  const floor = floorOf(from, to);
  if (floor === undefined || isAtLeast(to, floor.lowestRelease)) return null;
  return {
    why: `from ${floor.sinceRelease} on, metadata can be read by ${floor.lowestRelease} and later only`,
    advice: `Write ${floor.lowestRelease} or a later release of ${floor.targetSeries}.`,
  };
}

/**
 * Returns null if an upgrade from `from` to `to` can be undone. Otherwise returns the lowest release of the old series
 * that can still read the metadata once an FE has run `to`.
 */
export function lowestDowngradeTarget(from: string, to: string): string | null {
  if (compareReleases(from, to) >= 0) return null;
  const floor = floorOf(to, from);
  return floor === undefined || isAtLeast(from, floor.lowestRelease) ? null : floor.lowestRelease;
}

/** Returns the BE settings that make a downgrade from release `from` to `to` impossible if they were ever turned on. */
export const settingsBlockingDowngrade = (from: string, to: string): readonly IrreversibleSetting[] =>
  IRREVERSIBLE_SETTINGS.filter(({ sinceRelease }) => isAtLeast(from, sinceRelease) && !isAtLeast(to, sinceRelease));

/** Returns a sentence about a newer patch of the same series, or about the end of the series, or nothing. */
export function newerPatchOrEndOfLifeNotice(release: string): string[] {
  const series = findReleaseSeries(release);
  if (series === undefined) return [];
  const newer = compareReleases(release, series.newestPatch) < 0;
  if (series.maintained) {
    return newer
      ? [
          `StarRocks ${series.newestPatch} (${series.newestPatchDate}) is the newest patch of ${series.name}; cluster.yaml says ${release}.`,
        ]
      : [];
  }
  const next = RELEASE_SERIES[RELEASE_SERIES.indexOf(series) + 1]?.name;
  const last = newer ? `its last patch is ${series.newestPatch}` : 'this is its last patch';
  return [
    `StarRocks ${series.name} gets no more fixes (${last}, of ${series.newestPatchDate}); the next series is ${next}.`,
  ];
}

/**
 * Returns a warning if nobody can undo the upgrade once an FE runs the newer release, or null if there is a way back.
 */
export function downgradeWarning(from: string, to: string, progress: 'planned' | 'begun' = 'planned'): string | null {
  const lowest = lowestDowngradeTarget(from, to);
  if (lowest === null) return null;
  const newest = findReleaseSeries(from)?.newestPatch;
  const known = newest !== undefined && isAtLeast(newest, lowest);
  const first = known
    ? `Upgrade to ${lowest} or a later release of ${seriesOf(from)} first`
    : `No release of ${seriesOf(from)} that could read it is known yet (${lowest} is announced): wait for it`;
  const fact = `You cannot roll back from ${to} to ${from}: once an FE runs ${to}, only ${lowest} and later can read the metadata.`;
  return progress === 'begun' ? fact : `${fact} ${first}, if you may need to roll back.`;
}
