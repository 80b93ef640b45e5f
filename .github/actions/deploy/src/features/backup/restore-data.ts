import { DeployError } from '../../base/error.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { BackupAccess } from './backup-connections.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { markBackupDamaged } from './check-backups.ts';
import { type BackupCatalog, lostDataHint } from './decide/choose-backup.ts';
import type { RestoreEvidence } from './decide/compare-table.ts';
import type { RestoreStep } from './decide/decide-restore.ts';
import { type RestorePlan, restoredPartName, restoresUnderDifferentName } from './decide/restore-plan.ts';
import {
  jobOfRecordedRestore,
  newestRestoreRecord,
  type RecordedRestore,
  type RestoreRecord,
  recordWithRestores,
} from './decide/restore-record.ts';
import type { RoutineLoad } from './decide/routine-load.ts';
import { comparisonSummary, isGoodResult, openResult, resultsOfTables } from './decide/verdict.ts';
import { describeOffsets } from './definitions/recreate-load.ts';
import { restoredTableSettings, type SavedDefinitions } from './definitions/restore-definitions.ts';
import { kafkaWithoutSecrets } from './definitions/routine-loads.ts';
import { rejectedSqlChangeMessage } from './definitions/sql-changes.ts';
import { reenablePartitionExpiryHints } from './definitions/tables-and-views.ts';
import { type CountedBackup, type ExaminedTables, examineRestoredTables } from './examine-tables.ts';
import type { BackupOrRestoreJobContext } from './starrocks/copy-database.ts';
import { beginRestore, readRestoreJob, waitForRestore } from './starrocks/restore-job.ts';
import { resultsOfVersionGaps, versionGapCloser } from './version-gaps.ts';

export const readRestoreRecord = async (connected: BackupAccess): Promise<RestoreRecord> =>
  newestRestoreRecord(await connected.readRestores(), connected.cluster.identity.id ?? '');

/** The backup that a restore reads, with its definitions and the other backups beside it. */
interface RestoreSource extends CountedBackup {
  readonly savedDefinitions: SavedDefinitions;
  readonly catalog: BackupCatalog;
}

/** Restores the data of one database after another, and keeps the record of these restores. */
export class DataRestorer {
  readonly #run: BackupOrRestoreRun;
  readonly #source: RestoreSource;
  readonly #jobContext: BackupOrRestoreJobContext;
  /** The entries of the databases whose tables have come back. */
  readonly #restoredEntries: RecordedRestore[] = [];
  #retryMaySucceed = false;

  constructor(run: BackupOrRestoreRun, source: RestoreSource, jobs: BackupOrRestoreJobContext) {
    this.#run = run;
    this.#source = source;
    this.#jobContext = jobs;
  }

