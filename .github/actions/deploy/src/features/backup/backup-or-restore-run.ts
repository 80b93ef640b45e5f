import { DeployError, makeProblem, type Problem } from '../../base/error.ts';
import { sqlName } from '../../base/sql-name.ts';
import { auditRecord, recordOfBegunTask } from '../../report/audit-record.ts';
import type { ItemResult } from '../../report/item-result.ts';
import type { RunReport } from '../../report/run-report.ts';
import { awaitWithCancellationDeadline } from '../../run/cancellation.ts';
import { buildRunReport } from '../../run/make-report.ts';
import { awaitRecord } from '../../run/records/audit-records.ts';
import { newRunState, type RunOptions } from '../../run/run-state.ts';
import { TaskStepTracker } from '../../run/task-steps.ts';
import { type BackupAccess, BackupConnections } from './backup-connections.ts';
import { isOpenResult, messagesOfResults, problemsOfResults } from './decide/item-results.ts';
import { type Backup, markBackupsOfOtherClusters, repositoryName } from './decide/manifest.ts';
import { recreateRepository } from './starrocks/backup-repository.ts';
import type { BackupOrRestoreJobContext, JobPollingSettings } from './starrocks/copy-database.ts';

/**
 * How often a job is polled, and when it counts as stuck. StarRocks itself retries failed uploads for a day, and shows
 * the errors only in SHOW BACKUP.
 */
const DEFAULT_POLLING: JobPollingSettings = { pollMs: 3000, stallLimitMs: 600_000 };

/** The parts of a backup or restore run that tests can replace. */
export interface BackupRunTestOverrides {
  readonly polling?: JobPollingSettings;
  readonly access?: BackupAccess;
}

/** The words with which a run ends. Its outcome follows from its results. */
export type RunConclusion = Pick<RunReport, 'headline' | 'question' | 'beside'>;

/** The codes of errors that concern only the tables or the image of one step, so that the other steps still run. */
const FAILS_ONE_STEP = /^E_(BACKUP|RESTORE|METADATA|ROWS_LOST)$/;

/** Collects the steps and the results of a run that makes, test-restores or restores a backup, and reports them. */
export class BackupOrRestoreRun {
  readonly options: RunOptions;
  readonly access: BackupAccess;
  readonly polling: JobPollingSettings;
  readonly startedAt = new Date();
  /** Sentences for the reader of the report, and remarks that need no action. Neither changes the outcome. */
  readonly notes: string[] = [];
  readonly advice: string[] = [];
  /** The steps with which the planner has paused and resumed routine loads. */
  readonly loadSteps: RunReport['steps'][number][] = [];
  readonly #results: ItemResult[] = [];
  readonly #steps = new TaskStepTracker();
  /** The name of the StarRocks repository that this run has created to read another cluster's backups, if any. */
  #foreignRepositoryName: string | null = null;

  constructor(
    options: RunOptions,
    {
      polling = DEFAULT_POLLING,
      access = new BackupConnections(options),
    }: BackupRunTestOverrides = {},
  ) {
    this.options = options;
    this.access = access;
    this.polling = polling;
  }

  get results(): readonly ItemResult[] {
    return this.#results;
  }

  addResults(results: readonly ItemResult[]): void {
    for (const result of results) this.#results.push(result);
  }

