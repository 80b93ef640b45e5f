import { setTimeout as sleep } from 'node:timers/promises';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import { decideNext } from '../planner/plan/next.ts';
import { dependsOnReplicas } from '../planner/plan/replica-needs.ts';
import { timeoutProblem } from '../planner/plan/timeout.ts';
import { loadKindsToList } from '../planner/rules/loads/loads.ts';
import { getsOtherReleaseIfCrashing } from '../planner/rules/releases/patch-without-leader.ts';
import {
  allBackends,
  buildView,
  type ClusterView,
  initialRunProgress,
  type MutableRunProgress,
  type RunRequest,
} from '../planner/world/cluster-view.ts';
import type { LoadKind } from '../planner/world/loads/load-jobs.ts';
import {
  type PlannerDecision,
  type PostponedChange,
  type Step,
  stepTitle,
  stoppedNodes,
} from '../planner/world/step.ts';
import { nodeKey, type World } from '../planner/world/world.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod, runCancelledProblem } from './cancellation.ts';
import {
  type ConvergeOptions,
  type FleetOperations,
  FRESH_MS,
  type ObservationScope,
  type StepRecord,
} from './converge-types.ts';
import { omitSideEffectsOfUnreachableHosts } from './machines/unreached-problems.ts';
import {
  everythingAfter,
  mayFollowFromPoll,
  onlyTogglesRepair,
  PollSchedule,
  scopeAfterSteps,
} from './waits/polls.ts';
import {
  addNodeDiagnosisToProblem,
  CrashLoopDetector,
  isWaitForStep,
  nodesBeingWaitedFor,
  RefusedMetadataDetector,
  WaitTimer,
  withAdviceOfWait,
} from './waits/waits.ts';
import { runWave } from './wave.ts';

export interface ConvergeResult {
  readonly world: World;
  readonly records: readonly StepRecord[];
  readonly problems: readonly Problem[];
  /** Changes that are left for a later run; null if this run ended before the planner listed them. */
  readonly postponed: readonly PostponedChange[] | null;
  /** The planner had nothing left to do. Absent after a failure, and if a drain outlasts the run. */
  readonly isDone?: true;
}

type Wait = Extract<PlannerDecision, { kind: 'wait' }>;
type Wave = Extract<PlannerDecision, { kind: 'wave' }>;

/**
 * The deploy loop: observes the cluster, asks the planner for the next steps, and runs them, until the planner is done.
 * Between rounds, it keeps only facts that cannot be observed later, such as a node's start time before its restart.
 */
export async function converge(
  desired: ClusterJson,
  fleet: FleetOperations,
  start: World,
  request: RunRequest,
  options: ConvergeOptions,
): Promise<ConvergeResult> {
  const loop = new ConvergeLoop(desired, fleet, start, request, options);
  for (;;) {
    const result = await loop.runRound();
    if (result !== null) return result;
  }
}

/**
 * Runs the rounds of the deploy loop. A round carries out one decision of the planner, and returns the final result, or
 * null if another round must follow.
 */
class ConvergeLoop {
  readonly #desired: ClusterJson;
  readonly #fleet: FleetOperations;
  readonly #request: RunRequest;
  readonly #options: ConvergeOptions;
  readonly #gracePeriod: GracePeriod;
  readonly #progress: MutableRunProgress;
  readonly #records: StepRecord[] = [];
  readonly #waitTimer = new WaitTimer();
  readonly #polls = new PollSchedule();
  readonly #crashLoops = new CrashLoopDetector();
  readonly #refusedMetadata = new RefusedMetadataDetector();
  readonly #lastSeenMachines = new LastSeenMachines();
  readonly #repeatDetector = new RepeatDetector();
  /** Problems of optional steps. They do not stop the run, and are reported at its end. */
  readonly #optionalStepProblems: Problem[] = [];
  /** The index of the first record of the latest wave. */
  #latestWaveAt = 0;
  /** The same for the latest wave that has stopped a node. */
  #restartWaveAt: number | null = null;
  #world: World;
  /** Whether the last observation covered everything. A partial one permits only the steps of `mayFollowFromPoll`. */
  #isWorldFullyObserved = true;
  /** When the last observation ended that was no poll. */
  #askedEverythingAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the run has asked for everything since its wait timed out. Polls alone may miss the end of a wait. */
  #hasLookedAfterTimeout = false;
  /** Whether the machines that stopped answering have already been retried since the last steps ran. */
  #hasRetriedSilentMachines = false;
  /** The kinds of loads that were listed since the last step or wait. */
  readonly #freshLoadKinds = new Set<LoadKind>();

