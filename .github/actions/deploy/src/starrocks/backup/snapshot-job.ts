import { propertyList, sqlName } from '../quoting.ts';
import type { SqlRow } from '../rows.ts';

export interface Database {
  readonly name: string;
  /** The id in SHOW PROC '/dbs'. */
  readonly id: string;
}

/** The timeout of backup and restore jobs. StarRocks' default of one day is too short for a large database. */
export const JOB_LIMIT_SECONDS = 3 * 86_400;

/** Snapshots that hold only chosen tables of a database end with this. */
const PARTIAL_SUFFIX = '_part';

/** Names a snapshot after its database and the moment. StarRocks takes a name only once, also if the job fails. */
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
  | { readonly kind: 'running'; readonly doing: string; readonly error: string | null }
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
 * @param job the job's row of SHOW BACKUP or SHOW RESTORE
 * @param isStill the row has been unchanged for so long that any sign of an error counts as a hang
 */
export function jobProgress(job: SqlRow, isStill: boolean): JobProgress {
  const { State: state = '', Status: status = '' } = job;
  if (state === 'FINISHED') return { kind: 'finished' };
  if (state === 'CANCELLED') return { kind: 'cancelled', why: statusMessage(status) };
  const [error = null] = taskErrors(job);
  if (isStill && error !== null) return { kind: 'hangs', why: error };
  // In this state StarRocks hides every error, and tries again until the job's time is over.
  if (isStill && state === 'UPLOAD_INFO') {
    return {
      kind: 'hangs',
      why: 'the leader cannot finish it: it has changed, or the keys may not delete in the bucket',
    };
  }
  return { kind: 'running', doing: DOING[state] ?? 'finishing', error };
}

/** Returns the ids of the tasks that a job waits for. Its row has `11371=11312, 11372=11312`. */
export const unfinishedTasks = ({ UnfinishedTasks: tasks = '' }: SqlRow): string[] => tasks.match(/\d+(?==)/g) ?? [];

/**
 * Returns the errors of the tasks that a job waits for. Its row has `[11371: text], [11372: text]`, and keeps the error of a
 * task that has succeeded since.
 */
export function taskErrors(job: SqlRow): string[] {
  const unfinished = new Set(unfinishedTasks(job));
  const errors = (job['TaskErrMsg'] ?? '').matchAll(/\[(\d+): (.*?)\.?\s*\](?=, \[\d+: |$)/gs);
  return [...errors].flatMap(([, task = '', text = '']) => (unfinished.has(task) ? [text] : []));
}

/** Extracts the message from a status such as `[NOT_FOUND, msg: table orders does not exist]`. */
const statusMessage = (status: string): string => /msg: (.+?)\.?\]$/s.exec(status)?.[1] ?? status;

/** Returns the columns of a row that change while a job makes progress. */
export const progressFingerprint = ({ State: state, UnfinishedTasks: tasks, Progress: progress }: SqlRow): string =>
  [state, tasks, progress].join('|');

/** @param tables null for the whole database */
export function backupStatement(
  { database, snapshot, repository }: Readonly<Record<'database' | 'snapshot' | 'repository', string>>,
  tables: readonly string[] | null,
): string {
  const only = tables === null ? '' : ` ON (${tables.map(name => sqlName(name)).join(', ')})`;
  const properties = propertyList({ timeout: String(JOB_LIMIT_SECONDS) });
  return `BACKUP SNAPSHOT ${sqlName(database, snapshot)} TO ${sqlName(repository)}${only} PROPERTIES (${properties})`;
}

/** Returns the tables that a refusal names. */
export const tablesNamedIn = (refusal: string, tables: readonly string[]): string[] => {
  const words = new Set(refusal.split(/[^\p{L}\p{N}_$-]+/u));
  return tables.filter(name => words.has(name));
};
