/**
 * `generated/cluster.json` is the contract between the compiler, which writes it, and the Action, which reads it. It
 * holds everything that a deploy needs, and no secret. Ports have StarRocks' own names.
 */

import type {
  BackupValues,
  BePorts,
  ClusterValues,
  FePorts,
  HostValues,
  SharedDataValues,
} from '../schema/cluster-yaml.ts';

/** `starrocks-be-1` … are further BE instances of a host, and `starrocks-cn` is its compute node. */
export type ServiceName = 'starrocks-fe' | 'starrocks-be' | `starrocks-be-${number}` | 'starrocks-cn' | ToolName;

/** The monitoring tools. */
export type MonitoringKind = 'prometheus' | 'alertmanager' | 'grafana';

/**
 * Optional programs that run next to StarRocks: the monitoring tools, HAProxy for clients, and keepalived, which moves
 * the clients' address between the HAProxy machines.
 */
export type ToolKind = MonitoringKind | 'haproxy' | 'keepalived';

export type ToolName = `starrocks-${ToolKind}`;

/**
 * Instance of a BE on its host, from 0. `cn` is the host's compute node: the same program without tablets, which reads
 * data lakes.
 */
export type BeIndex = number | 'cn';

export type FeRole = 'follower' | 'observer';

type SshValues = HostValues['ssh'];

export interface BastionAccess extends Omit<SshValues['bastion'], 'host'> {
  readonly host: string;
}

/** If a host key is null, the committed known_hosts decides. */
export interface SshAccess extends Omit<SshValues, 'ssh_host' | 'bastion'> {
  /** The target of the SSH connection: `ssh_host`, or else the machine's address. */
  readonly host: string;
  readonly bastion: BastionAccess | null;
}

/** A file of a host's folder. `service` is null unless exactly one service mounts the file. */
export interface CompiledFile {
  readonly path: string;
  readonly sha256: string;
  readonly mode: '0644' | '0755';
  readonly service: ServiceName | null;
}

/** A bind mount; `host` is the absolute path on the machine. */
export interface MountedFolder {
  readonly use: 'meta' | 'storage' | 'log' | 'state' | 'state-copy' | 'conf' | 'scripts';
  readonly host: string;
  readonly container: string;
}

interface Service {
  readonly name: ServiceName;
  /** Reference with tag or digest, as Compose gets it. */
  readonly image: string;
  /**
   * SHA-256 over the service's rendered Compose entry, its mounted files, and its env without the variables that only
   * tell a new node how to join.
   */
  readonly digest: string;
  readonly folders: readonly MountedFolder[];
  /** Further ports that the conf file opens, such as `arrow_flight_port`; absent if there are none. */
  readonly conf_ports?: Readonly<Record<string, number>>;
  /**
   * Maps each secret variable of the service to the environment variable of the run that holds its value. Absent if
   * there are none.
   */
  readonly secrets?: Readonly<Record<string, string>>;
  /** NUMA nodes whose memory it may use, `0,2-3`; absent for all. */
  readonly memory_nodes?: string;
}

export interface FeService extends Service {
  readonly kind: 'fe';
  readonly role: FeRole;
  readonly ports: FePorts;
  /** JVM heap (-Xmx), in MiB. */
  readonly heap_mib: number;
}

export interface BeService extends Service {
  readonly kind: 'be';
  readonly index: BeIndex;
  readonly ports: BePorts;
  /** As StarRocks parses it: `80%` or `50G`. */
  readonly mem_limit: string;
}

/** A tool in the host's docker-compose.yml. Its container has the same labels as an FE or BE. */
export interface ToolService {
  readonly kind: ToolKind;
  readonly name: ToolName;
  readonly image: string;
  /** As for an FE or BE, only a changed digest restarts the container. */
  readonly digest: string;
  /** The address that keepalived moves; absent for all other tools. */
  readonly moving_address?: string;
  /** The port where it answers. keepalived opens none: HAProxy answers for it, at `moving_address`. */
  readonly port: number;
  /** Its other port, for HTTP; absent if it has none. */
  readonly http_port?: number;
  /** Absolute path of its data folder on the machine. `TOOL_DATA_FOLDERS` says where the container mounts it. */
  readonly data: string;
}

