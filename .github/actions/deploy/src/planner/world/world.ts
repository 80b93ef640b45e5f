import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';

/** A fact, or the reason why it is unknown. An unknown fact never permits stopping a node. */
export type Known<T> = { readonly known: true; readonly value: T } | { readonly known: false; readonly reason: string };

export const known = <T>(value: T): Known<T> => ({ known: true, value });
export const unknown = (reason: string): Known<never> => ({
  known: false,
  reason,
});

/** Everything that the planner knows about the machines and the cluster at one moment, as plain JSON data. */
export interface World {
  /** By address. A host in maintenance or without an answer is unknown. */
  readonly hosts: Readonly<Record<string, Known<ObservedMachine>>>;
  /** The cluster's members as the leader shows them; unknown while no leader answers. */
  readonly cluster: Known<ClusterRows>;
  /**
   * Hosts with services that cluster.yaml no longer declares, but that the cluster or the machine still has. The
   * definitions come from the git history, and each host has only those services.
   */
  readonly leaving: readonly CompiledHost[];
  /** By address: location labels that BEs had from cluster.yaml, which no longer names them. */
  readonly old_locations?: Readonly<Record<string, string>>;
  /** By name: values that global variables had from cluster.yaml, which no longer names them. */
  readonly old_variables?: Readonly<Record<string, readonly string[]>>;
  /** By `address/path` of a conf file: `qe_max_connection 4096 → 4097`. Files whose old text is unknown are missing. */
  readonly changed_settings?: Readonly<Record<string, string>>;
  /** By node key: values that differ in the definition of its container, such as `FLAG true → True`. */
  readonly changed_definitions?: Readonly<Record<string, string>>;
  /** By node key: settings that a running node can take over without a restart. */
  readonly live_changes?: Readonly<Record<string, LiveChange>>;
  /**
   * By node key: running values that differ from cluster.yaml. A run reads them once, and forgets those of a process
   * that ends. Nodes without drift are left out.
   */
  readonly setting_drift?: Readonly<Record<string, Known<readonly SettingDrift[]>>>;
  /** By node key: nodes that are to get another share of their machine's memory. */
  readonly memory_changes?: Readonly<Record<string, MemoryChange>>;
  /** Tables with one replica, as `database.table`. Observed only if the data of a BE is to move. */
  readonly single_replica_tables?: readonly string[];
  /** Settings with which BEs have written data that the declared release cannot read. */
  readonly one_way?: readonly string[];
  /** Whether the node itself answers (FE: SQL on its own query_port; BE: GET /api/health), by `address/service`. */
  readonly answers: Readonly<Record<string, Known<boolean>>>;
  /** The balancing settings of each FE that answers, by address. Observed only until a release change restores them. */
  readonly switches: Readonly<Record<string, UpgradeSettings>>;
  /** By address of an FE that answers: the BEs and compute nodes that it does not use. Absent if they were not read. */
  readonly blacklists?: Readonly<Record<string, Known<readonly BlacklistEntry[]>>>;
  /** The user lacks the privilege BLACKLIST, so the lists were not read. */
  readonly blacklist_denied?: true;
  /** Tables with one or two replicas, as `database.table`. Observed only if a BE may have to stop. */
  readonly low_replica_tables?: Known<readonly string[]>;
}

/** A row of SHOW BACKEND BLACKLIST or SHOW COMPUTE NODE BLACKLIST. */
export interface BlacklistEntry {
  readonly id: string;
  /** The FE itself has added it. */
  readonly automatic: boolean;
}

/** Settings that a running node can take without a restart. With them, it fully matches its new definition. */
export interface LiveChange {
  /** Digest of the container that lacks these settings, and nothing else. */
  readonly from: string;
  /** Digest of the service as it is declared. */
  readonly to: string;
  /** The conf file that names them. */
  readonly path: string;
  /** Values by name. */
  readonly settings: Readonly<Record<string, string>>;
}

/** A setting of a running node that has another value than its declared conf file gives it. */
export interface SettingDrift {
  readonly name: string;
  /** As a conf file would have it; `…` for a secret. */
  readonly running: string;
  /** The value in the conf file, or else the setting's default. */
  readonly expected: string;
  /** Whether the conf file has a line for it. */
  readonly declared: boolean;
  /** The declared value as the running node takes it; absent if only a restart sets it back. */
  readonly live?: string;
}

