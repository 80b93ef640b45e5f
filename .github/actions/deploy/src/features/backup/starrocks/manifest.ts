import { abbreviateList } from '#compiler/diagnostics/wording.ts';
import type { EncryptedArchive } from './encrypted-archive.ts';

/** An image of the metadata of the FEs. */
export interface SavedMetadata extends EncryptedArchive {
  /** The machine whose FE had it. */
  readonly host: string;
  /** The last entry of the journal that it holds. */
  readonly image: number;
}

/** An object as the bucket lists it. */
export interface StoredObject {
  readonly name: string;
  readonly size: number;
  /** The digest that the bucket keeps, without quotes. */
  readonly etag: string;
}

/** The list of a snapshot's objects. There may be millions, so it is stored in parts next to the manifest. */
export interface FileList {
  readonly objects: number;
  readonly bytes: number;
  /** Sorted by object name. `last` is the name of a part's last object. */
  readonly parts: readonly { readonly last: string; readonly sha256: string }[];
  /** By table, the prefix of its objects' names. */
  readonly folders: Readonly<Record<string, string>>;
  /** Files that were missing already when the run listed the snapshot. */
  readonly gaps: readonly FileLoss[];
}

/** Objects that are missing from the bucket or have changed. */
export interface FileLoss {
  /** The table that needs these objects; null if every table does. */
  readonly table: string | null;
  readonly count: number;
  /** A clause that describes the first of them. */
  readonly first: string;
}

/** The data of one database in a backup. */
export interface CopiedDatabase {
  /** The snapshot in StarRocks' repository. RESTORE needs both its name and `timestamp`. */
  readonly snapshot: string;
  readonly timestamp: string;
  /** The moment of the data, ISO 8601. */
  readonly as_of: string;
  readonly tables: readonly string[];
  /** Absent in format 1. */
  readonly files?: FileList;
}

/** The format that this release writes. */
export const MANIFEST_FORMAT = 2;

/** Describes a backup. It is written last: without it there is no backup, whatever else the bucket holds. */
export interface BackupManifest {
  /** Format 1 has no file lists and no cluster id. */
  readonly format: 1 | typeof MANIFEST_FORMAT;
  /** The folder of the backup: when it was begun, as `20261224T010000Z`. */
  readonly name: string;
  readonly cluster: string;
  /** ClusterId of SHOW FRONTENDS. A re-created cluster has the same name but another id. */
  readonly cluster_id?: string;
  /** The StarRocks release that wrote it. */
  readonly release: string;
  readonly repository: string;
  readonly databases: Readonly<Record<string, CopiedDatabase>>;
  /** The databases that were asked for; absent for all. */
  readonly chosen?: readonly string[];
  /** The other objects in its folder. Absent in format 1. */
  readonly objects?: readonly StoredObject[];
  /** Databases and tables whose data is not in it, each with the reason. */
  readonly missing: readonly MissingData[];
  /** Absent if it could not be copied. */
  readonly metadata?: SavedMetadata;
  /** Where StarRocks' snapshot of the whole cluster is; only if the data is on object storage. */
  readonly cluster_snapshot?: string;
}

export interface MissingData {
  /** `sales` or `sales.orders` */
  readonly what: string;
  readonly why: string;
}

/** The reason why a backup cannot be trusted. */
export interface BackupDamage {
  /** The reason, as a clause for messages. */
  readonly why: string;
  /**
   * How the damage was found. `check`: by a file check; it clears when the objects are back. `restore`: by a restore;
   * it is permanent. `manifest`: while reading the manifest; no run has recorded it yet.
   */
  readonly by: 'check' | 'restore' | 'manifest';
}

/** A backup in the bucket. */
export interface Backup extends BackupManifest {
  /** A restore from this backup has returned all expected rows. */
  readonly proven: boolean;
  readonly damaged?: BackupDamage;
  /** Another cluster of the same name made this backup. Only `markForeignBackups` sets this. */
  readonly foreign?: true;
}

/** Returns a clause that says what is wrong with a backup; null if no flaw is known. */
export function backupFlaw({ damaged, missing }: Backup): string | null {
  if (damaged !== undefined) return `is damaged: ${damaged.why}`;
  const lacking = missing.map(({ what }) => what);
  return lacking.length === 0 ? null : `lacks ${abbreviateList(lacking, 3)}`;
}

/** Returns the backups that count: those of this cluster that lack nothing and are not damaged. */
export const goodBackups = (all: readonly Backup[]): Backup[] =>
  all.filter(one => one.foreign !== true && backupFlaw(one) === null);

/** Names of the objects in the folder of a backup. */
export const BACKUP_OBJECTS = {
  manifest: 'manifest.json',
  definitions: 'definitions.sql',
  rows: 'rows.json',
  /** Users, grants, views and the like, as JSON. Format 1 has definitions.sql instead. */
  catalog: 'definitions.json',
  /** A second copy of the manifest, which reveals and replaces a lost or changed one. */
  copy: 'manifest.copy.json',
  /** Written after the manifest. It distinguishes a backup that lost both manifests from an interrupted run. */
  done: 'done',
  /** Exists while the backup is marked as damaged. */
  damaged: 'damaged.json',
  /** The name prefix of the parts of the metadata archive. */
  metadata: 'metadata.tar.gz.enc',
  /** Exists once a restore has returned all expected rows. */
  proof: 'proof.json',
  /** The manifest of a backup that is being deleted. */
  deleted: 'deleted.json',
} as const;

export const backupName = (now: Date): string => now.toISOString().replaceAll(/[-:]|\.\d+/g, '');

/** Returns when a backup was begun. */
export const backupStartTime = ({ name }: Pick<BackupManifest, 'name'>): Date =>
  new Date(name.replace(/^(....)(..)(..)T(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z'));

export const isBackupName = (name: string): boolean => /^\d{8}T\d{6}Z$/.test(name);

export const snapshotNamesOf = ({ databases }: BackupManifest): string[] =>
  Object.values(databases).map(({ snapshot }) => snapshot);

/** Returns the name of the cluster's backup repository in StarRocks, which allows no hyphens. */
export const repositoryName = (cluster: string): string => `backup_${cluster.replaceAll('-', '_')}`;

/** Replaces a manifest that is lost along with its copy. The contents of that backup are unknown. */
export const lostManifestPlaceholder = (name: string): BackupManifest => ({
  format: MANIFEST_FORMAT,
  name,
  cluster: '',
  release: '',
  repository: '',
  databases: {},
  objects: [],
  missing: [],
});

export const isManifestLost = ({ cluster }: BackupManifest): boolean => cluster === '';

/** Whether a later release has written this manifest. */
export const isManifestFromNewerRelease = (text: string): boolean =>
  Number(/^\s*\{\s*"format":\s*(\d+)/.exec(text)?.[1]) > MANIFEST_FORMAT;

/** @returns null if it is no manifest that this release can read */
export function parseBackupManifest(text: string): BackupManifest | null {
  try {
    const found = JSON.parse(text);
    const isKnown = found?.format === 1 || (found?.format === MANIFEST_FORMAT && Array.isArray(found.objects));
    const isOne = isKnown && found.databases instanceof Object && Array.isArray(found.missing);
    return isOne ? found : null;
  } catch {
    return null;
  }
}

/** The databases that the user chose to back up; undefined for all. */
export type DatabaseChoice = readonly string[] | undefined;

/** Whether a backup of the databases `has` includes all the databases `wanted`. */
export const coversDatabases = (has: DatabaseChoice, wanted: DatabaseChoice): boolean =>
  has === undefined || wanted?.every(name => has.includes(name)) === true;
