import { quoteCommand } from '#compiler/base/command-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import { DeployError, makeProblem, type Problem } from '../../base/error.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../remote/starrocks/session/sql-failure.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { RunReport } from '../../report/run-report.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { publishBackupMetrics } from './backup-metrics.ts';
import {
  BackupOrRestoreRun,
  type BackupRunTestOverrides,
  type RunConclusion,
} from './backup-or-restore-run.ts';
import {
  checkBackupFiles,
  checkBackupFilesBeforeRestore,
  markBackupDamaged,
  markBackupProven,
} from './check-backups.ts';
import { chooseBackupToProve } from './decide/choose-backup.ts';
import {
  isRowCountStillValid,
  type RowCounts,
  type TableComparison,
} from './decide/compare-table.ts';
import {
  isGoodResult,
  messagesOfResults,
  problemsOfResults,
  provesBackup,
  resultsOfTables,
} from './decide/item-results.ts';
import { type Backup, damagedBackupText } from './decide/manifest.ts';
import { examineRestoredTables } from './examine-tables.ts';
import type { BackupOrRestoreJobContext } from './starrocks/copy-database.ts';
import { readFreeBytes } from './starrocks/free-space.ts';
import { readPartitions, readTableSchemas } from './starrocks/partitions.ts';
import { beginRestore, waitForRestore } from './starrocks/restore-job.ts';
import {
  chooseSamplePartitions,
  dropAbandonedTestRestoreDatabases,
  loadedPartitionCandidates,
  partitionsHaveSameValues,
  type SamplePartition,
  samplePartitionCandidates,
  withTestRestoreDatabase,
} from './starrocks/test-restore-data.ts';
import { checkRolesOfUser } from './user-roles.ts';

/** Test-restores the newest backup, without making a new one. */
export function runTestRestore(
  options: RunOptions,
  overrides?: BackupRunTestOverrides,
): Promise<RunReport> {
  const run = new BackupOrRestoreRun(options, overrides);
  return run.report(chooseAndProve(run), {
    code: 'E_CANCELLED',
    step: 'prove',
    message: 'The run was interrupted before the backup had passed a test restore.',
    hint: 'Run it again. The next backup deletes what this one has brought back.',
  });
}

async function chooseAndProve(run: BackupOrRestoreRun): Promise<RunConclusion> {
  await run.access.observe();
  checkRolesOfUser(run);

  const backup = chooseBackupToProve(
    await run.backups(),
    run.options.desired.cluster.backup?.databases,
  );
  const { name } = backup;

  run.plan([{ title: 'run a test restore', reason: 'a sample is restored, compared and dropped' }]);
  if (run.options.dryRun)
    return {
      headline: `a test restore would bring back a part of the backup ${name}, compare it, and delete it again`,
    };

  const jobContext = await run.openRepository();
  await cleanUpKilledTestRestores(run);

  let summary = 'nothing was compared';
  await run.step([{ item: 'backup', name }], async () => {
    const checkedBackup = await checkBackupFiles(run, backup);
    summary = await testRestoreBackup(run, checkedBackup, jobContext);
    return summary;
  });
  await publishBackupMetrics(run);

  const verb = run.results.every(isGoodResult) ? 'verified' : 'tried';
  return { headline: `${verb} the backup ${name}: ${summary}` };
}

/**
 * Restores a sample of a backup into a temporary database, compares it with the recorded row counts and with the
 * original tables, and drops it. A table that lacks rows or files ends as lost, and marks the backup as damaged.
 * @returns the result in a clause
 * @throws DeployError if nothing can be compared
 */
export async function testRestoreBackup(
  run: BackupOrRestoreRun,
  backup: Backup,
  jobContext: BackupOrRestoreJobContext,
): Promise<string> {
  const { name, damaged } = backup;
  const reportLoss = (problem: Problem) =>
    run.addResults([{ item: 'backup', name, kind: 'lost', problem }]);

  if (damaged !== undefined) {
    const message = damagedBackupText(name, damaged.why);
    const hint = `Make another one with ${quoteCommand('backup')}.`;
    const isLossReported = run.results.some(({ kind }) => kind === 'lost');
    if (!isLossReported)
      reportLoss(makeProblem({ code: 'E_ROWS_LOST', step: 'prove', message, hint }));
    return 'nothing came back, because it is damaged';
  }

  try {
    const sample = await restoreSample(run, backup, jobContext);
    return await judgeSample(run, backup, sample);
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_ROWS_LOST') throw error;

    reportLoss(error.problem);
    // The file check has marked the backup already.
    if (error.problem.step !== 'check')
      await markBackupDamaged(run, name, bareStarRocksErrorText(error.problem.message));
    return 'it cannot come back whole';
  }
}

