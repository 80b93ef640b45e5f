import { now, timeIn } from '../process/clock.ts';
import { scaled } from '../process/pace.ts';
import type { BackupStatement } from './backup-statement.ts';
import { askBucket, listObjects, writeObject } from './bucket-access.ts';
import type { ClusterState } from './cluster-state.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { partitionOf } from './partition-rows.ts';
import { mayExport } from './privileges.ts';
import { definedTables } from './replicas.ts';
import { isBucket, type Repository, repositoryOf, snapshotFolder } from './repositories.ts';
import type { Table } from './rows.ts';
import { infoFiles, type Snapshot, type SnapshotTable, tabletFiles } from './snapshot-files.ts';
import { analyzing, SqlError } from './sql-error.ts';
import { type View, viewsOf } from './views.ts';
import type { WrittenTable } from './written-tables.ts';

/** The leader moves a job by one of them in each round. */
const STATES = [
  'PENDING',
  'SNAPSHOTING',
  'UPLOAD_SNAPSHOT',
  'UPLOADING',
  'SAVE_META',
  'UPLOAD_INFO',
  'FINISHED',
] as const;

/** A table at the moment of a snapshot. */
export interface KeptTable extends Omit<SnapshotTable, 'data'> {
  readonly table: WrittenTable;
}

/** The content of `__meta`. */
export interface Meta {
  readonly tables: readonly KeptTable[];
  readonly views: readonly View[];
}

/** A backup of one database (BackupJob.java). */
export interface Backup {
  readonly id: number;
  readonly name: string;
  readonly database: string;
  readonly repository: string;
  readonly tables: readonly string[];
  readonly views: readonly View[];
  /** Empty before the snapshot is taken, and after the end. */
  readonly kept: readonly KeptTable[];
  readonly state: (typeof STATES)[number] | 'CANCELLED';
  /** Seconds. */
  readonly timeout: number;
  /** Times in ms. */
  readonly created: number;
  readonly finished: number | null;
  readonly status: string;
  /** The last error of its task, which the BE repeats. It stays when the task succeeds. */
  readonly task_error: string;
  /** The FE that has the last two files on its own disk: a new leader cannot finish the backup. */
  readonly info_on: string | null;
  /** The FE in whose metrics it counts, with its start time, because the metrics begin anew then; null: in none. */
  readonly counts_at: string | null;
}

/** How often the leader looks for new jobs (BackupHandler.java). The floor leaves time to drop the table. */
const lookMs = scaled(3000, 500);
/** A table of some size. */
const uploadMs = scaled(60_000);

/** Returns the state after a statement about backups; throws SqlError with StarRocks' text if it refuses. */
export function alterBackups(
  state: ClusterState,
  statement: BackupStatement & { readonly kind: 'backup' | 'cancelBackup' },
): ClusterState {
  const { backups = [] } = state;
  const { database } = statement;
  const running = backups.find(one => one.database === database && isRunning(one));
  if (statement.kind === 'cancelBackup') {
    if (running === undefined) throw new SqlError('No backup job is currently running');
    const cancelled: Backup = {
      ...running,
      state: 'CANCELLED',
      finished: now(),
      status: '[COMMON_ERROR, msg: user cancelled]',
    };
    return {
      ...state,
      backups: backups.map(one => (one === running ? { ...cancelled, counts_at: null } : one)),
    };
  }
  const { name, repository, timeout } = statement;
  repositoryOf(state, repository);
  const there = definedTables(state).flatMap(one =>
    one.database === database && one.type === 'OLAP' ? [one.table] : [],
  );
  if (there.length === 0 && state.databases?.[database] === undefined)
    throw analyzing(`Unknown database '${database}'`);
  const tables = statement.tables ?? there;
  const unknown = tables.find(table => !there.includes(table));
  if (unknown !== undefined) throw analyzing(`Incorrect table name '${unknown}'`);
  const restores = state.restores?.some(one => one.database === database && isRunning(one));
  if (running !== undefined || restores === true)
    throw new SqlError('Can only run one backup or restore job of a database at same time');
  if (backups.some(one => one.repository === repository && one.name === name))
    throw new SqlError(`Snapshot with name '${name}' already exist in repository`);
  const backup: Backup = {
    id: state.next_id,
    name,
    database,
    repository,
    tables,
    state: 'PENDING',
    created: now(),
    finished: null,
    status: '[OK]',
    task_error: '',
    info_on: null,
    counts_at: null,
    kept: [],
    timeout,
    views: statement.tables === null ? viewsOf(state, database) : [],
  };
  return { ...state, next_id: state.next_id + 1, backups: [...backups, backup] };
}

