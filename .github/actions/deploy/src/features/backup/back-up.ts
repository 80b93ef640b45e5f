import { quoteCommand } from '#compiler/base/command-text.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { listUserDatabases } from '../../remote/starrocks/databases.ts';
import { isJobRunning } from '../../remote/starrocks/loads/running-jobs.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { RunOptions } from '../../run/run-state.ts';
import {
  BackupOrRestoreRun,
  type BackupRunTestOverrides,
  type RunConclusion,
} from './backup-or-restore-run.ts';
import { findSnapshotInfoFile } from './bucket/snapshot-info.ts';
import {
  BackupProgressRecord,
  deleteProgressRecord,
  unfinishedBackups,
} from './bucket/unfinished-backup.ts';
import { snapshotCluster } from './cluster-snapshot.ts';
import {
  type BackupDecision,
  type BackupWorld,
  decideBackup,
  type UnfinishedBackup,
} from './decide/decide-backup.ts';
import { openResult } from './decide/item-results.ts';
import {
  BACKUP_FILE_NAMES,
  type Backup,
  backupStartTime,
  copiedUserDatabases,
  MANIFEST_FORMAT_VERSION,
  type OmittedTableOrDatabase,
  type SavedFeMetadata,
  tableNamesOf,
  utcMinuteText,
} from './decide/manifest.ts';
import { readDefinitions, unreadableDefinitionText } from './definitions/definitions.ts';
import { readEarlierCounts } from './earlier-counts.ts';
import { reportMissingTables, tablesOwedBy } from './missing-tables.ts';
import { finalizeBackup, unusedBackupName } from './new-backup.ts';
import type { LoadOutcome } from './paused-loads.ts';
import { checkAndPruneBackups } from './retention.ts';
import { BackupCopier } from './starrocks/copier.ts';
import {
  BACKUP_INTERRUPTED_PROBLEM,
  type BackupOrRestoreJobContext,
  type FinishedDatabaseCopy,
} from './starrocks/copy-database.ts';
import {
  DatabaseNotCopiedError,
  lastBackupJob,
  readDataTableNames,
} from './starrocks/snapshot-job.ts';
import { cleanUpKilledTestRestores, testRestoreBackup } from './test-restore.ts';
import { checkRolesOfUser } from './user-roles.ts';

/**
 * Backs up the cluster into the bucket that cluster.yaml names: the databases, the FE metadata, and the users, grants
 * and views that StarRocks' snapshots omit. A backup counts only once its manifest is written, which happens last. If
 * the run is interrupted before that, the next run completes the backup.
 */
export function runBackup(
  options: RunOptions,
  overrides?: BackupRunTestOverrides,
): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, overrides);
  return run.report(makeBackup(run), BACKUP_INTERRUPTED_PROBLEM);
}

/** A resumed backup counts as today's backup only if it was begun at most this long ago. */
const FRESH_MS = 12 * 3_600_000;
/**
 * The time, counted from the start of the run, after which it stops waiting for a second backup. GitHub ends the
 * workflow's job after 350 minutes.
 */
const MAX_RUN_MS = 5 * 3_600_000;

async function makeBackup(run: BackupOrRestoreRun): Promise<RunConclusion> {
  const { options, access } = run;
  await access.observe();
  if (options.desired.cluster.shared_data !== undefined) return snapshotCluster(run);

  checkRolesOfUser(run);

  // This comes before the bucket, whose outage may be the reason why the last backup was killed.
  await access.resumePausedLoads(outcome => reportLoads(run, outcome));

  const decision = await observeAndDecide(run);
  const { unchosenDatabases, backupToResume } = decision;
  if (unchosenDatabases.length > 0)
    run.advice.push(`The backup leaves out ${abbreviateList(unchosenDatabases, 5)}, as chosen.`);
  planSteps(run, decision);
  if (options.dryRun) return previewBackup(run, decision);

  const jobContext = await run.openRepository();
  await cleanUpKilledTestRestores(run);
  for (const abandoned of decision.backupsToAbandon)
    await deleteProgressRecord(access.bucket, abandoned);

  const inProgress = await beginBackup(run, decision, jobContext);
  const { headline, copiesByDatabase } = await completeBackup(run, inProgress);
  if (backupToResume === null) return { headline };

  const moment = utcMinuteText(backupStartTime(backupToResume));
  if (copiesByDatabase.size > 0)
    run.notes.push(
      `This run completed the backup ${backupToResume.name}, which is as of ${moment}.`,
    );

  const needsNewBackup = await isOutdated(run, backupToResume, copiesByDatabase);
  if (!needsNewBackup) return { headline };

  const newHeadline = await backUpAgain(run, jobContext);
  return { headline: newHeadline || headline };
}