export interface MemoryChange {
  /**
   * The limit of the container now and as declared, in bytes; 0 for none. Equal if only the heap or `mem_limit`
   * changes.
   */
  readonly before: number;
  readonly after: number;
  /** Digest of the container that needs this limit and nothing else; absent if more differs. */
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
export function machineAt(hosts: World['hosts'], address: string): ObservedMachine | undefined {
  const answer = hosts[address];
  return answer?.known === true ? answer.value : undefined;
}

/** Whether the node with this `nodeKey` is known to answer. */
export function nodeAnswers(answers: World['answers'], key: string): boolean {
  const answer = answers[key];
  return answer?.known === true && answer.value;
}

/** Returns the container of the node with this `nodeKey`; undefined if its machine did not answer or has none. */
export function containerAt(hosts: World['hosts'], key: string): Container | undefined {
  const [address = '', service] = key.split('/');
  return machineAt(hosts, address)?.containers.find(one => one.service === service);
}

/** `fix` says what to do where the reason alone does not. */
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
  /** Machines that left the cluster while they were unreachable, as earlier runs recorded on this machine. */
  readonly left_unseen?: readonly string[];
  /** Digests of hosts whose folders are complete in `.staged/`. */
  readonly staged: readonly string[];
  /** Containers with this cluster's label, in any state. */
  readonly containers: readonly Container[];
  /** Containers with our service names that a person started and nobody has adopted yet. */
  readonly by_hand: readonly HandMadeContainer[];
  /** Storage folders that a BE's container still uses, that cluster.yaml no longer names, and that hold no tablets. */
  readonly vacant: readonly string[];
  /** Copies that a deploy makes in new data folders of cluster.yaml; absent if there are none. */
  readonly copies?: readonly DataCopy[];
  /** New data folders of cluster.yaml that already hold something else; absent if there are none. */
  readonly taken?: readonly string[];
  /** New data folders of cluster.yaml that hold the data of their node, while the old ones are empty; else absent. */
  readonly brought?: readonly string[];
  /** deploy_dir and data folders without data, if /etc/fstab has a disk for them that is not mounted; else absent. */
  readonly unmounted?: readonly string[];
  /** StarRocks that this tool did not start: containers of other projects and plain processes. */
  readonly strangers: readonly string[];
  /** Observed on every machine, even if cluster.yaml declares no FE there. */
  readonly fe: FeData;
  /** Storage of each declared BE. */
  readonly be: Readonly<Partial<Record<ServiceName, BeData>>>;
  readonly listeners: readonly PortListener[];
  /** Absent if no keepalived runs there, and none was killed. */
  readonly keepalived?: KeepalivedState;
  readonly disks: readonly Disk[];
  /** Bytes of RAM. */
  readonly memory: number;
  /** Image id by declared image reference; null if the machine does not have the image. */
  readonly images: Readonly<Record<string, string | null>>;
  /** The run that holds the lock now. */
  readonly lock: LockOwner | null;
  /**
   * How far the machine's reboot has come: `due`, then `back` with another boot id, then `done`, when its nodes work.
   * Absent if no run reboots the machine, or if it came back more than a day ago.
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
  /** keepalived last reported that it has the address, or could take it. */
  readonly ready: boolean;
}

/**
 * A copy of the data of a node that moves to another folder. `fe` and `be` describe the data that the node works with,
 * in the old folder, until its container mounts the copy.
 */
export interface DataCopy {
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
  /** Digest of a definition that the container refused or failed to take live; absent if there is none. */
  readonly declines?: string;
  /** Settings that a run has begun to change in its process, and has not recorded yet. */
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
  /** `host`, a network's name … */
  readonly network: string;
  /** `unless-stopped`, `always`, `no` … */
  readonly restart_policy: string;
  readonly env: Readonly<Record<string, string>>;
  /** Names of the variables in `env` that have the value of the image. */
  readonly env_of_image: readonly string[];
  /** As Docker has it, `1000:1000` or a name; absent for that of the image. */
  readonly user?: string;
  /** Absent without a limit. */
  readonly cpus?: number;
  /** The CPUs on which it runs; absent for all. */
  readonly cpuset?: string;
  /** NUMA nodes whose memory it may use. */
  readonly memory_nodes?: string;
  /** Limits in bytes by name, -1 for none; absent where the engine decides. */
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
}

/**
 * Whether somebody dropped the FE and added it again. The row then has a new name, and the FE never becomes ready with
 * metadata of the old one (seen on a real FE). An FE that has joined is fine, whatever its files say.
 */
export const hasMetadataOfDroppedFe = (fe: FeData | undefined, row: FrontendRow | null): boolean =>
  fe?.meta === 'whole' && fe.name !== undefined && row !== null && !row.join && row.name !== fe.name;

