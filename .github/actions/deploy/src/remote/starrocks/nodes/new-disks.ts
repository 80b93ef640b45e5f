import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';

/** Groovy. A new BE reports its disks just after its first heartbeat, so the script waits up to 10 s for that. */
const SCRIPT = [
  'def cluster = globalState.nodeMgr.clusterInfo',
  'def isUnreported = { be -> be.alive && !be.disks.values().any { it.hasPathHash() } }',
  'for (int i = 0; i < 20 && cluster.backends.any(isUnreported); i++) sleep(500)',
  'cluster.backends.each { be -> cluster.updatePathInfo(new ArrayList(be.disks.values()), []) }',
].join('; ');

/**
 * Lets the leader refuse loads into the full disks of BEs that have joined under it. The leader checks loads against a
 * list of disks in its memory, and puts a copy of a new disk there that never gets its size (Backend.updateDisks). Only
 * another leader, or this script, lists the disk itself. The script writes no metadata, and may be repeated.
 */
export async function showNewDisksToLeader(sql: SqlConnection): Promise<void> {
  await sql.query(`ADMIN EXECUTE ON FRONTEND ${sqlLiteral(SCRIPT)}`);
}
