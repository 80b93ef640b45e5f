import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { showsUseOfPartitions } from '../releases.ts';
import type { Backend, ClusterState } from './cluster-state.ts';
import type { Table } from './rows.ts';
import { SqlError } from './sql-error.ts';
import type { Statement } from './statement.ts';
import { countTablets, hasShop, mainReplicas, total } from './tablets.ts';
import { isUnhealthy } from './written-tables.ts';

/** A table or a materialized view. */
interface Defined {
  readonly database: string;
  readonly table: string;
  readonly type: 'OLAP' | 'MATERIALIZED_VIEW';
  /** How many replicas its partition should have. */
  readonly replicas: number;
}

/** Nearly all tablets of the stand-in are in this table. */
const MAIN = { database: 'shop', table: 'orders' };

/** StarRocks makes 13 tables there as soon as a cluster has a BE, and sets their replicas by the number of BEs. */
export const STATISTICS = '_statistics_';

/** More tables of users, without data: `shop.notes=1 shop.tags=2`. `none`: not even the first one, as in a new cluster. */
const others = [...(process.env['STANDIN_TABLES'] ?? '').matchAll(/([^ .]+)\.(\S+)=(\d+)/g)].map(
  ([, database = '', table = '', replicas]): Defined => ({
    database,
    table,
    type: 'OLAP',
    replicas: Number(replicas),
  }),
);

/** A table of a client has an id of its own, and the others have one by their place. */
export const tableIdOf = (state: ClusterState, { database, table }: Defined, at: number): number =>
  state.databases?.[database]?.[table]?.id ?? FIRST_TABLE + at;

export function definedTables(state: ClusterState): readonly Defined[] {
  const replicas = others.find(isMain)?.replicas ?? mainReplicas(state);
  const written = Object.entries(state.databases ?? {}).flatMap(([database, tables]) =>
    Object.entries(tables).map(
      ([table, { backends, replicas }]): Defined => ({
        database,
        table,
        type: 'OLAP',
        replicas: backends.length === 0 ? 0 : replicas,
      }),
    ),
  );
  const materialized = (state.views ?? []).flatMap(({ database, table, type, text }): Defined[] => {
    const replicas = Number(/"replication_num" = "(\d+)"/.exec(text)?.[1] ?? 1);
    return type === 'VIEW' ? [] : [{ database, table, type, replicas }];
  });
  const backends = state.backends.filter(be => be.kind === 'backend').length;
  const own: Defined = {
    database: STATISTICS,
    table: 'column_statistics',
    type: 'OLAP',
    replicas: Math.min(3, backends),
  };
  const more = [...(backends > 0 ? [own] : []), ...written, ...materialized];
  if (!hasShop) return more;
  return [
    { ...MAIN, type: 'OLAP', replicas },
    { ...MAIN, table: `${MAIN.table}_by_day`, type: 'MATERIALIZED_VIEW', replicas },
    ...others.filter(one => !isMain(one)),
    ...more,
  ];
}

const isMain = ({ database, table }: Pick<Defined, 'database' | 'table'>): boolean =>
  database === MAIN.database && table === MAIN.table;

/** `ALTER TABLE … SET ("replication_num" = …)`, also for all partitions. */
export function setReplicas(
  state: ClusterState,
  { database, table, replicas }: Pick<Defined, 'database' | 'table' | 'replicas'>,
): ClusterState {
  if (isMain({ database, table })) return { ...state, replication_num: replicas };
  const written = state.databases?.[database]?.[table];
  if (written === undefined)
    throw new SqlError(`Getting analyzing error. Detail message: Unknown table '${table}'.`);
  if (written.properties?.['colocate_with'])
    throw new SqlError(`table ${table} is colocate table, cannot change replicationNum`);
  const stay = state.backends
    .filter(be => written.backends.includes(be.id))
    .toSorted((a, b) => rank(a) - rank(b));
  const backends = stay.slice(0, replicas).map(({ id }) => id);
  const tables = {
    ...state.databases?.[database],
    [table]: { ...written, backends, replicas, names_replicas: true },
  };
  return { ...state, databases: { ...state.databases, [database]: tables } };
}

const rank = ({ alive, decommissioned }: Backend): number =>
  Number(!alive) + Number(decommissioned);

/**
 * Throws SqlError if BEs leave that a table needs (SystemInfoService.decommissionBackend).
 * @param state in which they are decommissioned
 */
