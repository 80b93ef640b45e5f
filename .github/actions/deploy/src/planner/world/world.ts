import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import type { FolderDisk, MetricSample } from '#compiler/health/health-check.ts';

/** A fact, or the reason why it is unknown. An unknown fact never permits stopping a node. */
export type KnownOrUnknown<T> =
  | { readonly known: true; readonly value: T }
  | { readonly known: false; readonly reason: string };

export const knownValue = <T>(value: T): KnownOrUnknown<T> => ({ known: true, value });
export const unknownWithReason = (reason: string): KnownOrUnknown<never> => ({
  known: false,
  reason,
});

/** Everything that the planner knows about the machines and the cluster at one moment, as plain JSON data. */
export interface World {
  /** The observed state of each machine, by address. It is unknown for a host in maintenance or without an answer. */
  readonly hosts: Readonly<Record<string, KnownOrUnknown<ObservedMachine>>>;
  /** The cluster's members as the leader shows them; unknown while no leader answers. */
  readonly cluster: KnownOrUnknown<ClusterStatusRows>;
  /**
   * Hosts with services that cluster.yaml no longer declares, but that the cluster or the machine still has. The
   * definitions come from the git history, and each host has only those services.
   */
  readonly leaving: readonly CompiledHost[];
  /**
   * Location labels that an earlier cluster.yaml gave to BEs and the current one does not, by the machine's address.
   */
  readonly old_locations?: Readonly<Record<string, string>>;
  /**
   * For each global variable that was removed from cluster.yaml, the values that earlier versions of the file gave it.
   */
  readonly old_variables?: Readonly<Record<string, readonly string[]>>;
  /**
   * Describes the changed settings of each conf file, such as `qe_max_connection 4096 → 4097`, by `address/path`. Files
   * whose old text is unknown are left out.
   */
  readonly changed_settings?: Readonly<Record<string, string>>;
  /** Describes the changes in each node's container definition, such as `FLAG true → True`, by `address/service`. */
  readonly changed_definitions?: Readonly<Record<string, string>>;
  /** Changed settings that each running node can apply without a restart, by `address/service`. */
  readonly live_changes?: Readonly<Record<string, LiveSettingChange>>;
  /**
   * The running settings of each node that differ from cluster.yaml, by `address/service`. A run reads them once, and
   * forgets them when the node stops. Nodes without such differences are left out.
   */
  readonly setting_drift?: Readonly<Record<string, KnownOrUnknown<readonly SettingDrift[]>>>;
  /** The planned change of each node's share of its machine's memory, by `address/service`. */
  readonly memory_changes?: Readonly<Record<string, MemoryChange>>;
  /** Tables with one replica, as `database.table`. Observed only if the data of a BE is to move. */
  readonly single_replica_tables?: readonly string[];
  /** Settings with which BEs have written data that the declared release cannot read. */
  readonly one_way?: readonly string[];
  /** Whether the node itself answers (FE: SQL on its own query_port; BE: GET /api/health), by `address/service`. */
  readonly answers: Readonly<Record<string, NodeAnswer>>;
  /** The balancing settings of each FE that answers, by address. Observed only until a release change restores them. */
  readonly switches: Readonly<Record<string, UpgradeSettings>>;
  /** The BE and compute node blacklist of each FE that answers, by the FE's address. Absent if none was read. */
  readonly blacklists?: Readonly<Record<string, KnownOrUnknown<readonly BlacklistEntry[]>>>;
  /** Set if the StarRocks user lacks the privilege BLACKLIST, so that the FEs' blacklists could not be read. */
  readonly blacklist_denied?: true;
  /** Tables with one or two replicas, as `database.table`. Observed only if a BE may have to stop. */
  readonly low_replica_tables?: KnownOrUnknown<readonly string[]>;
  /** Facts for the health checks, by `address/service`. A run that may change the cluster reads only settings. */
  readonly vitals?: Readonly<Record<string, NodeVitals>>;
  /** The table of each tablet without a readable replica. Observed only by runs that change nothing. */
  readonly unreadable_tablets?: KnownOrUnknown<readonly string[]>;
}

