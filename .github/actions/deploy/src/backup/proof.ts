import { DeployError } from '../error.ts';
import { OBJECTS } from '../starrocks/backup/manifest.ts';
import type { Restored } from '../starrocks/backup/restore-database.ts';
import type { BucketRun } from './bucket-run.ts';

/** Whether rows have come back, and none is missing. Empty tables prove nothing. */
export const isProof = (all: readonly Restored[]): boolean => {
  const tables = all.flatMap(one => [...one.tables.values()]);
  return tables.every(({ lost }) => lost.length === 0) && tables.some(({ rows }) => rows > 0);
};

/** Tables that a restore has brought back unchanged. */
export interface Proof {
  /** By table. */
  readonly rows: Readonly<Record<string, number>>;
  /** Tables whose values were compared with the original too. */
  readonly values: readonly string[];
}

/**
 * Notes in the bucket that a backup has proven itself. If that fails, the report says so.
 * @param name of the backup
 */
export async function noteProof(run: BucketRun, name: string, proof: Proof): Promise<void> {
  if (run.onlyReads) return;
  try {
    await run.writeJson(`${name}/${OBJECTS.proof}`, { format: 1, at: new Date().toISOString(), ...proof });
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    run.notes.push(`The bucket does not know yet that this backup has proven itself. ${error.problem.message}`);
  }
}
