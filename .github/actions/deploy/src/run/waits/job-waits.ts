/** Keeps restarts away from the jobs that they would set back, such as schema changes, loads, backups and restores. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { BE_STOP_SECONDS } from '#compiler/emit/conf.ts';
import type { Problem } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { hasWrongData } from '../../planner/rules/disks/wrong-data.ts';
import { isBlacklistUseless } from '../../planner/rules/restarts/blacklist.ts';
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
import { consentsOf } from '../../planner/world/consent.ts';
import {
  jobsRunningProblem,
  loadsText,
  sinceText,
} from '../../planner/world/loads/jobs-running.ts';
import { blacklistEntriesForBackend } from '../../planner/world/nodes/blacklists.ts';
import { hasLostDisk, isDown, isServing } from '../../planner/world/nodes/node-state.ts';
import { writesRecord } from '../../planner/world/operation.ts';
import type { OpenTransaction } from '../../planner/world/replicas/drain-facts.ts';
import { type Step, stoppedNodes } from '../../planner/world/step.ts';
import { isAtConnectionLimit, nodeKey, type World } from '../../planner/world/world.ts';
import {
  type CountedLoads,
  isLongLoad,
  type RunningJobs,
} from '../../remote/starrocks/loads/running-jobs.ts';
import type { ConvergeOptions } from '../converge-types.ts';
import type { LeaderTurn } from '../leader/leader-turn.ts';
import { BRIEF_LOAD_SECONDS } from '../leader/long-loaders.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';

interface JobWaiterOptions extends Pick<ConvergeOptions, 'onProgress' | 'signal'> {
  readonly readRunningJobs: (
    leader: string,
    counted: CountedLoads,
  ) => Promise<KnownOrUnknown<RunningJobs>>;
  /** Reads the open loads that began while a BE was away. [] says that the last one has just ended, and null that there are none. */
  readonly readLoadsWithoutBackend?: (leader: string) => Promise<readonly OpenTransaction[] | null>;
  /** Keeps new loads away from the leader, where proxies can do that. */
  readonly leaderTurn?: Pick<LeaderTurn, 'delayLoaders' | 'endDelay'> | undefined;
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
 * How long a stop that no load can avoid waits for a pause between the loads. By then, each load that ran at the
 * beginning has ended, or has become a long one. The leader's heartbeats tell its age, so that takes a few seconds more.
 */
const PAUSE_LIMIT_MS = (BE_STOP_SECONDS + 10) * 1000;

/** Nobody watches a scheduled run, so it waits this long. That leaves the rollout most of the 350 minutes of its job. */
const SCHEDULED_WAIT_SECONDS = 2 * 3600;

/** The wait before one stop. It spans several rounds, between which the run plans again. */
interface Turn {
  /** The keys of the nodes that are to stop. */
  readonly nodes: string;
  readonly steps: readonly Step[];
  readonly startedAtMs: number;
  /** The ids of the loads that were open when the wait for loads began. Later ones never hold the stop back for long. */
  earlierLoadIds?: ReadonlySet<string>;
  /** Whether other jobs, such as a backup, hold the stop back. The wait for the loads begins anew after them, but only once. */
  otherJobs?: 'running' | 'ended';
  /** Counts towards the limit of the pause. */
  waitedMs: number;
  /** The part of `waitedMs` until the last loads of delayed loaders had ended. Other loads get their pause after that. */
  lastLoadsMs: number;
  isOver: boolean;
}

/** The reason why a stop waits. */
interface Obstacle {
  /**
   * `work` fails the run if it outlasts the limit, and `unread` may be such work. `pause` is only a better moment. So are
   * `last loads`, but their end is certain to bring it, because their successors wait at the proxies.
   */
  readonly kind: 'work' | 'unread' | 'pause' | 'last loads';
  readonly text: string;
}

const mayFailRun = ({ kind }: Obstacle): boolean => kind === 'work' || kind === 'unread';

/**
 * Delays node restarts while StarRocks runs jobs that a restart would make fail or start over. A stop waits for the loads
 * that were open when its wait began, so loaders that overlap cannot keep it waiting for ever.
 */
