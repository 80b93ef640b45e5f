import { readDefinitions, unreadDefinitionText } from '../starrocks/backup/definitions/definitions.ts';
import { BACKUP_OBJECTS } from '../starrocks/backup/manifest.ts';
import type { BucketRun } from './bucket-run.ts';

/**
 * Saves the definitions that StarRocks' snapshots omit. Nothing else may use the SQL session meanwhile.
 * @param name the backup's name
 */
export async function saveDefinitions(run: BucketRun, name: string): Promise<void> {
  run.doing('reading users, grants and views');
  const definitions = await readDefinitions(run.connected.sql);
  run.undone.push(...definitions.untold.map(unreadDefinitionText));
  await run.writeJson(`${name}/${BACKUP_OBJECTS.catalog}`, definitions);
}
