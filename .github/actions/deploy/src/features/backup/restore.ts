import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { plural } from '#compiler/diagnostics/message-text.ts';
import { readExistingTables } from '../../remote/starrocks/databases.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import { BackupOrRestoreRun, type BackupRunTestOverrides, type RunConclusion } from './backup-or-restore-run.ts';
import { checkBackupFilesBeforeRestore, markBackupProven } from './check-backups.ts';
import { backupHolds, chooseBackup, restoreCommand } from './decide/choose-backup.ts';
import { decideRestore, type RestoreDecision, type RestoreWorld } from './decide/decide-restore.ts';
import { backupStartTime, utcMinuteText } from './decide/manifest.ts';
import {
  namesAllDatabases,
  parseRestoreScope,
  type RestorePlan,
  type RestoreScope,
  recycleBinAdvice,
  restorePlanText,
  restoreScopeName,
  restoresUnderDifferentName,
} from './decide/restore-plan.ts';
import type { RestoreJob } from './decide/restore-record.ts';
import { isGoodResult, openResult, provesBackup, restoreHeadline } from './decide/verdict.ts';
import {
  type DefinitionsTarget,
  databasesWithoutSnapshot,
  describeRightsToRestore,
  restoreDefinitions,
  type SavedDefinitions,
  withSnapshotOffsets,
} from './definitions/restore-definitions.ts';
import { DataRestorer, readRestoreRecord } from './restore-data.ts';
import { RESTORE_INTERRUPTED_PROBLEM, readRestoreJob } from './starrocks/restore-job.ts';
import { swapRestoredTable } from './swap-table.ts';

/** The part of a backup that the user asks to restore. */
export interface RestoreRequest {
  /** `all`, a database, or a table as `sales.orders`. */
  readonly scopeText: string;
  /** Name of the backup; '' for the newest. */
  readonly backupName: string;
  /**
   * `data`, the default, restores `what`. `swap` replaces the table `what` with its restored copy. `metadata` downloads
   * the FE metadata onto a machine.
   */
  readonly task?: 'data' | 'swap' | 'metadata';
}

/** Restores data from the bucket, and compares it with the backup. Never overwrites a table. */
export function runRestore(
  options: RunOptions,
  wanted: RestoreRequest,
  means?: BackupRunTestOverrides,
): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, means);
  const { task, scopeText } = wanted;
  const from = options.externalBackups?.backupName ?? wanted.backupName;
  if (task === 'swap') return run.report(swapRestoredTable(run, scopeText), RUN_INTERRUPTED);
  if (task === 'metadata') return run.report(restoreMetadata(run, from), RUN_INTERRUPTED);
  return run.report(restoreFromBackup(run, scopeText, from), RESTORE_INTERRUPTED_PROBLEM);
}

const RUN_INTERRUPTED = { code: 'E_CANCELLED', message: 'The run was interrupted.', hint: 'Run it again.' } as const;

/** The story of a restore. */
async function restoreFromBackup(run: BackupOrRestoreRun, what: string, backupName: string): Promise<RunConclusion> {
  const { options, access } = run;
  const scope = parseRestoreScope(what, options.databases);
  const declared = options.externalBackups === undefined ? options.desired.cluster.backup?.databases : undefined;

  const world = await observeForRestore(run);
  const nameIsTaken = adviseRecycleBin(run, scope, world);
  const databases = namesAllDatabases(options.databases) ? undefined : (options.databases ?? declared);
  const decision = decideRestore({ scope, backupName, databases }, world);
  const plans = decision.steps.map(({ plan }) => plan);
  const backup = await checkBackupFilesBeforeRestore(run, decision.backup, plans);
  const part = showDecision(run, scope, decision);
  const savedDefinitions = withSnapshotOffsets(await access.bucket.definitionsOf(backup), backup);
  const definitions = definitionsStep(run, scope, decision, savedDefinitions);
  if (options.dryRun) {
    await definitions.show();
    return { headline: `would restore ${part}, and overwrite nothing` };
  }

  const rowCountsByDatabase = await access.bucket.rowCountsOf(backup);
  const restorer = new DataRestorer(
    run,
    { backup, rowCountsByDatabase, savedDefinitions, catalog: world },
    await run.openRepository(),
  );
  const failed: string[] = [];
  for (const step of decision.steps) if (!(await restorer.restore(step))) failed.push(step.plan.sourceDatabase);
  if (failed.length === 0) nameIsTaken();
  if (failed.length === 0 || scope.kind === 'all') await definitions.restore(failed);
  await restorer.finish();

  if (provesBackup(run.results)) {
    await markBackupProven(run, backup, run.results);
    await publishBackupMetrics(run);
  }
  return { headline: restoreHeadline(part, run.results), ...offerSwap(run, scope, plans) };
}

