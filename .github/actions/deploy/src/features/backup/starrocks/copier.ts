import { plural } from '#compiler/diagnostics/message-text.ts';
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

  constructor(databases: readonly DatabaseWithTables[], note: BackupProgressRecord, to: DatabaseCopyContext) {
    this.#copies = databases.map(one => new DatabaseCopy(one, note.snapshots.get(one.name) ?? null, to));
    this.#progressRecord = note;
    this.#context = to;
    this.#meter = new UploadMeter(to);
  }

  /**
   * Waits for one database, and keeps the other copies going meanwhile.
   * @throws DeployError E_BACKUP if only this database cannot be copied; any other code means that none can
   */
  async waitForCopy({ name }: Database): Promise<FinishedDatabaseCopy> {
    const copy = this.#copies.find(({ database }) => database.name === name);
    for (;;) {
      const end = copy?.result ?? null;
      if (end === null) await this.#advance();
      else if (!('error' in end)) return end;
      else if (end.uploadError === undefined || this.#copies.some(isCopied)) throw end.error;
      else throw refusedUpload(end.uploadError);
    }
  }

  /** Waits until all databases are copied or have failed, but not beyond `moment`. @returns false if time ran out */
  async waitUntil(moment: Date): Promise<boolean> {
    do await this.#advance();
    while (this.#open.length > 0 && new Date() < moment);
    return this.#open.length === 0;
  }

  get #open(): readonly DatabaseCopy[] {
    return this.#copies.filter(({ result }) => result === null);
  }

  async #advance(): Promise<void> {
    const { polling, signal, reportActivity } = this.#context;
    if (this.#lastProgressText !== '') await waitForNextPoll(polling, signal, BACKUP_INTERRUPTED_PROBLEM);
    const open = this.#open;
    for (const copy of open) await copy.readJobRow();
    const unchangedMs = performance.now() - this.#lastProgressAt;
    await this.#meter.measure(this.#copies, unchangedMs);
    const sign = [this.#meter.uploadedBytes ?? 0, ...open.map(copy => copy.signOfLife)].join();
    const isStill = sign === this.#lastProgressText;
    if (!isStill) [this.#lastProgressText, this.#lastProgressAt] = [sign, performance.now()];
    for (const copy of open) await copy.handleJobRow(isStill ? unchangedMs : 0);
    await this.#save();
    await this.#begin(this.#open.filter(({ isReadyForSnapshot }) => isReadyForSnapshot));
    if (this.#open.length > 0) reportActivity(this.#text());
  }

  async #begin(due: readonly DatabaseCopy[]): Promise<void> {
    if (due.length === 0) return;
    const { runUnderLock, aroundSnapshots } = this.#context;
    const names = due.map(({ database }) => database.name);
    await runUnderLock(async () => {
      await this.#progressRecord.checkOwner();
      await aroundSnapshots(names, () => this.#takeSnapshots(due));
    });
  }

  /** Begins the snapshots, and watches the offsets of routine loads until StarRocks has taken theirs. */
  async #takeSnapshots(due: readonly DatabaseCopy[]): Promise<void> {
    const { reportActivity, signal } = this.#context;
    const readOffsets = async (): Promise<void> => {
      for (const copy of due) await copy.readOffsets();
    };
    for (const copy of due) {
      if (signal.aborted) throw new DeployError(BACKUP_INTERRUPTED_PROBLEM);
      reportActivity(`beginning with ${copy.database.name}`);
      await copy.begin();
      await this.#save();
      await readOffsets();
    }
    for (let round = 0; round < OFFSET_READINGS && due.some(copy => copy.awaitsOffsets); round++) {
      await waitForNextOffsetReading(this.#context);
      await readOffsets();
    }
    await this.#save();
  }

  #save(): Promise<void> {
    return this.#progressRecord.save(
      new Map(
        this.#copies.flatMap(({ database, startedSnapshot }) =>
          startedSnapshot ? [[database.name, startedSnapshot]] : [],
        ),
      ),
    );
  }

  #text(): string {
    const open = this.#open;
    const what = open.length === 1 ? open[0]?.database.name : plural(open.length, 'database');
    const uploads = open.some(copy => copy.isUploading);
    const [error] = open.flatMap(copy => copy.subtaskError ?? []);
    const { uploadedBytes } = this.#meter;
    const doing = uploads
      ? `uploading${uploadedBytes === null ? '' : `, ${sizeText(uploadedBytes)} so far`}`
      : open[0]?.activity;
    return `backing up ${what}: ${doing}${error === undefined ? '' : `; trying again after: ${error}`}`;
  }
}

const isCopied = ({ result }: DatabaseCopy): boolean => result !== null && !('error' in result);

const refusedUpload = (why: string): DeployError =>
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
  readonly #sizeBySnapshot = new Map<string, { readonly bytes: number; readonly isSnapshotFinished: boolean }>();
  #lastMeasuredAt = performance.now();
  #lastMeasurementMs = 0;

  constructor(to: DatabaseCopyContext) {
    this.#context = to;
  }

  /**
   * Measures the upload if a measurement is due.
   * @param stillMs for how long no progress was seen. A long stall makes measurements more frequent, because a large
   * tablet shows its progress only in the bucket
   */
  async measure(copies: readonly DatabaseCopy[], stillMs: number): Promise<void> {
    const { polling } = this.#context;
    const restMs = Math.max(POLLS_PER_READING * polling.pollMs, PAUSE_FACTOR * this.#lastMeasurementMs);
    const begun = performance.now();
    if (!copies.some(copy => copy.isUploading)) this.#lastMeasuredAt = begun;
    if (
      begun - this.#lastMeasuredAt <
      (stillMs < polling.stallLimitMs / 2 ? restMs : Math.min(restMs, polling.stallLimitMs / 4))
    )
      return;
    let bytes = 0;
    for (const copy of copies) bytes += await this.#sizeOf(copy);
    this.uploadedBytes = bytes;
    this.#lastMeasuredAt = performance.now();
    this.#lastMeasurementMs = this.#lastMeasuredAt - begun;
  }

  async #sizeOf({ startedSnapshot, result }: DatabaseCopy): Promise<number> {
    if (startedSnapshot === null) return 0;
    const before = this.#sizeBySnapshot.get(startedSnapshot.snapshot);
    if (before?.isSnapshotFinished === true) return before.bytes;
    // A failed listing must not fail the copy.
    const bytes = (await nullOnDeployError(this.#bytesOf(startedSnapshot.snapshot))) ?? before?.bytes ?? 0;
    this.#sizeBySnapshot.set(startedSnapshot.snapshot, { bytes, isSnapshotFinished: result !== null });
    return bytes;
  }

  async #bytesOf(snapshot: string): Promise<number> {
    let bytes = 0;
    for await (const page of this.#context.bucket.snapshotObjects(snapshot)) for (const { size } of page) bytes += size;
    return bytes;
  }
}

function sizeText(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${amount.toFixed(power > 0 && amount < 100 ? 1 : 0)} ${units[power]}`;
}
