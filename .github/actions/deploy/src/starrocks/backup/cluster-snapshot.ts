import { escape as quoted } from 'mysql2';
import { propertyList, sqlName } from '../quoting.ts';
import { SqlFailure } from '../sql-failure.ts';
import type { VolumeSettings } from '../storage-volume.ts';
import { repositoryProperties } from './backup-repository.ts';
import type { ClusterSql } from './cluster-sql.ts';

/** Where the snapshots go. The data stays in its own volume. */
const VOLUME = sqlName('backup_volume');

/**
 * Makes StarRocks write snapshots of a cluster whose data is on object storage into the bucket, about every half an hour.
 * @throws SqlFailure without the keys
 */
export async function enableClusterSnapshots(
  sql: ClusterSql,
  settings: VolumeSettings,
  isByPath: boolean,
): Promise<void> {
  const properties = propertyList({ enabled: 'true', ...repositoryProperties(settings, isByPath) });
  const volume = `TYPE = S3 LOCATIONS = (${quoted(settings.location)}) PROPERTIES (${properties})`;
  try {
    await sql.query(`CREATE STORAGE VOLUME IF NOT EXISTS ${VOLUME} ${volume}`);
    // The volume may already exist with older keys.
    await sql.query(`ALTER STORAGE VOLUME ${VOLUME} SET (${properties})`);
    await sql.query(`ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME ${VOLUME}`);
  } catch (error) {
    // They are on already (ClusterSnapshotAnalyzer.java). Switching them off first would delete the snapshot.
    if (error instanceof SqlFailure && /snapshot has been turn(ed)? on/i.test(error.message)) return;
    throw error instanceof SqlFailure ? error.without(Object.values(settings.secrets ?? {})) : error;
  }
}

export interface ClusterSnapshot {
  readonly made: Date;
  /** Where StarRocks finds it, for a restore. */
  readonly path: string;
}

/** Returns the snapshot that StarRocks keeps; null before the first one. */
export async function newestClusterSnapshot(sql: ClusterSql): Promise<ClusterSnapshot | null> {
  const rows = await sql.query(
    'SELECT SNAPSHOT_NAME AS found, STORAGE_PATH AS place FROM information_schema.cluster_snapshots',
  );
  const all = rows.flatMap(({ found = '', place = '' }) => {
    const ms = Number(/_(\d+)$/.exec(found)?.[1]);
    return ms > 0 ? [{ made: new Date(ms), path: place }] : [];
  });
  return all.toSorted((a, b) => b.made.getTime() - a.made.getTime())[0] ?? null;
}