/** @param job a backup or a restore */
export const isRunning = ({ state }: { readonly state: string }): boolean =>
  state !== 'FINISHED' && state !== 'CANCELLED';

/** Why the files of a backup could not be written, by its id; null if they could. */
export type Uploads = ReadonlyMap<number, string | null>;

/** Writes the files of every backup whose time has come. The leader does it in the place of the BEs too. */
export async function upload(
  fe: FrontendProcess,
  state: ClusterState,
  leader: string,
): Promise<Uploads> {
  const done = new Map<number, string | null>();
  for (const backup of state.backups ?? []) {
    const isLast = backup.state === 'UPLOAD_INFO' && backup.info_on === leader;
    if (!isLast && (backup.state !== 'UPLOADING' || now() - backup.created <= uploadMs)) continue;
    const repository = repositoryOf(state, backup.repository);
    const files = isBucket(repository)
      ? (isLast ? infoFiles : tabletFiles)(snapshotOf(fe, backup))
      : {};
    let refusal: string | null = null;
    for (const [name, text] of Object.entries(files))
      refusal ??= await writeObject(
        fe,
        repository,
        `${snapshotFolder(repository, backup.name)}${name}`,
        text,
      );
    done.set(backup.id, refusal);
  }
  return done;
}

const snapshotOf = (
  { config }: FrontendProcess,
  { name, database, created, kept, views }: Backup,
): Snapshot => ({
  name,
  database,
  timestamp: stampOf(created),
  meta: JSON.stringify({ tables: kept, views } satisfies Meta),
  tables: kept.map(({ table: { rows }, ...one }) => ({
    ...one,
    data: rows.length > 0 ? JSON.stringify(rows) : null,
  })),
  encoding: /-Dfile\.encoding=UTF-8/.test(config.javaOptions) ? 'UTF-8' : 'ASCII',
});

/** `2026-12-24-01-00-00-123` */
const stampOf = (ms: number): string =>
  new Date(ms).toISOString().replaceAll(/[T:.]/g, '-').replace('Z', '');

/**
 * Runs one round of the leader's work on backups. One that fails goes on counting in the metrics of this FE.
 * @param leader its name and start time
 */
export function runBackups(state: ClusterState, leader: string, uploads: Uploads): ClusterState {
  if (state.backups === undefined) return state;
  const next = (backup: Backup): Backup => {
    const refusal = uploads.get(backup.id);
    const moved = {
      ...backup,
      state: STATES[(STATES as readonly string[]).indexOf(backup.state) + 1] ?? backup.state,
    };
    switch (backup.state) {
      case 'PENDING':
        return now() - backup.created < lookMs
          ? backup
          : withSnapshot(state, { ...moved, counts_at: leader });
      case 'UPLOADING':
        return refusal === null ? moved : { ...backup, task_error: refusal ?? backup.task_error };
      case 'SAVE_META':
        return { ...moved, info_on: leader };
      case 'UPLOAD_INFO':
        return refusal === null ? { ...moved, finished: now(), counts_at: null, kept: [] } : backup;
      default:
        return isRunning(backup) ? moved : backup;
    }
  };
  return { ...state, backups: state.backups.map(next) };
}

function withSnapshot(state: ClusterState, backup: Backup): Backup {
  const { database, tables } = backup;
  const there = definedTables(state).flatMap(one => (one.database === database ? [one.table] : []));
  const gone = tables.find(table => !there.includes(table));
  if (gone !== undefined)
    return {
      ...backup,
      state: 'CANCELLED',
      finished: now(),
      status: `[NOT_FOUND, msg: table ${gone} does not exist]`,
    };
  const kept = tables.map((name): KeptTable => {
    const partition = partitionOf(state, { database, table: name });
    const table = state.databases?.[database]?.[name] ?? {
      backends: [],
      replicas: 0,
      names_replicas: true,
      rows: [],
      id: partition.id - 2,
      partition,
    };
    return { name, partition: { ...partition, name }, table };
  });
  return { ...backup, kept };
}

/** Returns the columns UnfinishedTasks, Progress and TaskErrMsg of a job with one task. */
export function taskColumns(
  job: Pick<Backup, 'id' | 'task_error'>,
  isUnfinished: boolean,
): readonly string[] {
  const task = job.id + 1;
  return [
    isUnfinished ? `${task}=10001` : '',
    '',
    job.task_error === '' ? '' : `[${task}: ${job.task_error}]`,
  ];
}

