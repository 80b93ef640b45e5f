import type { Disk, HeldTablet, Setting } from '../be/heartbeat-message.ts';
import type { Backup } from './backups.ts';
import type { PreparedTransaction } from './held-drains.ts';
import type { Repository } from './repositories.ts';
import type { ResourceGroup } from './resource-groups.ts';
import type { Restore } from './restores.ts';
import type { RoutineLoad } from './routine-loads.ts';
import type { RunMode } from './run-mode.ts';
import type { StorageVolume } from './storage-volumes.ts';
import type { View } from './views.ts';
import type { WrittenTable } from './written-tables.ts';

/** The state of a cluster: every FE has a copy, but only the leader changes it. */
export interface ClusterState {
  /** How often one FE was made the only member. */
  readonly recoveries?: number;
  /** All FEs have the same. */
  readonly run_mode: RunMode;
  /** The first FE had `enable_table_name_case_insensitive`. */
  readonly ignores_table_case?: true;
  readonly frontends: readonly Frontend[];
  readonly backends: readonly Backend[];
  readonly users: Readonly<Record<string, User>>;
  /** Privileges of the roles that users have created, such as `OPERATE ON SYSTEM`. */
  readonly roles: Readonly<Record<string, readonly string[]>>;
  /** The roles that were granted to a role. */
  readonly roles_of_roles?: Readonly<Record<string, readonly string[]>>;
  readonly role_comments?: Readonly<Record<string, string>>;
  readonly groups?: Readonly<Record<string, ResourceGroup>>;
  /** Global variables that somebody has set. */
  readonly variables?: Readonly<Record<string, string>>;
  /** By database, as SHOW PROC shows them. */
  readonly quotas?: Readonly<Record<string, { readonly DATA?: string; readonly REPLICA?: string }>>;
  readonly sql_blacklist?: readonly string[];
  readonly views?: readonly View[];
  readonly routine_loads?: readonly RoutineLoad[];
  readonly next_frontend_id: number;
  readonly next_id: number;
  /** Journal entry that the next image must include (ALTER SYSTEM CREATE IMAGE); 0 before the first. */
  readonly image_due: number;
  /** Kinds of journal entries that some releases do not know, with the number of the newest entry of each. */
  readonly operations: Readonly<Record<number, number>>;
  /** Tables that clients have made, by database and name. */
  readonly databases?: Readonly<Record<string, Readonly<Record<string, WrittenTable>>>>;
  /** How many replicas a client wants of the table with nearly all tablets. */
  readonly replication_num?: number;
  /** The most replicas that the main table has had by the number of machines alone. */
  readonly most_replicas_by_machines?: number;
  readonly prepared?: readonly PreparedTransaction[];
  /** Places for backups. */
  readonly repositories?: readonly Repository[];
  /** In the order of their statements. */
  readonly backups?: readonly Backup[];
  readonly restores?: readonly Restore[];
  readonly storage_volumes: readonly StorageVolume[];
  /** Name of the volume for new databases; null before SET … AS DEFAULT STORAGE VOLUME. */
  readonly default_volume: string | null;
  /** The snapshot that StarRocks keeps; absent unless that is switched on. `made` in ms. */
  readonly cluster_snapshot?: { readonly volume: string; readonly made: number };
  /** Tablets on object storage, which stay when all nodes go. */
  readonly stored_tablets: number;
  /** When the last schema change ends, in ms; 0 before the first. */
  readonly altering_until: number;
}

export interface Frontend {
  readonly id: number;
  /** `<host>_<edit_log_port>_<ms>` */
  readonly name: string;
  readonly host: string;
  readonly edit_log_port: number;
  readonly role: 'FOLLOWER' | 'OBSERVER';
  /** True once it has joined the group; only then does a follower count for the majority. */
  readonly joined: boolean;
  readonly query_port: number;
  readonly rpc_port: number;
  readonly alive: boolean;
  readonly replayed: number;
  /** Times in ms; null before the first heartbeat. */
  readonly last_heartbeat: number | null;
  readonly start_time: number | null;
  readonly version: string | null;
  readonly error: string;
  readonly missed: number;
  /** Its machine neither answered nor refused the last heartbeat. */
  readonly silent?: boolean;
}