/** Facts of a running node that only the health checks read. Each is absent if nobody has tried to read it. */
export interface NodeVitals {
  readonly settings?: Readonly<Record<string, string>>;
  readonly metrics?: KnownOrUnknown<readonly MetricSample[]>;
  /** Keys of `fe_conf` or `be_conf` that the node does not list among its settings. */
  readonly unknown_keys?: KnownOrUnknown<readonly string[]>;
  readonly certificate_days_left?: KnownOrUnknown<number>;
}

/** Whether a node does its work. With an `error`, the node runs even if it does not. */
export type NodeAnswer = KnownOrUnknown<boolean> & { readonly error?: ErrorAnswer };

/** The error with which an FE has answered a login or `SELECT 1`. */
export interface ErrorAnswer {
  /**
   * `connection-limit`: the FE takes no further connection, in all or of this user. It still votes and serves its open
   * sessions, so its `NodeAnswer` is true. With any `other` error, that is false.
   */
  readonly kind: 'connection-limit' | 'other';
  /** StarRocks' own words, on one line and without a final full stop. */
  readonly text: string;
  /** The role that an FE at its connection limit names over HTTP; absent if it names none, as when it has no leader. */
  readonly role?: FrontendRow['role'];
}

/** A row of SHOW BACKEND BLACKLIST or SHOW COMPUTE NODE BLACKLIST. */
export interface BlacklistEntry {
  readonly id: string;
  /** True if the FE added the entry by itself after a failed connection, and false if a statement added it. */
  readonly automatic: boolean;
}

/** Settings that a running node can take without a restart. With them, it fully matches its new definition. */
export interface LiveSettingChange {
  /** Digest of the container that lacks these settings, and nothing else. */
  readonly from: string;
  /** Digest of the service as it is declared. */
  readonly to: string;
  /** Path of the conf file that has the changed settings. */
  readonly path: string;
  /** The new value of each changed setting, by name. */
  readonly settings: Readonly<Record<string, string>>;
  /** Their values by the conf file on the machine, or their defaults. One that no running node can take is left out. */
  readonly deployed?: Readonly<Record<string, string>>;
}

/** A setting of a running node that has another value than its declared conf file gives it. */
export interface SettingDrift {
  readonly name: string;
  /** The value in the running node, in the syntax of a conf file; `…` for a secret. */
  readonly running: string;
  /** The value in the conf file, or else the setting's default. */
  readonly expected: string;
  /** Whether the conf file has a line for it. */
  readonly declared: boolean;
  /** The value to send to the running node to undo the drift; absent if only a restart undoes it. */
  readonly live?: string;
}

export interface MemoryChange {
  /**
   * The limit of the container now and as declared, in bytes; 0 for none. Equal if only the heap or `mem_limit`
   * changes.
   */
  readonly before: number;
  readonly after: number;
  /**
   * Digest of the running container, if the memory limit is its only difference from cluster.yaml; otherwise absent.
   */
  readonly from?: string;
}

/**
 * Settings that a release change overrides for its duration, with the names of ADMIN SHOW FRONTEND CONFIG. Each FE has
 * its own values, in memory. All but the last control the tablet scheduler.
 */
export const UPGRADE_SETTING_NAMES = [
  'tablet_sched_max_scheduling_tablets',
  'tablet_sched_max_balancing_tablets',
  'tablet_sched_disable_balance',
  'tablet_sched_disable_colocate_balance',
  // Skip journal entries that only a newer release knows, instead of exiting with `UNKNOWN Operation Type`.
  'metadata_ignore_unknown_operation_type',
] as const;

export type UpgradeSettings = Readonly<Record<(typeof UPGRADE_SETTING_NAMES)[number], string>>;

export const areUpgradeSettingsEqual = (a: UpgradeSettings, b: UpgradeSettings): boolean =>
  UPGRADE_SETTING_NAMES.every(key => a[key] === b[key]);

/** Machines that answered, by address. */
export type MachinesByAddress = ReadonlyMap<string, ObservedMachine>;