  constructor(
    desired: ClusterJson,
    fleet: FleetOperations,
    start: World,
    request: RunRequest,
    options: ConvergeOptions,
  ) {
    this.#desired = desired;
    this.#fleet = fleet;
    this.#world = start;
    this.#request = request;
    this.#options = options;
    this.#gracePeriod = GracePeriod.of(options.signal);
    this.#progress = initialRunProgress(start);
  }

  async runRound(): Promise<ConvergeResult | null> {
    this.#lastSeenMachines.remember(this.#world);
    const view = buildView({
      desired: this.#desired,
      world: this.#world,
      request: this.#options.currentRequest?.() ?? this.#request,
      progress: this.#progress,
    });
    const decision = decideNext(view);

    const { signal } = this.#options;
    const needsReplicas =
      this.#world.replicas === NOT_READ && !signal.aborted && dependsOnReplicas(view, decision);
    if (needsReplicas) return this.#readReplicas();

    const staleKinds = loadKindsToList(view, decision).filter(
      kind => !this.#freshLoadKinds.has(kind),
    );
    const actsNow = decision.kind === 'wait' || this.#isWorldFullyObserved;
    if (staleKinds.length > 0 && actsNow && !signal.aborted) return this.#listLoads(staleKinds);

    if (decision.kind === 'wait') return this.#wait(decision, view);

    if (!this.#isWorldFullyObserved && !mayFollowFromPoll(decision)) {
      if (!signal.aborted && restsOnReplicas(view)) return this.#readReplicas();

      this.#options.onProgress({ host: null, service: null, activity: null });
      await this.#observe({ machines: this.#world.cluster.known ? [] : 'all', probedHosts: 'all' });
      this.#isWorldFullyObserved = true;
      return null;
    }

    if (!onlyTogglesRepair(decision)) {
      this.#polls.end();
      this.#waitTimer.end();
    }
    if (decision.kind === 'wave') return this.#runWave(decision, view);

    const mayRetry = !this.#hasRetriedSilentMachines && !signal.aborted;
    const silentMachines = mayRetry ? this.#lastSeenMachines.silentMachines(view) : [];
    if (silentMachines.length > 0) {
      // Ask the machines that stopped answering once more before ending, because they may only have been slow.
      this.#hasRetriedSilentMachines = true;
      await this.#observe({ machines: silentMachines, probedHosts: silentMachines });
      return null;
    }

    if (decision.kind === 'blocked') {
      const unreached = this.#optionalStepProblems.filter(
        ({ host }) => host !== null && !view.machines.has(host),
      );
      return this.#result(omitSideEffectsOfUnreachableHosts(decision.problems, unreached));
    }

    const problems = this.#lastSeenMachines.silentMachineProblems(view);
    return { ...this.#result(problems, decision.postponed ?? []), isDone: true };
  }

  async #listLoads(kinds: readonly LoadKind[]): Promise<null> {
    const startedAtMs = performance.now();
    const listing = this.#fleet.withLoads(this.#world, kinds);
    this.#world =
      (await this.#gracePeriod.within(CANCELLATION_DEADLINES_MS.observe, listing)) ?? this.#world;

    for (const kind of kinds) this.#freshLoadKinds.add(kind);
    if (performance.now() - startedAtMs > FRESH_MS) this.#isWorldFullyObserved = false;
    return null;
  }

