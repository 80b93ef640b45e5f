import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { BeIndex, ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { FeData } from './disks/node-data.ts';
import type { ObservedMachine } from './machines/observed-machine.ts';
import {
  type BackendRow,
  type ClusterStatusRows,
  type FrontendRow,
  isBackendAt,
} from './nodes/status-rows.ts';
import { FLAWLESS_REPLICAS } from './replicas/replica-map.ts';
import type { World } from './world.ts';

export const EMPTY_FE_DATA: FeData = {
  metadata: 'empty',
  image_journal_id: null,
  cluster_id: null,
  state: {
    joined_cluster_id: null,
    joining: false,
    founding: false,
    metadata_refused: false,
    peers: [],
    settings_before_upgrade: null,
  },
};

/** Returns an unused machine with all that a deploy needs, for simulations. `memory` is its RAM in bytes. */
export const emptyObservedMachine = (memory: number): ObservedMachine => ({
  clock_skew_ms: 0,
  docker: knownValue({ engine_version: '28', compose_version: '2.26' }),
  last_deploy: null,
  file_hashes: {},
  staged_digests: [],
  containers: [],
  hand_made_containers: [],
  foreign_starrocks: [],
  undeclared_empty_folders: [],
  fe: EMPTY_FE_DATA,
  be: {},
  listeners: [],
  disks: [],
  memory_bytes: memory,
  image_ids_by_reference: {},
  lock: null,
});

/**
 * Returns a simulated state in which all declared machines are reachable and empty. `memory` is each machine's RAM in
 * bytes.
 */
export const worldOfEmptyMachines = (
  desired: ClusterJson,
  memory = Number.POSITIVE_INFINITY,
): World => ({
  hosts: Object.fromEntries(
    desired.hosts.map(host => [host.address, knownValue(emptyObservedMachine(memory))]),
  ),
  cluster: unknownWithReason('no FE answers'),
  leaving_hosts: [],
  replicas: FLAWLESS_REPLICAS,
  table_replication: knownValue([]),
  node_answers: {},
  upgrade_overrides_by_fe: {},
});

/** The row of an FE that was just added and has sent no heartbeat yet. */
export const newFrontendRow = (
  host: string,
  port: number,
  role: FrontendRow['role'],
  clusterId: string,
): FrontendRow => ({
  name: `${host}_${port}`,
  host,
  edit_log_port: port,
  query_port: 0,
  role,
  cluster_id: clusterId,
  join: false,
  alive: false,
  replayed_journal_id: 0,
  last_heartbeat: null,
  err_msg: '',
  start_time: null,
  version: null,
  raw_columns: {},
});

export const newBackendRow = (host: string, port: number, index: BeIndex = 0): BackendRow => ({
  ...(index === 'cn' && { is_compute_node: true }),
  id: hostPort(host, port),
  host,
  heartbeat_port: port,
  be_port: -1,
  http_port: -1,
  brpc_port: -1,
  last_start_time: null,
  last_heartbeat: null,
  alive: false,
  system_decommissioned: false,
  cluster_decommissioned: false,
  tablet_num: 0,
  err_msg: '',
  version: null,
  location: '',
  raw_columns: {},
});

/** Changes a machine in the world. A machine that did not answer stays unknown. */
export function updateMachine(
  world: World,
  address: string,
  change: (machine: ObservedMachine) => ObservedMachine,
): World {
  const answer = world.hosts[address];
  if (answer?.known !== true) return world;

  return { ...world, hosts: { ...world.hosts, [address]: knownValue(change(answer.value)) } };
}

export const updateFeData = (
  machine: ObservedMachine,
  change: (fe: FeData) => FeData,
): ObservedMachine => ({
  ...machine,
  fe: change(machine.fe),
});

/** Changes what the leader shows in SHOW FRONTENDS and SHOW BACKENDS. Without a leader, the world stays as it is. */
export function updateClusterRows(
  world: World,
  change: (rows: ClusterStatusRows) => Partial<ClusterStatusRows>,
): World {
  if (!world.cluster.known) return world;

  const { value } = world.cluster;
  return { ...world, cluster: knownValue({ ...value, ...change(value) }) };
}

export const updateBackendRow = (
  world: World,
  node: Parameters<typeof isBackendAt>[1],
  change: Partial<BackendRow>,
): World =>
  updateClusterRows(world, rows => ({
    backends: rows.backends.map(row => (isBackendAt(row, node) ? { ...row, ...change } : row)),
  }));

/** Returns the world in which the FE on `host` leads, and the former leader is a follower. */
export function withNewLeader(world: World, host: string): World {
  const newRole = (row: FrontendRow): FrontendRow['role'] => {
    if (row.host === host) return 'LEADER';
    return row.role === 'LEADER' ? 'FOLLOWER' : row.role;
  };

  return updateClusterRows(world, ({ frontends }) => ({
    leader: host,
    frontends: frontends.map(row => ({ ...row, role: newRole(row) })),
  }));
}
