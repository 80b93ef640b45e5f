import { enableClusterSnapshots, newestClusterSnapshot } from '../starrocks/backup/cluster-snapshot.ts';
import { type Backup, backupName } from '../starrocks/backup/manifest.ts';
import { type BucketRun, utcMinuteText } from './bucket-run.ts';
import { finalizeBackup } from './new-backup.ts';
import { publishBackupMetrics } from './tell-prometheus.ts';

/**
 * StarRocks cannot back up tables on object storage, but it can take snapshots of the whole cluster by itself. This
 * switches them on, and records the newest one in the bucket, so that its age is reported like that of a backup.
 */
export async function snapshotCluster(run: BucketRun): Promise<void> {
  const { connected, options, notes } = run;
  const { bucket, sql, settings } = connected;
  run.plan([{ title: 'keep snapshots of the cluster', reason: 'its data is on object storage' }]);
  run.headline = `StarRocks would keep a snapshot of the cluster in ${settings.location}`;
  const before = await run.backups();
  if (options.dryRun) return;
  await run.tryBucket();
  await run.runSteps([settings], 'E_BACKUP', async () => {
    await run.underLock(() => enableClusterSnapshots(sql, settings, bucket.isByPath));
    const newest = await newestClusterSnapshot(sql);
    if (newest === null) {
      notes.push('StarRocks makes the first snapshot within half an hour. Run this again then.');
      return 'switched on, without a snapshot yet';
    }
    const name = backupName(newest.made);
    if (before.every(one => one.name !== name))
      await finalizeBackup(run, { name, repository: '', missing: [], cluster_snapshot: newest.path }, new Map());
    await deleteOlderSnapshotRecords(run, before, name);
    return `as of ${utcMinuteText(newest.made.toISOString())}`;
  });
  run.headline = `StarRocks keeps a snapshot of the cluster in ${settings.location}`;
  notes.push(SNAPSHOT_LIMITS_NOTE);
  await publishBackupMetrics(run);
  run.doing(null);
}

/** StarRocks keeps only the newest snapshot. */
async function deleteOlderSnapshotRecords(
  { connected: { bucket } }: BucketRun,
  before: readonly Backup[],
  newest: string,
): Promise<void> {
  for (const one of before)
    if (one.cluster_snapshot !== undefined && one.name !== newest && one.foreign !== true) await bucket.retire(one);
  await bucket.deleteRetired();
}

const SNAPSHOT_LIMITS_NOTE =
  'A cluster snapshot saves a lost cluster, and no single table. It holds the metadata: the data stays where it is, so protect that bucket too.';
