import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { FrontendRow } from '../../../planner/world/nodes/status-rows.ts';
import type { World } from '../../../planner/world/world.ts';
import { isUserDatabase } from '../../../remote/starrocks/databases.ts';

/**
 * An archive in the bucket: compressed, encrypted, and cut into objects. The format is that of
 * `openssl enc -aes-256-cbc -pbkdf2 -iter 100000`, so that people can open it without this program.
 */
export interface EncryptedArchive {
  readonly parts: number;
  /** The SHA-256 of the unencrypted archive. Without the encryption key, nobody can forge objects that match it. */
  readonly sha256: string;
}

/** An image (checkpoint) of the FE metadata that a backup holds as an encrypted archive. */
export interface SavedFeMetadata extends EncryptedArchive {
  /** The address of the FE's machine from which the image was copied. */
  readonly host: string;
  /** The number of the image, which is the id of the last edit log entry that it includes. */
  readonly image: number;
}

/** An object as the bucket lists it. */
export interface StoredObject {
  readonly name: string;
  readonly size: number;
  /** The object's ETag, without quotes. */
  readonly etag: string;
}

/** The list of a snapshot's objects. There may be millions, so it is stored in parts next to the manifest. */
export interface SnapshotFileList {
  readonly objects: number;
  readonly bytes: number;
  /** The parts of the list, sorted by object name. `last` is the name of the last object in a part. */
  readonly parts: readonly { readonly last: string; readonly sha256: string }[];
  /** By table, the prefix of its objects' names. */
  readonly folders: Readonly<Record<string, string>>;
  /** The files that were already missing from the bucket when this list was made. */
  readonly gaps: readonly MissingOrChangedFiles[];
}

/** Objects that are missing from the bucket or have changed. */
export interface MissingOrChangedFiles {
  /** The table that needs these objects; null if every table does. */
  readonly table: string | null;
  readonly count: number;
  /** Describes the first affected object for a message, such as `the tablet 10023 is missing`. */
  readonly first: string;
}

/**
 * A digest of the names and types of a table's columns, and StarRocks' version of its schema. Only the version shows
 * that a column was dropped and added again.
 */
export type TableSchema = readonly [columns: string, version: number];

/** By partition of a topic: the last offset that was loaded, or a word such as `OFFSET_BEGINNING`. */
export type LoadOffsets = Readonly<Record<string, string>>;

/** A snapshot has all messages of a routine load up to `before`, and none beyond `after`. */
export interface OffsetBounds {
  readonly before: LoadOffsets;
  readonly after: LoadOffsets;
}

/** The data of one database in a backup. */
export interface CopiedDatabase {
  /** The snapshot in StarRocks' repository. RESTORE needs both its name and `timestamp`. */
  readonly snapshot: string;
  readonly timestamp: string;
  /** The time at which the snapshot was started, in ISO 8601. */
  readonly as_of: string;
  readonly tables: readonly string[];
  /** The list of the snapshot's files; absent in old backups (manifest format 1). */
  readonly files?: SnapshotFileList;
  /** By table; absent in backups of 0.4.0 and earlier. */
  readonly schemas?: Readonly<Record<string, TableSchema>>;
  /** By routine load; absent in backups of 0.7.0 and earlier. */
  readonly offsets?: Readonly<Record<string, OffsetBounds>>;
  /** By table, why the backup could not count its rows. */
  readonly uncounted?: Readonly<Record<string, string>>;
}

/** The version of the manifest format that this release of the program writes. */
export const MANIFEST_FORMAT_VERSION = 2;

/** Describes a backup. It is written last: without it there is no backup, whatever else the bucket holds. */
export interface BackupManifest {
  /** The version of the manifest format. Version 1 has no file lists and no cluster id. */
  readonly format: 1 | typeof MANIFEST_FORMAT_VERSION;
  /** The name of the backup and of its folder: its start time, such as `20261224T010000Z`. */
  readonly name: string;
  readonly cluster: string;
  /** ClusterId of SHOW FRONTENDS. A re-created cluster has the same name but another id. */
  readonly cluster_id?: string;
  /** The StarRocks release that the cluster ran when the backup was made. */
  readonly release: string;
  readonly repository: string;
  readonly databases: Readonly<Record<string, CopiedDatabase>>;
  /** The databases that the user selected for this backup; absent if it covers all databases. */
  readonly chosen?: readonly string[];
  /** The objects in the backup's folder besides the manifest; absent in old backups (manifest format 1). */
  readonly objects?: readonly StoredObject[];
  /** The databases and tables whose data could not be backed up, each with the reason. */
  readonly missing: readonly OmittedTableOrDatabase[];
  /** The definitions that StarRocks did not show. For a backup of 0.4.0, its definitions.json tells them. */
  readonly gaps?: readonly BackupGap[];
  /** The databases that had no table, and so have no snapshot. For a backup of 0.4.0, as `gaps`. */
  readonly without_tables?: readonly string[];
  /** The saved FE metadata; absent if it could not be copied. */
  readonly metadata?: SavedFeMetadata;
  /** Where StarRocks' snapshot of the whole cluster is; only if the data is on object storage. */
  readonly cluster_snapshot?: string;
}

