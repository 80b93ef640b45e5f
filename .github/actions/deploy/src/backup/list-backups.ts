import type { Env } from '../github/client.ts';
import { prepareWithoutSql, type RunInput } from '../run/start.ts';
import type { Backup } from '../starrocks/backup/manifest.ts';
import { identityOf, withOwners } from '../starrocks/backup/whose-backup.ts';
import { Connected } from './connected.ts';

/** Returns the backups in the bucket, the newest first. Needs one machine, and no StarRocks on it. */
export async function listBackups(input: RunInput, env: Env): Promise<Backup[]> {
  const options = await prepareWithoutSql(input, env);
  const connected = new Connected(options);
  try {
    await connected.connect();
    const all = await connected.bucket.backups();
    // The user has named the other cluster, so its backups need no mark as foreign.
    return options.source === undefined ? withOwners(all, identityOf(null, connected.hosts)) : all;
  } finally {
    await connected.machines.close();
  }
}
