import { createHash } from 'node:crypto';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { Semaphore } from '../../../base/async-limits.ts';
import { lacksSummary } from '../../../stored/backup-manifests.ts';
import type { RowCounts } from '../decide/compare-table.ts';
import {
  BACKUP_FILE_NAMES,
  type Backup,
  type BackupDamage,
  type BackupManifest,
  isBackupName,
  isManifestFromNewerRelease,
  isManifestLost,
  lostManifestPlaceholder,
  parseBackupManifest,
  repositoryName,
  type StoredObject,
  snapshotNamesOf,
} from '../decide/manifest.ts';
import {
  databasesWithoutSnapshot,
  type SavedDefinitions,
} from '../definitions/restore-definitions.ts';
import { definitionsFileOf, parseSavedDefinitions } from '../stored/saved-definitions.ts';
import type { BucketClient } from './bucket-client.ts';

export type ObjectStore = Pick<BucketClient, keyof BucketClient>;

/** How many backups have their manifests read in parallel. */
const PARALLEL_READS = 8;

/** The backup folders of a cluster, complete or not. */
export interface BucketContents {
  /** The backups, the newest first. */
  readonly backups: Backup[];
  /** Folders with a manifest that this release cannot read, so the snapshots that they need are unknown. */
  readonly unreadableFolders: string[];
  /** Folders of runs that have written no manifest. */
  readonly unfinishedFolders: string[];
}

/**
 * Reads, writes and deletes a cluster's backups in the bucket. They are in a folder named after the cluster, next to
 * the snapshots that StarRocks writes, so clusters with the same name share that folder.
 */
export class BackupBucket {
  readonly #client: ObjectStore;
  readonly #clusterFolder: string;
  /** The prefix that the folders of all snapshots share. */
  readonly #snapshotPrefix: string;
  /** The size and the MD5 of each object that this run has written. */
  readonly #writtenObjectsByName = new Map<string, Omit<StoredObject, 'name'>>();

  constructor(client: ObjectStore, cluster: string) {
    this.#client = client;
    this.#clusterFolder = `${cluster}/`;
    this.#snapshotPrefix = `__starrocks_repository_${repositoryName(cluster)}/__ss_`;
  }

  /** Whether the bucket answered at a path-style address rather than at its own host name. */
  get isByPath(): boolean {
    return this.#client.isByPath;
  }

  /** Writes an object. @param name its path in the cluster's folder, such as `20261224T010000Z/manifest.json` */
  async write(name: string, content: string | Buffer): Promise<void> {
    await this.#client.write(`${this.#clusterFolder}${name}`, content);

    const size = Buffer.byteLength(content);
    const etag = createHash('md5').update(content).digest('hex');
    this.#writtenObjectsByName.set(name, { size, etag });
  }

  writeJson(name: string, value: unknown): Promise<void> {
    return this.write(name, `${JSON.stringify(value, null, 1)}\n`);
  }

  readBytes(name: string): Promise<Buffer> {
    return this.#client.read(`${this.#clusterFolder}${name}`);
  }

  /** Returns the text of an object; null if there is none. */
  async find(name: string): Promise<string | null> {
    const bytes = await this.findBytes(name);
    return bytes?.toString('utf8') ?? null;
  }

  findBytes(name: string): Promise<Buffer | null> {
    return this.#client.find(`${this.#clusterFolder}${name}`);
  }

  remove(...names: string[]): Promise<void> {
    return this.#client.delete(names.map(name => `${this.#clusterFolder}${name}`));
  }

  /** Returns the paths of all objects in a folder, in the form that `find` accepts. */
  async names(folder: string): Promise<string[]> {
    const objects = await this.objects(folder);
    return objects.map(({ name }) => `${folder}${name}`);
  }

