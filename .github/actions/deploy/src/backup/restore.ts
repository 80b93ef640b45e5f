import { plural } from '#compiler/diagnostics/counted.ts';
import type { Env } from '../github/client.ts';
import type { RunReport } from '../report/run-report.ts';
import type { OnProgress } from '../run/contract.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { RunInput } from '../run/start.ts';
import { coversDatabases } from '../starrocks/backup/chosen-databases.ts';
import type { Backup } from '../starrocks/backup/manifest.ts';
import type { RestoredTables } from '../starrocks/backup/restore-database.ts';
import { RESTORE_INTERRUPTED } from '../starrocks/backup/restore-job.ts';
import {
  parseRestoreScope,
  type RestorePlan,
  type RestoreScope,
  restoreScopeName,
  restoresAsCopy,
  scopeHasDatabase,
} from '../starrocks/backup/restore-plan.ts';
import { BucketRun, type BucketRunOverrides, prepareWholeClusterRun, utcMinuteText } from './bucket-run.ts';
import { checkBeforeRestore } from './check-backups.ts';
import { chooseBackup } from './chosen-backup.ts';
import { fetchMetadata } from './metadata.ts';
import { provesBackup, recordProof } from './proof.ts';
import { type RestoreSource, restoreData } from './restore-data.ts';
import { databasesWithoutSnapshot, readSavedDefinitions, restoreDefinitions } from './restore-definitions.ts';
import { planRestoreSteps, type RestoreStep } from './restore-steps.ts';
import { swapRestoredTable } from './swap.ts';
import { publishBackupMetrics } from './tell-prometheus.ts';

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
  env: Env,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<RunReport> {
  return runRestore(await prepareWholeClusterRun('A restore', input, env, onProgress, signal), wanted);
}

/** Runs a restore with prepared options, and returns its report. */
export function runRestore(
  options: RunOptions,
  wanted: RestoreRequest,
  means?: BucketRunOverrides,
): Promise<RunReport> {
  const run = new BucketRun(options, means);
  const { task, what, from } = wanted;
  if (task === 'swap') return run.report(swapRestoredTable(run, what), RUN_INTERRUPTED);
  if (task === 'metadata') return run.report(fetchMetadata(run, from), RUN_INTERRUPTED);
  return run.report(restoreFromBackup(run, wanted), RESTORE_INTERRUPTED);
}

const RUN_INTERRUPTED = { code: 'E_CANCELLED', message: 'The run was interrupted.', hint: 'Run it again.' } as const;

async function restoreFromBackup(run: BucketRun, { what, from }: RestoreRequest): Promise<void> {
  const { options } = run;
  const part = parseRestoreScope(what, options.databases);
  await run.observe();
  const backup = await chooseBackup(run, from, part.kind === 'all' ? undefined : one => mayHave(one, part.database));
  const kept = await readSavedDefinitions(run, backup);
  const steps = await planRestoreSteps(run, part, backup, kept);
  const plans = steps.map(({ plan }) => plan);
  await checkBeforeRestore(run, backup, plans);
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

/** Skips empty backups: after the loss of a cluster, a scheduled run may have backed up its empty replacement. */
const mayHave = ({ chosen, databases }: Backup, database: string): boolean =>
  coversDatabases(chosen, [database]) && Object.keys(databases).length > 0;

async function restoreAll(
  run: BucketRun,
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
  if (failed.length === 0 && provesBackup(all)) await recordRestoreAsProof(run, backup, all);
  if (failed.length > 0 && part.kind !== 'all') return;
  const back = {
    part,
    plans: steps.map(({ plan }) => plan),
    failed: [...failed, ...databasesWithoutSnapshot(backup, kept)],
    isResumed: steps.some(({ isBegun }) => isBegun),
  };
  await run.runSteps([back], 'E_RESTORE', async () => {
    const undone = await restoreDefinitions(run, kept, back);
    run.undone.push(...undone);
    return undone.length === 0
      ? 'as the backup has them'
      : `${plural(undone.length, 'thing is', 'things are')} not as before`;
  });
}

async function recordRestoreAsProof(run: BucketRun, { name }: Backup, all: readonly RestoredTables[]): Promise<void> {
  const rows = Object.fromEntries(all.flatMap(one => [...one.tables].map(([table, { rows }]) => [table, rows])));
  await recordProof(run, name, { rows, values: [] });
  await publishBackupMetrics(run);
}

function restoreName({ from, to, tables, isWhole }: RestorePlan): string {
  const [table] = tables;
  if (isWhole) return from;
  if (from !== to || table === undefined) return `${from} as ${to}`;
  return table.from === table.to ? `${from}.${table.from}` : `${from}.${table.from} as ${to}.${table.to}`;
}

function definitionsStepTitle(part: RestoreScope, plans: readonly RestorePlan[]): string {
  if (plans.some(restoresAsCopy)) return 'restore replicas and colocation, and no grants';
  return `restore ${{ all: 'users, grants, views', database: 'grants, views', table: 'grants' }[part.kind]} and settings`;
}

/** Returns a sentence about the wanted tables and databases that StarRocks could not copy into this backup. */
function missingDataNotes({ name, missing }: Backup, part: RestoreScope): string[] {
  const isWanted = (what: string): boolean => part.kind !== 'table' && scopeHasDatabase(part, what.split('.')[0] ?? '');
  const names = missing.map(one => one.what).filter(isWanted);
  return names.length === 0 ? [] : [`The backup ${name} lacks ${names.join(', ')}. Try an older one with \`--from\`.`];
}
