import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import type { ObservedAccounts } from '../accounts/observed-accounts.ts';
import type { BackupRole } from '../by-sql/backup-roles.ts';
import type { DrainFacts } from '../replicas/drain-facts.ts';

/** The leader's SHOW FRONTENDS, SHOW BACKENDS and SHOW COMPUTE NODES, with related facts. */
export interface ClusterStatusRows {
  /** Address of the FE that answered. It forwards the statement to the leader. */
  readonly answering_fe: string;
  /** Address of the leader; null if no row has the role LEADER. */
  readonly leader: string | null;
  /** Addresses of all FEs that were the leader at some time during this run. */
  readonly leaders_during_run?: readonly string[];
  readonly frontends: readonly FrontendRow[];
  /**
   * The IP of each host name, as an FE's machine resolves it. Looked up only if a node is registered under another
   * address than cluster.yaml declares.
   */
  readonly ip_by_host_name?: Readonly<Record<string, string>>;
  /** The rows of SHOW BACKENDS, followed by those of SHOW COMPUTE NODES. */
  readonly backends: readonly BackendRow[];
  /** Whether the cluster has any tablet, on BEs or on object storage. */
  readonly has_tablets: KnownOrUnknown<boolean>;
  /** Absent if no BE drains, or if this run does not report on drains. */
  readonly drains?: KnownOrUnknown<DrainFacts>;
  /** Root has no password yet, or only the bootstrap password, although cluster.yaml does not say `password: false`. */
  readonly root_lacks_password: boolean;
  /** Root has the password with which the first FE of a new cluster starts. */
  readonly root_has_bootstrap_password?: boolean;
  /** While root's password is undecided: addresses outside the cluster from which root was seen to be logged in. */
  readonly root_clients?: readonly string[];
  /** StarRocks denies access to the user of cluster.yaml, and the run has logged in as root. */
  readonly deploy_user_missing?: boolean;
  /** The deploy user may not create the user of Prometheus. Absent if it may, or if the cluster needs none. */
  readonly lacks_user_admin?: true;
  /** The roles that backups need and the deploy user lacks; absent if there are none. */
  readonly missing_backup_roles?: readonly BackupRole[];
  /**
   * The cluster's storage volume; null if it has none yet. Absent if cluster.yaml declares none, or if the read failed.
   */
  readonly volume?: StorageVolume | null;
  /**
   * Global variables that cluster.yaml names, or once named. Absent if there are none, or if they could not be read.
   */
  readonly variables?: Readonly<Record<string, GlobalVariable>>;
  /** Absent if cluster.yaml has never declared an account, and in runs that do not compare them. */
  readonly accounts?: KnownOrUnknown<ObservedAccounts>;
  /** The titles of the steps on accounts that a simulation has taken. No observation has them. */
  readonly simulated_account_steps?: readonly string[];
}

export interface GlobalVariable {
  readonly value: string;
  /** Whether the value is StarRocks' default. */
  readonly isDefault: boolean;
}

/** The storage volume in which a cluster on object storage keeps its data. */
export interface StorageVolume {
  readonly name: string;
  readonly location: string;
  /** Absent for the provider's default. */
  readonly endpoint?: string;
  readonly is_default: boolean;
  /**
   * Whether the volume is up to date: this tool made the last change of its properties and secrets, and they match
   * cluster.yaml and the secrets of this run, unless those are outdated.
   */
  readonly is_up_to_date: boolean;
  /** Set if the run has other keys than the volume. They are `outdated` if an earlier deploy has replaced them. */
  readonly keys_of_run?: 'new' | 'outdated';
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
  readonly raw_columns: Readonly<Record<string, string>>;
}

/**
 * Makes StarRocks treat an IPv4 address as a host name. StarRocks cannot change a node's IP directly into another IP,
 * so an address change goes through this form.
 */
export const IPV4_MAPPED_PREFIX = '::ffff:';

export interface BackendRow {
  /** A compute node, which holds no tablets. Absent for a BE. */
  readonly is_compute_node?: true;
  readonly id: string;
  readonly host: string;
  /** The address or name under which StarRocks has registered the BE, if that differs from the one in cluster.yaml. */
  readonly registered_host?: string;
  readonly heartbeat_port: number;
  readonly be_port: number;
  readonly http_port: number;
  readonly brpc_port: number;
  readonly last_start_time: string | null;
  readonly last_heartbeat: string | null;
  /** When the leader last got the list of its tablets; absent for a compute node, and if it never did. */
  readonly last_tablet_report?: string;
  readonly alive: boolean;
  readonly system_decommissioned: boolean;
  readonly cluster_decommissioned: boolean;
  readonly tablet_num: number;
  readonly err_msg: string;
  readonly version: string | null;
  readonly location: string;
  readonly raw_columns: Readonly<Record<string, string>>;
}

/** Whether the row belongs to the BE with this address and heartbeat port, which together identify a BE. */
export const isBackendAt = (
  row: BackendRow,
  { host, port }: { readonly host: string; readonly port: number },
): boolean => row.host === host && row.heartbeat_port === port;
