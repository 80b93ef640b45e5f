import { quoteCommand } from '#compiler/base/command-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import { readExistingTables } from '../../remote/starrocks/databases.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import {
  BackupOrRestoreRun,
  type BackupRunTestOverrides,
  type RunConclusion,
} from './backup-or-restore-run.ts';
import { checkBackupFilesBeforeRestore, markBackupProven } from './check-backups.ts';
import { backupHolds, chooseBackup, restoreCommand } from './decide/choose-backup.ts';
import { decideRestore, type RestoreDecision, type RestoreWorld } from './decide/decide-restore.ts';
import { isGoodResult, openResult, provesBackup, restoreHeadline } from './decide/item-results.ts';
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
   * `data`, the default, restores the scope. `swap` replaces the table that the scope names with its restored copy.
   * `metadata` downloads the FE metadata onto a machine.
   */
  readonly task?: 'data' | 'swap' | 'metadata';
}

/** Restores data from the bucket, and compares it with the backup. Never overwrites a table. */
export function runRestore(
  options: RunOptions,
  request: RestoreRequest,
  overrides?: BackupRunTestOverrides,
): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, overrides);
  const { task, scopeText } = request;
  const backupName = options.externalBackups?.backupName ?? request.backupName;

  if (task === 'swap') return run.report(swapRestoredTable(run, scopeText), RUN_INTERRUPTED);
  if (task === 'metadata') return run.report(restoreMetadata(run, backupName), RUN_INTERRUPTED);
  return run.report(restoreFromBackup(run, scopeText, backupName), RESTORE_INTERRUPTED_PROBLEM);
}

const RUN_INTERRUPTED = {
  code: 'E_CANCELLED',
  message: 'The run was interrupted.',
  hint: 'Run it again.',
} as const;

/** The story of a restore. */
async function restoreFromBackup(
  run: BackupOrRestoreRun,
  scopeText: string,
  backupName: string,
): Promise<RunConclusion> {
  const { options, access } = run;
  const scope = parseRestoreScope(scopeText, options.databases);
  const declaredDatabases =
    options.externalBackups === undefined ? options.desired.cluster.backup?.databases : undefined;

  const world = await observeForRestore(run);
  const rewordRecycleBinAdvice = adviseRecycleBin(run, scope, world);
  const databases = namesAllDatabases(options.databases)
    ? undefined
    : (options.databases ?? declaredDatabases);
  const decision = decideRestore({ scope, backupName, databases }, world);
  const plans = decision.steps.map(({ plan }) => plan);
  const backup = await checkBackupFilesBeforeRestore(run, decision.backup, plans);

  const restoredPart = showDecision(run, scope, decision);
  const savedDefinitions = withSnapshotOffsets(await access.bucket.definitionsOf(backup), backup);
  const definitions = definitionsStep(run, scope, decision, savedDefinitions);
  if (options.dryRun) {
    await definitions.show();
    return { headline: `would restore ${restoredPart}, and overwrite nothing` };
  }

  const rowCountsByDatabase = await access.bucket.rowCountsOf(backup);
  const jobContext = await run.openRepository();
  const restorer = new DataRestorer(
    run,
    { backup, rowCountsByDatabase, savedDefinitions, catalog: world },
    jobContext,
  );

  const failedDatabases: string[] = [];
  for (const step of decision.steps) {
    const isRestored = await restorer.restore(step);
    if (!isRestored) failedDatabases.push(step.plan.sourceDatabase);
  }

  if (failedDatabases.length === 0) rewordRecycleBinAdvice();
  if (failedDatabases.length === 0 || scope.kind === 'all')
    await definitions.restore(failedDatabases);
  await restorer.finish();

  if (provesBackup(run.results)) {
    await markBackupProven(run, backup, run.results);
    await publishBackupMetrics(run);
  }
  return { headline: restoreHeadline(restoredPart, run.results), ...offerSwap(run, scope, plans) };
}

/**
 * Advises RECOVER, also if the run is then refused. A cluster that was bootstrapped again has nothing to recover.
 * @returns a function that rewords the advice once the restore has taken the name
 */
function adviseRecycleBin(
  { notes }: BackupOrRestoreRun,
  scope: RestoreScope,
  world: RestoreWorld,
): () => void {
  // A name that no backup has is more likely a slip than something that was dropped.
  const isKnownName = world.backups.some(backup => backupHolds(backup, restoreScopeName(scope)));
  const hasOwnBackup = world.backups.some(backup => backup.foreign !== true);
  const advice = isKnownName && hasOwnBackup ? recycleBinAdvice(scope, world.tables) : null;
  if (advice === null) return () => undefined;

  const noteIndex = notes.length;
  notes.push(advice.before);
  return () => void notes.splice(noteIndex, 1, advice.after);
}