export interface Backend {
  readonly id: number;
  readonly host: string;
  readonly heartbeat_port: number;
  readonly kind: 'backend' | 'compute node';
  /** -1 before the first heartbeat. */
  readonly be_port: number;
  readonly http_port: number;
  readonly brpc_port: number;
  /** 0 before the first heartbeat. */
  readonly starlet_port: number;
  /** Whether it has a disk, for tablets or as a cache. */
  readonly has_storage: boolean;
  readonly last_start_time: number | null;
  /** It has started without the data of a disk that it had before. */
  readonly has_started_empty?: boolean;
  readonly last_heartbeat: number | null;
  readonly alive: boolean;
  readonly decommissioned: boolean;
  readonly tablets: number;
  readonly error: string;
  readonly version: string;
  readonly cpu_cores: number;
  readonly mem_limit: number;
  /** Bytes. */
  readonly disk_free: number;
  readonly disk_total: number;
  readonly disks: readonly Disk[];
  readonly settings: readonly Setting[];
  readonly location: string;
  readonly missed: number;
  /** Its machine neither answered nor refused the last heartbeat. */
  readonly silent?: boolean;
  /** Dead for so long that its replicas count as missing. */
  readonly gone?: boolean;
  /** The process of the leader that knows the size and the medium of its disks. */
  readonly reported_to?: string;
  readonly held?: readonly HeldTablet[];
  readonly ahead?: readonly string[];
}

export interface User {
  readonly password_hash: string;
  readonly roles: readonly string[];
  /** Those of `roles` that are in force at a login. */
  readonly default_roles: readonly string[];
  /** Set for a user of LDAP: its distinguished name, or ''. */
  readonly ldap?: string | undefined;
  /** `%` if absent. */
  readonly host?: string;
  readonly properties?: Readonly<Record<string, string>>;
  /** What the user may do without any role. */
  readonly grants: readonly string[];
}

export const emptyState: ClusterState = {
  run_mode: 'shared_nothing',
  frontends: [],
  backends: [],
  users: {},
  roles: {},
  next_frontend_id: 1,
  next_id: 10001,
  image_due: 0,
  operations: {},
  storage_volumes: [],
  default_volume: null,
  stored_tablets: 0,
  altering_until: 0,
};

export function foundedBy(
  name: string,
  host: string,
  editLogPort: number,
  run_mode: RunMode,
): ClusterState {
  const root: User = { password_hash: '', roles: ['root'], default_roles: ['root'], grants: [] };
  const state = addFrontend(
    { ...emptyState, run_mode, users: { root } },
    name,
    host,
    editLogPort,
    'FOLLOWER',
  );
  return { ...state, frontends: state.frontends.map(fe => ({ ...fe, joined: true })) };
}

export const withRootHash = (state: ClusterState, password_hash: string): ClusterState => ({
  ...state,
  users: {
    ...state.users,
    root: { roles: [], default_roles: [], grants: [], ...state.users['root'], password_hash },
  },
});

export function addFrontend(
  state: ClusterState,
  name: string,
  host: string,
  editLogPort: number,
  role: Frontend['role'],
): ClusterState {
  const frontend: Frontend = {
    id: state.next_frontend_id,
    name,
    host,
    edit_log_port: editLogPort,
    role,
    joined: false,
    query_port: 0,
    rpc_port: 0,
    alive: false,
    replayed: 0,
    last_heartbeat: null,
    start_time: null,
    version: null,
    error: '',
    missed: 0,
  };
  return { ...state, frontends: [...state.frontends, frontend], next_frontend_id: frontend.id + 1 };
}

export function addBackend(
  state: ClusterState,
  host: string,
  heartbeatPort: number,
  kind: Backend['kind'],
): ClusterState {
  const backend: Backend = {
    id: state.next_id,
    host,
    heartbeat_port: heartbeatPort,
    kind,
    be_port: -1,
    http_port: -1,
    brpc_port: -1,
    starlet_port: 0,
    has_storage: false,
    last_start_time: null,
    last_heartbeat: null,
    alive: false,
    decommissioned: false,
    tablets: 0,
    error: '',
    version: '',
    cpu_cores: 0,
    mem_limit: 0,
    disk_free: 1,
    disk_total: 0,
    disks: [],
    settings: [],
    location: '',
    missed: 0,
  };
  return { ...state, backends: [...state.backends, backend], next_id: backend.id + 1 };
}

/** Returns the followers whose votes count for the majority. */
export const voters = <F extends Pick<Frontend, 'role' | 'joined'>>(state: {
  readonly frontends: readonly F[];
}): readonly F[] => state.frontends.filter(fe => fe.role === 'FOLLOWER' && fe.joined);

export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

/** False also in the seconds in which a BE has closed its ports, and its row still says that it is alive. */
export const serves = ({ alive, missed }: Backend): boolean => alive && missed === 0;
