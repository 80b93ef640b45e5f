import { backupPeriodSeconds } from '#compiler/contract/cluster-json.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { DeployError, makeProblem, type Problem } from '../../base/error.ts';
import { type Database, listUserDatabases } from '../../remote/starrocks/databases.ts';
import { isJobRunning } from '../../remote/starrocks/running-jobs.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { prepareRun } from '../../run/prepare-run.ts';
import type { RunOptions } from '../../run/run-state.ts';
import {
  BackupOrRestoreRun,
  type BackupRunTestOverrides,
  prepareBackupOrRestoreOptions,
  utcMinuteText,
} from './backup-or-restore-run.ts';
import { findSnapshotInfoFile } from './bucket/snapshot-info.ts';
import {
  BackupProgressRecord,
  deleteProgressRecord,
  isTooOldToResume,
  type UnfinishedBackup,
  unfinishedBackups,
} from './bucket/unfinished-backup.ts';
import { snapshotCluster } from './cluster-snapshot.ts';
import {
  BACKUP_FILE_NAMES,
  type Backup,
  type BackupManifest,
  backupStartTime,
  goodBackups,
  type OmittedTableOrDatabase,
  type SelectedDatabases,
  selectionIncludesDatabases,
} from './decide/manifest.ts';
import { type ClusterDefinitions, readDefinitions, unreadableDefinitionText } from './definitions/definitions.ts';
import { beginMetadataBackup } from './fe-metadata.ts';
import { finalizeBackup, unusedBackupName } from './new-backup.ts';
import { checkAndPruneBackups } from './retention.ts';
import { BackupCopier } from './starrocks/copier.ts';
import { BACKUP_INTERRUPTED_PROBLEM, type FinishedDatabaseCopy } from './starrocks/copy-database.ts';
import {
  backupFailureHint,
  databaseBackupFailedError,
  lastBackupJob,
  readDataTableNames,
} from './starrocks/snapshot-job.ts';
import { cleanUpKilledTestRestores, testRestoreBackup } from './test-restore.ts';

/**
 * Backs up the cluster into the bucket that cluster.yaml names: the databases, the FE metadata, and the users, grants
 * and views that StarRocks' snapshots omit. A backup counts only once its manifest is written, which happens last. If
 * the run is interrupted before that, the next run completes the backup.
 * @throws DeployError for a problem that a person must fix first
 */
export const backUp = async (...asked: Parameters<typeof prepareRun>): Promise<RunReport> =>
  runBackup(await prepareBackupOrRestoreOptions('A backup', ...asked));

/** Runs a backup with prepared options, and returns its report. */
export function runBackup(options: RunOptions, means?: BackupRunTestOverrides): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, means);
  return run.report(makeBackup(run), BACKUP_INTERRUPTED_PROBLEM);
}

/** A resumed backup counts as today's backup only if it was begun at most this long ago. */
const FRESH_MS = 12 * 3_600_000;
/**
 * The time, counted from the start of the run, after which it stops waiting for a second backup. A run may start a
 * second backup after it has completed an interrupted one. GitHub ends the workflow's job after 350 minutes.
 */
const MAX_RUN_MS = 5 * 3_600_000;

async function makeBackup(run: BackupOrRestoreRun): Promise<void> {
  const { options, connected } = run;
  await run.observe();
  if (options.desired.cluster.shared_data !== undefined) return snapshotCluster(run);
  const task = await readBackupScope(run);
  if (task.others.length > 0) run.advice.push(`The backup leaves out ${abbreviateList(task.others, 5)}, as chosen.`);
  const mustProve = await planBackup(run, task);
  run.headline = `a backup would copy ${databaseCountText(task.databases.length, task)} to ${connected.settings.location}`;
  if (options.dryRun) return;

  const repository = await run.openRepository();
  await cleanUpKilledTestRestores(run);
  const earlier = await findInterruptedBackup(run, task);
  if (earlier === null) await completeBackup(run, await beginBackup(run, task, repository, null), mustProve);
  else await resumeBackup(run, task, repository, earlier);
  run.doing(null);
}

async function resumeBackup(
  run: BackupOrRestoreRun,
  now: BackupScope,
  repository: string,
  earlier: UnfinishedBackup,
): Promise<void> {
  const task = withDroppedDatabases(now, earlier);
  const mustProve = await planBackup(run, task);
  const copies = await completeBackup(run, await beginBackup(run, task, repository, earlier), mustProve);
  const moment = utcMinuteText(backupStartTime(earlier).toISOString());
  if (copies.size > 0) run.notes.push(`This run completed the backup ${earlier.name}, which is as of ${moment}.`);
  if (await isOutdated(run, earlier, now, copies)) await backUpAgain(run, repository);
  else run.undone.push(...(await unreadDefinitionNotes(run, earlier)));
}