  async #readReplicas(): Promise<null> {
    const { onProgress } = this.#options;
    onProgress({ host: null, service: null, activity: 'checking the replicas' });
    await this.#observe({ machines: [], probedHosts: 'all', replicas: 'read' });
    onProgress({ host: null, service: null, activity: null });
    this.#isWorldFullyObserved = true;
    return null;
  }

  async #wait(decision: Wait, view: ClusterView): Promise<ConvergeResult | null> {
    const { onProgress, signal } = this.#options;
    const showsTablets = decision.replica_obstacle !== undefined && !signal.aborted;
    const tabletDetails = showsTablets ? this.#options.tabletDetails : undefined;
    const lag = tabletDetails?.describe(view.world) ?? '';
    const timeout = this.#waitTimer.isOver(decision) ? timeoutProblem(view, decision) : null;

    const needsLastLook = timeout !== null && !this.#hasLookedAfterTimeout && !signal.aborted;
    this.#hasLookedAfterTimeout = timeout !== null;
    if (needsLastLook)
      return this.#poll(decision, this.#polls.everything(decision, view, performance.now()));

    if (timeout !== null && !signal.aborted) {
      if (decision.may_take_days) return this.#endWhileDraining(decision, view);
      if (decision.optional) return this.#abandon([decision.reason]);
    }

    const problem = signal.aborted
      ? runCancelledProblem(`this was confirmed: ${decision.reason}`)
      : timeout;
    if (problem !== null) {
      const explaining =
        tabletDetails?.explain(problem, view) ??
        addNodeDiagnosisToProblem(this.#fleet, problem, nodesBeingWaitedFor(decision, view), view);
      const explained = await this.#gracePeriod.within(
        CANCELLATION_DEADLINES_MS.observe,
        explaining,
      );
      return this.#result([
        signal.aborted ? (explained ?? problem) : withAdviceOfWait(explained ?? problem, decision),
      ]);
    }

    if (!decision.may_take_days) {
      const nodes = nodesBeingWaitedFor(decision, view).filter(
        node => !getsOtherReleaseIfCrashing(view, node),
      );
      const crash =
        (await this.#refusedMetadata.findRefusingFrontend(this.#fleet, nodes, view)) ??
        (await this.#crashLoops.findCrashingNode(this.#fleet, nodes, decision.limit_seconds));
      if (crash !== null)
        return this.#result([
          await addNodeDiagnosisToProblem(this.#fleet, crash.problem, [crash.node], view),
        ]);
    }

    const waiting = {
      service: decision.service,
      activity: `waiting until ${decision.reason}${lag && `: ${lag}`}`,
    };
    // A wait for the cluster as a whole names no machine.
    const shownHosts = decision.hosts_to_observe.length > 0 ? decision.hosts_to_observe : [null];
    for (const host of shownHosts) onProgress({ host, ...waiting });

    this.#repeatDetector.noteWait();
    // A cancellation ends the pause, and the next round reports it.
    await sleep(this.#polls.pauseMs(decision, performance.now()), null, { signal }).catch(
      () => null,
    );
    return this.#poll(decision, this.#polls.nextScope(decision, view, performance.now()));
  }

  async #poll(wait: Wait, scope: ObservationScope): Promise<null> {
    this.#freshLoadKinds.clear();
    await this.#observe(scope);

    this.#addWaitToSteps(wait);
    this.#isWorldFullyObserved = false;
    return null;
  }

  /**
   * A step of the latest wave lasts for as long as the run waits for its node. So does the latest restart, because other
   * steps may run while its node starts.
   */
  #addWaitToSteps(wait: Wait): void {
    const isForStart =
      (wait.limit_key === 'fe_ready' || wait.limit_key === 'be_ready') &&
      wait.replica_obstacle === undefined;
    const firstIndex = isForStart
      ? (this.#restartWaveAt ?? this.#latestWaveAt)
      : this.#latestWaveAt;

    for (const [index, record] of this.#records.entries()) {
      const isAwaited =
        index >= firstIndex && record.outcome === 'done' && isWaitForStep(wait, record.step);
      if (isAwaited) this.#records[index] = { ...record, endedAtMs: Date.now() };
    }
  }

  /**
   * Ends a run while BEs are still being decommissioned. Observes their machines once more first, because these record
   * how long each decommission has lasted.
   */
  async #endWhileDraining({ postponed = [] }: Wait, view: ClusterView): Promise<ConvergeResult> {
    const draining = allBackends(view).filter(({ row }) => row?.system_decommissioned === true);
    await this.#observe({
      machines: [...new Set(draining.map(({ host }) => host.address))],
      probedHosts: [],
    });
    return this.#result([], postponed);
  }

  async #runWave(decision: Wave, view: ClusterView): Promise<ConvergeResult | null> {
    const { title, steps, optional } = decision;
    const { signal, waitBeforeSteps } = this.#options;
    if (signal.aborted) return this.#endBeforeSteps(steps, runCancelledProblem(title));

    const waited = await waitBeforeSteps?.(steps, view);
    this.#freshLoadKinds.clear();
    if (typeof waited === 'object') return this.#endBeforeSteps(steps, waited);
    if (waited === true) {
      this.#isWorldFullyObserved = false;
      return null;
    }

    const repeatProblem = this.#repeatDetector.countStart(decision);
    if (repeatProblem !== null) return this.#result([repeatProblem]);

    this.#latestWaveAt = this.#records.length;
    if (stoppedNodes(steps.flatMap(step => step.operations)).size > 0)
      this.#restartWaveAt = this.#latestWaveAt;
    const problems = await runWave({
      steps,
      view,
      fleet: this.#fleet,
      progress: this.#progress,
      records: this.#records,
      options: this.#options,
    });
    this.#hasRetriedSilentMachines = false;

    // If an operation still runs after a cancellation, observe no machine: a busy one would not answer until it ends.
    const isStillRunning = this.#records.some(record => record.outcome === 'running');
    const hasSucceeded = problems.length === 0 && !signal.aborted;
    const scope = hasSucceeded ? scopeAfterSteps(steps) : everythingAfter(steps);
    await this.#observe(isStillRunning ? { machines: [], probedHosts: [] } : scope);
    // Steps that have changed only settings leave the other answers true, for as long as these are fresh.
    const keepsFreshAnswers =
      scope.replicas === 'keep' && performance.now() - this.#askedEverythingAtMs <= FRESH_MS;
    if (scope.poll !== undefined && !keepsFreshAnswers) this.#isWorldFullyObserved = false;

    if (problems.length === 0 || (decision.isBestEffort && !signal.aborted)) return null;
    if (optional !== true || signal.aborted) return this.#result(problems);
    this.#optionalStepProblems.push(...problems);
    return this.#abandon(steps.map(({ host, service }) => nodeKey(host ?? '', service ?? '')));
  }

  /**
   * Refreshes the observed state of the cluster. If the run is cancelled and this takes too long, keeps the old state.
   */
  async #observe(scope: ObservationScope): Promise<void> {
    const observing = this.#fleet.observe(this.#world, scope);
    this.#world =
      (await this.#gracePeriod.within(CANCELLATION_DEADLINES_MS.observe, observing)) ?? this.#world;
    if (scope.poll === undefined) this.#askedEverythingAtMs = performance.now();
  }

  /** Tells the planner to skip these optional waits or nodes from now on. */
  #abandon(keys: readonly string[]): null {
    this.#progress.abandoned_waits_and_tools = [
      ...(this.#progress.abandoned_waits_and_tools ?? []),
      ...keys,
    ];
    return null;
  }

  #endBeforeSteps(steps: readonly Step[], problem: Problem): ConvergeResult {
    const notBegun = { outcome: 'not-begun', startedAtMs: null, endedAtMs: null } as const;
    this.#records.push(...steps.map(step => ({ title: stepTitle(step), step, ...notBegun })));
    return this.#result([problem]);
  }

  #result(
    problems: readonly Problem[],
    postponed: readonly PostponedChange[] | null = null,
  ): ConvergeResult {
    return {
      world: this.#world,
      records: this.#records,
      postponed,
      problems: [...problems, ...this.#optionalStepProblems],
    };
  }
}

