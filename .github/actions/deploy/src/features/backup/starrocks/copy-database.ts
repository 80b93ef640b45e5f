import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError, type Problem } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { roughDuration } from '../../../planner/verify/time-span.ts';
import { isJobRunning } from '../../../remote/starrocks/loads/running-jobs.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import {
  bareStarRocksErrorText,
  SqlFailure,
} from '../../../remote/starrocks/session/sql-failure.ts';
import type { BackupBucket } from '../bucket/backup-bucket.ts';
import {
  readSnapshotInfo,
  snapshotPartitionVersions,
  tablesWithGarbledNames,
} from '../bucket/snapshot-info.ts';
import type { RowCounts } from '../decide/compare-table.ts';
import type {
  DatabaseWithTables,
  SnapshotOffsets,
  StartedSnapshot,
} from '../decide/decide-backup.ts';
import type { CopiedDatabase, OmittedTableOrDatabase } from '../decide/manifest.ts';
import { SnapshotSelection } from '../decide/snapshot-selection.ts';
import { type EarlierCounts, rowsOfUnchanged } from '../earlier-counts.ts';
import type { BackupSql } from './backup-sql.ts';
import { readTableSchemas } from './partitions.ts';
import { countPartitionRows, stillValidRowCounts } from './row-counts.ts';
import {
  beginSnapshot,
  DatabaseNotCopiedError,
  jobProgress,
  LEADER_LACKS_UTF_8_MESSAGE,
  lastBackupJob,
  progressFingerprint,
  REBUILT_MESSAGE,
  snapshotStartTime,
  vanishedTableIn,
} from './snapshot-job.ts';
import { isBeforeSnapshot, OffsetReader, offsetBoundsByJob } from './snapshot-offsets.ts';

export interface BackupOrRestoreJobContext {
  readonly sql: BackupSql;
  readonly repository: string;
  /** Runs `work` under the cluster's lock, so that no deploy runs meanwhile. */
  readonly runUnderLock: <T>(work: () => Promise<T>) => Promise<T>;
  readonly reportActivity: (activity: string) => void;
  readonly signal: AbortSignal;
  readonly polling: JobPollingSettings;
}

export interface DatabaseCopyContext extends BackupOrRestoreJobContext {
  readonly bucket: BackupBucket;
  readonly earlierCountsByDatabase: ReadonlyMap<string, EarlierCounts>;
  /** The databases that have routine loads. */
  readonly loadedDatabases: ReadonlySet<string>;
  readonly release: string;
  /** Runs `work`, which takes the snapshots of these databases. Pauses their loads meanwhile, if cluster.yaml says so. */
  readonly aroundSnapshots: (
    databases: readonly string[],
    work: () => Promise<void>,
  ) => Promise<void>;
}

export interface JobPollingSettings {
  readonly pollMs: number;
  /** How long a job may show an error and no progress before it counts as failed. */
  readonly stallLimitMs: number;
}

export interface FinishedDatabaseCopy extends CopiedDatabase {
  /** The row counts of the partitions that were counted at the version that the snapshot holds. */
  readonly rowCounts: RowCounts;
  readonly missing: readonly OmittedTableOrDatabase[];
  /** True if an earlier, interrupted run started this snapshot. */
  readonly wasResumed: boolean;
}

/** The reason why the backup of one database failed. */
interface CopyFailure {
  readonly error: DeployError;
  /** The error of the BEs, if they could not write to the bucket. */
  readonly uploadError?: string;
}

const MAX_TRIES = 2;
/**
 * How long a backup job may show no progress and no error while the BEs take or upload the snapshot, as a multiple of
 * `JobPollingSettings.stallLimitMs`. The job's other phases run on the leader FE and take only seconds.
 */
const BE_WORK_FACTOR = 6;

/**
 * The copy of one database into the bucket. Resumes the snapshot of an interrupted run, and retries once if StarRocks
 * cancels a snapshot, for example after a change of leader. Tables that come and go get more tries.
 */
export class DatabaseCopy {
  readonly database: DatabaseWithTables;
  /** The snapshot that was started for this database; null before it starts and between attempts. */
  startedSnapshot: StartedSnapshot | null;
  /** The result; null until the copy has ended. */
  result: FinishedDatabaseCopy | CopyFailure | null = null;
  /** The current activity, for the progress display. */
  activity = 'beginning';
  /** The error of a BE's subtask of the backup job, while StarRocks retries that subtask; otherwise null. */
  subtaskError: string | null = null;
  /** Whether the database needs a snapshot and no other job blocks it. */
  isReadyForSnapshot = false;
  readonly #context: DatabaseCopyContext;
  #jobRow: SqlRow | undefined;
  readonly #selection: SnapshotSelection;
  /** The schemas before this run's first try; undefined for as long as it follows the snapshot of an earlier run. */
  #schemas: StartedSnapshot['schemas'];
  #failureCount = 0;
  readonly #offsetReader: OffsetReader;

