import { newestSnapshot, switchSnapshotsOn } from '../starrocks/backup/cluster-snapshot.ts';
import { type Backup, backupName } from '../starrocks/backup/manifest.ts';
import { type BucketRun, timeText } from './bucket-run.ts';
import { concludeBackup } from './new-backup.ts';
import { tellPrometheus } from './tell-prometheus.ts';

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
  await run.each([settings], 'E_BACKUP', async () => {
    await run.underLock(() => switchSnapshotsOn(sql, settings, bucket.isByPath));
    const newest = await newestSnapshot(sql);
    if (newest === null) {
      notes.push('StarRocks makes the first snapshot within half an hour. Run this again then.');
      return 'switched on, without a snapshot yet';
    }
    const name = backupName(newest.made);
    if (before.every(one => one.name !== name))
      await concludeBackup(run, { name, repository: '', missing: [], cluster_snapshot: newest.path }, new Map());
    await forget(run, before, name);
    return `as of ${timeText(newest.made.toISOString())}`;
  });
  run.headline = `StarRocks keeps a snapshot of the cluster in ${settings.location}`;
  notes.push(LIMITS);
  await tellPrometheus(run);
  run.doing(null);
}

/** StarRocks keeps only the newest snapshot. */
async function forget({ connected: { bucket } }: BucketRun, before: readonly Backup[], newest: string): Promise<void> {
  for (const one of before)
    if (one.cluster_snapshot !== undefined && one.name !== newest && one.foreign !== true) await bucket.retire(one);
  await bucket.deleteRetired();
}

const LIMITS =
  'A cluster snapshot saves a lost cluster, and no single table. It holds the metadata: the data stays where it is, so protect that bucket too.';
