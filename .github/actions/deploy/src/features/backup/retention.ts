import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { DeployError } from '../../base/error.ts';
import { countRunningBackups, isJobRunning } from '../../remote/starrocks/loads/running-jobs.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { filesOfResumableBackups } from './bucket/unfinished-backup.ts';
import { checkBackupFiles } from './check-backups.ts';
import { backupsBeyondRetention } from './decide/decide-backup.ts';
import {
  backupStartTime,
  describeBackupDefect,
  markBackupsOfOtherClusters,
  snapshotNamesOf,
} from './decide/manifest.ts';
import { snapshotStartTime } from './starrocks/snapshot-job.ts';

/**
 * Ends a backup run: checks the files of the backups to keep, deletes the other backups and the files of failed runs,
 * and updates Prometheus.
 * @param checkedName the name of a backup whose files this run has just checked
 * @throws DeployError E_STORAGE if a backup cannot be checked; nothing is deleted then
 */
export async function checkAndPruneBackups(
  run: BackupOrRestoreRun,
  checkedName: string | null,
): Promise<void> {
  const declared = run.options.desired.cluster.backup;
  const ownBackups = (await run.backups()).filter(backup => backup.foreign !== true);

  // Check the newest backup first: if it turns out to be damaged, an older one must be kept in its place.
  for (const [index, backup] of ownBackups.entries()) {
    if (
      backup.name === checkedName ||
      backupsBeyondRetention(ownBackups, declared).includes(backup)
    )
      continue;

    const checked = await checkBackupFiles(run, backup);
    ownBackups[index] = checked;

    // The check reports new damage itself.
    const hasNewDamage =
      checked.damaged !== undefined && checked.damaged.why !== backup.damaged?.why;
    const defect = describeBackupDefect(checked);
    if (defect !== null && !hasNewDamage)
      run.advice.push(`The backup ${checked.name} is not counted as usable. It ${defect}.`);
  }

  // Delete no old backup if this run found a damaged one. Marking it as damaged in the bucket may have failed, and it
  // would then count as a good replacement for an older backup.
  const hasFoundDamage = run.results.some(({ kind }) => kind === 'lost');
  if (!hasFoundDamage)
    await run.attempt('Old backups stay until the next run.', () => deleteOldBackups(run));
  await run.attempt('The files of failed runs stay until the next run.', () =>
    deleteFailedRunFiles(run),
  );

  await publishBackupMetrics(run);
}

async function deleteOldBackups(run: BackupOrRestoreRun): Promise<void> {
  const declared = run.options.desired.cluster.backup;
  const { access } = run;
  const { bucket, sql } = access;
  run.doing('deleting old backups');

  const hasOldBackups = backupsBeyondRetention(await run.backups(), declared).length > 0;
  if (hasOldBackups) {
    await access.underLock(async () => {
      // Delete nothing while a backup or restore job runs: another run may be restoring one of the old backups, or
      // resuming one of their snapshots.
      const runningJobs = await countRunningBackups(sql);
      if (runningJobs.size > 0) throw new DeployError(JOB_IS_RUNNING);

      const oldBackups = backupsBeyondRetention(await run.backups(), declared);
      for (const backup of oldBackups) await bucket.retire(backup);
      run.advice.push(
        `${plural(oldBackups.length, 'old backup was', 'old backups were')} deleted.`,
      );
    });
  }

  await bucket.deleteRetired();
}

const JOB_IS_RUNNING = {
  code: 'E_BACKUP',
  message: 'Another backup or a restore is running.',
  hint: 'The next backup deletes them.',
} as const;

/**
 * How long a snapshot that belongs to no known backup is kept if another cluster shares the bucket. The snapshot may be
 * in use by that cluster, which records it only a moment after starting it, or never with release 0.3.0 of this
 * program.
 */
const SHARED_BUCKET_GRACE_MS = 86_400_000;

/**
 * Deletes the snapshots and folders that belong to no backup and that no run will resume. Snapshots that this program
 * did not name stay.
 */
async function deleteFailedRunFiles(run: BackupOrRestoreRun): Promise<void> {
  const { bucket } = run.access;
  run.doing('deleting what failed runs have left');
  const { snapshots, folders } = await findFailedRunFiles(run, new Date());

  for (const snapshot of snapshots) await bucket.deleteSnapshot(snapshot);
  for (const folder of folders) await bucket.remove(...(await bucket.names(`${folder}/`)));

  if (snapshots.length > 0)
    run.advice.push(
      `${plural(snapshots.length, 'snapshot of failed runs was', 'snapshots of failed runs were')} deleted.`,
    );
}

/**
 * Finds the snapshots and backup folders that failed runs left in the bucket. The order of the reads matters, because
 * another run may be making a backup: its snapshot shows up first as a running job, then in a progress record, then in
 * a manifest. Listing the snapshots first, and then reading those three in the same order, never mistakes a snapshot in
 * use for an abandoned one.
 */
async function findFailedRunFiles(
  run: BackupOrRestoreRun,
  now: Date,
): Promise<{ snapshots: string[]; folders: string[] }> {
  const { bucket, sql } = run.access;

  const allSnapshots = await bucket.snapshots();
  const { unfinishedFolders: foldersUnfinishedAtFirst } = await bucket.contents();
  const jobs = await sql.query('SHOW BACKUP');
  const runningSnapshots = jobs.filter(isJobRunning).map(job => job['SnapshotName']);
  const resumable = await filesOfResumableBackups(bucket, now);
  const { backups, unreadableFolders, unfinishedFolders } = await bucket.contents();

  const neededSnapshots = new Set([
    ...runningSnapshots,
    ...resumable.snapshotNames,
    ...backups.flatMap(snapshotNamesOf),
  ]);
  const isBucketShared = markBackupsOfOtherClusters(backups, run.access.cluster.identity).some(
    ({ foreign }) => foreign,
  );
  const isPastGrace = (startedAt: Date | null) =>
    startedAt !== null &&
    (!isBucketShared || now.getTime() - startedAt.getTime() > SHARED_BUCKET_GRACE_MS);

  const snapshots = allSnapshots.filter(
    name => !neededSnapshots.has(name) && isPastGrace(snapshotStartTime(name)),
  );
  const folders = foldersUnfinishedAtFirst.filter(
    name =>
      unfinishedFolders.includes(name) &&
      !resumable.backupNames.has(name) &&
      isPastGrace(backupStartTime({ name })),
  );
  if (unreadableFolders.length === 0 || snapshots.length === 0) return { snapshots, folders };

  run.advice.push(
    `No manifest names ${abbreviateList(snapshots, 2)}, but ${abbreviateList(unreadableFolders, 2)} may need that, so it stays.`,
  );
  return { snapshots: [], folders };
}
