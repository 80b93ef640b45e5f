/** How the FEs of a site answer the statements that read. */
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import {
  dayOf,
  isRunning,
  type Node,
  nodesOfKind,
  type Site,
  servesQueries,
  type Table,
} from './site.ts';

type Row = Readonly<Record<string, string>>;

export interface Session {
  readonly host: string;
  /** `forward_to_leader` */
  forwards: boolean;
}

/** The program has sent something that this model does not know. Unlike a SqlFailure, it ends the test. */
export const unknownStatements: string[] = [];

const DEFAULT_SETTINGS: Row = {
  tablet_sched_max_scheduling_tablets: '10000',
  tablet_sched_max_balancing_tablets: '500',
  tablet_sched_disable_balance: 'false',
  tablet_sched_disable_colocate_balance: 'false',
  metadata_ignore_unknown_operation_type: 'false',
  checkpoint_only_on_leader: 'false',
};

export const settingsOf = ({ frontends }: Site, host: string): Row => ({
  ...DEFAULT_SETTINGS,
  ...frontends[host]?.settings,
});

export const FE_METRICS = `jvm_heap_size_bytes{type="max"} 1000
jvm_heap_size_bytes{type="used"} 100
starrocks_fe_connection_total 1
`;

const BE_METRICS: Row = {
  disks_state: '1',
  disks_total_capacity: '1000000000000',
  max_tablet_rowset_num: '1',
};

const VERSION = 7;
const FIRST_TABLE_ID = 100;
/** `tablet_sched_be_down_tolerate_time_s`: only then does StarRocks count the tablets of a dead BE as unhealthy. */
const TOLERATED_MS = 900_000;