export function reachedMachines(hosts: World['hosts']): MachinesByAddress {
  const found = new Map<string, ObservedMachine>();
  // Object.entries would make a pair for each of hundreds of machines.
  for (const address in hosts) {
    const answer = hosts[address];
    if (answer?.known === true) found.set(address, answer.value);
  }
  return found;
}

/** Returns the answer of one machine; undefined if it gave none. */
export function findReachedMachine(hosts: World['hosts'], address: string): ObservedMachine | undefined {
  const answer = hosts[address];
  return answer?.known === true ? answer.value : undefined;
}

/** Whether the node with this `nodeKey` is known to answer. */
export function isNodeResponding(answers: World['answers'], key: string): boolean {
  const answer = answers[key];
  return answer?.known === true && answer.value;
}

/** Returns the error with which the node with this `nodeKey` has answered; null if there is none. */
export const errorAnswerOf = ({ answers }: Pick<World, 'answers'>, key: string): ErrorAnswer | null =>
  answers[key]?.error ?? null;

/** Whether the FE with this `nodeKey` works, but takes no further connection. */
export const isAtConnectionLimit = (world: Pick<World, 'answers'>, key: string): boolean =>
  errorAnswerOf(world, key)?.kind === 'connection-limit';

/** Returns the container of the node with this `nodeKey`; undefined if its machine did not answer or has none. */
export function findNodeContainer(hosts: World['hosts'], key: string): Container | undefined {
  const [address = '', service] = key.split('/');
  return findReachedMachine(hosts, address)?.containers.find(one => one.service === service);
}

/** The versions of Docker and Compose on a machine, or why Docker is unusable there, with advice in `fix` if needed. */
type Docker =
  | { readonly known: true; readonly value: { readonly engine: string; readonly compose: string } }
  | { readonly known: false; readonly reason: string; readonly fix?: string };

/** Everything that one observation found on one machine. */
export interface ObservedMachine {
  /** The machine's clock minus the runner's, in milliseconds; 0 if the answer's delay may explain the difference. */
  readonly clock_skew_ms: number;
  readonly docker: Docker;
  /** The last change by this tool; null if it never touched the machine. */
  readonly marker: DeployMarker | null;
  /** SHA-256 by path of every file under deploy_dir that is or could be compiled, without data, logs and state. */
  readonly files: Readonly<Record<string, string>>;
  /** Texts of conf, env and Compose files that differ from the compiled ones, by path. They may hold secrets. */
  readonly texts?: Readonly<Record<string, string>>;
  /** Other machines that were unreachable when they were removed from the cluster, as earlier runs recorded here. */
  readonly left_unseen?: readonly string[];
  /** Digests of the compiled host folders that are completely uploaded to the machine's `.staged/` folder. */
  readonly staged: readonly string[];
  /** Containers with this cluster's label, in any state. */
  readonly containers: readonly Container[];
  /** Containers with our service names that a person started and nobody has adopted yet. */
  readonly by_hand: readonly HandMadeContainer[];
  /** Storage folders that a BE's container still uses, that cluster.yaml no longer names, and that hold no tablets. */
  readonly vacant: readonly string[];
  /** Copies that a deploy makes in new data folders of cluster.yaml; absent if there are none. */
  readonly copies?: readonly DataFolderCopy[];
  /** New data folders of cluster.yaml that already hold something else; absent if there are none. */
  readonly taken?: readonly string[];
  /** New data folders in cluster.yaml to which a person has already moved the node's data; absent if there are none. */
  readonly brought?: readonly string[];
  /**
   * Folders (deploy_dir and empty data folders) whose disk is in /etc/fstab but not mounted; absent if there are none.
   */
  readonly unmounted?: readonly string[];
  /** StarRocks that this tool did not start: containers of other projects and plain processes. */
  readonly strangers: readonly string[];
  /** The FE metadata on this machine. It is read even if cluster.yaml declares no FE there. */
  readonly fe: FeData;
  /** Storage of each declared BE. */
  readonly be: Readonly<Partial<Record<ServiceName, BeData>>>;
  readonly listeners: readonly PortListener[];
  /** The state of the virtual IP on this machine; absent if keepalived neither runs there nor was killed there. */
  readonly keepalived?: KeepalivedState;
  readonly disks: readonly Disk[];
  /** The disks of data folders that a container still uses, while cluster.yaml names others; absent if there are none. */
  readonly former_disks?: readonly FolderDisk[];
  /** Bytes of RAM. */
  readonly memory: number;
  /** Image id by declared image reference; null if the machine does not have the image. */
  readonly images: Readonly<Record<string, string | null>>;
  /** The run that holds the lock now. */
  readonly lock: LockOwner | null;
  /**
   * Progress of a planned reboot: `due` before it, `back` once the machine has a new boot id, and `done` once its nodes
   * work again. Absent if no run reboots the machine, or if it came back more than a day ago.
   */
  readonly reboot?: 'due' | 'back' | 'done';
  /** This run executes on that machine, or in a container there, so a reboot would end it. */
  readonly own?: true;
  /** This run's commands do not run as root on that machine. */
  readonly visitor?: true;
}

