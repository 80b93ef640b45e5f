import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { decideNext } from '../plan/next.ts';
import {
  allBackends,
  buildView,
  type ClusterView,
  initialRunMemory,
  type MutableRunMemory,
  type RunRequest,
} from '../world/situation.ts';
import { type PlannerDecision, type PostponedChange, type Step, stepTitle } from '../world/step.ts';
import { nodeKey, type World } from '../world/world.ts';
import { cancelledBefore } from './cancelled.ts';
import type { Fleet, ObservationScope, RunPolicy, StepRecord } from './contract.ts';
import { CrashLoopDetector } from './crash-loops.ts';
import { awaitedNodes, withNodeDiagnosis } from './explained.ts';
import { GRACE_MS, GracePeriod } from './grace.ts';
import { LastSeenMachines } from './last-seen.ts';
import { onlyTogglesRepair, RepeatDetector } from './repeats.ts';
import { WaitTimer } from './waits.ts';
import { runWave } from './wave.ts';

export interface ConvergeResult {
  readonly world: World;
  readonly records: readonly StepRecord[];
  readonly problems: readonly Problem[];
  /** Changes that are left for a later run; null if this run ended before the planner listed them. */
  readonly waiting: readonly PostponedChange[] | null;
}

type Wait = Extract<PlannerDecision, { kind: 'wait' }>;
type Wave = Extract<PlannerDecision, { kind: 'wave' }>;

/** The interval at which the cluster is polled during a wait. */
const POLL_MS = 200;
const DAYS_POLL_MS = 1000;

/**
 * Observes, asks the planner for the next steps, runs them, and repeats this until the planner says done. Remembers only
 * what no observation shows, such as the start time of a node before this run restarted it.
 */
export async function converge(
  desired: ClusterJson,
  fleet: Fleet,
  start: World,
  request: RunRequest,
  policy: RunPolicy,
): Promise<ConvergeResult> {
  const rounds = new Rounds(desired, fleet, start, request, policy);
  for (;;) {
    const end = await rounds.one();
    if (end !== null) return end;
  }
}

/** Each method carries out one decision of the planner. It returns null if another round is to follow. */
class Rounds {
  readonly #desired: ClusterJson;
  readonly #fleet: Fleet;
  readonly #request: RunRequest;
  readonly #policy: RunPolicy;
  readonly #grace: GracePeriod;
  readonly #memory: MutableRunMemory;
  readonly #records: StepRecord[] = [];
  readonly #waits = new WaitTimer();
  readonly #loops = new CrashLoopDetector();
  readonly #seen = new LastSeenMachines();
  readonly #repeats = new RepeatDetector();
  /** Problems of optional steps. They do not stop the run, and are reported at its end. */
  readonly #late: Problem[] = [];
  #world: World;
  /** Whether the last observation covered everything. No step may start from a partial one. */
  #fresh = true;
  /** Whether the silent machines were asked once more since the last wave. */
  #askedAgain = false;

  constructor(desired: ClusterJson, fleet: Fleet, start: World, request: RunRequest, policy: RunPolicy) {
    this.#desired = desired;
    this.#fleet = fleet;
    this.#world = start;
    this.#request = request;
    this.#policy = policy;
    this.#grace = GracePeriod.of(policy.signal);
    this.#memory = initialRunMemory(start);
  }

