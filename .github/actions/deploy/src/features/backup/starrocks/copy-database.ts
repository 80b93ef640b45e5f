import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError, type Problem } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { roughDuration } from '../../../planner/verify/time-span.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { isJobRunning } from '../../../remote/starrocks/running-jobs.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import type { BackupBucket } from '../bucket/backup-bucket.ts';
import { readSnapshotInfo, snapshotPartitionVersions, tablesWithGarbledNames } from '../bucket/snapshot-info.ts';
import type { RowCounts } from '../decide/compare-table.ts';
import type { DatabaseWithTables, SnapshotOffsets, StartedSnapshot } from '../decide/decide-backup.ts';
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
  readonly reportActivity: (what: string) => void;
  readonly signal: AbortSignal;
  readonly polling: JobPollingSettings;
}

export interface DatabaseCopyContext extends BackupOrRestoreJobContext {
  readonly bucket: BackupBucket;
  readonly earlierCountsByDatabase: ReadonlyMap<string, EarlierCounts>;
  /** The databases that have routine loads. */
  readonly loadedDatabases: ReadonlySet<string>;
  /** Runs `work`, which takes the snapshots of these databases. Pauses their loads meanwhile, if cluster.yaml says so. */
  readonly aroundSnapshots: (databases: readonly string[], work: () => Promise<void>) => Promise<void>;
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

const TRIES = 2;
/**
 * How long a backup job may show no progress and no error while the BEs take or upload the snapshot, as a multiple of
 * `JobPollingSettings.stillMs`. The job's other phases run on the leader FE and take only seconds.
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

  /** @param begun the snapshot that an interrupted run began, if any */
  constructor(database: DatabaseWithTables, begun: StartedSnapshot | null, to: DatabaseCopyContext) {
    this.database = database;
    this.startedSnapshot = begun;
    this.#context = to;
    this.#offsetReader = new OffsetReader(to.sql, database);
    this.#selection = new SnapshotSelection([...database.tables, ...(begun?.tables ?? [])]);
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
    return this.#alone(async () => {
      this.#jobRow = await lastBackupJob(this.#context.sql, this.database);
    });
  }

  /**
   * Acts on the job state that `readJobRow` has read: keeps waiting, finishes the copy, retries it or gives up.
   * @param stillMs for how long no job has made progress
   */
  handleJobRow(stillMs: number): Promise<void> {
    return this.#alone(() =>
      this.startedSnapshot === null ? this.#awaitTurn(stillMs) : this.#follow(this.startedSnapshot, stillMs),
    );
  }

  begin(): Promise<void> {
    return this.#alone(async () => {
      this.isReadyForSnapshot = false;
      this.#schemas ??= await readTableSchemas(this.#context.sql, this.database.name, this.database.tables);
      const offsets = this.#context.loadedDatabases.has(this.database.name) && (await this.#offsetsBeforeSnapshot());
      const begun = await beginSnapshot(this.database, this.#context, this.#selection);
      if (begun === null) this.activity = 'waiting for tables that are being rebuilt';
      else this.startedSnapshot = { ...begun, schemas: this.#schemas, ...(offsets && { offsets }) };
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
    return this.#alone(async () => {
      const begun = this.startedSnapshot;
      if (begun === null || !this.awaitsOffsets) return;
      const before = await this.#offsetReader.published();
      const row = await lastBackupJob(this.#context.sql, this.database);
      if (row?.['SnapshotName'] !== begun.snapshot || !isBeforeSnapshot(row)) await this.#withOffsetsAfter(begun, row);
      else if (before !== null) this.startedSnapshot = { ...begun, offsets: { before } };
    });
  }

  async #withOffsetsAfter(begun: StartedSnapshot, row: SqlRow | undefined): Promise<StartedSnapshot> {
    const { before, job: earlier } = begun.offsets ?? {};
    const isOwn = row?.['SnapshotName'] === begun.snapshot;
    const job = (isOwn && row['JobId']) || '';
    if (begun.offsets === undefined || (isOwn && row['State'] === 'PENDING') || job === earlier) return begun;
    const after = await this.#offsetReader.committed();
    this.startedSnapshot = { ...begun, offsets: { job, ...(before && { before }), ...(after && { after }) } };
    return this.startedSnapshot;
  }

  /** Runs `work`. An error that concerns only this database ends its copy, and leaves the others running. */
  async #alone(work: () => Promise<void>): Promise<void> {
    if (this.result !== null) return;
    try {
      await work();
    } catch (error) {
      // Fail only this database if StarRocks refuses the statement: somebody may have dropped the database meanwhile.
      if (error instanceof SqlFailure && /^(refused|does-not-exist)$/.test(error.kind))
        this.result = { error: new DatabaseNotCopiedError(this.database, bareStarRocksErrorText(error.message)) };
      else if (error instanceof DeployError && error.problem.code === 'E_BACKUP') this.result = { error };
      else throw error;
    }
  }

  /** Waits for any other backup job of this database, because StarRocks runs only one at a time. */
  async #awaitTurn(stillMs: number): Promise<void> {
    const row = this.#jobRow;
    this.isReadyForSnapshot = row === undefined || !isJobRunning(row);
    if (row === undefined || this.isReadyForSnapshot) return;
    const { SnapshotName: other = '', State: state } = row;
    this.activity = `waiting until the backup ${other} has ended`;
    const why = this.#overdue(row, stillMs);
    if (why === null) return;
    // Cancel a stalled pending job if this program named its snapshot. FE metadata that was restored from a backup
    // still contains the job of that backup, which would stay pending for ever.
    if (state === 'PENDING' && snapshotStartTime(other) !== null) return this.#cancel();
    const hint = `If nobody needs it, run \`CANCEL BACKUP FROM ${this.database.name}\`, and back up again.`;
    throw new DatabaseNotCopiedError(this.database, `the backup ${other} is in the way, and ${why}`, hint);
  }

  async #follow(started: StartedSnapshot, stillMs: number): Promise<void> {
    const row = this.#jobRow;
    const begun = await this.#withOffsetsAfter(started, row);
    const now =
      row?.['SnapshotName'] === begun.snapshot ? jobProgress(row, stillMs >= this.#context.polling.stallLimitMs) : null;
    // If the job is no longer shown, look for its snapshot in the bucket: StarRocks remembers only a database's last
    // job.
    if (row === undefined || now === null)
      return this.#finish(begun, 'another backup or a restore has taken its place');
    if (now.kind === 'finished') return this.#finish(begun, 'the bucket does not have it');
    if (now.kind === 'cancelled') return this.#afterCancellation(now.why);
    if (now.kind !== 'running') return this.#giveUp(now.why, row);
    // A BE repeats this task for ever if it has deleted the tablet of an overwritten partition (snapshot_manager.cpp).
    if (row['State'] === 'SNAPSHOTING' && now.error?.includes('tablet not found') === true) {
      await this.#cancel();
      return this.#afterSetback([], now.error);
    }
    const overdue = this.#overdue(row, stillMs);
    if (overdue !== null) {
      await this.#cancel();
      return this.#again(overdue);
    }
    [this.activity, this.subtaskError] = [now.activity, now.error];
    // Count the rows as soon as the job is past PENDING and SNAPSHOTING: the snapshot has just been taken then, and
    // only the upload remains.
    if (!/^(PENDING|SNAPSHOTING)$/.test(row['State'] ?? '')) await this.#counted(begun);
  }

  /** Returns a reason if the job has stalled for too long, even without an error; otherwise null. */
  #overdue({ State: state = '' }: SqlRow, stillMs: number): string | null {
    const limitMs = (/^(SNAPSHOTING|UPLOADING)$/.test(state) ? BE_WORK_FACTOR : 1) * this.#context.polling.stallLimitMs;
    return stillMs < limitMs ? null : `it has stayed in ${state} without progress for ${roughDuration(limitMs / 1000)}`;
  }

  async #giveUp(why: string, { State: state }: SqlRow): Promise<void> {
    await this.#cancel();
    if (state !== 'UPLOADING') return this.#again(why);
    this.result = { error: new DatabaseNotCopiedError(this.database, why, BUCKET_ACCESS_HINT), uploadError: why };
  }

  async #cancel(): Promise<void> {
    await this.#context.sql.query(`CANCEL BACKUP FROM ${sqlName(this.database.name)}`);
  }

  #afterCancellation(why: string): void {
    const vanished = vanishedTableIn(why);
    if (vanished === undefined) this.#again(why);
    else this.#afterSetback([vanished], why);
  }

  #afterSetback(culprits: readonly string[], why: string): void {
    if (!this.#selection.noteSetback(culprits, REBUILT_MESSAGE)) throw new DatabaseNotCopiedError(this.database, why);
    this.#forgetSnapshot();
  }

  #again(why: string): void {
    if (!this.#isResumed && ++this.#failureCount >= TRIES) throw new DatabaseNotCopiedError(this.database, why);
    this.#forgetSnapshot();
  }

  #forgetSnapshot(): void {
    [this.startedSnapshot, this.activity, this.subtaskError] = [null, 'beginning again', null];
  }

  async #counted(begun: StartedSnapshot): Promise<StartedSnapshot> {
    if (begun.rows !== undefined) return begun;
    const [{ sql, earlierCountsByDatabase }, { name }] = [this.#context, this.database];
    const now = Object.entries(await readTableSchemas(sql, name, begun.tables));
    const schemas = Object.fromEntries(now.filter(([table, one]) => `${begun.schemas?.[table]}` === `${one}`));
    const earlier = earlierCountsByDatabase.get(name);
    const known = earlier === undefined ? {} : { rowsOf: rowsOfUnchanged(earlier, schemas) };
    const { counts: rows, failuresByTable: uncounted } = await countPartitionRows(sql, name, begun.tables, known);
    this.startedSnapshot = { ...begun, schemas, rows, uncounted };
    return this.startedSnapshot;
  }

  /**
   * Ends the copy by reading from the bucket which tables and partition versions the snapshot holds.
   * @param absent the reason to give if the bucket does not have the snapshot
   */
  async #finish(begun: StartedSnapshot, absent: string): Promise<void> {
    const { snapshot } = begun;
    const info = await readSnapshotInfo(this.#context.bucket, snapshot);
    if (info === null) return this.#again(absent);
    const { timestamp } = info;
    const spoilt = tablesWithGarbledNames(info, begun.tables);
    if (spoilt !== null) {
      this.#selection.exclude(spoilt, LEADER_LACKS_UTF_8_MESSAGE);
      return this.#again(LEADER_LACKS_UTF_8_MESSAGE);
    }
    const versions = snapshotPartitionVersions(info);
    const absentees = begun.tables.filter(table => !versions.has(table));
    const { schemas = {}, rows = {}, uncounted = {} } = await this.#counted(begun);
    this.result = {
      schemas,
      uncounted,
      snapshot,
      timestamp,
      ...(begun.offsets && { offsets: offsetBoundsByJob(begun.offsets) }),
      as_of: (snapshotStartTime(snapshot) ?? new Date()).toISOString(),
      wasResumed: this.#isResumed,
      tables: begun.tables.filter(table => versions.has(table)),
      rowCounts: stillValidRowCounts(rows, versions),
      missing: [
        ...begun.missing,
        ...absentees.map(table => ({ what: `${this.database.name}.${table}`, why: REBUILT_MESSAGE })),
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

export const waitForNextOffsetReading = ({ polling, signal }: BackupOrRestoreJobContext): Promise<void> =>
  waitForNextPoll({ ...polling, pollMs: polling.pollMs / 30 }, signal, BACKUP_INTERRUPTED_PROBLEM);

export const BACKUP_INTERRUPTED_PROBLEM = {
  code: 'E_CANCELLED',
  step: 'backup',
  message: 'The run was interrupted before its backup was complete.',
  hint: 'StarRocks keeps copying, and the next run completes the backup. To stop StarRocks too, run `CANCEL BACKUP FROM` with the name of each database.',
} as const;

export const BUCKET_ACCESS_HINT =
  'Check that every machine with a BE reaches the bucket, and that the keys under `backup.secrets` may write there.';
