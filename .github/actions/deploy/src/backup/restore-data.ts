import { plural } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../error.ts';
import { refusedChangeText } from '../starrocks/backup/definitions/change.ts';
import { suspendedExpiryNotes } from '../starrocks/backup/definitions/table-settings.ts';
import { type Backup, backupStartTime } from '../starrocks/backup/manifest.ts';
import { finishRestore, type RestoredTables, restoreDatabase } from '../starrocks/backup/restore-database.ts';
import { restoresAsCopy, swappableTable } from '../starrocks/backup/restore-plan.ts';
import { type BucketRun, utcMinuteText } from './bucket-run.ts';
import { markDamaged, otherBackupHint } from './check-backups.ts';
import { lostRowProblems } from './lost-rows.ts';
import { restoredTableSettings, type SavedDefinitions } from './restore-definitions.ts';
import type { RestoreStep } from './restore-steps.ts';

/** The backup that a restore reads, with its definitions and its repository in StarRocks. */
export interface RestoreSource {
  readonly backup: Backup;
  readonly kept: SavedDefinitions;
  readonly repository: string;
}

/**
 * Restores the data of one database, as the run's next step.
 * @returns null if that failed; the failure is then among the run's problems
 */
export async function restoreData(
  run: BucketRun,
  step: RestoreStep,
  origin: RestoreSource,
): Promise<RestoredTables | null> {
  const { plan, counts, isBegun } = step;
  const settings = restoredTableSettings(origin.kept, plan);
  const to = run.restoreContext(origin.repository);
  // One RESTORE gives all its tables the same number of replicas. Tables that had fewer are reduced afterwards.
  const had = settings.reduce((most, one) => Math.max(most, one.replicas), 0);
  const replicas = Math.min(had, run.storingBackendCount) || to.replicas;
  let restored: RestoredTables | null = null;
  try {
    await run.runSteps([plan], 'E_RESTORE', async () => {
      restored = await (isBegun ? finishRestore : restoreDatabase)(plan, counts, { ...to, replicas });
      reportExpiry(run, step, origin, restored);
      reportOffsets(run, step, origin);
      await reportRows(run, step, origin, restored);
      return comparisonText(restored);
    });
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_ROWS_LOST') throw error;
    const { backup } = origin;
    await markDamaged(run, backup.name, `StarRocks missed a file of ${plan.from} in a restore`);
    const what = plan.tables.length === 1 ? `${plan.from}.${plan.tables[0]?.from}` : plan.from;
    run.problems.push({ ...error.problem, hint: await otherBackupHint(run, backup, what) });
  }
  return restored;
}

function reportExpiry(
  run: BucketRun,
  { plan }: RestoreStep,
  { kept }: RestoreSource,
  { held, notHeld }: RestoredTables,
): void {
  run.undone.push(...notHeld.map(refusedChangeText));
  // An earlier run may have switched expiry off, and then only the backup has the original setting.
  const saved = new Map(restoredTableSettings(kept, plan).map(({ table, expiry }) => [table, expiry]));
  for (const [table, expiry] of held)
    run.notes.push(...suspendedExpiryNotes({ database: plan.to, table }, { ...saved.get(table), ...expiry }));
}

/** Reports both times, because a backup that was resumed a day later may have taken a new snapshot. */
function reportOffsets(run: BucketRun, { plan }: RestoreStep, { backup, kept }: RestoreSource): void {
  if (restoresAsCopy(plan) || !kept.definitions.loads.some(({ database }) => database === plan.from)) return;
  const [read, copied] = [backupStartTime(backup).toISOString(), plan.as_of].map(utcMinuteText);
  run.notes.push(`The offsets of the routine loads of ${plan.from} are as of ${read}, and its rows as of ${copied}.`);
}

async function reportRows(
  run: BucketRun,
  { plan, isBegun }: RestoreStep,
  { backup }: RestoreSource,
  restored: RestoredTables,
): Promise<void> {
  const lost = lostRowProblems(table => `${plan.to}.${table}`, restored);
  // Never offer to swap in a table that lacks rows.
  run.beside = lost.length === 0 ? swappableTable(plan) : null;
  if (run.beside !== null) run.notes.push(`To swap it in: npm run restore -- ${run.beside} --swap`);
  const [first] = plan.tables.filter(({ to }) => restored.tables.get(to)?.lost.length !== 0);
  if (first === undefined) return;
  const what = `${plan.from}.${first.from}`;
  // A resumed restore does not blame the backup: a partition may have been dropped since the earlier run.
  if (!isBegun) await markDamaged(run, backup.name, `${what} came back without all its rows`);
  const hint = isBegun ? EXPIRED_SINCE_HINT : await otherBackupHint(run, backup, what);
  run.problems.push(...lost.map(one => ({ ...one, hint })));
}

const EXPIRED_SINCE_HINT =
  'StarRocks may have deleted old partitions since the earlier run. Restore that table again: it comes back beside this one.';

function comparisonText({ tables }: RestoredTables): string {
  const all = [...tables.values()];
  const sum = (of: 'equal' | 'unknown') => all.reduce((total, one) => total + one[of], 0);
  const unknown = sum('unknown');
  const rest = unknown === 0 ? '' : `; ${unknown} could not be compared`;
  return `${plural(sum('equal'), 'partition has', 'partitions have')} all rows${rest}`;
}