export function checkReplicas(state: ClusterState): void {
  if (state.run_mode === 'shared_data') return;
  const left = state.backends.filter(
    be => be.kind === 'backend' && be.alive && !be.decommissioned,
  ).length;
  const wide = definedTables(state).find(
    ({ database, replicas }) => database !== STATISTICS && replicas > left,
  );
  if (wide === undefined) return;
  const why = `because the table ${wide.database}.${wide.table} requires ${wide.replicas} replicas.`;
  throw new SqlError(`It will cause insufficient BE number if these BEs are decommissioned ${why}`);
}

export const databasesOf = (state: ClusterState): readonly string[] => [
  ...new Set([
    ...definedTables(state).map(({ database }) => database),
    ...Object.keys(state.databases ?? {}),
  ]),
];
export const FIRST_DATABASE = 10_001;
const FIRST_TABLE = 9001;
/** The id of the one partition of each table. */
export const PARTITION = 12_001;
const FIRST_VIEW = 11_901;
/** Id, name and number of tables. None of these tables has tablets. */
const BUILT_IN = [
  ['1', 'information_schema', '58'],
  ['100', 'sys', '6'],
] as const;

/** Rows of SHOW PROC '/dbs' and below; null for a path that it does not know. */
export function databaseFolder(
  state: ClusterState,
  path: string,
  release: string = RECOMMENDED_RELEASE,
): Table | null {
  const names = databasesOf(state);
  const tables = definedTables(state);
  const [, databaseId, tableId, end] =
    /^dbs(?:\/(\d+)(?:\/(\d+)(\/(?:temp_)?partitions|\/index_schema))?)?$/.exec(path) ?? [];
  if (path === 'dbs') return databaseRows(state, names, tables);
  const database =
    names[Number(databaseId) - FIRST_DATABASE] ?? BUILT_IN.find(([id]) => id === databaseId)?.[1];
  if (database === undefined) return null;
  if (end === undefined) return tableRows(state, database);
  const table = tables.find((one, at) => tableIdOf(state, one, at) === Number(tableId));
  if (table === undefined) return null;
  if (end === '/index_schema') return indexRows(state, table, Number(tableId));

  const { columns, rows } =
    end === '/partitions'
      ? partitionRows(table, tabletsOf(state, table)[0]?.version, dataSizeOf(state, table))
      : { ...partitionRows(table), rows: [] };
  const times = showsUseOfPartitions(release) ? ['LastUpdateTime', 'LastAccessTime'] : [];
  return {
    columns: [...columns, ...times],
    rows: rows.map(row => [...row, ...times.map(() => 'NULL')]),
  };
}

/** Rows of SHOW PROC '/statistic'; the last one is the total (StatisticProcDir.java). */
export function statisticRows(state: ClusterState): Table {
  const columns =
    'DbId DbName TableNum PartitionNum IndexNum TabletNum ReplicaNum UnhealthyTabletNum InconsistentTabletNum CloningTabletNum ErrorStateTabletNum';
  const main = countTablets(state);
  const own = databasesOf(state).flatMap((name, at) => {
    if (main.tablets === 0 && state.databases?.[name] === undefined) return [];
    const tables = definedTables(state).filter(({ database }) => database === name).length;
    // A table of a client has one tablet.
    const written = Object.values(state.databases?.[name] ?? {});
    const counts = [
      written.length,
      written.flatMap(one => one.backends).length,
      written.filter(one => isUnhealthy(state, one)).length,
    ];
    const isMainDatabase = name === (hasShop ? MAIN.database : STATISTICS);
    const more = isMainDatabase ? [main.tablets, main.replicas, main.unhealthy] : [];
    const all = counts.map((count, column) => count + (more[column] ?? 0));
    return [[FIRST_DATABASE + at, name, tables, tables, tables, ...all, 0, 0, 0]];
  });
  const none = Array.from({ length: 9 }, () => 0);
  const rows = [...own, ...BUILT_IN.map(([id, name]) => [id, name, ...none])];
  const sum = none.map((_, column) =>
    rows.reduce((total, row) => total + Number(row[column + 2]), 0),
  );
  return {
    columns: columns.split(' '),
    rows: [...rows, ['Total', rows.length, ...sum]].map(row => row.map(String)),
  };
}

