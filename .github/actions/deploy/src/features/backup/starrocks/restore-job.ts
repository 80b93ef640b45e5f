import { roughDuration } from '../../../planner/verify/time-span.ts';
import { sqlName } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import type { ClusterSql } from './cluster-sql.ts';
import { type BackupOrRestoreJobContext, waitForNextPoll } from './copy-database.ts';
import { readPartitions } from './partitions.ts';
import { type ExistingTables, type RestorePlan, type RestoreScope, withRestoredSuffix } from './restore-plan.ts';
import type { RowCounts } from './row-counts.ts';
import {
  BACKUP_JOB_TIMEOUT_SECONDS,
  jobProgress,
  progressFingerprint,
  taskErrors,
  unfinishedTasks,
} from './snapshot-job.ts';

/** The reason why a restore job failed. The kind `lost` means that the bucket lacks a file of the snapshot. */
export interface RestoreFailure {
  readonly kind: 'lost' | 'failed';
  readonly why: string;
}

/**
 * Matches the errors that a BE reports when the snapshot lacks a data file, a tablet, a header, or a file of changed
 * columns. The restore is cancelled on such an error, because the BE would retry for ever.
 */
const MISSING_FILE_ERROR =
  /No such file or directory|get nothing from remote path|fail to find header or meta file|file: \S+ does not exist/;

/**
 * How long a restore job may stay in PENDING, as a multiple of `JobPollingSettings.stillMs`. It needs extra time there,
 * because StarRocks creates all tablets in that state.
 */
const PENDING_FACTOR = 6;

/**
 * Returns the SHOW RESTORE row of a database's last restore job; undefined if there was none. Asks the leader FE,
 * because only the leader knows the job's subtasks.
 */
const lastRestoreJob = async (sql: ClusterSql, database: string): Promise<SqlRow | undefined> =>
  (await sql.ofLeader(`SHOW RESTORE FROM ${sqlName(database)}`))[0];

/**
 * Waits for the restore of a snapshot into a database, and cancels it if it cannot succeed.
 * @returns null if StarRocks has finished it
 * @throws DeployError E_CANCELLED if the run is cancelled; StarRocks goes on
 */
export async function waitForRestore(
  { database, snapshot }: { readonly database: string; readonly snapshot: string },
  { sql, pace, signal, doing }: Pick<BackupOrRestoreJobContext, 'sql' | 'pace' | 'signal' | 'doing'>,
): Promise<RestoreFailure | null> {
  let [sign, since, tasks] = ['', 0, 0];
  for (;;) {
    const row = await lastRestoreJob(sql, database);
    if (row?.['Label'] !== snapshot) return { kind: 'failed', why: 'StarRocks shows no such job' };
    if (progressFingerprint(row) !== sign) [sign, since] = [progressFingerprint(row), performance.now()];
    const stillMs = performance.now() - since;
    const now = jobProgress(row, stillMs >= pace.stillMs);
    if (now.kind === 'finished') return null;
    const lost = taskErrors(row).find(error => MISSING_FILE_ERROR.test(error));
    const state = row['State'] ?? '';
    const limitMs = state === 'PENDING' ? PENDING_FACTOR * pace.stillMs : 1000 * BACKUP_JOB_TIMEOUT_SECONDS;
    if (now.kind !== 'running' || lost !== undefined || stillMs >= limitMs) {
      if (now.kind !== 'cancelled') await sql.query(`CANCEL RESTORE FROM ${sqlName(database)}`);
      if (lost !== undefined) return { kind: 'lost', why: lost };
      return {
        kind: 'failed',
        why: now.kind === 'running' ? `it stayed in ${state} for ${roughDuration(limitMs / 1000)}` : now.why,
      };
    }
    const left = state === 'DOWNLOADING' ? unfinishedTasks(row).length : 0;
    tasks = Math.max(tasks, left);
    const share = left === 0 || left === tasks ? '' : `, ${Math.floor(100 * (1 - left / tasks))}%`;
    doing(
      `restoring ${database}: ${now.error === null ? `${state.toLowerCase()}${share}` : `trying again: ${now.error}`}`,
    );
    await waitForNextPoll(pace, signal, RESTORE_INTERRUPTED_PROBLEM);
  }
}

export const RESTORE_INTERRUPTED_PROBLEM = {
  code: 'E_CANCELLED',
  step: 'restore',
  message: 'The run was interrupted, but StarRocks goes on with the restore that had begun.',
  hint: 'SHOW RESTORE tells when it has ended. CANCEL RESTORE FROM with the name of the database stops it.',
} as const;

interface RestoreSituation {
  readonly sql: ClusterSql;
  readonly part: RestoreScope;
  readonly present: ExistingTables;
  /** The row counts that the backup recorded for this database. */
  readonly counts: RowCounts;
  /** True if another cluster made the backup. Its partition ids then cannot be compared with this cluster's. */
  readonly isForeign: boolean;
}

/**
 * Looks for a RESTORE that an earlier run sent. That run may have been killed before it checked the tables and restored
 * their grants.
 * @param plan the plan with the original names
 * @returns the plan with the names that the earlier run used; null if this run must start the restore
 */
export async function findEarlierRestore(plan: RestorePlan, seen: RestoreSituation): Promise<RestorePlan | null> {
  for (const one of seen.part.kind === 'all' ? [plan] : [withRestoredSuffix(plan), plan])
    if (await isBegun(one, seen)) return one;
  return null;
}

async function isBegun(
  plan: RestorePlan,
  { sql, part, present, counts, isForeign }: RestoreSituation,
): Promise<boolean> {
  const there = present.get(plan.to);
  if (there === undefined) return false;
  const { Label: label, State: state } = (await lastRestoreJob(sql, plan.to)) ?? {};
  if (label !== plan.snapshot || state === 'CANCELLED') return false;
  // A restore job that has just started has created no table yet, so there are no tables to compare.
  if (state === 'PENDING' && there.length === 0) return part.kind !== 'table';
  if (!plan.tables.every(({ to }) => there.includes(to))) return false;
  const partitions = await readPartitions(sql, plan.to);
  const compared = plan.tables.flatMap(({ from, to }) =>
    Object.entries(counts[from] ?? {}).map(([name, [version, , ids]]) => {
      // An unpartitioned table has one partition, named after the table.
      const now = partitions.get(to)?.get(name) ?? (name === from ? partitions.get(to)?.get(to) : undefined);
      return { isOriginal: !isForeign && now !== undefined && now.ids === ids, isUntouched: now?.version === version };
    }),
  );
  // If a partition still has the id that the backup recorded, it is the original, because a restore assigns new ids.
  // The earlier job must then have restored something else: another table, or a copy under another name.
  if (compared.some(({ isOriginal }) => isOriginal)) return false;
  if (part.kind === 'all' || state !== 'FINISHED') return isForeign || compared.length > 0;
  // Reuse the finished restore only if nothing was written to its tables since. Such a write may be the very mistake
  // that the user now wants to undo by restoring again.
  return compared.length > 0 && compared.every(({ isUntouched }) => isUntouched);
}
