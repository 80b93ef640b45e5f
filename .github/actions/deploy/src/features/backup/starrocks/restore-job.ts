import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { roughDuration } from '../../../planner/verify/time-span.ts';
import { readExistingTables } from '../../../remote/starrocks/databases.ts';
import { propertyList } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { isJobRunning } from '../../../remote/starrocks/running-jobs.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import { BACKUP_JOB_TIMEOUT_SECONDS } from '../decide/decide-backup.ts';
import type { RestorePlan } from '../decide/restore-plan.ts';
import { type RestoreJob, restoreJobKey } from '../decide/restore-record.ts';
import type { BackupSql } from './backup-sql.ts';
import { type BackupOrRestoreJobContext, waitForNextPoll } from './copy-database.ts';
import { jobProgress, progressFingerprint, taskErrors, unfinishedTasks } from './snapshot-job.ts';

export interface RestoreContext extends BackupOrRestoreJobContext {
  /** The number of replicas that each restored tablet gets. */
  readonly replicaCount: number;
}

/**
 * Makes StarRocks begin a restore, under the cluster's lock.
 * @param announce runs right before the statement, with the `restoreJobKey` of the database's last job
 * @throws DeployError E_RESTORE if a name is taken or StarRocks refuses
 */
export async function beginRestore(
  plan: RestorePlan,
  to: RestoreContext,
  announce?: (earlierJob: string) => Promise<void>,
): Promise<void> {
  const { sql, runUnderLock } = to;
  await runUnderLock(async () => {
    await sql.query(`CREATE DATABASE IF NOT EXISTS ${sqlName(plan.targetDatabase)}`);
    // Check again that the target names are free: hours may have passed since planning, and RESTORE overwrites existing
    // tables.
    const there = [...((await readExistingTables(sql, plan.targetDatabase)).get(plan.targetDatabase)?.keys() ?? [])];
    const taken = plan.isWholeDatabase
      ? there
      : plan.tables.map(table => table.restoredName).filter(name => there.includes(name));
    if (taken[0] !== undefined)
      throw notRestoredError(plan, `somebody has created ${plan.targetDatabase}.${taken[0]} meanwhile`);
    const earlier = await readRestoreJob(sql, plan.targetDatabase);
    if (earlier?.state === 'running')
      throw notRestoredError(plan, `another restore into ${plan.targetDatabase} is running`);
    await announce?.(restoreJobKey(earlier));
    // Never send it twice: once the first job has ended, a second one would overwrite its tables.
    await sql.once(restoreStatement(plan, to)).catch(async error => {
      if (restoreJobKey(await readRestoreJob(sql, plan.targetDatabase)) === restoreJobKey(earlier)) throw error;
    });
  }).catch(error => {
    throw error instanceof SqlFailure && error.kind === 'refused'
      ? notRestoredError(plan, bareStarRocksErrorText(error.message))
      : error;
  });
}

function restoreStatement(plan: RestorePlan, { repository, replicaCount }: RestoreContext): string {
  const tables = plan.tables.map(({ nameInBackup, restoredName, partition }) =>
    [
      sqlName(nameInBackup),
      ...(partition === undefined ? [] : [`PARTITION (${sqlName(partition)})`]),
      ...(nameInBackup === restoredName ? [] : [`AS ${sqlName(restoredName)}`]),
    ].join(' '),
  );
  const properties = {
    backup_timestamp: plan.timestamp,
    replication_num: String(replicaCount),
    timeout: String(BACKUP_JOB_TIMEOUT_SECONDS),
  };
  return [
    `RESTORE SNAPSHOT ${sqlName(plan.targetDatabase, plan.snapshot)} FROM ${sqlName(repository)}`,
    ...(plan.isWholeDatabase ? [] : [`ON (${tables.join(', ')})`]),
    `PROPERTIES (${propertyList(properties)})`,
  ].join(' ');
}

const fileMissingError = ({ sourceDatabase }: RestorePlan, why: string): DeployError =>
  new DeployError({
    code: 'E_ROWS_LOST',
    step: `restore ${sourceDatabase}`,
    message: `${sourceDatabase} did not come back, because the bucket lacks a file of it.`,
    hint: 'Try an older backup with `--from`, and look for a lifecycle rule of the bucket.',
    detail: [why],
  });

const notRestoredError = ({ sourceDatabase }: RestorePlan, why: string): DeployError =>
  new DeployError({
    code: 'E_RESTORE',
    step: `restore ${sourceDatabase}`,
    message: `${sourceDatabase} did not come back: ${why}.`,
    hint: 'Fix that, and run the restore again.',
  });

/**
 * Matches the errors that a BE reports when the snapshot lacks a data file, a tablet, a header, or a file of changed
 * columns. The restore is cancelled on such an error, because the BE would retry for ever.
 */