/** DbsProcDir.java */
const databaseRows = (
  { quotas }: ClusterState,
  names: readonly string[],
  tables: readonly Defined[],
): Table => ({
  columns: ['DbId', 'DbName', 'TableNum', 'Quota', 'LastConsistencyCheckTime', 'ReplicaQuota'],
  rows: [
    ...names.map((name, at) => [
      FIRST_DATABASE + at,
      name,
      tables.filter(({ database }) => database === name).length,
    ]),
    ...BUILT_IN,
  ].map(row => {
    const { DATA = '8388608.000 TB', REPLICA = '9223372036854775807' } =
      quotas?.[String(row[1])] ?? {};
    return [...row.map(String), DATA, 'NULL', REPLICA];
  }),
});

/** TablesProcDir.java */
const tableRows = (state: ClusterState, name: string): Table => ({
  columns: [
    ...'TableId TableName IndexNum PartitionColumnName PartitionNum State Type LastConsistencyCheckTime'.split(
      ' ',
    ),
    ...'ReplicaCount PartitionType StoragePath'.split(' '),
  ],
  rows: [
    ...definedTables(state).flatMap((one, at) => {
      const row = [
        tableIdOf(state, one, at),
        one.table,
        1,
        '',
        1,
        'NORMAL',
        one.type,
        'NULL',
        one.replicas,
      ];
      return one.database === name ? [[...row, 'UNPARTITIONED', 'NULL'].map(String)] : [];
    }),
    ...(state.views ?? []).flatMap(({ database, table, type }, at) =>
      database === name && type === 'VIEW'
        ? [
            [
              FIRST_VIEW + at,
              table,
              'NULL',
              'NULL',
              1,
              'NULL',
              type,
              'NULL',
              0,
              'UNPARTITIONED',
              'NULL',
            ].map(String),
          ]
        : [],
    ),
  ],
});

/** IndexInfoProcDir.java */
function indexRows(state: ClusterState, { database, table }: Defined, id: number): Table {
  const version = state.databases?.[database]?.[table]?.schema_version ?? 0;
  return {
    columns:
      'IndexId IndexName SchemaVersion SchemaHash ShortKeyColumnCount StorageType Keys'.split(' '),
    rows: [[id + 1, table, version, 1_908_738_173, 1, 'COLUMN', 'DUP_KEYS(id)'].map(String)],
  };
}

/** Counts all replicas (MaterializedIndex.getDataSize). */
export const dataBytesOf = (
  { databases }: ClusterState,
  { database, table, replicas }: Defined,
): number => 8 * replicas * (databases?.[database]?.[table]?.rows.length ?? 0);

function dataSizeOf(state: ClusterState, table: Defined): string {
  const bytes = dataBytesOf(state, table);
  return bytes < 1024 ? `${bytes}B` : `${Number((bytes / 1024).toFixed(1))}KB`;
}

/** PartitionsProcDir.java */
const partitionRows = ({ table, replicas }: Defined, version = 2, size = '0B'): Table => ({
  columns: [
    ...'PartitionId PartitionName VisibleVersion VisibleVersionTime VisibleVersionHash State PartitionKey'.split(
      ' ',
    ),
    ...'Range DistributionKey Buckets ReplicationNum StorageMedium CooldownTime LastConsistencyCheckTime'.split(
      ' ',
    ),
    ...'DataSize StorageSize IsInMemory RowCount DataVersion VersionEpoch VersionTxnType TabletBalanced'.split(
      ' ',
    ),
  ],
  rows: [
    [
      String(PARTITION),
      table,
      String(version),
      '2026-12-18 03:56:50',
      '0',
      'NORMAL',
      '',
      '',
      'id',
      '3',
      String(replicas),
      'HDD',
      '9999-12-31 23:59:59',
      'NULL',
      size,
      size,
      'false',
      '0',
      '2',
      '1',
      'TXN_NORMAL',
      'true',
    ],
  ],
});

interface Replica {
  readonly tablet: number;
  readonly be: number;
  readonly status: string;
  /** How many writes it lacks. */
  readonly behind?: number;
}

/**
 * Rows of ADMIN SHOW REPLICA STATUS (MetadataViewer.java). The state holds only the number of replicas of each BE, so
 * those of the main table lie side by side, tablet after tablet.
 */
