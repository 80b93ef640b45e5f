import type { DeclaredAccounts } from '../accounts/declared-accounts.ts';
import type {
  BackupSettings,
  BeIndex,
  BucketSettings,
  ClusterJson,
  CompiledHost,
  FeRole,
  FirewallSettings,
  MonitoringKind,
  RegistryLogin,
} from '../contract/cluster-json.ts';
import type {
  BePorts,
  ClientsValues,
  ClusterValues,
  HostValues,
  MonitoringValues,
} from '../schema/cluster-yaml.ts';

type ReplacedClusterKey =
  'cluster' | 'starrocks' | 'master_host' | 'images' | 'accept_warnings' | 'firewall' | 'accounts';
type ClusterJsonKey = 'version' | 'canary' | 'master_host' | 'fe_ports' | 'password_env';

/**
 * cluster.yaml with every default filled in and every rule checked. The emitters render it. Settings keep their names
 * from cluster.yaml and inherit their types from the schema; only derived values are declared here.
 */
export interface Cluster
  extends Omit<ClusterValues, ReplacedClusterKey>,
    Pick<ClusterJson, ClusterJsonKey> {
  readonly name: string;
  /** True if cluster.yaml has neither `password` nor a deploy user. */
  readonly password_by_default: boolean;
  /** The object storage of a shared-data cluster; null if BEs hold the data. */
  readonly shared_data: BucketSettings | null;
  /** Where and how often backups are made; null if there are none. */
  readonly backup: BackupSettings | null;
  /** Names of the health checks whose warnings are not shown. */
  readonly accept_warnings: readonly string[];
  /** The packet filter of the machines; null if they have none. */
  readonly firewall: FirewallSettings | null;
  /** Null if cluster.yaml declares no user, role or resource group. */
  readonly accounts: DeclaredAccounts | null;
  /** The StarRocks user for deploys. */
  readonly user: string;
  readonly images: {
    readonly [Name in Exclude<keyof ClusterValues['images'], 'registry' | 'login'>]: NonNullable<
      ClusterValues['images'][Name]
    >;
  };
  /** The login for pulling images; null if the deploy does not log in to a registry. */
  readonly registry_login: RegistryLogin | null;
  /** In the order of cluster.yaml. */
  readonly hosts: readonly Host[];
}

type ReplacedHostKey = 'ssh' | `${'fe' | 'be'}_${'conf' | 'files' | 'secrets'}`;

export interface Host
  extends Omit<HostValues, ReplacedHostKey>,
    Pick<CompiledHost, 'address' | 'ssh'> {
  readonly fe: Fe | null;
  readonly be: readonly Be[];
  /** The settings of Prometheus, Alertmanager and Grafana; null if this host does not run them. */
  readonly monitoring: MonitoringSettings | null;
  /** The settings of HAProxy; null if this host does not run it. */
  readonly proxy: ClientProxy | null;
}

/** HAProxy in front of the FEs. */
export interface ClientProxy extends Omit<ClientsValues, 'hosts'> {
  /** Addresses of all hosts that run HAProxy. */
  readonly hosts: readonly string[];
}

/** Prometheus, Alertmanager and Grafana, which run on one host of the cluster. */
export interface MonitoringSettings extends Pick<MonitoringValues, 'ports' | 'retention'> {
  /** The address on which each service listens. None has a login, so it is loopback unless cluster.yaml opens it. */
  readonly addresses: Readonly<Record<MonitoringKind, string>>;
  /** The files that Alertmanager mounts. If none of them is alertmanager.yml, alerts are sent nowhere. */
  readonly alertmanager_files: readonly ContainerFile[];
}

/** An extra file that a container mounts: a text from cluster.yaml, or a file or folder that is on the machine. */
export interface ContainerFile {
  /** Absolute path in the container. */
  readonly target: string;
  /** Path on the machine: absolute, or `./…` in the host's folder. */
  readonly source: string;
  /** The content; null if the file is already on the machine. */
  readonly text: string | null;
}

interface Service {
  /** The container's memory limit in bytes; 0 for no limit. */
  readonly container_memory: number;
  /** The validated settings to add to fe.conf or be.conf, by key. */
  readonly conf: Readonly<Record<string, string>>;
  /** Extra ports that a setting of the conf file opens, such as `arrow_flight_port`, by the setting's name. */
  readonly conf_ports: Readonly<Record<string, number>>;
  readonly files: readonly ContainerFile[];
  /** Maps each secret variable of the container to the environment variable of the run that holds its value. */
  readonly secrets: Readonly<Record<string, string>>;
}

export interface Fe extends Service {
  readonly role: FeRole;
  readonly heap_mib: number;
}

export interface Be extends Service {
  readonly index: BeIndex;
  /** The canary's on its machines; otherwise `starrocks.version`. */
  readonly release: string;
  readonly image: string;
  readonly ports: BePorts;
  /** The BE's memory limit as written in be.conf, such as `80%` or `50G`. */
  readonly mem_limit: string;
  readonly cpuset: string | null;
  /** The NUMA nodes whose memory the BE may use, such as `0,2-3`; null for all. */
  readonly memory_nodes: string | null;
  /**
   * The BE's data folders, at least one. `path` is null for the default folder under deploy_dir. `capacity` is in
   * bytes, and null for the whole disk.
   */
  readonly storage: readonly Storage[];
  /**
   * The BE's log and spill folders, as absolute paths on the machine. If null, logs go into deploy_dir, and spilled
   * data into the first data folder.
   */
  readonly folders: { readonly log: string | null; readonly spill: string | null };
}

interface Storage {
  readonly path: string | null;
  readonly medium: string | null;
  readonly capacity: number | null;
}
