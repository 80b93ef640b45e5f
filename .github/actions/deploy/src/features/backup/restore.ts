import { plural } from '#compiler/diagnostics/message-text.ts';
import { DeployError } from '../../base/error.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { readExistingTables } from '../../remote/starrocks/databases.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { ProgressCallback } from '../../run/converge-types.ts';
import type { RunInput } from '../../run/prepare-run.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import {
  BackupOrRestoreRun,
  type BackupRunTestOverrides,
  prepareBackupOrRestoreOptions,
  utcMinuteText,
} from './backup-or-restore-run.ts';
import { checkBackupFilesBeforeRestore, markBackupDamaged, suggestAlternativeBackup } from './check-backups.ts';
import { BACKUP_FILE_NAMES, type Backup, backupStartTime, selectionIncludesDatabases } from './decide/manifest.ts';
import {
  originalNameOfRestoredCopy,
  parseRestoreScope,
  planRestoreToOriginalNames,
  type RestorePlan,
  type RestoreScope,
  recycleBinAdvice,
  resolveRestoreNameConflicts,
  restoreScopeName,
  restoresUnderDifferentName,
  scopeHasDatabase,
} from './decide/restore-plan.ts';
import {
  databasesWithoutSnapshot,
  parseSavedDefinitions,
  restoreDefinitions,
  restoredTableSettings,
  type SavedDefinitions,
} from './definitions/restore-definitions.ts';
import { rejectedSqlChangeMessage } from './definitions/sql-changes.ts';
import { reenablePartitionExpiryHints } from './definitions/tables-and-views.ts';
import { fetchMetadata } from './fe-metadata.ts';
import { chooseBackup } from './find-backups.ts';
import type { RowCounts } from './starrocks/partitions.ts';
import {
  findEarlierRestore,
  finishRestore,
  missingRowsProblems,
  RESTORE_INTERRUPTED_PROBLEM,
  type RestoredTables,
  restoreDatabase,
} from './starrocks/restore-database.ts';
import { swapRestoredTable } from './swap-table.ts';
import { isRestoreVerified, recordTestRestore } from './test-restore.ts';

/** The part of a backup that the user asks to restore. */
export interface RestoreRequest {
  /** `all`, a database, or a table as `sales.orders`. */
  readonly what: string;
  /** Name of the backup; '' for the newest. */
  readonly from: string;
  /**
   * `data`, the default, restores `what`. `swap` replaces the table `what` with its restored copy. `metadata` downloads
   * the FE metadata onto a machine.
   */
  readonly task?: 'data' | 'swap' | 'metadata';
}

/**
 * Restores data from the bucket, and compares it with the backup. Never overwrites a table.
 * @throws DeployError for a problem that a person must fix first
 */
export async function restore(
  input: RunInput,
  wanted: RestoreRequest,
  env: ProcessEnvironment,
  onProgress: ProgressCallback,
  signal: AbortSignal,
): Promise<RunReport> {
  return runRestore(await prepareBackupOrRestoreOptions('A restore', input, env, onProgress, signal), wanted);
}

/** Runs a restore with prepared options, and returns its report. */
export function runRestore(
  options: RunOptions,
  wanted: RestoreRequest,
  means?: BackupRunTestOverrides,
): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, means);
  const { task, what, from } = wanted;
  if (task === 'swap') return run.report(swapRestoredTable(run, what), RUN_INTERRUPTED);
  if (task === 'metadata') return run.report(fetchMetadata(run, from), RUN_INTERRUPTED);
  return run.report(restoreFromBackup(run, wanted), RESTORE_INTERRUPTED_PROBLEM);
}

const RUN_INTERRUPTED = { code: 'E_CANCELLED', message: 'The run was interrupted.', hint: 'Run it again.' } as const;

async function restoreFromBackup(run: BackupOrRestoreRun, { what, from }: RestoreRequest): Promise<void> {
  const { options } = run;
  const part = parseRestoreScope(what, options.databases);
  await run.observe();
  const backup = await chooseBackup(run, from, part.kind === 'all' ? undefined : one => mayHave(one, part.database));
  const file = backup.format === 1 ? BACKUP_FILE_NAMES.definitions : BACKUP_FILE_NAMES.catalog;
  const kept = parseSavedDefinitions(backup.format, await run.connected.bucket.find(`${backup.name}/${file}`));
  const steps = await planRestoreSteps(run, part, backup, kept);
  const plans = steps.map(({ plan }) => plan);
  await checkBackupFilesBeforeRestore(run, backup, plans);
  run.plan([
    ...steps.map(({ plan, isBegun }) => ({
      title: `${isBegun ? 'finish the restore of' : 'restore'} ${restoreName(plan)}`,
      reason: isBegun ? 'an earlier run has begun it' : `as of ${utcMinuteText(plan.as_of)}`,
    })),
    { title: definitionsStepTitle(part, plans), reason: 'StarRocks leaves them out of its snapshots' },
  ]);
  const tables = plural(plans.flatMap(one => one.tables).length, 'table');
  const told = `${part.kind === 'all' ? tables : plans.map(restoreName).join() || restoreScopeName(part)} from the backup ${backup.name}`;
  run.headline = `would restore ${told}, and write over nothing`;
  run.undone.push(...missingDataNotes(backup, part));
  if (options.dryRun) return;

  await restoreAll(run, part, steps, { backup, kept, repository: await run.openRepository() });
  const left = run.undone.length === 0 ? '' : ', but not all is as it was';
  run.headline = `restored ${told}${left}`;
  run.doing(null);
}

