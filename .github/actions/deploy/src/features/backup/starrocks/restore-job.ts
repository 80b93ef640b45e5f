import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { roughDuration } from '../../../planner/verify/time-span.ts';
import { readExistingTables } from '../../../remote/starrocks/databases.ts';
import { isJobRunning } from '../../../remote/starrocks/loads/running-jobs.ts';
import { propertyList } from '../../../remote/starrocks/session/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import {
  bareStarRocksErrorText,
  SqlFailure,
} from '../../../remote/starrocks/session/sql-failure.ts';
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
  context: RestoreContext,
  announce?: (earlierJob: string) => Promise<void>,
): Promise<void> {
  const { sql, runUnderLock } = context;
  const { targetDatabase } = plan;

  await runUnderLock(async () => {
    await sql.query(`CREATE DATABASE IF NOT EXISTS ${sqlName(targetDatabase)}`);

    // Check again that the target names are free: hours may have passed since planning, and RESTORE overwrites existing
    // tables.
    const tablesByDatabase = await readExistingTables(sql, targetDatabase);
    const existingNames = [...(tablesByDatabase.get(targetDatabase)?.keys() ?? [])];
    const [takenName] = plan.isWholeDatabase
      ? existingNames
      : plan.tables.map(table => table.restoredName).filter(name => existingNames.includes(name));
    if (takenName !== undefined)
      throw notRestoredError(plan, `somebody has created ${targetDatabase}.${takenName} meanwhile`);

    const earlierJob = await readRestoreJob(sql, targetDatabase);
    if (earlierJob?.state === 'running')
      throw notRestoredError(plan, `another restore into ${targetDatabase} is running`);

    await announce?.(restoreJobKey(earlierJob));
    // Never send it twice: once the first job has ended, a second one would overwrite its tables.
    await sql.once(restoreStatement(plan, context)).catch(async error => {
      const lastJob = await readRestoreJob(sql, targetDatabase);
      const hasStarted = restoreJobKey(lastJob) !== restoreJobKey(earlierJob);
      if (!hasStarted) throw error;
    });
  }).catch(error => {
    const isRefusal = error instanceof SqlFailure && error.kind === 'refused';
    throw isRefusal ? notRestoredError(plan, bareStarRocksErrorText(error.message)) : error;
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
 * How long a restore job may stay in PENDING, as a multiple of `JobPollingSettings.stallLimitMs`. It needs extra time
 * there, because StarRocks creates all tablets in that state.
 */
const PENDING_FACTOR = 6;

/**
 * Returns the SHOW RESTORE row of a database's last restore job; undefined if there was none. Asks the leader FE,
 * because only the leader knows the job's subtasks.
 */
async function lastRestoreJob(sql: BackupSql, database: string): Promise<SqlRow | undefined> {
  const [row] = await sql.ofLeader(`SHOW RESTORE FROM ${sqlName(database)}`);
  return row;
}

const showsDownload = (row: SqlRow | undefined, { snapshot }: RestorePlan): boolean =>
  row?.['Label'] === snapshot && /^(DOWNLOAD|DOWNLOADING|COMMIT)$/.test(row['State'] ?? '');

/**
 * Whether every FE has the job's tables in its journal, and they will refuse loads for some seconds at least: the job
 * has still to go through COMMITTING.
 */
export const isDownloading = async (sql: BackupSql, plan: RestorePlan): Promise<boolean> =>
  showsDownload(await lastRestoreJob(sql, plan.targetDatabase), plan);

/** Returns a database's last restore job; undefined if there was none, or a backup has taken its place. */
export async function readRestoreJob(
  sql: BackupSql,
  database: string,
): Promise<RestoreJob | undefined> {
  const row = await lastRestoreJob(sql, database);
  if (row === undefined) return undefined;

  const { JobId: id, Label: snapshotName = '', FinishedTime: finishedAt = '' } = row;
  return { id: Number(id), snapshotName, state: restoreJobState(row), finishedAt };
}

function restoreJobState(row: SqlRow): RestoreJob['state'] {
  if (isJobRunning(row)) return 'running';
  return row['State'] === 'FINISHED' ? 'finished' : 'cancelled';
}

/**
 * Waits until StarRocks has finished a restore, and cancels it if it cannot succeed.
 * @param whileDownloading runs at each poll at which `isDownloading` holds
 * @throws DeployError E_ROWS_LOST if the bucket lacks a file; E_RESTORE; E_CANCELLED, and StarRocks then goes on
 */
export async function waitForRestore(
  plan: RestorePlan,
  context: Pick<BackupOrRestoreJobContext, 'sql' | 'polling' | 'signal' | 'reportActivity'>,
  whileDownloading?: () => Promise<void>,
): Promise<void> {
  const { sql, polling, signal, reportActivity } = context;
  const { targetDatabase: database, snapshot } = plan;
  let lastFingerprint = '';
  let lastProgressAt = 0;
  let totalTasks = 0;

  for (;;) {
    const row = await lastRestoreJob(sql, database);
    if (row?.['Label'] !== snapshot) throw notRestoredError(plan, 'StarRocks shows no such job');

    const fingerprint = progressFingerprint(row);
    if (fingerprint !== lastFingerprint) {
      lastFingerprint = fingerprint;
      lastProgressAt = performance.now();
    }
    const stalledMs = performance.now() - lastProgressAt;
    const progress = jobProgress(row, stalledMs >= polling.stallLimitMs);
    if (progress.kind === 'finished') return;

    const missingFileError = taskErrors(row).find(error => MISSING_FILE_ERROR.test(error));
    const state = row['State'] ?? '';
    const limitMs =
      state === 'PENDING'
        ? PENDING_FACTOR * polling.stallLimitMs
        : 1000 * BACKUP_JOB_TIMEOUT_SECONDS;
    const cannotSucceed =
      progress.kind !== 'running' || missingFileError !== undefined || stalledMs >= limitMs;
    if (cannotSucceed) {
      if (progress.kind !== 'cancelled')
        await sql.query(`CANCEL RESTORE FROM ${sqlName(database)}`);
      if (missingFileError !== undefined) throw fileMissingError(plan, missingFileError);

      const stallReason = `it stayed in ${state} for ${roughDuration(limitMs / 1000)}`;
      throw notRestoredError(plan, progress.kind === 'running' ? stallReason : progress.why);
    }

    const openTasks = state === 'DOWNLOADING' ? unfinishedTasks(row).length : 0;
    totalTasks = Math.max(totalTasks, openTasks);
    const isPartlyDone = openTasks !== 0 && openTasks !== totalTasks;
    const share = isPartlyDone ? `, ${Math.floor(100 * (1 - openTasks / totalTasks))}%` : '';
    const activity =
      progress.error === null
        ? `${state.toLowerCase()}${share}`
        : `trying again: ${progress.error}`;
    reportActivity(`restoring ${database}: ${activity}`);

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
