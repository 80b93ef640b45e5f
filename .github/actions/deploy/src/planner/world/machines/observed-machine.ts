import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { FolderDisk } from '#compiler/health/health-check.ts';
import type { BeData, DataFolderCopy, FeData, MisplacedFolder } from '../disks/node-data.ts';
import type { InstalledFilter, MachineNetwork, PortCaller } from '../firewall/packet-filter.ts';
import type { OpenRuns } from '../runs/open-runs.ts';

/** The versions of Docker and Compose on a machine, or why Docker is unusable there, with advice in `fix` if needed. */
type Docker =
  | {
      readonly known: true;
      readonly value: { readonly engine_version: string; readonly compose_version: string };
    }
  | {
      readonly known: false;
      readonly reason: string;
      readonly cause?: DockerFault;
      readonly fix?: string;
    };

export type DockerFault = 'not-installed' | 'podman' | 'no-compose' | 'forbidden';

/**
 * Why a machine was not observed: the code of the error, unless its bastion or its SSH server's settings are at fault.
 * `stalled` is a timeout after the machine has answered.
 */
export type UnobservedCause = `E_${string}` | 'bastion' | 'no-forwarding' | 'stalled';

/** The start of a container's entry in `foreign_starrocks`. */
export const foreignContainerPrefix = (name: string): string => `the container ${name} `;

/** `created`: StarRocks has a user with this password. */
export type MetricsLogin = 'created' | 'password-only';

/** Everything that one observation found on one machine. */
export interface ObservedMachine {
  /** The machine's clock minus the runner's, in milliseconds; 0 if the answer's delay may explain the difference. */
  readonly clock_skew_ms: number;
  readonly docker: Docker;
  /** The last change by this tool; null if it never touched the machine. */
  readonly last_deploy: DeployMarker | null;
  /** SHA-256 by path of every file under deploy_dir that is or could be compiled, without data, logs and state. */
  readonly file_hashes: Readonly<Record<string, string>>;
  /** Texts of conf, env and Compose files that differ from the compiled ones, by path. They may hold secrets. */
  readonly differing_file_texts?: Readonly<Record<string, string>>;
  /** Absent if there are none. Only the first observation of a run looks for them. */
  readonly edited_files?: readonly EditedFile[];
  /** Other machines that were unreachable when they were removed from the cluster, as earlier runs recorded here. */
  readonly hosts_removed_while_unreachable?: readonly string[];
  /** Callers that keep a connection to a node, and mostly read from it. Absent if all BEs here ask for a login. */
  readonly downloads?: readonly PortCaller[];
  /** Absent if the machine has no password for its Prometheus. */
  readonly metrics_login?: MetricsLogin;
  /** Digests of the compiled host folders that are completely uploaded to the machine's `.staged/` folder. */
  readonly staged_digests: readonly string[];
  /** Containers with this cluster's label, in any state. */
  readonly containers: readonly Container[];
  /**
   * Set if Docker has not listed its containers. No `World` has such a machine while a node may run there: it counts as
   * unknown. Only commands that examine the machine itself see this.
   */
  readonly unlisted_containers?: 'no-answer' | 'error';
  /**
   * By service, the containers that Docker has restarted in the last day, other than right after a boot. `kernel_line`
   * says that the kernel killed the process. Absent if there are none, and in the observations of a session.
   */
  readonly recent_exits?: Readonly<Record<string, { readonly kernel_line: string | null }>>;
  /**
   * The same containers, however old their last restart is, with the earliest time from which Docker may have counted
   * the restarts: that of the container's creation, or of the boot. ISO 8601.
   */
  readonly crashing_since?: Readonly<Record<string, string>>;
  /** Containers with our service names that a person started and nobody has adopted yet. */
  readonly hand_made_containers: readonly HandMadeContainer[];
  /** Storage folders that a BE's container still uses, that cluster.yaml no longer names, and that hold no tablets. */
  readonly undeclared_empty_folders: readonly string[];
  /** Copies that a deploy makes in new data folders of cluster.yaml; absent if there are none. */
  readonly data_copies?: readonly DataFolderCopy[];
  /** New data folders of cluster.yaml that already hold something else; absent if there are none. */
  readonly occupied_new_folders?: readonly string[];
  /** New data folders in cluster.yaml to which a person has already moved the node's data; absent if there are none. */
  readonly folders_moved_by_hand?: readonly string[];
  /**
   * Folders (deploy_dir and empty data folders) whose disk is in /etc/fstab but not mounted; absent if there are none.
   */
  readonly unmounted_folders?: readonly string[];
  /** Like `unmounted_folders`, for folders of logs and spilled rows that a container mounts. They block no run. */
  readonly unmounted_scratch_folders?: readonly string[];
  /** The paths of `fe_files` and `be_files` that do not exist; absent if all do. */
  readonly missing_files?: readonly string[];
  /** The paths of `fe_files` and `be_files` whose mount did not answer in time; absent if all did. */
  readonly unanswered_files?: readonly string[];
  /**
   * Folders that other accounts may use, among those of nodes, their copies and those that we have recorded as ours. It
   * lacks logs, and folders that a deploy has failed to close. Absent if there are none, or if a disk did not answer.
   */
  readonly open_folders?: readonly OpenFolder[];
  /** Absent if there are none. */
  readonly misplaced_folders?: readonly MisplacedFolder[];
  /** StarRocks that this tool did not start: containers of other projects and plain processes. */
  readonly foreign_starrocks: readonly string[];
  /** The cluster whose containers this tool has made here from another `deploy_dir`; absent on a machine of ours. */
  readonly neighbour_cluster?: string;
  /** The FE metadata on this machine. It is read even if cluster.yaml declares no FE there. */
  readonly fe: FeData;
  /** Storage of each declared BE. */
  readonly be: Readonly<Partial<Record<ServiceName, BeData>>>;
  readonly listeners: readonly PortListener[];
  /** Absent if no run has given the machine a packet filter. */
  readonly packet_filter?: InstalledFilter;
  /** Absent with `firewall: false`. */
  readonly network?: MachineNetwork;
  /** The state of the virtual IP on this machine; absent if keepalived neither runs there nor was killed there. */
  readonly keepalived?: KeepalivedState;
  readonly disks: readonly Disk[];
  /** The disks of data folders that a container still uses, while cluster.yaml names others; absent if there are none. */
  readonly disks_of_old_folders?: readonly FolderDisk[];
  /** Bytes of RAM. */
  readonly memory_bytes: number;
  /** Image id by declared image reference; null if the machine does not have the image. */
  readonly image_ids_by_reference: Readonly<Record<string, string | null>>;
  /** The version that each image has printed when a run asked it, by image id; '' if it printed none. */
  readonly versions_by_image_id?: Readonly<Record<string, string>>;
  /** The run that holds the lock now. */
  readonly lock: LockOwner | null;
  /** This machine's copy of the list of runs that have not finished; absent if it has none. */
  readonly open_runs?: OpenRuns;
  /**
   * Progress of a planned reboot: `due` before it, `back` once the machine has a new boot id, and `done` once its nodes
   * work again. Absent if no run reboots the machine, or if it came back more than a day ago.
   */
  readonly reboot_phase?: 'due' | 'back' | 'done';
  /** This run executes on that machine, or in a container there, so a reboot would end it. */
  readonly is_runner_machine?: true;
  /** This run's commands do not run as root on that machine. */
  readonly is_without_root?: true;
}