/** The state of the clients' virtual IP on one machine. */
export interface KeepalivedState {
  readonly address: string;
  /** A network interface of the machine has the address. */
  readonly holds: boolean;
  /** Whether keepalived's last report says that this machine has the virtual IP, or is ready to take it over. */
  readonly ready: boolean;
}

/**
 * A copy of a node's data in the new folder to which cluster.yaml moves it. Until the container mounts the copy,
 * `ObservedMachine.fe` and `ObservedMachine.be` still describe the old folder.
 */
export interface DataFolderCopy {
  /** The new folder. */
  readonly path: string;
  /** The old folder. */
  readonly from: string;
  /** The name that the old folder gets once the node works with the copy. */
  readonly aside: string;
  /**
   * `begun`: much may still be missing. `near`: only changes of the last hour are missing. `whole`: nothing is missing,
   * because the node was stopped before the last files were copied.
   */
  readonly state: 'begun' | 'near' | 'whole';
  /** Tablets that the BE held when it was copied; absent for an FE. */
  readonly tablets?: number;
}

/** The content of `<deploy_dir>/state/deployed.json`, which every activation and refresh writes. */
export interface DeployMarker {
  readonly cluster: string;
  readonly repository: string;
  readonly commit: string;
  readonly run: string;
  /** ISO 8601. */
  readonly time: string;
}

export interface LockOwner {
  readonly run: string;
  readonly actor: string;
  readonly commit: string;
  /** ISO 8601. */
  readonly since: string;
}

export interface Container {
  readonly service: string;
  /** Label `starrocks-ha.digest`. */
  readonly digest: string;
  readonly image: string;
  readonly image_id: string;
  readonly state: 'created' | 'running' | 'paused' | 'restarting' | 'removing' | 'exited' | 'dead';
  readonly health: 'none' | 'starting' | 'healthy' | 'unhealthy';
  /** ISO 8601. */
  readonly started_at: string;
  readonly restarts: number;
  /** Memory limit in bytes; absent if there is none. */
  readonly memory?: number;
  /**
   * Digest of a container definition that could not be applied live, and so needs a restart; absent if there is none.
   */
  readonly declines?: string;
  /** Names of the settings that a run has begun to change live in this container, and has not recorded as done. */
  readonly changing?: readonly string[];
  /** How the last process exited; absent if it succeeded, or has not exited since the last start. */
  readonly exit?: { readonly code: number; readonly oom_killed: boolean };
  /** Path on the machine by path in the container, for bind mounts. */
  readonly mounts: Readonly<Record<string, string>>;
}

