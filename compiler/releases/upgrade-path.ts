import {
  compareReleases,
  DOWNGRADE_LIMITS,
  type DowngradeLimit,
  findReleaseSeries,
  IRREVERSIBLE_SETTINGS,
  type IrreversibleSetting,
  isAtLeast,
  isOfSeriesOrLater,
  isOfUnknownSeries,
  MANUAL_DOWNGRADES,
  NEWEST_KNOWN_SERIES,
  RELEASE_SERIES,
  seriesOf,
  UPGRADE_PREREQUISITES,
} from './release-table.ts';
import {
  rollbackConsent,
  UPDATE_PROGRAM,
  unknownSeriesClause,
  unknownSeriesNotice,
} from './unknown-series.ts';

export interface VersionChangeObstacle {
  /** Why the version change is refused, as a clause without a full stop. */
  readonly why: string;
  /** A sentence that says what to write into cluster.yaml instead, or what to do before. */
  readonly advice: string;
  /**
   * The entry of `accept_warnings` with which a person may go on regardless. Only an obstacle that is assumed, because
   * its series is unknown, has one.
   */
  readonly consent?: string;
}

/** Whether a person has accepted the risk of this obstacle in cluster.yaml. */
export const isOverruled = (
  { consent }: VersionChangeObstacle,
  acceptedWarnings: readonly string[] = [],
): boolean => consent !== undefined && acceptedWarnings.includes(consent);

/**
 * Returns the reason why a node must not go from one release directly to the other, or null if it may.
 * @param kind a BE may go back further than an FE, because only FEs write metadata
 */
export function directVersionChangeObstacle(
  kind: 'fe' | 'be',
  from: string,
  to: string,
): VersionChangeObstacle | null {
  if (!areNeighbours(seriesOf(from), seriesOf(to))) {
    return {
      why: 'StarRocks goes from one minor release to the next, and leaves none out',
      advice: firstStepAdvice(kind, from, to),
    };
  }

  const isUpgrade = compareReleases(from, to) < 0;
  if (isUpgrade) return unmetPrerequisite(from, to);
  return kind === 'be' ? null : metadataObstacle(from, to);
}

/**
 * Returns why an FE of release `reader` cannot load metadata that an FE of release `writtenBy` has ever written; null
 * if it can. Any number of series may lie between the two, because a cluster can go back in several deploys.
 */
export function metadataObstacle(writtenBy: string, reader: string): VersionChangeObstacle | null {
  if (isAtLeast(reader, writtenBy)) return null;

  // Known limits come first, because no consent overrules them.
  return (
    manualDowngrade(writtenBy, reader) ??
    belowFloor(writtenBy, reader) ??
    unknownLimits(writtenBy, reader)
  );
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
    return `Write a release of ${guessNextSeries(from, to)}, deploy, and continue from there.`;

  // The first step may have a condition of its own, which a person must meet first.
  const obstacle = directVersionChangeObstacle(kind, from, next.newestPatch);
  const hasCondition = obstacle !== null && obstacle.consent === undefined;
  return hasCondition
    ? obstacle.advice
    : `Write ${next.newestPatch}, deploy, and continue from there.`;
}

function majorAndMinor(release: string): readonly [major: number, minor: number] {
  const [major = 0, minor = 0] = release.split('.').map(Number);
  return [major, minor];
}

/** Names the series that follows that of `from` on the way to `to`, where the table does not have it. */
function guessNextSeries(from: string, to: string): string {
  const [major, minor] = majorAndMinor(from);
  if (isAtLeast(from, to))
    return minor > 0 ? `${major}.${minor - 1}` : `the last series before ${major}.0`;

  const nextMinor = `${major}.${minor + 1}`;
  const staysInMajor = majorAndMinor(to)[0] === major;
  return staysInMajor
    ? nextMinor
    : `${nextMinor} (or of ${major + 1}.0, if StarRocks has no ${nextMinor})`;
}

const areNeighbours = (first: string, second: string): boolean =>
  first === second || follows(first, second) || follows(second, first);

/** Whether the series `later` comes right after `earlier`. */
function follows(later: string, earlier: string): boolean {
  const position = RELEASE_SERIES.findIndex(({ name }) => name === earlier);
  const knownSuccessor = position < 0 ? undefined : RELEASE_SERIES[position + 1];
  if (knownSuccessor !== undefined) return knownSuccessor.name === later;

  // Nobody knows which series will be the last of its major version, so the next X.0 may follow any new series.
  const [major, minor] = majorAndMinor(earlier);
  const mayBeLastOfMajor = isOfSeriesOrLater(earlier, NEWEST_KNOWN_SERIES);
  return later === `${major}.${minor + 1}` || (mayBeLastOfMajor && later === `${major + 1}.0`);
}

function unmetPrerequisite(from: string, to: string): VersionChangeObstacle | null {
  if (seriesOf(from) === seriesOf(to)) return null;

  const unmet = UPGRADE_PREREQUISITES.find(
    ({ targetSeries, lowestRelease }) =>
      targetSeries === seriesOf(to) && !isAtLeast(from, lowestRelease),
  );
  if (unmet === undefined) return null;

  return {
    why: `StarRocks asks for ${unmet.lowestRelease} or a later release before ${unmet.targetSeries}`,
    advice: `Write ${unmet.lowestRelease} or a later release of ${seriesOf(from)}, deploy, and continue from there.`,
  };
}

