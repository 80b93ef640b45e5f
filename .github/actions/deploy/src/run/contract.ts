import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import type { Approval } from '../planner/plan/approval.ts';
import type { ClusterView } from '../planner/world/cluster-view.ts';
import type { Operation } from '../planner/world/operation.ts';
import type { Step } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';

/** The machines and nodes to observe again. SHOW FRONTENDS and SHOW BACKENDS are always read. */
export interface ObservationScope {
  readonly machines: 'all' | readonly string[];
  /** Hosts whose nodes are asked whether they answer. */
  readonly answers: 'all' | readonly string[];
}

/** The machines and the cluster, as `converge` needs them. */
export interface Fleet {
  observe(before: World, what: ObservationScope): Promise<World>;
  /**
   * Runs one operation.
   * @param then `observe` also observes the machine in the same round trip, after a step's last operation
   * @param told receives the progress of a long operation, such as `41 % of 120 GB`
   * @throws DeployError
   */
  run(operation: Operation, then: 'more' | 'observe', told?: (progress: string) => void): Promise<void>;
  /** Returns the last log lines of a container, with secrets redacted; '' if there are none. */
  logs(host: string, service: ServiceName): Promise<string>;
  /** Addresses of the machines whose lock this run holds. */
  readonly locked: ReadonlySet<string>;
}

/** `running`: the run was cancelled, but the machine still carries out the step. */
export type StepRecordOutcome = 'done' | 'failed' | 'not-begun' | 'running';

export interface StepRecord {
  readonly title: string;
  readonly step: Step;
  readonly outcome: StepRecordOutcome;
  /** Milliseconds since the epoch; null for a step that has not begun, or not ended. */
  readonly started: number | null;
  readonly ended: number | null;
}

/** Receives the current activity of a host, or null when it ends. */
export type ProgressCallback = (event: {
  readonly host: string | null;
  readonly service: ServiceName | null;
  readonly doing: string | null;
}) => void;

export interface RunPolicy {
  /** null allows every step that is necessary. */
  readonly approved: Approval | null;
  readonly onProgress: ProgressCallback;
  /** After an abort, no step begins, and the run waits for running operations only as long as `GRACE_MS` allows. */
  readonly signal: AbortSignal;
  /** Waits for work that these steps would disturb. Returns whether it has waited, or why the steps may not begin. */
  readonly awaits?: (steps: readonly Step[], v: ClusterView) => Promise<boolean | Problem>;
  /** Adds details about unhealthy tablets to progress messages and problems. */
  readonly tablets?: {
    describe(v: ClusterView): Promise<string>;
    explain(problem: Problem, v: ClusterView): Promise<Problem>;
  };
}
