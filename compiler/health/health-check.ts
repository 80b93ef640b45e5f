/** Defines a health check, and the facts that it may read. */

import {
  type KnownOrUnknown,
  knownValue,
  NOT_READ,
  unknownWithReason,
} from '../base/known-or-unknown.ts';
import type { Advice } from '../base/way-out.ts';
import type { ServiceName } from '../contract/cluster-json.ts';
import type { StorageModes } from './storage-modes.ts';

/** Stands for a fact that the node does not have, such as the certificate of an FE without TLS. */
export const DOES_NOT_APPLY = 'does-not-apply';

type FactOfSomeNodes<T> = KnownOrUnknown<T> | typeof DOES_NOT_APPLY;

/** A value of a metric, under the name that Prometheus scrapes. */
export interface MetricSample {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The disk under a folder, in bytes. */
export interface FolderDisk {
  readonly path: string;
  readonly free_bytes: number;
  readonly total_bytes: number;
  /** Where this file system is mounted: `/` for the root disk. Absent if the machine does not tell. */
  readonly mount_point?: string;
}

/** The exits of a node after which Docker has restarted it. */
interface Crashes {
  readonly node: 'FE' | 'BE' | 'compute node';
  readonly restarts: number;
  /** `2026-12-02 08:00`, in UTC. */
  readonly lastAt: string;
  /** The kernel's words, if it killed the node for lack of memory. */
  readonly kernelLine: string | null;
}

export interface NodeFacts {
  /** The address of the node's machine. */
  readonly address: string;
  /**
   * Returns the value of a setting that a check names in `settingDefaults` or `leaderSettingDefaults`: as the node
   * reports it, or else as it has started with.
   */
  readonly runningSettingValue: (name: string) => number;
  /** The disks of an FE's metadata, or of a BE's data. A compute node has none. */
  readonly disks: KnownOrUnknown<readonly FolderDisk[]>;
  /** The disks of a compute node's cache. */
  readonly cacheDisks: FactOfSomeNodes<readonly FolderDisk[]>;
  /** Null unless the node has exited lately, and not because its machine was booting. */
  readonly crashes: KnownOrUnknown<Crashes | null>;
  /** The samples of the metrics that checks name in `metricNames`. None of them is about a compute node. */
  readonly metrics: FactOfSomeNodes<readonly MetricSample[]>;
  /** Keys of `fe_conf` or `be_conf` that the running node does not list among its settings. */
  readonly unknownConfKeys: KnownOrUnknown<readonly string[]>;
}

/** The connections of one user to one FE. */
export interface UserConnections {
  readonly user: string;
  readonly open: number;
  /** The user's `max_user_connections`. */
  readonly limit: KnownOrUnknown<number>;
}

export interface FrontendFacts extends NodeFacts {
  /** For an FE that has joined: its place in the journal, by the leader's rows. */
  readonly journal: FactOfSomeNodes<{
    readonly isAlive: boolean;
    readonly entriesBehindLeader: number;
  }>;
  /** For the leader: the journal entries and the time since its newest image of the metadata, if it has one. */
  readonly sinceImage: FactOfSomeNodes<{
    readonly entries: number;
    readonly seconds: FactOfSomeNodes<number>;
  }>;
  /** StarRocks' words, if it has refused the program's login for a limit of connections; otherwise null. */
  readonly loginRefusal: KnownOrUnknown<string | null>;
  /** The users with the most connections. */
  readonly userConnections: KnownOrUnknown<readonly UserConnections[]>;
  /** For an FE with TLS. Negative once the certificate has expired. */
  readonly certificateDaysLeft: FactOfSomeNodes<number>;
  /** The settings that checks name in `switchNames`: as the FE reports them, or else as its conf file has them. */
  readonly settingTexts: KnownOrUnknown<Readonly<Record<string, string>>>;
  /** Of the FEs whose metrics were read, those that call themselves the leader. */
  readonly leaderAddresses: KnownOrUnknown<readonly string[]>;
}

/** By how much a clock is ahead of the clock of the FE machine `comparedWith`. */
export interface ClockOffset {
  readonly ms: number;
  readonly comparedWith: string;
}

/** Something that a node's container mounts, and that its machine lacks. */
export interface MissingMount {
  /** Without a `scratch` disk, for a cache, logs or spilled rows, the node can start on the root disk. */
  readonly kind: 'data' | 'file' | 'scratch';
  readonly message: string;
  readonly advice: Advice;
}

/** The mounts of a machine's running nodes. */
interface MountFacts {
  readonly missing: readonly MissingMount[];
  /** Files that have changed since the start of their node. */
  readonly changed: readonly { readonly service: ServiceName; readonly path: string }[];
}

export interface MachineFacts {
  readonly address: string;
  readonly hasFrontend: boolean;
  /** Null if the clocks agree. */
  readonly clockOffset: KnownOrUnknown<ClockOffset | null>;
  /** A sentence for each running node whose data folder on the machine is older than the one that it runs with. */
  readonly olderCopyMessages: KnownOrUnknown<readonly string[]>;
  readonly mounts: KnownOrUnknown<MountFacts>;
}

/** Numbers of tablets, by `database.table`. */
export type TabletsByTable = Readonly<Record<string, number>>;

/** The tablets of users that are in trouble. */
export interface TabletTroubles {
  /** They have no complete replica on a living BE. */
  readonly unreadable: TabletsByTable;
  /** A replica is marked bad, is gone, or is on a BE that StarRocks has given up. */
  readonly lacking_replica: TabletsByTable;
  /** Not tablets, but the replicas that the tablets of `lacking_replica` lack. */
  readonly missing_replicas: TabletsByTable;
  /** A replica of a primary-key table could not apply a write. */
  readonly in_error_state: TabletsByTable;
}

export interface ClusterFacts {
  readonly tabletTroubles: KnownOrUnknown<TabletTroubles>;
  /** InconsistentTabletNum of SHOW PROC '/statistic'. */
  readonly inconsistentTablets: KnownOrUnknown<number>;
  /** Which BEs that have tablets are down. */
  readonly backendsDown: 'none' | 'only-in-maintenance' | 'others';
  /** `default_replication_num` of cluster.yaml. */
  readonly defaultReplicas: number;
  /** `database.table` of the tables that have a partition with fewer replicas than that. */
  readonly tablesBelowDefault: KnownOrUnknown<readonly string[]>;
}

/** A routine load that loads nothing, although nobody has stopped it for good. */
export interface StoppedLoad {
  /** `database.job` */
  readonly name: string;
  readonly state: 'paused' | 'cancelled' | 'stalled';
  /** A clause, mostly in StarRocks' words; '' if StarRocks has forgotten the reason. */
  readonly reason: string;
}

/** A materialized view that is inactive, or whose last refresh has failed. */
export interface StoppedView {
  /** `database.view` */
  readonly name: string;
  readonly state: 'inactive' | 'failed';
  readonly reason: string;
}

/** The result of asking the bucket of `shared_data` from one of the machines. */
export interface BucketFacts {
  readonly failure: { readonly message: string; readonly hint: string } | null;
  /** A sentence about what was not tested, and why. */
  readonly untested: string | null;
}

/** `unknown`: the canary, or each node to compare it with, could not be read. */
export type CanaryRating = 'no-difference' | 'worse' | 'too-little-work' | 'unknown';

export interface CanaryFacts {
  readonly version: string;
  /** The rating. `--json` and the manual call it the verdict. */
  readonly verdict: CanaryRating;
  /** Sentences with the figures that have decided; [] for `no-difference`. */
  readonly reasons: readonly string[];
}

export interface FactsBySubject {
  readonly canary: CanaryFacts;
  readonly bucket: BucketFacts;
  readonly fe: FrontendFacts;
  readonly be: NodeFacts;
  readonly machine: MachineFacts;
  readonly cluster: ClusterFacts;
  /** `database.table` of the tables of which the BEs have newer versions than the leader. */
  readonly metadata: KnownOrUnknown<readonly string[]>;
  readonly load: KnownOrUnknown<StoppedLoad>;
  readonly view: KnownOrUnknown<StoppedView>;
}

export type HealthSubject = keyof FactsBySubject;

/** `warn`: there is still time. `fail`: clients suffer now, or will at any moment. `unknown`: a fact is unreadable. */
export type HealthLevel = 'warn' | 'fail' | 'unknown';

export interface Trouble {
  readonly level: HealthLevel;
  /** A sentence that names the place and says how much is left. */
  readonly message: string;
  /** Replaces the check's advice where the facts rule that out. */
  readonly advice?: Advice;
  /**
   * The fact is unknown because nobody has asked for it: the command does not need it, or its node is reported as away.
   * Reports leave such a finding out.
   */
  readonly wasNotAsked?: true;
  /** Maintenance that cluster.yaml asks for explains the trouble, so the person has nothing to fix. */
  readonly isDueToMaintenance?: true;
}

export const warning = (message: string): Trouble => ({ level: 'warn', message });
export const failure = (message: string): Trouble => ({ level: 'fail', message });

/**
 * Judges a reading that has succeeded. A failed reading is a trouble of its own, and never counts as healthy.
 * @param description completes "Could not read …"
 */
export function judgeReading<T>(
  reading: FactOfSomeNodes<T>,
  description: string,
  judge: (value: T) => Trouble | null,
): Trouble | null {
  if (reading === DOES_NOT_APPLY) return null;
  if (reading.known) return judge(reading.value);

  const message = `Could not read ${description}: ${reading.reason}.`;
  return { level: 'unknown', message, ...(reading === NOT_READ && { wasNotAsked: true }) };
}

/** Returns the value of the first sample with this name and `type` label; unknown if there is none. */
export function sampleValue(
  metrics: NodeFacts['metrics'],
  name: string,
  type?: string,
): FactOfSomeNodes<number> {
  if (metrics === DOES_NOT_APPLY || !metrics.known) return metrics;

  const sample = metrics.value.find(
    metric => metric.name === name && metric.labels['type'] === type,
  );
  return sample !== undefined && Number.isFinite(sample.value)
    ? knownValue(sample.value)
    : unknownWithReason(`they lack ${name}`);
}

export const formatCount = (count: number): string =>
  String(count).replace(/\B(?=(\d{3})+$)/g, ',');

/** A rule of Prometheus. */
export interface AlertRule {
  readonly name: string;
  /** `critical` means that somebody must act now, and `warning` that somebody should act today. */
  readonly severity: 'critical' | 'warning';
  /** The alert's condition in PromQL. It may have several lines. */
  readonly expr: string;
  /** How long `expr` must be true before the alert fires, as a Prometheus duration such as `5m`. */
  readonly for: string;
  /** A sentence that says what happened. Prometheus fills in `{{ … }}`. */
  readonly summary: string;
  /** A comment above the rule in alerts.yml, possibly of several lines: reasons, and releases that lack the metric. */
  readonly comment?: string;
}

export interface AlertContext {
  /** Renders a metric of this cluster with these labels. @param matchers further conditions in PromQL */
  readonly metricSelector: (
    metric: string,
    labels?: Readonly<Record<string, string>>,
    matchers?: readonly string[],
  ) => string;
  /** Returns the lowest value that cluster.yaml gives a node for one of the check's settings. */
  readonly lowestSettingValue: (name: string) => number;
  /** `accept_warnings` of cluster.yaml. */
  readonly acceptedWarnings: readonly string[];
  /** Set if BEs ask for a login, and so give no metrics while no leader can check it. */
  readonly backendsNeedLeader?: boolean;
}

/** Selects the nodes whose metrics have timed out. A process that is gone refuses the connection at once. */
export const timedOutScrapes = (
  { metricSelector }: AlertContext,
  target: Readonly<Record<string, string>>,
): string =>
  `(${metricSelector('up', target)} == 0 and ${metricSelector('scrape_duration_seconds', target)} > 2)`;

interface HealthCheckDefinition<Subject extends HealthSubject> {
  /** The name in reports, `--json`, `accept_warnings` and the manual. It never changes. */
  readonly name: string;
  readonly subject: Subject;
  readonly modes: StorageModes;
  /** The code of its diagnosis, if that is not `D_HEALTH`. */
  readonly code?: `D_${string}`;
  /** The state of a healthy cluster, as a phrase after "expected". */
  readonly healthyStateText: string;
  /** When it warns and when it fails, in words for the manual. A check without `warnsWhen` cannot be accepted. */
  readonly warnsWhen?: string;
  readonly failsWhen?: string;
  /** A single sentence. */
  readonly whyItMatters: string;
  /** The way to end the trouble, in one or two sentences. */
  readonly advice: Advice;
  /** Metrics that it reads of each node. */
  readonly metricNames?: readonly string[];
  /** Settings of each FE that it reads as true or false. */
  readonly switchNames?: readonly string[];
  /** Settings that it reads of each node, with the values that StarRocks gives them by default. */
  readonly settingDefaults?: Readonly<Record<string, number>>;
  /** The same for settings that it reads of the leader. */
  readonly leaderSettingDefaults?: Readonly<Record<string, number>>;
  /**
   * An FE that fails this check does not count for the majority. With `start`, it could not start again either. A BE
   * counts as up as long as it answers, because its replicas still serve queries.
   */
  readonly frontendLoses?: 'vote' | 'start';
  /** An FE that fails this check has no vote for certain. With other failures, the leader may still depend on it. */
  readonly stopsJournal?: true;
  /** The statements of clients that may fail while this check fails. */
  readonly endangers?: 'writes' | 'reads and writes';
  /** Returns null if all is well, or if nobody has read its facts. Absent if only Prometheus can see the trouble. */
  readonly judge?: (facts: FactsBySubject[Subject]) => Trouble | null;
  readonly alert?: (context: AlertContext) => AlertRule;
}

/** A trouble of a running cluster. Commands, gates, alerts and the manual all take it from `HEALTH_CHECKS`. */
export type HealthCheck<Subject extends HealthSubject = HealthSubject> = {
  [S in Subject]: HealthCheckDefinition<S>;
}[Subject];