/**
 * Whether a backup may hold the database. A backup without any data does not count: after a cluster was lost and
 * rebuilt, a scheduled run may have backed up the new, still empty cluster.
 */
const mayHave = ({ chosen, databases }: Backup, database: string): boolean =>
  selectionIncludesDatabases(chosen, [database]) && Object.keys(databases).length > 0;

async function restoreAll(
  run: BackupOrRestoreRun,
  part: RestoreScope,
  steps: readonly RestoreStep[],
  origin: RestoreSource,
): Promise<void> {
  const { backup, kept } = origin;
  const all: RestoredTables[] = [];
  const failed: string[] = [];
  for (const step of steps) {
    const restored = await restoreData(run, step, origin);
    if (restored === null) failed.push(step.plan.from);
    else all.push(restored);
  }
  if (failed.length === 0 && isRestoreVerified(all)) await recordRestoreAsProof(run, backup, all);
  if (failed.length > 0 && part.kind !== 'all') return;
  const back = {
    scope: part,
    backends: run.storingBackendCount,
    plans: steps.map(({ plan }) => plan),
    failed: [...failed, ...databasesWithoutSnapshot(backup, kept)],
    isResumed: steps.some(({ isBegun }) => isBegun),
  };
  await run.runSteps([back], 'E_RESTORE', async () => {
    const results = await restoreDefinitions(run.connected.sql, kept, back, what => run.doing(what));
    const said = (kinds: RegExp) => [
      ...new Set(results.flatMap(one => (kinds.test(one.kind) && 'message' in one && one.message) || [])),
    ];
    const undone = said(/differs|left-out|not-compared/);
    run.notes.push(...said(/verified|present/));
    run.undone.push(...undone);
    return undone.length === 0
      ? 'as the backup has them'
      : `${plural(undone.length, 'thing is', 'things are')} not as before`;
  });
}

async function recordRestoreAsProof(
  run: BackupOrRestoreRun,
  { name }: Backup,
  all: readonly RestoredTables[],
): Promise<void> {
  const rows = Object.fromEntries(all.flatMap(one => [...one.tables].map(([table, { rows }]) => [table, rows])));
  await recordTestRestore(run, name, { rows, values: [] });
  await publishBackupMetrics(run);
}

function restoreName({ from, to, tables, isWhole }: RestorePlan): string {
  const [table] = tables;
  if (isWhole) return from;
  if (from !== to || table === undefined) return `${from} as ${to}`;
  return table.from === table.to ? `${from}.${table.from}` : `${from}.${table.from} as ${to}.${table.to}`;
}

function definitionsStepTitle(part: RestoreScope, plans: readonly RestorePlan[]): string {
  if (plans.some(restoresUnderDifferentName)) return 'restore replicas and colocation, and no grants';
  return `restore ${{ all: 'users, grants, views', database: 'grants, views', table: 'grants' }[part.kind]} and settings`;
}

/** Returns a sentence about the wanted tables and databases that StarRocks could not copy into this backup. */
function missingDataNotes({ name, missing }: Backup, part: RestoreScope): string[] {
  const isWanted = (what: string): boolean => part.kind !== 'table' && scopeHasDatabase(part, what.split('.')[0] ?? '');
  const names = missing.map(one => one.what).filter(isWanted);
  return names.length === 0 ? [] : [`The backup ${name} lacks ${names.join(', ')}. Try an older one with \`--from\`.`];
}

/** The restore of one database's data. */
interface RestoreStep {
  readonly plan: RestorePlan;
  /** The row counts that the backup recorded for this database. */
  readonly counts: RowCounts;
  /** True if an earlier run has already sent the RESTORE statement for this database. */
  readonly isBegun: boolean;
}

/**
 * Decides under which name each database is restored, and finds the restores that an earlier run began.
 * @throws DeployError E_RESTORE if the backup lacks the requested part, or if no name is free
 */
async function planRestoreSteps(
  run: BackupOrRestoreRun,
  part: RestoreScope,
  backup: Backup,
  kept: SavedDefinitions,
): Promise<RestoreStep[]> {
  const { sql } = run.connected;
  const present = await readExistingTables(sql);
  const isForeign = run.isReadOnly || backup.foreign === true;
  const recover = isForeign ? null : recycleBinAdvice(part, present);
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
  // Finish the restores of earlier runs first. Their tables may still have partition expiry switched on, so StarRocks
  // may be deleting their old partitions.
  const plans = [...begun, ...resolveRestoreNameConflicts(part, others, present)];
  return plans.map(plan => ({ plan, counts: countsOf(plan), isBegun: begun.includes(plan) }));
}