/** A container that a person started, with everything that decides whether ours can replace it. */
export interface HandMadeContainer {
  readonly service: string;
  readonly id: string;
  readonly image: string;
  readonly state: Container['state'];
  readonly started_at: string;
  readonly mounts: Readonly<Record<string, string>>;
  /** Docker's network mode, such as `host` or the name of a network. */
  readonly network: string;
  /** Docker's restart policy, such as `unless-stopped`, `always` or `no`. */
  readonly restart_policy: string;
  readonly env: Readonly<Record<string, string>>;
  /** Names of the variables in `env` that have the value of the image. */
  readonly env_of_image: readonly string[];
  /** The container's user, as `1000:1000` or a name; absent if it runs as the image's default user. */
  readonly user?: string;
  /** The container's CPU limit, as a number of CPUs; absent if it has none. */
  readonly cpus?: number;
  /** The CPUs on which it runs; absent for all. */
  readonly cpuset?: string;
  /** NUMA nodes whose memory it may use. */
  readonly memory_nodes?: string;
  /** The container's resource limits in bytes, by name; -1 means unlimited. Absent where Docker's default applies. */
  readonly limits?: Readonly<Record<string, number>>;
  /** Extra entries that Docker writes into the container's /etc/hosts, as `name:address`; absent if there are none. */
  readonly extra_hosts?: readonly string[];
  /**
   * Folders of the machine with its metadata or data; null for one inside the container. Absent if its conf file could
   * not be read.
   */
  readonly data?: readonly (string | null)[];
  /** The fe.conf or be.conf that the process uses; null if it could not be read. */
  readonly conf: string | null;
  /** The docker-compose.yml that made it, on its machine; absent for `docker run`. */
  readonly compose_file?: string;
  /** The differences between this container and the compiled definition, one clause each. */
  readonly conf_differs: readonly string[];
}

/** Metadata of an FE. `whole`: ROLE, VERSION and a bdb/ with data exist. `partial`: only some of that exists. */
export interface FeData {
  readonly meta: 'empty' | 'partial' | 'whole';
  /** Journal id of the newest metadata image; null if there is none. */
  readonly image: number | null;
  /** Journal id of the newest image that describes the object storage; absent if the cluster has no such storage. */
  readonly storage_image?: number | null;
  /** clusterId in the VERSION file. */
  readonly cluster_id: string | null;
  /** The metadata is that of a cluster on object storage. */
  readonly shared_data?: true;
  /** Name and role in the ROLE file; absent if it does not have them. */
  readonly name?: string;
  readonly role?: 'FOLLOWER' | 'OBSERVER';
  readonly state: FeState;
  /** Absent if the machine knows this as the metadata with which the FE last ran. */
  readonly doubtful?: readonly DoubtfulFolder[];
}

/** A folder with data of a node, which may be an older copy than the node last ran with. */
export interface DoubtfulFolder {
  /** The folder that holds the stamp: a storage folder, or `image/` of the metadata. */
  readonly path: string;
  /**
   * `stamp`: state/ has this stamp, and the folder a lower one. `write`: the machine has no record of the node, and
   * the last write in the folder was at this time. Both are seconds since 1970.
   */
  readonly by: 'stamp' | 'write';
  readonly seconds: number;
}

/**
 * Whether the FE still has the metadata from before somebody dropped it and added it again. Its new row has another
 * name, and it never becomes ready with the old metadata (seen on a real FE). False for an FE that has joined.
 */
export const hasMetadataOfDroppedFe = (fe: FeData | undefined, row: FrontendRow | null): boolean =>
  fe?.meta === 'whole' && fe.name !== undefined && row !== null && !row.join && row.name !== fe.name;

/**
 * The facts about an FE that are saved in its machine's `state/` folder. Each is stored twice, and one copy suffices.
 */
export interface FeState {
  /** Id of the cluster that the FE was a member of; '' if it never learnt the id. */
  readonly member: string | null;
  readonly joining: boolean;
  readonly founding: boolean;
  /** The start script found metadata that it must not use, and waits until it is moved aside. */
  readonly refused: boolean;
  /** Addresses of other FEs in the cluster. */
  readonly peers: readonly string[];
  /** The saved tablet balancing settings from before an upgrade or downgrade; null if neither is under way. */
  readonly switches: UpgradeSettings | null;
  /** UnhealthyTabletNum from before the release change; absent if it was not saved. */
  readonly unhealthy?: number;
  /** A downgrade is under way: the FE starts with the setting that lets it read the journal of a newer leader. */
  readonly reads_newer?: true;
}