  /** Runs the step, and gives each of its tables a result. @returns whether StarRocks has brought the tables back */
  restore({ plan, restoreToResume }: RestoreStep): Promise<boolean> {
    const items = plan.tables.map(
      ({ restoredName }) => ({ item: 'table', name: `${plan.targetDatabase}.${restoredName}` }) as const,
    );
    return this.#run.step(items, async () => {
      try {
        const entry = restoreToResume ?? (await this.#begin(plan));
        return await this.#compare(plan, entry, await this.#awaitJob(plan, restoreToResume));
      } catch (error) {
        this.#retryMaySucceed ||= error instanceof DeployError && error.problem.code === 'E_RESTORE';
        if (!(error instanceof DeployError) || error.problem.code !== 'E_ROWS_LOST') throw error;
        const { backup, catalog } = this.#source;
        await markBackupDamaged(
          this.#run,
          backup.name,
          `StarRocks missed a file of ${plan.sourceDatabase} in a restore`,
        );
        throw new DeployError({ ...error.problem, hint: lostDataHint(catalog, backup, restoredPartName(plan)) });
      }
    });
  }

  /** Records that the run has come to its end. After a failed step, the next run goes on with the same backup. */
  async finish(): Promise<void> {
    if (this.#retryMaySucceed || this.#restoredEntries.length === 0) return;
    const entries = this.#restoredEntries.map(({ digests, ...one }) => {
      const todo = one.todo.filter(work => work !== 'definitions');
      // Only a later comparison or a swap needs the digests.
      return { ...one, todo, ...(digests && (todo.length > 0 || one.isCopy) && { digests }) };
    });
    await this.#recordProgress(entries);
  }

  async #begin(plan: RestorePlan): Promise<RecordedRestore> {
    const { backup, savedDefinitions } = this.#source;
    const { cluster } = this.#run.access;
    // One RESTORE gives all tables the same number of replicas. Tables that had fewer are reduced afterwards.
    const most = Math.max(0, ...new Set(restoredTableSettings(savedDefinitions, plan).map(one => one.replicas)));
    const replicas = Math.min(most, cluster.liveBackendCount) || cluster.defaultReplicaCount;
    let entry: RecordedRestore = {
      what: restoredPartName(plan),
      into: plan.targetDatabase,
      backup: backup.name,
      started: new Date().toISOString(),
      isCopy: restoresUnderDifferentName(plan),
      earlierJob: '',
      todo: ['rows', 'definitions'],
    };
    await beginRestore(plan, { ...this.#jobContext, replicaCount: replicas }, earlierJob => {
      entry = { ...entry, earlierJob };
      return this.#write([entry]);
    });
    return entry;
  }

  async #awaitJob(plan: RestorePlan, resumes: RecordedRestore | null): Promise<RestoreEvidence> {
    if (resumes?.digests !== undefined) return { kind: 'recorded', digestsByTable: resumes.digests };
    const job =
      resumes &&
      jobOfRecordedRestore(resumes, plan.snapshot, await readRestoreJob(this.#jobContext.sql, plan.targetDatabase));
    if (job?.state === 'finished') return { kind: 'job', job };
    await waitForRestore(plan, this.#jobContext, versionGapCloser(this.#jobContext.sql, plan));
    return { kind: 'watched' };
  }

  async #compare(plan: RestorePlan, entry: RecordedRestore, evidence: RestoreEvidence): Promise<string> {
    const [run, { backup, catalog }] = [this.#run, this.#source];
    const examined = await examineRestoredTables(run, this.#source, plan, evidence);
    const { comparisonsByTable, digests, mayCompareLater } = examined;
    const lost = plan.tables.find(({ restoredName }) => comparisonsByTable.get(restoredName)?.kind === 'lost');
    if (lost !== undefined)
      await markBackupDamaged(
        run,
        backup.name,
        `${plan.sourceDatabase}.${lost.nameInBackup} came back without all its rows`,
      );
    const savedNames = new Map(
      plan.tables.map(({ nameInBackup, restoredName }) => [
        `${plan.targetDatabase}.${restoredName}`,
        `${plan.sourceDatabase}.${nameInBackup}`,
      ]),
    );
    const results = resultsOfTables(
      new Map([...comparisonsByTable].map(([table, one]) => [`${plan.targetDatabase}.${table}`, one])),
      {
        lostRowsHint: name => lostDataHint(catalog, backup, savedNames.get(name) ?? name),
        notComparedHint: mayCompareLater ? 'Fix that, and run this again to compare it.' : '',
      },
    );
    const gaps = digests === null ? [] : await resultsOfVersionGaps(plan, this.#jobContext);
    run.addResults([...results, ...gaps, ...this.#sideEffects(plan, examined)]);
    const todo = entry.todo.filter(work => work !== 'rows' || mayCompareLater);
    const loads = this.#loadsOfCopy(plan);
    const done = {
      ...entry,
      ...(loads.length > 0 && { loads }),
      ...(digests && { digests }),
      isVerified: results.every(isGoodResult),
    };
    await this.#recordProgress([done]);
    this.#restoredEntries.push({ ...done, todo });
    return comparisonSummary([...comparisonsByTable.values()]);
  }

  /** Tells how the restored tables differ on purpose: in their expiry, and in the offsets of their routine loads. */
  #sideEffects(plan: RestorePlan, { suspendedExpiriesByTable, rejectedExpiryChanges }: ExaminedTables): ItemResult[] {
    const [{ notes }, { savedDefinitions }] = [this.#run, this.#source];
    // An earlier run may have switched the expiry off already. Then only the backup has the original values.
    const before = new Map(restoredTableSettings(savedDefinitions, plan).map(({ table, expiry }) => [table, expiry]));
    for (const [table, expiry] of suspendedExpiriesByTable)
      notes.push(
        ...reenablePartitionExpiryHints({ database: plan.targetDatabase, table }, { ...before.get(table), ...expiry }),
      );
    for (const load of this.#loadsOfCopy(plan))
      notes.push(
        `The routine load ${load.database}.${load.name} does not write into the copy. ${describeOffsets(load)}`,
      );
    const name = `the expiry of partitions in ${plan.targetDatabase}`;
    return rejectedExpiryChanges.map(one => openResult('differs', name, rejectedSqlChangeMessage(one)));
  }

  /** Returns the routine loads of the tables that come back under other names. */
  #loadsOfCopy(plan: RestorePlan): RoutineLoad[] {
    const tables = restoresUnderDifferentName(plan) ? plan.tables.map(({ nameInBackup }) => nameInBackup) : [];
    return this.#source.savedDefinitions.definitions.loads
      .filter(({ database, table }) => database === plan.sourceDatabase && tables.includes(table))
      .map(({ job, ...load }) => ({ ...load, job: job && { ...job, kafka: kafkaWithoutSecrets(job.kafka) } }));
  }

  async #recordProgress(entries: readonly RecordedRestore[]): Promise<void> {
    const note = 'The machines have no record of how this restore has ended, so the same command would go on with it.';
    await this.#run.attempt(note, () => this.#jobContext.runUnderLock(() => this.#write(entries)));
  }

  /** Changes the record. The run must hold the lock. */
  async #write(entries: readonly RecordedRestore[]): Promise<void> {
    const { access } = this.#run;
    await access.writeRestores(JSON.stringify(recordWithRestores(await readRestoreRecord(access), entries)));
  }
}
