import { randomUUID } from 'node:crypto';
import { DeployError } from '../../error.ts';
import type { BackupBucket } from './backup-bucket.ts';
import type { Begun } from './begin-snapshot.ts';
import type { Choice } from './chosen-databases.ts';
import { begunIn, isBackupName } from './manifest.ts';
import { JOB_LIMIT_SECONDS } from './snapshot-job.ts';

/** The record of a backup that has no manifest yet, from which the next run completes it. */
export interface Unfinished {
  readonly name: string;
  readonly cluster_id: string;
  readonly chosen?: Choice;
  /** By database. */
  readonly snapshots: Readonly<Record<string, Begun>>;
}

interface Written extends Unfinished {
  readonly format: 1;
  /** The id of the run that owns the backup. */
  readonly run: string;
}

const FOLDER = 'unfinished/';
const objectOf = (name: string): string => `${FOLDER}${name}.json`;

/** Whether the backup is too old to resume: StarRocks' job has timed out, and one more day has passed. */
export const isAbandoned = (one: Pick<Unfinished, 'name'>, now: Date): boolean =>
  now.getTime() - begunIn(one).getTime() > 1000 * (JOB_LIMIT_SECONDS + 86_400);

async function read(bucket: BackupBucket, name: string): Promise<Written | null> {
  const text = await bucket.find(objectOf(name));
  try {
    const found = JSON.parse(text ?? 'null');
    return found?.format === 1 && found.name === name && found.snapshots instanceof Object ? found : null;
  } catch {
    return null;
  }
}

/** Returns the unfinished backups of all clusters with this name, the newest first. */
export async function unfinishedBackups(bucket: BackupBucket): Promise<Unfinished[]> {
  const names = (await bucket.names(FOLDER)).map(object => object.slice(FOLDER.length, -'.json'.length));
  const found: (Unfinished | null)[] = [];
  for (const name of names.filter(isBackupName).toReversed()) found.push(await read(bucket, name));
  return found.filter(one => one !== null);
}

/** Returns the folders and snapshots of the backups that a run may still resume. */
export async function stillNeeded(
  bucket: BackupBucket,
  now: Date,
): Promise<{ readonly names: ReadonlySet<string>; readonly snapshots: ReadonlySet<string> }> {
  const all = (await unfinishedBackups(bucket)).filter(one => !isAbandoned(one, now));
  const snapshots = all.flatMap(one => Object.values(one.snapshots).map(({ snapshot }) => snapshot));
  return { names: new Set(all.map(({ name }) => name)), snapshots: new Set(snapshots) };
}

/** After this, no run resumes the backup. */
export const forget = (bucket: BackupBucket, { name }: Pick<Unfinished, 'name'>): Promise<void> =>
  bucket.remove(objectOf(name));

/** Records the progress of this run's backup in the bucket. The last run to take over a backup completes it. */
export class BackupNote {
  readonly #bucket: BackupBucket;
  #written: Written;

  private constructor(bucket: BackupBucket, backup: Unfinished) {
    this.#bucket = bucket;
    this.#written = { ...backup, format: 1, run: randomUUID() };
  }

  static async take(bucket: BackupBucket, backup: Unfinished): Promise<BackupNote> {
    const note = new BackupNote(bucket, backup);
    await note.#write();
    return note;
  }

  get name(): string {
    return this.#written.name;
  }

  get snapshots(): ReadonlyMap<string, Begun> {
    return new Map(Object.entries(this.#written.snapshots));
  }

  /** @throws DeployError as `checkOwner` does */
  async save(snapshots: ReadonlyMap<string, Begun>): Promise<void> {
    const before = this.snapshots;
    if (before.size === snapshots.size && [...snapshots].every(([name, begun]) => before.get(name) === begun)) return;
    await this.checkOwner();
    this.#written = { ...this.#written, snapshots: Object.fromEntries(snapshots) };
    await this.#write();
  }

  /**
   * Keeps two runs from overwriting each other's files.
   * @throws DeployError E_LOCKED if another run has taken over
   */
  async checkOwner(): Promise<void> {
    if ((await read(this.#bucket, this.name))?.run === this.#written.run) return;
    throw new DeployError({
      code: 'E_LOCKED',
      step: 'backup',
      message: `Another run has taken over the backup ${this.name}.`,
      hint: 'That run completes it. `npm run backup -- --list` shows it then.',
    });
  }

  #write(): Promise<void> {
    return this.#bucket.write(objectOf(this.name), JSON.stringify(this.#written));
  }
}