/** Ends a dry run: reports what a backup would do. */
async function previewBackup(
  run: BackupOrRestoreRun,
  decision: BackupDecision,
): Promise<RunConclusion> {
  const { options, access } = run;
  const { backupToResume, backupsToDelete, databases, absentDatabases } = decision;

  if (options.desired.cluster.backup?.pause_loads === true)
    await access.withLoadsPaused(
      databases.map(({ name }) => name),
      async () => undefined,
      outcome => reportLoads(run, outcome),
    );

  const replacedNames = backupsToDelete.map(({ name }) => name);
  if (backupToResume !== null)
    run.notes.push(
      `A backup would complete ${backupToResume.name}, which an earlier run has begun.`,
    );
  if (absentDatabases.length > 0)
    run.notes.push(
      `A backup would fail: the cluster has no database ${abbreviateList(absentDatabases, 5)}. Correct \`backup.databases\` in cluster.yaml.`,
    );
  if (replacedNames.length > 0)
    run.notes.push(`A complete backup would replace ${abbreviateList(replacedNames, 3)}.`);

  const databaseCount = plural(databases.length, databaseNoun(decision));
  return { headline: `a backup would copy ${databaseCount} to ${access.settings.location}` };
}

async function observeAndDecide(run: BackupOrRestoreRun): Promise<BackupDecision> {
  const { sql, bucket, cluster } = run.access;
  const clusterId = cluster.identity.id ?? '';

  const databases: BackupWorld['databases'][number][] = [];
  for (const database of await listUserDatabases(sql))
    databases.push({ ...database, tables: await readDataTableNames(sql, database) });

  const unfinished: BackupWorld['unfinishedBackups'][number][] = [];
  for (const record of await unfinishedBackups(bucket)) {
    const isOfThisCluster = record.cluster_id === clusterId;
    unfinished.push({ record, hasSnapshot: isOfThisCluster && (await hasSnapshot(run, record)) });
  }

  const world = {
    now: run.startedAt,
    clusterId,
    databases,
    unfinishedBackups: unfinished,
    backups: await run.backups(),
  };
  return decideBackup(run.options.desired.cluster.backup, run.options.databases, world);
}

async function hasSnapshot(
  { access: { sql, bucket } }: BackupOrRestoreRun,
  backup: UnfinishedBackup,
): Promise<boolean> {
  for (const [name, { snapshot }] of Object.entries(backup.snapshots)) {
    const job = await lastBackupJob(sql, { name });
    if (job?.['SnapshotName'] === snapshot && isJobRunning(job)) return true;
    if ((await findSnapshotInfoFile(bucket, snapshot)) !== null) return true;
  }
  return false;
}

const planSteps = (
  run: BackupOrRestoreRun,
  { databases, needsTestRestore }: BackupDecision,
): void =>
  run.plan([
    ...databases.map(({ name }) => ({ title: `back up ${name}`, reason: 'it has data' })),
    { title: 'back up the metadata of the FEs', reason: 'BEs cannot read their data without it' },
    ...(needsTestRestore
      ? [{ title: 'run a test restore', reason: 'the last one will be too old' }]
      : []),
  ]);

const databaseNoun = ({ selectedDatabases }: BackupDecision): string =>
  selectedDatabases === undefined ? 'database' : 'chosen database';

interface BackupInProgress {
  readonly decision: BackupDecision;
  readonly jobContext: BackupOrRestoreJobContext;
  readonly record: BackupProgressRecord;
  readonly copier: BackupCopier;
  readonly saveMetadata: () => Promise<SavedFeMetadata>;
}

/**
 * Starts or resumes a backup: writes its progress record, asks for a metadata image, and prepares the copying. A
 * resumed backup keeps its name, and the users, grants and views that it saved, because those match its snapshots.
 */
async function beginBackup(
  run: BackupOrRestoreRun,
  decision: BackupDecision,
  jobContext: BackupOrRestoreJobContext,
): Promise<BackupInProgress> {
  const { bucket, sql, cluster, metadataCopier } = run.access;
  const { backupToResume, selectedDatabases, databases } = decision;

  const name = backupToResume?.name ?? (await unusedBackupName(bucket, new Date()));
  const unfinished = backupToResume ?? {
    name,
    cluster_id: cluster.identity.id ?? '',
    chosen: selectedDatabases,
    snapshots: {},
  };
  const record = await BackupProgressRecord.take(bucket, unfinished);
  const saveMetadata = await metadataCopier.beginUpload(name, run.polling);

  if (backupToResume === null) {
    run.doing('reading users, grants and views');
    await bucket.writeJson(`${name}/${BACKUP_FILE_NAMES.catalog}`, await readDefinitions(sql));
  }
  const { definitions } = await bucket.definitionsOf({ name, format: MANIFEST_FORMAT_VERSION });

  const backups = await run.backups();
  const databasesToCopy = databases.map(database => ({
    ...database,
    tables: tablesOwedBy(database, definitions, backups),
  }));
  const earlierCountsByDatabase = await readEarlierCounts(bucket, backups);
  const loadedDatabases = new Set(definitions.loads.map(({ database }) => database));

  const aroundSnapshots = (
    databaseNames: readonly string[],
    work: () => Promise<void>,
  ): Promise<void> => {
    const mustPauseLoads =
      run.options.desired.cluster.backup?.pause_loads === true &&
      databaseNames.some(database => loadedDatabases.has(database));
    return mustPauseLoads ? whileLoadsPause(run, databaseNames, work) : work();
  };

  const copier = new BackupCopier(databasesToCopy, record, {
    ...jobContext,
    bucket,
    earlierCountsByDatabase,
    loadedDatabases,
    release: cluster.release,
    aroundSnapshots,
  });
  return { decision, jobContext, record, saveMetadata, copier };
}

