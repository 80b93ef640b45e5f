import { plural } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../../error.ts';
import {
  BACKUP_INTERRUPTED,
  BUCKET_HINT,
  type CopyContext,
  DatabaseCopy,
  type FinishedCopy,
  waitForNextPoll,
} from './copy-database.ts';
import type { Database } from './snapshot-job.ts';
import type { BackupProgressRecord } from './unfinished.ts';
import { UploadMeter } from './upload-meter.ts';

/**
 * Copies databases into the bucket, all at once: their snapshots are then of nearly the same moment, and StarRocks
 * finishes them even if the run ends. The BEs upload one job after another, so a job counts as stalled only while all
 * jobs are.
 */
export class BackupCopier {
  readonly #copies: readonly DatabaseCopy[];
  readonly #note: BackupProgressRecord;
  readonly #to: CopyContext;
  readonly #meter: UploadMeter;
  #sign = '';
  #since = performance.now();

  constructor(databases: readonly Database[], note: BackupProgressRecord, to: CopyContext) {
    this.#copies = databases.map(one => new DatabaseCopy(one, note.snapshots.get(one.name) ?? null, to));
    this.#note = note;
    this.#to = to;
    this.#meter = new UploadMeter(to);
  }

  /**
   * Waits for one database, and keeps the other copies going meanwhile.
   * @throws DeployError E_BACKUP if only this database cannot be copied; any other code means that none can
   */
  async waitForCopy({ name }: Database): Promise<FinishedCopy> {
    const copy = this.#copies.find(({ database }) => database.name === name);
    for (;;) {
      const end = copy?.end ?? null;
      if (end === null) await this.#advance();
      else if (!('error' in end)) return end;
      else if (end.upload === undefined || this.#copies.some(isCopied)) throw end.error;
      else throw refusedUpload(end.upload);
    }
  }

  /** Waits for all databases, but not beyond this moment. @returns whether they have ended */
  async waitUntil(moment: Date): Promise<boolean> {
    do await this.#advance();
    while (this.#open.length > 0 && new Date() < moment);
    return this.#open.length === 0;
  }

  get #open(): readonly DatabaseCopy[] {
    return this.#copies.filter(({ end }) => end === null);
  }

  async #advance(): Promise<void> {
    const { pace, signal, doing } = this.#to;
    if (this.#sign !== '') await waitForNextPoll(pace, signal, BACKUP_INTERRUPTED);
    const open = this.#open;
    for (const copy of open) await copy.readJobRow();
    const unchangedMs = performance.now() - this.#since;
    await this.#meter.measure(this.#copies, unchangedMs);
    const sign = [this.#meter.bytes, ...open.map(copy => copy.signOfLife)].join();
    const isStill = sign === this.#sign;
    if (!isStill) [this.#sign, this.#since] = [sign, performance.now()];
    for (const copy of open) await copy.handleJobRow(isStill ? unchangedMs : 0);
    await this.#save();
    await this.#begin(this.#open.filter(({ isDue }) => isDue));
    if (this.#open.length > 0) doing(this.#text());
  }

  async #begin(due: readonly DatabaseCopy[]): Promise<void> {
    if (due.length === 0) return;
    const { underLock, doing, signal } = this.#to;
    await underLock(async () => {
      await this.#note.checkOwner();
      for (const copy of due) {
        if (signal.aborted) throw new DeployError(BACKUP_INTERRUPTED);
        doing(`beginning with ${copy.database.name}`);
        await copy.begin();
        await this.#save();
      }
    });
  }

  #save(): Promise<void> {
    return this.#note.save(
      new Map(this.#copies.flatMap(({ database, begun }) => (begun ? [[database.name, begun]] : []))),
    );
  }

  #text(): string {
    const open = this.#open;
    const what = open.length === 1 ? open[0]?.database.name : plural(open.length, 'database');
    const uploads = open.some(copy => copy.isUploading);
    const [error] = open.flatMap(copy => copy.error ?? []);
    const doing = uploads ? (this.#meter.text ?? 'uploading') : open[0]?.doing;
    return `backing up ${what}: ${doing}${error === undefined ? '' : `; trying again after: ${error}`}`;
  }
}

const isCopied = ({ end }: DatabaseCopy): boolean => end !== null && !('error' in end);

const refusedUpload = (why: string): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    step: 'backup',
    message: `StarRocks cannot write to the bucket: ${why}.`,
    hint: BUCKET_HINT,
  });