/** The comparison of each table of a sample, and whether its values equal those of the original, if that is known. */
interface RestoredSample {
  readonly comparisonsByTable: ReadonlyMap<string, TableComparison>;
  readonly valuesMatchByTable: ReadonlyMap<string, boolean>;
}

async function restoreSample(
  run: BackupOrRestoreRun,
  backup: Backup,
  jobContext: BackupOrRestoreJobContext,
): Promise<RestoredSample> {
  const { bucket, sql, cluster } = run.access;
  run.doing('choosing tables to restore');

  const rowCountsByDatabase = (await bucket.rowCountsOf(backup)) ?? new Map<string, RowCounts>();
  const freeBytes = await readFreeBytes(jobContext);
  const chooseFrom = (candidates: readonly SamplePartition[]) =>
    chooseSamplePartitions(candidates, backup.name, freeBytes);
  const countedSamples = chooseFrom(
    await samplePartitionCandidates({ sql, bucket }, backup, rowCountsByDatabase),
  );
  const samples =
    countedSamples.length > 0
      ? countedSamples
      : chooseFrom(await loadedPartitionCandidates(bucket, backup, rowCountsByDatabase));

  const sourceDatabase = samples[0]?.database ?? '';
  const copiedDatabase = backup.databases[sourceDatabase];
  if (copiedDatabase === undefined) throw notProvenError(backup, NOTHING_TO_COMPARE);

  const tables = samples.map(({ table, partition }) => ({
    nameInBackup: table,
    restoredName: table,
    ...(partition !== null && { partition }),
  }));

  const restoreAndCompare = async (targetDatabase: string): Promise<RestoredSample> => {
    const plan = {
      ...copiedDatabase,
      sourceDatabase,
      targetDatabase,
      tables,
      isWholeDatabase: false,
    };
    await checkBackupFilesBeforeRestore(run, backup, [plan]);
    await beginRestore(plan, { ...jobContext, replicaCount: cluster.defaultReplicaCount });
    await waitForRestore(plan, jobContext);

    const examined = await examineRestoredTables(run, { backup, rowCountsByDatabase }, plan, {
      kind: 'watched',
    });
    const comparisonsByTable = new Map(
      [...examined.comparisonsByTable].map(([table, comparison]) => [
        `${sourceDatabase}.${table}`,
        comparison,
      ]),
    );

    const rowCounts = rowCountsByDatabase.get(sourceDatabase) ?? {};
    const valuesMatchByTable = await compareValues(run, samples, rowCounts, targetDatabase);
    return { comparisonsByTable, valuesMatchByTable };
  };

  const tableNames = tables.map(({ restoredName }) => restoredName);
  const { result, whyNotDropped } = await withTestRestoreDatabase(
    tableNames,
    proofContext(run),
    restoreAndCompare,
  );
  if (whyNotDropped !== null) run.notes.push(whyNotDropped);
  return result;
}

const proofContext = ({ access: { sql, bucket }, polling }: BackupOrRestoreRun) => ({
  sql,
  bucket,
  heartbeatIntervalMs: 4 * polling.pollMs,
});

/** Drops the temporary databases that earlier test restores left behind because their runs were killed. */
export async function cleanUpKilledTestRestores(run: BackupOrRestoreRun): Promise<void> {
  const notes = await dropAbandonedTestRestoreDatabases(proofContext(run), activity =>
    run.doing(activity),
  );
  run.notes.push(...notes);
}

