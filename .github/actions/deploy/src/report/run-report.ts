import type { Problem } from '../base/error.ts';
import type { Verb } from '../base/verbs.ts';
import type { Assessment } from '../diagnose/assessment/assessment.ts';
import type { MachineState } from '../diagnose/assessment/machine-states.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { ApprovalState } from '../planner/due/due-texts.ts';
import type { Approval } from '../planner/plan/approval.ts';
import type { WaveAvailabilityImpact } from '../planner/plan/impact.ts';
import type { TimelineBar } from '../planner/plan/timeline.ts';
import type { NewestBackups } from '../planner/verify/backups.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import type { ClientInterruption } from '../planner/verify/interruption.ts';
import type { CanaryComparison } from '../planner/world/canary/canary-types.ts';
import type { Capacity } from '../planner/world/disks/capacity.ts';
import type { ExpectedMemberChanges } from '../planner/world/nodes/member-rows.ts';
import type { Step } from '../planner/world/step.ts';
import type { ItemResult } from './item-result.ts';

/**
 * How a run ended. `converged`: a check found everything as declared. `unchanged`: a deploy had nothing to do, and
 * verified that. `changed`: a deploy did its steps and verified the result. `differs`: a plan or a check found
 * something to do, or a deploy has left something for a later run. `superseded`: main has a newer commit than the
 * approved one, and nothing was touched. `locked`: another run is changing the cluster, so differences mean nothing.
 * `draining`: tablets are still leaving a BE, and a later run removes it. `refused`: the run stopped before its first
 * change. `failed`: the run stopped after it, has left out a machine that does not work, could not observe the
 * cluster, or has ended while clients cannot read or write.
 */
export type RunOutcome =
  | 'superseded'
  | 'locked'
  | 'converged'
  | 'unchanged'
  | 'changed'
  | 'differs'
  | 'draining'
  | 'refused'
  | 'failed';

export type HostOutcome =
  'applied' | 'unchanged' | 'failed' | 'not-reached' | 'maintenance' | 'planned';

export type StepOutcome = 'planned' | 'running' | 'done' | 'failed' | 'not-begun';

export interface HostReport {
  readonly address: string;
  readonly outcome: HostOutcome;
  /**
   * A phrase that explains the outcome: the host's error, another host's error that stopped the run, or the actions on
   * this host. It is '' if there is nothing to explain.
   */
  readonly why: string;
  /** Services that this run touches. */
  readonly services: readonly string[];
}

/** A step and its outcome. Steps are in the order in which they start. */
export interface StepReport {
  readonly title: string;
  readonly host: string | null;
  readonly service: string | null;
  readonly reason: string;
  readonly outcome: StepOutcome;
  /** ISO 8601; null before the step starts. */
  readonly started: string | null;
  readonly ended: string | null;
}

/** The last lines of one log on one machine, with all secrets masked. */
export interface FetchedLog {
  /** Path below the folder for logs: `192.168.1.10/starrocks-fe/fe.log`. */
  readonly name: string;
  readonly text: string;
}

export interface PlannedStep extends Pick<Step, 'action' | 'host' | 'service' | 'reason'> {
  readonly title: string;
  /** Expected time on a node with little data. */
  readonly seconds: number;
}

/** A wave (a group of steps that run in parallel) as the plan shows it, with its effect on availability. */
export interface WaveReport {
  readonly title: string;
  readonly steps: readonly PlannedStep[];
  readonly impact: WaveAvailabilityImpact | null;
}

export interface WindowReport {
  /** One or two sentences that say which nodes wait, until when, and why a scheduled run would leave them. */
  readonly summary: string;
  readonly approval: ApprovalState | 'partly approved';
  /** When the window opens, in ISO 8601; null during a freeze. */
  readonly opens: string | null;
  /** The expected duration on nodes with little data. */
  readonly seconds: number;
  readonly waves: readonly WaveReport[];
}

