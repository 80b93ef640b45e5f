import type { BackendRow, FrontendRow, Known } from '../../planner/world/world.ts';

/** Everything that one survey of a cluster found, as plain data. */
export interface ClusterSurvey {
  /** `address:query_port` of the FE that answered. */
  readonly asked: string;
  readonly user: string;
  /** The user could log in without a password. */
  readonly open: boolean;
  /** False if no FE leads: the rows then are what the asked FE remembers. */
  readonly led: boolean;
  /** Times in the rows are in UTC. */
  readonly frontends: readonly FrontendRow[];
  readonly backends: readonly BackendRow[];
  readonly compute_nodes: readonly BackendRow[];
  readonly tablets: Known<TabletHealth>;
  readonly thin_tables: Known<LowReplicaTables>;
  /** Of a cluster on object storage; null if it has none. Absent if BEs hold the data. */
  readonly volume?: Known<SurveyedVolume | null>;
  /** By BackendId. */
  readonly disks: Readonly<Record<string, Known<readonly StorageDisk[]>>>;
  /** Every setting of each FE, by address. */
  readonly fe_settings: Readonly<Record<string, Known<SettingValues>>>;
  /** Older names of FE settings, which conf files may still use, with the present ones. */
  readonly fe_aliases: SettingValues;
  /** Global variables that differ from those of a new cluster. */
  readonly variables?: Known<SettingValues>;
  /** Settings of each BE that differ from StarRocks' defaults, by BackendId. */
  readonly be_settings: Known<Readonly<Record<string, SettingValues>>>;
}

export interface TabletHealth {
  readonly total: number;
  /** Tablets with a replica that is missing, lags behind, or has to move. StarRocks does not say which, nor where. */
  readonly unhealthy: number;
  /** Unhealthy tablets in `_statistics_`. A new cluster creates these with one replica and then copies them (seen). */
  readonly own_unhealthy?: number;
}

/** The default storage volume. */
export interface SurveyedVolume {
  readonly location: string;
  /** StarRocks shows secrets as asterisks. */
  readonly properties: SettingValues;
}

export type SettingValues = Readonly<Record<string, string>>;

/** Tables whose new partitions get one or two replicas, without those of StarRocks itself. */
export interface LowReplicaTables {
  /** `database.table` */
  readonly one_replica: readonly string[];
  readonly two_replicas: readonly string[];
  /** True if the lists were cut at a limit, and there are more such tables. */
  readonly cut: boolean;
}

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

export interface SurveyAccess {
  readonly host: string;
  readonly query_port: number;
  readonly user: string;
  readonly password: string | null;
}

/** Limits on the load that one survey puts on a cluster, however big that is. */
export interface SurveyLimits {
  /** For everything together, in milliseconds. */
  readonly time: number;
  /** For each statement, in milliseconds. */
  readonly statement: number;
  /** FEs that are asked for their settings. */
  readonly frontends: number;
  /** BEs that are asked for their disks, the fullest first. */
  readonly backends: number;
  /** Tables that are listed by name. */
  readonly tables: number;
  /** Rows of BE settings. */
  readonly settings: number;
  /** Tablets are counted only up to this number of replicas, because SHOW PROC '/statistic' walks over all of them. */
  readonly replicas: number;
}
