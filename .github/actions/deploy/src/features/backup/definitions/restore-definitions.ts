import { readExistingTables } from '../../../remote/starrocks/databases.ts';
import { splitStatements } from '../../../remote/starrocks/split-statements.ts';
import type { BackupOrRestoreRun } from '../backup-or-restore-run.ts';
import { BACKUP_FILE_NAMES, type BackupManifest } from '../decide/manifest.ts';
import {
  type RestorePlan,
  type RestoreScope,
  restoreScopeName,
  restoresUnderDifferentName,
  scopeHasDatabase,
} from '../decide/restore-plan.ts';
import { LOCKED_PASSWORD_HASH } from './accounts.ts';
import { applyDefinitions, passwordResetNeededNotes } from './apply-definitions.ts';
import {
  type ClusterDefinitions,
  definitionsOfCluster,
  definitionsOfDatabase,
  definitionsOfTable,
  NO_DEFINITIONS,
} from './definitions.ts';
import { executeSqlChanges, type Queryable, rejectedSqlChangeMessage, type SqlChange } from './sql-changes.ts';
import type { TableSettings } from './tables-and-views.ts';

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
  const present = await readExistingTables(run.connected.sql, part.database);
  return definitionsOfTable(definitions, part, [...(present.get(part.database)?.keys() ?? [])]);
}

/**
 * Splits the SQL script of an old backup (manifest format 1) into statements. Such a backup stores its users, grants
 * and views as the SQL that StarRocks displayed.
 */
const statementsIn = (text: string): string[] =>
  // Strip the comments that precede a statement.
  splitStatements(text).statements.map(({ sql }) => sql.replace(/^(--[^\n]*\n|\s)+/, ''));

const firstLine = (statement: string): string => statement.split('\n', 1)[0] ?? '';

/**
 * Whether a saved statement creates a routine load. A restore never runs such a statement: it has no Kafka offsets, and
 * it would wrongly set the CSV escape character to the digit 0.
 */
const isLoad = (statement: string): boolean => /^CREATE ROUTINE LOAD /.test(statement);

/** Whether a statement sets up root. These are skipped: every cluster has root already, and only root may run them. */
const isAboutRoot = (statement: string): boolean =>
  /^(CREATE USER IF NOT EXISTS|GRANT 'root' TO|SET DEFAULT ROLE ALL TO) 'root'@'%'/.test(statement);

const isGrant = ({ what }: SqlChange): boolean => /^GRANT /.test(what);

const named = (statements: readonly string[], form: RegExp): string[] =>
  statements.flatMap(statement => form.exec(statement)?.[1] ?? []);

/**
 * Restores users, grants and views by running the SQL script of an old backup (manifest format 1). Skips routine loads,
 * and leaves existing objects as they are.
 * @returns a sentence about each object that still differs from the backup
 */
async function replayLegacyBackupSql(sql: Queryable, text: string): Promise<string[]> {
  const all = statementsIn(text).filter(statement => !isAboutRoot(statement));
  const before = new Set((await sql.query('SHOW ALL AUTHENTICATION')).map(({ UserIdentity: user }) => user));
  const changes = all.filter(one => !isLoad(one)).map(one => ({ what: firstLine(one), statements: [one] }));
  const first = await executeSqlChanges(sql, changes);
  // Send refused grants a second time: the saved SQL lists grants before the objects that they refer to.
  const refused = [...first.filter(one => !isGrant(one)), ...(await executeSqlChanges(sql, first.filter(isGrant)))];
  const sent = all.filter(one => !refused.some(({ statements }) => statements.includes(one)));
  const withPassword = sent.filter(one => one.endsWith(` AS '${LOCKED_PASSWORD_HASH}'`));
  const locked = named(withPassword, /^CREATE USER IF NOT EXISTS (.+) IDENTIFIED WITH /s);
  const active = named(sent, /^SET DEFAULT ROLE ALL TO (.+)$/).filter(user => !before.has(user));
  return [
    ...refused.map(rejectedSqlChangeMessage),
    ...passwordResetNeededNotes(locked.filter(user => !before.has(user))),
    ...(active.length === 0 ? [] : [`${ALL_ROLES} ${active.join(', ')}. SET DEFAULT ROLE chooses fewer.`]),
    ...named(all, /^CREATE ROUTINE LOAD (\S+)/).map(
      name => `The routine load ${name} did not come back: this backup does not know its offsets. Create it again.`,
    ),
  ];
}

const ALL_ROLES = 'This backup does not know default roles, so all their roles are in force at each login of';

/**
 * Searches the SQL script of an old backup for the statements about one database or table, and returns the first line
 * of each.
 * @param table null for the whole database
 */
function findLegacyBackupStatements(text: string, database: string, table: string | null): string[] {
  let used = '';
  const isAbout = (statement: string): boolean => {
    used = /^USE `(.*)`$/.exec(statement)?.[1] ?? used;
    const line = firstLine(statement);
    if (table !== null)
      return (
        line.includes(` ${database}.${table} TO `) ||
        (used === database && isLoad(line) && line.split(/[ ,]/)[5] === table)
      );
    const isGrantOn = line.includes(` ${database}.`) || line.includes(` DATABASE ${database} `);
    return /^GRANT /.test(line)
      ? isGrantOn
      : used === database && /^CREATE (MATERIALIZED|EXTERNAL|ROUTINE) /.test(line);
  };
  return statementsIn(text).filter(isAbout).map(firstLine);
}
