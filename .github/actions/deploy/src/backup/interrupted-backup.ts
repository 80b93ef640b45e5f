import { lastRow } from '../starrocks/backup/begin-snapshot.ts';
import { covers } from '../starrocks/backup/chosen-databases.ts';
import { type Definitions, untoldText } from '../starrocks/backup/definitions/definitions.ts';
import { OBJECTS } from '../starrocks/backup/manifest.ts';
import { infoFileOf } from '../starrocks/backup/snapshot-info.ts';
import { forget, isAbandoned, type Unfinished, unfinishedBackups } from '../starrocks/backup/unfinished.ts';
import { isRunning } from '../starrocks/backup-jobs.ts';
import type { Task } from './backup-task.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * Returns an interrupted backup of the same databases that this run can resume. Deletes the progress records of backups
 * that no run can complete.
 */
export async function interruptedBackup(run: BucketRun, task: Task): Promise<Unfinished | null> {
  const { bucket } = run.connected;
  for (const one of await unfinishedBackups(bucket)) {
    const isSame =
      one.cluster_id === run.clusterId && covers(one.chosen, task.chosen) && covers(task.chosen, one.chosen);
    // A record without a snapshot may belong to a run that is just starting.
    const isCandidate = isSame && Object.keys(one.snapshots).length > 0;
    const isOver = isAbandoned(one, run.started) || (await bucket.find(`${one.name}/${OBJECTS.manifest}`)) !== null;
    if (isCandidate && !isOver && (await hasSnapshot(run, one))) return one;
    if (isCandidate || isOver) await forget(bucket, one);
  }
  return null;
}

/** Adds the databases that were dropped or emptied since the backup began: its snapshots may hold their last rows. */
export function withDropped(task: Task, { snapshots }: Unfinished): Task {
  const begun = Object.entries(snapshots).map(([name, { id }]) => ({ name, id }));
  const dropped = begun.filter(({ name }) => !task.databases.some(one => one.name === name));
  const absent = task.absent.filter(name => !Object.hasOwn(snapshots, name));
  return { ...task, databases: [...task.databases, ...dropped], absent };
}

/** Whether StarRocks is working on a snapshot of this backup, or has finished one. */
async function hasSnapshot({ connected: { sql, bucket } }: BucketRun, backup: Unfinished): Promise<boolean> {
  for (const [name, { snapshot }] of Object.entries(backup.snapshots)) {
    const row = await lastRow(sql, { name });
    if (row?.['SnapshotName'] === snapshot && isRunning(row)) return true;
    if ((await infoFileOf(bucket, snapshot)) !== null) return true;
  }
  return false;
}

/** Returns a sentence for each definition that the interrupted run could not read; its report may have gone unseen. */
export async function untoldIn({ connected: { bucket } }: BucketRun, { name }: Unfinished): Promise<string[]> {
  const { untold }: Definitions = JSON.parse(await bucket.read(`${name}/${OBJECTS.catalog}`));
  return untold.map(untoldText);
}
