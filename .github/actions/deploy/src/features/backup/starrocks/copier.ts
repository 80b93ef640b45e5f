import { formatBytes } from '#compiler/base/byte-size.ts';
import { plural } from '#compiler/base/message-text.ts';
import { DeployError, nullOnDeployError } from '../../../base/error.ts';
import type { Database } from '../../../remote/starrocks/databases.ts';
import type { BackupProgressRecord } from '../bucket/unfinished-backup.ts';
import type { DatabaseWithTables } from '../decide/decide-backup.ts';
import {
  BACKUP_INTERRUPTED_PROBLEM,
  BUCKET_ACCESS_HINT,
  DatabaseCopy,
  type DatabaseCopyContext,
  type FinishedDatabaseCopy,
  OFFSET_READINGS,
  waitForNextOffsetReading,
  waitForNextPoll,
} from './copy-database.ts';

/**
 * Runs the BACKUP jobs of several databases. All jobs are started together, so that their snapshots are of nearly the
 * same moment, and so that StarRocks finishes them even if this run ends. A job counts as stalled only if no job makes
 * progress, because the BEs upload one job after another.
 */
export class BackupCopier {
  readonly #copies: readonly DatabaseCopy[];
  readonly #progressRecord: BackupProgressRecord;
  readonly #context: DatabaseCopyContext;
  readonly #meter: UploadMeter;
  #lastProgressText = '';
  #lastProgressAt = performance.now();

  constructor(
    databases: readonly DatabaseWithTables[],
    record: BackupProgressRecord,
    context: DatabaseCopyContext,
  ) {
    this.#copies = databases.map(
      database => new DatabaseCopy(database, record.snapshots.get(database.name) ?? null, context),
    );
    this.#progressRecord = record;
    this.#context = context;
    this.#meter = new UploadMeter(context);
  }

  /**
   * Waits for one database, and keeps the other copies going meanwhile.
   * @throws DeployError E_BACKUP if only this database cannot be copied; any other code means that none can
   */
  async waitForCopy({ name }: Database): Promise<FinishedDatabaseCopy> {
    const copy = this.#copies.find(({ database }) => database.name === name);
    for (;;) {
      const result = copy?.result ?? null;
      if (result === null) {
        await this.#pollJobs();
        continue;
      }
      if (!('error' in result)) return result;

      // A failed upload concerns only this database if another one has reached the bucket.
      if (result.uploadError === undefined || this.#copies.some(isCopied)) throw result.error;
      throw uploadRefusedError(result.uploadError);
    }
  }

  /** Waits until all databases are copied or have failed, but not beyond `deadline`. @returns false if time ran out */
  async waitUntil(deadline: Date): Promise<boolean> {
    do await this.#pollJobs();
    while (this.#openCopies.length > 0 && new Date() < deadline);
    return this.#openCopies.length === 0;
  }

  get #openCopies(): readonly DatabaseCopy[] {
    return this.#copies.filter(({ result }) => result === null);
  }

  /** Reads the job of each open copy, acts on its state, and starts the snapshots that are due. */
  async #pollJobs(): Promise<void> {
    const { polling, signal, reportActivity } = this.#context;
    const isFirstPoll = this.#lastProgressText === '';
    if (!isFirstPoll) await waitForNextPoll(polling, signal, BACKUP_INTERRUPTED_PROBLEM);

    const openCopies = this.#openCopies;
    for (const copy of openCopies) await copy.readJobRow();
    const unchangedMs = performance.now() - this.#lastProgressAt;
    await this.#meter.measure(this.#copies, unchangedMs);

    const progressText = [
      this.#meter.uploadedBytes ?? 0,
      ...openCopies.map(copy => copy.signOfLife),
    ].join();
    const hasProgressed = progressText !== this.#lastProgressText;
    if (hasProgressed) {
      this.#lastProgressText = progressText;
      this.#lastProgressAt = performance.now();
    }

    for (const copy of openCopies) await copy.handleJobRow(hasProgressed ? 0 : unchangedMs);
    await this.#saveProgress();

    await this.#takeSnapshotsUnderLock(
      this.#openCopies.filter(({ isReadyForSnapshot }) => isReadyForSnapshot),
    );
    if (this.#openCopies.length > 0) reportActivity(this.#activityText());
  }

  async #takeSnapshotsUnderLock(copies: readonly DatabaseCopy[]): Promise<void> {
    if (copies.length === 0) return;

    const { runUnderLock, aroundSnapshots } = this.#context;
    const databaseNames = copies.map(({ database }) => database.name);
    await runUnderLock(async () => {
      await this.#progressRecord.checkOwner();
      await aroundSnapshots(databaseNames, () => this.#takeSnapshots(copies));
    });
  }

  /** Begins the snapshots, and watches the offsets of routine loads until StarRocks has taken theirs. */
  async #takeSnapshots(copies: readonly DatabaseCopy[]): Promise<void> {
    const { reportActivity, signal } = this.#context;
    const readOffsets = async (): Promise<void> => {
      for (const copy of copies) await copy.readOffsets();
    };

    for (const copy of copies) {
      if (signal.aborted) throw new DeployError(BACKUP_INTERRUPTED_PROBLEM);

      reportActivity(`beginning with ${copy.database.name}`);
      await copy.begin();
      await this.#saveProgress();
      await readOffsets();
    }

    for (
      let round = 0;
      round < OFFSET_READINGS && copies.some(copy => copy.awaitsOffsets);
      round++
    ) {
      await waitForNextOffsetReading(this.#context);
      await readOffsets();
    }
    await this.#saveProgress();
  }

  #saveProgress(): Promise<void> {
    const snapshotsByDatabase = new Map(
      this.#copies.flatMap(({ database, startedSnapshot }) =>
        startedSnapshot ? [[database.name, startedSnapshot]] : [],
      ),
    );
    return this.#progressRecord.save(snapshotsByDatabase);
  }

  #activityText(): string {
    const openCopies = this.#openCopies;
    const subject =
      openCopies.length === 1
        ? openCopies[0]?.database.name
        : plural(openCopies.length, 'database');

    const { uploadedBytes } = this.#meter;
    const uploadText = `uploading${uploadedBytes === null ? '' : `, ${formatBytes(uploadedBytes)} so far`}`;
    const activity = openCopies.some(copy => copy.isUploading)
      ? uploadText
      : openCopies[0]?.activity;

    const [error] = openCopies.flatMap(copy => copy.subtaskError ?? []);
    const retryText = error === undefined ? '' : `; trying again after: ${error}`;
    return `backing up ${subject}: ${activity}${retryText}`;
  }
}

