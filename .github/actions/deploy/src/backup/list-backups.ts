import type { Env } from '../github/client.ts';
import { prepareRunWithoutSql, type RunInput } from '../run/start.ts';
import type { Backup } from '../starrocks/backup/manifest.ts';
import { clusterIdentity, markForeignBackups } from '../starrocks/backup/whose-backup.ts';
import { BackupConnections } from './connected.ts';

/** Returns the backups in the bucket, the newest first. Needs one machine, and no StarRocks on it. */
export async function listBackups(input: RunInput, env: Env): Promise<Backup[]> {
  const options = await prepareRunWithoutSql(input, env);
  const connected = new BackupConnections(options);
  try {
    await connected.connect();
    const all = await connected.bucket.backups();
    // The user has named the other cluster, so its backups need no mark as foreign.
    return options.source === undefined ? markForeignBackups(all, clusterIdentity(null, connected.hosts)) : all;
  } finally {
    await connected.machines.close();
  }
}
