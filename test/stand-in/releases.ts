import {
  DOWNGRADE_LIMITS,
  FIRST_RELEASE_BY_FEATURE,
  seriesOf,
} from '#compiler/releases/release-table.ts';
import { isAtLeast } from './process/release.ts';

/**
 * Returns the folders below `meta/image` into which a leader of this release writes `image.N`, on its own machine and
 * on those of all other FEs. 3.5.0 dropped the old format (GlobalStateMgr.saveImage).
 */
export function imageFolders(release: string): readonly string[] {
  if (isAtLeast(release, FIRST_RELEASE_BY_FEATURE.imageInV2Only)) return ['v2'];
  return isAtLeast(release, '3.3.3') ? ['', 'v2'] : [''];
}

/**
 * Returns whether ALTER SYSTEM CREATE IMAGE also asks StarManager for one, in a cluster on object storage. This was
 * backported to 3.3 at the end of 2024; that 3.3.9 was the first release with it is assumed.
 */
export const makesStarManagerImage = (release: string): boolean => isAtLeast(release, '3.3.9');

/** A kind of journal entry that is new in each series (OperationType.java): older FEs do not know its number. */
const operations: readonly (readonly [since: string, type: number])[] = [
  ['3.5.0', 13530], // OP_CREATE_GROUP_PROVIDER
  ['4.0.0', 13543], // OP_ENABLE_SPM_BASELINE_LOG
  ['4.1.0', 13552], // OP_SAVE_NEXTID_V2, the counter of ids
  ['4.2.0', 13560], // 4.2 has new kinds; this number is assumed
];

/**
 * Metrics of an FE of 4.1 that earlier releases lack, without their prefix. From MetricRepo.java and
 * PrometheusMetricVisitor.java at 3.4.0, 3.4.5, 3.5.7 and main of January 2026, and the release notes of 3.5.6.
 */
const metrics: readonly (readonly [since: string, names: RegExp])[] = [
  ['3.4.5', /^(brpc_|merge_commit_|tablet_count$|vacuum_files_)/],
  ['3.5.6', /^(clone_task_|scheduled_(pending|running)_|txn_stream_load_cache_)/],
  [
    '4.0.0',
    /^(cache_miss_ratio$|slow_lock_|sql_block_hit_count$|total_data_size_bytes$|txn_(total|write|publish))/,
  ],
];

export const hasMetric = (release: string, name: string): boolean =>
  metrics.every(
    ([since, names]) => isAtLeast(release, since) || !names.test(name.replace('starrocks_fe_', '')),
  );

/** 3.4.3 began to count the FEs that are alive (node_info). */
export const countsAliveFrontends = (release: string): boolean => isAtLeast(release, '3.4.3');

/** Metrics that only the leader knows have the label `is_leader` from 3.4.5 on, and from 3.5.1 on. */
export const showsLeaderInMetrics = (release: string): boolean =>
  isAtLeast(release, '3.4.5') && release !== '3.5.0';

/** Returns the newest kind of journal entry that a leader of this release writes; null if 3.3 knows it too. */
export const newOperation = (release: string): number | null =>
  operations.findLast(([since]) => isAtLeast(release, since))?.[1] ?? null;

export const knowsOperation = (release: string, type: number): boolean =>
  operations.some(([since, known]) => known === type && isAtLeast(release, since));

/** Returns whether an FE of this release can read the metadata of a leader of `writer` (release notes, downgrade). */
export const readsMetadataOf = (release: string, writer: string): boolean =>
  DOWNGRADE_LIMITS.every(
    ({ sinceRelease, targetSeries, lowestRelease }) =>
      !isAtLeast(writer, sinceRelease) ||
      seriesOf(release) !== targetSeries ||
      isAtLeast(release, lowestRelease),
  );

/** 4.1.0 and 4.1.1 print the times of rows in their own zone and ignore the session's (SHOW FRONTENDS, BACKENDS, COMPUTE NODES). */
export const zoneOfRows = (release: string, session: string): string =>
  isAtLeast(release, FIRST_RELEASE_BY_FEATURE.timesInUtc8) &&
  !isAtLeast(release, FIRST_RELEASE_BY_FEATURE.timesInSessionZoneAgain)
    ? 'Asia/Shanghai'
    : session;

/**
 * Returns whether heartbeats say if a node is registered as a BE or as a compute node, and nodes of the other kind refuse
 * them. This came to 3.4 and 3.5 in March 2025; that 3.4.2 was the first release with it is assumed.
 */
export const comparesNodeTypes = (release: string): boolean => isAtLeast(release, '3.4.2');

/** From 4.0 on, the audit log contains SET PASSWORD as it was sent, with the new password. */
export const showsNewPasswords = (release: string): boolean => isAtLeast(release, '4.0.0');

/**
 * Returns whether the audit log contains ALTER STORAGE VOLUME as it was sent, with the new keys. Statements of 3.3 say
 * themselves whether they hold secrets, and this one does not; that 3.5.0 is the first release that asks for its
 * properties is assumed (AuditEncryptionChecker.java).
 */
export const showsAlteredVolumes = (release: string): boolean => !isAtLeast(release, '3.5.0');

/** Returns whether the audit log contains CREATE REPOSITORY as it was sent, with the keys of the bucket. */
export const showsRepositoryKeys = (release: string): boolean =>
  !isAtLeast(release, '4.0.4') && !(seriesOf(release) === '3.5' && isAtLeast(release, '3.5.12'));

/** From 4.1.2 on, CREATE and ALTER STORAGE VOLUME fail if the FE cannot write to the volume. */
export const asksBuckets = (release: string): boolean => isAtLeast(release, '4.1.2');

/** From 4.2 on, `enable_http_auth = true` requires a login for health checks too. */
export const probesAskForLogin = (release: string): boolean => isAtLeast(release, '4.2.0');

/**
 * Returns whether an FE finishes its queries after SIGUSR1. A leader below 4.0.7 does too, but could then publish one
 * version twice.
 */
export const endsGracefully = (release: string, role: 'leader' | 'other'): boolean =>
  isAtLeast(
    release,
    role === 'leader'
      ? FIRST_RELEASE_BY_FEATURE.leaderDrains
      : FIRST_RELEASE_BY_FEATURE.followerDrains,
  );

/** From 4.0 on, a variable that takes true or false refuses other words as a wrong type. */
export const blamesTypeOfVariable = (release: string): boolean => isAtLeast(release, '4.0.0');

/** 4.1 has shortened the error for a user that exists. */
export const hasShortUserError = (release: string): boolean => isAtLeast(release, '4.1.0');

/** From 4.1.2 on, the rows of transactions end with two further columns (TransProcDir.java). */
export const showsNoOpPublish = (release: string): boolean => isAtLeast(release, '4.1.2');

/** From 4.0 on, the row of a partition's index has the number of its tablets (IndicesProcDir.java). */
export const countsTabletsOfIndex = (release: string): boolean => isAtLeast(release, '4.0.0');

/** From 4.2 on, the row of a partition has the times of its last write and its last read (PartitionsProcDir.java). */
export const showsUseOfPartitions = (release: string): boolean => isAtLeast(release, '4.2.0');

/** Before 4.2.1, a new cluster has `enable_adaptive_sink_dop` on, although its default is off (SessionVariable.java). */
export const adaptsSinksByDefault = (release: string): boolean => isAtLeast(release, '4.2.1');
