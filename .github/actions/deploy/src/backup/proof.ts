import { DeployError } from '../error.ts';
import { BACKUP_OBJECTS } from '../starrocks/backup/manifest.ts';
import type { RestoredTables } from '../starrocks/backup/restore-database.ts';
import type { BucketRun } from './bucket-run.ts';

/** Whether some rows were restored and none is missing. Empty tables prove nothing. */
export const provesBackup = (all: readonly RestoredTables[]): boolean => {
  const tables = all.flatMap(one => [...one.tables.values()]);
  return tables.every(({ lost }) => lost.length === 0) && tables.some(({ rows }) => rows > 0);
};

/** The tables that a restore returned unchanged. */
export interface BackupProof {
  /** The number of rows, by table. */
  readonly rows: Readonly<Record<string, number>>;
  /** Tables whose values were compared with the original too. */
  readonly values: readonly string[];
}

/**
 * Records in the bucket that a restore of this backup succeeded. If that fails, the report gets a note.
 * @param name the backup's name
 */
export async function recordProof(run: BucketRun, name: string, proof: BackupProof): Promise<void> {
  if (run.isReadOnly) return;
  try {
    await run.writeJson(`${name}/${BACKUP_OBJECTS.proof}`, { format: 1, at: new Date().toISOString(), ...proof });
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    run.notes.push(`The bucket does not know yet that this backup has proven itself. ${error.problem.message}`);
  }
}
