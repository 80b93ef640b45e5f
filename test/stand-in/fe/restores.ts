import { now, timeIn } from '../process/clock.ts';
import { scaled } from '../process/pace.ts';
import type { BackupStatement } from './backup-statement.ts';
import { isRunning, type KeptTable, type Meta, taskColumns } from './backups.ts';
import { askBucket, listObjects } from './bucket-access.ts';
import type { ClusterState } from './cluster-state.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { isBucket, repositoryOf, snapshotFolder } from './repositories.ts';
import type { Table } from './rows.ts';
import { ROWSET, tabletFolder } from './snapshot-files.ts';
import { SqlError } from './sql-error.ts';
import { withViews } from './views.ts';
import { afterNewIds, restoredTable, type WrittenTable } from './written-tables.ts';

type Statement = BackupStatement & { readonly kind: 'restore' };

/** The leader moves a job by one of them in each round. */
const STATES = [
  'PENDING',
  'SNAPSHOTING',
  'DOWNLOAD',
  'DOWNLOADING',
  'COMMIT',
  'COMMITTING',
  'FINISHED',
] as const;
/** The journal lacks the states in which BEs work, so other FEs show the one before. */
const ON_OTHERS: Readonly<Record<string, string>> = {
  SNAPSHOTING: 'PENDING',
  DOWNLOADING: 'DOWNLOAD',
  COMMITTING: 'COMMIT',
};

/** Tables that come back from a bucket into one database (RestoreJob.java). */
export interface Restore extends Omit<Statement, 'kind'> {
  readonly id: number;
  readonly state: (typeof STATES)[number] | 'CANCELLED';
  /** Times in ms. */
  readonly created: number;
  readonly finished: number | null;
  readonly status: string;
  /** The last error of its task, which the BE repeats for ever. */
  readonly task_error: string;
  /** The tables that it has made. */
  readonly made: readonly string[];
}

const downloadMs = scaled(20_000);

/** A snapshot as the bucket has it. */
interface Found {
  /** `s3://…/__ss_NAME/` */
  readonly address: string;
  /** Below that. */
  readonly files: readonly string[];
  readonly tables: readonly (KeptTable & { readonly to: string })[];
  readonly views: Meta['views'];
}

/** Throws SqlError if the bucket has no such snapshot, or that has no such tables. */
async function find(
  fe: FrontendProcess,
  state: ClusterState,
  job: Statement | Restore,
): Promise<Found> {
  const repository = repositoryOf(state, job.repository);
  const folder = snapshotFolder(repository, job.name);
  const address = `${repository.location}/${folder}`;
  const files = (isBucket(repository) ? await listObjects(fe, repository, folder) : []).map(name =>
    name.slice(folder.length),
  );
  const read = async (name: string) => {
    const file = files.find(one => one.startsWith(`${name}.`));
    if (file !== undefined)
      return JSON.parse((await askBucket(fe, repository, 'GET', `${folder}${file}`)).body);
    throw new SqlError(
      `Failed to get info of snapshot '${job.name}' because: Expected one file with path: ${address}${name}. get: 0. Maybe specified wrong backup timestamp`,
    );
  };
  const named = Object.keys((await read(`__info_${job.timestamp}`)).backup_objects);
  const meta: Meta = await read('__meta');
  const tables = (job.tables ?? named.map(name => ({ from: name, to: name }))).map(
    ({ from, to }) => {
      if (!named.includes(from))
        throw new SqlError(`Table ${from} does not exist in snapshot ${job.name}`);
      const table = meta.tables.find(({ name }) => name === from);
      if (table !== undefined) return { ...table, to };
      throw new SqlError(
        'Cannot invoke "com.starrocks.catalog.Table.isSupportBackupRestore()" because "remoteTbl" is null',
      );
    },
  );
  return { address, files, tables, views: job.tables === null ? meta.views : [] };
}

/** Throws SqlError if the bucket has no such snapshot, or that has no such tables. */
export async function checkSnapshot(
  fe: FrontendProcess,
  state: ClusterState,
  statement: Statement,
): Promise<void> {
  await find(fe, state, statement);
}

export function alterRestores(
  state: ClusterState,
  statement: BackupStatement & { readonly kind: 'restore' | 'cancelRestore' },
  isBusy: boolean,
): ClusterState {
  const { restores = [] } = state;
  const { database } = statement;
  const last = restores.findLast(one => one.database === database);
  if (statement.kind === 'cancelRestore') {
    if (last === undefined) throw new SqlError('No restore is currently running');
    if (!isRunning(last))
      throw new SqlError(
        `Failed to cancel job: Job with label ${last.name} can not be cancelled. state: ${last.state}`,
      );
    const end = cancelled(last, `user cancelled, current state: ${last.state}`);
    return { ...state, restores: restores.map(one => (one === last ? end : one)) };
  }
  if ((last !== undefined && isRunning(last)) || isBusy)
    throw new SqlError('Can only run one backup or restore job of a database at same time');
  const { kind: _, ...job } = statement;
  const restore: Restore = {
    ...job,
    id: state.next_id,
    state: 'PENDING',
    created: now(),
    finished: null,
    status: '[OK]',
    task_error: '',
    made: [],
  };
  const databases = { [database]: {}, ...state.databases };
  return { ...state, databases, next_id: state.next_id + 1, restores: [...restores, restore] };
}

