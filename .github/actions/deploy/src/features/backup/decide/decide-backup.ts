import { backupPeriodSeconds, type ClusterJson } from '#compiler/contract/cluster-json.ts';
import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { DeployError } from '../../../base/error.ts';
import type { Database } from '../../../remote/starrocks/databases.ts';
import type { RowCounts } from './compare-table.ts';
import {
  type Backup,
  backupGaps,
  backupStartTime,
  copiedUserDatabases,
  goodBackups,
  type LoadOffsets,
  type OmittedTableOrDatabase,
  type SelectedDatabases,
  selectionIncludesDatabases,
  type TableSchema,
} from './manifest.ts';
import { namesAllDatabases } from './restore-plan.ts';

/** The timeout of backup and restore jobs. StarRocks' default of one day is too short for a large database. */
export const BACKUP_JOB_TIMEOUT_SECONDS = 3 * 86_400;

/** The offsets of a database's routine loads around its snapshot, by job. */
export interface SnapshotOffsets {
  readonly before?: Readonly<Record<string, LoadOffsets>>;
  readonly after?: Readonly<Record<string, LoadOffsets>>;
  /** The JobId that the backup job had at `after`. A new leader may take the snapshot again, under another id. */
  readonly job?: string;
}

/** A snapshot that StarRocks works on, or has finished. */
export interface StartedSnapshot {
  readonly snapshot: string;
  /** The id of the database. */
  readonly id: string;
  /** The tables that the snapshot should hold, except those in `missing`. */
  readonly tables: readonly string[];
  readonly missing: readonly OmittedTableOrDatabase[];
  /** By table. A table is left out if it was altered around the moment of the snapshot. */
  readonly schemas?: Readonly<Record<string, TableSchema>>;
  /** Absent if the database has no routine load. */
  readonly offsets?: SnapshotOffsets;
  /** The row counts right after the snapshot was taken; absent until then. */
  readonly rows?: RowCounts;
  /** By table, why some of its partitions could not be counted. */
  readonly uncounted?: Readonly<Record<string, string>>;
}

/** A record in the bucket about a backup that is not complete yet. The next run uses it to resume that backup. */
export interface UnfinishedBackup {
  readonly name: string;
  readonly cluster_id: string;
  readonly chosen?: SelectedDatabases;
  /** The snapshots that were started so far, by database name. */
  readonly snapshots: Readonly<Record<string, StartedSnapshot>>;
}

/** Whether the backup is too old to resume: StarRocks' job has timed out, and one more day has passed. */
export const isTooOldToResume = (one: Pick<UnfinishedBackup, 'name'>, now: Date): boolean =>
  now.getTime() - backupStartTime(one).getTime() > 1000 * (BACKUP_JOB_TIMEOUT_SECONDS + 86_400);

export interface DatabaseWithTables extends Database {
  readonly tables: readonly string[];
}

/** Everything that a backup observes before it decides. */
export interface BackupWorld {
  readonly now: Date;
  readonly clusterId: string;
  /** The databases of users. */
  readonly databases: readonly DatabaseWithTables[];
  /** The newest first. */
  readonly backups: readonly Backup[];
  /** The newest first. `hasSnapshot`: StarRocks is working on one of its snapshots, or has finished one. */
  readonly unfinishedBackups: readonly { readonly record: UnfinishedBackup; readonly hasSnapshot: boolean }[];
}

export interface BackupDecision {
  readonly selectedDatabases: SelectedDatabases;
  /** The databases to copy. */
  readonly databases: readonly DatabaseWithTables[];
  /** Databases that have data but were not chosen. */
  readonly unchosenDatabases: readonly string[];
  /** Databases that cluster.yaml names but the cluster does not have. */
  readonly absentDatabases: readonly string[];
  /** The interrupted backup that this run completes; null for a new one. */
  readonly backupToResume: UnfinishedBackup | null;
  /** The records of backups that no run can complete. */
  readonly backupsToAbandon: readonly UnfinishedBackup[];
  /** The last test restore will be too old by the next backup. */
  readonly needsTestRestore: boolean;
  /** The backups that are deleted if this one has no flaw. */
  readonly backupsToDelete: readonly Backup[];
}

/**
 * Decides which databases a backup copies, which interrupted backup it completes, and whether it proves itself.
 * @param named the databases that a person has named for this run
 * @throws DeployError E_BACKUP if the cluster lacks one of these
 */