/**
 * Adds the planned steps of the backup to the run's report.
 * @returns whether the backup needs a test restore
 */
async function planBackup(run: BackupOrRestoreRun, { databases, chosen }: BackupScope): Promise<boolean> {
  const before = goodBackups(await run.backups()).filter(one => selectionIncludesDatabases(one.chosen, chosen));
  const mustProve = databases.length > 0 && needsProof(run.options, before, run.started);
  run.plan([
    ...databases.map(({ name }) => ({ title: `back up ${name}`, reason: 'it has data' })),
    METADATA_STEP,
    ...(mustProve ? [PROOF_STEP] : []),
  ]);
  return mustProve;
}

const databaseCountText = (databases: number, { chosen }: BackupScope): string =>
  plural(databases, chosen === undefined ? 'database' : 'chosen database');

interface BackupInProgress {
  readonly task: BackupScope;
  readonly repository: string;
  readonly note: BackupProgressRecord;
  readonly copier: BackupCopier;
  readonly saveMetadata: Awaited<ReturnType<typeof beginMetadataBackup>>;
}

/**
 * Starts or resumes a backup: writes its progress record, asks for a metadata image, and prepares the copying.
 * @param earlier an interrupted backup to resume. It keeps its name, and the users, grants and views that it saved,
 * because those match its snapshots
 */
async function beginBackup(
  run: BackupOrRestoreRun,
  task: BackupScope,
  repository: string,
  earlier: UnfinishedBackup | null,
): Promise<BackupInProgress> {
  const { connected, options, pace } = run;
  const { bucket, sql } = connected;
  const name = earlier?.name ?? (await unusedBackupName(run, new Date()));
  const note = await BackupProgressRecord.take(
    bucket,
    earlier ?? { name, cluster_id: run.clusterId, chosen: task.chosen, snapshots: {} },
  );
  const saveMetadata = await beginMetadataBackup(run, name);
  if (earlier === null) await saveDefinitions(run, name);
  const copier = new BackupCopier(task.databases, note, {
    sql,
    bucket,
    repository,
    pace,
    signal: options.signal,
    doing: what => run.doing(what),
    underLock: work => run.underLock(work),
  });
  return { task, repository, note, copier, saveMetadata };
}

type Copies = ReadonlyMap<string, FinishedDatabaseCopy>;

async function completeBackup(run: BackupOrRestoreRun, work: BackupInProgress, mustProve: boolean): Promise<Copies> {
  const { task, note } = work;
  const { copies, missing } = await copyAll(run, work);
  await note.checkOwner();
  // If no database could be copied, write no manifest: it would look like a backup.
  const backup =
    copies.size === 0 && missing.length > 0 ? null : await saveMetadataAndManifest(run, work, copies, missing);
  await deleteProgressRecord(run.connected.bucket, note);
  if (backup !== null) {
    const tables = [...copies.values()].flatMap(one => one.tables);
    const done = `${databaseCountText(copies.size, task)} with ${plural(tables.length, 'table')}`;
    run.headline = `backed up ${done} to ${run.connected.settings.location}, as ${backup.name}`;
    if (missing.length > 0 || backup.metadata === undefined)
      run.notes.push(`The backup ${backup.name} has the rest: ${done}.`);
    if (mustProve) await run.runSteps([backup], 'E_BACKUP', one => proveNewBackup(run, one));
  }
  await checkAndPruneBackups(run);
  return copies;
}

async function copyAll(
  run: BackupOrRestoreRun,
  { task, copier }: BackupInProgress,
): Promise<{ copies: Copies; missing: OmittedTableOrDatabase[] }> {
  const copies = new Map<string, FinishedDatabaseCopy>();
  await run.runSteps(task.databases, 'E_BACKUP', async database => {
    const copy = await copier.waitForCopy(database);
    copies.set(database.name, copy);
    run.problems.push(...copy.missing.map(missingTableProblem));
    return `${plural(copy.tables.length, 'table')} as of ${utcMinuteText(copy.as_of)}`;
  });
  const hint = 'Correct `backup.databases` in cluster.yaml.';
  run.problems.push(
    ...task.absent.map(name => databaseBackupFailedError({ name }, 'the cluster has none of this name', hint).problem),
  );
  const missing = [...task.databases.map(({ name }) => name), ...task.absent].flatMap(name => {
    const why = run.problems.findLast(({ step }) => step === `back up ${name}`)?.message ?? '';
    return copies.get(name)?.missing ?? [{ what: name, why }];
  });
  return { copies, missing };
}