const isCopied = ({ result }: DatabaseCopy): boolean => result !== null && !('error' in result);

const uploadRefusedError = (why: string): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    step: 'backup',
    message: `StarRocks cannot write to the bucket: ${why}.`,
    hint: BUCKET_ACCESS_HINT,
  });

/** The number of polls between two measurements of the upload. A small upload ends before the first one. */
const POLLS_PER_READING = 10;
/**
 * The pause after measuring the upload, as a multiple of the time that the measurement took. Measuring is expensive: it
 * lists the bucket, which takes a thousand requests for a million objects.
 */
const PAUSE_FACTOR = 20;

/**
 * Measures upload progress in bytes by listing the bucket, because StarRocks reports only how many tablets are left.
 */
class UploadMeter {
  readonly #context: DatabaseCopyContext;
  /** The bytes in the bucket at the last measurement; null before the first one. */
  uploadedBytes: number | null = null;
  /** By snapshot: its size in the bucket, and whether it was finished when it was listed. */
  readonly #sizeBySnapshot = new Map<
    string,
    { readonly bytes: number; readonly isSnapshotFinished: boolean }
  >();
  #lastMeasuredAt = performance.now();
  #lastMeasurementMs = 0;

  constructor(context: DatabaseCopyContext) {
    this.#context = context;
  }

  /**
   * Measures the upload if a measurement is due.
   * @param stalledMs for how long no progress was seen. A long stall makes measurements more frequent, because a large
   * tablet shows its progress only in the bucket
   */
  async measure(copies: readonly DatabaseCopy[], stalledMs: number): Promise<void> {
    const { pollMs, stallLimitMs } = this.#context.polling;
    const usualPauseMs = Math.max(
      POLLS_PER_READING * pollMs,
      PAUSE_FACTOR * this.#lastMeasurementMs,
    );
    const pauseMs =
      stalledMs < stallLimitMs / 2 ? usualPauseMs : Math.min(usualPauseMs, stallLimitMs / 4);

    const startedAt = performance.now();
    if (!copies.some(copy => copy.isUploading)) this.#lastMeasuredAt = startedAt;
    if (startedAt - this.#lastMeasuredAt < pauseMs) return;

    let bytes = 0;
    for (const copy of copies) bytes += await this.#uploadedBytesOf(copy);
    this.uploadedBytes = bytes;
    this.#lastMeasuredAt = performance.now();
    this.#lastMeasurementMs = this.#lastMeasuredAt - startedAt;
  }

  async #uploadedBytesOf({ startedSnapshot, result }: DatabaseCopy): Promise<number> {
    if (startedSnapshot === null) return 0;

    const { snapshot } = startedSnapshot;
    const lastSize = this.#sizeBySnapshot.get(snapshot);
    if (lastSize?.isSnapshotFinished === true) return lastSize.bytes;

    // A failed listing must not fail the copy.
    const listedBytes = await nullOnDeployError(this.#sumObjectSizes(snapshot));
    const bytes = listedBytes ?? lastSize?.bytes ?? 0;
    this.#sizeBySnapshot.set(snapshot, { bytes, isSnapshotFinished: result !== null });
    return bytes;
  }

  async #sumObjectSizes(snapshot: string): Promise<number> {
    let bytes = 0;
    for await (const page of this.#context.bucket.snapshotObjects(snapshot))
      for (const { size } of page) bytes += size;
    return bytes;
  }
}
