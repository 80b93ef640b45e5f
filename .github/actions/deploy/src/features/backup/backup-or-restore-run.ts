import { DeployError, makeProblem, type Problem } from '../../base/error.ts';
import { redactData } from '../../base/safe-text/redact.ts';
import { parseStarRocksByteSize } from '../../planner/world/gates.ts';
import { type BackendRow, type ClusterStatusRows, unknownWithReason } from '../../planner/world/world.ts';
import { sqlName } from '../../remote/starrocks/quoting.ts';
import { checkStorage } from '../../remote/starrocks/storage-check.ts';
import type { RunReport } from '../../report/run-report.ts';
import { awaitWithCancellationDeadline, releaseLocksAndDisconnect } from '../../run/cancellation.ts';
import { rejectHostOrServiceFilter } from '../../run/chosen-hosts.ts';
import { initialObservedState } from '../../run/cluster-machines.ts';
import { lockHosts } from '../../run/locks.ts';
import { buildRunReport } from '../../run/make-report.ts';
import { prepareRun } from '../../run/prepare-run.ts';
import { newRunState, type RunOptions } from '../../run/run-state.ts';
import { TaskStepTracker } from '../../run/task-steps.ts';
import { unreachedMachineProblems } from '../../run/unreached-problems.ts';
import { BackupConnections } from './backup-connections.ts';
import {
  type Backup,
  type ClusterIdentity,
  clusterIdentity,
  markBackupsOfOtherClusters,
  repositoryName,
} from './decide/manifest.ts';
import { recreateRepository, refuseIfReleaseLogsBucketKeys, uploadByFrontend } from './starrocks/backup-repository.ts';
import type { JobPollingSettings } from './starrocks/copy-database.ts';
import type { RestoreContext } from './starrocks/restore-database.ts';

/**
 * How often a job is polled, and when it counts as stuck. StarRocks itself retries failed uploads for a day, and shows
 * the errors only in SHOW BACKUP.
 */
const PACE: JobPollingSettings = { pollMs: 3000, stillMs: 600_000 };

/** The parts of a backup or restore run that tests can replace. */
export interface BackupRunTestOverrides {
  readonly pace?: JobPollingSettings;
  readonly connected?: BackupConnections;
}

/** The state and the shared steps of a run that makes, test-restores or restores a backup. */
export class BackupOrRestoreRun {
  readonly options: RunOptions;
  readonly connected: BackupConnections;
  readonly pace: JobPollingSettings;
  readonly started = new Date();
  readonly problems: Problem[] = [];
  /** Sentences for the reader of the report. */
  readonly notes: string[] = [];
  /** Sentences about work that is left for a person. If there are any, the run's outcome is `differs`. */
  readonly undone: string[] = [];
  /** Remarks for the report that need no immediate action. */
  readonly advice: string[] = [];
  /** The run's result in one clause, such as `backed up 2 databases with 9 tables to …`. */
  headline = '';
  /** The question with which the user is asked to confirm this run; null to use the command's default question. */
  question: string | null = null;
  /** The table next to which this run has restored a copy, as `sales.orders`. */
  beside: string | null = null;
  /** Names of the backups whose files this run has checked. */
  readonly checked = new Set<string>();
  readonly #steps = new TaskStepTracker();
  #rows: ClusterStatusRows | null = null;
  /** The name of the StarRocks repository that this run has created to read another cluster's backups, if any. */
  #borrowed: string | null = null;

  constructor(
    options: RunOptions,
    { pace = PACE, connected = new BackupConnections(options) }: BackupRunTestOverrides = {},
  ) {
    this.options = options;
    this.connected = connected;
    this.pace = pace;
  }