export class RunningJobWaiter {
  readonly #options: JobWaiterOptions;
  #remainingWaitMs: number;
  #turn: Turn | null = null;
  readonly #disturbedJobs = new Set<string>();
  /** The kinds of jobs besides loads that the wait for the next stop has met. */
  readonly #metJobKinds = new Set<string>();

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

  /** The same inside a step, for the jobs besides loads that have begun since its gates were checked. */
  async waitInStep(steps: readonly Step[], view: ClusterView): Promise<boolean | Problem> {
    const isHarmless = stopsOnlyFrontends(steps, view) && harmToJobs(steps, view) === null;
    if (this.#options.mayInterruptJobs || isHarmless) return false;
    return this.#wait('no loads', steps, view);
  }

  async #wait(
    harm: HarmToJobs | null,
    steps: readonly Step[],
    view: ClusterView,
  ): Promise<boolean | Problem> {
    const { onProgress, signal, pollMs = 2000, waitLimitMs, mayInterruptJobs } = this.#options;
    const leader = view.rows?.leader ?? null;
    // No job can end while a recovery holds the writes back.
    if (leader === null || view.request.intent === 'recover' || harm === null) {
      if (this.#turn?.isOver === true) this.#turn = null;
      return false;
    }

    const turn = await this.#turnOf(steps);
    const needsReplicas = harm !== 'no loads' && backendsAtReplicaGate(steps, view).length > 0;
    let isGateOutdated = false;
    const readObstacle = async (): Promise<Obstacle | null> => {
      const loads = needsReplicas ? await this.#options.readLoadsWithoutBackend?.(leader) : null;
      isGateOutdated ||= loads?.length === 0;
      return this.#readObstacle(leader, harm, turn, loads ?? []);
    };

    let obstacle = await readObstacle();
    // Such a load may have committed after the replicas were read.
    if (isGateOutdated) return true;
    if (obstacle === null) return this.#goOn(turn);

    // A leader without a free connection cannot list its jobs, and its restart is the repair.
    const isLeaderFull = isAtConnectionLimit(view.world, nodeKey(leader, 'starrocks-fe'));
    const passesUnreadJobs =
      obstacle.kind === 'unread' &&
      (mayInterruptJobs || (isLeaderFull && stopsOnlyFrontends(steps, view)));
    if (this.#timeLeftMs(obstacle, turn) <= 0 || passesUnreadJobs) {
      if (!mayInterruptJobs && !passesUnreadJobs && mayFailRun(obstacle))
        return jobsRunningProblem(obstacle.text, waitLimitMs / 1000, isLeaderFull);
      this.#disturbedJobs.add(obstacle.text);
      return this.#goOn(turn);
    }

    const roundEndsAtMs = performance.now() + ROUND_MS;
    while (
      obstacle !== null &&
      this.#timeLeftMs(obstacle, turn) > 0 &&
      performance.now() < roundEndsAtMs &&
      !signal.aborted
    ) {
      const isForPause = !mayFailRun(obstacle);
      const aim =
        obstacle.kind === 'pause'
          ? 'for a pause between the loads'
          : `until these have finished: ${obstacle.text}`;
      const activity = `waiting ${aim} ${sinceText(turn.startedAtMs)}`;
      onProgress({ host: null, service: null, activity });

      const pollStartMs = performance.now();
      await sleep(Math.min(pollMs, this.#timeLeftMs(obstacle, turn)));
      obstacle = await readObstacle();

      const spentMs = performance.now() - pollStartMs;
      turn.waitedMs += spentMs;
      if (!isForPause || mayInterruptJobs) this.#remainingWaitMs -= spentMs;
    }
    return true;
  }

  async #turnOf(steps: readonly Step[]): Promise<Turn> {
    const nodes = [...stoppedNodes(steps.flatMap(step => step.operations))].join();
    if (this.#turn?.nodes === nodes) return this.#turn;

    await this.#options.leaderTurn?.endDelay();
    this.#turn = {
      nodes,
      steps,
      startedAtMs: Date.now(),
      waitedMs: 0,
      lastLoadsMs: 0,
      isOver: false,
    };
    return this.#turn;
  }

  /** Returns null if the stop would break nothing. */
  async #readObstacle(
    leader: string,
    harm: HarmToJobs,
    turn: Turn,
    loadsWithoutBackend: readonly OpenTransaction[],
  ): Promise<Obstacle | null> {
    const { readRunningJobs, mayInterruptJobs } = this.#options;
    const isBlacklisted = harm === 'long jobs' || harm === 'no loads';
    const jobs = await readRunningJobs(leader, isBlacklisted ? 'long' : 'all');
    if (!jobs.known)
      return { kind: 'unread', text: `any jobs that the leader did not show (${jobs.reason})` };

    const { counts } = jobs.value;
    this.#giveTimeToNewJobs([...counts.keys()]);
    const loads = harm === 'no loads' ? [] : (jobs.value.loads ?? []);
    if (counts.size > 0) turn.otherJobs ??= 'running';
    else if (turn.otherJobs === 'running' && !isBlacklisted) this.#waitForLoadsAnew(turn);
    if (jobs.value.loads !== null) turn.earlierLoadIds ??= new Set(loads.map(({ id }) => id));
    const protectsEveryLoad = harm === 'all jobs' && !mayInterruptJobs;
    const protectedLoads = [
      ...loadsWithoutBackend,
      ...loads
        .filter(
          load => protectsEveryLoad || (isLongLoad(load) && turn.earlierLoadIds?.has(load.id)),
        )
        .filter(load => loadsWithoutBackend.every(({ id }) => id !== load.id)),
    ];

    const isListed = jobs.value.loads !== null;
    const lastLoads = isListed && !isBlacklisted ? await this.#delayLoaders(turn, loads) : null;
    if (lastLoads?.length) turn.lastLoadsMs = turn.waitedMs;

    const work = [
      ...[...counts].map(([kind, count]) => plural(count, kind)),
      ...(protectedLoads.length === 0 ? [] : [loadsText(protectedLoads)]),
    ];
    if (work.length > 0) return { kind: 'work', text: work.join(', ') };
    if (lastLoads?.length) return { kind: 'last loads', text: loadsText(lastLoads) };

    // The proxies make the pause between brief loads themselves. One of the first loads may still become a long one.
    const needsPause = ({ id, age_seconds }: OpenTransaction): boolean =>
      lastLoads === null ||
      age_seconds > BRIEF_LOAD_SECONDS ||
      turn.earlierLoadIds?.has(id) === true;
    const others = isBlacklisted ? [] : loads.filter(needsPause);
    return others.length === 0 ? null : { kind: 'pause', text: loadsText(others) };
  }

  /** No loader waits for a backup or another job, after which the wait for loads begins anew. */
  async #delayLoaders(
    { steps, otherJobs }: Turn,
    loads: readonly OpenTransaction[],
  ): Promise<readonly OpenTransaction[] | null> {
    const { leaderTurn } = this.#options;
    if (otherJobs !== 'running') return (await leaderTurn?.delayLoaders(steps, loads)) ?? null;

    await leaderTurn?.endDelay();
    return null;
  }

