/**
 * `generated/cluster.json` is the contract between the compiler, which writes it, and the Action, which reads it. It
 * holds everything that a deploy needs, and no secret. Ports have StarRocks' own names.
 */

import type { DeclaredAccounts } from '../accounts/declared-accounts.ts';
import type {
  BackupValues,
  BePorts,
  ClusterValues,
  FePorts,
  HostValues,
  SharedDataValues,
} from '../schema/cluster-yaml.ts';
import type { HttpLogin } from './http-login.ts';

/**
 * The name of a Compose service and of its container. `starrocks-be-1` and so on are additional BEs on one host, and
 * `starrocks-cn` is the host's compute node.
 */
export type ServiceName =
  | 'starrocks-fe'
  | 'starrocks-be'
  | `starrocks-be-${number}`
  | 'starrocks-cn'
  | AuxiliaryServiceName;

/** The monitoring tools. */
export type MonitoringKind = 'prometheus' | 'alertmanager' | 'grafana';

/**
 * Optional programs that run next to StarRocks: the monitoring tools, HAProxy for clients, and keepalived, which moves
 * the clients' address between the HAProxy machines.
 */
export type AuxiliaryServiceKind = MonitoringKind | 'haproxy' | 'keepalived';

export type AuxiliaryServiceName = `starrocks-${AuxiliaryServiceKind}`;

/**
 * Identifies a BE among those of its host, counting from 0. `cn` identifies the host's compute node, which runs the
 * same program as a BE but holds no tablets, and reads data lakes.
 */
export type BeIndex = number | 'cn';

export type FeRole = 'follower' | 'observer';

type SshValues = HostValues['ssh'];

export interface BastionAccess extends Omit<SshValues['bastion'], 'host'> {
  readonly host: string;
}

/** How to reach a machine over SSH. If a `host_key` is null, the repository's known_hosts file supplies the key. */
export interface SshAccess extends Omit<SshValues, 'ssh_host' | 'bastion'> {
  /** The target of the SSH connection: `ssh_host`, or else the machine's address. */
  readonly host: string;
  readonly bastion: BastionAccess | null;
}

/** A file in a host's folder under generated/. `service` is null unless exactly one service mounts the file. */
export interface CompiledFile {
  readonly path: string;
  readonly sha256: string;
  readonly mode: '0644' | '0755';
  readonly service: ServiceName | null;
}

/** A bind mount; `host` is the absolute path on the machine. */
export interface MountedFolder {
  readonly use: 'meta' | 'storage' | 'spill' | 'log' | 'state' | 'state-copy' | 'conf' | 'scripts';
  readonly host: string;
  readonly container: string;
}

interface Service {
  readonly name: ServiceName;
  /** The Docker image, with its tag or digest, as it is passed to Compose. */
  readonly image: string;
  /**
   * SHA-256 over the service's rendered Compose entry, its mounted files, and its env without the variables that only
   * tell a new node how to join.
   */
  readonly digest: string;
  readonly folders: readonly MountedFolder[];
  /** The entries of `fe_files` or `be_files` that name a path on the machine; absent if there are none. */
  readonly machine_files?: readonly Omit<MountedFolder, 'use'>[];
  /** Further ports that the conf file opens, such as `arrow_flight_port`; absent if there are none. */
  readonly conf_ports?: Readonly<Record<string, number>>;
  /**
   * Maps each secret variable of the service to the environment variable of the run that holds its value. Absent if
   * there are none.
   */
  readonly secrets?: Readonly<Record<string, string>>;
  /** The NUMA nodes whose memory the container may use, such as `0,2-3`. Absent if it may use all. */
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
  /** The BE's memory limit as written in be.conf, such as `80%` or `50G`. */
  readonly mem_limit: string;
  /** Absent if the node asks for a login only for loads. */
  readonly http_login?: HttpLogin;
}

/** A monitoring or proxy service in the host's docker-compose.yml. Its container has the same labels as an FE or BE. */
export interface AuxiliaryService {
  readonly kind: AuxiliaryServiceKind;
  readonly name: AuxiliaryServiceName;
  readonly image: string;
  /** A hash of the tool's configuration. A deploy restarts the container only if this hash changes. */
  readonly digest: string;
  /** The virtual IP that keepalived moves between machines; absent for all other tools. */
  readonly moving_address?: string;
  /** The loopback address of a monitoring tool that only its own machine may reach; absent if it has the host's. */
  readonly local_address?: string;
  /** The port on which the tool listens. keepalived has no port, so its entry has HAProxy's port on the virtual IP. */
  readonly port: number;
  /** HAProxy's second port, for HTTP clients; absent for the other tools. */
  readonly http_port?: number;
  /**
   * Absolute path of the tool's data folder on the machine. `AUXILIARY_SERVICE_DATA_FOLDERS` has the path in the
   * container.
   */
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
  /** The host's BEs, sorted by index, followed by its compute node if it has one. */
  readonly be: readonly BeService[];
  /** The host's monitoring and proxy services; absent if it has none. */
  readonly tools?: readonly AuxiliaryService[];
}

/**
 * A location on object storage and its credentials. The values of `secrets` are names of environment variables, which
 * are read at deploy time.
 */
export interface BucketSettings extends Omit<SharedDataValues, 'location'> {
  readonly location: string;
}

/** Where backups go, how often they are made and test-restored, and how many are kept. */
export interface BackupSettings
  extends BucketSettings,
    Pick<BackupValues, 'every' | 'prove' | 'keep'> {
  /** The databases to back up; absent for all of them. */
  readonly databases?: readonly string[];
  /** Patterns such as `dw.tmp_*`; absent if there are none. */
  readonly scratch_tables?: readonly string[];
  readonly pause_loads?: true;
}