interface Viewer {
  readonly user: string;
  readonly time_zone: string;
}

/** Rows of SHOW BACKUP: the last of each database; none at all if the user may not export one of their tables. */
export function backupRows(state: ClusterState, by: Viewer, database: string | null): Table {
  const all = (state.backups ?? []).filter(one => database === null || one.database === database);
  const last = [...new Map(all.map(one => [one.database, one])).values()];
  const time = (ms: number | null): string => (ms === null ? 'NULL' : timeIn(by.time_zone, ms));
  const maySee = (one: Backup) =>
    one.tables.every(table => mayExport(state, by.user, { ...one, table }));
  return {
    columns: [
      ...'JobId SnapshotName DbName State BackupObjs CreateTime SnapshotFinishedTime UploadFinishedTime'.split(
        ' ',
      ),
      ...'FinishedTime UnfinishedTasks Progress TaskErrMsg Status Timeout'.split(' '),
    ],
    rows: last.every(maySee)
      ? last.map(one => [
          one.state === 'PENDING' ? '-1' : String(one.id),
          one.name,
          one.database,
          one.state,
          one.tables.map(table => `[${one.database}.${table} AS ${table}]`).join(', '),
          time(one.created),
          'NULL',
          'NULL',
          time(one.finished),
          ...taskColumns(one, /^(SNAPSHOTING|UPLOADING)$/.test(one.state)),
          one.status,
          String(one.timeout),
        ])
      : [],
  };
}

/** Rows of SHOW SNAPSHOT for one name (Repository.getSnapshotInfo). */
export async function snapshotRows(
  fe: FrontendProcess,
  state: ClusterState,
  { repository: of, name }: { readonly repository: string; readonly name: string },
): Promise<Table> {
  const repository = repositoryOf(state, of);
  const own = state.backups?.find(
    one => one.repository === of && one.name === name && one.state === 'FINISHED',
  );
  const [timestamp] = isBucket(repository)
    ? await stampsIn(fe, repository, name)
    : [own && stampOf(own.created)];
  return {
    columns: ['Snapshot', 'Timestamp', 'Status'],
    rows: [[name, timestamp ?? '', timestamp === undefined ? 'ERROR: no snapshot' : 'OK']],
  };
}

async function stampsIn(
  fe: FrontendProcess,
  repository: Repository,
  snapshot: string,
): Promise<string[]> {
  const names = await listObjects(
    fe,
    repository,
    `${snapshotFolder(repository, snapshot)}__info_`,
  ).catch(() => []);
  return names.flatMap(name => /__info_([\d-]+)\./.exec(name)?.[1] ?? []);
}

/** Deletes the files of a snapshot, first the one without which RESTORE refuses it. Throws SqlError if it is unknown. */
export async function dropSnapshot(
  fe: FrontendProcess,
  state: ClusterState,
  { repository: of, name, force }: BackupStatement & { readonly kind: 'dropSnapshot' },
): Promise<void> {
  const repository = repositoryOf(state, of);
  const backup = state.backups?.find(one => one.repository === of && one.name === name);
  // The real text is not known.
  if (backup?.state !== 'FINISHED' && !force)
    throw new SqlError(`Snapshot '${name}' is not known. Use FORCE`);
  if (!isBucket(repository)) return;
  // `__info` comes first in the order of names.
  for (const file of await listObjects(fe, repository, snapshotFolder(repository, name)))
    await askBucket(fe, repository, 'DELETE', file);
}

/** Rows of SHOW PROC '/tasks' (TasksProcDir.java), for the tasks that the stand-in has. */
export function taskRows({ backups = [], restores = [] }: ClusterState): Table {
  const jobs = [...backups, ...restores];
  const tasks = {
    MAKE_SNAPSHOT: 'SNAPSHOTING',
    UPLOAD: 'UPLOADING',
    DOWNLOAD: 'DOWNLOADING',
    MOVE: 'COMMITTING',
  };
  const row = (type: string, states: readonly string[]) => [
    type,
    '0',
    String(jobs.filter(({ state }) => states.includes(state)).length),
  ];
  return {
    columns: ['TaskType', 'FailedNum', 'TotalNum'],
    rows: [
      ...Object.entries(tasks).map(([type, state]) => row(type, [state])),
      row('Total', Object.values(tasks)),
    ],
  };
}
