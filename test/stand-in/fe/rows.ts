import { SHUTTING_DOWN } from '../be/heartbeat-message.ts';
import { timeIn } from '../process/clock.ts';
import { isAtLeast } from '../process/release.ts';
import { zoneOfRows } from '../releases.ts';
import { type Backend, type ClusterState, emptyState, type Frontend } from './cluster-state.ts';

export interface Table {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** The FE that builds the rows, and the session that asked. */
export interface Viewer {
  readonly release: string;
  /** Time zone of the session that asked. */
  readonly time_zone: string;
  readonly cluster_id: string;
  readonly host: string;
  readonly http_port: number;
  readonly journal_index: number;
  /** Host of the leader; null while this FE knows none, and then no FE counts as joined. */
  readonly leader: string | null;
}

const time = ({ release, time_zone }: Viewer, ms: number | null, none = 'NULL'): string =>
  ms === null ? none : timeIn(zoneOfRows(release, time_zone), ms);

/** Rows of SHOW FRONTENDS and SHOW PROC '/frontends' (FrontendsProcNode.java); 3.5 put Id first. */
export function frontendRows(state: ClusterState, viewer: Viewer): Table {
  const withId = isAtLeast(viewer.release, '3.5.0');
  const columns =
    'Name IP EditLogPort HttpPort QueryPort RpcPort Role ClusterId Join Alive ReplayedJournalId LastHeartbeat IsHelper ErrMsg StartTime Version';
  return {
    columns: `${withId ? 'Id ' : ''}${columns}`.split(' '),
    rows: (withId
      ? state.frontends
      : [...state.frontends].sort((a, b) => (a.name < b.name ? 1 : -1))
    ).map(fe => (withId ? [String(fe.id), ...frontendRow(fe, viewer)] : frontendRow(fe, viewer))),
  };
}

function frontendRow(fe: Frontend, viewer: Viewer): readonly string[] {
  const self = fe.host === viewer.host;
  return [
    fe.name,
    fe.host,
    String(fe.edit_log_port),
    String(viewer.http_port),
    String(fe.query_port),
    String(fe.rpc_port),
    fe.host === viewer.leader ? 'LEADER' : fe.role,
    viewer.cluster_id,
    String(fe.joined && viewer.leader !== null),
    String(self || fe.alive),
    String(self ? viewer.journal_index : fe.replayed),
    time(viewer, fe.last_heartbeat),
    String(fe.role === 'FOLLOWER'),
    fe.error,
    fe.alive ? time(viewer, fe.start_time) : 'NULL',
    fe.version ?? 'NULL',
  ];
}

/** Rows of SHOW BACKENDS and SHOW PROC '/backends' (BackendsProcDir.java). */
export function backendRows(state: ClusterState, viewer: Viewer): Table {
  const { release } = viewer;
  const columns = [
    ...'BackendId IP HeartbeatPort BePort HttpPort BrpcPort LastStartTime LastHeartbeat Alive'.split(
      ' ',
    ),
    ...'SystemDecommissioned ClusterDecommissioned TabletNum DataUsedCapacity AvailCapacity TotalCapacity'.split(
      ' ',
    ),
    ...'UsedPct MaxDiskUsedPct ErrMsg Version Status DataTotalCapacity DataUsedPct CpuCores'.split(
      ' ',
    ),
    ...(isAtLeast(release, '3.3.4') ? ['MemLimit'] : []),
    ...'NumRunningQueries MemUsedPct CpuUsedPct'.split(' '),
    ...(isAtLeast(release, '3.3.0') ? ['DataCacheMetrics'] : []),
    ...(isAtLeast(release, '3.2.8') ? ['Location'] : []),
    ...(isAtLeast(release, '3.4.0') ? ['StatusCode'] : []),
    ...(state.run_mode === 'shared_data' ? WORKER : []),
  ];
  const rows = state.backends
    .filter(be => be.kind === 'backend')
    .map(be => [
      ...backendRow(be, viewer),
      ...(state.run_mode === 'shared_data' ? worker(be) : []),
    ]);
  return { columns, rows };
}

/** How StarManager knows a node. It gives it a number of its own after the first heartbeat. */
const WORKER = ['StarletPort', 'WorkerId', 'WarehouseName'];
const worker = ({ id, starlet_port }: Backend): readonly string[] => [
  String(starlet_port),
  String(starlet_port === 0 ? -1 : id - emptyState.next_id + 1),
  'default_warehouse',
];

/** Rows of SHOW WAREHOUSES: the open edition has one (WarehouseManager.java). */
export const warehouseRows = ({ backends }: ClusterState): Table => ({
  columns: [
    ...'Id Name State NodeCount CurrentClusterCount MaxClusterCount StartedClusters RunningSql QueuedSql'.split(
      ' ',
    ),
    ...'CreatedOn ResumedOn UpdatedOn Property Comment'.split(' '),
  ],
  rows: [
    [
      '0',
      'default_warehouse',
      'AVAILABLE',
      String(backends.length),
      '1',
      '1',
      '1',
      '0',
      '0',
      '',
      '',
      '',
      '',
    ].concat('An internal warehouse init after FE is ready'),
  ],
});

/**
 * A real BE sends its second report a minute after its start. Only a BE that has lost data takes that long here, or each
 * story would wait for it after each start.
 */
const lastTabletReport = ({
  last_heartbeat,
  last_start_time,
  has_started_empty,
}: Backend): number | null =>
  last_heartbeat === null || last_start_time === null || has_started_empty === true
    ? last_heartbeat
    : Math.max(last_heartbeat, last_start_time + 60_000);

function backendRow(be: Backend, viewer: Viewer): readonly string[] {
  const { release } = viewer;
  const used = be.disk_total === 0 ? 0 : (100 * (be.disk_total - be.disk_free)) / be.disk_total;
  return [
    ...[be.id, be.host, be.heartbeat_port, be.be_port, be.http_port, be.brpc_port].map(String),
    time(viewer, be.last_start_time),
    time(viewer, be.last_heartbeat),
    String(be.alive),
    String(be.decommissioned),
    'false',
    String(be.tablets),
    '0.000 B',
    size(be.disk_free, ' '),
    size(be.disk_total, ' '),
    `${used.toFixed(2)} %`,
    `${used.toFixed(2)} %`,
    be.error,
    be.version,
    JSON.stringify({ lastSuccessReportTabletsTime: time(viewer, lastTabletReport(be), 'N/A') }),
    size(be.disk_total === 0 ? 0 : be.disk_free, ' '),
    '0.00 %',
    String(be.cpu_cores),
    ...(isAtLeast(release, '3.3.4') ? [size(be.mem_limit, '')] : []),
    '0',
    '0.00 %',
    '0.0 %',
    ...(isAtLeast(release, '3.3.0') ? ['N/A'] : []),
    ...(isAtLeast(release, '3.2.8') ? [be.location] : []),
    ...(isAtLeast(release, '3.4.0') ? [statusCode(be)] : []),
  ];
}

function statusCode(be: Backend): string {
  if (be.alive) return 'OK';
  if (be.error === SHUTTING_DOWN) return 'SHUTDOWN';
  return be.error === '' ? 'CONNECTING' : 'DISCONNECTED';
}

export function size(bytes: number, gap: string): string {
  const units = ['B', 'KB', 'MB', 'GB', 'TB'];
  const power = bytes < 1024 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(3)}${gap}${units[power]}`;
}

/** Rows of SHOW COMPUTE NODES (ComputeNodeProcDir.java). */
export function computeNodeRows(state: ClusterState, viewer: Viewer): Table {
  const { release } = viewer;
  const columns = [
    ...'ComputeNodeId IP HeartbeatPort BePort HttpPort BrpcPort LastStartTime LastHeartbeat Alive'.split(
      ' ',
    ),
    ...'SystemDecommissioned ClusterDecommissioned ErrMsg Version CpuCores'.split(' '),
    ...(isAtLeast(release, '3.3.4') ? ['MemLimit'] : []),
    ...'NumRunningQueries MemUsedPct CpuUsedPct'.split(' '),
    ...(isAtLeast(release, '3.3.0') ? ['DataCacheMetrics'] : []),
    'HasStoragePath',
    ...(isAtLeast(release, '3.4.0') ? ['StatusCode'] : []),
    ...(state.run_mode === 'shared_data' ? [...WORKER, 'TabletNum'] : []),
  ];
  const rows = state.backends
    .filter(node => node.kind === 'compute node')
    .map(node => [
      ...[
        node.id,
        node.host,
        node.heartbeat_port,
        node.be_port,
        node.http_port,
        node.brpc_port,
      ].map(String),
      time(viewer, node.last_start_time),
      time(viewer, node.last_heartbeat),
      ...[node.alive, node.decommissioned, false, node.error, node.version, node.cpu_cores].map(
        String,
      ),
      ...(isAtLeast(release, '3.3.4') ? [size(node.mem_limit, '')] : []),
      '0',
      '0.00 %',
      '0.0 %',
      ...(isAtLeast(release, '3.3.0') ? ['N/A'] : []),
      // Only an FE of a shared-data cluster takes this from heartbeats (ComputeNode.handleHbResponse).
      String(state.run_mode === 'shared_data' && node.has_storage),
      ...(isAtLeast(release, '3.4.0') ? [statusCode(node)] : []),
      ...(state.run_mode === 'shared_data' ? [...worker(node), String(node.tablets)] : []),
    ]);
  return { columns, rows };
}
