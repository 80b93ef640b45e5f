import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { DeployError } from '../../base/error.ts';
import { countRunningBackups, isJobRunning } from '../../remote/starrocks/running-jobs.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { filesOfResumableBackups } from './bucket/unfinished-backup.ts';
import { checkBackupFiles } from './check-backups.ts';
import {
  type Backup,
  backupStartTime,
  describeBackupDefect,
  goodBackups,
  markBackupsOfOtherClusters,
  selectionIncludesDatabases,
  snapshotNamesOf,
} from './decide/manifest.ts';
import { snapshotStartTime } from './starrocks/snapshot-job.ts';

/**
 * Ends a backup run: checks the files of the backups to keep, deletes the other backups and the files of failed runs,
 * and updates Prometheus.
 * @throws DeployError E_STORAGE if a backup cannot be checked; nothing is deleted then
 */
export async function checkAndPruneBackups(run: BackupOrRestoreRun): Promise<void> {
  const keep = run.options.desired.cluster.backup?.keep ?? Number.POSITIVE_INFINITY;
  const all = (await run.backups()).filter(one => one.foreign !== true);
  const flawed: string[] = [];
  // Check the newest backup first: if it turns out to be damaged, an older one must be kept in its place.
  for (const [at, one] of all.entries()) {
    if (run.checked.has(one.name) || backupsBeyondRetention(all, keep).includes(one)) continue;
    const now = await checkBackupFiles(run, one);
    all[at] = now;
    const isTold = now.damaged !== undefined && now.damaged.why !== one.damaged?.why;
    if (describeBackupDefect(now) !== null && !isTold)
      flawed.push(`The backup ${now.name} does not count. It ${describeBackupDefect(now)}.`);
  }
  run.advice.push(...flawed);
  // Delete no old backup if this run found a damaged one. Marking it as damaged in the bucket may have failed, and it
  // would then count as a good replacement for an older backup.
  const isBad = run.problems.some(({ code }) => code === 'E_ROWS_LOST');
  if (!isBad) await deleteOldBackups(run, keep);
  await deleteFailedRunFiles(run);
  await publishBackupMetrics(run);
}

/** Deletes the backups beyond `keep`. A failure does not affect the new backup, and the next run tries again. */
async function deleteOldBackups(run: BackupOrRestoreRun, keep: number): Promise<void> {
  const { bucket, sql } = run.connected;
  run.doing('deleting old backups');
  try {
    if (backupsBeyondRetention(await run.backups(), keep).length > 0) {
      await run.underLock(async () => {
        // Delete nothing while a backup or restore job runs: another run may be restoring one of the old backups, or
        // resuming one of their snapshots.
        if ((await countRunningBackups(sql)).size > 0) throw new DeployError(BUSY);
        const old = backupsBeyondRetention(await run.backups(), keep);
        for (const one of old) await bucket.retire(one);
        run.advice.push(`${plural(old.length, 'old backup was', 'old backups were')} deleted.`);
      });
    }
    await bucket.deleteRetired();
  } catch (error) {
    if (!(error instanceof DeployError) || run.options.signal.aborted) throw error;
    run.notes.push(`Old backups stay until the next run. ${error.problem.message}`);
  }
}

const BUSY = {
  code: 'E_BACKUP',
  message: 'Another backup or a restore is running.',
  hint: 'The next backup deletes them.',
} as const;

/**
 * Returns this cluster's backups that can be deleted because at least `keep` newer good backups cover the same
 * databases. Incomplete, damaged and empty backups do not count as good, because an older backup may hold the last copy
 * of a table. The newest backup that passed a test restore is never returned.
 * @param all all backups, the newest first
 */
export function backupsBeyondRetention(all: readonly Backup[], keep: number): Backup[] {
  const own = all.filter(one => one.foreign !== true);
  const proven = own.find(one => one.proven && one.damaged === undefined);
  const replacing = (old: Backup): Backup[] =>
    goodBackups(own.slice(0, own.indexOf(old))).filter(
      ({ databases, chosen }) => Object.keys(databases).length > 0 && selectionIncludesDatabases(chosen, old.chosen),
    );
  return own.filter(one => one !== proven && replacing(one).length >= keep);
}

/**
 * How long a snapshot that belongs to no known backup is kept if another cluster shares the bucket. The snapshot may be
 * in use by that cluster, which records it only a moment after starting it, or never with release 0.3.0 of this
 * program.
 */
const SHARED_BUCKET_GRACE_MS = 86_400_000;

/**
 * Deletes the snapshots and folders that belong to no backup and that no run will resume. Snapshots that this program
 * did not name stay. If deleting fails, the next run tries again.
 */
async function deleteFailedRunFiles(run: BackupOrRestoreRun): Promise<void> {
  const { bucket } = run.connected;
  run.doing('deleting what failed runs have left');
  try {
    const { snapshots, folders } = await findFailedRunFiles(run, new Date());
    for (const snapshot of snapshots) await bucket.deleteSnapshot(snapshot);
    for (const folder of folders) await bucket.remove(...(await bucket.names(`${folder}/`)));
    if (snapshots.length > 0)
      run.advice.push(
        `${plural(snapshots.length, 'snapshot of failed runs was', 'snapshots of failed runs were')} deleted.`,
      );
  } catch (error) {
    if (!(error instanceof DeployError) || run.options.signal.aborted) throw error;
    run.notes.push(`The files of failed runs stay until the next run. ${error.problem.message}`);
  }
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
  const { bucket, sql } = run.connected;
  const [all, { unfinished: begun }] = [await bucket.snapshots(), await bucket.contents()];
  const running = (await sql.query('SHOW BACKUP')).filter(isJobRunning).map(job => job['SnapshotName']);
  const noted = await filesOfResumableBackups(bucket, now);
  const { backups, unreadable, unfinished } = await bucket.contents();
  const needed = new Set([...running, ...noted.snapshots, ...backups.flatMap(snapshotNamesOf)]);
  const isShared = markBackupsOfOtherClusters(backups, run.identity).some(({ foreign }) => foreign);
  const isOver = (since: Date | null) =>
    since !== null && (!isShared || now.getTime() - since.getTime() > SHARED_BUCKET_GRACE_MS);
  const snapshots = all.filter(name => !needed.has(name) && isOver(snapshotStartTime(name)));
  const folders = begun.filter(
    name => unfinished.includes(name) && !noted.names.has(name) && isOver(backupStartTime({ name })),
  );
  if (unreadable.length === 0 || snapshots.length === 0) return { snapshots, folders };
  run.advice.push(
    `No manifest names ${abbreviateList(snapshots, 2)}, but ${abbreviateList(unreadable, 2)} may need that, so it stays.`,
  );
  return { snapshots: [], folders };
}
