import { quoteCommand } from '#compiler/base/command-text.ts';
import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { type Database, readDataTables } from '../../../remote/starrocks/databases.ts';
import { propertyList } from '../../../remote/starrocks/session/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import {
  bareStarRocksErrorText,
  SqlFailure,
} from '../../../remote/starrocks/session/sql-failure.ts';
import { BACKUP_JOB_TIMEOUT_SECONDS, type StartedSnapshot } from '../decide/decide-backup.ts';
import type { SnapshotSelection } from '../decide/snapshot-selection.ts';
import { type BackupSql, resultOrSqlFailure } from './backup-sql.ts';
import { mayHaveFunctions, mayHaveSecretViews } from './other-objects.ts';
import { readTablesWithTemporaryPartitions } from './partitions.ts';

/** The suffix in the name of a snapshot that holds only selected tables instead of a whole database. */
const PARTIAL_SUFFIX = '_part';

/**
 * Returns a unique snapshot name from the database's name and the time. StarRocks never accepts a name twice, even if
 * the first job with that name failed.
 */
export function snapshotName(database: string, now: Date, isPart: boolean): string {
  const prefix = database.replaceAll(/\W/g, '_').slice(0, 40);
  const time = now.toISOString().replaceAll(/[-:.]/g, '');
  return `${prefix}_${time}${isPart ? PARTIAL_SUFFIX : ''}`;
}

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

const ACTIVITY_BY_STATE: Readonly<Record<string, string>> = {
  PENDING: 'waiting for StarRocks to begin',
  SNAPSHOTING: 'taking the snapshot',
  UPLOAD_SNAPSHOT: 'taking the snapshot',
  UPLOADING: 'uploading',
};

/**
 * Decides whether a backup or restore job is running, finished, cancelled or hanging.
 * @param job the job's row of SHOW BACKUP or SHOW RESTORE
 * @param isStalled the row has been unchanged for so long that any sign of an error counts as a hang
 */
export function jobProgress(job: SqlRow, isStalled: boolean): JobProgress {
  const { State: state = '', Status: status = '' } = job;
  if (state === 'FINISHED') return { kind: 'finished' };
  if (state === 'CANCELLED') return { kind: 'cancelled', why: statusMessage(status) };

  const [error = null] = taskErrors(job);
  if (isStalled && error !== null) return { kind: 'hangs', why: error };

  // A job that stalls in UPLOAD_INFO counts as hanging even without an error: in that state StarRocks hides every
  // error, and retries until the job times out.
  if (isStalled && state === 'UPLOAD_INFO') {
    return {
      kind: 'hangs',
      why: 'the leader cannot finish it: it has changed, or the keys may not delete in the bucket',
    };
  }

  return { kind: 'running', activity: ACTIVITY_BY_STATE[state] ?? 'finishing', error };
}

/** Returns the ids of a job's unfinished tasks, from a column that reads like `11371=11312, 11372=11312`. */
export const unfinishedTasks = ({ UnfinishedTasks: tasks = '' }: SqlRow): string[] =>
  tasks.match(/\d+(?==)/g) ?? [];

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
export const progressFingerprint = ({
  State: state,
  UnfinishedTasks: tasks,
  Progress: progress,
}: SqlRow): string => [state, tasks, progress].join('|');

interface SelectedObjects {
  readonly tables: readonly string[];
  readonly hasFunctions: boolean;
}

const objectList = ({ tables, hasFunctions }: SelectedObjects): string =>
  [...tables.map(name => sqlName(name)), ...(hasFunctions ? ['ALL FUNCTIONS'] : [])].join(', ');

/**
 * Returns the BACKUP statement for a snapshot.
 * @param selected null for the whole database
 */
export function backupStatement(
  {
    database,
    snapshot,
    repository,
  }: Readonly<Record<'database' | 'snapshot' | 'repository', string>>,
  selected: SelectedObjects | null,
): string {
  const onClause = selected === null ? '' : ` ON (${objectList(selected)})`;
  const properties = propertyList({ timeout: String(BACKUP_JOB_TIMEOUT_SECONDS) });
  return `BACKUP SNAPSHOT ${sqlName(database, snapshot)} TO ${sqlName(repository)}${onClause} PROPERTIES (${properties})`;
}

/** Returns those of `tables` that an error message of StarRocks mentions. */
export const tablesMentionedInError = (refusal: string, tables: readonly string[]): string[] => {
  const words = new Set(refusal.split(/[^\p{L}\p{N}_$-]+/u));
  return tables.filter(name => words.has(name));
};

interface Repository {
  readonly sql: BackupSql;
  readonly repository: string;
  readonly release: string;
}

/** Returns the last backup job of a database; undefined if StarRocks remembers none, or the database is gone. */
export async function lastBackupJob(
  sql: BackupSql,
  { name }: Pick<Database, 'name'>,
): Promise<SqlRow | undefined> {
  try {
    const [job] = await sql.query(`SHOW BACKUP FROM ${sqlName(name)}`);
    return job;
  } catch (error) {
    if (error instanceof SqlFailure && /unknown database/i.test(error.message)) return undefined;
    throw error;
  }
}

/** Returns the tables that hold data, without materialized views: those rebuild their own data. */
export async function readDataTableNames(sql: BackupSql, database: Database): Promise<string[]> {
  const tables = await readDataTables(sql, database);
  return tables.filter(({ isMaterializedView }) => !isMaterializedView).map(({ table }) => table);
}

/** The reason for omitting a table that people have dropped, renamed or replaced around the moment of the snapshot. */
export const REBUILT_MESSAGE = 'it was being rebuilt when the snapshot was taken';

