import { abbreviateList, plural } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../error.ts';
import { backupStartTime, snapshotNamesOf } from '../starrocks/backup/manifest.ts';
import { snapshotStartTime } from '../starrocks/backup/snapshot-job.ts';
import { resumableFiles } from '../starrocks/backup/unfinished.ts';
import { markForeignBackups } from '../starrocks/backup/whose-backup.ts';
import { isJobRunning } from '../starrocks/backup-jobs.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * How long an unclaimed snapshot stays in a bucket that another cluster shares. That cluster records a snapshot only a
 * moment after starting it, and release 0.3.0 records none.
 */
const SHARED_BUCKET_GRACE_MS = 86_400_000;

/**
 * Deletes the snapshots and folders that belong to no backup and that no run will resume. Snapshots that this program
 * did not name stay. If deleting fails, the next run tries again.
 */
export async function deleteFailedRunFiles(run: BucketRun): Promise<void> {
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
 * A snapshot appears first as a running job, then in a progress record, then in a manifest. Listing the candidates
 * first and then reading these three in that order misses no snapshot that another run advances meanwhile.
 */
async function findFailedRunFiles(run: BucketRun, now: Date): Promise<{ snapshots: string[]; folders: string[] }> {
  const { bucket, sql } = run.connected;
  const [all, { unfinished: begun }] = [await bucket.snapshots(), await bucket.contents()];
  const running = (await sql.query('SHOW BACKUP')).filter(isJobRunning).map(job => job['SnapshotName']);
  const noted = await resumableFiles(bucket, now);
  const { backups, unreadable, unfinished } = await bucket.contents();
  const needed = new Set([...running, ...noted.snapshots, ...backups.flatMap(snapshotNamesOf)]);
  const isShared = markForeignBackups(backups, run.identity).some(({ foreign }) => foreign);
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
