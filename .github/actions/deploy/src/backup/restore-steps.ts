import { DeployError } from '../error.ts';
import { findEarlierRestore } from '../starrocks/backup/earlier-restore.ts';
import { BACKUP_OBJECTS, type Backup } from '../starrocks/backup/manifest.ts';
import { readExistingTables } from '../starrocks/backup/restore-database.ts';
import {
  planRestore,
  plansUnderOriginalNames,
  type RestorePlan,
  type RestoreScope,
  recoverAdvice,
  restoreScopeName,
} from '../starrocks/backup/restore-plan.ts';
import type { RowCounts } from '../starrocks/backup/row-counts.ts';
import type { BucketRun } from './bucket-run.ts';
import { otherBackupHint } from './check-backups.ts';
import { databasesWithoutSnapshot, type SavedDefinitions } from './restore-definitions.ts';

/** The restore of one database's data. */
export interface RestoreStep {
  readonly plan: RestorePlan;
  /** The row counts that the backup recorded for this database. */
  readonly counts: RowCounts;
  /** An earlier run has sent its RESTORE. */
  readonly isBegun: boolean;
}

/**
 * Decides under which name each database is restored, and finds the restores that an earlier run began.
 * @throws DeployError E_RESTORE if the backup lacks the requested part, or if no name is free
 */
export async function planRestoreSteps(
  run: BucketRun,
  part: RestoreScope,
  backup: Backup,
  kept: SavedDefinitions,
): Promise<RestoreStep[]> {
  const { sql } = run.connected;
  const present = await readExistingTables(sql);
  const isForeign = run.isReadOnly || backup.foreign === true;
  const recover = isForeign ? null : recoverAdvice(part, present);
  if (recover !== null) run.notes.unshift(recover);
  const wanted = await requestedRestores(run, part, backup, kept);
  const all = await readCounts(run, backup);
  const countsOf = ({ from }: RestorePlan): RowCounts => all.get(from) ?? {};
  const begun: RestorePlan[] = [];
  for (const plan of wanted) {
    const found = await findEarlierRestore(plan, { sql, part, present, isForeign, counts: countsOf(plan) });
    if (found !== null) begun.push(found);
  }
  const others = wanted.filter(plan => !begun.some(({ from }) => from === plan.from));
  // Finish the begun restores first: StarRocks may be expiring their old partitions.
  const plans = [...begun, ...planRestore(part, others, present)];
  return plans.map(plan => ({ plan, counts: countsOf(plan), isBegun: begun.includes(plan) }));
}

/** If this backup lacks the requested part, the error names another backup that has it. */
async function requestedRestores(
  run: BucketRun,
  part: RestoreScope,
  backup: Backup,
  kept: SavedDefinitions,
): Promise<RestorePlan[]> {
  const lacking = databasesWithoutSnapshot(backup, kept);
  const onlyDefined = kept.definitions.databases.filter(name => !lacking.includes(name));
  try {
    return plansUnderOriginalNames(part, backup, onlyDefined);
  } catch (error) {
    if (!(error instanceof DeployError) || part.kind === 'all') throw error;
    const hint = await otherBackupHint(run, backup, restoreScopeName(part));
    throw hint.includes('--from') ? new DeployError({ ...error.problem, hint }) : error;
  }
}

/** Does not fail if the bucket has lost the row counts, because the data can still be restored. */
async function readCounts(run: BucketRun, { name }: Backup): Promise<ReadonlyMap<string, RowCounts>> {
  const text = await run.connected.bucket.find(`${name}/${BACKUP_OBJECTS.rows}`);
  try {
    return new Map(Object.entries(JSON.parse(text ?? '')));
  } catch {
    run.undone.push(`The backup ${name} has lost its numbers of rows, so no restored table is compared with it.`);
    return new Map();
  }
}