export interface OmittedTableOrDatabase {
  /** The name of the database or table, such as `sales` or `sales.orders`. */
  readonly what: string;
  readonly why: string;
}

/** Something other than table data that a backup lacks. */
export interface BackupGap {
  /** Such as `global variables`. It stays the same from night to night, so that backups can be compared by it. */
  readonly what: string;
  readonly why: string;
}

/** Returns all gaps of a backup: in its definitions, in its counts of rows, and a missing image of the metadata. */
export function backupGaps({
  gaps = [],
  databases,
  metadata,
  cluster_snapshot,
}: BackupManifest): BackupGap[] {
  const [whyUncounted] = Object.values(databases).flatMap(({ uncounted = {} }) =>
    Object.values(uncounted),
  );
  const hasImage = metadata !== undefined || cluster_snapshot !== undefined;

  const allGaps = [...gaps];
  if (whyUncounted !== undefined) allGaps.push({ what: 'numbers of rows', why: whyUncounted });
  if (!hasImage) allGaps.push({ what: 'metadata of the FEs', why: 'no image was copied' });
  return allGaps;
}

/** Returns the databases with data. Backups of 0.4.0 may also have one of this program's own, which is left out. */
export const copiedUserDatabases = ({ databases }: BackupManifest): [string, CopiedDatabase][] =>
  Object.entries(databases).filter(([name]) => isUserDatabase(name));

/** Returns the tables of a backup, as `sales.orders`. */
export const tableNamesOf = (backup: BackupManifest): string[] =>
  copiedUserDatabases(backup).flatMap(([database, { tables }]) =>
    tables.map(table => `${database}.${table}`),
  );

export const backupContentsSummary = (backup: BackupManifest): string =>
  `${plural(copiedUserDatabases(backup).length, 'database')}, ${plural(tableNamesOf(backup).length, 'table')}`;

/** The reason why a backup cannot be trusted. */
export interface BackupDamage {
  /** The reason, as a clause for messages. */
  readonly why: string;
  /**
   * How the damage was found. `check`: a file check found it, and the backup counts as intact again once the files are
   * back. `restore`: a restore found it, and the backup stays damaged for good. `manifest`: it was noticed while
   * reading the manifest, and no run has recorded it in the bucket yet.
   */
  readonly by: 'check' | 'restore' | 'manifest';
}

export const damagedBackupText = (name: string, why: string): string =>
  `The backup ${name} is damaged: ${why}.`;

/** A backup in the bucket. */
export interface Backup extends BackupManifest {
  /** A restore from this backup has returned all expected rows. */
  readonly proven: boolean;
  readonly damaged?: BackupDamage;
  /** Another cluster of the same name made this backup. Only `markBackupsOfOtherClusters` sets this. */
  readonly foreign?: true;
}

/** Returns a clause that says what is wrong with the data of a backup; null if nothing is known. */
export function describeBackupDefect({ damaged, missing }: Backup): string | null {
  if (damaged !== undefined) return `is damaged: ${damaged.why}`;

  const missingNames = missing.map(({ what }) => what);
  return missingNames.length === 0 ? null : `lacks ${abbreviateList(missingNames, 3)}`;
}

/** Returns the backups that this cluster made and that are complete and undamaged. */
export const goodBackups = (backups: readonly Backup[]): Backup[] =>
  backups.filter(backup => backup.foreign !== true && describeBackupDefect(backup) === null);

