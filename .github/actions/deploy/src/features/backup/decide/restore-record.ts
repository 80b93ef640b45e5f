import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { RoutineLoad } from './routine-load.ts';

/** The record of one restore of a database or a table. It is written before StarRocks begins. */
export interface RecordedRestore {
  /** `sales` or `sales.orders`. A later restore of the same thing replaces this entry. */
  readonly what: string;
  /** The database that gets the tables. */
  readonly into: string;
  /** The name of the backup. */
  readonly backup: string;
  /** When the restore began, in ISO 8601. */
  readonly started: string;
  /** The data goes beside the original, under a name with a suffix. */
  readonly isCopy: boolean;
  /** The `restoreJobKey` of the target database before this restore. A job with that key is not this restore's. */
  readonly earlierJob: string;
  /** The work that is left. The restore is finished if there is none. */
  readonly todo: readonly ('rows' | 'definitions')[];
  /** By table, its `tableDigest` as StarRocks restored it. Absent until a run has seen the end of the job. */
  readonly digests?: Readonly<Record<string, string>>;
  /** Every table was compared with the backup, and is equal. */
  readonly isVerified?: boolean;
  /** For a copy: the routine loads of its tables in the backup. A swap prints them, and may not reach that bucket. */
  readonly loads?: readonly RoutineLoad[];
}

/**
 * The restores of one cluster. A majority of the FE machines has the newest version in `state/restores.json`, because
 * the bucket may be read-only. If that file is lost, nothing is resumed or swapped.
 */
export interface RestoreRecord {
  readonly format: 1;
  readonly cluster_id: string;
  /** Rises with each change, so that the newest of the machines' copies can be told. */
  readonly revision: number;
  /** The newest first. */
  readonly restores: readonly RecordedRestore[];
}

/** How many finished restores a record keeps. */
const KEPT_RESTORES = 200;

/**
 * Returns the newest record of this cluster, or an empty one.
 * @param texts the file of each machine; it may be empty, broken, or left from an earlier cluster
 */
export function newestRestoreRecord(texts: readonly string[], clusterId: string): RestoreRecord {
  let newest: RestoreRecord = { format: 1, cluster_id: clusterId, revision: 0, restores: [] };
  for (const text of texts) {
    const record = parseJson(text) as RestoreRecord | null | undefined;
    const isOwn =
      record?.format === 1 && record.cluster_id === clusterId && Array.isArray(record.restores);
    if (isOwn && record.revision > newest.revision) newest = record;
  }
  return newest;
}

/**
 * Returns the next version of a record. These entries replace those about the same things, and a new one also ends the
 * unfinished restores that it supersedes.
 */
export function recordWithRestores(
  record: RestoreRecord,
  entries: readonly RecordedRestore[],
): RestoreRecord {
  const isNew = (entry: RecordedRestore): boolean =>
    !record.restores.some(({ what, started }) => what === entry.what && started === entry.started);
  const replaces = (entry: RecordedRestore, old: RecordedRestore): boolean =>
    entry.what === old.what || (old.todo.length > 0 && supersedes(entry, old) && isNew(entry));

  const keptEntries = record.restores.filter(old => !entries.some(entry => replaces(entry, old)));
  const restores = [...entries, ...keptEntries].filter(
    ({ todo }, index) => todo.length > 0 || index < KEPT_RESTORES,
  );
  return { ...record, revision: record.revision + 1, restores };
}

/** Whether no run can finish an earlier restore once this one has begun. */
function supersedes(later: RecordedRestore, earlier: RecordedRestore): boolean {
  if (later.into !== earlier.into) return false;

  // StarRocks remembers one job for each database, and without digests only that job could vouch for the tables.
  if (earlier.digests === undefined) return true;

  // A restore takes only free names. If these include one of the earlier restore, somebody has dropped that table.
  const isOfDatabase = ({ what }: RecordedRestore): boolean => !what.includes('.');
  return isOfDatabase(later) || (isOfDatabase(earlier) && !later.isCopy);
}

/** A database's last restore job, as SHOW RESTORE has it. */
export interface RestoreJob {
  /** The tables that the job creates get higher ids. */
  readonly id: number;
  readonly snapshotName: string;
  readonly state: 'running' | 'finished' | 'cancelled';
  /** In UTC+8, as `2026-12-24 09:00:00`. */
  readonly finishedAt: string;
}

/** Tells a job from the ended one before it. The id alone cannot, because it is -1 until a job has begun its work. */
export const restoreJobKey = (job: RestoreJob | undefined): string =>
  job === undefined ? '' : `${job.id} ${job.state}`;

/** Returns the job if the recorded restore has started it, and StarRocks has not given it up. */
export const jobOfRecordedRestore = (
  { earlierJob }: RecordedRestore,
  snapshot: string,
  job: RestoreJob | undefined,
): RestoreJob | undefined =>
  job?.snapshotName === snapshot && job.state !== 'cancelled' && restoreJobKey(job) !== earlierJob
    ? job
    : undefined;
