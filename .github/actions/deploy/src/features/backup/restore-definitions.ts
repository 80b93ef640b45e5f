import type { BackupOrRestoreRun } from './bucket-run.ts';
import { applyDefinitions } from './definitions/apply-definitions.ts';
import {
  type ClusterDefinitions,
  definitionsOfCluster,
  definitionsOfDatabase,
  definitionsOfTable,
  NO_DEFINITIONS,
} from './definitions/definitions.ts';
import { findLegacyBackupStatements, replayLegacyBackupSql } from './definitions/format-1.ts';
import type { TableSettings } from './definitions/table-settings.ts';
import { BACKUP_FILE_NAMES, type BackupManifest } from './starrocks/manifest.ts';
import { readExistingTables } from './starrocks/restore-database.ts';
import {
  type RestorePlan,
  type RestoreScope,
  restoreScopeName,
  restoresUnderDifferentName,
  scopeHasDatabase,
} from './starrocks/restore-plan.ts';

/** The users, grants, views and settings that a backup keeps beside its data snapshots. */
export interface SavedDefinitions {
  /** The definitions as data; empty for an old backup (manifest format 1), which has `text` instead. */
  readonly definitions: ClusterDefinitions;
  /** The definitions as an SQL script, as an old backup (manifest format 1) stores them; null for newer backups. */
  readonly text: string | null;
}

/**
 * Reads a backup's users, grants, views and settings. Does not fail if the bucket has lost them, because the data can
 * still be restored.
 */
export async function readSavedDefinitions(
  run: BackupOrRestoreRun,
  { name, format }: BackupManifest,
): Promise<SavedDefinitions> {
  const { bucket } = run.connected;
  const found = await bucket.find(
    `${name}/${format === 1 ? BACKUP_FILE_NAMES.definitions : BACKUP_FILE_NAMES.catalog}`,
  );
  if (format === 1 && found !== null) return { definitions: NO_DEFINITIONS, text: found };
  try {
    return { definitions: JSON.parse(found ?? ''), text: null };
  } catch {
    const lost = {
      what: 'users, grants, views or settings',
      why: 'the bucket does not have them as they were written',
    };
    return { definitions: { ...NO_DEFINITIONS, untold: [lost] }, text: null };
  }
}

/** Returns the databases that had tables when the backup was made, but whose data is not in the backup. */
export const databasesWithoutSnapshot = ({ databases }: BackupManifest, { definitions }: SavedDefinitions): string[] =>
  [...new Set(definitions.tables.map(({ database }) => database))].filter(name => !Object.hasOwn(databases, name));

/** Returns the saved settings of the tables that a plan restores, with the names that the restored tables get. */
export const restoredTableSettings = (
  { definitions }: SavedDefinitions,
  { from, to, tables }: RestorePlan,
): TableSettings[] => {
  const names = new Map(tables.map(table => [table.from, table.to]));
  return definitions.tables.flatMap(one => {
    const table = one.database === from ? names.get(one.table) : undefined;
    return table === undefined ? [] : { ...one, database: to, table };
  });
};

/** The data that a run has restored. */
interface RestoredData {
  readonly part: RestoreScope;
  readonly plans: readonly RestorePlan[];
  /**
   * The databases whose data was not restored. No views are created in them, because the next restore would then see
   * the database as already in use.
   */
  readonly failed: readonly string[];
  /** True if this run continues a restore that an earlier run began. */
  readonly isResumed: boolean;
}

/**
 * Restores the users, grants, views and settings that belong to the restored data.
 * @returns a sentence about each one that differs from the backup
 */
export async function restoreDefinitions(
  run: BackupOrRestoreRun,
  kept: SavedDefinitions,
  back: RestoredData,
): Promise<string[]> {
  const { sql } = run.connected;
  const { part, plans, isResumed } = back;
  if (kept.text === null) {
    const into = { sql, backends: Math.max(1, run.storingBackendCount), isResumed };
    return applyDefinitions(await definitionsToRestore(run, kept, back), into, what => run.doing(what));
  }
  run.notes.push(NOT_IN_FORMAT_1);
  if (plans.some(restoresUnderDifferentName)) return [];
  run.doing('restoring users, grants and views');
  if (part.kind === 'all') return replayLegacyBackupSql(sql, kept.text);
  return findLegacyBackupStatements(kept.text, part.database, part.kind === 'table' ? part.table : null).map(
    line =>
      `This backup has it only in ${BACKUP_FILE_NAMES.definitions}, so it did not come back with ${restoreScopeName(part)}: ${line}`,
  );
}

const NOT_IN_FORMAT_1 =
  'Release 0.3.0 has made this backup. It knows no colocation, no numbers of replicas, no global variables and no properties of users.';

async function definitionsToRestore(
  run: BackupOrRestoreRun,
  kept: SavedDefinitions,
  { part, plans, failed }: RestoredData,
): Promise<ClusterDefinitions> {
  const { definitions } = kept;
  if (part.kind === 'all')
    return definitionsOfCluster(definitions, name => scopeHasDatabase(part, name) && !failed.includes(name));
  // Data that is restored as a copy under another name gets only its table settings, and no grants or views.
  if (plans.some(restoresUnderDifferentName))
    return { ...NO_DEFINITIONS, tables: plans.flatMap(plan => restoredTableSettings(kept, plan)) };
  if (part.kind === 'database') return definitionsOfDatabase(definitions, part.database);
  return definitionsOfTable(definitions, part, (await readExistingTables(run.connected.sql)).get(part.database) ?? []);
}