async function saveMetadataAndManifest(
  run: BackupOrRestoreRun,
  work: BackupInProgress,
  copies: Copies,
  missing: readonly OmittedTableOrDatabase[],
): Promise<Backup> {
  const { task, repository, note, saveMetadata } = work;
  let saved: Pick<BackupManifest, 'metadata'> = {};
  await run.runSteps([METADATA_STEP], 'E_METADATA', async () => {
    const metadata = await saveMetadata();
    saved = { metadata };
    return `image ${metadata.image} of ${metadata.host}, encrypted`;
  });
  const { chosen } = task;
  return finalizeBackup(run, { name: note.name, repository, missing, ...saved, ...(chosen && { chosen }) }, copies);
}

/** Whether a new backup is needed after a resumed one, because that one is too old or lacks tables that exist now. */
async function isOutdated(
  run: BackupOrRestoreRun,
  earlier: UnfinishedBackup,
  { databases }: BackupScope,
  copies: Copies,
): Promise<boolean> {
  if (run.started.getTime() - backupStartTime(earlier).getTime() > FRESH_MS) return true;
  for (const database of databases) {
    const copy = copies.get(database.name);
    if (copy?.resumed !== true) continue;
    const isKnown = (table: string): boolean =>
      copy.tables.includes(table) || copy.missing.some(({ what }) => what === `${database.name}.${table}`);
    if (!(await readDataTableNames(run.connected.sql, database)).every(isKnown)) return true;
  }
  return false;
}

/**
 * Starts a new backup after the run has completed an interrupted one. If copying takes longer than a run may last, the
 * next run completes the new backup, so that each run still produces one backup.
 */
async function backUpAgain(run: BackupOrRestoreRun, repository: string): Promise<void> {
  // Read the cluster's state again, because hours may have passed. Close the SQL connection first, because `observe`
  // reconnects to the machines and would break it.
  run.connected.sql.close();
  await run.observe();
  const task = await readBackupScope(run);
  const work = await beginBackup(run, task, repository, null);
  const hasEnded = await work.copier.waitUntil(new Date(run.started.getTime() + MAX_RUN_MS));
  if (hasEnded) await completeBackup(run, work, await planBackup(run, task));
  else run.notes.push(`StarRocks is copying the next backup, ${work.note.name}. The next run completes it.`);
}

const METADATA_STEP = { title: 'back up the metadata of the FEs', reason: 'BEs cannot read their data without it' };
const PROOF_STEP = { title: 'prove the backup', reason: 'the last proof will be too old' };

/** Whether this backup needs a test restore, because the last test restore will be too old by the next backup. */
function needsProof({ desired }: RunOptions, before: readonly Backup[], now: Date): boolean {
  const { backup } = desired.cluster;
  const last = before.find(({ proven }) => proven);
  if (backup === undefined || last === undefined) return true;
  return (
    now.getTime() - backupStartTime(last).getTime() >
    1000 * (backupPeriodSeconds(backup.prove) - backupPeriodSeconds(backup.every))
  );
}

/** Test-restores the new backup. If the test cannot run, the backup still succeeds, and the next backup tries again. */
async function proveNewBackup(run: BackupOrRestoreRun, manifest: Backup): Promise<string> {
  try {
    return await testRestoreBackup(run, manifest, manifest.repository);
  } catch (error) {
    if (!(error instanceof DeployError) || run.options.signal.aborted) throw error;
    run.notes.push(error.problem.message);
    return 'not proven: the next backup tries again';
  }
}

const missingTableProblem = ({ what, why }: OmittedTableOrDatabase): Problem =>
  makeProblem({
    code: 'E_BACKUP',
    step: 'backup',
    message: `The table ${what} is not in the backup: ${why}.`,
    hint: backupFailureHint(why),
  });

/** The databases that a run copies. */
interface BackupScope {
  readonly chosen: SelectedDatabases;
  /** The chosen databases that have tables with data. */
  readonly databases: readonly Database[];
  /** Databases that have data but were not chosen. */
  readonly others: readonly string[];
  /** Databases that cluster.yaml names but the cluster does not have. */
  readonly absent: readonly string[];
}

