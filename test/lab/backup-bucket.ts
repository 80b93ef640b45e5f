import { type S3Server, startS3 } from '../sandbox/s3.ts';
import type { Lab } from './lab.ts';

export interface BackupBucket extends S3Server {
  /** The variables of a run that hold its keys. */
  readonly env: Readonly<Record<string, string>>;
  /** The key `backup` of cluster.yaml. */
  readonly backup: object;
}

/** Starts a bucket for backups at the first address of the lab's network, where its machines reach this one. */
export async function startBackupBucket({ subnet }: Lab): Promise<BackupBucket> {
  const s3 = await startS3({ address: subnet.replace('.0/24', '.1'), bucket: 'backups' });
  // The server reads `fault` from its own object, so a copy would not do.
  return Object.assign(s3, {
    env: { BACKUP_ID: s3.keys.access_key, BACKUP_KEY: s3.keys.secret_key },
    backup: {
      location: 's3://backups/lab',
      properties: { 'aws.s3.endpoint': s3.endpoint },
      secrets: { 'aws.s3.access_key': 'BACKUP_ID', 'aws.s3.secret_key': 'BACKUP_KEY' },
    },
  });
}
