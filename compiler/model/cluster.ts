import type {
  BackupSettings,
  BeIndex,
  BucketSettings,
  ClusterJson,
  CompiledHost,
  FeRole,
  RegistryLogin,
} from '../contract/cluster-json.ts';
import type { BePorts, ClientsValues, ClusterValues, HostValues, MonitoringValues } from '../schema/cluster-yaml.ts';

type ReplacedClusterKey = 'cluster' | 'starrocks' | 'master_host' | 'images';
type ClusterJsonKey = 'version' | 'master_host' | 'fe_ports' | 'password_env';

/**
 * cluster.yaml with every default filled in and every rule checked. The emitters render it. Settings keep their names
 * from cluster.yaml and inherit their types from the schema; only derived values are declared here.
 */
export interface Cluster extends Omit<ClusterValues, ReplacedClusterKey>, Pick<ClusterJson, ClusterJsonKey> {
  readonly name: string;
  /** null if BEs hold the data. */
  readonly shared_data: BucketSettings | null;
  /** null if there are no backups. */
  readonly backup: BackupSettings | null;
  /** The StarRocks user for deploys. */
  readonly user: string;
  readonly images: {
    readonly [Name in Exclude<keyof ClusterValues['images'], 'registry' | 'login'>]: NonNullable<
      ClusterValues['images'][Name]
    >;
  };
  /** null if the deploy does not log in to a registry. */
  readonly registry_login: RegistryLogin | null;
  /** In the order of cluster.yaml. */
  readonly hosts: readonly Host[];
}

type ReplacedHostKey = 'ssh' | `${'fe' | 'be'}_${'conf' | 'files' | 'secrets'}`;

export interface Host extends Omit<HostValues, ReplacedHostKey>, Pick<CompiledHost, 'address' | 'ssh'> {
  readonly fe: Fe | null;
  readonly be: readonly Be[];
  /** null except on the monitoring host. */
  readonly monitoring: MonitoringSettings | null;
  /** null on a host that runs no HAProxy. */
  readonly proxy: ClientProxy | null;
}

/** HAProxy in front of the FEs. */
export interface ClientProxy extends Omit<ClientsValues, 'hosts'> {
  /** Addresses of all hosts that run HAProxy. */
  readonly hosts: readonly string[];
}

/** Prometheus, Alertmanager and Grafana, which run on one host of the cluster. */
export interface MonitoringSettings extends Pick<MonitoringValues, 'ports' | 'retention'> {
  /** Without an alertmanager.yml among these files, alerts are sent nowhere. */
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
  /** Container limit in bytes, 0 for none. */
  readonly container_memory: number;
  /** Checked lines of the conf file, by key. */
  readonly conf: Readonly<Record<string, string>>;
  /** Ports that only the conf file opens, by name. */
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
  readonly ports: BePorts;
  /** As StarRocks parses it: `80%` or `50G`. */
  readonly mem_limit: string;
  readonly cpuset: string | null;
  /** NUMA nodes, `0,2-3`. */
  readonly memory_nodes: string | null;
  /**
   * Holds at least one folder. `path` is null for the default folder under deploy_dir; `capacity` is in bytes, null for
   * the whole disk.
   */
  readonly storage: readonly Storage[];
  /** Absolute paths on the machine; null for the folder in deploy_dir, or on the disk of the first data folder. */
  readonly folders: { readonly log: string | null; readonly spill: string | null };
}

interface Storage {
  readonly path: string | null;
  readonly medium: string | null;
  readonly capacity: number | null;
}
