/**
 * Everything that depends on a StarRocks release, read on 2026-12-24 in its release notes, its documentation
 * (deployment/upgrade.md, deployment/downgrade.md) and its source. test/docs/new-release.md says how to add a release.
 */

import knownSeries from './release-series.json' with { type: 'json' };

/** A minor release with all its patches. */
export interface ReleaseSeries {
  readonly name: string;
  readonly newestPatch: string;
  /** Day of the newest patch, ISO 8601. */
  readonly newestPatchDate: string;
  /**
   * Whether the series still gets patches. StarRocks promises them for its three newest series, but older ones got some
   * too. So we count a series as ended only if it got no patch for half a year while newer ones did.
   */
  readonly maintained: boolean;
  /** Major version of the JDK in the images. */
  readonly javaVersion: number;
}

/**
 * All known minor versions of StarRocks. The order is from old to new, and upgrades must follow it without skipping.
 */
export const RELEASE_SERIES: readonly ReleaseSeries[] = knownSeries;

/** The series for a new cluster: it has had several patches, and it can be downgraded. */
const RECOMMENDED_SERIES = '4.1';

/** The release for a new cluster. */
export const RECOMMENDED_RELEASE: string =
  RELEASE_SERIES.find(({ name }) => name === RECOMMENDED_SERIES)?.newestPatch ?? '';

/** The oldest series with which we have tested this program. */
export const OLDEST_TESTED_SERIES = '3.3';

export interface UnusableRelease {
  /** The release to take instead. */
  readonly replacementRelease: string;
  /** Why the release is unusable, worded to follow its name in a sentence: “StarRocks 3.1.3” + “was withdrawn”. */
  readonly why: string;
}

/** Releases that no cluster should run. */
export const UNUSABLE_RELEASES: ReadonlyMap<string, UnusableRelease> = new Map([
  ['3.1.3', { replacementRelease: '3.1.4', why: 'was withdrawn' }],
  [
    '3.1.10',
    {
      replacementRelease: '3.1.11',
      why: 'was withdrawn: it loses privileges of external catalogs',
    },
  ],
  [
    '3.2.4',
    { replacementRelease: '3.2.6', why: 'was withdrawn: it loses privileges of external catalogs' },
  ],
  [
    '3.2.5',
    { replacementRelease: '3.2.6', why: 'was withdrawn: it loses privileges of external catalogs' },
  ],
  [
    '3.3.1',
    {
      replacementRelease: '3.3.2',
      why: 'was withdrawn: it damages indexes of primary keys in an upgrade',
    },
  ],
  [
    '3.3.10',
    {
      replacementRelease: '3.3.11',
      why: 'was withdrawn: it can lose metadata of clusters on object storage',
    },
  ],
  [
    '3.4.1',
    {
      replacementRelease: '3.4.2',
      why: 'was withdrawn: it can lose metadata of clusters on object storage',
    },
  ],
  [
    '4.1.0',
    {
      replacementRelease: '4.1.1',
      why: 'must not be used in containers: its BEs may not start there',
    },
  ],
]);

/** An upgrade to the series `targetSeries` needs `lowestRelease` or a later release of the series before. */
export interface UpgradePrerequisite {
  readonly targetSeries: string;
  readonly lowestRelease: string;
}

export const UPGRADE_PREREQUISITES: readonly UpgradePrerequisite[] = [
  { targetSeries: '3.0', lowestRelease: '2.5.0' },
  { targetSeries: '3.5', lowestRelease: '3.4.10' },
];

/**
 * A limit on downgrades. Once an FE of release `sinceRelease` or later has written metadata, a downgrade to the minor version
 * `targetSeries` must go to release `lowestRelease` or later, because earlier ones cannot read that metadata.
 */
export interface DowngradeLimit {
  readonly sinceRelease: string;
  readonly targetSeries: string;
  readonly lowestRelease: string;
}