export function replicaStatusRows(
  state: ClusterState,
  { database, table, but }: Extract<Statement, { readonly kind: 'replicaStatus' }>,
): Table {
  const defined = definedTables(state).find(
    one => one.database === database && one.table === table,
  );
  if (defined?.type !== 'OLAP')
    throw new SqlError(
      `Getting analyzing error. Detail message: Table does not exist or is not OLAP table: ${table}.`,
    );
  const written = state.databases?.[database]?.[table];
  const holders = state.backends.filter(be => be.kind === 'backend').map(({ id }) => id);
  const backends = written?.backends ?? holders.slice(0, defined.replicas);
  const tablet = ownTablet(state, defined);
  const there = isMain(defined)
    ? mainTablets(state)
    : writtenTablets(state, tablet, backends, written?.behind);
  const tablets = isMain(defined)
    ? Array.from({ length: countTablets(state).tablets }, (_, at) => 20_000 + at)
    : [tablet];
  const isWanted = (status: string): boolean => status !== but;
  const missing = tablets.flatMap(tablet => {
    const count = there.filter(one => one.tablet === tablet).length;
    return Array.from({ length: Math.max(0, defined.replicas - count) }, () => missingRow(tablet));
  });
  return {
    columns: [
      ...'TabletId ReplicaId BackendId Version LastFailedVersion LastSuccessVersion CommittedVersion'.split(
        ' ',
      ),
      ...'SchemaHash VersionNum IsBad IsSetBadForce State Status'.split(' '),
    ],
    rows: [
      ...there.filter(({ status }) => isWanted(status)).map(replicaRow),
      ...(isWanted('MISSING') ? missing : []),
    ],
  };
}

/** Returns the id of the one tablet that each table has, apart from the main one. */
const ownTablet = (state: ClusterState, { database, table }: Defined): number =>
  19_000 + definedTables(state).findIndex(one => one.database === database && one.table === table);

interface Tablet {
  readonly id: number;
  readonly version: number;
  readonly isUnhealthy: boolean;
  readonly replicas: readonly { readonly be: number; readonly behind: number }[];
}

/** Returns those tablets of a table that SHOW PROC '/statistic' counts. Of the main table, the last ones lack replicas. */
export function tabletsOf(state: ClusterState, defined: Defined): readonly Tablet[] {
  const written = state.databases?.[defined.database]?.[defined.table];
  if (written !== undefined) {
    const replicas = written.backends.map(be => ({ be, behind: written.behind?.[be] ?? 0 }));
    return [
      {
        id: ownTablet(state, defined),
        version: written.rows.length + 1,
        isUnhealthy: isUnhealthy(state, written),
        replicas,
      },
    ];
  }
  if (hasShop ? !isMain(defined) : defined.database !== STATISTICS) return [];
  const { tablets, unhealthy } = countTablets(state);
  const all = mainTablets(state);
  return Array.from({ length: tablets }, (_, at) => ({
    id: 20_000 + at,
    version: 2,
    isUnhealthy: at >= tablets - unhealthy,
    replicas: all.flatMap(({ tablet, be }) => (tablet === 20_000 + at ? { be, behind: 0 } : [])),
  }));
}

function mainTablets({ backends }: ClusterState): readonly Replica[] {
  let next = 0;
  return backends
    .filter(be => be.kind === 'backend')
    .flatMap(({ id, alive, decommissioned, tablets }) =>
      Array.from({ length: tablets }, () => ({
        tablet: 20_000 + (next++ % total),
        be: id,
        status: alive && !decommissioned ? 'OK' : 'DEAD',
      })),
    );
}

const writtenTablets = (
  { backends }: ClusterState,
  tablet: number,
  ids: readonly number[],
  behind: Readonly<Record<number, number>> = {},
): readonly Replica[] =>
  backends
    .filter(({ id }) => ids.includes(id))
    .map(({ id, alive, decommissioned }) => ({
      tablet,
      be: id,
      behind: behind[id] ?? 0,
      status: alive && !decommissioned ? (id in behind ? 'VERSION_ERROR' : 'OK') : 'DEAD',
    }));

const replicaRow = ({ tablet, be, status, behind = 0 }: Replica): readonly string[] => [
  String(tablet),
  String(tablet + be),
  String(be),
  '2',
  behind > 0 ? String(2 + behind) : '-1',
  '2',
  String(2 + behind),
  '1',
  '1',
  'false',
  'false',
  'NORMAL',
  status,
];

/** StarRocks forgets two of its values, so the status stands below IsSetBadForce. */
const missingRow = (tablet: number): readonly string[] => [
  String(tablet),
  ...Array.from({ length: 7 }, () => '-1'),
  'NULL',
  'NULL',
  'MISSING',
];
