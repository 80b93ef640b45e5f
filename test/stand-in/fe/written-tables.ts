import { now } from '../process/clock.ts';
import { isBlacklisted } from './blacklist.ts';
import { type ClusterState, majorityOf, serves } from './cluster-state.ts';
import type { Table } from './rows.ts';
import { SqlError } from './sql-error.ts';
import type { TableStatement } from './statement.ts';

/** A table that a client has made. */
export interface WrittenTable {
  /** Ids of the BEs with a replica; none if its rows are on object storage. */
  readonly backends: readonly number[];
  /** How many replicas its partition should have. */
  readonly replicas: number;
  /** Whether its definition names `replication_num`. If not, StarRocks shows the FE's current default there. */
  readonly names_replicas: boolean;
  /** Its rows have one column. */
  readonly rows: readonly number[];
  /** Without `replication_num`. */
  readonly properties?: Readonly<Record<string, string>>;
  readonly id: number;
  readonly partition: Partition;
  /** The columns of ADD COLUMN, beside `id`. */
  readonly added?: readonly AddedColumn[];
  /** The id of the next row, if `id` is AUTO_INCREMENT. */
  readonly next_auto_id?: number;
  /** Rises with each change of columns. */
  readonly schema_version?: number;
  /** By id of a BE, how many of the newest rows its replica lacks, because it was away when they were written. */
  readonly behind?: Readonly<Record<number, number>>;
}

/** A table has one. */
export interface Partition {
  readonly id: number;
  /** 1 when it is new; each load and each DELETE makes another one. */
  readonly version: number;
  /** When it got that version, in ms. */
  readonly time: number;
}

export interface AddedColumn {
  readonly name: string;
  readonly type: string;
  /** A generated column has a value in each row, and any other is NULL. */
  readonly has_values: boolean;
}

/** Tables, partitions, jobs and BEs get their ids from one counter. A table takes ids for its index and its tablet too. */
const IDS_PER_TABLE = 5;

/** Returns the state in which the ids of `newIds` are taken. */
export const afterNewIds = (state: ClusterState): ClusterState => ({
  ...state,
  next_id: state.next_id + IDS_PER_TABLE,
});

export const newIds = ({ next_id }: ClusterState): Pick<WrittenTable, 'id' | 'partition'> => ({
  id: next_id + 1,
  partition: { id: next_id + 3, version: 1, time: now() },
});

export const withNextVersion = (table: WrittenTable): WrittenTable => ({
  ...table,
  partition: { ...table.partition, version: table.partition.version + 1, time: now() },
});

/** Returns the state after a statement about tables; throws SqlError with StarRocks' text if it refuses. */
export function alterTables(state: ClusterState, statement: TableStatement): ClusterState {
  const { database } = statement;
  const { [database]: tables, ...others } = state.databases ?? {};
  if (statement.kind === 'dropDatabase') return { ...state, databases: others };
  if (statement.kind === 'createDatabase') {
    if (tables !== undefined && !statement.if_not_exists)
      throw new SqlError(`Can't create database '${database}'; database exists`, 1007);
    if (tables === undefined) needsVolume(state);
    return { ...state, databases: { ...state.databases, [database]: tables ?? {} } };
  }
  if (tables === undefined)
    throw new SqlError(`Getting analyzing error. Detail message: Unknown database '${database}'.`);
  const { [statement.table]: table, ...rest } = tables;
  if (statement.kind === 'dropTable')
    return { ...state, databases: { ...state.databases, [database]: rest } };
  const having = (changed: WrittenTable) => ({
    ...state,
    databases: { ...state.databases, [database]: { ...tables, [statement.table]: changed } },
  });
  switch (statement.kind) {
    case 'renameTable':
    case 'swapTables': {
      existing(table, statement.table);
      if (statement.kind === 'swapTables') existing(tables[statement.other], statement.other);
      else if (statement.other in tables)
        throw new SqlError(`Table name[${statement.other}] is already used`);
      return {
        ...state,
        databases: {
          ...state.databases,
          [database]: renamed(tables, statement.table, statement.other),
        },
      };
    }
    case 'createTable': {
      if (table !== undefined) return state;
      const { replication_num: named, ...properties } = statement.properties;
      const replicas = Number(named ?? statement.default_replicas ?? 3);
      const counts = {
        backends: placed(state, replicas),
        replicas,
        names_replicas: named !== undefined,
      };
      return afterNewIds(having({ ...counts, rows: [], properties, ...newIds(state) }));
    }
    case 'insertRow': {
      const written = withNextVersion(existing(table, statement.table));
      const { backends, rows, behind = {} } = written;
      needsNode(state);
      const chosen = aliveOf(state, backends).filter(id => !isBlacklisted(id));
      const needed =
        written.properties?.['write_quorum'] === 'ALL'
          ? backends.length
          : majorityOf(backends.length);
      const away = backends.filter(
        id => isBlacklisted(id) || !state.backends.some(be => be.id === id && serves(be)),
      );
      const late = backends.filter(id => away.includes(id) || behind[id] !== undefined);
      const isTaken = chosen.length >= needed && late.length < backends.length;
      if (state.run_mode === 'shared_nothing' && !isTaken)
        throw new SqlError(
          'Tablet lost replicas. Check if any backend is down or not. tablet_id: 20001',
        );
      return having({
        ...written,
        rows: [...rows, statement.row],
        behind: Object.fromEntries(late.map(id => [id, (behind[id] ?? 0) + 1])),
      });
    }
  }
}