export const DOWNGRADE_LIMITS: readonly DowngradeLimit[] = [
  { sinceRelease: '3.0.0', targetSeries: '2.5', lowestRelease: '2.5.3' },
  { sinceRelease: '3.4.0', targetSeries: '3.3', lowestRelease: '3.3.9' },
  { sinceRelease: '3.5.0', targetSeries: '3.4', lowestRelease: '3.4.6' },
  { sinceRelease: '3.5.2', targetSeries: '3.5', lowestRelease: '3.5.2' },
  { sinceRelease: '4.0.0', targetSeries: '3.5', lowestRelease: '3.5.2' },
  // Older releases of 3.5 can read the metadata after SET GLOBAL enable_rewrite_simple_agg_to_meta_scan=false, but only
  // a person can decide to set that.
  { sinceRelease: '4.0.2', targetSeries: '3.5', lowestRelease: '3.5.11' },
  { sinceRelease: '4.0.2', targetSeries: '4.0', lowestRelease: '4.0.2' },
  { sinceRelease: '4.1.0', targetSeries: '4.0', lowestRelease: '4.0.6' },
  { sinceRelease: '4.2.0', targetSeries: '4.1', lowestRelease: '4.1.9' },
];

/** A downgrade that StarRocks allows only after checks by a person, so that no deploy does it. */
export interface ManualDowngrade {
  /** The first series whose metadata needs the checks before any older series reads it. */
  readonly sinceSeries: string;
  /** Why a deploy refuses, as a clause without a full stop. */
  readonly why: string;
}

export const MANUAL_DOWNGRADES: readonly ManualDowngrade[] = [
  {
    sinceSeries: '3.3',
    why: 'all schema changes must be finished and forgotten before 3.2 can read the metadata, which only a person can check',
  },
];

/** The first release with each behaviour. */
export const FIRST_RELEASE_BY_FEATURE = {
  /**
   * FEs write the image of their metadata only to `image/v2`, and no longer also to `image` (GlobalStateMgr.saveImage).
   */
  imageInV2Only: '3.5.0',
  /**
   * The leader lets another FE write the image of the metadata, unless `checkpoint_only_on_leader` is on
   * (CheckpointController.getWorkers).
   */
  followerWritesImage: '3.4.0',
  /** BACKUP takes the functions of a database, also beside a list of tables (`ALL FUNCTIONS`). */
  functionsInBackups: '3.4.0',
  /** A cluster on object storage can write snapshots of itself. */
  clusterSnapshots: '3.4.2',
  /** SHOW and SHOW PROC print times in UTC+8, whatever the time zone of the machine or the session. */
  timesInUtc8: '4.1.0',
  /** They print times in the session's zone again (TimeUtils.longToTimeString). */
  timesInSessionZoneAgain: '4.1.2',
  /**
   * A leader does not check loads against the disks of a BE that has joined under it (Backend.updateDisks). Seen in
   * `branch-4.1` of 2026-03-31.
   */
  overlooksNewDisks: '4.1.0',
  /** With `enable_http_auth`, a BE lets the leader check a login for each HTTP request (http_auth_response.cpp). */
  beHttpLogin: '4.1.3',
  /** A routine load can start at given offsets, and still find new partitions (`property.kafka_partition_discovery`). */
  partitionDiscovery: '4.1.3',
  /**
   * After SIGUSR1, a follower finishes its queries before it exits. The documentation names 3.3, but the signal kills
   * every FE of 3.3 (seen up to 3.3.15) and those of 3.4.0 and 3.4.1 at once (StarRocksFE.java).
   */
  followerDrains: '3.4.2',
  /** A leader also finishes its queries after SIGUSR1; in earlier releases it could then publish a version twice. */
  leaderDrains: '4.0.7',
  /** A BE that stops can keep its ports open until the leader knows (`graceful_exit_wait_for_frontend_heartbeat`). */
  beAwaitsHeartbeat: '3.4.5',
  /** StarRocks has `ALTER TABLE … AUTO_INCREMENT =`. */
  alterAutoIncrement: '3.5.6',
  /** StarRocks has `ADD COMPUTE NODE BLACKLIST`. All supported releases have the blacklist for BEs. */
  computeNodeBlacklist: '4.0.0',
  /** A storage volume has the property `aws.s3.use_web_identity_token_file`. */
  webIdentity: '4.0.0',
  /** Resource groups have `cpu_weight`, and SHOW VERBOSE RESOURCE GROUPS lists all their limits. */
  verboseResourceGroups: '3.3.4',
  /** Resource groups have `cpu_weight_percent` and `exclusive_cpu_percent` (ResourceGroup.java). */
  cpuPercentOfGroups: '4.1.0',
  /** StarRocks has `ALTER SYSTEM TRANSFER LEADER`. */
  transferLeader: '4.2.0',
} as const;

