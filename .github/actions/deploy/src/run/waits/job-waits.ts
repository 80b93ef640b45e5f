/** Keeps restarts away from the jobs that they would set back, such as schema changes, loads, backups and restores. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { BE_STOP_SECONDS } from '#compiler/emit/conf.ts';
import type { Problem } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { hasWrongData } from '../../planner/rules/disks/wrong-data.ts';
import { stopsWholeCluster } from '../../planner/rules/stop-gates.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isComputeNode,
  readOnlyView,
} from '../../planner/world/cluster-view.ts';
import { jobsRunningProblem } from '../../planner/world/loads/jobs-running.ts';
import { blacklistEntriesForBackend } from '../../planner/world/nodes/blacklists.ts';
import { hasLostDisk, isDown, isServing } from '../../planner/world/nodes/node-state.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';
import { isAtConnectionLimit, nodeKey, type World } from '../../planner/world/world.ts';
import {
  type CountedLoads,
  type RunningJobs,
  SHORT_LOAD,
} from '../../remote/starrocks/loads/running-jobs.ts';
import type { ConvergeOptions } from '../converge-types.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';

interface JobWaiterOptions extends Pick<ConvergeOptions, 'onProgress' | 'signal'> {
  readonly readRunningJobs: (
    leader: string,
    counted: CountedLoads,
  ) => Promise<KnownOrUnknown<RunningJobs>>;
  /** How long a run waits for jobs before one restart. If it may interrupt them, all its waits share this time. */
  readonly waitLimitMs: number;
  /** Whether the run may restart nodes once `waitLimitMs` is used up, even if jobs still run. */
  readonly mayInterruptJobs: boolean;
  readonly pauseLimitMs?: number;
  readonly pollMs?: number;
}

/** After this time, a wait lets the run plan again: a node may have failed meanwhile, or the window may have closed. */
const ROUND_MS = 120_000;

/**
 * How long a stop that no load can avoid waits for a pause between the short loads. By then, each load that ran at the
 * beginning has ended, or has become a long one. The leader's heartbeats tell its age, so that takes a few seconds more.
 */
const PAUSE_LIMIT_MS = (BE_STOP_SECONDS + 10) * 1000;

/** Nobody watches a scheduled run, so it waits this long. That leaves the rollout most of the 350 minutes of its job. */
const SCHEDULED_WAIT_SECONDS = 2 * 3600;

/** Delays node restarts while StarRocks runs jobs that a restart would make fail or start over. */
export class RunningJobWaiter {
  readonly #options: JobWaiterOptions;
  #remainingWaitMs: number;
  #waitedForPauseMs = 0;
  readonly #disturbedJobs = new Set<string>();

  constructor(options: JobWaiterOptions) {
    this.#options = options;
    this.#remainingWaitMs = options.waitLimitMs;
  }

  /**
   * Waits for running jobs that these steps would disturb. Returns true if it has waited, so that the caller observes
   * the cluster again. Returns a problem if the steps must not start.
   */
  readonly waitBeforeSteps = (
    steps: readonly Step[],
    view: ClusterView,
  ): Promise<boolean | Problem> => this.#wait(harmToJobs(steps, view), steps, view);

  /** The same before a whole rollout. Loads that no stop can avoid matter only right before that stop. */
  waitBeforeRollout(steps: readonly Step[], view: ClusterView): Promise<boolean | Problem> {
    const harm = harmToJobs(steps, view);
    return this.#wait(harm === 'all jobs, unavoidably' ? 'long jobs' : harm, steps, view);
  }