const OVERWRITTEN_MESSAGE = 'it has a temporary partition, as during an INSERT OVERWRITE';

/**
 * Returns the table or view whose absence has made StarRocks refuse or cancel a backup; undefined for any other error
 * (BackupRestoreAnalyzer.java, BackupHandler.java, BackupJob.java).
 */
export function vanishedTableIn(error: string): string | undefined {
  const match =
    /^table (.+) does not exist$/s.exec(error) ??
    /(?:Incorrect table name|Unknown table) '(.+)'$/s.exec(error);
  return match?.[1];
}

/**
 * Makes StarRocks begin a snapshot of the database. Leaves out tables that StarRocks cannot back up: a single one makes
 * it refuse the whole statement.
 * @returns null if people are changing tables, and a later try may get more of them
 * @throws DeployError E_BACKUP if no table is left
 */
export async function beginSnapshot(
  database: Database,
  repository: Repository,
  selection: SnapshotSelection,
): Promise<StartedSnapshot | null> {
  const { sql, release } = repository;
  const { owedTables, whyByExcludedTable: excluded } = selection;
  const mayTakeViews = selection.mayBeWhole && !(await mayHaveSecretViews(sql, database));

  for (;;) {
    const choice = selection.choose(await readDataTableNames(sql, database));
    if (choice === null) return null;

    const { tables } = choice;
    const isWhole = choice.isWhole && mayTakeViews;
    if (tables.length === 0) {
      const lastReason = [...excluded.values()].at(-1);
      throw new DatabaseNotCopiedError(database, lastReason ?? 'its tables were dropped');
    }

    const selected = isWhole
      ? null
      : { tables, hasFunctions: await mayHaveFunctions(sql, database, release) };
    const answer = await submitBackup(database, selected, repository);
    if (!(answer instanceof SqlFailure))
      return {
        snapshot: answer,
        id: database.id,
        tables: [...new Set([...tables, ...owedTables])].filter(table => !excluded.has(table)),
        missing: [...excluded].map(([table, why]) => ({ what: `${database.name}.${table}`, why })),
      };

    const refusal = bareStarRocksErrorText(answer.message);
    const setback = await findChangingTables(sql, database, tables, refusal);
    if (setback !== null) {
      const excludedCountBefore = excluded.size;
      const mayRetry = selection.noteSetback(setback.tables, setback.why);
      if (!mayRetry) throw new DatabaseNotCopiedError(database, refusal);

      // Without the culprits, try at once: after a pause, a job may have gone on to its next table.
      if (excluded.size > excludedCountBefore) continue;
      return null;
    }

    // If the error names no table, a view or an external table may be the cause. These hold no data, so try once more
    // with only the data tables listed, and give up if that has failed too.
    const refusedTables = tablesMentionedInError(refusal, tables);
    if (refusedTables.length === 0 && !isWhole) throw new DatabaseNotCopiedError(database, refusal);
    selection.exclude(refusedTables, refusal);
  }
}

/** Sends the BACKUP statement. @returns the snapshot's name, or the error with which StarRocks refused it */
async function submitBackup(
  database: Database,
  selected: SelectedObjects | null,
  { sql, repository }: Repository,
): Promise<string | SqlFailure> {
  const snapshot = snapshotName(database.name, new Date(), selected !== null);
  const statement = backupStatement({ database: database.name, snapshot, repository }, selected);
  const answer = await resultOrSqlFailure(sql.query(statement));
  if (!(answer instanceof SqlFailure)) return snapshot;

  // Ignore the error if the job exists anyway: the first answer may have been lost, and the statement sent twice.
  const lastJob = await lastBackupJob(sql, database);
  if (lastJob?.['SnapshotName'] === snapshot) return snapshot;

  if (answer.kind === 'no-privilege') throw answer;
  return answer;
}

/** Returns the tables whose change has made StarRocks refuse a BACKUP; null if the refusal has another cause. */
async function findChangingTables(
  sql: BackupSql,
  { name }: Database,
  tables: readonly string[],
  refusal: string,
): Promise<{ readonly tables: readonly string[]; readonly why: string } | null> {
  const vanishedTable = vanishedTableIn(refusal);
  if (vanishedTable !== undefined) return { tables: [vanishedTable], why: REBUILT_MESSAGE };
  if (!/temp(orary)? partition/i.test(refusal)) return null;

  // This error names no table, and the INSERT OVERWRITE may have ended by now.
  const overwrittenTables = new Set(await readTablesWithTemporaryPartitions(sql, name));
  return { tables: tables.filter(table => overwrittenTables.has(table)), why: OVERWRITTEN_MESSAGE };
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
export const LEADER_LACKS_UTF_8_MESSAGE =
  'the leader does not run with UTF-8, and would corrupt its names';

const HINTS_BY_REASON: ReadonlyMap<string, string> = new Map([
  [
    LEADER_LACKS_UTF_8_MESSAGE,
    `FEs switch to UTF-8 at their next restart. Deploy, run ${quoteCommand('restart')}, and back up again.`,
  ],
  [
    REBUILT_MESSAGE,
    'Back up again, at an hour when no job rebuilds this table. If nobody needs it back, add it to `backup.scratch_tables`.',
  ],
  [
    OVERWRITTEN_MESSAGE,
    'Back up again when that has ended. If no load runs, drop the temporary partition first.',
  ],
]);

/** Returns the hint for a table or database that a backup lacks for this reason. */
export const backupFailureHint = (why: string): string =>
  HINTS_BY_REASON.get(why) ?? 'Fix that, and run the backup again.';
