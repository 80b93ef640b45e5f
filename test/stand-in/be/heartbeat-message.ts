import type { Sample } from '../wire/sample.ts';

/** `starrocks_be --cn` is a compute node. */
export type NodeType = 'BE' | 'CN';

/** The leader's message to a BE or compute node on heartbeat_service_port, and the answer. */
export interface Heartbeat {
  readonly cluster_id: string;
  readonly token: string;
  /** Number of the leadership; a BE obeys the highest. */
  readonly epoch: number;
  readonly leader: string;
  readonly rpc_port: number;
  /** The host by which the FEs know this BE. */
  readonly backend_host: string;
  /** How this node is registered; older leaders do not say it. */
  readonly node_type?: NodeType;
  /** The sum of the versions of this BE's tables. A real BE gets a task to publish each one. */
  readonly versions?: number;
  readonly published?: PublishedVersions;
  /** A real BE gets its rows from loads, and the order to drop a tablet as a task. */
  readonly orders?: TabletOrders;
}

/** The versions of the partitions that the leader has given to one BE. */
export interface PublishedVersions {
  /** Each recovery counts as having raised the leader's versions to those of the BEs. */
  readonly recoveries: number;
  readonly by_partition: Readonly<Record<string, number>>;
}

export interface HeldTablet {
  readonly id: number;
  readonly table_id: number;
  /** Each has made one version. */
  readonly rows: readonly number[];
}

export interface TabletOrders {
  readonly tablets: readonly HeldTablet[];
  readonly drops_unknown: boolean;
}

/** The error after which the leader calls a BE dead at once. */
export const SHUTTING_DOWN = 'BE is shutting down';

export type HeartbeatAnswer =
  | { readonly error: string }
  | {
      readonly be_port: number;
      readonly http_port: number;
      readonly brpc_port: number;
      readonly starlet_port: number;
      readonly has_storage: boolean;
      readonly start_time: number;
      readonly version: string;
      readonly cpu_cores: number;
      readonly mem_limit: number;
      readonly disk_free: number;
      readonly disk_total: number;
      /** A real BE reports its disks in messages of their own. */
      readonly disks: readonly Disk[];
      /** Paths of the disks that were empty when the BE started. */
      readonly empty: readonly string[];
      readonly held?: readonly HeldTablet[];
      /** Ids of the partitions of which this BE has a higher version than `published`. */
      readonly ahead?: readonly string[];
      /** A real BE tells its settings only in answer to a query. */
      readonly settings: readonly Setting[];
    };

/** A question of the leader about settings, and new values for some; a real one comes by brpc. */
export interface ConfigQuestion {
  readonly names: readonly string[];
  readonly set: Readonly<Record<string, string>>;
  /** The error with which this query's fragment fails. */
  readonly error?: string;
}

export interface ConfigAnswer {
  readonly values: Readonly<Record<string, string>>;
  readonly refused: string | null;
  /** What the BE measures now, for information_schema.be_metrics. */
  readonly metrics: readonly Sample[];
}

/** A folder of storage_root_path, in bytes. */
export interface Disk {
  readonly path: string;
  readonly medium: 'HDD' | 'SSD';
  readonly free: number;
  readonly total: number;
}

/** A setting that differs from its default. */
export interface Setting {
  readonly name: string;
  readonly value: string;
  readonly default: string;
}