/** A cancelled run may have to report before it has resumed the loads. The warning is still in its notes then. */
async function whileLoadsPause(
  run: BackupOrRestoreRun,
  databaseNames: readonly string[],
  work: () => Promise<void>,
): Promise<void> {
  const warning = `The routine loads that this backup has paused may still be paused. ${quoteCommand('start')} resumes or names them.`;
  run.notes.push(warning);
  try {
    await run.access.withLoadsPaused(databaseNames, work, outcome => reportLoads(run, outcome));
  } finally {
    run.notes.splice(run.notes.indexOf(warning), 1);
  }
}

function reportLoads(
  run: BackupOrRestoreRun,
  { steps, notes = [], problems = [], statements = [] }: LoadOutcome,
): void {
  run.loadSteps.push(...steps);
  run.notes.push(...notes);
  if (problems.length === 0) run.notes.push(...statements);
  run.addResults(
    problems.map(problem => ({
      item: 'definition',
      name: 'the loads',
      kind: 'failed',
      problem,
      statements,
    })),
  );
}

type Copies = ReadonlyMap<string, FinishedDatabaseCopy>;

async function completeBackup(
  run: BackupOrRestoreRun,
  inProgress: BackupInProgress,
): Promise<{ headline: string; copiesByDatabase: Copies }> {
  const { decision, jobContext, record, saveMetadata } = inProgress;
  const { bucket, settings } = run.access;

  const { copiesByDatabase, missing } = await copyDatabases(run, inProgress);
  await record.checkOwner();

  // If no database could be copied, write no manifest: it would look like a backup.
  const hasEveryCopyFailed = copiesByDatabase.size === 0 && missing.length > 0;
  if (hasEveryCopyFailed) {
    await deleteProgressRecord(bucket, record);
    await checkAndPruneBackups(run, null);
    return { headline: 'no database could be copied', copiesByDatabase };
  }

  const { selectedDatabases } = decision;
  const metadataField = await copyMetadata(run, saveMetadata);
  const omittedTables = [...copiesByDatabase.values()].flatMap(copy => copy.missing);
  missing.push(...(await reportMissingTables(run, omittedTables)));

  const manifestFields = {
    name: record.name,
    repository: jobContext.repository,
    missing,
    ...(selectedDatabases && { chosen: selectedDatabases }),
    ...metadataField,
  };
  const backup = await finalizeBackup(run, manifestFields, copiesByDatabase);
  await deleteProgressRecord(bucket, record);

  const { name, gaps = [], metadata } = backup;
  run.addResults(gaps.map(gap => openResult('left-out', gap.what, unreadableDefinitionText(gap))));
  const databaseCount = plural(copiedUserDatabases(backup).length, databaseNoun(decision));
  const contents = `${databaseCount} with ${plural(tableNamesOf(backup).length, 'table')}`;
  const isIncomplete = missing.length > 0 || metadata === undefined;
  if (isIncomplete) run.notes.push(`The backup ${name} has the rest: ${contents}.`);

  const isChecked = !decision.needsTestRestore || (await proveNewBackup(run, backup, jobContext));
  await checkAndPruneBackups(run, isChecked ? name : null);
  return {
    headline: `backed up ${contents} to ${settings.location}, as ${name}`,
    copiesByDatabase,
  };
}

