import { sqlName } from '../quoting.ts';
import type { SqlRow } from '../rows.ts';

export interface Database {
  readonly name: string;
  /** In SHOW PROC '/dbs'. */
  readonly id: string;
}

/** Snapshots that hold only chosen tables of a database end with this. */
const PART = '_part';

/**
 * Names a snapshot after its database and the moment. StarRocks takes a name only once, also if the job fails, and the
 * next run knows by the name whether it can go on with the snapshot.
 */
export const snapshotName = (database: string, now: Date, isPart: boolean): string =>
  `${database.replaceAll(/\W/g, '_').slice(0, 40)}_${now.toISOString().replaceAll(/[-:.]/g, '')}${isPart ? PART : ''}`;

/** Returns when a snapshot with this name was begun; null if this program did not name it. */
export function begunAt(snapshot: string): Date | null {
  const time = /_(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z(?:_part)?$/.exec(snapshot);
  if (time === null) return null;
  const [, year, month, day, hour, minute, second, ms] = time;
  return new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}.${ms}Z`);
}

/** A finished snapshot of an interrupted run counts for the next one if it is not older. */
const FRESH_MS = 12 * 3_600_000;

/**
 * Tells what the last backup job of a database means for a new run. `mine`: an interrupted run began it, and its snapshot
 * is as good as a new one. `wait`: StarRocks can begin no other one before it ends. `none`: begin a new one.
 * @param job its row of SHOW BACKUP; undefined if StarRocks remembers none
 * @param listed snapshots of complete backups
 */
export function lastJob(
  job: SqlRow | undefined,
  { listed, now }: { readonly listed: ReadonlySet<string>; readonly now: Date },
): 'mine' | 'wait' | 'none' {
  const { SnapshotName: name = '', State: state } = job ?? {};
  const begun = begunAt(name);
  const isWhole = begun !== null && !name.endsWith(PART) && !listed.has(name);
  if (job === undefined || state === 'CANCELLED') return 'none';
  if (state !== 'FINISHED') return isWhole ? 'mine' : 'wait';
  return isWhole && now.getTime() - begun.getTime() < FRESH_MS ? 'mine' : 'none';
}

export type Progress =
  | { readonly kind: 'running'; readonly doing: string }
  | { readonly kind: 'finished' }
  /** StarRocks gave up; another try may succeed. `hangs`: it would go on without success until its limit of a day. */
  | { readonly kind: 'cancelled' | 'hangs'; readonly why: string };

const DOING: Readonly<Record<string, string>> = {
  PENDING: 'waiting for StarRocks to begin',
  SNAPSHOTING: 'taking the snapshot',
  UPLOADING: 'uploading',
};

/**
 * @param job its row of SHOW BACKUP
 * @param isStill nothing in the row has changed for so long that something must be wrong if there is a sign of it
 */
export function progressOf(job: SqlRow, isStill: boolean): Progress {
  const { State: state = '', TaskErrMsg: error = '', Status: status = '' } = job;
  if (state === 'FINISHED') return { kind: 'finished' };
  if (state === 'CANCELLED') return { kind: 'cancelled', why: reasonOf(status) };
  const hasError = error !== '' && error !== 'NULL';
  if (isStill && hasError) return { kind: 'hangs', why: error.trim().replace(/\.$/, '') };
  // In this state StarRocks hides every error, and tries again until the job's time is over.
  if (isStill && state === 'UPLOAD_INFO') {
    return {
      kind: 'hangs',
      why: 'the leader cannot finish it: it has changed, or the keys may not delete in the bucket',
    };
  }
  return { kind: 'running', doing: DOING[state] ?? 'finishing' };
}

/** `[NOT_FOUND, msg: table orders does not exist]` */
const reasonOf = (status: string): string => /msg: (.*?)\.?\]$/s.exec(status)?.[1] ?? status;

/**
 * Returns those of the tables that a job copies. Its row has `[sales.orders AS orders], [sales.items AS items]`.
 */
export function tablesIn({ BackupObjs: objects = '' }: SqlRow, tables: readonly string[]): string[] {
  const found = new Set<string>();
  for (const object of objects
    .replaceAll('`', '')
    .replace(/ AS [^\]]*\]/g, ']')
    .replace(/^\[|\]$/g, '')
    .split('], [')) {
    // A name may have dots of its own.
    for (let rest = object; rest !== ''; rest = rest.includes('.') ? rest.slice(rest.indexOf('.') + 1) : '')
      found.add(rest);
  }
  return tables.filter(table => found.has(table));
}

/** Returns the columns of a row that change while a job makes progress. */
export const signOfLife = ({ State: state, UnfinishedTasks: tasks, Progress: progress }: SqlRow): string =>
  [state, tasks, progress].join('|');

/** @param tables null for the whole database */
export const backupStatement = (
  {
    database,
    snapshot,
    repository,
  }: { readonly database: string; readonly snapshot: string; readonly repository: string },
  tables: readonly string[] | null,
): string =>
  `BACKUP SNAPSHOT ${sqlName(database, snapshot)} TO ${sqlName(repository)}${
    tables === null ? '' : ` ON (${tables.map(name => sqlName(name)).join(', ')})`
  }`;

/** Returns the tables that a refusal names. */
export const namedIn = (refusal: string, tables: readonly string[]): string[] => {
  const words = new Set(refusal.split(/[^\p{L}\p{N}_$-]+/u));
  return tables.filter(name => words.has(name));
};