/** The FE's records in the machine's `state/`. They are kept twice, and either copy counts. */
export interface FeState {
  /** Id of the cluster that the FE was a member of; '' if it never learnt the id. */
  readonly member: string | null;
  readonly joining: boolean;
  readonly founding: boolean;
  /** The start script found metadata that it must not use, and waits until it is moved aside. */
  readonly refused: boolean;
  /** Addresses of other FEs in the cluster. */
  readonly peers: readonly string[];
  /** The cluster's settings from before the release change; null if no change is under way. */
  readonly switches: UpgradeSettings | null;
  /** UnhealthyTabletNum from before the release change; absent if it was not saved. */
  readonly unhealthy?: number;
  /** A downgrade is under way: the FE starts with the setting that lets it read the journal of a newer leader. */
  readonly reads_newer?: true;
}

/** `partial`: only some of the storage folders have a cluster id. */
export interface BeData {
  readonly storage: 'empty' | 'partial' | 'whole';
  readonly cluster_id: string | null;
  readonly member: string | null;
  /** Storage folders that had data and are empty now; absent if there are none. */
  readonly lost?: readonly LostFolder[];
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
  /** Bytes. */
  readonly free: number;
  readonly total: number;
  /** `read-only`: the file system is mounted read-only. `forbidden`: the SSH user may not write there. */
  readonly access: 'writable' | 'read-only' | 'forbidden';
  /** Where this file system is mounted: `/` for the root disk. Absent if the machine does not tell. */
  readonly mount?: string;
}

/** The leader's SHOW FRONTENDS, SHOW BACKENDS and SHOW COMPUTE NODES, with related facts. */
export interface ClusterRows {
  /** Address of the FE that answered. It forwards the statement to the leader. */
  readonly asked: string;
  /** Address of the leader; null if no row has the role LEADER. */
  readonly leader: string | null;
  /** Addresses of all FEs that were the leader at some time during this run. */
  readonly led?: readonly string[];
  readonly frontends: readonly FrontendRow[];
  /**
   * Addresses by name, as the machine of an FE looks them up. Asked only if a node has another address than declared.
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
   * Tablets that would have too few healthy replicas without a BE, by its BackendId. Observed only for BEs that have
   * lost a disk; a BE is missing if that is unknown.
   */
  readonly scarce_without?: Readonly<Record<string, number>>;
  /** Tables that need more BEs than cluster.yaml names. Observed only while a BE leaves; absent if that is unknown. */
  readonly wide_tables?: readonly HighReplicaTable[];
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
  /** null if the cluster has none yet; absent if cluster.yaml declares none, or if it could not be read. */
  readonly volume?: StorageVolume | null;
  /**
   * Global variables that cluster.yaml names, or once named. Absent if there are none, or if they could not be read.
   */
  readonly variables?: Readonly<Record<string, GlobalVariable>>;
}

export interface GlobalVariable {
  readonly value: string;
  /** A new cluster has this value too. */
  readonly isDefault: boolean;
}

export interface HighReplicaTable {
  readonly database: string;
  readonly table: string;
  /** The highest replica count among the table's partitions. */
  readonly replicas: number;
  /** Only a partitioned table has a replica count for each partition. That of a materialized view cannot change. */
  readonly kind: 'whole' | 'partitioned' | 'view';
}

/** The storage volume in which a cluster on object storage keeps its data. */
export interface StorageVolume {
  readonly name: string;
  readonly location: string;
  readonly is_default: boolean;
  /** This tool set its properties and secrets last, and they match cluster.yaml and the secrets of this run. */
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

/** StarRocks cannot change one IP directly into another. With this prefix, an IPv4 address counts as a host name. */
export const IPV4_MAPPED_PREFIX = '::ffff:';

export interface BackendRow {
  /** A compute node, which holds no tablets. Absent for a BE. */
  readonly computes?: true;
  readonly id: string;
  readonly host: string;
  /** StarRocks' name for its machine, if that is not the `host` of cluster.yaml. */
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

/** Whether this is the row of the BE there: its address and heartbeat port are its identity. */
export const isBackendAt = (
  row: BackendRow,
  { host, port }: { readonly host: string; readonly port: number },
): boolean => row.host === host && row.heartbeat_port === port;

/** Returns the label that a BE of this host should have: '' for none. null: cluster.yaml never named one. */
export const wantedLocationLabel = (
  { old_locations = {} }: World,
  { address, location }: Pick<CompiledHost, 'address' | 'location'>,
): string | null => location ?? (address in old_locations ? '' : null);

/** Key of a node in `answers`. */
export const nodeKey = (address: string, service: string): string => `${address}/${service}`;
