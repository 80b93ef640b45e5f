import { periodSeconds } from '#compiler/contract/backup-period.ts';
import { plural, someNames } from '#compiler/diagnostics/counted.ts';
import { DeployError, type Problem, problem } from '../error.ts';
import type { RunReport } from '../report/run-report.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { prepare } from '../run/start.ts';
import { hintFor, notCopied, tablesOf } from '../starrocks/backup/begin-snapshot.ts';
import { covers } from '../starrocks/backup/chosen-databases.ts';
import { Copier } from '../starrocks/backup/copier.ts';
import { type Copy, INTERRUPTED } from '../starrocks/backup/copy-database.ts';
import { type Backup, begunIn, goodBackups, type Manifest, type Missing } from '../starrocks/backup/manifest.ts';
import { BackupNote, forget, type Unfinished } from '../starrocks/backup/unfinished.ts';
import { readTask, type Task } from './backup-task.ts';
import { BucketRun, type Means, prepareForAll, timeText } from './bucket-run.ts';
import { interruptedBackup, untoldIn, withDropped } from './interrupted-backup.ts';
import { lookAfterBackups } from './look-after-backups.ts';
import { beginMetadata } from './metadata.ts';
import { concludeBackup, freeName } from './new-backup.ts';
import { prove, removeLeft } from './prove.ts';
import { saveDefinitions } from './save-definitions.ts';
import { snapshotCluster } from './snapshot-cluster.ts';

/**
 * Copies the databases into the bucket that cluster.yaml names, along with the FE metadata and the definitions that
 * StarRocks' snapshots omit. The manifest is written last, so an interrupted run leaves no backup; the next run
 * completes it.
 * @throws DeployError for a problem that a person must fix first
 */
export const backUp = async (...asked: Parameters<typeof prepare>): Promise<RunReport> =>
  runBackup(await prepareForAll('A backup', ...asked));

/** Runs a backup with prepared options, and returns its report. */
export function runBackup(options: RunOptions, means?: Means): Promise<RunReport> {
  const run = new BucketRun(options, means);
  return run.report(carryOut(run), INTERRUPTED);
}

/** A resumed backup counts as today's backup only if it was begun at most this long ago. */
const FRESH_MS = 12 * 3_600_000;
/**
 * A run that has completed a resumed backup waits for a second one until it has run this long. GitHub ends the
 * workflow's job after 350 minutes.
 */
const STAY_MS = 5 * 3_600_000;

async function carryOut(run: BucketRun): Promise<void> {
  const { options, connected } = run;
  await run.observe();
  if (options.desired.cluster.shared_data !== undefined) return snapshotCluster(run);
  const task = await readTask(run);
  if (task.others.length > 0) run.advice.push(`The backup leaves out ${someNames(task.others, 5)}, as chosen.`);
  const mustProve = await plan(run, task);
  run.headline = `a backup would copy ${countOf(task.databases.length, task)} to ${connected.settings.location}`;
  if (options.dryRun) return;

  const repository = await run.openRepository();
  await removeLeft(run);
  const earlier = await interruptedBackup(run, task);
  if (earlier === null) await complete(run, await begin(run, task, repository, null), mustProve);
  else await goOn(run, task, repository, earlier);
  run.doing(null);
}

async function goOn(run: BucketRun, now: Task, repository: string, earlier: Unfinished): Promise<void> {
  const task = withDropped(now, earlier);
  const mustProve = await plan(run, task);
  const copies = await complete(run, await begin(run, task, repository, earlier), mustProve);
  const moment = timeText(begunIn(earlier).toISOString());
  if (copies.size > 0) run.notes.push(`This run completed the backup ${earlier.name}, which is as of ${moment}.`);
  if (await isOutdated(run, earlier, now, copies)) await backUpAgain(run, repository);
  else run.undone.push(...(await untoldIn(run, earlier)));
}

/**
 * Announces the steps of the backup.
 * @returns whether the backup must be proved by a trial restore
 */
async function plan(run: BucketRun, { databases, chosen }: Task): Promise<boolean> {
  const before = goodBackups(await run.backups()).filter(one => covers(one.chosen, chosen));
  const mustProve = databases.length > 0 && needsProof(run.options, before, run.started);
  run.plan([
    ...databases.map(({ name }) => ({ title: `back up ${name}`, reason: 'it has data' })),
    METADATA,
    ...(mustProve ? [PROOF] : []),
  ]);
  return mustProve;
}

const countOf = (databases: number, { chosen }: Task): string =>
  plural(databases, chosen === undefined ? 'database' : 'chosen database');

interface Work {
  readonly task: Task;
  readonly repository: string;
  readonly note: BackupNote;
  readonly copier: Copier;
  readonly saveMetadata: Awaited<ReturnType<typeof beginMetadata>>;
}

/** @param earlier an interrupted backup to resume. It keeps its name and its definitions, which match its snapshots */
async function begin(run: BucketRun, task: Task, repository: string, earlier: Unfinished | null): Promise<Work> {
  const { connected, options, pace } = run;
  const { bucket, sql } = connected;
  const name = earlier?.name ?? (await freeName(run, new Date()));
  const note = await BackupNote.take(
    bucket,
    earlier ?? { name, cluster_id: run.clusterId, chosen: task.chosen, snapshots: {} },
  );
  const saveMetadata = await beginMetadata(run, name);
  if (earlier === null) await saveDefinitions(run, name);
  const copier = new Copier(task.databases, note, {
    ...{ sql, bucket, repository, pace, signal: options.signal },
    doing: what => run.doing(what),
    underLock: work => run.underLock(work),
  });
  return { task, repository, note, copier, saveMetadata };
}

