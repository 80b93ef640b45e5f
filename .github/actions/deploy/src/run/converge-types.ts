import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import type { Approval } from '../planner/plan/approval.ts';
import type { ClusterView, RunRequest } from '../planner/world/cluster-view.ts';
import type { LoadKind } from '../planner/world/loads/load-jobs.ts';
import type { Operation } from '../planner/world/operation.ts';
import type { Step } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';
import type { StopInStep } from './waits/stops-to-confirm.ts';

/** For this long, an answer of the cluster counts as fresh. After that, the run asks again before it acts on it. */
export const FRESH_MS = 1000;

/** The machines and nodes to observe again. */
export interface ObservationScope {
  readonly machines: 'all' | readonly string[];
  /** The hosts whose FEs and BEs are probed directly, to see whether they respond. */
  readonly probedHosts: 'all' | readonly string[];
  /**
   * `read` asks every table, `poll` now and then those that were unhealthy, and `keep` none. Otherwise the replicas
   * become unread.
   */
  readonly replicas?: 'read' | 'poll' | 'keep';
  /** Set after the run has raised the replicas of tables, so that it reads their counts again. */
  readonly hasRaisedReplicas?: true;
  /**
   * Makes the observation a poll, which asks the FEs only for these answers and keeps the other ones. `rows` are those
   * of SHOW FRONTENDS and SHOW BACKENDS. A poll can end a wait, but no gate decides on it.
   */
  readonly poll?: readonly ('rows' | 'settings')[];
}

/** The interface through which the deploy loop (`converge`) observes the machines and runs operations on them. */
export interface FleetOperations {
  observe(before: World, scope: ObservationScope): Promise<World>;
  /** Returns the world with a new listing of these kinds of loads. */
  withLoads(world: World, kinds: readonly LoadKind[]): Promise<World>;
  /**
   * Runs one operation on a machine, or one SQL statement.
   * @param then pass `observe` for a step's last operation, to read the machine's new state in the same round trip
   * @param onProgress receives the progress of a long operation, such as `41 % of 120 GiB`
   * @throws DeployError
   */
  run(
    operation: Operation,
    then: 'more' | 'observe',
    onProgress?: (progress: string) => void,
  ): Promise<void>;
  /** Returns the last log lines of a container, with secrets redacted; '' if there are none. */
  logs(host: string, service: ServiceName, lineCount: number): Promise<string>;
  /** Addresses of the machines whose lock this run holds. */
  readonly lockedHosts: ReadonlySet<string>;
}

/** How a step ended. `running` means that the run was cancelled while the machine was still carrying out the step. */
export type StepRecordOutcome = 'done' | 'failed' | 'not-begun' | 'running';

export interface StepRecord {
  readonly title: string;
  readonly step: Step;
  readonly outcome: StepRecordOutcome;
  /** Milliseconds since the epoch; null for a step that has not begun, or not ended. */
  readonly startedAtMs: number | null;
  /** Includes the wait for the step's node. */
  readonly endedAtMs: number | null;
}

/** Receives the current activity of a host, or null when it ends. */
export type ProgressCallback = (event: {
  readonly host: string | null;
  readonly service: ServiceName | null;
  readonly activity: string | null;
}) => void;

export interface ConvergeOptions {
  /** The steps that the user has approved; null allows every step that is necessary. */
  readonly approved: Approval | null;
  readonly onProgress: ProgressCallback;
  /**
   * After an abort, no step begins, and the run waits for running operations only as long as
   * `CANCELLATION_DEADLINES_MS` allows.
   */
  readonly signal: AbortSignal;
  /**
   * Called before steps start, to wait for StarRocks work that they would disturb, such as running loads. Returns
   * whether it has waited, or a problem if the steps must not start.
   */
  readonly waitBeforeSteps?: (
    steps: readonly Step[],
    view: ClusterView,
  ) => Promise<boolean | Problem>;
  /** Checks the cluster again inside a step whose gates have become outdated. */
  readonly stopGuard?: {
    /** Whether a step has waited for a load since this time of `performance.now`. */
    hasMetLoadSince(timeMs: number): boolean;
    /** Returns a problem if the stop must not happen. */
    confirm(steps: readonly Step[], view: ClusterView, stop: StopInStep): Promise<Problem | null>;
  };
  /** Returns the request for the next decision, which changes when the restart window closes. */
  readonly currentRequest?: () => RunRequest;
  /** Adds details about unhealthy tablets to progress messages and problems. */
  readonly tabletDetails?: {
    describe(world: World): string;
    explain(problem: Problem, view: ClusterView): Promise<Problem>;
  };
}

/** Returns a fleet that has these methods of its own, and passes the others on. */
export const wrapFleet = (
  fleet: FleetOperations,
  overrides: Partial<Pick<FleetOperations, 'run' | 'observe'>>,
): FleetOperations => ({
  get lockedHosts() {
    return fleet.lockedHosts;
  },
  logs: (host, service, lineCount) => fleet.logs(host, service, lineCount),
  withLoads: (world, kinds) => fleet.withLoads(world, kinds),
  observe: (before, scope) => fleet.observe(before, scope),
  run: (operation, then, onProgress) => fleet.run(operation, then, onProgress),
  ...overrides,
});
