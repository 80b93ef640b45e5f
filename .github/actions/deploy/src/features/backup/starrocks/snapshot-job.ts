import { DeployError } from '../../../base/error.ts';
import { type Database, readDataTables } from '../../../remote/starrocks/databases.ts';
import { propertyList, sqlName } from '../../../remote/starrocks/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/rows.ts';
import { bareStarRocksErrorText, SqlFailure } from '../../../remote/starrocks/sql-failure.ts';
import { BACKUP_JOB_TIMEOUT_SECONDS, type StartedSnapshot } from '../decide/decide-backup.ts';
import type { OmittedTableOrDatabase } from '../decide/manifest.ts';
import { type BackupSql, resultOrSqlFailure } from './backup-sql.ts';
import { readTableSchemas } from './partitions.ts';

/** The suffix in the name of a snapshot that holds only selected tables instead of a whole database. */
const PARTIAL_SUFFIX = '_part';

/**
 * Returns a unique snapshot name from the database's name and the time. StarRocks never accepts a name twice, even if
 * the first job with that name failed.
 */
export const snapshotName = (database: string, now: Date, isPart: boolean): string =>
  `${database.replaceAll(/\W/g, '_').slice(0, 40)}_${now.toISOString().replaceAll(/[-:.]/g, '')}${isPart ? PARTIAL_SUFFIX : ''}`;

