import { DeployError } from '../../base/error.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { BackupAccess } from './backup-connections.ts';
import type { BackupOrRestoreRun } from './backup-or-restore-run.ts';
import { markBackupDamaged } from './check-backups.ts';
import { type BackupCatalog, lostDataHint } from './decide/choose-backup.ts';
import type { RestoreEvidence } from './decide/compare-table.ts';
import type { RestoreStep } from './decide/decide-restore.ts';
import {
  comparisonSummary,
  isGoodResult,
  openResult,
  resultsOfTables,
} from './decide/item-results.ts';
import {
  type RestorePlan,
  restoredPartName,
  restoresUnderDifferentName,
} from './decide/restore-plan.ts';
import {
  jobOfRecordedRestore,
  newestRestoreRecord,
  type RecordedRestore,
  type RestoreRecord,
  recordWithRestores,
} from './decide/restore-record.ts';
import type { RoutineLoad } from './decide/routine-load.ts';
import { describeOffsets } from './definitions/recreate-load.ts';
import { restoredTableSettings, type SavedDefinitions } from './definitions/restore-definitions.ts';
import { kafkaWithoutSecrets } from './definitions/routine-loads.ts';
import { rejectedSqlChangeMessage } from './definitions/sql-changes.ts';
import { reenablePartitionExpiryHints } from './definitions/tables-and-views.ts';
import {
  type CountedBackup,
  type ExaminedTables,
  examineRestoredTables,
} from './examine-tables.ts';
import type { BackupOrRestoreJobContext } from './starrocks/copy-database.ts';
import { beginRestore, readRestoreJob, waitForRestore } from './starrocks/restore-job.ts';
import { resultsOfVersionGaps, versionGapCloser } from './version-gaps.ts';