/** Whether the planner would ask for the replicas again if the world forgot those that it has. */
function restsOnReplicas(view: ClusterView): boolean {
  if (view.world.replicas === NOT_READ) return false;

  const withoutReplicas = { ...view, world: { ...view.world, replicas: NOT_READ } };
  return dependsOnReplicas(withoutReplicas, decideNext(withoutReplicas));
}

/** Remembers the last state of each machine. Without it, a machine that stops answering would seem to need nothing. */
class LastSeenMachines {
  readonly #hosts: Record<string, World['hosts'][string]> = {};
  readonly #nodeAnswers: Record<string, World['node_answers'][string]> = {};

  remember({ hosts, node_answers }: World): void {
    for (const [address, machine] of Object.entries(hosts))
      if (machine.known) this.#hosts[address] = machine;
    for (const [key, answer] of Object.entries(node_answers)) {
      const [address = ''] = key.split('/');
      if (hosts[address]?.known === true) this.#nodeAnswers[key] = answer;
    }
  }

  /** Returns the declared machines that have answered during this run, and do not now. */
  silentMachines({ desired, world }: ClusterView): readonly string[] {
    return desired.hosts
      .map(({ address }) => address)
      .filter(
        address => world.hosts[address]?.known === false && this.#hosts[address] !== undefined,
      );
  }