const timeText = (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace('T', ' ');

function heartbeatColumns({ heartbeats }: Site, { key, host }: Node) {
  const { isAlive = false, atMs = 0, startedMs = 0, release = '' } = heartbeats[key] ?? {};
  const columns = {
    IP: host,
    Alive: String(isAlive),
    LastHeartbeat: timeText(atMs),
    ErrMsg: isAlive ? '' : 'java.net.ConnectException: Connection refused',
    Version: `${release}-abc1234`,
  };
  return { columns, started: timeText(startedMs) };
}

const frontendRows = (site: Site): Row[] =>
  nodesOfKind(site, 'follower', 'observer').map(node => {
    const { columns, started } = heartbeatColumns(site, node);
    return {
      Name: `${node.host}_9010`,
      ...columns,
      EditLogPort: '9010',
      QueryPort: '9030',
      Role: site.leader === node.host ? 'LEADER' : node.kind.toUpperCase(),
      ClusterId: site.machines[node.host]?.fe.cluster_id ?? '',
      Join: 'true',
      ReplayedJournalId: '1000',
      StartTime: started,
    };
  });

const backendRows = (site: Site): Row[] =>
  nodesOfKind(site, 'be').map(node => {
    const { columns, started } = heartbeatColumns(site, node);
    return {
      BackendId: node.id,
      ...columns,
      HeartbeatPort: String(9050 + node.index),
      BePort: String(9060 + node.index),
      HttpPort: String(8040 + node.index),
      BrpcPort: String(8060 + node.index),
      LastStartTime: started,
      SystemDecommissioned: 'false',
      ClusterDecommissioned: 'false',
      TabletNum: String(
        site.tables.flatMap(({ tablets }) => tablets).filter(ids => ids.includes(node.id)).length,
      ),
      MaxDiskUsedPct: '12.00 %',
      Status: `{"lastSuccessReportTabletsTime":"${columns.LastHeartbeat}"}`,
    };
  });

const heartbeatOf = (site: Site, id: string) =>
  site.heartbeats[site.nodes.find(node => node.id === id)?.key ?? ''];

function statisticRows(site: Site): Row[] {
  const isGivenUp = (id: string): boolean => {
    const { isAlive = false, atMs = 0 } = heartbeatOf(site, id) ?? {};
    return !isAlive && site.nowMs - atMs > TOLERATED_MS;
  };
  const tablets = site.tables.flatMap(table => table.tablets);
  const counts = {
    TabletNum: String(tablets.length),
    UnhealthyTabletNum: String(
      tablets.filter(ids => ids.some(id => isGivenUp(id) || site.lagging.includes(id))).length,
    ),
    InconsistentTabletNum: '0',
    ErrorStateTabletNum: '0',
  };
  return [
    { DbId: '1', DbName: 'shop', ...counts },
    { DbId: 'Total', DbName: '1', ...counts },
  ];
}

const tableRows = ({ tables }: Site): Row[] =>
  tables.map(({ name, replicas, tablets, trait }, at) => ({
    TableId: String(FIRST_TABLE_ID + at),
    TableName: name,
    Type: trait === 'materialized view' ? 'MATERIALIZED_VIEW' : 'OLAP',
    ReplicaCount: String(replicas * tablets.length),
  }));

const colocationRows = ({ tables }: Site): Row[] =>
  tables.flatMap(({ name, trait }, at) =>
    trait === 'colocated'
      ? {
          GroupId: `1.${at}`,
          GroupName: `1_${name}`,
          TableIds: String(FIRST_TABLE_ID + at),
          TableNames: name,
        }
      : [],
  );

const rangeOfToday = (site: Site): string =>
  `[types: [DATE]; keys: [${dayOf(site, 0)}]; ..types: [DATE]; keys: [${dayOf(site, 1)}]; )`;

const partitionRow = (site: Site, { name, replicas, tablets, trait }: Table): Row => ({
  PartitionId: '1',
  PartitionName: name,
  PartitionKey: trait === 'daily partitions' ? 'day' : '',
  Range: trait === 'daily partitions' ? rangeOfToday(site) : '',
  ReplicationNum: String(replicas),
  Buckets: String(tablets.length),
  VisibleVersion: String(VERSION),
});

const replicaRows = (site: Site, table: Table): Row[] =>
  table.tablets.flatMap((ids, at) =>
    ids.map(id => {
      const lags = site.lagging.includes(id);
      return {
        TabletId: String(1000 * (1 + site.tables.indexOf(table)) + at),
        BackendId: id,
        Version: String(lags ? VERSION - 1 : VERSION),
        LastFailedVersion: String(lags ? VERSION : -1),
        CommittedVersion: String(VERSION),
        IsBad: 'false',
        State: 'NORMAL',
        Status: heartbeatOf(site, id)?.isAlive !== true ? 'DEAD' : lags ? 'VERSION_ERROR' : 'OK',
      };
    }),
  );

const noLeader = (): SqlFailure =>
  new SqlFailure('no-leader', 'StarRocks answers: Internal error processing forward');

function fromLeader(site: Site, rows: () => Row[]): Row[] {
  if (site.leader === null) throw noLeader();
  return rows();
}

function aboutTablets(site: Site, session: Session, rows: () => Row[]): Row[] {
  if (site.hidden.tablets) throw new SqlFailure('timeout', 'no answer within 20 s');
  return session.forwards ? fromLeader(site, rows) : rows();
}

function query(site: Site, rows: () => Row[]): Row[] {
  if (!servesQueries(site)) throw noLeader();
  return rows();
}

/** Each BE that the leader takes for alive runs a part of such a query. */
function queryOnBackends(site: Site, rowsOf: (id: string) => Row[]): Row[] {
  const asked = nodesOfKind(site, 'be').filter(({ key }) => site.heartbeats[key]?.isAlive === true);
  if (!asked.every(node => isRunning(site, node)))
    throw new SqlFailure('timeout', 'no answer within 20 s');
  return query(site, () => asked.flatMap(({ id }) => rowsOf(id)));
}

type Answer = (site: Site, session: Session, match: RegExpExecArray) => Row[];

const ANSWERS: readonly (readonly [RegExp, Answer])[] = [
  [
    /^SET /,
    (_, session, { input }) => {
      session.forwards = input.includes('forward_to_leader = true');
      return [];
    },
  ],
  [/^SELECT 1$/, site => query(site, () => [{ 1: '1' }])],
  [/^SELECT @@system_time_zone$/, () => [{ '@@system_time_zone': 'Etc/UTC' }]],
  [/^SHOW PROC '\/transactions'$/, () => []],
  [/^SHOW PROCESSLIST$/, () => [{ User: 'root' }]],
  [/^SHOW PROPERTY FOR /, () => [{ Key: 'max_user_connections', Value: '1024' }]],
  [/^SHOW FRONTENDS$/, site => fromLeader(site, () => frontendRows(site))],
  [/^SHOW BACKENDS$/, site => fromLeader(site, () => backendRows(site))],
  [/^SHOW COMPUTE NODES$/, site => fromLeader(site, () => [])],
  [/^SHOW PROC '\/frontends'$/, frontendRows],
  [/^SHOW PROC '\/backends'$/, backendRows],
  [
    /^SHOW BACKEND BLACKLIST$/,
    (site, { host }) => {
      if (site.hidden.blacklists)
        throw new SqlFailure('no-privilege', 'Access denied; you need the BLACKLIST privilege');
      return (site.frontends[host]?.blacklist ?? []).map(id => ({
        BackendId: id,
        AddBlackListType: 'MANUAL',
      }));
    },
  ],
  [
    /^ADMIN SHOW FRONTEND CONFIG(?: LIKE '(\w+)%?')?$/,
    (site, { host }, [, prefix = '']) =>
      Object.entries(settingsOf(site, host))
        .filter(([name]) => name.startsWith(prefix))
        .map(([Key, Value]) => ({ Key, Value, AliasNames: '[]', IsMutable: 'true' })),
  ],
  [
    /^ADMIN EXECUTE ON FRONTEND .*nextVersion/,
    (site, session) =>
      aboutTablets(site, session, () => {
        const behind = site.isFromSnapshot ? site.tables.map(({ name }) => `shop.${name}`) : [];
        return [{ result: JSON.stringify({ behind, silent: [], ledMs: 0 }) }];
      }),
  ],
  [
    /^SHOW PROC '\/statistic'$/,
    (site, session) => aboutTablets(site, session, () => statisticRows(site)),
  ],
  [
    /^SHOW PROC '\/dbs'$/,
    (site, session) => aboutTablets(site, session, () => [{ DbId: '1', DbName: 'shop' }]),
  ],
  [/^SHOW PROC '\/dbs\/1'$/, tableRows],
  [
    /^SHOW PROC '\/dbs\/1\/(\d+)\/partitions'$/,
    (site, _, [, id]) =>
      site.tables
        .filter((_, at) => FIRST_TABLE_ID + at === Number(id))
        .map(table => partitionRow(site, table)),
  ],
  [/^SHOW PROC '\/dbs\/1\/\d+\/partitions\/1'$/, () => [{ IndexId: '1', State: 'NORMAL' }]],
  [
    /^SHOW PROC '\/dbs\/1\/(\d+)\/partitions\/1\/1(?:\/(\d+))?'$/,
    (site, _, [, id, tabletId]) =>
      site.tables
        .flatMap((table, at) =>
          FIRST_TABLE_ID + at === Number(id) ? replicaRows(site, table) : [],
        )
        .filter(row => tabletId === undefined || row['TabletId'] === tabletId)
        .map(row => ({
          ...row,
          LstFailedVersion: row['LastFailedVersion'] ?? '',
          IsErrorState: 'false',
        })),
  ],
  [
    /^SHOW PROC '\/statistic\/1'$/,
    site => {
      const ids = site.tables
        .flatMap(table => replicaRows(site, table))
        .flatMap(row => (row['Status'] === 'OK' ? [] : row['TabletId']));
      return [{ UnhealthyTablets: `[${ids.join(', ')}]`, ErrorStateTablets: '[]' }];
    },
  ],
  [/^SHOW PROC '\/colocation_group'$/, colocationRows],
  [
    /^SHOW PROC '\/colocation_group\/1\.(\d+)'$/,
    ({ tables }, _, [, at]) =>
      (tables[Number(at)]?.tablets ?? []).map(ids => ({ BackendIds: ids.join(', ') })),
  ],
  [
    /write_quorum.* information_schema\.tables_config/,
    site => {
      if (queryOnBackends(site, id => [{ id }]).length === 0)
        throw new SqlFailure('refused', 'Backend node not found');
      return site.tables.map(({ name, trait }) => ({
        TABLE_SCHEMA: 'shop',
        TABLE_NAME: name,
        QUORUM: trait === 'write_quorum ALL' ? 'ALL' : 'MAJORITY',
      }));
    },
  ],
  [
    /^ADMIN SHOW REPLICA STATUS FROM `shop`\.`(\w+)`.*?( WHERE STATUS != "OK")?$/,
    (site, _, [, name, onlyOdd]) =>
      site.tables
        .flatMap(table => (table.name === name ? replicaRows(site, table) : []))
        .filter(row => onlyOdd === undefined || row['Status'] !== 'OK'),
  ],
  [
    /information_schema\.be_configs/,
    site =>
      queryOnBackends(site, id => [
        { BE_ID: id, NAME: 'tablet_max_versions', VALUE: '1000', DEFAULT: '1000' },
      ]),
  ],
  [
    /information_schema\.be_metrics/,
    site =>
      queryOnBackends(site, id =>
        Object.entries(BE_METRICS).map(([NAME, VALUE]) => ({
          BE_ID: id,
          NAME,
          LABELS: 'path=/storage',
          VALUE,
        })),
      ),
  ],
  [
    /information_schema\.(?:routine_load_jobs|pipes|materialized_views)/,
    site => query(site, () => []),
  ],
  [
    /^SHOW PROC '\/(?:compute_nodes|backends\/\d+|tasks|cluster_balance\/pending_tablets)'$/,
    () => [],
  ],
  [/^SHOW (?:BACKUP|RESTORE|GLOBAL VARIABLES|VERBOSE VARIABLES)/, () => []],
];

/** @throws SqlFailure as a real FE would fail */
export function answerStatement(site: Site, session: Session, statement: string): Row[] {
  for (const [pattern, answer] of ANSWERS) {
    const match = pattern.exec(statement);
    if (match !== null) return answer(site, session, match);
  }
  unknownStatements.push(statement);
  throw new SqlFailure('refused', `The model does not know ${statement}`);
}