/** @throws DeployError E_BACKUP if a person has named a database for this run that the cluster does not have */
async function readBackupScope({ options, connected: { sql } }: BackupOrRestoreRun): Promise<BackupScope> {
  const chosen = options.databases ?? options.desired.cluster.backup?.databases;
  const all = await listUserDatabases(sql);
  const withData: Database[] = [];
  for (const database of all) if ((await readDataTableNames(sql, database)).length > 0) withData.push(database);
  const names = withData.map(({ name }) => name);
  const absent = (chosen ?? []).filter(name => !all.some(one => one.name === name));
  if (options.databases !== undefined && absent.length > 0) {
    throw new DeployError({
      code: 'E_BACKUP',
      message: `The cluster has no database ${abbreviateList(absent, 3)}.`,
      hint: names.length === 0 ? 'It has none with a table.' : `These have tables: ${abbreviateList(names, 8)}.`,
    });
  }
  const isChosen = (name: string): boolean => chosen?.includes(name) ?? true;
  return {
    chosen,
    absent,
    databases: withData.filter(({ name }) => isChosen(name)),
    others: names.filter(name => !isChosen(name)),
  };
}

/**
 * Returns an interrupted backup of the same databases that this run can resume. Deletes the progress records of backups
 * that no run can complete.
 */
async function findInterruptedBackup(run: BackupOrRestoreRun, task: BackupScope): Promise<UnfinishedBackup | null> {
  const { bucket } = run.connected;
  for (const one of await unfinishedBackups(bucket)) {
    const isSame =
      one.cluster_id === run.clusterId &&
      selectionIncludesDatabases(one.chosen, task.chosen) &&
      selectionIncludesDatabases(task.chosen, one.chosen);
    // A backup that has no snapshot yet is not a candidate for resuming: another run may be just starting it.
    const isCandidate = isSame && Object.keys(one.snapshots).length > 0;
    const isOver =
      isTooOldToResume(one, run.started) || (await bucket.find(`${one.name}/${BACKUP_FILE_NAMES.manifest}`)) !== null;
    if (isCandidate && !isOver && (await hasSnapshot(run, one))) return one;
    if (isCandidate || isOver) await deleteProgressRecord(bucket, one);
  }
  return null;
}

/**
 * Adds the databases that were dropped or emptied since an interrupted backup began to the databases to copy. The
 * snapshots of that backup may hold the last copy of their rows.
 */
function withDroppedDatabases(task: BackupScope, { snapshots }: UnfinishedBackup): BackupScope {
  const begun = Object.entries(snapshots).map(([name, { id }]) => ({ name, id }));
  const dropped = begun.filter(({ name }) => !task.databases.some(one => one.name === name));
  const absent = task.absent.filter(name => !Object.hasOwn(snapshots, name));
  return { ...task, databases: [...task.databases, ...dropped], absent };
}

/** Whether StarRocks is working on a snapshot of this backup, or has finished one. */
async function hasSnapshot(
  { connected: { sql, bucket } }: BackupOrRestoreRun,
  backup: UnfinishedBackup,
): Promise<boolean> {
  for (const [name, { snapshot }] of Object.entries(backup.snapshots)) {
    const row = await lastBackupJob(sql, { name });
    if (row?.['SnapshotName'] === snapshot && isJobRunning(row)) return true;
    if ((await findSnapshotInfoFile(bucket, snapshot)) !== null) return true;
  }
  return false;
}

/**
 * Returns a sentence for each user, grant, view or setting that an interrupted backup run could not read. The run that
 * resumes the backup repeats them, because the first report may have gone unseen.
 */
async function unreadDefinitionNotes(
  { connected: { bucket } }: BackupOrRestoreRun,
  { name }: UnfinishedBackup,
): Promise<string[]> {
  const { untold }: ClusterDefinitions = JSON.parse(await bucket.read(`${name}/${BACKUP_FILE_NAMES.catalog}`));
  return untold.map(unreadableDefinitionText);
}

/**
 * Writes the users, grants, views and settings into the backup, because StarRocks' snapshots omit them. Nothing else
 * may use the SQL session meanwhile.
 * @param name the backup's name
 */
async function saveDefinitions(run: BackupOrRestoreRun, name: string): Promise<void> {
  run.doing('reading users, grants and views');
  const definitions = await readDefinitions(run.connected.sql);
  run.undone.push(...definitions.untold.map(unreadableDefinitionText));
  await run.writeJson(`${name}/${BACKUP_FILE_NAMES.catalog}`, definitions);
}