/** Exchanges two names. Each table keeps its place. */
export const renamed = <T>(
  tables: Readonly<Record<string, T>>,
  one: string,
  other: string,
): Record<string, T> =>
  Object.fromEntries(
    Object.entries(tables).map(([name, table]) => [
      name === one ? other : name === other ? one : name,
      table,
    ]),
  );

/** It gets new ids, keeps its version with that version's time, and leaves its colocation group (RestoreJob.java). */
export function restoredTable(
  state: ClusterState,
  replicas: number,
  table: WrittenTable,
): WrittenTable {
  const { colocate_with: _, ...properties } = table.properties ?? {};
  const ids = newIds(state);
  const partition = { ...table.partition, id: ids.partition.id };
  return {
    ...table,
    id: ids.id,
    partition,
    backends: placed(state, replicas),
    replicas,
    behind: {},
    properties,
  };
}

/** Throws SqlError if there is no such table. */
export function withTable(
  state: ClusterState,
  { database, table }: { readonly database: string; readonly table: string },
  change: (table: WrittenTable) => WrittenTable,
): ClusterState {
  const tables = state.databases?.[database];
  const changed = change(existing(tables?.[table], table));
  return {
    ...state,
    databases: { ...state.databases, [database]: { ...tables, [table]: changed } },
  };
}

/**
 * Moves replicas away from BEs that are gone or leave, and copies rows to those that lack them.
 * @param repaired ids of the BEs whose turn it is
 * @param held tables whose replicas stay where they are
 */
export function repairedTables(
  state: ClusterState,
  repaired: readonly number[],
  held: readonly WrittenTable[],
): NonNullable<ClusterState['databases']> {
  const staying = state.backends.filter(
    be => be.kind === 'backend' && !be.gone && !be.decommissioned,
  );
  const repair = (table: WrittenTable): WrittenTable => {
    // A copy needs a replica on a living BE.
    if (aliveOf(state, table.backends).length === 0) return table;
    const free = staying
      .filter(be => serves(be) && !table.backends.includes(be.id))
      .map(({ id }) => id);
    const backends = table.backends.map(id =>
      held.includes(table) || staying.some(be => be.id === id) ? id : (free.shift() ?? id),
    );
    // A tablet gets one further replica in each round.
    if (backends.length < table.replicas) backends.push(...free.slice(0, 1));
    const stillBehind = ([id]: readonly [string, number]): boolean =>
      backends.includes(Number(id)) && !repaired.includes(Number(id));
    return {
      ...table,
      backends,
      behind: Object.fromEntries(Object.entries(table.behind ?? {}).filter(stillBehind)),
    };
  };
  return Object.fromEntries(
    Object.entries(state.databases ?? {}).map(([database, tables]) => [
      database,
      Object.fromEntries(Object.entries(tables).map(([name, table]) => [name, repair(table)])),
    ]),
  );
}