/** A folder that every account of its machine may use. */
export interface OpenFolder {
  readonly path: string;
  /** Whether state/own-paths lists it. */
  readonly isRecorded: boolean;
  /** Whether the SSH user would be locked out too. */
  readonly isLent: boolean;
  /** Whether it holds files of an account other than root and its owner, such as the user of an adopted container. */
  readonly hasOtherUser: boolean;
  readonly names: readonly string[];
}

/** The state of the clients' virtual IP on one machine. */
export interface KeepalivedState {
  readonly virtual_ip: string;
  /** A network interface of the machine has the address. */
  readonly holds_virtual_ip: boolean;
  /** Whether keepalived's last report says that this machine has the virtual IP, or is ready to take it over. */
  readonly ready: boolean;
}

/** The content of `<deploy_dir>/state/deployed.json`, which every activation and refresh writes. */
export interface DeployMarker {
  /** Absent if 0.10.0 or earlier has deployed it, which keeps no list of open runs. */
  readonly format?: 2;
  readonly cluster: string;
  readonly repository: string;
  readonly commit: string;
  /** The `clusterJsonDigest` of the deployed cluster.json; absent if 0.8.0 or earlier has deployed it. */
  readonly cluster_json?: string;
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
  readonly memory_limit_bytes?: number;
  /**
   * Digest of a container definition that could not be applied live, and so needs a restart; absent if there is none.
   */
  readonly digest_needing_restart?: string;
  /** Names of the settings that a run has begun to change live in this container, and has not recorded as done. */
  readonly settings_being_changed?: readonly string[];
  /** How the last process exited; absent if it succeeded, or has not exited since the last start. */
  readonly exit?: { readonly code: number; readonly oom_killed: boolean };
  /** Docker could not start it, and does not try again by itself. */
  readonly has_failed_to_start?: true;
  /** The mounted paths of `fe_files` or `be_files` that have changed since its start; absent if there are none. */
  readonly changed_files?: readonly string[];
  /** Path on the machine by path in the container, for bind mounts. */
  readonly mount_sources_by_target: Readonly<Record<string, string>>;
  /** A person made it, so it starts with its own files and variables, and not with the compiled ones. */
  readonly is_adopted?: true;
  /** This adopted container has run for longer than the start of an FE takes. */
  readonly has_outlasted_start?: true;
  /** Compiled files that this adopted container mounts, and cannot start with; absent if there are none. */
  readonly overwritten_files?: readonly OverwrittenFile[];
}

