import { lastBackupJob } from '../starrocks/backup/begin-snapshot.ts';
import { coversDatabases } from '../starrocks/backup/chosen-databases.ts';
import { type ClusterDefinitions, unreadDefinitionText } from '../starrocks/backup/definitions/definitions.ts';
import { BACKUP_OBJECTS } from '../starrocks/backup/manifest.ts';
import { findSnapshotInfoFile } from '../starrocks/backup/snapshot-info.ts';
import {
  deleteProgressRecord,
  isTooOldToResume,
  type UnfinishedBackup,
  unfinishedBackups,
} from '../starrocks/backup/unfinished.ts';
import { isJobRunning } from '../starrocks/backup-jobs.ts';
import type { BackupScope } from './backup-task.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * Returns an interrupted backup of the same databases that this run can resume. Deletes the progress records of backups
 * that no run can complete.
 */
export async function findInterruptedBackup(run: BucketRun, task: BackupScope): Promise<UnfinishedBackup | null> {
  const { bucket } = run.connected;
  for (const one of await unfinishedBackups(bucket)) {
    const isSame =
      one.cluster_id === run.clusterId &&
      coversDatabases(one.chosen, task.chosen) &&
      coversDatabases(task.chosen, one.chosen);
    // A record without a snapshot may belong to a run that is just starting.
    const isCandidate = isSame && Object.keys(one.snapshots).length > 0;
    const isOver =
      isTooOldToResume(one, run.started) || (await bucket.find(`${one.name}/${BACKUP_OBJECTS.manifest}`)) !== null;
    if (isCandidate && !isOver && (await hasSnapshot(run, one))) return one;
    if (isCandidate || isOver) await deleteProgressRecord(bucket, one);
  }
  return null;
}

/** Adds the databases that were dropped or emptied since the backup began: its snapshots may hold their last rows. */
export function withDroppedDatabases(task: BackupScope, { snapshots }: UnfinishedBackup): BackupScope {
  const begun = Object.entries(snapshots).map(([name, { id }]) => ({ name, id }));
  const dropped = begun.filter(({ name }) => !task.databases.some(one => one.name === name));
  const absent = task.absent.filter(name => !Object.hasOwn(snapshots, name));
  return { ...task, databases: [...task.databases, ...dropped], absent };
}

/** Whether StarRocks is working on a snapshot of this backup, or has finished one. */
async function hasSnapshot({ connected: { sql, bucket } }: BucketRun, backup: UnfinishedBackup): Promise<boolean> {
  for (const [name, { snapshot }] of Object.entries(backup.snapshots)) {
    const row = await lastBackupJob(sql, { name });
    if (row?.['SnapshotName'] === snapshot && isJobRunning(row)) return true;
    if ((await findSnapshotInfoFile(bucket, snapshot)) !== null) return true;
  }
  return false;
}

/** Returns a sentence for each definition that the interrupted run could not read; its report may have gone unseen. */
export async function unreadDefinitionNotes(
  { connected: { bucket } }: BucketRun,
  { name }: UnfinishedBackup,
): Promise<string[]> {
  const { untold }: ClusterDefinitions = JSON.parse(await bucket.read(`${name}/${BACKUP_OBJECTS.catalog}`));
  return untold.map(unreadDefinitionText);
}