/** Whether a replica of the table's tablet lags or is missing, or all are on BEs that are gone. */
export const isUnhealthy = (
  state: ClusterState,
  { backends, replicas, behind = {} }: WrittenTable,
): boolean =>
  Object.keys(behind).length > 0 ||
  (backends.length > 0 &&
    (backends.length < replicas ||
      backends.every(id => state.backends.some(be => be.id === id && be.gone))));

/** Rows of information_schema.be_tablets about one table, whose rows are in one tablet. Only living BEs answer. */
export function replicaRows(
  state: ClusterState,
  { database, table }: { readonly database: string; readonly table: string },
): Table {
  const { backends, rows, behind = {} } = existing(state.databases?.[database]?.[table], table);
  const replicas = aliveOf(state, backends).map(id => {
    const count = rows.length - (behind[id] ?? 0);
    // A new tablet has version 1, and each load makes another one.
    return ['20001', String(id), String(count + 1), String(count)];
  });
  return { columns: ['TABLET_ID', 'BE_ID', 'MAX_VERSION', 'NUM_ROW'], rows: replicas };
}

/** Rows of SHOW DATABASES LIKE. */
export const databaseNames = ({ databases }: ClusterState, name: string): Table => ({
  columns: ['Database'],
  rows: Object.keys(databases ?? {}).flatMap(one => (one === name ? [[one]] : [])),
});

/** Counts different rows up to `last`. */
export function countedRows(
  state: ClusterState,
  {
    database,
    table,
    last,
  }: { readonly database: string; readonly table: string; readonly last: number },
): Table {
  const { backends, rows } = existing(state.databases?.[database]?.[table], table);
  needsNode(state);
  if (state.run_mode === 'shared_nothing' && aliveOf(state, backends).length === 0)
    throw new SqlError('20001 have no alive replicas');
  return { columns: ['found'], rows: [[String(new Set(rows.filter(row => row <= last)).size)]] };
}

function existing(table: WrittenTable | undefined, name: string): WrittenTable {
  if (table === undefined)
    throw new SqlError(`Getting analyzing error. Detail message: Unknown table '${name}'.`);
  return table;
}

const aliveOf = (state: ClusterState, ids: readonly number[]): readonly number[] =>
  state.backends.flatMap(({ id, alive }) => (alive && ids.includes(id) ? [id] : []));

/** A database on object storage belongs to a volume (ERR_NO_DEFAULT_STORAGE_VOLUME). */
function needsVolume({ run_mode, default_volume }: ClusterState): void {
  if (run_mode === 'shared_nothing' || default_volume !== null) return;
  throw new SqlError(
    'The default storage volume does not exist. A default storage volume can be created by following these steps: 1. Create a storage volume. 2. Set the storage volume as default',
    5506,
    '55000',
  );
}

/** Any node can read and write a table on object storage (ERR_NO_NODES_IN_WAREHOUSE). */
function needsNode({ run_mode, backends }: ClusterState): void {
  if (run_mode === 'shared_nothing' || backends.some(({ alive }) => alive)) return;
  throw new SqlError(
    'No alive backend or compute node in warehouse default_warehouse.',
    5905,
    '42000',
  );
}

/**
 * LocalMetastore.chosenBackendIdBySeq: a new table needs as many living BEs as it gets replicas. On object storage, it has
 * none.
 */
export function placed(state: ClusterState, replicas: number): readonly number[] {
  needsNode(state);
  const { run_mode, backends } = state;
  if (run_mode === 'shared_data') return [];
  const able = backends.flatMap(be =>
    be.kind === 'backend' && be.alive && !be.decommissioned ? [be.id] : [],
  );
  if (able.length >= replicas) return able.slice(0, replicas);
  throw new SqlError(
    `Table replication num should be less than or equal to the number of available BE nodes. You can change this default by setting the replication_num table properties. Current alive backend is [${able.join(',')}]. `,
  );
}