  async #wait(
    harm: HarmToJobs | null,
    steps: readonly Step[],
    view: ClusterView,
  ): Promise<boolean | Problem> {
    const { readRunningJobs, onProgress, signal, pollMs = 2000 } = this.#options;
    const { waitLimitMs, mayInterruptJobs, pauseLimitMs = PAUSE_LIMIT_MS } = this.#options;
    const leader = view.rows?.leader ?? null;
    // No job can end while a recovery holds the writes back.
    if (leader === null || view.request.intent === 'recover' || harm === null) return false;

    const readJobs = () => readRunningJobs(leader, harm === 'long jobs' ? 'long' : 'all');
    const mayEndShortLoads = mayInterruptJobs || harm === 'all jobs, unavoidably';
    const awaitsOnlyPause = (jobs: KnownOrUnknown<RunningJobs>): boolean =>
      mayEndShortLoads && jobs.known && jobs.value.size === 1 && jobs.value.has(SHORT_LOAD);
    const timeLeftMs = (jobs: KnownOrUnknown<RunningJobs>): number => {
      if (!awaitsOnlyPause(jobs)) return this.#remainingWaitMs;
      const leftMs = pauseLimitMs - this.#waitedForPauseMs;
      return mayInterruptJobs ? Math.min(leftMs, this.#remainingWaitMs) : leftMs;
    };

    let jobs = await readJobs();
    if (areKnownToBeNone(jobs)) return this.#goOn();

    // A leader without a free connection cannot list its jobs, and its restart is the repair.
    const isLeaderFull = isAtConnectionLimit(view.world, nodeKey(leader, 'starrocks-fe'));
    const passesUnreadJobs =
      !jobs.known && (mayInterruptJobs || (isLeaderFull && stopsOnlyFrontends(steps, view)));
    if (timeLeftMs(jobs) <= 0 || passesUnreadJobs) {
      if (!mayInterruptJobs && !passesUnreadJobs && !awaitsOnlyPause(jobs))
        return jobsRunningProblem(jobListText(jobs), waitLimitMs / 1000, isLeaderFull);
      this.#disturbedJobs.add(jobListText(jobs));
      return this.#goOn();
    }

    const roundEndsAtMs = performance.now() + ROUND_MS;
    while (
      !areKnownToBeNone(jobs) &&
      timeLeftMs(jobs) > 0 &&
      performance.now() < roundEndsAtMs &&
      !signal.aborted
    ) {
      onProgress({
        host: null,
        service: null,
        activity: `waiting until these have finished: ${jobListText(jobs)}`,
      });
      const pollStartMs = performance.now();
      const isForPause = awaitsOnlyPause(jobs);
      await sleep(Math.min(pollMs, timeLeftMs(jobs)));
      jobs = await readJobs();

      const spentMs = performance.now() - pollStartMs;
      if (isForPause) this.#waitedForPauseMs += spentMs;
      if (!isForPause || mayInterruptJobs) this.#remainingWaitMs -= spentMs;
    }
    return true;
  }

  /** Lets the steps begin. The next steps get the whole time again, unless the run may interrupt jobs. */
  #goOn(): false {
    if (this.#options.mayInterruptJobs) return false;

    this.#remainingWaitMs = this.#options.waitLimitMs;
    this.#waitedForPauseMs = 0;
    return false;
  }

  /** A warning for the report that names the jobs that still ran when nodes were restarted; [] if there were none. */
  get notes(): string[] {
    if (this.#disturbedJobs.size === 0) return [];
    return [
      `Nodes were restarted while these still ran: ${abbreviateList([...this.#disturbedJobs], 3)}. Check them with SHOW ALTER TABLE, SHOW LOAD, SHOW BACKUP or SHOW RESTORE.`,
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
    readRunningJobs: (leader, counted) => liveCluster.members.runningJobs(leader, counted),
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
  return waiter.waitBeforeRollout(steps, readOnlyView(desired.cluster, world));
}

function stopsOnlyFrontends(steps: readonly Step[], view: ClusterView): boolean {
  const stoppedKeys = stoppedNodes(steps.flatMap(step => step.operations));
  return stoppedKeys.size === allFrontends(view).filter(({ key }) => stoppedKeys.has(key)).length;
}

const areKnownToBeNone = (jobs: KnownOrUnknown<RunningJobs>): boolean =>
  jobs.known && jobs.value.size === 0;

const jobListText = (jobs: KnownOrUnknown<RunningJobs>): string =>
  jobs.known
    ? [...jobs.value].map(([kind, count]) => plural(count, kind)).join(', ')
    : `any jobs that the leader did not show (${jobs.reason})`;

/**
 * The jobs that a stop would set back:
 * - `long jobs`: the steps blacklist each BE, and then wait for the short loads themselves.
 * - `all jobs`: a BE stops while new loads still choose it. A privilege or more replicas would prevent that.
 * - `all jobs, unavoidably`: nothing keeps new loads away from the leader, or from a compute node without a blacklist.
 *   Under loads that never pause, such a node could never restart.
 */
type HarmToJobs = 'long jobs' | 'all jobs' | 'all jobs, unavoidably';

/** Returns null if the steps stop no node that runs jobs. */
function harmToJobs(steps: readonly Step[], view: ClusterView): HarmToJobs | null {
  const operations = steps.flatMap(step => step.operations);
  const stoppedKeys = stoppedNodes(operations);
  const stops = (node: FeNode | BeNode): boolean =>
    stoppedKeys.has(node.key) && node.row !== null && !isDown(node);
  const blacklistedKeys = operations.flatMap(operation =>
    operation.kind === 'writeBlacklisted' ? nodeKey(operation.host, operation.service) : [],
  );

  // The stop of a node that does not work may be the repair for which the loads wait.
  const takingLoads = allBackends(view).filter(
    node => isServing(node) && blacklistEntriesForBackend(view.world, node).length === 0,
  );
  const stoppedInService = takingLoads.filter(
    node => stops(node) && !blacklistedKeys.includes(node.key) && !hasWrongData(view, node),
  );
  const stopsLeader = allFrontends(view).some(
    node => node.host.address === view.rows?.leader && stops(node),
  );

  if (stoppedInService.some(node => !holdsNoTablets(node))) return 'all jobs';
  if (stoppedInService.some(isComputeNode) || (stopsLeader && takingLoads.length > 0))
    return 'all jobs, unavoidably';

  // Queries fail for as long as a BE runs with a lost disk, and StarRocks keeps moving tablets there.
  const stopsTablets = allBackends(view).some(
    node => stops(node) && !holdsNoTablets(node) && !hasLostDisk(node),
  );
  return stopsTablets || stopsLeader ? 'long jobs' : null;
}
