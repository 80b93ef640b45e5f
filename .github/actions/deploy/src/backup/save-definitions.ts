import { readDefinitions, untoldText } from '../starrocks/backup/definitions/definitions.ts';
import { OBJECTS } from '../starrocks/backup/manifest.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * Writes into a backup what StarRocks leaves out of its snapshots. No other work may speak to the cluster meanwhile.
 * @param name of the backup
 */
export async function saveDefinitions(run: BucketRun, name: string): Promise<void> {
  run.doing('reading users, grants and views');
  const definitions = await readDefinitions(run.connected.sql);
  run.undone.push(...definitions.untold.map(untoldText));
  await run.writeJson(`${name}/${OBJECTS.catalog}`, definitions);
}