type Copies = ReadonlyMap<string, Copy>;

async function complete(run: BucketRun, work: Work, mustProve: boolean): Promise<Copies> {
  const { task, note } = work;
  const { copies, missing } = await copyAll(run, work);
  await note.checkOwner();
  // If no database could be copied, write no manifest: it would look like a backup.
  const backup = copies.size === 0 && missing.length > 0 ? null : await conclude(run, work, copies, missing);
  await forget(run.connected.bucket, note);
  if (backup !== null) {
    const tables = [...copies.values()].flatMap(one => one.tables);
    const done = `${countOf(copies.size, task)} with ${plural(tables.length, 'table')}`;
    run.headline = `backed up ${done} to ${run.connected.settings.location}, as ${backup.name}`;
    if (missing.length > 0 || backup.metadata === undefined)
      run.notes.push(`The backup ${backup.name} has the rest: ${done}.`);
    if (mustProve) await run.each([backup], 'E_BACKUP', one => proveNew(run, one));
  }
  await lookAfterBackups(run);
  return copies;
}

async function copyAll(run: BucketRun, { task, copier }: Work): Promise<{ copies: Copies; missing: Missing[] }> {
  const copies = new Map<string, Copy>();
  await run.each(task.databases, 'E_BACKUP', async database => {
    const copy = await copier.copyOf(database);
    copies.set(database.name, copy);
    run.problems.push(...copy.missing.map(withoutTable));
    return `${plural(copy.tables.length, 'table')} as of ${timeText(copy.as_of)}`;
  });
  const hint = 'Correct `backup.databases` in cluster.yaml.';
  run.problems.push(...task.absent.map(name => notCopied({ name }, 'the cluster has none of this name', hint).problem));
  const missing = [...task.databases.map(({ name }) => name), ...task.absent].flatMap(name => {
    const why = run.problems.findLast(({ step }) => step === `back up ${name}`)?.message ?? '';
    return copies.get(name)?.missing ?? [{ what: name, why }];
  });
  return { copies, missing };
}

async function conclude(run: BucketRun, work: Work, copies: Copies, missing: readonly Missing[]): Promise<Backup> {
  const { task, repository, note, saveMetadata } = work;
  let saved: Pick<Manifest, 'metadata'> = {};
  await run.each([METADATA], 'E_METADATA', async () => {
    const metadata = await saveMetadata();
    saved = { metadata };
    return `image ${metadata.image} of ${metadata.host}, encrypted`;
  });
  const { chosen } = task;
  return concludeBackup(run, { name: note.name, repository, missing, ...saved, ...(chosen && { chosen }) }, copies);
}

/** Whether the resumed backup is too old, or lacks tables that exist now, so that a new one is needed too. */
async function isOutdated(run: BucketRun, earlier: Unfinished, { databases }: Task, copies: Copies): Promise<boolean> {
  if (run.started.getTime() - begunIn(earlier).getTime() > FRESH_MS) return true;
  for (const database of databases) {
    const copy = copies.get(database.name);
    if (copy?.resumed !== true) continue;
    const isKnown = (table: string): boolean =>
      copy.tables.includes(table) || copy.missing.some(({ what }) => what === `${database.name}.${table}`);
    if (!(await tablesOf(run.connected.sql, database)).every(isKnown)) return true;
  }
  return false;
}

/**
 * Begins a new backup after completing a resumed one. This way, a cluster whose copy takes longer than a run still gets
 * one backup from each run.
 */
async function backUpAgain(run: BucketRun, repository: string): Promise<void> {
  // Hours may have passed, and `observe` ends the connection of this session.
  run.connected.sql.close();
  await run.observe();
  const task = await readTask(run);
  const work = await begin(run, task, repository, null);
  const hasEnded = await work.copier.endsBy(new Date(run.started.getTime() + STAY_MS));
  if (hasEnded) await complete(run, work, await plan(run, task));
  else run.notes.push(`StarRocks is copying the next backup, ${work.note.name}. The next run completes it.`);
}

const METADATA = { title: 'back up the metadata of the FEs', reason: 'BEs cannot read their data without it' };
const PROOF = { title: 'prove the backup', reason: 'the last proof will be too old' };

/** Whether this backup must be proved, because the last proof will be too old by the time of the next backup. */
function needsProof({ desired }: RunOptions, before: readonly Backup[], now: Date): boolean {
  const { backup } = desired.cluster;
  const last = before.find(({ proven }) => proven);
  if (backup === undefined || last === undefined) return true;
  return now.getTime() - begunIn(last).getTime() > 1000 * (periodSeconds(backup.prove) - periodSeconds(backup.every));
}

/** A proof that cannot be run does not fail the backup; the next backup tries again. */
async function proveNew(run: BucketRun, manifest: Backup): Promise<string> {
  try {
    return await prove(run, manifest, manifest.repository);
  } catch (error) {
    if (!(error instanceof DeployError) || run.options.signal.aborted) throw error;
    run.notes.push(error.problem.message);
    return 'not proven: the next backup tries again';
  }
}

const withoutTable = ({ what, why }: Missing): Problem =>
  problem({
    code: 'E_BACKUP',
    step: 'backup',
    message: `The table ${what} is not in the backup: ${why}.`,
    hint: hintFor(why),
  });
