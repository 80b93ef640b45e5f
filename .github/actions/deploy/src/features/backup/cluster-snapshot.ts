import type { ClusterSql } from '../../remote/starrocks/cluster-sql.ts';
import { propertyList, sqlLiteral, sqlName } from '../../remote/starrocks/quoting.ts';
import { SqlFailure } from '../../remote/starrocks/sql-failure.ts';
import type { VolumeSettings } from '../../remote/starrocks/storage-volume.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import { type BackupOrRestoreRun, utcMinuteText } from './backup-or-restore-run.ts';
import { type Backup, backupName } from './decide/manifest.ts';
import { finalizeBackup } from './new-backup.ts';
import { repositoryProperties } from './starrocks/backup-repository.ts';

/**
 * Backs up a shared-data cluster by switching on StarRocks' automatic snapshots of the whole cluster, because BACKUP
 * does not work for tables on object storage. Records the newest snapshot in the bucket, so that its age is reported
 * like that of a backup.
 */
export async function snapshotCluster(run: BackupOrRestoreRun): Promise<void> {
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

/** Deletes the records of older cluster snapshots, because StarRocks keeps only the newest snapshot. */
async function deleteOlderSnapshotRecords(
  { connected: { bucket } }: BackupOrRestoreRun,
  before: readonly Backup[],
  newest: string,
): Promise<void> {
  for (const one of before)
    if (one.cluster_snapshot !== undefined && one.name !== newest && one.foreign !== true) await bucket.retire(one);
  await bucket.deleteRetired();
}

const SNAPSHOT_LIMITS_NOTE =
  'A cluster snapshot saves a lost cluster, and no single table. It holds the metadata: the data stays where it is, so protect that bucket too.';

/** The storage volume that receives the cluster snapshots. The tables' data stays in its own volume. */
const VOLUME = sqlName('backup_volume');

/**
 * Makes StarRocks write snapshots of a cluster whose data is on object storage into the bucket, about every half an
 * hour.
 * @throws SqlFailure, with the bucket's keys removed from its message
 */
async function enableClusterSnapshots(sql: ClusterSql, settings: VolumeSettings, isByPath: boolean): Promise<void> {
  const properties = propertyList({ enabled: 'true', ...repositoryProperties(settings, isByPath) });
  const volume = `TYPE = S3 LOCATIONS = (${sqlLiteral(settings.location)}) PROPERTIES (${properties})`;
  try {
    await sql.query(`CREATE STORAGE VOLUME IF NOT EXISTS ${VOLUME} ${volume}`);
    // Update the properties too, because the storage volume may have existed already, with outdated access keys.
    await sql.query(`ALTER STORAGE VOLUME ${VOLUME} SET (${properties})`);
    await sql.query(`ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME ${VOLUME}`);
  } catch (error) {
    // Automated snapshots are on already (ClusterSnapshotAnalyzer.java), which is fine. Switching them off and on again
    // would delete the existing snapshot.
    if (error instanceof SqlFailure && /snapshot has been turn(ed)? on/i.test(error.message)) return;
    throw error instanceof SqlFailure ? error.without(Object.values(settings.secrets ?? {})) : error;
  }
}

export interface ClusterSnapshot {
  readonly made: Date;
  /** The location from which StarRocks would restore the snapshot. */
  readonly path: string;
}

/** Returns StarRocks' newest automatic snapshot of the cluster; null if it has not made one yet. */
async function newestClusterSnapshot(sql: ClusterSql): Promise<ClusterSnapshot | null> {
  const rows = await sql.query(
    'SELECT SNAPSHOT_NAME AS found, STORAGE_PATH AS place FROM information_schema.cluster_snapshots',
  );
  const all = rows.flatMap(({ found = '', place = '' }) => {
    const ms = Number(/_(\d+)$/.exec(found)?.[1]);
    return ms > 0 ? [{ made: new Date(ms), path: place }] : [];
  });
  return all.toSorted((a, b) => b.made.getTime() - a.made.getTime())[0] ?? null;
}