export const readRestoreRecord = async (access: BackupAccess): Promise<RestoreRecord> =>
  newestRestoreRecord(await access.readRestores(), access.cluster.identity.id ?? '');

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

  constructor(
    run: BackupOrRestoreRun,
    source: RestoreSource,
    jobContext: BackupOrRestoreJobContext,
  ) {
    this.#run = run;
    this.#source = source;
    this.#jobContext = jobContext;
  }

  /** Runs the step, and gives each of its tables a result. @returns whether StarRocks has brought the tables back */
  restore({ plan, restoreToResume }: RestoreStep): Promise<boolean> {
    const items = plan.tables.map(
      ({ restoredName }) =>
        ({ item: 'table', name: `${plan.targetDatabase}.${restoredName}` }) as const,
    );

    return this.#run.step(items, async () => {
      try {
        const entry = restoreToResume ?? (await this.#startJob(plan));
        const evidence = await this.#awaitJob(plan, restoreToResume);
        return await this.#compareTables(plan, entry, evidence);
      } catch (error) {
        if (!(error instanceof DeployError)) throw error;
        if (error.problem.code === 'E_RESTORE') this.#retryMaySucceed = true;
        if (error.problem.code !== 'E_ROWS_LOST') throw error;

        const { backup, catalog } = this.#source;
        const why = `StarRocks missed a file of ${plan.sourceDatabase} in a restore`;
        await markBackupDamaged(this.#run, backup.name, why);
        throw new DeployError({
          ...error.problem,
          hint: lostDataHint(catalog, backup, restoredPartName(plan)),
        });
      }
    });
  }

  /** Records that the run has come to its end. After a failed step, the next run goes on with the same backup. */
  async finish(): Promise<void> {
    if (this.#retryMaySucceed || this.#restoredEntries.length === 0) return;

    const entries = this.#restoredEntries.map(({ digests, ...entry }) => {
      const todo = entry.todo.filter(work => work !== 'definitions');
      // Only a later comparison or a swap needs the digests.
      const needsDigests = todo.length > 0 || entry.isCopy;
      return { ...entry, todo, ...(digests && needsDigests && { digests }) };
    });
    await this.#recordProgress(entries);
  }

  async #startJob(plan: RestorePlan): Promise<RecordedRestore> {
    const { backup, savedDefinitions } = this.#source;
    const { cluster } = this.#run.access;

    // One RESTORE gives all tables the same number of replicas. Tables that had fewer are reduced afterwards.
    const savedReplicaCounts = new Set(
      restoredTableSettings(savedDefinitions, plan).map(({ replicas }) => replicas),
    );
    const mostReplicas = Math.max(0, ...savedReplicaCounts);
    const replicaCount =
      Math.min(mostReplicas, cluster.liveBackendCount) || cluster.defaultReplicaCount;

    let entry: RecordedRestore = {
      what: restoredPartName(plan),
      into: plan.targetDatabase,
      backup: backup.name,
      started: new Date().toISOString(),
      isCopy: restoresUnderDifferentName(plan),
      earlierJob: '',
      todo: ['rows', 'definitions'],
    };
    await beginRestore(plan, { ...this.#jobContext, replicaCount }, earlierJob => {
      entry = { ...entry, earlierJob };
      return this.#writeRecord([entry]);
    });
    return entry;
  }

  async #awaitJob(plan: RestorePlan, resumed: RecordedRestore | null): Promise<RestoreEvidence> {
    const { sql } = this.#jobContext;
    if (resumed?.digests !== undefined)
      return { kind: 'recorded', digestsByTable: resumed.digests };

    if (resumed !== null) {
      const lastJob = await readRestoreJob(sql, plan.targetDatabase);
      const job = jobOfRecordedRestore(resumed, plan.snapshot, lastJob);
      if (job?.state === 'finished') return { kind: 'job', job };
    }

    await waitForRestore(plan, this.#jobContext, versionGapCloser(sql, plan));
    return { kind: 'watched' };
  }

  async #compareTables(
    plan: RestorePlan,
    entry: RecordedRestore,
    evidence: RestoreEvidence,
  ): Promise<string> {
    const run = this.#run;
    const examined = await examineRestoredTables(run, this.#source, plan, evidence);
    const { comparisonsByTable, digests, mayCompareLater } = examined;

    const lostTable = plan.tables.find(
      ({ restoredName }) => comparisonsByTable.get(restoredName)?.kind === 'lost',
    );
    if (lostTable !== undefined) {
      const why = `${plan.sourceDatabase}.${lostTable.nameInBackup} came back without all its rows`;
      await markBackupDamaged(run, this.#source.backup.name, why);
    }

    const results = this.#resultsOfComparisons(plan, examined);
    const gaps = digests === null ? [] : await resultsOfVersionGaps(plan, this.#jobContext);
    run.addResults([...results, ...gaps, ...this.#reportSideEffects(plan, examined)]);

    const todo = entry.todo.filter(work => work !== 'rows' || mayCompareLater);
    const loads = this.#loadsOfCopy(plan);
    const comparedEntry = {
      ...entry,
      ...(loads.length > 0 && { loads }),
      ...(digests && { digests }),
      isVerified: results.every(isGoodResult),
    };
    await this.#recordProgress([comparedEntry]);
    this.#restoredEntries.push({ ...comparedEntry, todo });

    return comparisonSummary([...comparisonsByTable.values()]);
  }

  #resultsOfComparisons(
    plan: RestorePlan,
    { comparisonsByTable, mayCompareLater }: ExaminedTables,
  ): ItemResult[] {
    const { backup, catalog } = this.#source;
    const savedNames = new Map(
      plan.tables.map(({ nameInBackup, restoredName }) => [
        `${plan.targetDatabase}.${restoredName}`,
        `${plan.sourceDatabase}.${nameInBackup}`,
      ]),
    );
    const comparisonsByFullName = new Map(
      [...comparisonsByTable].map(([table, comparison]) => [
        `${plan.targetDatabase}.${table}`,
        comparison,
      ]),
    );

    return resultsOfTables(comparisonsByFullName, {
      lostRowsHint: name => lostDataHint(catalog, backup, savedNames.get(name) ?? name),
      notComparedHint: mayCompareLater ? 'Fix that, and run this again to compare it.' : '',
    });
  }

  /** Tells how the restored tables differ on purpose: in their expiry, and in the offsets of their routine loads. */
  #reportSideEffects(plan: RestorePlan, examined: ExaminedTables): ItemResult[] {
    const { suspendedExpiriesByTable, rejectedExpiryChanges } = examined;
    const { notes } = this.#run;

    // An earlier run may have switched the expiry off already. Then only the backup has the original values.
    const savedSettings = restoredTableSettings(this.#source.savedDefinitions, plan);
    const savedExpiries = new Map(savedSettings.map(({ table, expiry }) => [table, expiry]));
    for (const [table, expiry] of suspendedExpiriesByTable) {
      const originalExpiry = { ...savedExpiries.get(table), ...expiry };
      notes.push(
        ...reenablePartitionExpiryHints({ database: plan.targetDatabase, table }, originalExpiry),
      );
    }

    for (const load of this.#loadsOfCopy(plan))
      notes.push(
        `The routine load ${load.database}.${load.name} does not write into the copy. ${describeOffsets(load)}`,
      );

    const name = `the expiry of partitions in ${plan.targetDatabase}`;
    return rejectedExpiryChanges.map(change =>
      openResult('differs', name, rejectedSqlChangeMessage(change)),
    );
  }

  /** Returns the routine loads of the tables that come back under other names. */
  #loadsOfCopy(plan: RestorePlan): RoutineLoad[] {
    const tables = restoresUnderDifferentName(plan)
      ? plan.tables.map(({ nameInBackup }) => nameInBackup)
      : [];
    return this.#source.savedDefinitions.definitions.loads
      .filter(({ database, table }) => database === plan.sourceDatabase && tables.includes(table))
      .map(({ job, ...load }) => ({
        ...load,
        job: job && { ...job, kafka: kafkaWithoutSecrets(job.kafka) },
      }));
  }

  async #recordProgress(entries: readonly RecordedRestore[]): Promise<void> {
    const note =
      'The machines have no record of how this restore has ended, so the same command would go on with it.';
    await this.#run.attempt(note, () =>
      this.#jobContext.runUnderLock(() => this.#writeRecord(entries)),
    );
  }

  /** Changes the record. The run must hold the lock. */
  async #writeRecord(entries: readonly RecordedRestore[]): Promise<void> {
    const { access } = this.#run;
    const record = await readRestoreRecord(access);
    await access.writeRestores(JSON.stringify(recordWithRestores(record, entries)));
  }
}