/**
 * Returns a restore plan for each requested database, under the original names. If the backup lacks the requested
 * database or table, the error names another backup that has it.
 */
async function requestedRestores(
  run: BackupOrRestoreRun,
  part: RestoreScope,
  backup: Backup,
  kept: SavedDefinitions,
): Promise<RestorePlan[]> {
  const lacking = databasesWithoutSnapshot(backup, kept);
  const onlyDefined = kept.definitions.databases.filter(name => !lacking.includes(name));
  try {
    return planRestoreToOriginalNames(part, backup, onlyDefined);
  } catch (error) {
    if (!(error instanceof DeployError) || part.kind === 'all') throw error;
    const hint = await suggestAlternativeBackup(run, backup, restoreScopeName(part));
    throw hint.includes('--from') ? new DeployError({ ...error.problem, hint }) : error;
  }
}

/**
 * Reads the row counts of a backup. Does not fail if the bucket has lost them, because the data can still be restored.
 */
async function readCounts(run: BackupOrRestoreRun, { name }: Backup): Promise<ReadonlyMap<string, RowCounts>> {
  const text = await run.connected.bucket.find(`${name}/${BACKUP_FILE_NAMES.rows}`);
  try {
    return new Map(Object.entries(JSON.parse(text ?? '')));
  } catch {
    run.undone.push(`The backup ${name} has lost its numbers of rows, so no restored table is compared with it.`);
    return new Map();
  }
}

/** The backup that a restore reads, with its definitions and its repository in StarRocks. */
interface RestoreSource {
  readonly backup: Backup;
  readonly kept: SavedDefinitions;
  readonly repository: string;
}

/**
 * Restores the data of one database, as the run's next step.
 * @returns null if that failed; the failure is then among the run's problems
 */
async function restoreData(
  run: BackupOrRestoreRun,
  step: RestoreStep,
  origin: RestoreSource,
): Promise<RestoredTables | null> {
  const { plan, counts, isBegun } = step;
  const settings = restoredTableSettings(origin.kept, plan);
  const to = run.restoreContext(origin.repository);
  // Restore with the highest number of replicas among the tables, because one RESTORE gives all of them the same
  // number. Tables that had fewer are reduced afterwards.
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
    await markBackupDamaged(run, backup.name, `StarRocks missed a file of ${plan.from} in a restore`);
    const what = plan.tables.length === 1 ? `${plan.from}.${plan.tables[0]?.from}` : plan.from;
    run.problems.push({ ...error.problem, hint: await suggestAlternativeBackup(run, backup, what) });
  }
  return restored;
}

function reportExpiry(
  run: BackupOrRestoreRun,
  { plan }: RestoreStep,
  { kept }: RestoreSource,
  { held, notHeld }: RestoredTables,
): void {
  run.undone.push(...notHeld.map(rejectedSqlChangeMessage));
  // Also read the partition expiry settings from the backup. An earlier run may have switched them off on the restored
  // table, and then only the backup has the original values.
  const saved = new Map(restoredTableSettings(kept, plan).map(({ table, expiry }) => [table, expiry]));
  for (const [table, expiry] of held)
    run.notes.push(...reenablePartitionExpiryHints({ database: plan.to, table }, { ...saved.get(table), ...expiry }));
}

/**
 * Adds a note to the report that says when the backup read the Kafka offsets of routine loads, and when it copied the
 * rows. These times can be far apart, because a backup that was resumed a day later may have taken a new snapshot.
 */
function reportOffsets(run: BackupOrRestoreRun, { plan }: RestoreStep, { backup, kept }: RestoreSource): void {
  if (restoresUnderDifferentName(plan) || !kept.definitions.loads.some(({ database }) => database === plan.from))
    return;
  const [read, copied] = [backupStartTime(backup).toISOString(), plan.as_of].map(utcMinuteText);
  run.notes.push(`The offsets of the routine loads of ${plan.from} are as of ${read}, and its rows as of ${copied}.`);
}

async function reportRows(
  run: BackupOrRestoreRun,
  { plan, isBegun }: RestoreStep,
  { backup }: RestoreSource,
  restored: RestoredTables,
): Promise<void> {
  const lost = missingRowsProblems(table => `${plan.to}.${table}`, restored);
  // Offer to replace the original table with its restored copy only if the copy has all its rows.
  run.beside = lost.length === 0 ? originalNameOfRestoredCopy(plan) : null;
  if (run.beside !== null) run.notes.push(`To swap it in: npm run restore -- ${run.beside} --swap`);
  const [first] = plan.tables.filter(({ to }) => restored.tables.get(to)?.lost.length !== 0);
  if (first === undefined) return;
  const what = `${plan.from}.${first.from}`;
  // Mark the backup as damaged, unless an earlier run began this restore: rows may then be missing only because a
  // partition was dropped since that run.
  if (!isBegun) await markBackupDamaged(run, backup.name, `${what} came back without all its rows`);
  const hint = isBegun ? EXPIRED_SINCE_HINT : await suggestAlternativeBackup(run, backup, what);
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