  async one(): Promise<ConvergeResult | null> {
    this.#seen.note(this.#world);
    const v = buildView({ desired: this.#desired, world: this.#world, request: this.#request, memory: this.#memory });
    const decision = decideNext(v);
    if (decision.kind === 'wait') return this.#wait(decision, v);
    if (!onlyTogglesRepair(decision)) this.#waits.end();
    if (!this.#fresh) {
      this.#policy.onProgress({ host: null, service: null, doing: null });
      await this.#look({ machines: this.#world.cluster.known ? [] : 'all', answers: 'all' });
      this.#fresh = true;
      return null;
    }
    if (decision.kind === 'wave') return this.#wave(decision, v);
    const silent = this.#askedAgain || this.#policy.signal.aborted ? [] : this.#seen.silentMachines(v);
    if (silent.length > 0) {
      // A busy machine may only have been slow.
      this.#askedAgain = true;
      await this.#look({ machines: silent, answers: silent });
      return null;
    }
    if (decision.kind === 'blocked') return this.#ended(decision.problems);
    return this.#ended(this.#seen.silentMachineProblems(v), decision.waiting ?? []);
  }

  async #wait(decision: Wait, v: ClusterView): Promise<ConvergeResult | null> {
    const { onProgress, signal } = this.#policy;
    // While a BE is away, all its tablets are unhealthy, and the wait is for the BE.
    const tablets =
      decision.tablets_left !== undefined && decision.hosts.length === 0 && !signal.aborted
        ? this.#policy.tablets
        : undefined;
    const lag = (await tablets?.describe(v)) ?? '';
    const over = signal.aborted
      ? cancelledBefore(`this was confirmed: ${decision.reason}`)
      : this.#waits.timeoutProblem(decision);
    if (over !== null && !signal.aborted) {
      if (decision.days) return this.#endedDraining(decision, v);
      if (decision.optional) return this.#spare([decision.reason]);
    }
    if (over !== null) {
      const whole = tablets?.explain(over, v) ?? withNodeDiagnosis(this.#fleet, over, awaitedNodes(decision, v), v);
      return this.#ended([(await this.#grace.within(GRACE_MS.observe, whole)) ?? over]);
    }
    const loop = decision.days
      ? null
      : await this.#loops.findCrashingNode(this.#fleet, awaitedNodes(decision, v), decision.limit_seconds);
    if (loop !== null) return this.#ended([await withNodeDiagnosis(this.#fleet, loop.problem, [loop.node], v)]);
    const waiting = { service: decision.service, doing: `waiting until ${decision.reason}${lag && `: ${lag}`}` };
    // A wait for the cluster as a whole names no machine.
    for (const host of decision.hosts.length > 0 ? decision.hosts : [null]) onProgress({ host, ...waiting });
    this.#repeats.waited();
    await sleep(decision.days ? DAYS_POLL_MS : POLL_MS);
    await this.#look({ machines: this.#waits.machinesDue(this.#world, decision), answers: decision.hosts });
    this.#fresh = false;
    return null;
  }

  /** Observes the machines of draining BEs before ending: they record how long each drain has lasted. */
  async #endedDraining({ waiting = [] }: Wait, v: ClusterView): Promise<ConvergeResult> {
    const draining = allBackends(v).filter(({ row }) => row?.system_decommissioned === true);
    await this.#look({ machines: [...new Set(draining.map(({ host }) => host.address))], answers: [] });
    return this.#ended([], waiting);
  }

  async #wave(decision: Wave, v: ClusterView): Promise<ConvergeResult | null> {
    const { title, steps, optional } = decision;
    const { signal, awaits } = this.#policy;
    if (signal.aborted) return this.#notBegun(steps, cancelledBefore(title));
    const waited = await awaits?.(steps, v);
    if (typeof waited === 'object') return this.#notBegun(steps, waited);
    if (waited === true) {
      this.#fresh = false;
      return null;
    }
    const repeated = this.#repeats.begin(decision);
    if (repeated !== null) return this.#ended([repeated]);
    const work = { steps, v, fleet: this.#fleet, memory: this.#memory, records: this.#records, policy: this.#policy };
    const problems = await runWave(work);
    this.#askedAgain = false;
    const touched = steps.flatMap(step => (step.host === null ? [] : [step.host]));
    // A busy machine does not answer before its operation has ended.
    const busy = this.#records.some(record => record.outcome === 'running');
    await this.#look(busy ? { machines: [], answers: [] } : { machines: touched, answers: 'all' });
    if (problems.length === 0) return null;
    if (optional !== true || signal.aborted) return this.#ended(problems);
    this.#late.push(...problems);
    return this.#spare(steps.map(({ host, service }) => nodeKey(host ?? '', service ?? '')));
  }

  /** Observes again. If there is no answer in time after a cancellation, keeps the last world. */
  async #look(what: ObservationScope): Promise<void> {
    this.#world = (await this.#grace.within(GRACE_MS.observe, this.#fleet.observe(this.#world, what))) ?? this.#world;
  }

  /** Tells the planner to skip these optional waits or nodes from now on. */
  #spare(what: readonly string[]): null {
    this.#memory.spared = [...(this.#memory.spared ?? []), ...what];
    return null;
  }

  #notBegun(steps: readonly Step[], why: Problem): ConvergeResult {
    const unbegun = { outcome: 'not-begun', started: null, ended: null } as const;
    this.#records.push(...steps.map(step => ({ title: stepTitle(step), step, ...unbegun })));
    return this.#ended([why]);
  }

  #ended(problems: readonly Problem[], waiting: readonly PostponedChange[] | null = null): ConvergeResult {
    return { world: this.#world, records: this.#records, waiting, problems: [...problems, ...this.#late] };
  }
}
