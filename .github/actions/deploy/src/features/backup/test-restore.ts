import { plural } from '#compiler/diagnostics/message-text.ts';
import { DeployError, makeProblem } from '../../base/error.ts';
import { bareStarRocksErrorText } from '../../remote/starrocks/sql-failure.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { prepareRun } from '../../run/prepare-run.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import {
  BackupOrRestoreRun,
  type BackupRunTestOverrides,
  prepareBackupOrRestoreOptions,
} from './backup-or-restore-run.ts';
import { checkBackupFiles, checkBackupFilesBeforeRestore, markBackupDamaged } from './check-backups.ts';
import { BACKUP_FILE_NAMES, type Backup, type BackupManifest } from './decide/manifest.ts';
import { chooseBackup } from './find-backups.ts';
import {
  isRowCountStillValid,
  type PartitionRowCount,
  type PartitionsByTable,
  type RowCounts,
  readPartitions,
} from './starrocks/partitions.ts';
import { missingRowsProblems, type RestoredTables, restoreDatabase } from './starrocks/restore-database.ts';
import {
  chooseSamplePartitions,
  dropAbandonedTestRestoreDatabases,
  partitionsHaveSameValues,
  type SamplePartition,
  samplePartitionCandidates,
  withTestRestoreDatabase,
} from './starrocks/test-restore-data.ts';

/**
 * Test-restores the newest backup, without making a new one.
 * @throws DeployError for a problem that a person must fix first
 */
export const testRestoreNewestBackup = async (...asked: Parameters<typeof prepareRun>): Promise<RunReport> =>
  runTestRestore(await prepareBackupOrRestoreOptions('A backup', ...asked));

/** Runs a test restore with prepared options, and returns its report. */
export function runTestRestore(options: RunOptions, means?: BackupRunTestOverrides): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, means);
  return run.report(chooseAndProve(run), PROOF_INTERRUPTED);
}

async function chooseAndProve(run: BackupOrRestoreRun): Promise<void> {
  await run.observe();
  const backup = await chooseBackup(run, '');
  run.plan([{ title: 'prove the backup', reason: 'a part of it comes back for a moment' }]);
  run.headline = `a proof would bring back a part of the backup ${backup.name}, compare it, and delete it again`;
  if (run.options.dryRun) return;
  const repository = await run.openRepository();
  await cleanUpKilledTestRestores(run);
  await run.runSteps([backup], 'E_BACKUP', async one => {
    const result = await testRestoreBackup(run, await checkBackupFiles(run, one), repository);
    run.headline = `${run.problems.length === 0 ? 'proved' : 'tried'} the backup ${one.name}: ${result}`;
    return result;
  });
  await publishBackupMetrics(run);
  run.doing(null);
}

const PROOF_INTERRUPTED = {
  code: 'E_CANCELLED',
  step: 'prove',
  message: 'The run was interrupted before the backup had proven itself.',
  hint: 'Run it again. The next backup deletes what this one has brought back.',
} as const;

type CountsByDatabase = Readonly<Record<string, RowCounts>>;

/**
 * Restores a sample of a backup into a temporary database, compares it with the recorded row counts and with the
 * original tables, and drops it. A table that lacks rows or files is added to the run's problems, and marks the backup
 * as damaged.
 * @returns the result in a clause
 * @throws DeployError if nothing can be compared
 */
export async function testRestoreBackup(
  run: BackupOrRestoreRun,
  backup: BackupManifest & Partial<Backup>,
  repository: string,
): Promise<string> {
  const { name, damaged } = backup;
  if (damaged !== undefined) {
    if (run.problems.every(({ code }) => code !== 'E_ROWS_LOST')) run.problems.push(damagedProblem(name, damaged.why));
    return 'nothing came back, because it is damaged';
  }
  try {
    return await restoreSample(run, backup, repository);
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_ROWS_LOST') {
      // Have the backup's files checked again later in this run: the restore may have failed because files were lost
      // since the last check.
      run.checked.delete(name);
      throw error;
    }
    run.problems.push(error.problem);
    // Mark the backup as damaged, unless the error comes from the file check, which has marked it already.
    if (error.problem.step !== 'check')
      await markBackupDamaged(run, name, bareStarRocksErrorText(error.problem.message));
    return 'it cannot come back whole';
  }
}

async function restoreSample(run: BackupOrRestoreRun, backup: BackupManifest, repository: string): Promise<string> {
  const { name, databases } = backup;
  const { bucket, sql } = run.connected;
  run.doing('choosing tables to bring back');
  const counts: CountsByDatabase = JSON.parse(await bucket.read(`${name}/${BACKUP_FILE_NAMES.rows}`));
  const samples = chooseSamplePartitions(
    await samplePartitionCandidates({ sql, bucket }, backup, counts),
    name,
    run.freeBytes,
  );
  const copied = databases[samples[0]?.database ?? ''];
  if (samples[0] === undefined || copied === undefined) throw nothingToCompareError(name);
  const { database: from } = samples[0];
  const tables = samples.map(({ table, partition }) => ({
    from: table,
    to: table,
    ...(partition !== null && { partition }),
  }));
  await checkBackupFilesBeforeRestore(run, backup, [{ from, tables }]);
  const means = { sql, bucket, beatMs: run.beatMs };
  const { result, left } = await withTestRestoreDatabase(
    tables.map(({ to }) => to),
    means,
    async to => {
      const { snapshot, timestamp, as_of } = copied;
      const plan = { snapshot, timestamp, as_of, from, to, tables, isWhole: false };
      const restored = await restoreDatabase(plan, countsOf(samples, counts), run.restoreContext(repository));
      return { restored, values: await compareAll(run, samples, counts, to) };
    },
  );
  if (left !== null) run.notes.push(left);
  return judgeSample(run, name, from, result);
}