/** The registry login that is used for each pull. */
export interface RegistryLogin {
  /** The registry's host and port, as written in image names; `docker.io` for Docker Hub. */
  readonly registry: string;
  readonly user: string;
  /** Name of the environment variable that holds the registry password at deploy time. */
  readonly password_env: string;
}

/** The packet filter of the machines. */
export interface FirewallSettings {
  /** The IP addresses and ranges that reach a BE's HTTP port; absent if there are none. */
  readonly loaders?: readonly string[];
  /** Those that also reach the ports of readers. */
  readonly allow: readonly string[];
  /** Those that reach every port; absent without that key. An empty list is the decision that nobody needs them. */
  readonly trusted?: readonly string[];
  /** cluster.yaml has no key `firewall`, so a cluster that has run without a filter keeps its loaders. */
  readonly by_default?: true;
}

/** A release that the BEs and compute nodes of some machines run before all other nodes. */
export interface Canary {
  /** Always newer than the release of the other nodes. */
  readonly version: string;
  /** Addresses of machines that have a BE or a compute node; at least one. */
  readonly hosts: readonly string[];
}

export interface ClusterJson
  extends Pick<ClusterValues, 'default_replication_num' | 'allow_outage' | 'timeouts'> {
  readonly format: 1;
  readonly cluster: string;
  /** StarRocks release, `3.3.18`, of all nodes but the canary. `releaseOn` answers for a single node. */
  readonly version: string;
  /** Absent without a canary, and once `version` has its release. */
  readonly canary?: Canary;
  readonly master_host: string;
  readonly fe_ports: FePorts;
  /** The object storage of a shared-data cluster; absent if BEs hold the data. */
  readonly shared_data?: BucketSettings;
  /** Where backups go; absent if cluster.yaml declares none. */
  readonly backup?: BackupSettings;
  /** The StarRocks user that a deploy logs in as; absent for root. */
  readonly user?: string;
  /** Name of the environment variable with the user's password; null if root has none. */
  readonly password_env: string | null;
  /**
   * Set if cluster.yaml has neither `password` nor a deploy user. A new cluster then gets a password. A running cluster
   * whose root has none keeps it that way until cluster.yaml decides, because a password would lock its clients out.
   */
  readonly password_by_default?: true;
  /** Absent if the machines have no packet filter. */
  readonly firewall?: FirewallSettings;
  /** How many BEs of one location may be down together; absent if only the number of replicas decides. */
  readonly max_unavailable?: number;
  /** If true, a run restarts nodes although StarRocks jobs still run after `timeouts.jobs`. */
  readonly interrupt_jobs?: boolean;
  /** As cluster.yaml has it; absent if a deploy may restart nodes at any time. */
  readonly restart_window?: string;
  /** The environment variable with the address of the team's webhook; absent if runs send no messages. */
  readonly notify_env?: string;
  /** The change to `version` asks for no image of the metadata. Absent if it does. */
  readonly skip_metadata_image?: true;
  /** Names of the health checks whose warnings are not shown; absent if there are none. */
  readonly accept_warnings?: readonly string[];
  /** Global variables of SQL, by name; absent if cluster.yaml has none. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Absent if cluster.yaml declares no user, role or resource group. */
  readonly accounts?: DeclaredAccounts;
  /** If true, the deploy sends the Docker images to the machines over SSH. Absent if the machines pull them. */
  readonly images_over_ssh?: true;
  /** The login for pulling images; absent if the machines use their own Docker login. */
  readonly registry_login?: RegistryLogin;
  /**
   * For how long StarRocks waits for a BE that is down before it rebuilds that BE's replicas elsewhere. Absent for 900.
   */
  readonly be_awaited_seconds?: number;
  /** Those of `LAKE_FORMAT_SWITCHES` that cluster.yaml switches off on every node; absent if there are none. */
  readonly lake_formats_off?: readonly string[];
  /** In the order of cluster.yaml. */
  readonly hosts: readonly CompiledHost[];
}

/**
 * How long StarRocks by default waits for a BE that is down before it rebuilds that BE's replicas elsewhere
 * (tablet_sched_be_down_tolerate_time_s).
 */
export const DEFAULT_BE_DOWN_TOLERANCE_SECONDS = 900;

/**
 * The folder in the container where the official image of each tool keeps its data. HAProxy has only a socket there,
 * and keepalived its state.
 */
export const AUXILIARY_SERVICE_DATA_FOLDERS: Readonly<Record<AuxiliaryServiceKind, string>> = {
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
export const APP_ENV_FILE_NAME = 'app.env';

const HOURS_PER_UNIT: Readonly<Record<string, number>> = { h: 1, d: 24, w: 7 * 24 };

/** Converts a backup interval such as `12h`, `1d` or `1w` to seconds. */
export const backupPeriodSeconds = (period: string): number =>
  Number.parseInt(period, 10) * (HOURS_PER_UNIT[period.slice(-1)] ?? 24) * 3600;

/**
 * Returns the age at which a backup is overdue. The margin allows for backups that take hours, and for GitHub, which
 * starts scheduled workflows late.
 */
export const backupOverdueSeconds = (period: string): number => 1.5 * backupPeriodSeconds(period);

/** StarRocks' own database, whose tables it repairs and changes as it needs. */
export const STATISTICS_DATABASE = '_statistics_';

/** The databases of StarRocks itself. They hold no data of users. */
export const SYSTEM_DATABASES: readonly string[] = [
  'information_schema',
  'sys',
  STATISTICS_DATABASE,
];