/** The state of a BE's storage folders. `storage` is `partial` if only some of them have a cluster id. */
export interface BeData {
  readonly storage: 'empty' | 'partial' | 'whole';
  readonly cluster_id: string | null;
  readonly member: string | null;
  /** Storage folders that had data and are empty now; absent if there are none. */
  readonly lost?: readonly LostFolder[];
  /** Absent if the machine knows these as the folders with which the BE last ran. */
  readonly doubtful?: readonly DoubtfulFolder[];
  /** Tablets that the BE held when this tool began its drain, and the seconds since then; absent without a drain. */
  readonly drain?: { readonly tablets: number; readonly seconds: number };
  /** Addresses of the FEs that a run has asked to blacklist the BE; absent once the run has removed the entries. */
  readonly blacklisted_on?: readonly string[];
}

export interface LostFolder {
  /** Absolute path on the machine. */
  readonly path: string;
  /** /etc/fstab names a disk for the folder, and that disk is not mounted: its data may be intact. */
  readonly unmounted: boolean;
}

export interface PortListener {
  readonly port: number;
  /** Program name and pid: `nginx (812)`; '?' if the machine does not show them. */
  readonly owner: string;
  /** Service of this cluster that uses the port; null for any other program. */
  readonly service: string | null;
}

export interface Disk {
  readonly path: string;
  /** Free space in bytes. */
  readonly free: number;
  readonly total: number;
  /** `read-only`: the file system is mounted read-only. `forbidden`: the SSH user may not write there. */
  readonly access: 'writable' | 'read-only' | 'forbidden';
  /** Where this file system is mounted: `/` for the root disk. Absent if the machine does not tell. */
  readonly mount?: string;
}

/** The leader's SHOW FRONTENDS, SHOW BACKENDS and SHOW COMPUTE NODES, with related facts. */
export interface ClusterStatusRows {
  /** Address of the FE that answered. It forwards the statement to the leader. */
  readonly asked: string;
  /** Address of the leader; null if no row has the role LEADER. */
  readonly leader: string | null;
  /** Addresses of all FEs that were the leader at some time during this run. */
  readonly led?: readonly string[];
  readonly frontends: readonly FrontendRow[];
  /**
   * The IP of each host name, as an FE's machine resolves it. Looked up only if a node is registered under another
   * address than cluster.yaml declares.
   */
  readonly names?: Readonly<Record<string, string>>;
  /** The rows of SHOW BACKENDS, followed by those of SHOW COMPUTE NODES. */
  readonly backends: readonly BackendRow[];
  /** UnhealthyTabletNum of SHOW PROC '/statistic'; null if it could not be read. */
  readonly unhealthy_tablets: number | null;
  /** Those of `unhealthy_tablets` that belong to StarRocks' own database; absent if there are none. */
  readonly own_unhealthy?: number;
  /** TabletNum and ReplicaNum of SHOW PROC '/statistic'. */
  readonly tablets?: number | null;
  /** InconsistentTabletNum: StarRocks compares the replicas of each tablet at night, at one version. */
  readonly inconsistent_tablets?: number | null;
  /**
   * By BackendId: how many tablets would have too few healthy replicas without that BE. Read only for BEs that have
   * lost a disk. A BE is left out if its number is unknown.
   */
  readonly scarce_without?: Readonly<Record<string, number>>;
  /** By BackendId: where else the tablets of that BE are. Read only for `rejoin`; absent if that is unknown. */
  readonly other_replicas?: Readonly<Record<string, readonly OtherReplicas[]>>;
  /** Tables that need more BEs than cluster.yaml names. Observed only while a BE leaves; absent if that is unknown. */
  readonly wide_tables?: readonly TableWithTooManyReplicas[];
  readonly replicas?: number | null;
  /**
   * Why StarRocks does not copy tablets now, in its own words. Observed only while a BE drains; absent if it says
   * nothing.
   */
  readonly clone_error?: string;
  /** Root still logs in without a password, although one is configured. */
  readonly root_open: boolean;
  /** StarRocks denies access to the user of cluster.yaml, and the run has logged in as root. */
  readonly user_missing?: boolean;
  /**
   * The cluster's storage volume; null if it has none yet. Absent if cluster.yaml declares none, or if the read failed.
   */
  readonly volume?: StorageVolume | null;
  /**
   * Global variables that cluster.yaml names, or once named. Absent if there are none, or if they could not be read.
   */
  readonly variables?: Readonly<Record<string, GlobalVariable>>;
}