async function copyDatabases(
  run: BackupOrRestoreRun,
  { decision: { databases, absentDatabases }, copier }: BackupInProgress,
): Promise<{ copiesByDatabase: Copies; missing: OmittedTableOrDatabase[] }> {
  const copies = new Map<string, FinishedDatabaseCopy>();
  const missing: OmittedTableOrDatabase[] = [];

  for (const database of databases) {
    await run.step([{ item: 'database', name: database.name }], async () => {
      const copy = await copier.waitForCopy(database).catch(error => {
        const why = error instanceof DatabaseNotCopiedError ? error.why : error.message;
        missing.push({ what: database.name, why });
        throw error;
      });

      copies.set(database.name, copy);
      run.addResults(resultsOfCopy(database.name, copy));
      return `${plural(copy.tables.length, 'table')} as of ${utcMinuteText(copy.as_of)}`;
    });
  }

  for (const name of absentDatabases) {
    const hint = 'Correct `backup.databases` in cluster.yaml.';
    const { problem, why } = new DatabaseNotCopiedError(
      { name },
      'the cluster has none of this name',
      hint,
    );
    run.addResults([{ item: 'database', name, kind: 'failed', problem }]);
    missing.push({ what: name, why });
  }

  return { copiesByDatabase: copies, missing };
}

function resultsOfCopy(
  database: string,
  { tables, uncounted = {} }: FinishedDatabaseCopy,
): ItemResult[] {
  const [firstReason] = Object.values(uncounted);
  const uncountedTables = Object.keys(uncounted).map(table => `${database}.${table}`);
  const message = `The backup has no numbers of rows for ${abbreviateList(uncountedTables, 5)}, so no restore can compare them: ${firstReason}.`;

  return tables.map((table): ItemResult => {
    const item = { item: 'table', name: `${database}.${table}` } as const;
    return Object.hasOwn(uncounted, table)
      ? { ...item, kind: 'not-compared', message }
      : { ...item, kind: 'saved' };
  });
}

async function copyMetadata(
  run: BackupOrRestoreRun,
  saveMetadata: BackupInProgress['saveMetadata'],
): Promise<Pick<Backup, 'metadata'>> {
  const item = { item: 'definition', name: 'the metadata of the FEs' } as const;

  let metadataField: Pick<Backup, 'metadata'> = {};
  await run.step([item], async () => {
    const metadata = await saveMetadata();
    metadataField = { metadata };
    run.addResults([{ ...item, kind: 'saved' }]);
    return `image ${metadata.image} of ${metadata.host}, encrypted`;
  });
  return metadataField;
}

/**
 * Test-restores the new backup. If the test cannot run, the backup still succeeds, and the next backup tries again.
 * @returns false in that case: the cause may be a file that was lost since the backup was checked
 */
async function proveNewBackup(
  run: BackupOrRestoreRun,
  backup: Backup,
  jobContext: BackupOrRestoreJobContext,
): Promise<boolean> {
  let hasRun = false;
  await run.step([], async () => {
    let summary = 'not tested: the next backup tries again';
    hasRun = await run.attempt('The next backup tries the test restore again.', async () => {
      summary = await testRestoreBackup(run, backup, jobContext);
    });
    return summary;
  });
  return hasRun;
}

/** Whether a new backup is needed after a resumed one, because that one is too old or lacks tables that exist now. */
async function isOutdated(
  run: BackupOrRestoreRun,
  resumed: UnfinishedBackup,
  copies: Copies,
): Promise<boolean> {
  const { sql } = run.access;
  const ageMs = run.startedAt.getTime() - backupStartTime(resumed).getTime();
  if (ageMs > FRESH_MS) return true;

  // A backup of more databases may have overtaken it, and retention may then have deleted it at once.
  const backups = await run.backups();
  const isOvertaken = backups.some(({ name, foreign }) => foreign !== true && name > resumed.name);
  if (isOvertaken) return true;

  for (const database of await listUserDatabases(sql)) {
    const copy = copies.get(database.name);
    if (copy?.wasResumed !== true) continue;

    const isKnown = (table: string): boolean =>
      copy.tables.includes(table) ||
      copy.missing.some(({ what }) => what === `${database.name}.${table}`);
    if (!(await readDataTableNames(sql, database)).every(isKnown)) return true;
  }
  return false;
}

/**
 * Starts a new backup after the run has completed an interrupted one. If copying takes longer than a run may last, the
 * next run completes the new backup, so that each run still produces one backup.
 * @returns the headline of the new backup; null if it is not complete yet
 */
async function backUpAgain(
  run: BackupOrRestoreRun,
  jobContext: BackupOrRestoreJobContext,
): Promise<string | null> {
  // Hours may have passed.
  await run.access.observe();
  const decision = await observeAndDecide(run);
  const inProgress = await beginBackup(run, decision, jobContext);

  const deadline = new Date(run.startedAt.getTime() + MAX_RUN_MS);
  const isCopied = await inProgress.copier.waitUntil(deadline);
  if (!isCopied) {
    run.notes.push(
      `StarRocks is copying the next backup, ${inProgress.record.name}. The next run completes it.`,
    );
    return null;
  }

  planSteps(run, decision);
  const { headline } = await completeBackup(run, inProgress);
  return headline;
}