/** Returns when a snapshot with this name was begun; null if this program did not name it. */
export function snapshotStartTime(snapshot: string): Date | null {
  const time = /_(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z(?:_part)?$/.exec(snapshot);
  if (time === null) return null;
  const [, year, month, day, hour, minute, second, ms] = time;
  return new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}.${ms}Z`);
}

export type JobProgress =
  /** `error` is the error of a task that StarRocks is retrying. */
  | { readonly kind: 'running'; readonly activity: string; readonly error: string | null }
  | { readonly kind: 'finished' }
  /** `cancelled`: StarRocks gave up, and a retry may succeed. `hangs`: the job would keep failing until its timeout. */
  | { readonly kind: 'cancelled' | 'hangs'; readonly why: string };

const DOING: Readonly<Record<string, string>> = {
  PENDING: 'waiting for StarRocks to begin',
  SNAPSHOTING: 'taking the snapshot',
  UPLOAD_SNAPSHOT: 'taking the snapshot',
  UPLOADING: 'uploading',
};

/**
 * Decides whether a backup or restore job is running, finished, cancelled or hanging.
 * @param job the job's row of SHOW BACKUP or SHOW RESTORE
 * @param isStill the row has been unchanged for so long that any sign of an error counts as a hang
 */
export function jobProgress(job: SqlRow, isStill: boolean): JobProgress {
  const { State: state = '', Status: status = '' } = job;
  if (state === 'FINISHED') return { kind: 'finished' };
  if (state === 'CANCELLED') return { kind: 'cancelled', why: statusMessage(status) };
  const [error = null] = taskErrors(job);
  if (isStill && error !== null) return { kind: 'hangs', why: error };
  // A job that stalls in UPLOAD_INFO counts as hanging even without an error: in that state StarRocks hides every
  // error, and retries until the job times out.
  if (isStill && state === 'UPLOAD_INFO') {
    return {
      kind: 'hangs',
      why: 'the leader cannot finish it: it has changed, or the keys may not delete in the bucket',
    };
  }
  return { kind: 'running', activity: DOING[state] ?? 'finishing', error };
}

/** Returns the ids of a job's unfinished tasks, from a column that reads like `11371=11312, 11372=11312`. */
export const unfinishedTasks = ({ UnfinishedTasks: tasks = '' }: SqlRow): string[] => tasks.match(/\d+(?==)/g) ?? [];

/**
 * Returns the errors of a job's unfinished tasks, from a column that reads like `[11371: text], [11372: text]`. Errors
 * of other tasks are left out, because StarRocks still shows them after the task has succeeded.
 */
export function taskErrors(job: SqlRow): string[] {
  const unfinished = new Set(unfinishedTasks(job));
  const errors = (job['TaskErrMsg'] ?? '').matchAll(/\[(\d+): (.*?)\.?\s*\](?=, \[\d+: |$)/gs);
  return [...errors].flatMap(([, task = '', text = '']) => (unfinished.has(task) ? [text] : []));
}

/** Extracts the message from a status such as `[NOT_FOUND, msg: table orders does not exist]`. */
const statusMessage = (status: string): string => /msg: (.+?)\.?\]$/s.exec(status)?.[1] ?? status;

/** Joins those columns of SHOW BACKUP or SHOW RESTORE that change while a job makes progress, to detect a stall. */
export const progressFingerprint = ({ State: state, UnfinishedTasks: tasks, Progress: progress }: SqlRow): string =>
  [state, tasks, progress].join('|');

/**
 * Returns the BACKUP statement for a snapshot.
 * @param tables null for the whole database
 */
export function backupStatement(
  { database, snapshot, repository }: Readonly<Record<'database' | 'snapshot' | 'repository', string>>,
  tables: readonly string[] | null,
): string {
  const only = tables === null ? '' : ` ON (${tables.map(name => sqlName(name)).join(', ')})`;
  const properties = propertyList({ timeout: String(BACKUP_JOB_TIMEOUT_SECONDS) });
  return `BACKUP SNAPSHOT ${sqlName(database, snapshot)} TO ${sqlName(repository)}${only} PROPERTIES (${properties})`;
}

/** Returns those of `tables` that an error message of StarRocks mentions. */
export const tablesMentionedInError = (refusal: string, tables: readonly string[]): string[] => {
  const words = new Set(refusal.split(/[^\p{L}\p{N}_$-]+/u));
  return tables.filter(name => words.has(name));
};

interface Repository {
  readonly sql: BackupSql;
  readonly repository: string;
}

/** Returns the last backup job of a database; undefined if StarRocks remembers none, or the database is gone. */
export async function lastBackupJob(sql: BackupSql, { name }: Pick<Database, 'name'>): Promise<SqlRow | undefined> {
  try {
    return (await sql.query(`SHOW BACKUP FROM ${sqlName(name)}`))[0];
  } catch (error) {
    if (error instanceof SqlFailure && /unknown database/i.test(error.message)) return undefined;
    throw error;
  }
}

/** Returns the tables that hold data, without materialized views: those rebuild their own data. */
export const readDataTableNames = async (sql: BackupSql, database: Database): Promise<string[]> =>
  (await readDataTables(sql, database))
    .filter(({ isMaterializedView }) => !isMaterializedView)
    .map(({ table }) => table);

/** Tables that a snapshot must not hold. */
export interface ExcludedTables {
  readonly tables: readonly string[];
  readonly why: string;
}

/**
 * Makes StarRocks begin a snapshot of the database. Leaves out tables that StarRocks cannot back up.
 * @param without if given, the snapshot holds only the other tables, and no view
 * @throws DeployError E_BACKUP if no table is left
 */
export async function beginSnapshot(
  database: Database,
  to: Repository,
  without: ExcludedTables | null,
): Promise<StartedSnapshot> {
  const all = await readDataTableNames(to.sql, database);
  const schemas = await readTableSchemas(to.sql, database.name, all);
  // If table names differ only in case, StarRocks backs up just one of them unless the statement lists them all.
  const hasTwins = new Set(all.map(name => name.toLowerCase())).size < all.length;
  const missing: OmittedTableOrDatabase[] = [];
  let tables = all;
  // Retry without the offending tables until StarRocks accepts the statement: a single table that it cannot back up
  // makes it refuse the whole database.
  for (let bad = without; ; ) {
    if (bad !== null) {
      const { tables: names, why } = bad;
      missing.push(...names.map(table => ({ what: `${database.name}.${table}`, why })));
      tables = tables.filter(table => !names.includes(table));
      if (tables.length === 0) throw new DatabaseNotCopiedError(database, why);
    }
    const isWhole = bad === null && !hasTwins;
    const answer = await submitBackup(database, isWhole ? null : tables, to);
    if (!(answer instanceof SqlFailure)) return { snapshot: answer, id: database.id, tables, missing, schemas };
    bad = {
      tables: await findRefusedTables(database.name, tables, answer.message, to.sql),
      why: bareStarRocksErrorText(answer.message),
    };
    // If the error names no table, a view or an external table may be the cause. These hold no data, so try once more
    // with only the data tables listed, and give up if that has failed too.
    if (bad.tables.length === 0 && !isWhole) throw new DatabaseNotCopiedError(database, bad.why);
  }
}

/** Sends the BACKUP statement. @returns the snapshot's name, or the error with which StarRocks refused it */
async function submitBackup(
  database: Database,
  tables: readonly string[] | null,
  { sql, repository }: Repository,
): Promise<string | SqlFailure> {
  const snapshot = snapshotName(database.name, new Date(), tables !== null);
  const statement = backupStatement({ database: database.name, snapshot, repository }, tables);
  const answer = await resultOrSqlFailure(sql.query(statement));
  if (!(answer instanceof SqlFailure)) return snapshot;
  // Ignore the error if the job exists anyway: the first answer may have been lost, and the statement sent twice.
  if ((await lastBackupJob(sql, database))?.['SnapshotName'] === snapshot) return snapshot;
  if (answer.kind === 'no-privilege') throw answer;
  return answer;
}

async function findRefusedTables(
  name: string,
  tables: readonly string[],
  why: string,
  sql: BackupSql,
): Promise<string[]> {
  // Most errors name the table at fault. The error about temporary partitions does not, so ask each table for them.
  if (!/temp(orary)? partition/i.test(why)) return tablesMentionedInError(why, tables);
  const found: string[] = [];
  for (const table of tables) {
    if ((await sql.query(`SHOW TEMPORARY PARTITIONS FROM ${sqlName(name, table)}`)).length > 0) found.push(table);
  }
  return found;
}

/** The error for a database that cannot be copied. Other databases are not affected. */
export class DatabaseNotCopiedError extends DeployError {
  /** The reason as a clause, which the manifest keeps. */
  readonly why: string;

  constructor({ name }: Pick<Database, 'name'>, why: string, hint = backupFailureHint(why)) {
    const message = `The database ${name} is not in the backup: ${why}.`;
    super({ code: 'E_BACKUP', step: `back up ${name}`, message, hint });
    this.why = why;
  }
}

/** The reason for omitting a table that has a non-ASCII character in its name, or in that of a partition or rollup. */
export const LEADER_LACKS_UTF_8_MESSAGE = 'the leader does not run with UTF-8, and would spoil its names';

/** Returns the hint for a table or database that a backup lacks for this reason. */
export const backupFailureHint = (why: string): string =>
  why === LEADER_LACKS_UTF_8_MESSAGE
    ? 'FEs take over UTF-8 at their next restart. Deploy, run `npm run repair -- restart`, and back up again.'
    : 'Fix that, and run the backup again.';