/**
 * For each minor version, the first patch whose FEs mask the bucket's keys when they log CREATE REPOSITORY. Earlier
 * patches log the keys in plain text, and later minor versions always mask them (StarRocks pull request 67367, in the
 * branches since January 2026).
 */
export const FIRST_RELEASES_MASKING_BUCKET_KEYS: readonly string[] = ['3.5.12', '4.0.4'];

/** A line of be.conf with which a BE writes data that no series before `sinceRelease` can read. */
export interface IrreversibleSetting {
  readonly name: string;
  readonly value: string;
  readonly sinceRelease: string;
}

export const IRREVERSIBLE_SETTINGS: readonly IrreversibleSetting[] = [
  { name: 'enable_binary_plain_delta_offset', value: 'true', sinceRelease: '4.2.0' },
];

/**
 * Strips the build from a version that StarRocks reports: `3.3.18-0fee310` becomes `3.3.18`. A suffix such as `-rc01`
 * stays.
 */
export const releaseWithoutBuild = (version: string): string =>
  version.replace(/-(?!rc\d+$)[^-]*$/, '');

/** Returns the release in an image's tag, or null for a digest alone or a custom tag. */
export const releaseOfImage = (image: string): string | null =>
  /:(\d+\.\d+\.\d+(?:-rc\d+)?)(?:[-@]|$)/.exec(image)?.[1] ?? null;

/** Tells whether a text begins with the three numbers by which releases are compared. */
export const isRelease = (text: string): boolean => /^\d+\.\d+\.\d+/.test(text);

type Numbers = readonly [major: number, minor: number, patch: number, candidate: number];

function releaseNumbers(release: string): Numbers {
  const [, major, minor, patch, candidate] =
    /^(\d+)\.(\d+)\.(\d+)(?:-rc(\d+))?/.exec(release) ?? [];
  // A release candidate is older than its release.
  return [
    Number(major),
    Number(minor),
    Number(patch),
    Number(candidate ?? Number.POSITIVE_INFINITY),
  ];
}

/** Returns a number below 0 if `a` is older than `b`, above 0 if it is newer, and 0 if both are the same. */
export function compareReleases(a: string, b: string): number {
  if (a === b) return 0;

  const numbersOfB = releaseNumbers(b);
  for (const [index, number] of releaseNumbers(a).entries()) {
    if (number !== numbersOfB[index]) return number < (numbersOfB[index] ?? 0) ? -1 : 1;
  }

  return 0;
}

export const isAtLeast = (release: string, lowest: string): boolean =>
  compareReleases(release, lowest) >= 0;

/** Returns `4.1` for `4.1.8`. */
export const seriesOf = (release: string): string => release.split('.').slice(0, 2).join('.');

/** Returns the entry of `RELEASE_SERIES` for a release's minor version, such as 4.1; undefined if there is none. */
export const findReleaseSeries = (release: string): ReleaseSeries | undefined =>
  RELEASE_SERIES.find(({ name }) => name === seriesOf(release));

/** The newest series in `RELEASE_SERIES`, such as `4.2`. */
export const NEWEST_KNOWN_SERIES: string = RELEASE_SERIES.at(-1)?.name ?? '';

/** Whether the release belongs to this series or to a later one. A release candidate belongs to its series. */
export const isOfSeriesOrLater = (release: string, series: string): boolean =>
  isAtLeast(`${seriesOf(release)}.0`, `${series}.0`);

/** Whether the series of this release is newer than the table, so that none of its limits and settings are known. */
export const isOfUnknownSeries = (release: string): boolean =>
  isRelease(release) &&
  seriesOf(release) !== NEWEST_KNOWN_SERIES &&
  isOfSeriesOrLater(release, NEWEST_KNOWN_SERIES);

/**
 * Returns the two series around a release whose own series StarRocks has left out, such as 3.5 and 4.0 for 3.6.0. Returns
 * null for a known series, and for one that is older or newer than the whole table.
 */
export function seriesAroundGap(
  release: string,
): readonly [older: ReleaseSeries, newer: ReleaseSeries] | null {
  if (findReleaseSeries(release) !== undefined) return null;

  const older = RELEASE_SERIES.findLast(({ newestPatch }) => isAtLeast(release, newestPatch));
  const newer = RELEASE_SERIES.find(({ newestPatch }) => isAtLeast(newestPatch, release));
  return older === undefined || newer === undefined ? null : [older, newer];
}
