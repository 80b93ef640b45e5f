import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import {
  readNamedVolume,
  readStorageVolume,
  type VolumeSettings,
  writeStorageVolume,
} from '../../../remote/starrocks/object-storage/storage-volume.ts';
import { SqlFailure } from '../../../remote/starrocks/session/sql-failure.ts';
import { repositoryProperties, sameFolder } from './backup-repository.ts';
import type { BackupSql } from './backup-sql.ts';

type Sql = Pick<BackupSql, 'query'>;

/** The storage volume that receives the cluster snapshots. The tables' data stays in its own volume. */
const VOLUME = 'backup_volume';

/**
 * How the keys of a run relate to those of the snapshots. `new`: they replace those. `outdated`: a run has replaced
 * them, so the snapshots keep their own. `same`: nothing is known to change.
 */
export type SnapshotKeys = 'same' | 'new' | 'outdated';

export async function compareSnapshotKeys(
  sql: Sql,
  settings: VolumeSettings,
): Promise<SnapshotKeys> {
  // Tables and snapshots may share their keys. Those that a deploy has replaced are then outdated for both.
  const ofTables = await readStorageVolume(sql, settings);
  if (ofTables?.keys_of_run === 'outdated') return 'outdated';

  // 0.10.0 and earlier wrote no comment, so nobody knows which keys such a volume has.
  const volume = await readNamedVolume(sql, VOLUME, settings);
  return (volume?.comment && volume.keys_of_run) || 'same';
}

/**
 * Makes StarRocks write snapshots of a cluster whose data is on object storage into the bucket, about every half an
 * hour.
 * @throws DeployError as `newestClusterSnapshot` does; SqlFailure, with the bucket's keys removed from its message
 */
export async function enableClusterSnapshots(
  sql: Sql,
  settings: VolumeSettings,
  isByPath: boolean,
): Promise<void> {
  // Refuse first: the endpoint and keys of a new bucket would stop the snapshots that go to the old one.
  await newestClusterSnapshot(sql, settings);

  const existing = await readNamedVolume(sql, VOLUME, settings);
  const keepsItsKeys =
    existing !== null && (await compareSnapshotKeys(sql, settings)) === 'outdated';
  if (!keepsItsKeys)
    await writeStorageVolume(
      sql,
      { name: VOLUME, existing },
      settings,
      repositoryProperties(settings, isByPath),
    );

  try {
    await sql.query(`ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME ${sqlName(VOLUME)}`);
  } catch (error) {
    // Automated snapshots are on already (ClusterSnapshotAnalyzer.java), which is fine. Switching them off and on again
    // would delete the existing snapshot.
    if (error instanceof SqlFailure && /snapshot has been turn(ed)? on/i.test(error.message))
      return;
    throw error instanceof SqlFailure
      ? error.without(Object.values(settings.secrets ?? {}))
      : error;
  }
}

/**
 * Returns StarRocks' newest automatic snapshot, with the path to restore it from; null if it has not made one yet.
 * @throws DeployError E_BACKUP if the snapshots go to another location: no statement changes that of a storage volume
 */
export async function newestClusterSnapshot(
  sql: Sql,
  settings: VolumeSettings,
): Promise<{ readonly createdAt: Date; readonly path: string } | null> {
  const { location } = settings;
  const usedLocation = (await readNamedVolume(sql, VOLUME, settings))?.location ?? null;
  if (usedLocation !== null && !sameFolder(usedLocation, location))
    throw elsewhereError(usedLocation, location);

  const rows = await sql.query(
    'SELECT SNAPSHOT_NAME AS found, STORAGE_PATH AS place FROM information_schema.cluster_snapshots',
  );
  const snapshots = rows.flatMap(({ found: name = '', place: path = '' }) => {
    const createdAtMs = Number(/_(\d+)$/.exec(name)?.[1]);
    return createdAtMs > 0 ? [{ createdAt: new Date(createdAtMs), path }] : [];
  });

  const [newest = null] = snapshots.toSorted(
    (a, b) => b.createdAt.getTime() - a.createdAt.getTime(),
  );
  if (newest === null || newest.path.startsWith(location.replace(/\/*$/, '/'))) return newest;

  // The path is LOCATION/SERVICE_ID/meta/image/NAME (ClusterSnapshotUtils.java).
  throw elsewhereError(newest.path.replace(/\/[^/]+\/meta\/image\/[^/]+$/, ''), location);
}

/** A restart or an election ends the running job with this error (ClusterSnapshotMgr.java). The next job starts as usual. */
const INTERRUPTED_JOB_ERROR = /because of FE restart or leader change/;
/** The states of a job that has come to an end. StarRocks expires and deletes only snapshots that were finished. */
const ENDED_STATES = ['FINISHED', 'EXPIRED', 'DELETED', 'ERROR'];

/** @throws DeployError E_BACKUP if the last snapshot job that came to an end has failed */
export async function assertClusterSnapshotsWork(sql: Sql): Promise<void> {
  const rows = await sql.query(
    'SELECT JOB_ID, STATE, ERROR_MESSAGE FROM information_schema.cluster_snapshot_jobs',
  );
  const endedJobs = rows
    .map(({ JOB_ID: id, STATE: state = '', ERROR_MESSAGE: error = '' }) => ({
      id: Number(id),
      state,
      error,
    }))
    .filter(
      ({ state, error }) => ENDED_STATES.includes(state) && !INTERRUPTED_JOB_ERROR.test(error),
    );
  const [lastJob] = endedJobs.toSorted((a, b) => b.id - a.id);
  if (lastJob?.state !== 'ERROR') return;

  const why = lastJob.error.replace(/\.?\s*$/, '') || 'it does not say why';
  throw new DeployError({
    code: 'E_BACKUP',
    message: `StarRocks' last snapshot of the cluster has failed: ${why}.`,
    hint: 'While snapshots fail, StarRocks also deletes no old data from the bucket. Fix the cause, such as the endpoint or the keys under `backup`, and run this again, which passes them on. It succeeds once the next snapshot has, within half an hour.',
  });
}

const elsewhereError = (used: string, wanted: string): DeployError =>
  new DeployError({
    code: 'E_BACKUP',
    message: `StarRocks writes the snapshots of the cluster to ${used}, and not to ${wanted}.`,
    hint: `Write \`location: ${used}\` under \`backup\`. Or move the snapshots: run \`ADMIN SET AUTOMATED CLUSTER SNAPSHOT OFF\` and \`DROP STORAGE VOLUME IF EXISTS ${VOLUME}\`, then this command. OFF deletes the snapshot, so the cluster has none for up to half an hour.`,
  });
