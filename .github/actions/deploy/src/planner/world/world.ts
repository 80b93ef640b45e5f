import { type KnownOrUnknown, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type {
  BucketFacts,
  FrontendFacts,
  MetricSample,
  StoppedLoad,
  StoppedView,
  TabletTroubles,
} from '#compiler/health/health-check.ts';
import type { CanaryComparison } from './canary/canary-types.ts';
import type { LoadFacts } from './loads/load-jobs.ts';
import type { Container, ObservedMachine } from './machines/observed-machine.ts';
import type { ClusterStatusRows, FrontendRow } from './nodes/status-rows.ts';
import type { RecoveryFacts } from './recovery/recovery-types.ts';
import type { SettingsOverriddenForUpgrade } from './releases/upgrade-overrides.ts';
import type { ReplicaMap, TableReplication, TabletTotals } from './replicas/replica-map.ts';
import type { WriteRules } from './replicas/write-rules.ts';

/** Everything that the planner knows about the machines and the cluster at one moment, as plain JSON data. */
export interface World {
  /** The observed state of each machine, by address. It is unknown for a host in maintenance or without an answer. */
  readonly hosts: Readonly<Record<string, MachineAnswer>>;
  /** The cluster's members as the leader shows them; unknown while no leader answers. */
  readonly cluster: KnownOrUnknown<ClusterStatusRows>;
  /**
   * Hosts with services that cluster.yaml no longer declares, but that the cluster or the machine still has. The
   * definitions come from the git history, and each host has only those services.
   */
  readonly leaving_hosts: readonly CompiledHost[];
  /**
   * Location labels that an earlier cluster.yaml gave to BEs and the current one does not, by the machine's address.
   */
  readonly old_locations_by_host?: Readonly<Record<string, string>>;
  /**
   * For each global variable that was removed from cluster.yaml, the values that earlier versions of the file gave it.
   */
  readonly old_values_by_variable?: Readonly<Record<string, readonly string[]>>;
  /**
   * Describes the changed settings of each conf file, such as `qe_max_connection 4096 → 4097`, by `address/path`. Files
   * whose old text is unknown are left out.
   */
  readonly change_texts_by_conf?: Readonly<Record<string, string>>;
  /** Describes the changes in each node's container definition, such as `FLAG true → True`, by `address/service`. */
  readonly definition_changes_by_node?: Readonly<Record<string, string>>;
  /** Changed settings that each running node can apply without a restart, by `address/service`. */
  readonly live_changes_by_node?: Readonly<Record<string, LiveSettingChange>>;
  /**
   * The running settings of each node that differ from cluster.yaml, by `address/service`. A run reads them once, and
   * forgets them when the node stops. Nodes without such differences are left out.
   */
  readonly setting_drift_by_node?: Readonly<
    Record<string, KnownOrUnknown<readonly SettingDrift[]>>
  >;
  /** How cluster.yaml changes the journal entries that each FE skips, by address. Other FEs are left out. */
  readonly journal_skipping_by_fe?: Readonly<Record<string, JournalSkippingChange>>;
  /** The settings that only a new leader compares with its metadata, by address. Empty if no FE has or gets any. */
  readonly leader_settings_by_fe?: Readonly<Record<string, LeaderSettingsOfFrontend>>;
  /** Set if `fe_conf` says when the leader refuses loads into a full disk. */
  readonly declares_load_limit?: true;
  /** The planned change of each node's share of its machine's memory, by `address/service`. */
  readonly memory_changes_by_node?: Readonly<Record<string, MemoryChange>>;
  /** Read only when a decision depends on it, and forgotten after each step: no stop rests on an older reading. */
  readonly replicas: KnownOrUnknown<ReplicaMap>;
  /** Read once: for the health checks, or if a BE may have to stop or leave. Empty tables that need every BE are read with the replicas. */
  readonly table_replication: KnownOrUnknown<readonly TableReplication[]>;
  /**
   * Set if the cluster grows to more replicas in this run: `due` until the run has raised those of the existing tables,
   * and `sent` afterwards.
   */
  readonly replica_raise?: 'due' | 'sent';
  /** Set if this run only continues the raise of an earlier deploy: the tables that were left, as `database.table`. */
  readonly tables_left_to_raise?: readonly string[];
  /** Read with the replicas until that has succeeded, and again for the assessment at the end of a run. */
  readonly write_rules?: WriteRules;
  /** Settings with which BEs have written data that the declared release cannot read. */
  readonly irreversible_settings?: KnownOrUnknown<readonly string[]>;
  /** Whether the node itself answers (FE: SQL on its own query_port; BE: GET /api/health), by `address/service`. */
  readonly node_answers: Readonly<Record<string, NodeAnswer>>;
  /** The balancing settings of each FE that answers, by address. Observed only until a release change restores them. */
  readonly upgrade_overrides_by_fe: Readonly<Record<string, SettingsOverriddenForUpgrade>>;
  /** `checkpoint_only_on_leader` of each FE that answers and has that setting. Observed only during a release change. */
  readonly leader_writes_images_by_fe?: Readonly<Record<string, boolean>>;
  /**
   * The releases that have written the metadata in a simulation. No observation has them, because StarRocks does not
   * record them. So only the proof may read them, and no rule.
   */
  readonly simulated_writers?: MetadataWriters;
  /** The BE and compute node blacklist of each FE that answers, by the FE's address. Absent if none was read. */
  readonly blacklists_by_fe?: Readonly<Record<string, KnownOrUnknown<readonly BlacklistEntry[]>>>;
  /** Set if the StarRocks user lacks the privilege BLACKLIST, so that the FEs' blacklists could not be read. */
  readonly lacks_blacklist_privilege?: true;
  readonly recovery?: RecoveryFacts;
  /** The machines that only cluster.yaml's history in git has. Read only for `recover`. */
  readonly former_addresses?: readonly string[];
  /** Those of them that had an FE, unless `--lost` names them, or that FE has only moved to a new address. */
  readonly unnamed_former_frontends?: readonly string[];
  /** The metadata on the former machines that had an FE, by address. Read only before a bootstrap. */
  readonly metadata_by_former_frontend?: Readonly<Record<string, KnownOrUnknown<FormerMetadata>>>;
  /** The former machines that still have a node of this cluster. Read only before a bootstrap. */
  readonly former_members?: readonly string[];
  /** Facts for the health checks, by `address/service`. A run that may change the cluster reads only settings. */
  readonly vitals_by_node?: Readonly<Record<string, NodeVitals>>;
  /** Absent in the review of a pull request. A run lists the jobs anew before each decision that depends on them. */
  readonly loads?: LoadFacts;
  /** Facts for the health check of materialized views; absent if nobody has asked. */
  readonly stopped_views?: KnownOrUnknown<readonly StoppedView[]>;
  /** Facts for the health check of routine loads; absent if nobody has asked. */
  readonly stopped_loads?: KnownOrUnknown<readonly StoppedLoad[]>;
  /** Read once, by commands that watch the cluster and before a promotion. Absent unless a canary runs. */
  readonly canary_comparison?: CanaryComparison;
  /** Absent without `shared_data`, and in a plan or a deploy, which may be the repair of the bucket. */
  readonly bucket?: BucketFacts;
  /** The tables of which the BEs have newer versions than the leader. Absent without a leader, or without tablets on BEs. */
  readonly tables_behind_backends?: KnownOrUnknown<readonly string[]>;
  /** Facts for the health checks of tablets. A run that may change the cluster reads them only at its end. */
  readonly tablet_health?: {
    readonly totals: KnownOrUnknown<TabletTotals>;
    readonly troubles: KnownOrUnknown<TabletTroubles>;
  };
}

/** The records of runs in a machine's files. */
export type RunNotes = Pick<ObservedMachine, 'open_runs' | 'lock' | 'last_deploy'>;

/** A machine that is unknown only because of its Docker has still shown its `run_notes`. */
type MachineAnswer =
  | { readonly known: true; readonly value: ObservedMachine }
  | {
      readonly known: false;
      readonly reason: string;
      readonly cause?: string;
      readonly run_notes?: RunNotes;
    };

export const runNotesOf = (answer: MachineAnswer | undefined): RunNotes | undefined =>
  answer?.known === true ? answer.value : answer?.run_notes;

export const allRunNotes = (hosts: World['hosts']): RunNotes[] =>
  Object.values(hosts).flatMap(answer => runNotesOf(answer) ?? []);

/** Each is absent as long as all FEs have had one release, which has then written everything. */
export interface MetadataWriters {
  /** The release of the FE that has written the newest image. */
  readonly image?: string;
  /** The newest release that has led since that image, and so has written journal entries. */
  readonly journal?: string;
}

/** Facts of a running node that only the health checks read. Each is absent if nobody has tried to read it. */
export interface NodeVitals {
  readonly settings?: Readonly<Record<string, string>>;
  readonly metrics?: KnownOrUnknown<readonly MetricSample[]>;
  /** Keys of `fe_conf` or `be_conf` that the node does not list among its settings. */
  readonly unknown_conf_keys?: KnownOrUnknown<readonly string[]>;
  readonly certificate_days_left?: FrontendFacts['certificateDaysLeft'];
  readonly user_connections?: FrontendFacts['userConnections'];
}

/** Whether a node does its work. With an `error`, the node runs even if it does not. */
export type NodeAnswer = KnownOrUnknown<boolean> & { readonly error?: ErrorAnswer };

/** The error with which an FE has answered a login or `SELECT 1`. */
export interface ErrorAnswer {
  /**
   * `connection-limit`: the FE takes no further connection, in all or of this user. It still votes and serves its open
   * sessions, so its `NodeAnswer` is true. With any `other` error, that is false.
   */
  readonly kind: 'connection-limit' | 'other';
  /** StarRocks' own words, on one line and without a final full stop. */
  readonly text: string;
  /** The role that an FE at its connection limit names over HTTP; absent if it names none, as when it has no leader. */
  readonly role?: FrontendRow['role'];
}

/** A row of SHOW BACKEND BLACKLIST or SHOW COMPUTE NODE BLACKLIST. */
export interface BlacklistEntry {
  readonly backend_id: string;
  /** True if the FE added the entry by itself after a failed connection, and false if a statement added it. */
  readonly automatic: boolean;
}

/** Settings that a running node can take without a restart. With them, it fully matches its new definition. */
export interface LiveSettingChange {
  /** Digest of the container that lacks these settings, and nothing else. */
  readonly from_digest: string;
  /** Digest of the service as it is declared. */
  readonly to_digest: string;
  /** Path of the conf file that has the changed settings. */
  readonly conf_path: string;
  /** Path of the env file, if the conf file takes a changed value from there. */
  readonly env_path?: string;
  /** The new value of each changed setting, by name. */
  readonly settings: Readonly<Record<string, string>>;
  /** Their values by the conf file on the machine, or their defaults. One that no running node can take is left out. */
  readonly rollback_values?: Readonly<Record<string, string>>;
}

/** A difference between an FE's conf file and the declared one, in the settings that skip journal entries. */
export interface JournalSkippingChange {
  readonly conf_path: string;
  /** The deployed value of each setting that skips an entry which the declared file does not, by name. */
  readonly removed_values: Readonly<Record<string, string>>;
  /** The declared file skips an entry which the deployed one does not. */
  readonly skips_more: boolean;
  /** Journal id of the FE's newest image when the run began; null if it had none. */
  readonly image_journal_id: number | null;
}

/** The written values in each version of a machine's fe.conf that is known, by name. They may hold secrets. */
export interface LeaderSettingsOfFrontend {
  /** Set if the FE has started with a file that a person has edited. */
  readonly loaded?: Readonly<Record<string, string>>;
  /** The last deploy has brought these. */
  readonly installed?: Readonly<Record<string, string>>;
  readonly declared?: Readonly<Record<string, string>>;
}

/** A setting of a running node that has another value than its declared conf file gives it. */
export interface SettingDrift {
  readonly name: string;
  /** The value in the running node, in the syntax of a conf file; `…` for a secret. */
  readonly running_value: string;
  /** The value in the conf file, or else the setting's default. */
  readonly expected_value: string;
  /** Whether the conf file has a line for it. */
  readonly is_in_conf_file: boolean;
  /** The value to send to the running node to undo the drift; absent if only a restart undoes it. */
  readonly value_to_send?: string;
  /** The value differs only from our table of defaults, and the FE cannot tell whether somebody has set it. */
  readonly may_be_default?: true;
  /** The value comes from a line that a person has edited on the machine. */
  readonly is_hand_edit?: true;
  /** No drift: cluster.yaml has a new value, which the node can take before its container gets the new conf file. */
  readonly is_undeployed?: true;
}

export interface MemoryChange {
  /**
   * The limit of the container now and as declared, in bytes; 0 for none. Equal if only the heap or `mem_limit`
   * changes.
   */
  readonly old_limit_bytes: number;
  readonly new_limit_bytes: number;
  /**
   * Digest of the running container, if the memory limit is its only difference from cluster.yaml; otherwise absent.
   */
  readonly from_digest?: string;
}

export const isClusterLocked = ({ hosts }: World): boolean =>
  Object.values(hosts).some(answer => answer.known && answer.value.lock !== null);

/** Stands for a machine that no run looks at. A person has vouched for it. */
export const IN_MAINTENANCE = unknownWithReason('it is in maintenance');

/** Machines that answered, by address. */
export type MachinesByAddress = ReadonlyMap<string, ObservedMachine>;

export function reachedMachines(hosts: World['hosts']): MachinesByAddress {
  const machines = new Map<string, ObservedMachine>();

  // Object.entries would make a pair for each of hundreds of machines.
  for (const address in hosts) {
    const answer = hosts[address];
    if (answer?.known === true) machines.set(address, answer.value);
  }

  return machines;
}

/** Returns the answer of one machine; undefined if it gave none. */
export function findReachedMachine(
  hosts: World['hosts'],
  address: string,
): ObservedMachine | undefined {
  const answer = hosts[address];
  return answer?.known === true ? answer.value : undefined;
}

/** Whether the node with this `nodeKey` is known to answer. */
export function isNodeResponding(answers: World['node_answers'], key: string): boolean {
  const answer = answers[key];
  return answer?.known === true && answer.value;
}

/** Returns the error with which the node with this `nodeKey` has answered; null if there is none. */
export const errorAnswerOf = (
  { node_answers }: Pick<World, 'node_answers'>,
  key: string,
): ErrorAnswer | null => node_answers[key]?.error ?? null;

/** Whether the FE with this `nodeKey` works, but takes no further connection. */
export const isAtConnectionLimit = (world: Pick<World, 'node_answers'>, key: string): boolean =>
  errorAnswerOf(world, key)?.kind === 'connection-limit';

/** Returns the container of the node with this `nodeKey`; undefined if its machine did not answer or has none. */
export function findNodeContainer(hosts: World['hosts'], key: string): Container | undefined {
  const [address = '', service] = key.split('/');
  return findReachedMachine(hosts, address)?.containers.find(
    container => container.service === service,
  );
}

/** Returns the location label for this host's BEs: '' to clear it, or null if cluster.yaml never set one. */
export const wantedLocationLabel = (
  { old_locations_by_host = {} }: World,
  { address, location }: Pick<CompiledHost, 'address' | 'location'>,
): string | null => location ?? (address in old_locations_by_host ? '' : null);

/** Returns `address/service`, the key that identifies a node in maps and messages. */
export const nodeKey = (address: string, service: string): string => `${address}/${service}`;

/** `missing`: the FE was never removed, and its metadata is lost, or on a disk that is not mounted. */
export type FormerMetadata = 'whole' | 'missing' | 'none';