  /**
   * Returns a problem for each machine that has stopped answering. Returns [] if the run would be complete with the
   * last known state of these machines.
   */
  silentMachineProblems(view: ClusterView): readonly Problem[] {
    const silent = this.silentMachines(view);
    if (silent.length === 0) return [];

    const hosts = { ...view.world.hosts, ...this.#hosts };
    const answers = { ...view.world.node_answers, ...this.#nodeAnswers };
    const lastSeenView = buildView({
      ...view,
      world: { ...view.world, hosts, node_answers: answers },
    });
    if (decideNext(lastSeenView).kind === 'done') return [];

    return silent.map(address => {
      const machine = view.world.hosts[address];
      const reason = machine?.known === false ? machine.reason : '';
      return {
        code: 'E_SSH_TIMEOUT',
        host: address,
        step: null,
        message: `${address} stopped answering before this run was done with it: ${reason}.`,
        hint: 'Check whether the machine is overloaded, and its network. Then deploy again: the run continues where it stopped.',
      };
    });
  }
}

/** How often the same steps may repeat. More repeats mean that something undoes them, or that they have no effect. */
const MAX_REPEATS = 5;

/** Detects a run that loops. A step may legitimately recur after each node, so only repeats without progress count. */
class RepeatDetector {
  readonly #startedWaves = new Set<string>();
  /** How often each wave (group of parallel steps) has started. The counts are reset whenever a new wave appears. */
  readonly #startsByWave = new Map<string, { readonly wave: Wave; readonly startCount: number }>();

  /** Counts a wave of steps that is about to start. Returns a problem if it has repeated too often; otherwise null. */
  countStart(wave: Wave): Problem | null {
    const key = JSON.stringify(wave.steps);
    if (!this.#startedWaves.has(key)) this.#startsByWave.clear();
    this.#startedWaves.add(key);

    const startCount = (this.#startsByWave.get(key)?.startCount ?? 0) + 1;
    this.#startsByWave.set(key, { wave, startCount });
    return startCount > MAX_REPEATS ? noEffectProblem(wave.title) : null;
  }

  /**
   * Call when the run starts waiting. Forgets the repeats of steps that toggle tablet repair, which have now worked.
   */
  noteWait(): void {
    for (const [key, { wave }] of this.#startsByWave)
      if (onlyTogglesRepair(wave)) this.#startsByWave.delete(key);
  }
}

const noEffectProblem = (title: string): Problem => ({
  code: 'E_NO_EFFECT',
  host: null,
  step: title,
  message: `Tried ${MAX_REPEATS} times without lasting effect: ${title}.`,
  hint: `Read the logs (${quoteCommand('logs')}), and check whether somebody else changes this cluster at the same time. Then deploy again.`,
});