  /** @param resumed the snapshot that an interrupted run began, if any */
  constructor(
    database: DatabaseWithTables,
    resumed: StartedSnapshot | null,
    context: DatabaseCopyContext,
  ) {
    this.database = database;
    this.startedSnapshot = resumed;
    this.#context = context;
    this.#offsetReader = new OffsetReader(context.sql, database);
    this.#selection = new SnapshotSelection([...database.tables, ...(resumed?.tables ?? [])]);
  }

  get #isResumed(): boolean {
    return this.#schemas === undefined;
  }

  /** A text that changes whenever the backup job makes progress. Comparing it over time reveals a stalled job. */
  get signOfLife(): string {
    return `${this.#jobRow?.['SnapshotName']} ${progressFingerprint(this.#jobRow ?? {})}`;
  }

  get isUploading(): boolean {
    return this.result === null && this.activity === 'uploading';
  }

  /** Reads the state of the database's latest backup job from SHOW BACKUP. */
  readJobRow(): Promise<void> {
    return this.#isolateFailure(async () => {
      this.#jobRow = await lastBackupJob(this.#context.sql, this.database);
    });
  }

  /**
   * Acts on the job state that `readJobRow` has read: keeps waiting, finishes the copy, retries it or gives up.
   * @param stalledMs for how long no job has made progress
   */
  handleJobRow(stalledMs: number): Promise<void> {
    return this.#isolateFailure(() => {
      if (this.startedSnapshot === null) return this.#awaitOtherJob(stalledMs);
      return this.#followJob(this.startedSnapshot, stalledMs);
    });
  }

  begin(): Promise<void> {
    return this.#isolateFailure(async () => {
      const { sql, loadedDatabases } = this.#context;
      this.isReadyForSnapshot = false;
      this.#schemas ??= await readTableSchemas(sql, this.database.name, this.database.tables);
      const offsets = loadedDatabases.has(this.database.name)
        ? await this.#offsetsBeforeSnapshot()
        : null;

      const started = await beginSnapshot(this.database, this.#context, this.#selection);
      if (started === null) this.activity = 'waiting for tables that are being rebuilt';
      else
        this.startedSnapshot = { ...started, schemas: this.#schemas, ...(offsets && { offsets }) };
    });
  }

  async #offsetsBeforeSnapshot(): Promise<SnapshotOffsets> {
    for (let round = 0; round < OFFSET_READINGS; round++) {
      const before = await this.#offsetReader.published();
      if (before !== null) return { before };
      await waitForNextOffsetReading(this.#context);
    }
    return {};
  }

  /** Whether the database has routine loads, and StarRocks has yet to take the snapshot that it was asked for. */
  get awaitsOffsets(): boolean {
    const { offsets } = this.startedSnapshot ?? {};
    return this.result === null && offsets !== undefined && offsets.job === undefined;
  }

  /** Moves the bounds of the offsets closer to the moment of the snapshot. */
  readOffsets(): Promise<void> {
    return this.#isolateFailure(async () => {
      const started = this.startedSnapshot;
      if (started === null || !this.awaitsOffsets) return;

      const before = await this.#offsetReader.published();
      const row = await lastBackupJob(this.#context.sql, this.database);

      const isSnapshotAhead = row?.['SnapshotName'] === started.snapshot && isBeforeSnapshot(row);
      if (!isSnapshotAhead) await this.#recordOffsetsAfterSnapshot(started, row);
      else if (before !== null) this.startedSnapshot = { ...started, offsets: { before } };
    });
  }

  async #recordOffsetsAfterSnapshot(
    started: StartedSnapshot,
    row: SqlRow | undefined,
  ): Promise<StartedSnapshot> {
    if (started.offsets === undefined) return started;

    const { before, job: recordedJobId } = started.offsets;
    const isOwnJob = row?.['SnapshotName'] === started.snapshot;
    const jobId = (isOwnJob && row['JobId']) || '';
    const isPending = isOwnJob && row['State'] === 'PENDING';
    if (isPending || jobId === recordedJobId) return started;

    const after = await this.#offsetReader.committed();
    this.startedSnapshot = {
      ...started,
      offsets: { job: jobId, ...(before && { before }), ...(after && { after }) },
    };
    return this.startedSnapshot;
  }

  /** Runs `work`. An error that concerns only this database ends its copy, and leaves the others running. */
  async #isolateFailure(work: () => Promise<void>): Promise<void> {
    if (this.result !== null) return;

    try {
      await work();
    } catch (error) {
      // Fail only this database if StarRocks refuses the statement: somebody may have dropped the database meanwhile.
      if (error instanceof SqlFailure && /^(refused|does-not-exist)$/.test(error.kind))
        this.result = {
          error: new DatabaseNotCopiedError(this.database, bareStarRocksErrorText(error.message)),
        };
      else if (error instanceof DeployError && error.problem.code === 'E_BACKUP')
        this.result = { error };
      else throw error;
    }
  }

  /** Waits for any other backup job of this database, because StarRocks runs only one at a time. */
  async #awaitOtherJob(stalledMs: number): Promise<void> {
    const row = this.#jobRow;
    this.isReadyForSnapshot = row === undefined || !isJobRunning(row);
    if (row === undefined || this.isReadyForSnapshot) return;

    const { SnapshotName: otherSnapshot = '', State: state } = row;
    this.activity = `waiting until the backup ${otherSnapshot} has ended`;
    const why = this.#stallReason(row, stalledMs);
    if (why === null) return;

    // Cancel a stalled pending job if this program named its snapshot. FE metadata that was restored from a backup
    // still contains the job of that backup, which would stay pending for ever.
    if (state === 'PENDING' && snapshotStartTime(otherSnapshot) !== null) return this.#cancelJob();

    const hint = `If nobody needs it, run \`CANCEL BACKUP FROM ${this.database.name}\`, and back up again.`;
    throw new DatabaseNotCopiedError(
      this.database,
      `the backup ${otherSnapshot} is in the way, and ${why}`,
      hint,
    );
  }

  async #followJob(snapshotSoFar: StartedSnapshot, stalledMs: number): Promise<void> {
    const row = this.#jobRow;
    const started = await this.#recordOffsetsAfterSnapshot(snapshotSoFar, row);

    // If the job is no longer shown, look for its snapshot in the bucket: StarRocks remembers only a database's last
    // job.
    if (row?.['SnapshotName'] !== started.snapshot)
      return this.#finishCopy(started, 'another backup or a restore has taken its place');

    const progress = jobProgress(row, stalledMs >= this.#context.polling.stallLimitMs);
    if (progress.kind === 'finished')
      return this.#finishCopy(started, 'the bucket does not have it');
    if (progress.kind === 'cancelled') return this.#retryAfterCancellation(progress.why);
    if (progress.kind !== 'running') return this.#cancelHangingJob(progress.why, row);

    // A BE repeats this task for ever if it has deleted the tablet of an overwritten partition (snapshot_manager.cpp).
    if (row['State'] === 'SNAPSHOTING' && progress.error?.includes('tablet not found') === true) {
      await this.#cancelJob();
      return this.#retryAfterTableChange([], progress.error);
    }

    const stallReason = this.#stallReason(row, stalledMs);
    if (stallReason !== null) {
      await this.#cancelJob();
      return this.#retrySnapshot(stallReason);
    }

    this.activity = progress.activity;
    this.subtaskError = progress.error;

    // Count the rows as soon as the job is past PENDING and SNAPSHOTING: the snapshot has just been taken then, and
    // only the upload remains.
    const isSnapshotTaken = !/^(PENDING|SNAPSHOTING)$/.test(row['State'] ?? '');
    if (isSnapshotTaken) await this.#countRowsOnce(started);
  }

  /** Returns a reason if the job has stalled for too long, even without an error; otherwise null. */
  #stallReason({ State: state = '' }: SqlRow, stalledMs: number): string | null {
    const isWorkOfBackends = /^(SNAPSHOTING|UPLOADING)$/.test(state);
    const limitMs = (isWorkOfBackends ? BE_WORK_FACTOR : 1) * this.#context.polling.stallLimitMs;
    if (stalledMs < limitMs) return null;
    return `it has stayed in ${state} without progress for ${roughDuration(limitMs / 1000)}`;
  }

  /** Cancels the job. An upload that hangs ends the copy; any other phase gets a retry. */
  async #cancelHangingJob(why: string, { State: state }: SqlRow): Promise<void> {
    await this.#cancelJob();
    if (state !== 'UPLOADING') return this.#retrySnapshot(why);

    this.result = {
      error: new DatabaseNotCopiedError(this.database, why, BUCKET_ACCESS_HINT),
      uploadError: why,
    };
  }

  async #cancelJob(): Promise<void> {
    await this.#context.sql.query(`CANCEL BACKUP FROM ${sqlName(this.database.name)}`);
  }

  #retryAfterCancellation(why: string): void {
    const vanishedTable = vanishedTableIn(why);
    if (vanishedTable === undefined) this.#retrySnapshot(why);
    else this.#retryAfterTableChange([vanishedTable], why);
  }

  #retryAfterTableChange(changedTables: readonly string[], why: string): void {
    const mayRetry = this.#selection.noteSetback(changedTables, REBUILT_MESSAGE);
    if (!mayRetry) throw new DatabaseNotCopiedError(this.database, why);

    this.#forgetSnapshot();
  }

  #retrySnapshot(why: string): void {
    // The snapshot of an earlier run does not count as a try of this run.
    if (!this.#isResumed) {
      this.#failureCount++;
      if (this.#failureCount >= MAX_TRIES) throw new DatabaseNotCopiedError(this.database, why);
    }

    this.#forgetSnapshot();
  }

  #forgetSnapshot(): void {
    this.startedSnapshot = null;
    this.activity = 'beginning again';
    this.subtaskError = null;
  }

  async #countRowsOnce(started: StartedSnapshot): Promise<StartedSnapshot> {
    if (started.rows !== undefined) return started;

    const { sql, earlierCountsByDatabase } = this.#context;
    const { name } = this.database;
    const liveSchemas = await readTableSchemas(sql, name, started.tables);
    const unchangedSchemas = Object.fromEntries(
      Object.entries(liveSchemas).filter(
        ([table, schema]) => `${started.schemas?.[table]}` === `${schema}`,
      ),
    );

    const earlierCounts = earlierCountsByDatabase.get(name);
    const known =
      earlierCounts === undefined
        ? {}
        : { rowsOf: rowsOfUnchanged(earlierCounts, unchangedSchemas) };
    const { counts, failuresByTable } = await countPartitionRows(sql, name, started.tables, known);

    this.startedSnapshot = {
      ...started,
      schemas: unchangedSchemas,
      rows: counts,
      uncounted: failuresByTable,
    };
    return this.startedSnapshot;
  }

  /**
   * Ends the copy by reading from the bucket which tables and partition versions the snapshot holds.
   * @param whyIfAbsent the reason to give if the bucket does not have the snapshot
   */
  async #finishCopy(started: StartedSnapshot, whyIfAbsent: string): Promise<void> {
    const { snapshot } = started;
    const info = await readSnapshotInfo(this.#context.bucket, snapshot);
    if (info === null) return this.#retrySnapshot(whyIfAbsent);

    const garbledTables = tablesWithGarbledNames(info, started.tables);
    if (garbledTables !== null) {
      this.#selection.exclude(garbledTables, LEADER_LACKS_UTF_8_MESSAGE);
      return this.#retrySnapshot(LEADER_LACKS_UTF_8_MESSAGE);
    }

    const versions = snapshotPartitionVersions(info);
    const absentTables = started.tables.filter(table => !versions.has(table));
    const { schemas = {}, rows = {}, uncounted = {} } = await this.#countRowsOnce(started);

    this.result = {
      schemas,
      uncounted,
      snapshot,
      timestamp: info.timestamp,
      ...(started.offsets && { offsets: offsetBoundsByJob(started.offsets) }),
      as_of: (snapshotStartTime(snapshot) ?? new Date()).toISOString(),
      wasResumed: this.#isResumed,
      tables: started.tables.filter(table => versions.has(table)),
      rowCounts: stillValidRowCounts(rows, versions),
      missing: [
        ...started.missing,
        ...absentTables.map(table => ({
          what: `${this.database.name}.${table}`,
          why: REBUILT_MESSAGE,
        })),
      ],
    };
  }
}