  /**
   * Returns all objects in a folder, with names relative to it.
   * @param folder ends with a slash
   */
  async objects(folder: string): Promise<StoredObject[]> {
    const objects: StoredObject[] = [];
    for await (const page of this.#client.objects(`${this.#clusterFolder}${folder}`))
      objects.push(...page);
    return objects;
  }

  /** Like `objects`, but has those that this run has written as they were then, even if they are lost or changed. */
  async objectsAsWritten(folder: string): Promise<StoredObject[]> {
    const listedObjects = await this.objects(folder);
    const objectsByName = new Map(listedObjects.map(object => [object.name, object]));
    const writtenObjects = [...this.#writtenObjectsByName].flatMap(([path, object]) =>
      path.startsWith(folder) ? { name: path.slice(folder.length), ...object } : [],
    );

    // In a bucket that encrypts, no ETag is an MD5.
    const keepsDigests = writtenObjects.some(
      ({ name, etag }) => objectsByName.get(name)?.etag === etag,
    );
    for (const written of writtenObjects) {
      const hasOtherSize = objectsByName.get(written.name)?.size !== written.size;
      if (keepsDigests || hasOtherSize) objectsByName.set(written.name, written);
    }
    return [...objectsByName.values()];
  }

  /**
   * Yields the objects of a snapshot, sorted by name.
   * @param prefix a prefix of their names, relative to the snapshot
   */
  snapshotObjects(snapshot: string, prefix = ''): AsyncGenerator<StoredObject[]> {
    return this.#client.objects(`${this.#snapshotPrefix}${snapshot}/`, prefix);
  }

  async readOfSnapshot(snapshot: string, name: string): Promise<string> {
    const bytes = await this.#client.read(`${this.#snapshotPrefix}${snapshot}/${name}`);
    return bytes.toString('utf8');
  }

  /** Returns the names of all snapshots in the repository, also of unfinished ones. */
  snapshots(): Promise<string[]> {
    return this.#client.folders(this.#snapshotPrefix);
  }

  /** Returns the backups, the newest first. */
  async backups(): Promise<Backup[]> {
    const { backups } = await this.contents();
    return backups;
  }

  async contents(): Promise<BucketContents> {
    const paths = new Set(await this.names(''));
    const folders = [...new Set([...paths].map(path => path.replace(/\/.*/s, '')))].filter(
      isBackupName,
    );
    const has = (folder: string, object: string): boolean => paths.has(`${folder}/${object}`);
    const holdsBackup = (folder: string): boolean => hasBackup(object => has(folder, object));
    const backupFolders = folders.filter(holdsBackup).toReversed();

    const reads = new Semaphore(PARALLEL_READS);
    const backups = await Promise.all(
      backupFolders.map(folder =>
        reads.run(() => this.#readBackup(folder, object => has(folder, object))),
      ),
    );

    return {
      // Skip a folder whose manifest has another name: somebody has copied it by hand, and it is no separate backup.
      backups: backups.flatMap((backup, index) =>
        backup !== null && backup.name === backupFolders[index] ? backup : [],
      ),
      unreadableFolders: backupFolders.filter((folder, index) => {
        const backup = backups[index];
        return backup?.name !== folder || isManifestLost(backup);
      }),
      unfinishedFolders: folders.filter(
        folder => !holdsBackup(folder) && !has(folder, BACKUP_FILE_NAMES.deleted),
      ),
    };
  }

  /**
   * Reads the backup in a folder, with its marks.
   * @param hasObject whether the listing of the folder has this object
   * @returns null if the backup is gone by now, or a newer release has written it
   */
  async #readBackup(
    folder: string,
    hasObject: (object: string) => boolean,
  ): Promise<Backup | null> {
    const { manifest, fault } = await this.manifestOf(folder);
    const damageMark = hasObject(BACKUP_FILE_NAMES.damaged)
      ? await this.find(`${folder}/${BACKUP_FILE_NAMES.damaged}`)
      : null;
    if (manifest === null) return null;

    const manifestDamage = fault === null ? null : ({ why: fault, by: 'manifest' } as const);
    const damaged = damageMark === null ? manifestDamage : readDamage(damageMark);

    const needsSummary = lacksSummary(manifest) && hasObject(BACKUP_FILE_NAMES.catalog);
    const summary =
      needsSummary && summarizeDefinitions(manifest, await this.definitionsOf(manifest));

    return {
      ...manifest,
      ...summary,
      proven: hasObject(BACKUP_FILE_NAMES.proof),
      ...(damaged && { damaged }),
    };
  }

  /**
   * Reads a backup's manifest, and compares it with the second copy that each backup keeps.
   * @returns the manifest, and in `fault` a clause for messages if it is missing or has changed
   */
  async manifestOf(
    name: string,
  ): Promise<{ readonly manifest: BackupManifest | null; readonly fault: string | null }> {
    // Read the manifest before its copy. The copy is written last and deleted first, so a run that writes or deletes
    // the backup at this moment never makes the manifest look lost.
    const text = await this.find(`${name}/${BACKUP_FILE_NAMES.manifest}`);
    const textOfCopy = await this.find(`${name}/${BACKUP_FILE_NAMES.copy}`);

    const copy = parseBackupManifest(textOfCopy ?? '');
    const fault = `${BACKUP_FILE_NAMES.manifest} ${text === null ? 'is missing' : 'has changed'}`;
    if (copy !== null && text !== textOfCopy) return { manifest: copy, fault };

    const manifest = parseBackupManifest(text ?? '');
    if (manifest !== null || isManifestFromNewerRelease(text ?? textOfCopy ?? ''))
      return { manifest, fault: null };

    // List the folder again before calling the manifest lost: another run may have deleted the backup meanwhile.
    const remainingPaths = await this.names(`${name}/`);
    const isDeleted = !hasBackup(object => remainingPaths.includes(`${name}/${object}`));
    if (isDeleted) return { manifest: null, fault: null };

    return { manifest: lostManifestPlaceholder(name), fault: `${fault}, and has no copy` };
  }

  /** Reads a backup's users, grants, views and settings. If the bucket has lost them, they have that as their gap. */
  async definitionsOf({
    name,
    format,
  }: Pick<BackupManifest, 'name' | 'format'>): Promise<SavedDefinitions> {
    return parseSavedDefinitions(format, await this.find(`${name}/${definitionsFileOf(format)}`));
  }

  /** Reads a backup's row counts by database. @returns null if the bucket has lost them */
  async rowCountsOf({ name }: BackupManifest): Promise<ReadonlyMap<string, RowCounts> | null> {
    const text = await this.find(`${name}/${BACKUP_FILE_NAMES.rows}`);
    const counts = parseJson(text ?? '');
    return counts instanceof Object ? new Map(Object.entries(counts)) : null;
  }

  /** Writes a backup's manifest, its second copy and the `done` marker. From then on the backup counts as existing. */
  async writeManifest(manifest: BackupManifest): Promise<void> {
    for (const object of [BACKUP_FILE_NAMES.manifest, BACKUP_FILE_NAMES.copy])
      await this.writeJson(`${manifest.name}/${object}`, manifest);
    await this.write(`${manifest.name}/${BACKUP_FILE_NAMES.done}`, '\n');
  }

  /**
   * Takes a backup out of the list of backups by removing its manifest. Leaves a record in its folder, from which
   * `deleteRetired` deletes the data later.
   */
  async retire(backup: BackupManifest): Promise<void> {
    await this.write(`${backup.name}/${BACKUP_FILE_NAMES.deleted}`, JSON.stringify(backup));
    for (const object of [BACKUP_FILE_NAMES.copy, BACKUP_FILE_NAMES.manifest])
      await this.remove(`${backup.name}/${object}`);
  }

  /** Deletes the data of all backups that `retire` has marked for deletion, in this run or in an interrupted one. */
  async deleteRetired(): Promise<void> {
    const paths = await this.names('');
    const backups = await this.backups();
    const neededSnapshots = new Set(backups.flatMap(snapshotNamesOf));

    for (const recordPath of paths.filter(path => path.endsWith(`/${BACKUP_FILE_NAMES.deleted}`))) {
      const folder = recordPath.slice(0, -BACKUP_FILE_NAMES.deleted.length);
      const stillHasManifest = paths.includes(`${folder}${BACKUP_FILE_NAMES.manifest}`);
      if (stillHasManifest) continue;

      const retired = parseBackupManifest((await this.find(recordPath)) ?? '');
      const snapshots = retired === null ? [] : snapshotNamesOf(retired);
      for (const snapshot of snapshots)
        if (!neededSnapshots.has(snapshot)) await this.deleteSnapshot(snapshot);

      // The record goes last, so that the next run finishes an interrupted deletion.
      await this.remove(...paths.filter(path => path.startsWith(folder) && path !== recordPath));
      await this.remove(recordPath);
    }
  }

  /**
   * Deletes a snapshot's objects. Its `__info` files go first, so that StarRocks cannot restore a half-deleted
   * snapshot.
   */
  async deleteSnapshot(snapshot: string): Promise<void> {
    for (const prefix of ['__info', '']) {
      for await (const page of this.snapshotObjects(snapshot, prefix))
        await this.#client.delete(
          page.map(({ name }) => `${this.#snapshotPrefix}${snapshot}/${name}`),
        );
    }
  }
}