const cancelled = (restore: Restore, why: string): Restore => ({
  ...restore,
  state: 'CANCELLED',
  finished: now(),
  status: `[COMMON_ERROR, msg: ${why}]`,
});

/** What a task has read, or its error. */
type Download = Found | string;
export type Downloads = ReadonlyMap<number, Download>;

/** Does the task of every restore whose time has come. */
export async function download(fe: FrontendProcess, state: ClusterState): Promise<Downloads> {
  const done = new Map<number, Download>();
  for (const restore of state.restores ?? []) {
    if (!/^(DOWNLOADING|COMMITTING)$/.test(restore.state) || now() - restore.created <= downloadMs)
      continue;
    try {
      const found = await find(fe, state, restore);
      const [error] = found.tables.flatMap(table => lostFile(found, table, restore) ?? []);
      done.set(restore.id, error ?? found);
    } catch (error) {
      done.set(restore.id, error instanceof Error ? error.message : String(error));
    }
  }
  return done;
}

/** Returns what a BE says about a file that the bucket lacks. It misses no `.dcgs_snapshot`. */
function lostFile(
  { address, files }: Found,
  kept: KeptTable,
  { id, state }: Restore,
): string | null {
  const folder = tabletFolder(kept);
  const own = files.filter(name => name.startsWith(`${folder}/`));
  if (state === 'DOWNLOADING')
    return own.length === 0 ? `get nothing from remote path: ${address}${folder}` : null;
  const local = `/opt/starrocks/be/storage/snapshot/${id}`;
  const end = `,Fail to move dir=${local} tablet id=${id}`;
  if (!own.some(name => name.includes('.hdr.'))) return `fail to find header or meta file${end}`;
  const lacksData = kept.table.rows.length > 0 && !own.some(name => name.includes('.dat.'));
  return lacksData ? `${local}/${ROWSET}_0.dat: No such file or directory${end}` : null;
}

/** Without its `.dcgs_snapshot`, a table comes back with NULL in each generated column that was added later. */
function asRead({ files }: Found, kept: KeptTable): WrittenTable {
  const { table } = kept;
  if (
    files.some(
      name => name.startsWith(`${tabletFolder(kept)}/`) && name.includes('.dcgs_snapshot.'),
    )
  )
    return table;
  return { ...table, added: (table.added ?? []).map(column => ({ ...column, has_values: false })) };
}

/** Runs one round of the leader's work on restores. At the end, a job writes over the tables that are there. */
export function runRestores(state: ClusterState, downloads: Downloads): ClusterState {
  let changed = state;
  const restores = (state.restores ?? []).map((restore): Restore => {
    if (!isRunning(restore)) return restore;
    const read = downloads.get(restore.id);
    const moved = {
      ...restore,
      state: STATES[(STATES as readonly string[]).indexOf(restore.state) + 1] ?? restore.state,
    };
    if (!/^(DOWNLOADING|COMMITTING)$/.test(restore.state)) return moved;
    if (typeof read !== 'object') return { ...restore, task_error: read ?? restore.task_error };
    if (restore.state === 'DOWNLOADING') return moved;
    try {
      const { database, replicas } = restore;
      const withCopy = (sum: ClusterState, kept: Found['tables'][number]): ClusterState => {
        const tables = {
          ...sum.databases?.[database],
          [kept.to]: restoredTable(sum, replicas, asRead(read, kept)),
        };
        return afterNewIds({ ...sum, databases: { ...sum.databases, [database]: tables } });
      };
      changed = withViews(read.tables.reduce(withCopy, changed), database, read.views);
      return { ...moved, finished: now(), made: read.tables.map(({ to }) => to) };
    } catch (error) {
      return cancelled(restore, error instanceof Error ? error.message : String(error));
    }
  });
  return state.restores === undefined ? state : { ...changed, restores };
}

interface Viewer {
  readonly zone: string;
  /** Every FE answers by itself, and only the leader knows the tasks. */
  readonly isLeader: boolean;
}

/** Rows of SHOW RESTORE: the last of each database. */
export function restoreRows(
  { restores = [] }: ClusterState,
  { zone, isLeader }: Viewer,
  database: string | null,
): Table {
  const all = restores.filter(one => database === null || one.database === database);
  const last = [...new Map(all.map(one => [one.database, one])).values()];
  const time = (ms: number | null): string => (ms === null ? 'NULL' : timeIn(zone, ms));
  return {
    columns: [
      ...'JobId Label Timestamp DbName State AllowLoad ReplicationNum RestoreObjs CreateTime'.split(
        ' ',
      ),
      ...'MetaPreparedTime SnapshotFinishedTime DownloadFinishedTime FinishedTime UnfinishedTasks'.split(
        ' ',
      ),
      ...'Progress TaskErrMsg Status Timeout'.split(' '),
    ],
    rows: last.map(one => {
      const state = isLeader ? one.state : (ON_OTHERS[one.state] ?? one.state);
      return [
        state === 'PENDING' ? '-1' : String(one.id),
        one.name,
        one.timestamp,
        one.database,
        state,
        'false',
        String(one.replicas),
        one.tables?.map(({ from }) => from).join(', ') ?? one.made.join(', '),
        time(one.created),
        'NULL',
        'NULL',
        'NULL',
        time(one.finished),
        ...(isLeader ? taskColumns(one, state in ON_OTHERS) : ['', '', '']),
        one.status,
        String(one.timeout),
      ];
    }),
  };
}