const MISSING_FILE_ERROR =
  /No such file or directory|get nothing from remote path|fail to find header or meta file|file: \S+ does not exist|snapshot file is missing/;

/**
 * How long a restore job may stay in PENDING, as a multiple of `JobPollingSettings.stillMs`. It needs extra time there,
 * because StarRocks creates all tablets in that state.
 */
const PENDING_FACTOR = 6;

/**
 * Returns the SHOW RESTORE row of a database's last restore job; undefined if there was none. Asks the leader FE,
 * because only the leader knows the job's subtasks.
 */
const lastRestoreJob = async (sql: BackupSql, database: string): Promise<SqlRow | undefined> =>
  (await sql.ofLeader(`SHOW RESTORE FROM ${sqlName(database)}`))[0];

const showsDownload = (row: SqlRow | undefined, { snapshot }: RestorePlan): boolean =>
  row?.['Label'] === snapshot && /^(DOWNLOAD|DOWNLOADING|COMMIT)$/.test(row['State'] ?? '');

/**
 * Whether every FE has the job's tables in its journal, and they will refuse loads for some seconds at least: the job
 * has still to go through COMMITTING.
 */
export const isDownloading = async (sql: BackupSql, plan: RestorePlan): Promise<boolean> =>
  showsDownload(await lastRestoreJob(sql, plan.targetDatabase), plan);

/** Returns a database's last restore job; undefined if there was none, or a backup has taken its place. */
export async function readRestoreJob(sql: BackupSql, database: string): Promise<RestoreJob | undefined> {
  const row = await lastRestoreJob(sql, database);
  if (row === undefined) return undefined;
  const { JobId: id, Label: snapshot = '', FinishedTime: finished = '' } = row;
  const state = isJobRunning(row) ? 'running' : row['State'] === 'FINISHED' ? 'finished' : 'cancelled';
  return { id: Number(id), snapshotName: snapshot, state, finishedAt: finished };
}

/**
 * Waits until StarRocks has finished a restore, and cancels it if it cannot succeed.
 * @param whileDownloading runs at each poll at which `isDownloading` holds
 * @throws DeployError E_ROWS_LOST if the bucket lacks a file; E_RESTORE; E_CANCELLED, and StarRocks then goes on
 */
export async function waitForRestore(
  plan: RestorePlan,
  {
    sql,
    polling,
    signal,
    reportActivity,
  }: Pick<BackupOrRestoreJobContext, 'sql' | 'polling' | 'signal' | 'reportActivity'>,
  whileDownloading?: () => Promise<void>,
): Promise<void> {
  const { targetDatabase: database, snapshot } = plan;
  let [sign, since, tasks] = ['', 0, 0];
  for (;;) {
    const row = await lastRestoreJob(sql, database);
    if (row?.['Label'] !== snapshot) throw notRestoredError(plan, 'StarRocks shows no such job');
    if (progressFingerprint(row) !== sign) [sign, since] = [progressFingerprint(row), performance.now()];
    const stillMs = performance.now() - since;
    const now = jobProgress(row, stillMs >= polling.stallLimitMs);
    if (now.kind === 'finished') return;
    const lost = taskErrors(row).find(error => MISSING_FILE_ERROR.test(error));
    const state = row['State'] ?? '';
    const limitMs = state === 'PENDING' ? PENDING_FACTOR * polling.stallLimitMs : 1000 * BACKUP_JOB_TIMEOUT_SECONDS;
    if (now.kind !== 'running' || lost !== undefined || stillMs >= limitMs) {
      if (now.kind !== 'cancelled') await sql.query(`CANCEL RESTORE FROM ${sqlName(database)}`);
      if (lost !== undefined) throw fileMissingError(plan, lost);
      const stalled = `it stayed in ${state} for ${roughDuration(limitMs / 1000)}`;
      throw notRestoredError(plan, now.kind === 'running' ? stalled : now.why);
    }
    const left = state === 'DOWNLOADING' ? unfinishedTasks(row).length : 0;
    tasks = Math.max(tasks, left);
    const share = left === 0 || left === tasks ? '' : `, ${Math.floor(100 * (1 - left / tasks))}%`;
    reportActivity(
      `restoring ${database}: ${now.error === null ? `${state.toLowerCase()}${share}` : `trying again: ${now.error}`}`,
    );
    if (showsDownload(row, plan)) await whileDownloading?.();
    await waitForNextPoll(polling, signal, RESTORE_INTERRUPTED_PROBLEM);
  }
}

export const RESTORE_INTERRUPTED_PROBLEM = {
  code: 'E_CANCELLED',
  step: 'restore',
  message: 'The run was interrupted, but StarRocks continues the restore that had begun.',
  hint: 'Run the same command again, which finishes it. CANCEL RESTORE FROM with the name of the database stops it.',
} as const;