  #waitForLoadsAnew(turn: Turn): void {
    turn.otherJobs = 'ended';
    turn.waitedMs = 0;
    turn.lastLoadsMs = 0;
    delete turn.earlierLoadIds;
    if (!this.#options.mayInterruptJobs) this.#remainingWaitMs = this.#options.waitLimitMs;
  }

  #timeLeftMs(obstacle: Obstacle, { waitedMs, lastLoadsMs }: Turn): number {
    if (mayFailRun(obstacle)) return this.#remainingWaitMs;

    const { mayInterruptJobs, waitLimitMs, pauseLimitMs = PAUSE_LIMIT_MS } = this.#options;
    // A loader may begin its last load just before the first loads end.
    const leftMs =
      (obstacle.kind === 'pause' ? lastLoadsMs + pauseLimitMs : 2 * waitLimitMs) - waitedMs;
    return mayInterruptJobs ? Math.min(leftMs, this.#remainingWaitMs) : leftMs;
  }

  /** A job that begins during the wait gets the whole time too. Each kind gets that once, so that the wait ends. */
  #giveTimeToNewJobs(kinds: readonly string[]): void {
    const isNew = kinds.some(kind => !this.#metJobKinds.has(kind));
    if (isNew && !this.#options.mayInterruptJobs) this.#remainingWaitMs = this.#options.waitLimitMs;
    for (const kind of kinds) this.#metJobKinds.add(kind);
  }

  /** Lets the steps begin. The next steps get the whole time again, unless the run may interrupt jobs. */
  #goOn(turn: Turn): false {
    turn.isOver = true;
    this.#metJobKinds.clear();
    if (!this.#options.mayInterruptJobs) this.#remainingWaitMs = this.#options.waitLimitMs;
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
  leaderTurn?: LeaderTurn,
): RunningJobWaiter {
  const { timeouts, interrupt_jobs = false } = desired.cluster;
  const isPatient = windowUse === 'only-waiting' && !interrupt_jobs;
  const limitMs = Math.max(timeouts.jobs, isPatient ? SCHEDULED_WAIT_SECONDS : 0) * 1000;

  return new RunningJobWaiter({
    readRunningJobs: (leader, counted) => liveCluster.members.runningJobs(leader, counted),
    readLoadsWithoutBackend: leader => liveCluster.statements.loadsWithoutBackend(leader),
    leaderTurn,
    onProgress,
    signal,
    // A person who gives the option has usually waited for these jobs already.
    waitLimitMs: consentsOf(desired.cluster).includes('interrupt-jobs')
      ? Math.min(limitMs, PAUSE_LIMIT_MS)
      : limitMs,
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

/** Returns the BEs that these steps may stop only because the tablets can spare them. */
export function backendsAtReplicaGate(steps: readonly Step[], view: ClusterView): BeNode[] {
  const gates = steps.flatMap(step => step.gates);
  const keys = new Set(gates.flatMap(gate => (gate.kind === 'replicas-without' ? gate.nodes : [])));
  return allBackends(view).filter(
    node => keys.has(node.key) && !isDown(node) && !holdsNoTablets(node),
  );
}

function stopsOnlyFrontends(steps: readonly Step[], view: ClusterView): boolean {
  const stoppedKeys = stoppedNodes(steps.flatMap(step => step.operations));
  return stoppedKeys.size === allFrontends(view).filter(({ key }) => stoppedKeys.has(key)).length;
}

/**
 * The jobs that a stop would set back:
 * - `long jobs`: the steps blacklist each BE, and then wait for the open loads themselves. Only a load that is long
 *   already comes first, and one that began while another BE was away: it needs both BEs that are left.
 * - `no loads`: the steps have begun, and have done for the loads what they can.
 * - `all jobs`: a BE stops while new loads still choose it, although a blacklist could prevent that.
 * - `all jobs, unavoidably`: only a proxy keeps new loads away from the leader, nothing keeps them from a compute node without
 *   a blacklist, and they fail in an accepted outage anyway. Under loads that never pause, such a node could never restart.
 */
type HarmToJobs = 'long jobs' | 'no loads' | 'all jobs' | 'all jobs, unavoidably';

/** Returns null if the steps stop no node that runs jobs. */
function harmToJobs(steps: readonly Step[], view: ClusterView): HarmToJobs | null {
  const operations = steps.flatMap(step => step.operations);
  const stoppedKeys = stoppedNodes(operations);
  const stops = (node: FeNode | BeNode): boolean =>
    stoppedKeys.has(node.key) && node.row !== null && !isDown(node);
  const blacklistedKeys = operations.flatMap(operation =>
    writesRecord(operation, 'blacklisted') ? nodeKey(operation.host, operation.service) : [],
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

  if (stoppedInService.some(node => !holdsNoTablets(node))) {
    const isOutage = steps.some(({ outage }) => outage !== null) || isBlacklistUseless(view);
    return isOutage ? 'all jobs, unavoidably' : 'all jobs';
  }
  if (stoppedInService.some(isComputeNode) || (stopsLeader && takingLoads.length > 0))
    return 'all jobs, unavoidably';

  // Queries fail for as long as a BE runs with a lost disk, and StarRocks keeps moving tablets there.
  const stopsTablets = allBackends(view).some(
    node => stops(node) && !holdsNoTablets(node) && !hasLostDisk(node),
  );
  return stopsTablets || stopsLeader ? 'long jobs' : null;
}