/** A compiled file in the place of one that an adopted container needs. `adopt` did that until 0.6.0. */
export interface OverwrittenFile {
  /** Below deploy_dir. */
  readonly path: string;
  readonly container_path: string;
  readonly sha256: string;
  /** The container runs as root, so that nobody else needs to read the file. */
  readonly is_read_by_root: boolean;
  /** A text that the container can start with, in case its own is lost. It names secrets as `${SECRET_KEY}`. */
  readonly substitute?: string;
  /** A container of this tool starts with that file too, so it must stay. */
  readonly is_shared?: true;
}

/** A container that a person started, with everything that decides whether ours can replace it. */
export interface HandMadeContainer {
  readonly service: string;
  readonly id: string;
  readonly image: string;
  readonly state: Container['state'];
  readonly started_at: string;
  readonly mount_sources_by_target: Readonly<Record<string, string>>;
  /** Docker's network mode, such as `host` or the name of a network. */
  readonly network: string;
  /** Docker's restart policy, such as `unless-stopped`, `always` or `no`. */
  readonly restart_policy: string;
  readonly env: Readonly<Record<string, string>>;
  /** Names of the variables in `env` that have the value of the image. */
  readonly image_env_names: readonly string[];
  /** The container's user, as `1000:1000` or a name; absent if it runs as the image's default user. */
  readonly user?: string;
  /** Memory limit in bytes; absent if there is none. */
  readonly memory_limit_bytes?: number;
  /** The container's CPU limit, as a number of CPUs; absent if it has none. */
  readonly cpu_limit?: number;
  /** The CPUs on which it runs; absent for all. */
  readonly cpuset?: string;
  /** NUMA nodes whose memory it may use. */
  readonly memory_nodes?: string;
  /** The container's resource limits in bytes, by name; -1 means unlimited. Absent where Docker's default applies. */
  readonly ulimits_by_name?: Readonly<Record<string, number>>;
  /** Extra entries that Docker writes into the container's /etc/hosts, as `name:address`; absent if there are none. */
  readonly extra_hosts?: readonly string[];
  /**
   * Folders of the machine with its metadata or data; null for one inside the container. Absent if its conf file could
   * not be read.
   */
  readonly data_folders?: readonly (string | null)[];
  /** The fe.conf or be.conf that the process uses; null if it could not be read. */
  readonly conf_text: string | null;
  /** The docker-compose.yml that made it, on its machine; absent for `docker run`. */
  readonly compose_file?: string;
  /** The differences between this container and the compiled definition, one clause each. */
  readonly conf_differences: readonly string[];
}

export interface PortListener {
  readonly port: number;
  /** Program name and pid: `nginx (812)`; '?' if the machine does not show them. */
  readonly owner_process: string;
  /** Service of this cluster that uses the port; null for any other program. */
  readonly service: string | null;
}

export interface Disk extends FolderDisk {
  /** `read-only`: the file system is mounted read-only. `forbidden`: the SSH user may not write there. */
  readonly access: 'writable' | 'read-only' | 'forbidden';
}

export const handMadeContainerOf = (
  machine: ObservedMachine | null,
  service: ServiceName,
): HandMadeContainer | null =>
  machine?.hand_made_containers.find(container => container.service === service) ?? null;

const CONTAINER_STATE_PHRASES: Readonly<Record<Container['state'], string>> = {
  created: 'has never started',
  running: 'is running',
  paused: 'is paused',
  restarting: 'is restarting',
  removing: 'is being removed',
  exited: 'has exited',
  dead: 'is dead',
};

/** Puts Docker's state of a container into words that follow "its container", such as `has exited`. */
export const containerStatePhrase = (container: Pick<Container, 'state'> | null): string =>
  container === null ? 'is missing' : CONTAINER_STATE_PHRASES[container.state];

/** A node's conf or env file that a person has edited. Its texts may hold secrets. */
export interface EditedFile {
  readonly service: string;
  readonly path: string;
  /** The edited text that is in place; null if the file is ours again. */
  readonly current_text: string | null;
  /**
   * The edited text with which the node has started; null if it has started with our file. Without a record of its start,
   * this is the text in place, if that is older than the start.
   */
  readonly loaded_text: string | null;
  /** The start has no record, and the file was written since. So the node may have loaded an earlier edit. */
  readonly is_start_unknown?: true;
  /** Our text for the container's definition; null if its upload is gone. */
  readonly uploaded_text: string | null;
}
