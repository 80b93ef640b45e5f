import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { BackendRow, FrontendRow } from '#deploy/planner/world/nodes/status-rows.ts';
import type {
  InventoryContainer,
  RunningNode,
} from '#deploy/remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey, StorageDisk } from '#deploy/remote/starrocks/survey-types.ts';

export const frontend = (host: string, more: Partial<FrontendRow> = {}): FrontendRow => ({
  name: `${host}_9010_1795437612987`,
  host,
  edit_log_port: 9010,
  query_port: 9030,
  role: 'FOLLOWER',
  cluster_id: '1',
  join: true,
  alive: true,
  replayed_journal_id: 100,
  last_heartbeat: '2026-12-18 03:54:31',
  err_msg: '',
  start_time: '2026-12-18 03:00:00',
  version: '4.1.8-70d1c24',
  raw_columns: {},
  ...more,
});

export const backend = (host: string, more: Partial<BackendRow> = {}): BackendRow => ({
  id: `1${host.split('.').at(-1)?.padStart(4, '0')}`,
  host,
  heartbeat_port: 9050,
  be_port: 9060,
  http_port: 8040,
  brpc_port: 8060,
  last_start_time: '2026-12-18 03:00:00',
  last_heartbeat: '2026-12-18 03:54:31',
  alive: true,
  system_decommissioned: false,
  cluster_decommissioned: false,
  tablet_num: 120,
  err_msg: '',
  version: '4.1.8-70d1c24',
  location: '',
  raw_columns: { MaxDiskUsedPct: '41.20 %' },
  ...more,
});

export const disk = (more: Partial<StorageDisk> = {}): StorageDisk => ({
  path: '/data1/starrocks',
  state: 'ONLINE',
  medium: 'SSD',
  used_percent: 41.2,
  free: '1.234 TB',
  total: '2.098 TB',
  ...more,
});

export const container = (more: Partial<InventoryContainer> = {}): InventoryContainer => ({
  name: 'sr',
  image: 'starrocks/fe-ubuntu:4.1.8',
  network: 'host',
  mount_sources_by_target: {},
  env: {},
  extra_hosts: [],
  ...more,
});

/** A node in a container that a person has started. */
export const node = (kind: 'fe' | 'be', more: Partial<RunningNode> = {}): RunningNode => ({
  kind,
  starRocksHome: `/opt/starrocks/${kind}`,
  container: container({
    image: `starrocks/${kind}-ubuntu:4.1.8`,
    mount_sources_by_target:
      kind === 'fe'
        ? { '/opt/starrocks/fe/meta': '/srv/starrocks/data/fe/meta' }
        : { '/opt/starrocks/be/storage': '/data1/starrocks' },
  }),
  systemdUnit: '',
  confText: kind === 'fe' ? 'JAVA_OPTS="-Xmx16384m -XX:+UseG1GC"\n' : 'mem_limit = 60%\n',
  env: {},
  limits: { nofile: '655350', nproc: '65535' },
  user: '0:0',
  cpuset: '',
  memory_nodes: '',
  metadataFolder:
    kind === 'fe' ? { path: '/opt/starrocks/fe/meta', free_bytes: 5e10, total_bytes: 1e11 } : null,
  ...more,
});

/** A healthy cluster: machines with an FE and a BE each, and then machines with a BE alone. The first FE leads. */
export function cluster(
  machines: number,
  more: Partial<ClusterSurvey> = {},
  fes = 3,
): ClusterSurvey {
  const hosts = Array.from({ length: machines }, (_, index) => `10.0.0.${11 + index}`);
  const backends = hosts.map(host => backend(host));
  const frontends = hosts
    .slice(0, fes)
    .map((host, at) => frontend(host, at === 0 ? { role: 'LEADER' } : {}));
  return {
    answering_fe: '10.0.0.11:9030',
    user: 'root',
    logs_in_without_password: false,
    has_leader: true,
    frontends,
    backends,
    compute_nodes: [],
    tablets: knownValue({ total: 120, unhealthy: 0 }),
    table_replication: knownValue([]),
    disks: Object.fromEntries(backends.map(({ id }) => [id, knownValue([disk()])])),
    fe_settings: Object.fromEntries(
      frontends.map(({ host }) => [host, knownValue({ qe_max_connection: '4096' })]),
    ),
    fe_time_zones: Object.fromEntries(frontends.map(({ host }) => [host, 'Etc/UTC'])),
    fe_setting_aliases: { disable_balance: 'tablet_sched_disable_balance' },
    be_settings: knownValue({}),
    ...more,
  };
}