export interface CompiledHost extends Pick<HostValues, 'maintenance' | 'deploy_dir'> {
  readonly address: string;
  readonly ssh: SshAccess;
  /** cluster.yaml confirms that the data of the machine's empty storage folders is lost for good. Absent otherwise. */
  readonly disks_lost?: true;
  /** cluster.yaml allows data to move to the root disk. Absent otherwise. */
  readonly root_disk?: true;
  /** `labels.location`, as `key:value`. */
  readonly location: string | null;
  /** `resources.memory` in bytes. */
  readonly memory: number | null;
  /** On a machine without an FE, the folder that would hold its metadata; absent for `data/fe/meta` in deploy_dir. */
  readonly fe_meta?: string;
  /** SHA-256 over every file of the host's folder. */
  readonly digest: string;
  /** Sorted by path; paths relative to the host's folder. */
  readonly files: readonly CompiledFile[];
  readonly fe: FeService | null;
  /** By index, the compute node last. */
  readonly be: readonly BeService[];
  /** Absent if the host has none. */
  readonly tools?: readonly ToolService[];
}

/** A folder on object storage, and how to log in. The values of `secrets` name environment variables of the run. */
export interface BucketSettings extends Omit<SharedDataValues, 'location'> {
  readonly location: string;
}

/** Where backups go, how often they are made and test-restored, and how many are kept. */
export interface BackupSettings extends BucketSettings, Pick<BackupValues, 'every' | 'prove' | 'keep'> {
  /** The databases to back up; absent for all of them. */
  readonly databases?: readonly string[];
}

/** The registry login that is used for each pull. */
export interface RegistryLogin {
  /** Host and port as image names have them; `docker.io` for Docker Hub. */
  readonly registry: string;
  readonly user: string;
  /** Name of the run's environment variable. */
  readonly password_env: string;
}

export interface ClusterJson extends Pick<ClusterValues, 'default_replication_num' | 'allow_outage' | 'timeouts'> {
  readonly format: 1;
  readonly cluster: string;
  /** StarRocks release, `3.3.18`. */
  readonly version: string;
  readonly master_host: string;
  readonly fe_ports: FePorts;
  /** The storage volume; absent if BEs hold the data. */
  readonly shared_data?: BucketSettings;
  /** Where backups go; absent if cluster.yaml declares none. */
  readonly backup?: BackupSettings;
  /** The StarRocks user as which a run logs in; absent for root. */
  readonly user?: string;
  /** Name of the environment variable with the user's password; null if root has none. */
  readonly password_env: string | null;
  /** The run stops before it restarts a node while jobs of StarRocks still run. Absent if it may go on. */
  readonly interrupt_jobs?: false;
  /** Global variables of SQL, by name; absent if cluster.yaml has none. */
  readonly variables?: Readonly<Record<string, string>>;
  /** The runner sends the machines their images. Absent if they pull them themselves. */
  readonly images_over_ssh?: true;
  /** Absent if the machines pull with their own Docker login. */
  readonly registry_login?: RegistryLogin;
  /**
   * For how long StarRocks waits for a BE that is down before it rebuilds that BE's replicas elsewhere. Absent for 900.
   */
  readonly be_awaited_seconds?: number;
  /** In the order of cluster.yaml. */
  readonly hosts: readonly CompiledHost[];
}

/** Default of tablet_sched_be_down_tolerate_time_s. */
export const DEFAULT_BE_DOWN_TOLERANCE_SECONDS = 900;

/**
 * The folder in the container where the official image of each tool keeps its data. HAProxy has only a socket there,
 * and keepalived its state.
 */
export const TOOL_DATA_FOLDERS: Readonly<Record<ToolKind, string>> = {
  prometheus: '/prometheus',
  alertmanager: '/alertmanager',
  grafana: '/var/lib/grafana',
  haproxy: '/var/lib/haproxy',
  keepalived: '/var/lib/keepalived',
};

/**
 * The env file for other programs on the machine. It is the only file in a host's folder that neither Docker Compose
 * nor a container reads.
 */
export const APP_ENV = 'app.env';

const HOURS_PER_UNIT: Readonly<Record<string, number>> = { h: 1, d: 24, w: 7 * 24 };

/** @param period `12h`, `1d` or `1w` */
export const backupPeriodSeconds = (period: string): number =>
  Number.parseInt(period, 10) * (HOURS_PER_UNIT[period.slice(-1)] ?? 24) * 3600;

/**
 * Returns the age at which a backup is overdue. The margin allows for backups that take hours, and for GitHub, which
 * starts scheduled workflows late.
 */
export const backupOverdueSeconds = (period: string): number => 1.5 * backupPeriodSeconds(period);