/** Returns the facts about a backup's definitions that its manifest holds, so that a decision needs no other file. */
export function summarizeDefinitions(
  backup: BackupManifest,
  saved: SavedDefinitions,
): Required<Pick<BackupManifest, 'gaps' | 'without_tables'>> {
  const databasesWithTables = [
    ...Object.keys(backup.databases),
    ...databasesWithoutSnapshot(backup, saved),
  ];
  return {
    gaps: saved.definitions.untold.map(({ what, why }) => ({ what, why })),
    without_tables: saved.definitions.databases.filter(name => !databasesWithTables.includes(name)),
  };
}

/** Whether a folder with these objects holds a backup, even one that has lost its manifest. */
function hasBackup(hasObject: (object: string) => boolean): boolean {
  if (hasObject(BACKUP_FILE_NAMES.manifest)) return true;
  if (hasObject(BACKUP_FILE_NAMES.deleted)) return false;
  return [BACKUP_FILE_NAMES.copy, BACKUP_FILE_NAMES.done, BACKUP_FILE_NAMES.proof].some(hasObject);
}

/** Parses the object that marks a backup as damaged. The backup counts as damaged even if the text is unreadable. */
function readDamage(text: string): BackupDamage {
  const { why, by } = (parseJson(text) ?? {}) as Partial<BackupDamage>;
  if (typeof why === 'string') return { why, by: by === 'check' ? by : 'restore' };
  return { why: `it has a ${BACKUP_FILE_NAMES.damaged}`, by: 'restore' };
}
