import { DeployError } from '../error.ts';
import { begunBefore } from '../starrocks/backup/earlier-restore.ts';
import { type Backup, OBJECTS } from '../starrocks/backup/manifest.ts';
import { readPresent } from '../starrocks/backup/restore-database.ts';
import {
  asItWas,
  type Part,
  partName,
  planRestore,
  type Restoring,
  recoverAdvice,
} from '../starrocks/backup/restore-plan.ts';
import type { RowCounts } from '../starrocks/backup/row-counts.ts';
import type { BucketRun } from './bucket-run.ts';
import { otherBackupHint } from './check-backups.ts';
import { type Kept, withoutData } from './restore-definitions.ts';

/** The data of one database comes back. */
export interface RestoreStep {
  readonly plan: Restoring;
  /** Of its database in the backup. */
  readonly counts: RowCounts;
  /** An earlier run has sent its RESTORE. */
  readonly isBegun: boolean;
}

/**
 * Decides where each database comes back, and finds those that an earlier run has begun.
 * @throws DeployError E_RESTORE if the backup does not have the part, or if no name is free
 */
export async function restoreSteps(run: BucketRun, part: Part, backup: Backup, kept: Kept): Promise<RestoreStep[]> {
  const { sql } = run.connected;
  const present = await readPresent(sql);
  const isForeign = run.onlyReads || backup.foreign === true;
  const recover = isForeign ? null : recoverAdvice(part, present);
  if (recover !== null) run.notes.unshift(recover);
  const wanted = await wantedOf(run, part, backup, kept);
  const all = await readCounts(run, backup);
  const countsOf = ({ from }: Restoring): RowCounts => all.get(from) ?? {};
  const begun: Restoring[] = [];
  for (const plan of wanted) {
    const found = await begunBefore(plan, { sql, part, present, isForeign, counts: countsOf(plan) });
    if (found !== null) begun.push(found);
  }
  const others = wanted.filter(plan => !begun.some(({ from }) => from === plan.from));
  // Their old partitions may be expiring, so they come first.
  const plans = [...begun, ...planRestore(part, others, present)];
  return plans.map(plan => ({ plan, counts: countsOf(plan), isBegun: begun.includes(plan) }));
}

/** Names an older backup that has what this one lacks. */
async function wantedOf(run: BucketRun, part: Part, backup: Backup, kept: Kept): Promise<Restoring[]> {
  const lacking = withoutData(backup, kept);
  const onlyDefined = kept.definitions.databases.filter(name => !lacking.includes(name));
  try {
    return asItWas(part, backup, onlyDefined);
  } catch (error) {
    if (!(error instanceof DeployError) || part.kind === 'all') throw error;
    const hint = await otherBackupHint(run, backup, partName(part));
    throw hint.includes('--from') ? new DeployError({ ...error.problem, hint }) : error;
  }
}

/** If the bucket has lost them, the data can still come back. */
async function readCounts(run: BucketRun, { name }: Backup): Promise<ReadonlyMap<string, RowCounts>> {
  const text = await run.connected.bucket.find(`${name}/${OBJECTS.rows}`);
  try {
    return new Map(Object.entries(JSON.parse(text ?? '')));
  } catch {
    run.undone.push(`The backup ${name} has lost its numbers of rows, so no restored table is compared with it.`);
    return new Map();
  }
}