export function decideBackup(
  declared: ClusterJson['backup'],
  named: SelectedDatabases,
  world: BackupWorld,
): BackupDecision {
  const chosen = namesAllDatabases(named) ? undefined : (named ?? declared?.databases);
  const withData = world.databases.filter(({ tables }) => tables.length > 0);
  const names = withData.map(({ name }) => name);
  const absent = (chosen ?? []).filter(name => !world.databases.some(one => one.name === name));
  if (named !== undefined && absent.length > 0) {
    throw new DeployError({
      code: 'E_BACKUP',
      message: `The cluster has no database ${abbreviateList(absent, 3)}.`,
      hint:
        names.length === 0
          ? 'It has none with a table.'
          : `These have tables: ${abbreviateList(names, 8)}. Without a choice, a backup takes those of \`backup.databases\`, or all.`,
    });
  }
  const isChosen = (name: string): boolean => chosen?.includes(name) ?? true;
  const { backupToResume, backupsToAbandon } = sortUnfinishedBackups(chosen, world);
  // A resumed backup also copies the databases that were dropped since: its snapshots may have their last rows.
  const begun = Object.entries(backupToResume?.snapshots ?? {}).map(([name, { id, tables }]) => ({ name, id, tables }));
  const databases = [
    ...withData.filter(({ name }) => isChosen(name)),
    ...begun.filter(one => !names.includes(one.name)),
  ];
  const needsTestRestore = databases.length > 0 && isProofDue(declared, chosen, world);
  const coming = { selectedDatabases: chosen, gapNames: [], passedTestRestore: needsTestRestore };
  return {
    selectedDatabases: chosen,
    databases,
    backupToResume,
    backupsToAbandon,
    needsTestRestore,
    unchosenDatabases: names.filter(name => !isChosen(name)),
    absentDatabases: absent.filter(name => !begun.some(one => one.name === name)),
    backupsToDelete: backupsBeyondRetention(world.backups, declared?.keep, databases.length > 0 ? coming : undefined),
  };
}

function sortUnfinishedBackups(
  chosen: SelectedDatabases,
  { unfinishedBackups, backups, clusterId, now }: BackupWorld,
): Pick<BackupDecision, 'backupToResume' | 'backupsToAbandon'> {
  const isOver = (one: UnfinishedBackup): boolean =>
    isTooOldToResume(one, now) || backups.some(({ name }) => name === one.name);
  // A backup that has no snapshot yet is left alone: another run may be just starting it.
  const isOwn = (one: UnfinishedBackup): boolean =>
    one.cluster_id === clusterId &&
    selectionIncludesDatabases(one.chosen, chosen) &&
    selectionIncludesDatabases(chosen, one.chosen) &&
    Object.keys(one.snapshots).length > 0;
  const resumes = unfinishedBackups.find(({ record, hasSnapshot }) => isOwn(record) && !isOver(record) && hasSnapshot);
  const abandons = unfinishedBackups.filter(
    ({ record, hasSnapshot }) => isOver(record) || (isOwn(record) && !hasSnapshot),
  );
  return { backupToResume: resumes?.record ?? null, backupsToAbandon: abandons.map(({ record }) => record) };
}

function isProofDue(declared: ClusterJson['backup'], chosen: SelectedDatabases, world: BackupWorld): boolean {
  const last = goodBackups(world.backups).find(one => one.proven && selectionIncludesDatabases(one.chosen, chosen));
  if (declared === undefined || last === undefined) return true;
  const seconds = backupPeriodSeconds(declared.prove) - backupPeriodSeconds(declared.every);
  return world.now.getTime() - backupStartTime(last).getTime() > 1000 * seconds;
}

/** The traits by which a whole backup with data can take the place of an older one. */
interface ReplacingBackup {
  readonly selectedDatabases: SelectedDatabases;
  readonly gapNames: readonly string[];
  readonly passedTestRestore: boolean;
}

/**
 * Returns this cluster's backups that can be deleted, because at least `keep` newer ones have all that they have.
 * Incomplete, damaged and empty backups replace none, and one with a gap replaces none without that gap. The newest
 * backup that passed a test restore is never returned.
 * @param all all backups, the newest first
 * @param coming a backup that is not made yet
 */
export function backupsBeyondRetention(all: readonly Backup[], keep = Infinity, coming?: ReplacingBackup): Backup[] {
  const own = all.filter(one => one.foreign !== true);
  const proven =
    coming?.passedTestRestore === true ? undefined : own.find(one => one.proven && one.damaged === undefined);
  const gapsOf = (one: Backup): string[] => backupGaps(one).map(({ what }) => what);
  return own.filter((old, at) => {
    const newer = goodBackups(own.slice(0, at))
      .filter(one => copiedUserDatabases(one).length > 0)
      .map(one => ({ selectedDatabases: one.chosen, gapNames: gapsOf(one) }));
    const replacing = [...newer, ...(coming === undefined ? [] : [coming])].filter(
      ({ selectedDatabases, gapNames }) =>
        selectionIncludesDatabases(selectedDatabases, old.chosen) && gapNames.every(gap => gapsOf(old).includes(gap)),
    );
    return old !== proven && replacing.length >= keep;
  });
}