/** Names of the objects in the folder of a backup. */
export const BACKUP_FILE_NAMES = {
  manifest: 'manifest.json',
  definitions: 'definitions.sql',
  rows: 'rows.json',
  /** The users, grants, views and settings, as JSON. Old backups (manifest format 1) have definitions.sql instead. */
  catalog: 'definitions.json',
  /** A second copy of the manifest. It is used to detect a lost or changed manifest, and is then read in its place. */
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

/** Formats a time as `2026-12-24 01:00 UTC`. */
export const utcMinuteText = (time: Date | string): string =>
  `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

export const isBackupName = (name: string): boolean => /^\d{8}T\d{6}Z$/.test(name);

export const snapshotNamesOf = ({ databases }: BackupManifest): string[] =>
  Object.values(databases).map(({ snapshot }) => snapshot);

/** Returns the name of the cluster's backup repository in StarRocks, which allows no hyphens. */
export const repositoryName = (cluster: string): string => `backup_${cluster.replaceAll('-', '_')}`;

/** Returns an empty manifest that stands in for a backup that has lost both copies of its manifest. */
export const lostManifestPlaceholder = (name: string): BackupManifest => ({
  format: MANIFEST_FORMAT_VERSION,
  name,
  cluster: '',
  release: '',
  repository: '',
  databases: {},
  objects: [],
  missing: [],
});

export const isManifestLost = ({ cluster }: BackupManifest): boolean => cluster === '';

/** Whether a manifest has a newer format than this release of the program can read. */
export const isManifestFromNewerRelease = (text: string): boolean =>
  Number(/^\s*\{\s*"format":\s*(\d+)/.exec(text)?.[1]) > MANIFEST_FORMAT_VERSION;

/** Parses a backup's manifest. @returns null if the text is invalid or has an unknown format */
export function parseBackupManifest(text: string): BackupManifest | null {
  const manifest = parseJson(text) as BackupManifest | null | undefined;
  const hasKnownFormat =
    manifest?.format === 1 ||
    (manifest?.format === MANIFEST_FORMAT_VERSION && Array.isArray(manifest.objects));
  if (!hasKnownFormat) return null;

  return manifest.databases instanceof Object && Array.isArray(manifest.missing) ? manifest : null;
}

/** The databases that the user chose to back up; undefined for all. */
export type SelectedDatabases = readonly string[] | undefined;

/** Whether a backup of the `selected` databases includes all the `wanted` databases. */
export const selectionIncludesDatabases = (
  selected: SelectedDatabases,
  wanted: SelectedDatabases,
): boolean => selected === undefined || wanted?.every(name => selected.includes(name)) === true;

/** The facts that distinguish a cluster from another cluster of the same name. */
export interface ClusterIdentity {
  /** StarRocks' cluster id; null if the machines hold no cluster. */
  readonly id: string | null;
  /** The FEs from SHOW FRONTENDS; null if no FE has answered. */
  readonly frontends: readonly Pick<FrontendRow, 'name' | 'host'>[] | null;
}

/** Returns a cluster's identity. The cluster id comes from SHOW FRONTENDS, or else from the machines' disks. */
export function clusterIdentity(
  frontends: readonly FrontendRow[] | null,
  hosts: World['hosts'],
): ClusterIdentity {
  const idsOnDisks = Object.values(hosts).flatMap(machine => {
    if (!machine.known) return [];

    const { fe, be } = machine.value;
    const backendIds = Object.values(be).map(data => data?.cluster_id ?? null);
    return [fe.cluster_id, fe.state.joined_cluster_id, ...backendIds];
  });
  return { id: frontends?.[0]?.cluster_id ?? idsOnDisks.find(id => id) ?? null, frontends };
}

/** Marks the backups that another cluster has made. */
export const markBackupsOfOtherClusters = (
  backups: readonly Backup[],
  cluster: ClusterIdentity,
): Backup[] =>
  backups.map(backup => (isOwn(backup, cluster) ? backup : { ...backup, foreign: true }));

/**
 * Whether this cluster made the backup. A backup of format 1 has no cluster id: it counts as this cluster's if the FE
 * that supplied its metadata is a member now, and had joined before the backup began.
 */
function isOwn(backup: Backup, { id, frontends }: ClusterIdentity): boolean {
  if (backup.cluster_id !== undefined) return backup.cluster_id === id;
  if (frontends === null) return true;

  const { host: metadataHost } = backup.metadata ?? {};
  // Add a second, because the start time in a backup's name is rounded down to seconds.
  const startedAtMs = backupStartTime(backup).getTime() + 1000;
  return frontends.some(
    ({ name, host }) =>
      (metadataHost === undefined || host === metadataHost) && joinedAt(name) < startedAtMs,
  );
}

/** Returns when an FE was added to the cluster, in ms. That time ends its name, as in `10.0.0.1_9010_1797537215440`. */
const joinedAt = (name: string): number => Number(/_(\d{13})$/.exec(name)?.[1] ?? 0);

/** The state of a cluster's backups, which `status` and the alerts report. */
export interface BackupHealth {
  /** The complete and undamaged backups, the newest first. */
  readonly goodBackups: readonly Backup[];
  /** The newest backup, if it is damaged, incomplete, or has a gap. */
  readonly flawedNewest: { readonly backup: Backup; readonly flaw: string } | null;
}

/**
 * Returns this cluster's good backups, and its newest backup if that one has a flaw.
 * @param backups all backups, the newest first
 * @param wanted the databases that cluster.yaml wants backed up; a backup that does not cover them all is ignored
 */
export function backupHealth(backups: readonly Backup[], wanted: SelectedDatabases): BackupHealth {
  const ownBackups = backups.filter(
    backup => backup.foreign !== true && selectionIncludesDatabases(backup.chosen, wanted),
  );
  const [newest] = ownBackups;
  if (newest === undefined) return { goodBackups: [], flawedNewest: null };

  const gapNames = backupGaps(newest).map(({ what }) => what);
  const gapText = gapNames.length > 0 ? `has no ${abbreviateList(gapNames, 3)}` : null;
  const flaw = describeBackupDefect(newest) ?? gapText;
  return {
    goodBackups: goodBackups(ownBackups),
    flawedNewest: flaw === null ? null : { backup: newest, flaw },
  };
}
