import {
  adviceForOutdatedSecrets,
  bucketKeyVariables,
  describeOutdatedSecrets,
} from '../../planner/world/settings/outdated-secrets.ts';
import type { VolumeSettings } from '../../remote/starrocks/object-storage/storage-volume.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import type { BackupOrRestoreRun, RunConclusion } from './backup-or-restore-run.ts';
import { type Backup, backupName, utcMinuteText } from './decide/manifest.ts';
import { finalizeBackup } from './new-backup.ts';
import {
  assertClusterSnapshotsWork,
  compareSnapshotKeys,
  enableClusterSnapshots,
  newestClusterSnapshot,
} from './starrocks/cluster-snapshots.ts';

/**
 * Backs up a shared-data cluster by switching on StarRocks' automatic snapshots of the whole cluster, because BACKUP
 * does not work for tables on object storage. Records the newest snapshot in the bucket, so that its age is reported
 * like that of a backup.
 */
export async function snapshotCluster(run: BackupOrRestoreRun): Promise<RunConclusion> {
  const { access, options, notes } = run;
  const { sql, bucket } = access;
  const settings = { ...access.settings, revertsSecrets: options.request.revertsSecrets === true };

  let newest = await newestClusterSnapshot(sql, settings);
  run.plan([{ title: 'keep snapshots of the cluster', reason: 'its data is on object storage' }]);
  const earlierBackups = await run.backups();
  const snapshot = `a snapshot of the cluster in ${settings.location}${await reportKeys(run, settings)}`;
  if (options.dryRun) return { headline: `StarRocks would keep ${snapshot}` };

  await access.tryBucket();
  const item = { item: 'backup', name: 'the snapshot of the cluster' } as const;
  const hasSucceeded = await run.step([item], async () => {
    await access.underLock(() => enableClusterSnapshots(sql, settings, bucket.isByPath));

    newest = await newestClusterSnapshot(sql, settings);
    if (newest !== null) {
      const name = backupName(newest.createdAt);
      const isRecorded = earlierBackups.some(backup => backup.name === name);
      if (!isRecorded)
        await finalizeBackup(
          run,
          { name, repository: '', missing: [], cluster_snapshot: newest.path },
          new Map(),
        );
      await deleteOlderSnapshotRecords(run, earlierBackups, name);
    }

    // This comes last: the record above names the snapshot that a restore would need now.
    await assertClusterSnapshotsWork(sql);
    if (newest !== null) return `as of ${utcMinuteText(newest.createdAt)}`;

    notes.push('StarRocks makes the first snapshot within half an hour. Run this again then.');
    return 'switched on, without a snapshot yet';
  });

  notes.push(SNAPSHOT_LIMITS_NOTE);
  await publishBackupMetrics(run);

  if (!hasSucceeded) return { headline: `StarRocks may not keep ${snapshot}` };

  const verb = newest === null ? 'has yet to make' : 'keeps';
  return { headline: `StarRocks ${verb} ${snapshot}` };
}

/** Deletes the records of older cluster snapshots, because StarRocks keeps only the newest snapshot. */
async function deleteOlderSnapshotRecords(
  { access: { bucket } }: BackupOrRestoreRun,
  backups: readonly Backup[],
  newestName: string,
): Promise<void> {
  for (const backup of backups) {
    const isOlderSnapshot = backup.cluster_snapshot !== undefined && backup.name !== newestName;
    if (isOlderSnapshot && backup.foreign !== true) await bucket.retire(backup);
  }

  await bucket.deleteRetired();
}

const SNAPSHOT_LIMITS_NOTE =
  'A cluster snapshot saves a lost cluster, and no single table. It holds the metadata: the data stays where it is, so protect that bucket too.';

/** Reports what the run does with its keys. @returns the last clause of the headline */
async function reportKeys(run: BackupOrRestoreRun, settings: VolumeSettings): Promise<string> {
  const keys = await compareSnapshotKeys(run.access.sql, settings);
  const variables = bucketKeyVariables(settings.variables);

  if (keys === 'outdated') {
    const message = `${describeOutdatedSecrets(variables)} ${adviceForOutdatedSecrets('backup').hint}`;
    run.addResults([
      { item: 'backup', name: 'the keys of the snapshots', kind: 'differs', message },
    ]);
  }
  return keys === 'new' ? `, with new bucket keys (${variables.join(', ')})` : '';
}
