import type { RemedyPlace } from '#compiler/base/way-out.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import type { Verb } from '../base/verbs.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { Due } from '../planner/due/due.ts';
import type { Approval } from '../planner/plan/approval.ts';
import type { Plan } from '../planner/plan/plan.ts';
import type { NewestBackups } from '../planner/verify/backups.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import type { ClientInterruption } from '../planner/verify/interruption.ts';
import type { RunRequest } from '../planner/world/cluster-view.ts';
import type { PostponedChange } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';
import type { ProbeAnswer } from '../remote/machine/observation/probe.ts';
import type { SecretChanges } from '../remote/machine/settings/node-secrets.ts';
import type { ExternalBackupSource } from '../remote/repository/external-backups.ts';
import type { FetchedLog, RunOutcome, RunReport } from '../report/run-report.ts';
import type { ProgressCallback, StepRecord } from './converge-types.ts';
import type { ClusterMachinesOptions } from './machines/cluster-machines.ts';

/** How a deploy departs from the usual with `restart_window`: a person overrides it, or a schedule takes the steps that wait. */
export type WindowUse = 'ignore' | 'only-waiting';

export interface RunOptions extends ClusterMachinesOptions {
  readonly mode: Verb;
  /** The path of the generated/ folder, which holds the compiled cluster.yaml. */
  readonly generatedFolder: string;
  /** The folder of the git clone. */
  readonly cloneFolder: string;
  /** Returns the newest commit of main; null if it cannot be read. */
  readonly headOfMain: (limitMs?: number) => Promise<string | null>;
  /** Warnings about the repository, one sentence each. */
  readonly warnings?: readonly string[];
  readonly request: RunRequest;
  /** The steps that this run may do; null allows every step that is necessary. */
  readonly approval: Approval | null;
  readonly reason: string | null;
  readonly windowUse?: WindowUse;
  /** In a workflow: who started the run, and who approved it. */
  readonly authorization?: string;
  readonly dryRun: boolean;
  readonly checkWrites: boolean;
  readonly onProgress: ProgressCallback;
  readonly signal: AbortSignal;
  /** Called right before the first step with a provisional report to save, in case the run is killed. */
  readonly saveProvisionalReport?: (report: RunReport) => Promise<void>;
  /** `backup` and `restore`: only these databases, whatever cluster.yaml chooses. */
  readonly databases?: readonly string[];
  /** `restore`: the backups of another cluster, to read instead of those in cluster.yaml. */
  readonly externalBackups?: ExternalBackupSource;
  /** The passwords of `accounts.users` that this run has, by their variables. No machine gets them. */
  readonly account_passwords?: ReadonlyMap<string, string>;
  readonly counters?: () => Readonly<Record<string, number>>;
}

/** The findings and steps of a run so far. Its report shows them, also if the run is cut short. */
export interface RunState {
  readonly started: Date;
  /** The observed state of the machines and the cluster right before the first step. */
  worldBefore: World | null;
  /** The most recently observed state of the machines and the cluster. */
  world: World | null;
  plan: Plan | null;
  /** Set by a preview whose deploy would watch the new leader, and might fall back. No step of the plan shows that. */
  watchesNewLeader?: true;
  /** Absent until the run has made a plan. */
  secrets?: RunSecrets;
  records: readonly StepRecord[];
  /** Machines whose lock was freed. */
  hostsWithFreedLock: readonly CompiledHost[];
  problems: readonly Problem[];
  /** Changes that are left for a later run, each with the reason and with what would allow it. */
  postponed: readonly PostponedChange[];
  /** The steps that the run leaves for the restart window; absent if there are none. */
  approvalForWindow?: Approval;
  /** Absent unless a node waits for the restart window. */
  due?: Due;
  findings: readonly Deviation[];
  diagnoses: readonly Diagnosis[];
  logs: readonly FetchedLog[];
  /** The run's effect on clients; absent unless it stopped or started a node. */
  interruption?: ClientInterruption;
  /** Warnings for the report, one sentence each. */
  notes: readonly string[];
  /** SQL statements for a person to run. */
  statements?: readonly string[];
  /** Addresses of the machines that leave the cluster while the run cannot reach them. */
  removedWhileUnreachable?: readonly string[];
  /** Advice for the report that is not urgent, one sentence each. */
  advice: readonly string[];
  /** Absent unless the run has looked for backups. */
  backups?: NewestBackups;
  /** The outcome, if the command sets it directly; null if it is to be derived from the run's problems and steps. */
  explicitOutcome: RunOutcome | null;
  /** The machines' answers for the diagnosis, if they were probed before the end of the run. */
  earlyProbeAnswers?: ReadonlyMap<string, ProbeAnswer>;
}

/** How the secrets of a run differ from those of the cluster. */
export interface RunSecrets {
  readonly ofBucket: SecretChanges;
  readonly ofNodes: SecretChanges;
  /** The variables with a new secret that a node does not get, because it starts with its earlier settings. */
  readonly waiting: readonly string[];
  /** The machines and the service to which the run is limited. Advice keeps that limit. */
  readonly scope: RemedyPlace;
}

export const newRunState = (): RunState => ({
  started: new Date(),
  worldBefore: null,
  world: null,
  plan: null,
  records: [],
  hostsWithFreedLock: [],
  problems: [],
  postponed: [],
  findings: [],
  diagnoses: [],
  logs: [],
  notes: [],
  advice: [],
  explicitOutcome: null,
});

/** Merges new results into the state. Problems, notes and records are appended; other fields are replaced. */
export function updateRunState(
  state: RunState,
  { problems = [], notes = [], records = [], ...replaced }: Partial<RunState>,
): void {
  Object.assign(state, replaced);
  state.problems = [...state.problems, ...problems];
  state.notes = [...state.notes, ...notes];
  state.records = [...state.records, ...records];
}
