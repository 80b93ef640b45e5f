import { abbreviateList } from '#compiler/base/message-text.ts';
import { backupPeriodSeconds, type ClusterJson } from '#compiler/contract/cluster-json.ts';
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
export const isTooOldToResume = (backup: Pick<UnfinishedBackup, 'name'>, now: Date): boolean =>
  now.getTime() - backupStartTime(backup).getTime() > 1000 * (BACKUP_JOB_TIMEOUT_SECONDS + 86_400);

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
  readonly unfinishedBackups: readonly {
    readonly record: UnfinishedBackup;
    readonly hasSnapshot: boolean;
  }[];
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
  const isChosen = (name: string): boolean => chosen?.includes(name) ?? true;
  const databasesWithData = world.databases.filter(({ tables }) => tables.length > 0);
  const namesWithData = databasesWithData.map(({ name }) => name);

  const absentNames = (chosen ?? []).filter(
    name => !world.databases.some(database => database.name === name),
  );
  if (named !== undefined && absentNames.length > 0) {
    throw new DeployError({
      code: 'E_BACKUP',
      message: `The cluster has no database ${abbreviateList(absentNames, 3)}.`,
      hint:
        namesWithData.length === 0
          ? 'It has none with a table.'
          : `These have tables: ${abbreviateList(namesWithData, 8)}. Without a choice, a backup takes those of \`backup.databases\`, or all.`,
    });
  }

  const { backupToResume, backupsToAbandon } = sortUnfinishedBackups(chosen, world);
  const resumedSnapshots = Object.entries(backupToResume?.snapshots ?? {});
  const resumedDatabases = resumedSnapshots.map(([name, { id, tables }]) => ({ name, id, tables }));
  // A resumed backup also copies the databases that were dropped since: its snapshots may have their last rows.
  const databases = [
    ...databasesWithData.filter(({ name }) => isChosen(name)),
    ...resumedDatabases.filter(({ name }) => !namesWithData.includes(name)),
  ];

  const hasData = databases.length > 0;
  const needsTestRestore = hasData && isProofDue(declared, chosen, world);
  const comingBackup = {
    selectedDatabases: chosen,
    databaseNames: databases.map(({ name }) => name),
    gapNames: [],
    startedAt: world.now,
    passedTestRestore: needsTestRestore,
  };

  return {
    selectedDatabases: chosen,
    databases,
    backupToResume,
    backupsToAbandon,
    needsTestRestore,
    unchosenDatabases: namesWithData.filter(name => !isChosen(name)),
    absentDatabases: absentNames.filter(
      name => !resumedDatabases.some(database => database.name === name),
    ),
    backupsToDelete: backupsBeyondRetention(
      world.backups,
      declared,
      hasData ? comingBackup : undefined,
    ),
  };
}

function sortUnfinishedBackups(
  chosen: SelectedDatabases,
  { unfinishedBackups, backups, clusterId, now }: BackupWorld,
): Pick<BackupDecision, 'backupToResume' | 'backupsToAbandon'> {
  const isOver = (record: UnfinishedBackup): boolean =>
    isTooOldToResume(record, now) || backups.some(({ name }) => name === record.name);
  // A backup that has no snapshot yet is left alone: another run may be just starting it.
  const isOwn = (record: UnfinishedBackup): boolean =>
    record.cluster_id === clusterId &&
    selectionIncludesDatabases(record.chosen, chosen) &&
    selectionIncludesDatabases(chosen, record.chosen) &&
    Object.keys(record.snapshots).length > 0;

  const resumable = unfinishedBackups.find(
    ({ record, hasSnapshot }) => isOwn(record) && !isOver(record) && hasSnapshot,
  );
  const abandoned = unfinishedBackups.filter(
    ({ record, hasSnapshot }) => isOver(record) || (isOwn(record) && !hasSnapshot),
  );
  return {
    backupToResume: resumable?.record ?? null,
    backupsToAbandon: abandoned.map(({ record }) => record),
  };
}

function isProofDue(
  declared: ClusterJson['backup'],
  chosen: SelectedDatabases,
  world: BackupWorld,
): boolean {
  const lastProven = goodBackups(world.backups).find(
    backup => backup.proven && selectionIncludesDatabases(backup.chosen, chosen),
  );
  if (declared === undefined || lastProven === undefined) return true;

  // The last test restore must still be young enough at the next backup.
  const maxAgeSeconds = backupPeriodSeconds(declared.prove) - backupPeriodSeconds(declared.every);
  const ageMs = world.now.getTime() - backupStartTime(lastProven).getTime();
  return ageMs > 1000 * maxAgeSeconds;
}

/** The traits by which a whole backup with data can take the place of an older one. */
interface ReplacingBackup {
  readonly selectedDatabases: SelectedDatabases;
  readonly databaseNames: readonly string[];
  readonly gapNames: readonly string[];
  readonly startedAt: Date;
  readonly passedTestRestore: boolean;
}

/**
 * Returns this cluster's backups that can be deleted, because newer ones from at least `keep` periods of `every` replace
 * them. So many backups in one day push out no earlier day. One of the newer ones must have all their databases, so the
 * last backup of a dropped database stays. Incomplete, damaged and empty backups replace none, and one with a gap
 * replaces none without that gap. The newest backup that passed a test restore is never returned.
 * @param backups all backups, the newest first
 * @param coming a backup that is not made yet
 */
export function backupsBeyondRetention(
  backups: readonly Backup[],
  declared: Pick<NonNullable<ClusterJson['backup']>, 'keep' | 'every'> | undefined,
  coming?: ReplacingBackup,
): Backup[] {
  if (declared === undefined) return [];
  const periodOf = (time: Date): number =>
    Math.floor(time.getTime() / 1000 / backupPeriodSeconds(declared.every));

  const ownBackups = backups.filter(backup => backup.foreign !== true);
  const lastProven =
    coming?.passedTestRestore === true
      ? undefined
      : ownBackups.find(backup => backup.proven && backup.damaged === undefined);
  const gapsOf = (backup: Backup): string[] => backupGaps(backup).map(({ what }) => what);
  const databasesOf = (backup: Backup): string[] =>
    copiedUserDatabases(backup).map(([name]) => name);

  return ownBackups.filter((old, index) => {
    const newerBackups = goodBackups(ownBackups.slice(0, index))
      .filter(backup => copiedUserDatabases(backup).length > 0)
      .map(backup => ({
        selectedDatabases: backup.chosen,
        databaseNames: databasesOf(backup),
        gapNames: gapsOf(backup),
        startedAt: backupStartTime(backup),
      }));
    const candidates = coming === undefined ? newerBackups : [...newerBackups, coming];

    const replacements = candidates.filter(
      ({ selectedDatabases, gapNames }) =>
        selectionIncludesDatabases(selectedDatabases, old.chosen) &&
        gapNames.every(gap => gapsOf(old).includes(gap)),
    );
    const periodCount = new Set(replacements.map(({ startedAt }) => periodOf(startedAt))).size;
    const isContained = replacements.some(({ databaseNames }) =>
      databasesOf(old).every(name => databaseNames.includes(name)),
    );
    return old !== lastProven && isContained && periodCount >= declared.keep;
  });
}