/**
 * The complete result of one run. The job summary, terminal output, annotations and JSON report are rendered from it.
 */
export interface RunReport {
  readonly format: 1;
  readonly mode: Verb;
  readonly cluster: string;
  /** StarRocks release. */
  readonly version: string;
  readonly commit: string | null;
  /** The deployed files had changes that are not in this commit. */
  readonly uncommitted?: boolean;
  /** URL of the run, or user@machine for a terminal. */
  readonly run: string | null;
  readonly actor: string | null;
  /** In a workflow: who started the run, and who approved it. */
  readonly authorization?: string;
  /** The reason that people give when they start a run by hand. */
  readonly why: string | null;
  /** ISO 8601. */
  readonly started: string;
  readonly ended: string;
  readonly plan_digest: string | null;
  /** A token that limits a later deploy to the steps of this plan; null if nothing was planned. */
  readonly approval: Approval | null;
  readonly outcome: RunOutcome;
  /** How the cluster was when the run last looked; absent if the run has not looked, or has lost sight of it. */
  readonly assessment?: Omit<Assessment, 'machines'>;
  /** Set if a deploy would take the planned steps, and only then fail with the `problems`. */
  readonly partial?: true;
  /** The plan in one clause: `restarts 3 FEs (qe_max_connection 4096 → 4097)`; absent if there is nothing to do. */
  readonly headline?: string;
  /** The confirmation question to ask before the run; absent if the command's default question applies. */
  readonly question?: string;
  /**
   * For `restore`: the name of a table that already existed, such as `sales.orders`. Its backup was restored as a
   * separate copy, which can be swapped in.
   */
  readonly beside?: string;
  /** For `backup` and `restore`: how each table and definition has ended. The outcome follows from these. */
  readonly results?: readonly ItemResult[];
  /** Set if a backup or a restore ran all its steps but left work that the user has to finish by hand. */
  readonly undone?: true;
  /** The StarRocks release before an upgrade or a downgrade; absent if the release does not change. */
  readonly from_version?: string;
  /** The machines with their nodes, and what stops if one fails; absent unless the run only observes. */
  readonly machines?: readonly MachineState[];
  /** The same at the end of a repair that has started nodes, such as `start`, because no verification follows it. */
  readonly machines_after?: readonly MachineState[];
  /** Only for `status` and `verify`. Absent on object storage, and if no data disk could be read. */
  readonly capacity?: Capacity;
  /** The rating of the canary that ran when the run began; absent without one, or if the run had no use for it. */
  readonly canary?: CanaryComparison;
  /** The nodes that did not work when the run last looked, as `address/service`; absent if it has seen none. */
  readonly unhealthy_nodes?: readonly string[];
  /** The waves of the plan, whether or not they ran; [] if nothing was planned. */
  readonly waves: readonly WaveReport[];
  /** How this plan changes SHOW FRONTENDS and SHOW BACKENDS; null if there is nothing to do. */
  readonly rows: ExpectedMemberChanges | null;
  /** The expected start and end of each planned step, for the timeline chart; [] once any step has run. */
  readonly timeline: readonly TimelineBar[];
  /** The most likely causes of problems; [] if no diagnosis ran or all nodes are healthy. */
  readonly diagnoses: readonly Diagnosis[];
  /** The outcome for each host, in the order of cluster.yaml. */
  readonly hosts: readonly HostReport[];
  readonly steps: readonly StepReport[];
  /** After a run for some hosts or one service: other hosts that a full deploy would still change. */
  readonly elsewhere?: readonly string[];
  readonly findings: readonly Deviation[];
  /** The lines of an SQL script that the run advises, for a person to run; absent if there is none. */
  readonly statements?: readonly string[];
  readonly problems: readonly Problem[];
  /**
   * Changes that are left for a later run, each with the reason and with what would allow it; absent if there are none.
   */
  readonly waiting?: readonly Problem[];
  /** The work that waits for the restart window, on all machines; absent if there is none. */
  readonly window?: WindowReport;
  /** A sentence for each risk to know before the approval, such as an outage or a restart of the leader. */
  readonly dangers: readonly string[];
  /** A sentence for each thing that is not urgent, such as a newer patch of the release. */
  readonly advice: readonly string[];
  /** Absent unless cluster.yaml has `backup`, and the run checks the cluster as `status` does. */
  readonly backups?: NewestBackups;
  /** Rows of SHOW FRONTENDS and SHOW BACKENDS with StarRocks' own columns; [] if no FE answered. */
  readonly frontends: readonly Readonly<Record<string, string>>[];
  readonly backends: readonly Readonly<Record<string, string>>[];
  /** Rows of SHOW COMPUTE NODES; absent if there are none. */
  readonly compute_nodes?: readonly Readonly<Record<string, string>>[];
  /** Prometheus, Alertmanager and Grafana, with URL and state; absent if cluster.yaml declares none. */
  readonly tools?: readonly Readonly<Record<string, string>>[];
  /** Table rows for the proxies through which clients connect; absent if cluster.yaml declares none. */
  readonly proxies?: readonly Readonly<Record<string, string>>[];
  /** The logs that the `logs` command fetched; [] for all other commands. */
  readonly logs: readonly FetchedLog[];
  /** The run's effect on clients; absent unless it stopped or started a node of a cluster that had a leader. */
  readonly interruption?: ClientInterruption;
  /** Number of connections, commands, statements and so on, by name. */
  readonly counters: Readonly<Record<string, number>>;
  /** The next task for a person, in one or two sentences; absent if there is none. */
  readonly todo?: string;
  /** The audit record of this run; absent if the run changed nothing. */
  readonly record?: AuditRecord;
}