function manualDowngrade(from: string, to: string): VersionChangeObstacle | null {
  const manual = MANUAL_DOWNGRADES.find(
    ({ sinceSeries }) =>
      isOfSeriesOrLater(from, sinceSeries) && !isOfSeriesOrLater(to, sinceSeries),
  );
  if (manual === undefined) return null;

  return { why: manual.why, advice: 'Follow StarRocks’ documentation of this downgrade by hand.' };
}

/** Most series have limited the way back to the series before, so we assume that an unknown one has no way back. */
function unknownLimits(from: string, to: string): VersionChangeObstacle | null {
  if (!isOfUnknownSeries(from) || seriesOf(from) === seriesOf(to)) return null;

  const consent = rollbackConsent(from);
  return {
    why: `${unknownSeriesClause(from)}, and assumes that ${to} cannot read its metadata`,
    advice: `${UPDATE_PROGRAM} Or, if the release notes of ${seriesOf(from)} allow a downgrade to ${to}, add \`${consent}\` to \`accept_warnings\`.`,
    consent,
  };
}

/**
 * Returns the strictest rule on how old `to` may be after a downgrade from `from`. A limit on the way back to the series
 * before also binds all older series.
 */
function floorOf(from: string, to: string): DowngradeLimit | undefined {
  // A release candidate may already write the metadata of its release.
  const writer = from.replace(/-rc\d+$/, '');
  const binds = ({ sinceRelease, targetSeries }: DowngradeLimit): boolean =>
    targetSeries === seriesOf(to) ||
    (targetSeries !== seriesOf(sinceRelease) && !isOfSeriesOrLater(to, targetSeries));

  return DOWNGRADE_LIMITS.filter(limit => isAtLeast(writer, limit.sinceRelease) && binds(limit))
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
 * Returns the lowest release of the old series that can still read the metadata once an FE has run `to`; null if
 * `DOWNGRADE_LIMITS` allows `from` itself. `metadataObstacle` knows the other reasons against a rollback too.
 */
export function lowestDowngradeTarget(from: string, to: string): string | null {
  if (compareReleases(from, to) >= 0) return null;

  const floor = floorOf(to, from);
  return floor === undefined || isAtLeast(from, floor.lowestRelease) ? null : floor.lowestRelease;
}

/** Returns the BE settings that make a downgrade from release `from` to `to` impossible if they were ever turned on. */
export const settingsBlockingDowngrade = (
  from: string,
  to: string,
): readonly IrreversibleSetting[] =>
  IRREVERSIBLE_SETTINGS.filter(
    ({ sinceRelease }) => isAtLeast(from, sinceRelease) && !isAtLeast(to, sinceRelease),
  );

/** Returns a sentence about a newer patch of the same series, about the end of the series, or that it is unknown. */
export function newerPatchOrEndOfLifeNotice(release: string): string[] {
  if (isOfUnknownSeries(release)) return [`${unknownSeriesNotice(release)} ${UPDATE_PROGRAM}`];

  const series = findReleaseSeries(release);
  if (series === undefined) return [];

  const hasNewerPatch = compareReleases(release, series.newestPatch) < 0;
  if (series.maintained) {
    if (!hasNewerPatch) return [];
    return [
      `StarRocks ${series.newestPatch} (${series.newestPatchDate}) is the newest patch of ${series.name}; cluster.yaml says ${release}.`,
    ];
  }

  const next = RELEASE_SERIES[RELEASE_SERIES.indexOf(series) + 1]?.name;
  const last = hasNewerPatch ? `its last patch is ${series.newestPatch}` : 'this is its last patch';
  return [
    `StarRocks ${series.name} gets no more fixes (${last}, of ${series.newestPatchDate}); the next series is ${next}.`,
  ];
}

/** Returns a warning if a deploy would refuse to undo the upgrade once an FE runs the newer release; otherwise null. */
export function downgradeWarning(
  from: string,
  to: string,
  progress: 'planned' | 'begun' = 'planned',
): string | null {
  const obstacle = metadataObstacle(to, from);
  if (obstacle === null) return null;

  const lowest = lowestDowngradeTarget(from, to);
  const fact =
    lowest === null
      ? `A deploy will refuse to roll back from ${to} to ${from}: ${obstacle.why}.`
      : `You cannot roll back from ${to} to ${from}: once an FE runs ${to}, only ${lowest} and later can read the metadata.`;
  if (progress === 'begun') return fact;

  return `${fact} ${lowest === null ? precautionWithoutWayBack(from, to) : precautionForFloor(from, lowest)}`;
}

function precautionWithoutWayBack(from: string, to: string): string {
  const tryFirst = 'Try the upgrade on a test cluster first, and keep a copy of the data.';
  if (!isOfUnknownSeries(to)) return tryFirst;

  const changesMajor = majorAndMinor(from)[0] !== majorAndMinor(to)[0];
  const noSkip = changesMajor
    ? ` Check that StarRocks has no series between ${seriesOf(from)} and ${seriesOf(to)}.`
    : '';
  return `${UPDATE_PROGRAM}${noSkip} ${tryFirst}`;
}

/** Release notes may name a patch as the way back before that patch is out. */
export function isKnownToBeReleased(release: string): boolean {
  const newest = findReleaseSeries(release)?.newestPatch;
  return newest !== undefined && isAtLeast(newest, release);
}

function precautionForFloor(from: string, lowest: string): string {
  const first = isKnownToBeReleased(lowest)
    ? `Upgrade to ${lowest} or a later release of ${seriesOf(from)} first`
    : `No release of ${seriesOf(from)} that could read it is known yet (${lowest} is announced): wait for it`;
  return `${first}, if you may need to roll back.`;
}
