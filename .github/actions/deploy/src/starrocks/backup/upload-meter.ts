import { nullOnDeployError } from '../../error.ts';
import { roughDuration } from '../../verify/time-span.ts';
import type { CopyContext, DatabaseCopy } from './copy-database.ts';
import { readPartitions } from './partitions.ts';

/** The bytes of a backup that were in the bucket at one moment. */
export interface UploadReading {
  readonly ms: number;
  readonly bytes: number;
}

/** A small upload ends before the first reading. */
const POLLS_PER_READING = 10;
/** The pause after a reading is this many times as long as the reading: a million objects are a thousand requests. */
const PAUSE_FACTOR = 20;
/** The number of readings over which the upload rate is averaged. */
const WINDOW = 20;

/** Measures how much of a backup the bucket has. StarRocks only tells how many tablets are left. */
export class UploadMeter {
  readonly #to: CopyContext;
  /** By snapshot: its expected size, its size in the bucket, and whether it was finished when it was listed. */
  readonly #sizes = new Map<string, { readonly expected: number; readonly bytes: number; readonly isAll: boolean }>();
  #readings: readonly UploadReading[] = [];
  #expected = 0;
  #last = performance.now();
  #tookMs = 0;

  constructor(to: CopyContext) {
    this.#to = to;
  }

  get bytes(): number {
    return this.#readings.at(-1)?.bytes ?? 0;
  }

  /** The progress as text; null before the first reading. */
  get text(): string | null {
    return uploadProgressText(this.#readings, this.#expected);
  }

  /**
   * Takes a reading if one is due.
   * @param stillMs for how long nothing was seen to move: a large tablet shows its progress only in the bucket
   */
  async measure(copies: readonly DatabaseCopy[], stillMs: number): Promise<void> {
    const { pace } = this.#to;
    const restMs = Math.max(POLLS_PER_READING * pace.pollMs, PAUSE_FACTOR * this.#tookMs);
    const begun = performance.now();
    if (!copies.some(copy => copy.isUploading)) this.#last = begun;
    if (begun - this.#last < (stillMs < pace.stillMs / 2 ? restMs : Math.min(restMs, pace.stillMs / 4))) return;
    let [bytes, expected] = [0, 0];
    for (const copy of copies) {
      const size = await this.#sizeOf(copy);
      [bytes, expected] = [bytes + size.bytes, expected + (size.isAll ? size.bytes : size.expected)];
    }
    this.#last = performance.now();
    this.#tookMs = this.#last - begun;
    this.#expected = expected;
    this.#readings = [...this.#readings, { ms: this.#last, bytes }].slice(-WINDOW);
  }

  async #sizeOf({ database, begun, end }: DatabaseCopy): Promise<{ bytes: number; expected: number; isAll: boolean }> {
    if (begun === null) return { bytes: 0, expected: 0, isAll: false };
    const before = this.#sizes.get(begun.snapshot);
    if (before?.isAll === true) return before;
    const size = {
      expected: before?.expected || (await this.#expectedOf(database.name, begun.tables)),
      // A failed listing must not fail the copy.
      bytes: (await nullOnDeployError(this.#bytesOf(begun.snapshot))) ?? before?.bytes ?? 0,
      isAll: end !== null,
    };
    this.#sizes.set(begun.snapshot, size);
    return size;
  }

  async #expectedOf(database: string, tables: readonly string[]): Promise<number> {
    const partitions = await readPartitions(this.#to.sql, database);
    return tables
      .flatMap(table => [...(partitions.get(table)?.values() ?? [])])
      .reduce((sum, one) => sum + one.bytes, 0);
  }

  async #bytesOf(snapshot: string): Promise<number> {
    let bytes = 0;
    for await (const page of this.#to.bucket.snapshotObjects(snapshot)) for (const { size } of page) bytes += size;
    return bytes;
  }
}

/**
 * Returns text such as `1.2 TB of about 5.0 TB, 240 MB/s, 5 h to go`; null without a reading.
 * @param expected bytes according to the BEs' last reports; the bucket may already have more
 */
export function uploadProgressText(readings: readonly UploadReading[], expected: number): string | null {
  const [first, last] = [readings[0], readings.at(-1)];
  if (first === undefined || last === undefined) return null;
  const left = expected - last.bytes;
  const perSecond = last.bytes > first.bytes ? (1000 * (last.bytes - first.bytes)) / (last.ms - first.ms) : 0;
  return [
    `${sizeText(last.bytes)}${left > 0 ? ` of about ${sizeText(expected)}` : ''}`,
    ...(perSecond > 0 ? [`${sizeText(perSecond)}/s`] : []),
    ...(perSecond > 0 && left > 0 ? [`${roughDuration(left / perSecond)} to go`] : []),
  ].join(', ');
}

function sizeText(bytes: number): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  return `${amount.toFixed(power > 0 && amount < 100 ? 1 : 0)} ${units[power]}`;
}