/**
 * Waits for one polling interval.
 * @throws DeployError as soon as the run is cancelled; StarRocks' job continues
 */
export async function waitForNextPoll(
  { pollMs }: JobPollingSettings,
  signal: AbortSignal,
  interrupted: Omit<Problem, 'host'>,
): Promise<void> {
  await sleep(pollMs, undefined, { signal }).catch(() => undefined);
  if (signal.aborted) throw new DeployError(interrupted);
}

/** Offsets are read 30 times as often as a job is polled, and for as long as ten polls: every 0.1 s for half a minute. */
export const OFFSET_READINGS = 300;

export const waitForNextOffsetReading = ({
  polling,
  signal,
}: BackupOrRestoreJobContext): Promise<void> =>
  waitForNextPoll({ ...polling, pollMs: polling.pollMs / 30 }, signal, BACKUP_INTERRUPTED_PROBLEM);

export const BACKUP_INTERRUPTED_PROBLEM = {
  code: 'E_CANCELLED',
  step: 'backup',
  message: 'The run was interrupted before its backup was complete.',
  hint: 'StarRocks keeps copying, and the next run completes the backup. To stop StarRocks too, run `CANCEL BACKUP FROM` with the name of each database.',
} as const;

export const BUCKET_ACCESS_HINT =
  'Check that every machine with a BE reaches the bucket, and that the keys under `backup.secrets` may write there.';
