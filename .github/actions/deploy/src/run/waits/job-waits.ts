/** Keeps restarts away from the jobs that they would set back, such as schema changes, loads, backups and restores. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import { plural } from '#compiler/base/message-text.ts';
import type { Problem } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { stopsWholeCluster } from '../../planner/rules/stop-gates.ts';
import {
  allBackends,
  allFrontends,
  type ClusterView,
  holdsNoTablets,
  readOnlyView,
} from '../../planner/world/cluster-view.ts';
import { jobsRunningProblem } from '../../planner/world/loads/jobs-running.ts';
import { isDown } from '../../planner/world/nodes/node-state.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import type { RunningJobs } from '../../remote/starrocks/loads/running-jobs.ts';
import type { ConvergeOptions } from '../converge-types.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';

interface JobWaiterOptions extends Pick<ConvergeOptions, 'onProgress' | 'signal'> {
  readonly readRunningJobs: (leader: string) => Promise<KnownOrUnknown<RunningJobs>>;
  /** How long a run waits for jobs before one restart. If it may interrupt them, all its waits share this time. */
  readonly waitLimitMs: number;
  /** Whether the run may restart nodes once `waitLimitMs` is used up, even if jobs still run. */
  readonly mayInterruptJobs: boolean;
  readonly pollMs?: number;
}

/** After this time, a wait lets the run plan again: a node may have failed meanwhile, or the window may have closed. */
const ROUND_MS = 120_000;

/** Nobody watches a scheduled run, so it waits this long. That leaves the rollout most of the 350 minutes of its job. */
const SCHEDULED_WAIT_SECONDS = 2 * 3600;

/** Delays node restarts while StarRocks runs jobs that a restart would make fail or start over. */
export class RunningJobWaiter {
  readonly #options: JobWaiterOptions;
  #remainingWaitMs: number;
  #disturbedJobs: KnownOrUnknown<RunningJobs> | null = null;

  constructor(options: JobWaiterOptions) {
    this.#options = options;
    this.#remainingWaitMs = options.waitLimitMs;
  }

  /**
   * Waits for running jobs that these steps would disturb. Returns true if it has waited, so that the caller observes
   * the cluster again. Returns a problem if the steps must not start.
   */
  readonly waitBeforeSteps = async (
    steps: readonly Step[],
    view: ClusterView,
  ): Promise<boolean | Problem> => {
    const {
      readRunningJobs,
      onProgress,
      signal,
      waitLimitMs,
      mayInterruptJobs,
      pollMs = 2000,
    } = this.#options;
    const leader = view.rows?.leader ?? null;
    // No job can end while a recovery holds the writes back.
    if (leader === null || view.request.intent === 'recover' || !disturbsJobs(steps, view))
      return false;

    let jobs = await readRunningJobs(leader);
    if (areKnownToBeNone(jobs)) {
      if (!mayInterruptJobs) this.#remainingWaitMs = waitLimitMs;
      return false;
    }

    const stopsWaiting = this.#remainingWaitMs <= 0 || (mayInterruptJobs && !jobs.known);
    if (stopsWaiting) {
      if (!mayInterruptJobs) return jobsRunningProblem(jobListText(jobs), waitLimitMs / 1000);
      this.#disturbedJobs = jobs;
      return false;
    }

    const remainingAfterRoundMs = Math.max(0, this.#remainingWaitMs - ROUND_MS);
    while (
      !areKnownToBeNone(jobs) &&
      this.#remainingWaitMs > remainingAfterRoundMs &&
      !signal.aborted
    ) {
      onProgress({
        host: null,
        service: null,
        activity: `waiting until these have finished: ${jobListText(jobs)}`,
      });
      const pollStartMs = performance.now();
      await sleep(Math.min(pollMs, this.#remainingWaitMs));
      jobs = await readRunningJobs(leader);
      this.#remainingWaitMs -= performance.now() - pollStartMs;
    }
    return true;
  };

  /** A warning for the report that names the jobs that still ran when nodes were restarted; [] if there were none. */
  get notes(): string[] {
    if (this.#disturbedJobs === null) return [];
    return [
      `Nodes were restarted while these still ran: ${jobListText(this.#disturbedJobs)}. Check them with SHOW ALTER TABLE, SHOW LOAD, SHOW BACKUP or SHOW RESTORE.`,
    ];
  }
}

/** Returns the waiter with the limits of this run. A person who stops the whole cluster has asked to end its jobs. */
export function jobWaiterOfRun(
  { desired, request, windowUse, onProgress, signal }: RunOptions,
  { liveCluster }: Pick<ClusterMachines, 'liveCluster'>,
): RunningJobWaiter {
  const { timeouts, interrupt_jobs = false } = desired.cluster;
  const isPatient = windowUse === 'only-waiting' && !interrupt_jobs;

  return new RunningJobWaiter({
    readRunningJobs: leader => liveCluster.members.runningJobs(leader),
    onProgress,
    signal,
    waitLimitMs: Math.max(timeouts.jobs, isPatient ? SCHEDULED_WAIT_SECONDS : 0) * 1000,
    mayInterruptJobs: interrupt_jobs || stopsWholeCluster(request),
  });
}

/**
 * Lets a scheduled run wait for jobs, such as the nightly backup, before it takes the locks. So the wait blocks neither
 * that backup nor a repair, and a run that gives up has changed nothing and leaves the steps to the next scheduled run.
 * @returns true if it has waited, so that the run must observe and plan again
 */
export async function waitBeforeScheduledRollout(
  { desired, windowUse }: RunOptions,
  waiter: RunningJobWaiter,
  world: World,
  { waves }: Plan,
): Promise<boolean | Problem> {
  if (windowUse !== 'only-waiting' || desired.cluster.interrupt_jobs === true) return false;

  const steps = waves.flatMap(wave => wave.steps);
  return waiter.waitBeforeSteps(steps, readOnlyView(desired.cluster, world));
}

const areKnownToBeNone = (jobs: KnownOrUnknown<RunningJobs>): boolean =>
  jobs.known && jobs.value.size === 0;

const jobListText = (jobs: KnownOrUnknown<RunningJobs>): string =>
  jobs.known
    ? [...jobs.value].map(([kind, count]) => plural(count, kind)).join(', ')
    : `any jobs that the leader did not show (${jobs.reason})`;

/** Whether the steps would disturb running StarRocks jobs: they stop a live BE, which runs jobs, or the leader FE. */
function disturbsJobs(steps: readonly Step[], view: ClusterView): boolean {
  const stops = stoppedNodes(steps.flatMap(step => step.operations));
  const backends = allBackends(view).filter(node => !holdsNoTablets(node));
  const leaders = allFrontends(view).filter(node => node.host.address === view.rows?.leader);
  return [...backends, ...leaders].some(
    node => stops.has(node.key) && node.row !== null && !isDown(node),
  );
}