type Rows = readonly Readonly<Record<string, string>>[];

/**
 * The permanent record of a run that changed the cluster. It is stored on the machines and in the workflow's artifact.
 */
export interface AuditRecord {
  readonly format: 1;
  readonly cluster: string;
  readonly mode: Verb | 'exec' | 'doctor';
  /** `exec` cannot know whether it has changed anything: it is `done` or `failed`, or `started` if its end was not seen. */
  readonly outcome: RunOutcome | 'started' | 'done';
  /** The headline of the run's report; absent without one, and in the records of 0.8.0 and earlier. */
  readonly headline?: string;
  /** Why nodes had to restart. The headline has room for only a few reasons. */
  readonly restart_reasons?: readonly string[];
  /** The first line of the commit's message, or the title of the pull request that it has merged. */
  readonly subject?: string;
  /** The machines of this run, if further FE machines keep the record too. */
  readonly changed_hosts?: readonly string[];
  /** ISO 8601. */
  readonly started: string;
  readonly ended: string;
  readonly run: string | null;
  readonly actor: string | null;
  /** In a workflow: who started the run, and who approved it. */
  readonly authorization?: string;
  readonly repository: string;
  readonly commit: string | null;
  readonly uncommitted?: boolean;
  readonly why: string | null;
  readonly plan_digest: string | null;
  readonly steps: readonly {
    readonly title: string;
    readonly outcome: string;
    readonly started: string | null;
    readonly ended: string | null;
  }[];
  readonly problems: readonly string[];
  /** A sentence for each outage, unreachable machine or freed lock. */
  readonly notes?: readonly string[];
  /** Addresses of removed machines that still have their containers. observe.sh searches the records for this field. */
  readonly removed_while_unreachable?: readonly string[];
  readonly interruption?: ClientInterruption;
  /** Rows of SHOW FRONTENDS and SHOW BACKENDS with StarRocks' own columns. */
  readonly before: { readonly frontends: Rows; readonly backends: Rows };
  readonly after: { readonly frontends: Rows; readonly backends: Rows };
}

export const reportJson = (data: RunReport | AuditRecord): string =>
  `${JSON.stringify(data, null, 2)}\n`;
