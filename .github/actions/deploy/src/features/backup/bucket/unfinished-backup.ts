import { randomUUID } from 'node:crypto';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import {
  isTooOldToResume,
  type StartedSnapshot,
  type UnfinishedBackup,
} from '../decide/decide-backup.ts';
import { isBackupName } from '../decide/manifest.ts';
import type { BackupBucket } from './backup-bucket.ts';

interface StoredRecord extends UnfinishedBackup {
  readonly format: 1;
  /** The id of the run that owns the backup. */
  readonly run: string;
}

const FOLDER = 'unfinished/';
const recordPath = (backupName: string): string => `${FOLDER}${backupName}.json`;

async function readRecord(bucket: BackupBucket, name: string): Promise<StoredRecord | null> {
  const text = await bucket.find(recordPath(name));
  const record = parseJson(text ?? '') as StoredRecord | null | undefined;
  const isValid =
    record?.format === 1 && record.name === name && record.snapshots instanceof Object;
  return isValid ? record : null;
}

/** Returns the unfinished backups of all clusters with this name, the newest first. */
export async function unfinishedBackups(bucket: BackupBucket): Promise<UnfinishedBackup[]> {
  const paths = await bucket.names(FOLDER);
  const names = paths.map(path => path.slice(FOLDER.length, -'.json'.length)).filter(isBackupName);

  const records: UnfinishedBackup[] = [];
  for (const name of names.toReversed()) {
    const record = await readRecord(bucket, name);
    if (record !== null) records.push(record);
  }
  return records;
}

/** Returns the folders and snapshots of the backups that a run may still resume. */
export async function filesOfResumableBackups(
  bucket: BackupBucket,
  now: Date,
): Promise<{
  readonly backupNames: ReadonlySet<string>;
  readonly snapshotNames: ReadonlySet<string>;
}> {
  const unfinished = await unfinishedBackups(bucket);
  const resumable = unfinished.filter(backup => !isTooOldToResume(backup, now));
  const snapshots = resumable.flatMap(backup =>
    Object.values(backup.snapshots).map(({ snapshot }) => snapshot),
  );
  return {
    backupNames: new Set(resumable.map(({ name }) => name)),
    snapshotNames: new Set(snapshots),
  };
}

/** Deletes the progress record of an unfinished backup, so that no run resumes it. */
export const deleteProgressRecord = (
  bucket: BackupBucket,
  { name }: Pick<UnfinishedBackup, 'name'>,
): Promise<void> => bucket.remove(recordPath(name));

/**
 * Records the progress of this run's backup in the bucket, so that another run can resume it. The record also names the
 * run that owns the backup; only the run that took it over last may complete it.
 */
export class BackupProgressRecord {
  readonly #bucket: BackupBucket;
  #storedRecord: StoredRecord;

  private constructor(bucket: BackupBucket, backup: UnfinishedBackup) {
    this.#bucket = bucket;
    this.#storedRecord = { ...backup, format: 1, run: randomUUID() };
  }

  static async take(bucket: BackupBucket, backup: UnfinishedBackup): Promise<BackupProgressRecord> {
    const record = new BackupProgressRecord(bucket, backup);
    await record.#write();
    return record;
  }

  get name(): string {
    return this.#storedRecord.name;
  }

  get snapshots(): ReadonlyMap<string, StartedSnapshot> {
    return new Map(Object.entries(this.#storedRecord.snapshots));
  }

  /**
   * Writes the started snapshots into the progress record.
   * @throws DeployError as `checkOwner` does
   */
  async save(snapshots: ReadonlyMap<string, StartedSnapshot>): Promise<void> {
    const saved = this.snapshots;
    const isUnchanged =
      saved.size === snapshots.size &&
      [...snapshots].every(([database, snapshot]) => saved.get(database) === snapshot);
    if (isUnchanged) return;

    await this.checkOwner();
    this.#storedRecord = { ...this.#storedRecord, snapshots: Object.fromEntries(snapshots) };
    await this.#write();
  }

  /**
   * Checks that this run still owns the backup, so that two runs do not overwrite each other's files.
   * @throws DeployError E_LOCKED if another run has taken over
   */
  async checkOwner(): Promise<void> {
    const recordInBucket = await readRecord(this.#bucket, this.name);
    if (recordInBucket?.run === this.#storedRecord.run) return;

    throw new DeployError({
      code: 'E_LOCKED',
      step: 'backup',
      message: `Another run has taken over the backup ${this.name}.`,
      hint: `That run completes it. ${quoteCommand('backup --list')} shows it then.`,
    });
  }

  #write(): Promise<void> {
    return this.#bucket.write(recordPath(this.name), JSON.stringify(this.#storedRecord));
  }
}