/** Drops the temporary databases that earlier test restores left behind because their runs were killed. */
export async function cleanUpKilledTestRestores(run: BackupOrRestoreRun): Promise<void> {
  const { bucket, sql } = run.connected;
  run.notes.push(
    ...(await dropAbandonedTestRestoreDatabases({ sql, bucket, beatMs: run.beatMs }, what => run.doing(what))),
  );
}

const countedOf = (
  { database, table, partition }: SamplePartition,
  counts: CountsByDatabase,
): PartitionRowCount | undefined => counts[database]?.[table]?.[partition ?? table];

const countsOf = (samples: readonly SamplePartition[], counts: CountsByDatabase): RowCounts =>
  Object.fromEntries(
    samples.flatMap(one => {
      const counted = countedOf(one, counts);
      return counted === undefined ? [] : [[one.table, { [one.partition ?? one.table]: counted }]];
    }),
  );

/** Returns, by table, whether the restored values equal the original's. Omits tables that cannot be compared. */
async function compareAll(
  run: BackupOrRestoreRun,
  samples: readonly SamplePartition[],
  counts: CountsByDatabase,
  to: string,
): Promise<ReadonlyMap<string, boolean>> {
  const { sql } = run.connected;
  const found = new Map<string, boolean>();
  for (const one of samples.filter(({ unchanged }) => unchanged)) {
    run.doing(`comparing ${one.database}.${one.table} with what came back`);
    const isSame = await partitionsHaveSameValues(sql, one, { ...one, database: to });
    if (isSame !== null) found.set(one.table, isSame);
  }
  const [{ database = '' } = {}] = samples;
  const now: PartitionsByTable = await readPartitions(sql, database);
  for (const one of samples) {
    const counted = countedOf(one, counts);
    const there = now.get(one.table)?.get(one.partition ?? one.table);
    // Discard the comparison if the original table was written to since the backup: its values may differ for that
    // reason.
    if (counted === undefined || !isRowCountStillValid(there, counted)) found.delete(one.table);
  }
  return found;
}

interface SampleResult {
  readonly restored: RestoredTables;
  readonly values: ReadonlyMap<string, boolean>;
}

async function judgeSample(
  run: BackupOrRestoreRun,
  name: string,
  database: string,
  result: SampleResult,
): Promise<string> {
  const { restored, values } = result;
  const named = (table: string) => `${database}.${table} of the backup ${name}`;
  const differing = [...values].filter(([, isSame]) => !isSame).map(([table]) => table);
  const problems = [
    ...missingRowsProblems(named, restored),
    ...differing.map(table => differentValuesProblem(named(table))),
  ];
  run.problems.push(...problems);
  const all = [...restored.tables.keys()].map(table => `${database}.${table}`).join(', ');
  if (problems[0] !== undefined) {
    await markBackupDamaged(run, name, bareStarRocksErrorText(problems[0].message));
    return `${all} came back, and not as it was`;
  }
  if (!isRestoreVerified([restored])) throw nothingToCompareError(name);
  const rows = Object.fromEntries([...restored.tables].map(([table, one]) => [`${database}.${table}`, one.rows]));
  await recordTestRestore(run, name, { rows, values: [...values.keys()] });
  const sum = Object.values(rows).reduce((total, count) => total + count, 0);
  const how =
    values.size === 0 ? '' : `, and ${values.size === restored.tables.size ? 'their' : 'some of their'} values`;
  return `${all} came back with all ${plural(sum, 'row')}${how}`;
}

const damagedProblem = (name: string, why: string) =>
  makeProblem({
    code: 'E_ROWS_LOST',
    step: 'prove',
    message: `The backup ${name} is damaged: ${why}.`,
    hint: 'Make another one with `npm run backup`.',
  });

const differentValuesProblem = (table: string) =>
  makeProblem({
    code: 'E_ROWS_LOST',
    step: 'prove',
    message: `${table} has come back with other values than the original, which nobody has changed since.`,
    hint: 'Do not rely on this backup: make another one, and try it with `npm run backup -- --prove`. Keep an older one.',
  });

const nothingToCompareError = (name: string): DeployError =>
  new DeployError({
    code: 'E_BACKUP',
    step: 'prove',
    message: `The backup ${name} has not proven itself: no partition with rows stood still while it was made, or none is small enough for the free space of the BEs.`,
    hint: 'Back up at an hour when fewer tables are written to. `npm run restore` with the name of a table brings that back.',
  });

/** Whether a restore brought back some rows and lost none. Restoring only empty tables does not verify a backup. */
export const isRestoreVerified = (all: readonly RestoredTables[]): boolean => {
  const tables = all.flatMap(one => [...one.tables.values()]);
  return tables.every(({ lost }) => lost.length === 0) && tables.some(({ rows }) => rows > 0);
};

/** The result of a successful test restore: the tables that came back unchanged. */
export interface TestRestoreResult {
  /** The number of rows, by table. */
  readonly rows: Readonly<Record<string, number>>;
  /** Tables whose values were compared with the original too. */
  readonly values: readonly string[];
}

/**
 * Records in the bucket that a restore of this backup succeeded. If that fails, the report gets a note.
 * @param name the backup's name
 */
export async function recordTestRestore(
  run: BackupOrRestoreRun,
  name: string,
  proof: TestRestoreResult,
): Promise<void> {
  if (run.isReadOnly) return;
  try {
    await run.writeJson(`${name}/${BACKUP_FILE_NAMES.proof}`, { format: 1, at: new Date().toISOString(), ...proof });
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    run.notes.push(`The bucket does not know yet that this backup has proven itself. ${error.problem.message}`);
  }
}