/** Where else some tablets of one BE are. Tablets of one table with the same answer share an entry. */
export interface OtherReplicas {
  /** `database.table` */
  readonly table: string;
  /** BackendIds of the other BEs whose replica is complete and healthy, as far as the leader knows. */
  readonly on: readonly string[];
}

export interface GlobalVariable {
  readonly value: string;
  /** Whether the value is StarRocks' default. */
  readonly isDefault: boolean;
}

export interface TableWithTooManyReplicas {
  readonly database: string;
  readonly table: string;
  /** The highest replica count among the table's partitions. */
  readonly replicas: number;
  /**
   * Decides how the replica count is changed: for the `whole` table, for each partition, or never for a materialized
   * view.
   */
  readonly kind: 'whole' | 'partitioned' | 'view';
}

/** The storage volume in which a cluster on object storage keeps its data. */
export interface StorageVolume {
  readonly name: string;
  readonly location: string;
  readonly is_default: boolean;
  /**
   * Whether the volume is up to date: this tool made the last change of its properties and secrets, and they match
   * cluster.yaml and the secrets of this run.
   */
  readonly current: boolean;
}

/** A row of SHOW FRONTENDS. 'NULL' is null and 'true' is true here. Times are `YYYY-MM-DD HH:MM:SS` in UTC. */
export interface FrontendRow {
  readonly name: string;
  readonly host: string;
  readonly edit_log_port: number;
  readonly query_port: number;
  readonly role: 'LEADER' | 'FOLLOWER' | 'OBSERVER';
  readonly cluster_id: string;
  readonly join: boolean;
  readonly alive: boolean;
  readonly replayed_journal_id: number;
  readonly last_heartbeat: string | null;
  readonly err_msg: string;
  readonly start_time: string | null;
  readonly version: string | null;
  /** Every column in StarRocks' order, with times in UTC, for the tables that people read. */
  readonly raw: Readonly<Record<string, string>>;
}

/**
 * Makes StarRocks treat an IPv4 address as a host name. StarRocks cannot change a node's IP directly into another IP,
 * so an address change goes through this form.
 */
export const IPV4_MAPPED_PREFIX = '::ffff:';

export interface BackendRow {
  /** A compute node, which holds no tablets. Absent for a BE. */
  readonly computes?: true;
  readonly id: string;
  readonly host: string;
  /** The address or name under which StarRocks has registered the BE, if that differs from the one in cluster.yaml. */
  readonly registered?: string;
  readonly heartbeat_port: number;
  readonly be_port: number;
  readonly http_port: number;
  readonly brpc_port: number;
  readonly last_start_time: string | null;
  readonly last_heartbeat: string | null;
  /** When the leader last got the list of its tablets; absent for a compute node, and if it never did. */
  readonly reported?: string;
  readonly alive: boolean;
  readonly system_decommissioned: boolean;
  readonly cluster_decommissioned: boolean;
  readonly tablet_num: number;
  readonly err_msg: string;
  readonly version: string | null;
  readonly location: string;
  readonly raw: Readonly<Record<string, string>>;
}

/** Whether the row belongs to the BE with this address and heartbeat port, which together identify a BE. */
export const isBackendAt = (
  row: BackendRow,
  { host, port }: { readonly host: string; readonly port: number },
): boolean => row.host === host && row.heartbeat_port === port;

/** Returns the location label for this host's BEs: '' to clear it, or null if cluster.yaml never set one. */
export const wantedLocationLabel = (
  { old_locations = {} }: World,
  { address, location }: Pick<CompiledHost, 'address' | 'location'>,
): string | null => location ?? (address in old_locations ? '' : null);

/** Returns `address/service`, the key that identifies a node in maps and messages. */
export const nodeKey = (address: string, service: string): string => `${address}/${service}`;