/** Returns the step for users, grants, views and settings. It changes nothing if an earlier run has restored them. */
function definitionsStep(
  run: BackupOrRestoreRun,
  scope: RestoreScope,
  { backup, steps, restoresDefinitions }: RestoreDecision,
  saved: SavedDefinitions,
): { show(): Promise<void>; restore(failedDatabases: readonly string[]): Promise<void> } {
  const { sql, cluster } = run.access;
  const targetWithout = (failedDatabases: readonly string[]): DefinitionsTarget => ({
    scope,
    plans: steps.map(({ plan }) => plan),
    failedDatabases: [...failedDatabases, ...databasesWithoutSnapshot(backup, saved)],
    isResumedRestore: steps.some(({ restoreToResume }) => restoreToResume !== null),
    backendCount: cluster.liveBackendCount,
    release: cluster.release,
  });

  return {
    async show() {
      if (restoresDefinitions)
        run.notes.push(...(await describeRightsToRestore(sql, saved, targetWithout([]))));
    },

    async restore(failedDatabases) {
      if (!restoresDefinitions) {
        if (scope.kind !== 'all') return;

        // The record does not say whether that run was of `all`, or of one database without its users.
        const lackingRights = await describeRightsToRestore(
          sql,
          saved,
          targetWithout(failedDatabases),
        );
        if (lackingRights.length > 0)
          run.addResults([openResult('left-out', 'users and grants', ONLY_COMPARED)]);
        return;
      }

      await run.step(
        [{ item: 'definition', name: 'users, grants, views and settings' }],
        async () => {
          const target = targetWithout(failedDatabases);
          const results = await restoreDefinitions(sql, saved, target, activity =>
            run.doing(activity),
          );
          run.addResults(results);

          const openCount = results.filter(result => !isGoodResult(result)).length;
          if (openCount === 0) return 'as the backup has them';
          return `${plural(openCount, 'thing is', 'things are')} not as before`;
        },
      );
    },
  };
}

const ONLY_COMPARED =
  'This run has only compared the tables of an earlier restore, and the cluster lacks users or rights of the backup. To get these, rename the restored databases, and restore `all` again.';

/** Offers to swap a table with its copy if that equals the backup. */
function offerSwap(
  run: BackupOrRestoreRun,
  scope: RestoreScope,
  plans: readonly RestorePlan[],
): RunConclusion {
  const isCopy = scope.kind === 'table' && plans.some(restoresUnderDifferentName);
  if (!isCopy) return {};

  const hasUnverifiedTable = run.results.some(
    result => result.item === 'table' && !isGoodResult(result),
  );
  if (hasUnverifiedTable) return {};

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
  for (const { into: database, todo } of restores) {
    if (todo.length === 0 || !tables.has(database)) continue;

    const job = await readRestoreJob(access.sql, database);
    if (job !== undefined) lastJobByDatabase.set(database, job);
  }

  return {
    backups: await run.backups(),
    externalSource: options.externalBackups,
    tables,
    restores,
    lastJobByDatabase,
  };
}

/** Puts a decision into the run's report. @returns the part of the backup that it restores, for the headline */
function showDecision(
  run: BackupOrRestoreRun,
  scope: RestoreScope,
  decision: RestoreDecision,
): string {
  const { backup, steps, restoresDefinitions, results, notes } = decision;
  const plans = steps.map(({ plan }) => plan);

  const plannedSteps = steps.map(({ plan, restoreToResume }) =>
    restoreToResume === null
      ? { title: `restore ${restorePlanText(plan)}`, reason: `as of ${utcMinuteText(plan.as_of)}` }
      : {
          title: `finish the restore of ${restorePlanText(plan)}`,
          reason: `begun ${utcMinuteText(restoreToResume.started)}`,
        },
  );
  if (restoresDefinitions) {
    const kinds = { all: 'users, grants, views', database: 'grants, views', table: 'grants' }[
      scope.kind
    ];
    const title = plans.some(restoresUnderDifferentName)
      ? 'restore replicas and colocation, and no grants'
      : `restore ${kinds} and settings`;
    plannedSteps.push({ title, reason: 'StarRocks leaves them out of its snapshots' });
  }

  run.plan(plannedSteps);
  run.addResults(results);
  run.notes.push(...notes);

  const tableCount = plural(plans.flatMap(plan => plan.tables).length, 'table');
  const part =
    scope.kind === 'all'
      ? tableCount
      : plans.map(restorePlanText).join() || restoreScopeName(scope);
  return `${part} from the backup ${backup.name}`;
}

/**
 * Downloads the FE metadata of a backup into a folder next to an FE's own metadata. Needs no running StarRocks, and
 * changes no file that StarRocks reads.
 */
async function restoreMetadata(
  run: BackupOrRestoreRun,
  backupName: string,
): Promise<RunConclusion> {
  const { access, options } = run;
  await access.connect();

  const catalog = { backups: await run.backups(), externalSource: options.externalBackups };
  const request = { scope: { kind: 'metadata' }, backupName } as const;
  const backup = chooseBackup(catalog, request, { restores: [], unfinished: [] });
  const { name } = backup;

  const { destinationText, imageNumber, download } = access.metadataCopier.prepareDownload(backup);
  run.plan([
    {
      title: `write ${destinationText}`,
      reason: `as of ${utcMinuteText(backupStartTime(backup))}`,
    },
  ]);
  if (options.dryRun)
    return { headline: `the metadata of the backup ${name} would come back as ${destinationText}` };

  const item = { item: 'definition', name: 'the metadata of the FEs' } as const;
  const isRestored = await run.step([item], async () => {
    run.doing('reading the metadata from the bucket');
    await download();
    run.addResults([{ ...item, kind: 'verified', message: oldMetadataWarning() }]);
    return `image ${imageNumber}`;
  });

  const result = isRestored ? `is in ${destinationText}` : 'could not be restored';
  return { headline: `the metadata of the backup ${name} ${result}` };
}

const oldMetadataWarning = (): string =>
  `No FE uses it, and none should lead a cluster with it. BEs delete every table and partition that is newer than the backup, and StarRocks then acknowledges writes that it loses. To recover, use an empty cluster and ${quoteCommand('restore all')}: see .github/actions/deploy/docs/restore.md#lost-metadata.`;