/**
 * Advises RECOVER, also if the run is then refused. A cluster that was founded anew has nothing to recover.
 * @returns a function that rewords the advice once the restore has taken the name
 */
function adviseRecycleBin({ notes }: BackupOrRestoreRun, scope: RestoreScope, world: RestoreWorld): () => void {
  // A name that no backup has is more likely a slip than something that was dropped.
  const isKnown = world.backups.some(one => backupHolds(one, restoreScopeName(scope)));
  const hasOwn = world.backups.some(one => one.foreign !== true);
  const advice = isKnown && hasOwn ? recycleBinAdvice(scope, world.tables) : null;
  if (advice === null) return () => undefined;
  const at = notes.push(advice.before) - 1;
  return () => void notes.splice(at, 1, advice.after);
}

/** Returns the step for users, grants, views and settings. It changes nothing if an earlier run has restored them. */
function definitionsStep(
  run: BackupOrRestoreRun,
  scope: RestoreScope,
  { backup, steps, restoresDefinitions }: RestoreDecision,
  saved: SavedDefinitions,
): { show(): Promise<void>; restore(failed: readonly string[]): Promise<void> } {
  const { sql, cluster } = run.access;
  const targetWithout = (failed: readonly string[]): DefinitionsTarget => ({
    scope,
    plans: steps.map(({ plan }) => plan),
    failedDatabases: [...failed, ...databasesWithoutSnapshot(backup, saved)],
    isResumedRestore: steps.some(({ restoreToResume }) => restoreToResume !== null),
    backendCount: cluster.liveBackendCount,
    release: cluster.release,
  });
  return {
    async show() {
      if (restoresDefinitions) run.notes.push(...(await describeRightsToRestore(sql, saved, targetWithout([]))));
    },
    async restore(failed) {
      if (!restoresDefinitions) {
        // The record does not say whether that run was of `all`, or of one database without its users.
        const lacking = scope.kind === 'all' ? await describeRightsToRestore(sql, saved, targetWithout(failed)) : [];
        if (lacking.length > 0) run.addResults([openResult('left-out', 'users and grants', ONLY_COMPARED)]);
        return;
      }
      await run.step([{ item: 'definition', name: 'users, grants, views and settings' }], async () => {
        const results = await restoreDefinitions(sql, saved, targetWithout(failed), doing => run.doing(doing));
        run.addResults(results);
        const open = results.filter(one => !isGoodResult(one)).length;
        return open === 0 ? 'as the backup has them' : `${plural(open, 'thing is', 'things are')} not as before`;
      });
    },
  };
}

const ONLY_COMPARED =
  'This run has only compared the tables of an earlier restore, and the cluster lacks users or rights of the backup. To get these, rename the restored databases, and restore `all` again.';

/** Offers to swap a table with its copy if that equals the backup. */
function offerSwap(run: BackupOrRestoreRun, scope: RestoreScope, plans: readonly RestorePlan[]): RunConclusion {
  const isCopy = scope.kind === 'table' && plans.some(restoresUnderDifferentName);
  if (!isCopy || run.results.some(one => one.item === 'table' && !isGoodResult(one))) return {};
  const beside = restoreScopeName(scope);
  run.advice.push(`To swap it in: ${restoreCommand({}, [beside, '--swap'])}`);
  return { beside };
}

