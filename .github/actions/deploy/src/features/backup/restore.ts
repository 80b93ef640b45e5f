import { plural } from '#compiler/diagnostics/message-text.ts';
import { readExistingTables } from '../../remote/starrocks/databases.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import { BackupOrRestoreRun, type BackupRunTestOverrides, type RunConclusion } from './backup-or-restore-run.ts';
import { checkBackupFilesBeforeRestore, markBackupProven } from './check-backups.ts';
import { chooseBackup, restoreCommand } from './decide/choose-backup.ts';
import { decideRestore, type RestoreDecision, type RestoreWorld } from './decide/decide-restore.ts';
import { backupStartTime, utcMinuteText } from './decide/manifest.ts';
import {
  parseRestoreScope,
  type RestoreScope,
  recycleBinAdvice,
  restorePlanText,
  restoreScopeName,
  restoresUnderDifferentName,
} from './decide/restore-plan.ts';
import { isGoodResult, provesBackup, restoreHeadline } from './decide/verdict.ts';
import {
  databasesWithoutSnapshot,
  describeRightsToRestore,
  restoreDefinitions,
} from './definitions/restore-definitions.ts';
import { DataRestorer, readRestoreRecord } from './restore-data.ts';
import { RESTORE_INTERRUPTED_PROBLEM, readRestoreJob } from './starrocks/restore-job.ts';
import { swapRestoredTable } from './swap-table.ts';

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

/** Restores data from the bucket, and compares it with the backup. Never overwrites a table. */
export function runRestore(
  options: RunOptions,
  wanted: RestoreRequest,
  means?: BackupRunTestOverrides,
): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, means);
  const { task, what } = wanted;
  const from = options.source?.name ?? wanted.from;
  if (task === 'swap') return run.report(swapRestoredTable(run, what), RUN_INTERRUPTED);
  if (task === 'metadata') return run.report(restoreMetadata(run, from), RUN_INTERRUPTED);
  return run.report(restoreFromBackup(run, what, from), RESTORE_INTERRUPTED_PROBLEM);
}

const RUN_INTERRUPTED = { code: 'E_CANCELLED', message: 'The run was interrupted.', hint: 'Run it again.' } as const;

/** The story of a restore: observe, decide, check the files, copy and compare, add the definitions, record. */
async function restoreFromBackup(run: BackupOrRestoreRun, what: string, from: string): Promise<RunConclusion> {
  const { options, connected } = run;
  const { sql, bucket } = connected;
  const scope = parseRestoreScope(what, options.databases);
  const world = await observeForRestore(run);
  const recover = world.backups.some(one => one.foreign !== true) ? recycleBinAdvice(scope, world.tables) : null;
  if (recover !== null) run.notes.push(recover.before);

  const declared = options.source === undefined ? options.desired.cluster.backup?.databases : undefined;
  const decision = decideRestore({ scope, from, databases: options.databases ?? declared }, world);
  const { steps, restoresDefinitions } = decision;
  const plans = steps.map(({ plan }) => plan);
  const backup = await checkBackupFilesBeforeRestore(run, decision.backup, plans);
  const saved = await bucket.definitionsOf(backup);
  const isResumed = steps.some(({ resumes }) => resumes !== null);
  const failed = databasesWithoutSnapshot(backup, saved);
  const target = { scope, plans, failed, isResumed, backends: Math.max(1, connected.cluster.backends) };
  const told = showDecision(run, scope, decision);
  if (options.dryRun) {
    if (restoresDefinitions) run.notes.push(...(await describeRightsToRestore(sql, saved, target)));
    return { headline: `would restore ${told}, and write over nothing` };
  }

  const restorer = new DataRestorer(run, { backup, saved, catalog: world }, await run.openRepository());
  for (const step of steps) if (!(await restorer.restore(step))) failed.push(step.plan.from);
  const hasData = plans.every(plan => !failed.includes(plan.from));
  if (recover !== null && hasData) run.notes.splice(run.notes.indexOf(recover.before), 1, recover.after);
  if (restoresDefinitions && (hasData || scope.kind === 'all')) {
    await run.step([{ item: 'definition', name: 'users, grants, views and settings' }], async () => {
      const results = await restoreDefinitions(sql, saved, target, doing => run.doing(doing));
      run.addResults(results);
      const open = results.filter(one => !isGoodResult(one)).length;
      return open === 0 ? 'as the backup has them' : `${plural(open, 'thing is', 'things are')} not as before`;
    });
  }
  await restorer.finish();
  if (provesBackup(run.results)) {
    await markBackupProven(run, backup, run.results);
    await publishBackupMetrics(run);
  }

  const isCopy = scope.kind === 'table' && plans.some(restoresUnderDifferentName);
  const beside =
    isCopy && run.results.every(one => one.item !== 'table' || isGoodResult(one)) && restoreScopeName(scope);
  if (beside !== false) run.notes.push(`To swap it in: ${restoreCommand({}, [beside, '--swap'])}`);
  return { headline: restoreHeadline(told, run.results), ...(beside !== false && { beside }) };
}

async function observeForRestore(run: BackupOrRestoreRun): Promise<RestoreWorld> {
  const { connected, options } = run;
  await connected.observe();
  const { restores } = await readRestoreRecord(connected);
  const tables = await readExistingTables(connected.sql);
  const jobs = new Map();
  for (const { into, todo } of restores) {
    const job = todo.length > 0 && tables.has(into) ? await readRestoreJob(connected.sql, into) : undefined;
    if (job !== undefined) jobs.set(into, job);
  }
  return { backups: await run.backups(), source: options.source, tables, restores, jobs };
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
    ...steps.map(({ plan, resumes }) => ({
      title: `${resumes === null ? 'restore' : 'finish the restore of'} ${restorePlanText(plan)}`,
      reason: resumes === null ? `as of ${utcMinuteText(plan.as_of)}` : `begun ${utcMinuteText(resumes.started)}`,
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
  const { connected, options } = run;
  await connected.connect();
  const has = ({ metadata }: RestoreDecision['backup']): boolean => metadata !== undefined;
  const catalog = { backups: await run.backups(), source: options.source };
  const covers = catalog.backups.some(has) ? has : () => true;
  const backup = chooseBackup(catalog, { name: from, words: ['--metadata'], covers, has });
  const { name } = backup;
  const { where, image, download } = connected.metadata.prepareDownload(backup);
  run.plan([{ title: `write ${where}`, reason: `as of ${utcMinuteText(backupStartTime(backup))}` }]);
  if (options.dryRun) return { headline: `the metadata of the backup ${name} would come back as ${where}` };
  const item = { item: 'definition', name: 'the metadata of the FEs' } as const;
  await run.step([item], async () => {
    run.doing('reading the metadata from the bucket');
    await download();
    run.addResults([{ ...item, kind: 'verified', message: OLD_METADATA_WARNING }]);
    return `image ${image}`;
  });
  return { headline: `the metadata of the backup ${name} is in ${where}` };
}

const OLD_METADATA_WARNING =
  'No FE uses it, and none should lead a cluster with it. BEs delete every table and partition that is newer than the backup, and StarRocks then confirms writes that it loses. The way back is an empty cluster and `npm run restore -- all`: see .github/actions/deploy/docs/restore.md#lost-metadata.';
