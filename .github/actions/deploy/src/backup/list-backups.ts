import type { Env } from '../github/client.ts';
import { prepareWithoutSql, type RunInput } from '../run/start.ts';
import type { Backup } from '../starrocks/backup/manifest.ts';
import { Connected } from './connected.ts';

/** Returns the backups in the bucket, the newest first. Needs one machine, and no StarRocks on it. */
export async function listBackups(input: RunInput, env: Env): Promise<Backup[]> {
  const connected = new Connected(await prepareWithoutSql(input, env));
  try {
    await connected.connect();
    return await connected.bucket.backups();
  } finally {
    await connected.machines.close();
  }
}