/** Returns, by table, whether the restored values equal the original's. Omits tables that cannot be compared. */
async function compareValues(
  run: BackupOrRestoreRun,
  samples: readonly SamplePartition[],
  rowCounts: RowCounts,
  targetDatabase: string,
): Promise<RestoredSample['valuesMatchByTable']> {
  const { sql } = run.access;
  const valuesMatchByTable = new Map<string, boolean>();

  for (const sample of samples.filter(({ isUnchangedSinceBackup }) => isUnchangedSinceBackup)) {
    const { database, table, partition } = sample;
    run.doing(`comparing ${database}.${table} with what came back`);

    try {
      const isSame = await partitionsHaveSameValues(sql, sample, {
        ...sample,
        database: targetDatabase,
      });
      const livePartition = (await readPartitions(sql, database))
        .get(table)
        ?.get(partition ?? table);
      const savedCount = rowCounts[table]?.[partition ?? table];

      // A column that was dropped and added again has lost its values, and the partitions keep their versions.
      const schemaIn = async (name: string) =>
        (await readTableSchemas(sql, name, [table]))[table]?.join();
      if (isSame === false && (await schemaIn(database)) !== (await schemaIn(targetDatabase)))
        continue;

      // The values of the original count only if nobody has written to it since the backup.
      if (
        isSame !== null &&
        savedCount !== undefined &&
        isRowCountStillValid(livePartition, savedCount)
      )
        valuesMatchByTable.set(`${database}.${table}`, isSame);
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      run.notes.push(
        `The test restore could not compare the values of ${database}.${table}. ${error.problem.message}`,
      );
    }
  }

  return valuesMatchByTable;
}

async function judgeSample(
  run: BackupOrRestoreRun,
  backup: Backup,
  { comparisonsByTable, valuesMatchByTable }: RestoredSample,
): Promise<string> {
  const rowResults = resultsOfTables(comparisonsByTable, {
    lostRowsHint: () => UNRELIABLE_HINT,
    notComparedHint: '',
  });
  const results = rowResults.map((result): ItemResult => {
    const { kind, why } = comparisonsByTable.get(result.name) ?? {};
    const hasOtherValues = valuesMatchByTable.get(result.name) === false;
    if (kind !== 'lost' && !hasOtherValues) return result;

    const fault = kind === 'lost' ? `is not whole: ${why}.` : OTHER_VALUES;
    const message = `${result.name} of the backup ${backup.name} ${fault}`;
    const problem = makeProblem({
      code: 'E_ROWS_LOST',
      step: 'prove',
      message,
      hint: UNRELIABLE_HINT,
    });
    return { item: 'table', name: result.name, kind: 'lost', problem };
  });

  const [loss] = problemsOfResults(results.filter(({ kind }) => kind === 'lost'));
  if (loss === undefined && !provesBackup(results)) {
    const why =
      messagesOfResults(results)[0] ?? problemsOfResults(results)[0]?.message ?? NOTHING_TO_COMPARE;
    throw notProvenError(backup, why);
  }

  run.addResults(results);
  const tableList = results.map(({ name }) => name).join(', ');
  if (loss !== undefined) {
    await markBackupDamaged(run, backup.name, bareStarRocksErrorText(loss.message));
    return `${tableList} came back, and not as it was`;
  }

  await markBackupProven(run, backup, results, [...valuesMatchByTable.keys()]);

  const comparedRows = results.reduce(
    (sum, result) => sum + ('rows' in result ? (result.rows ?? 0) : 0),
    0,
  );
  const uncountedRows = [...comparisonsByTable.values()].reduce(
    (sum, { uncounted }) => sum + (uncounted?.rows ?? 0),
    0,
  );
  if (uncountedRows > 0)
    return `${tableList} came back at the versions of the backup, with ${plural(comparedRows + uncountedRows, 'row')}`;

  const summary = `${tableList} came back with all ${plural(comparedRows, 'row')}`;
  if (valuesMatchByTable.size === 0) return summary;
  return `${summary}, and ${valuesMatchByTable.size === results.length ? 'their' : 'some of their'} values`;
}

const OTHER_VALUES =
  'has come back with other values than the original, which nobody has changed since.';

const UNRELIABLE_HINT = `Do not rely on this backup: make another one, and try it with ${quoteCommand('backup --prove')}. Keep an older one.`;

const NOTHING_TO_COMPARE =
  'it has no partition with rows that could be counted, or none is small enough for the free space of the BEs.';

const notProvenError = ({ name }: Backup, why: string): DeployError =>
  new DeployError({
    code: 'E_BACKUP',
    step: 'prove',
    message: `The backup ${name} has not passed a test restore: ${why}`,
    hint: `Fix that, and back up again. ${quoteCommand('restore')} with the name of a table brings that back.`,
  });
