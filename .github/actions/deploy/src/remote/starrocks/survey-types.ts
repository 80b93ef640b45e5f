import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import type { StoppedLoad, StoppedView } from '#compiler/health/health-check.ts';
import type { AccountsWithGroups } from '../../planner/world/accounts/account-types.ts';
import type { BackendRow, FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import type { ReplicaMap, TableReplication } from '../../planner/world/replicas/replica-map.ts';
import type { WriteRules } from '../../planner/world/replicas/write-rules.ts';

/** Everything that `surveyCluster` read from a running cluster over SQL, as plain data. */
export interface ClusterSurvey {
  /** The tables of which the BEs have newer versions than the leader; absent if none was found. */
  readonly tables_behind_backends?: readonly string[];
  /** `address:query_port` of the FE that answered. */
  readonly answering_fe: string;
  readonly user: string;
  /** The user could log in without a password. */
  readonly logs_in_without_password: boolean;
  /**
   * Whether the cluster has a leader. If not, the node lists are what the queried FE remembers, and may be outdated.
   */
  readonly has_leader: boolean;
  /** The rows of SHOW FRONTENDS. Times in these rows, and in those of BEs and CNs, are in UTC. */
  readonly frontends: readonly FrontendRow[];
  readonly backends: readonly BackendRow[];
  readonly compute_nodes: readonly BackendRow[];
  readonly tablets: KnownOrUnknown<TabletHealth>;
  readonly table_replication: KnownOrUnknown<readonly TableReplication[]>;
  readonly write_rules?: WriteRules;
  /** Read only if a BE with tablets is dead or blacklisted, or if tablets are unhealthy. */
  readonly replicas?: KnownOrUnknown<ReplicaMap>;
  /** The BackendIds and ComputeNodeIds on the blacklists of each FE that is alive, by its address. */
  readonly blacklists_by_fe?: Readonly<Record<string, KnownOrUnknown<readonly string[]>>>;
  readonly stopped_loads?: KnownOrUnknown<readonly StoppedLoad[]>;
  readonly stopped_views?: KnownOrUnknown<readonly StoppedView[]>;
  /** The default storage volume of a shared-data cluster; null if it has none. Absent if BEs hold the data. */
  readonly volume?: KnownOrUnknown<StorageVolumeDescription | null>;
  /** The storage disks of each BE, by BackendId. */
  readonly disks: Readonly<Record<string, KnownOrUnknown<readonly StorageDisk[]>>>;
  /** Every setting of each FE, by address. */
  readonly fe_settings: Readonly<Record<string, KnownOrUnknown<SettingValues>>>;
  /** The time zone of the JVM of each FE that has told it, by address. */
  readonly fe_time_zones?: Readonly<Record<string, string>>;
  /** The current name of each renamed FE setting, by the former name that conf files may still use. */
  readonly fe_setting_aliases: SettingValues;
  /** Global variables that differ from those of a new cluster. */
  readonly variables?: KnownOrUnknown<SettingValues>;
  /** Read only for `import --accounts`. */
  readonly accounts?: AccountsWithGroups;
  /** Settings of each BE that differ from StarRocks' defaults, by BackendId. */
  readonly be_settings: KnownOrUnknown<Readonly<Record<string, SettingValues>>>;
  /** By `address:port`, how the nodes whose rows are in doubt have met this computer. Other nodes were not tried. */
  readonly doubtful_ports?: Readonly<Record<string, PortState>>;
}

export type PortState = 'open' | 'closed' | 'unreachable';

export interface TabletHealth {
  readonly total: number;
  /** Tablets with a replica that is missing, lags behind, or has to move. StarRocks does not say which, nor where. */
  readonly unhealthy: number;
  /**
   * How many unhealthy tablets belong to StarRocks' own database `_statistics_`. A new cluster has some for a while,
   * because it creates them with one replica and then copies them.
   */
  readonly unhealthy_internal?: number;
}

/** The default storage volume. */
export interface StorageVolumeDescription {
  readonly location: string;
  /** StarRocks shows secrets as asterisks. */
  readonly properties: SettingValues;
}

export type SettingValues = Readonly<Record<string, string>>;

/** One folder of a BE's storage_root_path, as the BE sees it. */
export interface StorageDisk {
  readonly path: string;
  /** `ONLINE`, or the name of the disk's fault. */
  readonly state: string;
  /** null until the BE has reported to this leader. */
  readonly medium: string | null;
  readonly used_percent: number;
  /** As StarRocks prints it: `56.439 GB`. */
  readonly free: string;
  readonly total: string;
}

export interface FeAddressAndCredentials {
  readonly host: string;
  readonly query_port: number;
  readonly user: string;
  readonly password: string | null;
}

/** Limits on the time and the queries that `surveyCluster` spends on a cluster, however big that is. */
export interface SurveyLimits {
  /** The time limit of the whole survey, in milliseconds. */
  readonly totalMs: number;
  /** The time limit of each statement, in milliseconds. */
  readonly statementMs: number;
  /** The maximum number of FEs whose settings are read. */
  readonly maxFrontends: number;
  /** The maximum number of BEs whose disks are read, the fullest first. */
  readonly maxBackends: number;
  /** The maximum number of rows of BE settings that are read. */
  readonly maxSettingRows: number;
  /** Tablets are counted only up to this number of replicas, because SHOW PROC '/statistic' walks over all of them. */
  readonly maxReplicas: number;
}