  /**
   * Waits for `work`, closes all connections, and returns the run's report. Expected failures go into the report; only
   * bugs in this program are thrown.
   * @param interrupted the problem to report if the run is cancelled and `work` does not end
   */
  async report(work: Promise<void>, interrupted: ConstructorParameters<typeof DeployError>[0]): Promise<RunReport> {
    const { signal, secrets, dryRun } = this.options;
    const { machines, sql } = this.connected;
    try {
      await awaitWithCancellationDeadline(signal, work, makeProblem(interrupted), one => this.problems.push(one));
      await this.#forgetSource();
      const { started, problems, advice, headline, question, beside } = this;
      const ended = this.#steps.outcome(problems, dryRun ? 'differs' : 'changed');
      const isUndone = ended === 'changed' && this.undone.length > 0;
      const outcome = isUndone ? 'differs' : ended;
      const notes = [...this.undone, ...this.notes];
      const report = buildRunReport(this.options, machines, { ...newRunState(), started, problems, notes, advice });
      const own = { outcome, headline, ...(question !== null && { question }), ...(beside !== null && { beside }) };
      return redactData(
        { ...report, ...own, ...(isUndone && { undone: true as const }), steps: this.#steps.all, hosts: [] },
        secrets,
      );
    } finally {
      sql.close();
      await releaseLocksAndDisconnect(machines, signal);
    }
  }

  /**
   * Drops the StarRocks repository that this run created to read another cluster's backups. Otherwise the keys of that
   * cluster's bucket would stay in the FE metadata.
   */
  async #forgetSource(): Promise<void> {
    if (this.#borrowed === null || this.options.signal.aborted) return;
    const statement = `DROP REPOSITORY ${sqlName(this.#borrowed)}`;
    if ((await this.connected.sql.ask(statement)) === null)
      this.notes.push(`StarRocks still has the keys of the other cluster's bucket. To remove them: ${statement}`);
  }

  doing(what: string | null): void {
    this.options.onProgress({ host: null, service: null, doing: what });
  }

  plan(steps: readonly { readonly title: string; readonly reason: string }[]): void {
    this.#steps.plan(steps);
  }

  /** Runs one planned step for each item. A step that fails with `code` is recorded, and the other steps still run. */
  async runSteps<T>(all: readonly T[], code: Problem['code'], work: (one: T) => Promise<string>): Promise<void> {
    for (const one of all) {
      try {
        await this.#steps.next(() => work(one));
      } catch (error) {
        if (!(error instanceof DeployError) || error.problem.code !== code) throw error;
        this.problems.push(error.problem);
      }
    }
  }

  /**
   * Connects to the machines, and finds the leader.
   * @throws DeployError E_NO_LEADER, or the reason why no machine was reached, or E_BACKUP if StarRocks would log the
   * bucket's keys
   */
  async observe(): Promise<ClusterStatusRows> {
    this.doing('observing');
    const { connected, options } = this;
    const { machines, settings } = connected;
    await connected.connect();
    const rows = await machines.live.readRows({ hosts: connected.hosts, cluster: unknownWithReason('not asked yet') });
    if (rows.known) {
      this.#rows = rows.value;
      refuseIfReleaseLogsBucketKeys(this.release, settings);
      return rows.value;
    }
    const [first] = machines.live.frontends().length === 0 ? unreachedMachineProblems(machines.unreached, null) : [];
    if (first !== undefined) throw new DeployError({ ...first, step: options.mode });
    throw new DeployError({
      code: 'E_NO_LEADER',
      message: `No ${options.mode} was begun, because ${rows.reason}.`,
      hint: 'Start the FEs that are down. `npm run repair -- diagnose` says why they are.',
    });
  }

  /**
   * Tests the bucket, and registers it as a repository in StarRocks.
   * @returns the name of the repository
   */
  async openRepository(): Promise<string> {
    const { settings, sql, bucket } = this.connected;
    const { mode, source, desired } = this.options;
    // Skip the write test for a restore: it needs no write access, and has already read from the bucket.
    if (mode !== 'restore') await this.tryBucket();
    const name = repositoryName(source?.cluster ?? desired.cluster.cluster);
    await this.underLock(() => recreateRepository(sql, name, settings, bucket.isByPath));
    if (source !== undefined) this.#borrowed = name;
    return name;
  }

  /** Returns the backups in the bucket, the newest first; those of other clusters are marked. */
  async backups(): Promise<Backup[]> {
    return markBackupsOfOtherClusters(await this.connected.bucket.backups(), this.identity);
  }

  get identity(): ClusterIdentity {
    return clusterIdentity(this.#rows?.frontends ?? null, this.connected.hosts);
  }

  /** The cluster's id, from the ClusterId column of SHOW FRONTENDS; '' until `observe` has run. */
  get clusterId(): string {
    return this.#rows?.frontends[0]?.cluster_id ?? '';
  }

  /** Whether the run reads the backups of another cluster, and so writes nothing into the bucket. */
  get isReadOnly(): boolean {
    return this.options.source !== undefined;
  }

  /** The number of live BEs that can hold replicas. */
  get storingBackendCount(): number {
    return this.#holders().length;
  }

  /** Tests that the machine of an FE can write to the bucket. @throws DeployError E_STORAGE if it cannot */
  async tryBucket(): Promise<void> {
    const { machines, settings, sql } = this.connected;
    this.doing('trying the bucket');
    const [ask] = machines.live.frontends();
    const timeoutMs = this.options.desired.cluster.timeouts.query * 1000;
    if (ask !== undefined)
      await checkStorage(ask, settings, { key: 'backup', timeoutMs }, uploadByFrontend(sql, settings));
  }

  /** Writes `value` as JSON to the object `name` in the bucket. */
  async writeJson(name: string, value: unknown): Promise<void> {
    await this.connected.bucket.write(name, `${JSON.stringify(value, null, 1)}\n`);
  }

  /** Returns the connections and settings that a restore needs. */
  restoreContext(repository: string): RestoreContext {
    const { connected, options, pace } = this;
    return {
      repository,
      pace,
      sql: connected.sql,
      signal: options.signal,
      // By default StarRocks asks for three replicas, even if there are fewer BEs.
      replicas: Math.max(1, Math.min(options.desired.cluster.default_replication_num, this.storingBackendCount)),
      doing: what => this.doing(what),
      underLock: work => this.underLock(work),
    };
  }

  /** The release of the leader. */
  get release(): string {
    const leader = this.#rows?.frontends.find(({ role }) => role === 'LEADER');
    return leader?.version ?? this.options.desired.cluster.version;
  }

  /** Free space of the fullest BE. */
  get freeBytes(): number {
    return Math.min(...this.#holders().map(({ raw }) => parseStarRocksByteSize(raw['AvailCapacity'] ?? '') ?? 0));
  }

  /** The interval between the heartbeats by which a test restore shows other runs that it is still alive. */
  get beatMs(): number {
    return 4 * this.pace.pollMs;
  }

  #holders(): readonly BackendRow[] {
    return (this.#rows?.backends ?? []).filter(be => be.alive && be.computes !== true);
  }

  /**
   * Runs `work` while holding the cluster's lock, so that no deploy runs meanwhile. A StarRocks job that `work` starts
   * may outlast the lock, but a later deploy waits for such a job.
   * @param touched the addresses of the machines that `work` changes
   */
  async underLock<T>(work: () => Promise<T>, touched: readonly string[] = []): Promise<T> {
    const { connected, options } = this;
    const { machines } = connected;
    const lock = () => lockHosts(options, machines, initialObservedState(connected.hosts, this.#rows), touched);
    try {
      await lock().catch(async error => {
        if (!(error instanceof DeployError) || /^E_(LOCKED|NO_MAJORITY)$/.test(error.problem.code)) throw error;
        // Reconnect before locking: an SSH connection may have broken during the hours of work.
        await connected.connect();
        await lock();
      });
      if (options.signal.aborted) throw new DeployError(BEFORE_LOCK);
      return await work();
    } finally {
      await machines.releaseAll();
    }
  }
}

const BEFORE_LOCK = {
  code: 'E_CANCELLED',
  message: 'The run was cancelled before StarRocks began the next job.',
  hint: 'Run it again.',
} as const;

/** Formats an ISO time as `2026-12-24 01:00 UTC`. */
export const utcMinuteText = (iso: string): string => `${iso.slice(0, 16).replace('T', ' ')} UTC`;

/**
 * Builds the options of a backup or restore run. Fails if the user has selected hosts, because such a run always covers
 * the whole cluster.
 * @throws DeployError for a problem that a person must fix first
 */
export async function prepareBackupOrRestoreOptions(
  what: string,
  ...asked: Parameters<typeof prepareRun>
): Promise<RunOptions> {
  const [input] = asked;
  rejectHostOrServiceFilter(input, `${what} is of the whole cluster, and not of some hosts.`);
  return prepareRun(...asked);
}