async function observeForRestore(run: BackupOrRestoreRun): Promise<RestoreWorld> {
  const { access, options } = run;
  await access.observe();
  const { restores } = await readRestoreRecord(access);
  const tables = await readExistingTables(access.sql);
  const lastJobByDatabase = new Map<string, RestoreJob>();
  for (const { into, todo } of restores) {
    const job = todo.length > 0 && tables.has(into) ? await readRestoreJob(access.sql, into) : undefined;
    if (job !== undefined) lastJobByDatabase.set(into, job);
  }
  return { backups: await run.backups(), externalSource: options.externalBackups, tables, restores, lastJobByDatabase };
}

/** Puts a decision into the run's report. @returns the part of the backup that it restores, for the headline */
function showDecision(run: BackupOrRestoreRun, scope: RestoreScope, decision: RestoreDecision): string {
  const { backup, steps, restoresDefinitions, results, notes } = decision;
  const plans = steps.map(({ plan }) => plan);
  const kinds = { all: 'users, grants, views', database: 'grants, views', table: 'grants' }[scope.kind];
  const title = plans.some(restoresUnderDifferentName)
    ? 'restore replicas and colocation, and no grants'
    : `restore ${kinds} and settings`;
  run.plan([
    ...steps.map(({ plan, restoreToResume }) => ({
      title: `${restoreToResume === null ? 'restore' : 'finish the restore of'} ${restorePlanText(plan)}`,
      reason:
        restoreToResume === null
          ? `as of ${utcMinuteText(plan.as_of)}`
          : `begun ${utcMinuteText(restoreToResume.started)}`,
    })),
    ...(restoresDefinitions ? [{ title, reason: 'StarRocks leaves them out of its snapshots' }] : []),
  ]);
  run.addResults(results);
  run.notes.push(...notes);
  const tables = plural(plans.flatMap(one => one.tables).length, 'table');
  const part = scope.kind === 'all' ? tables : plans.map(restorePlanText).join() || restoreScopeName(scope);
  return `${part} from the backup ${backup.name}`;
}

/**
 * Downloads the FE metadata of a backup into a folder next to an FE's own metadata. Needs no running StarRocks, and
 * changes no file that StarRocks reads.
 */
async function restoreMetadata(run: BackupOrRestoreRun, from: string): Promise<RunConclusion> {
  const { access, options } = run;
  await access.connect();
  const catalog = { backups: await run.backups(), externalSource: options.externalBackups };
  const wish = { scope: { kind: 'metadata' }, backupName: from } as const;
  const backup = chooseBackup(catalog, wish, { restores: [], unfinished: [] });
  const { name } = backup;
  const { destinationText, imageNumber, download } = access.metadataCopier.prepareDownload(backup);
  run.plan([{ title: `write ${destinationText}`, reason: `as of ${utcMinuteText(backupStartTime(backup))}` }]);
  if (options.dryRun) return { headline: `the metadata of the backup ${name} would come back as ${destinationText}` };
  const item = { item: 'definition', name: 'the metadata of the FEs' } as const;
  await run.step([item], async () => {
    run.doing('reading the metadata from the bucket');
    await download();
    run.addResults([{ ...item, kind: 'verified', message: oldMetadataWarning() }]);
    return `image ${imageNumber}`;
  });
  return { headline: `the metadata of the backup ${name} is in ${destinationText}` };
}

const oldMetadataWarning = (): string =>
  `No FE uses it, and none should lead a cluster with it. BEs delete every table and partition that is newer than the backup, and StarRocks then acknowledges writes that it loses. To recover, use an empty cluster and ${quoteCommand('restore all')}: see .github/actions/deploy/docs/restore.md#lost-metadata.`;
