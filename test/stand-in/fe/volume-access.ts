import { randomUUID } from 'node:crypto';
import { asksBuckets } from '../releases.ts';
import { askBucket, writeObject } from './bucket-access.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { SqlError } from './sql-error.ts';
import type { StorageVolume } from './storage-volumes.ts';

/**
 * Writes an empty file to each location of the volume, and removes it again, if this release does that before it accepts
 * a volume (StorageVolumeAccessChecker.java). Throws SqlError if a location refuses. The stand-in believes every login
 * that is not a pair of keys for S3.
 */
export async function checkAccess(fe: FrontendProcess, volume: StorageVolume): Promise<void> {
  const isChecked =
    fe.config.run_mode === 'shared_data' && fe.config.isOn('enable_storage_volume_access_check');
  if (!asksBuckets(fe.release) || !isChecked || volume.type !== 'S3') return;
  const { 'aws.s3.access_key': access_key, 'aws.s3.secret_key': secret_key } = volume.params;
  if (access_key === undefined || secret_key === undefined) return;
  for (const location of volume.locations) {
    const name = `.starrocks_sv_access_check_${randomUUID()}`;
    const refusal = await writeObject(fe, { location, params: volume.params }, name, '');
    if (refusal === null) {
      await askBucket(fe, { location, params: volume.params }, 'DELETE', name).catch(() => {});
      continue;
    }
    const where = `storage volume: '${volume.name}', type: '${volume.type}', location: '${location}'`;
    throw new SqlError(`Storage volume accessibility check failed. ${where}, error: ${refusal}`);
  }
}
