import { DeployError } from '../error.ts';
import type { ClusterMachines } from '../run/fleet.ts';
import { openBackupBucket } from '../run/look-at-backups.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { BackupBucket } from '../starrocks/backup/backup-bucket.ts';
import { type VolumeSettings, volumeSettings } from '../starrocks/storage-volume.ts';

/** About two minutes in all: less than the work that a failed request would waste. */
const RETRY_PAUSES_MS = [100, 300, 900, 3000, 9000, 20_000, 30_000, 30_000, 30_000];

/**
 * Returns the settings and the bucket of this run's backups: those of cluster.yaml, or those of another cluster.
 * @throws DeployError if cluster.yaml names no location for backups
 */
export function openBackupLocation(
  { desired, source, service_secrets = {}, signal }: RunOptions,
  machines: ClusterMachines,
): { readonly settings: VolumeSettings; readonly bucket: BackupBucket } {
  const { backup, timeouts } = desired.cluster;
  const settings = source ?? (backup && volumeSettings(backup, service_secrets));
  const { cluster } = source ?? desired.cluster;
  if (settings !== undefined)
    return {
      settings,
      bucket: openBackupBucket(machines, { cluster, timeouts }, settings, { pausesMs: RETRY_PAUSES_MS, signal }),
    };
  throw new DeployError({
    code: 'E_BACKUP',
    message: 'cluster.yaml does not say where backups go.',
    hint: 'Write `location`, `properties` and `secrets` under `backup`, and run `npm run compile`. .github/actions/deploy/docs/backup.md shows how.',
  });
}