  /**
   * Waits for `work`, closes all connections, and returns the run's report. Expected failures go into the report; only
   * bugs in this program are thrown.
   * @param interrupted the problem to report if the run is cancelled and `work` does not end
   */
  async report(
    work: Promise<RunConclusion>,
    interrupted: Parameters<typeof makeProblem>[0],
  ): Promise<RunReport> {
    const { options, access, startedAt, advice, results } = this;
    const fatalProblems: Problem[] = [];
    let conclusion: RunConclusion = { headline: '' };
    const concluded = work.then(conclusionOfWork => {
      conclusion = conclusionOfWork;
      this.doing(null);
    });

    try {
      await awaitWithCancellationDeadline(
        options.signal,
        concluded,
        makeProblem(interrupted),
        problem => fatalProblems.push(problem),
      );
      await this.#dropForeignRepository();

      const problems = [...problemsOfResults(results), ...fatalProblems];
      const outcome = this.#steps.outcome(problems, options.dryRun ? 'differs' : 'changed');
      const leavesWorkUndone = outcome === 'changed' && results.some(isOpenResult);
      const notes = [...messagesOfResults(results), ...this.notes];
      const statements = [...new Set(results.flatMap(result => result.statements ?? []))];

      const commonFields = buildRunReport(options, access, {
        ...newRunState(),
        started: startedAt,
        problems,
        notes,
        advice,
        statements,
      });
      const report = {
        ...commonFields,
        outcome,
        ...(leavesWorkUndone && ({ outcome: 'differs', undone: true } as const)),
        ...conclusion,
        results,
        steps: [...this.loadSteps, ...this.#steps.all],
        hosts: [],
      };
      return await this.#keepAuditRecord(report);
    } finally {
      await access.close();
    }
  }

  /** A run that is killed keeps this record. */
  async #recordBegin(): Promise<void> {
    const { desired, mode, provenance } = this.options;
    const run = { cluster: desired.cluster.cluster, mode, started: this.startedAt.toISOString() };
    await this.access.keepRecord(
      recordOfBegunTask(run, this.#steps.all[0]?.title ?? mode, provenance),
    );
  }

  /** Leaves a record on the machines if the run has begun to change something. */
  async #keepAuditRecord(report: RunReport): Promise<RunReport> {
    if (!this.#steps.hasBegun && report.outcome !== 'changed') return report;

    const record = auditRecord(report, this.options.provenance.repository, null);
    const warnings = await awaitRecord(this.access.keepRecord(record), this.options.signal);
    return { ...report, dangers: [...report.dangers, ...warnings], record };
  }

  /** Drops the repository of another cluster's backups, because its keys would stay in the FE metadata. */
  async #dropForeignRepository(): Promise<void> {
    if (this.#foreignRepositoryName === null) return;

    const statement = `DROP REPOSITORY ${sqlName(this.#foreignRepositoryName)}`;
    const note = `StarRocks still has the keys of the other cluster's bucket. To remove them: ${statement};`;
    if (this.options.signal.aborted) this.notes.push(note);
    else await this.attempt(note, () => this.access.sql.once(statement));
  }

  doing(activity: string | null): void {
    this.options.onProgress({ host: null, service: null, activity });
  }

  plan(steps: readonly { readonly title: string; readonly reason: string }[]): void {
    this.#steps.plan(steps);
  }

  /**
   * Runs the next planned step. If only this step fails, its items end as lost or failed, and the run goes on.
   * @param work returns a clause that says what it has done
   * @returns whether it has ended without an error
   */
  async step(
    items: readonly Pick<ItemResult, 'item' | 'name'>[],
    work: () => Promise<string>,
  ): Promise<boolean> {
    if (!this.#steps.hasBegun) await this.#recordBegin();
    try {
      await this.#steps.next(work);
      return true;
    } catch (error) {
      if (!(error instanceof DeployError) || !FAILS_ONE_STEP.test(error.problem.code)) throw error;

      const { problem } = error;
      const kind = problem.code === 'E_ROWS_LOST' ? 'lost' : 'failed';
      this.addResults(items.map(item => ({ ...item, kind, problem })));
      return false;
    }
  }

  /**
   * Runs work on which no result depends. If it fails, the report gets `note` with the reason.
   * @returns whether it has succeeded
   */
  async attempt(note: string, work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      if (!(error instanceof DeployError) || this.options.signal.aborted) throw error;
      if (error.problem.code === 'E_LOCK_LOST') throw error;

      this.notes.push(`${note} ${error.problem.message}`);
      return false;
    }
  }

  /** Tests the bucket, registers it as a repository in StarRocks, and returns what the jobs of this run need. */
  async openRepository(): Promise<BackupOrRestoreJobContext> {
    const { access, options, polling } = this;
    const { settings, sql, bucket } = access;
    const { mode, externalBackups, desired, signal } = options;

    // Skip the write test for a restore: it needs no write access, and has already read from the bucket.
    if (mode !== 'restore') await access.tryBucket();

    const repository = repositoryName(externalBackups?.cluster ?? desired.cluster.cluster);
    const runUnderLock = <T>(work: () => Promise<T>): Promise<T> => access.underLock(work);
    await runUnderLock(() => recreateRepository(sql, repository, settings, bucket.isByPath));
    if (externalBackups !== undefined) this.#foreignRepositoryName = repository;

    return {
      sql,
      repository,
      polling,
      signal,
      runUnderLock,
      reportActivity: activity => this.doing(activity),
    };
  }

  /** Returns the backups in the bucket, the newest first; those of other clusters are marked. */
  async backups(): Promise<Backup[]> {
    return markBackupsOfOtherClusters(
      await this.access.bucket.backups(),
      this.access.cluster.identity,
    );
  }

  /** False in a dry run, and for the backups of another cluster. */
  get writesToBucket(): boolean {
    return this.options.externalBackups === undefined && !this.options.dryRun;
  }
}
