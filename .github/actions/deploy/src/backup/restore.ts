import { plural } from '#compiler/diagnostics/counted.ts';
import type { Env } from '../github/client.ts';
import type { RunReport } from '../report/run-report.ts';
import type { OnProgress } from '../run/contract.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { RunInput } from '../run/start.ts';
import { covers } from '../starrocks/backup/chosen-databases.ts';
import type { Backup } from '../starrocks/backup/manifest.ts';
import type { Restored } from '../starrocks/backup/restore-database.ts';
import { RESTORE_INTERRUPTED } from '../starrocks/backup/restore-job.ts';
import {
  hasDatabase,
  isBeside,
  type Part,
  partName,
  type Restoring,
  readPart,
} from '../starrocks/backup/restore-plan.ts';
import { BucketRun, type Means, prepareForAll, timeText } from './bucket-run.ts';
import { checkBeforeRestore } from './check-backups.ts';
import { chooseBackup } from './chosen-backup.ts';
import { fetchMetadata } from './metadata.ts';
import { isProof, noteProof } from './proof.ts';
import { type Origin, restoreData } from './restore-data.ts';
import { readKept, restoreDefinitions, withoutData } from './restore-definitions.ts';
import { type RestoreStep, restoreSteps } from './restore-steps.ts';
import { swap } from './swap.ts';
import { tellPrometheus } from './tell-prometheus.ts';

/** The part of a backup that the user asks to restore. */
export interface Wanted {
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
  wanted: Wanted,
  env: Env,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<RunReport> {
  return runRestore(await prepareForAll('A restore', input, env, onProgress, signal), wanted);
}

/** Runs a restore with prepared options, and returns its report. */
export function runRestore(options: RunOptions, wanted: Wanted, means?: Means): Promise<RunReport> {
  const run = new BucketRun(options, means);
  const { task, what, from } = wanted;
  if (task === 'swap') return run.report(swap(run, what), CUT_SHORT);
  if (task === 'metadata') return run.report(fetchMetadata(run, from), CUT_SHORT);
  return run.report(carryOut(run, wanted), RESTORE_INTERRUPTED);
}

const CUT_SHORT = { code: 'E_CANCELLED', message: 'The run was interrupted.', hint: 'Run it again.' } as const;

async function carryOut(run: BucketRun, { what, from }: Wanted): Promise<void> {
  const { options } = run;
  const part = readPart(what, options.databases);
  await run.observe();
  const backup = await chooseBackup(run, from, part.kind === 'all' ? undefined : one => mayHave(one, part.database));
  const kept = await readKept(run, backup);
  const steps = await restoreSteps(run, part, backup, kept);
  const plans = steps.map(({ plan }) => plan);
  await checkBeforeRestore(run, backup, plans);
  run.plan([
    ...steps.map(({ plan, isBegun }) => ({
      title: `${isBegun ? 'finish the restore of' : 'restore'} ${nameOf(plan)}`,
      reason: isBegun ? 'an earlier run has begun it' : `as of ${timeText(plan.as_of)}`,
    })),
    { title: restOf(part, plans), reason: 'StarRocks leaves them out of its snapshots' },
  ]);
  const tables = plural(plans.flatMap(one => one.tables).length, 'table');
  const told = `${part.kind === 'all' ? tables : plans.map(nameOf).join() || partName(part)} from the backup ${backup.name}`;
  run.headline = `would restore ${told}, and write over nothing`;
  run.undone.push(...lacking(backup, part));
  if (options.dryRun) return;

  await restoreAll(run, part, steps, { backup, kept, repository: await run.openRepository() });
  const left = run.undone.length === 0 ? '' : ', but not all is as it was';
  run.headline = `restored ${told}${left}`;
  run.doing(null);
}

/** Skips empty backups: after the loss of a cluster, a scheduled run may have backed up its empty replacement. */
const mayHave = ({ chosen, databases }: Backup, database: string): boolean =>
  covers(chosen, [database]) && Object.keys(databases).length > 0;

async function restoreAll(run: BucketRun, part: Part, steps: readonly RestoreStep[], origin: Origin): Promise<void> {
  const { backup, kept } = origin;
  const all: Restored[] = [];
  const failed: string[] = [];
  for (const step of steps) {
    const restored = await restoreData(run, step, origin);
    if (restored === null) failed.push(step.plan.from);
    else all.push(restored);
  }
  if (failed.length === 0 && isProof(all)) await noteRestored(run, backup, all);
  if (failed.length > 0 && part.kind !== 'all') return;
  const back = {
    ...{ part, plans: steps.map(({ plan }) => plan), failed: [...failed, ...withoutData(backup, kept)] },
    isResumed: steps.some(({ isBegun }) => isBegun),
  };
  await run.each([back], 'E_RESTORE', async () => {
    const undone = await restoreDefinitions(run, kept, back);
    run.undone.push(...undone);
    return undone.length === 0
      ? 'as the backup has them'
      : `${plural(undone.length, 'thing is', 'things are')} not as before`;
  });
}

async function noteRestored(run: BucketRun, { name }: Backup, all: readonly Restored[]): Promise<void> {
  const rows = Object.fromEntries(all.flatMap(one => [...one.tables].map(([table, { rows }]) => [table, rows])));
  await noteProof(run, name, { rows, values: [] });
  await tellPrometheus(run);
}

function nameOf({ from, to, tables, isWhole }: Restoring): string {
  const [table] = tables;
  if (isWhole) return from;
  if (from !== to || table === undefined) return `${from} as ${to}`;
  return table.from === table.to ? `${from}.${table.from}` : `${from}.${table.from} as ${to}.${table.to}`;
}

function restOf(part: Part, plans: readonly Restoring[]): string {
  if (plans.some(isBeside)) return 'restore replicas and colocation, and no grants';
  return `restore ${{ all: 'users, grants, views', database: 'grants, views', table: 'grants' }[part.kind]} and settings`;
}

/** Returns a sentence about the wanted tables and databases that StarRocks could not copy into this backup. */
function lacking({ name, missing }: Backup, part: Part): string[] {
  const isWanted = (what: string): boolean => part.kind !== 'table' && hasDatabase(part, what.split('.')[0] ?? '');
  const names = missing.map(one => one.what).filter(isWanted);
  return names.length === 0 ? [] : [`The backup ${name} lacks ${names.join(', ')}. Try an older one with \`--from\`.`];
}
