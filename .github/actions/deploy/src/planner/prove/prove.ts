import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import type { PlannerIntent } from '../../base/verbs.ts';
import { decideNext } from '../plan/next.ts';
import type { Plan } from '../plan/plan.ts';
import { worldAfterHeartbeats, worldAfterWait } from '../world/cluster-model.ts';
import {
  buildView,
  type ClusterNode,
  initialRunProgress,
  type MutableRunProgress,
  type RunProgress,
  type RunRequest,
} from '../world/cluster-view.ts';
import { operationOutcomes, operationText, recordOperationInRunProgress } from '../world/operation.ts';
import { servicePlacementsOf } from '../world/placement.ts';
import { type PlannerDecision, type Step, stepTitle } from '../world/step.ts';
import type { World } from '../world/world.ts';
import {
  anyNodeMissesHeartbeats,
  describeFault,
  injectFault,
  possibleFaults,
  recoverMachines,
  type SimulatedClusterState,
} from './fault.ts';
import { invariantViolations, leaderLosesMajority } from './invariants.ts';
import { stateKey } from './state-key.ts';
import { nodeLeftBlacklisted } from './step-invariants.ts';

/** The commands whose plans are proved, because they promise to keep the cluster up. `stop`, for example, does not. */
const PROVED_INTENTS: ReadonlySet<PlannerIntent> = new Set([
  'converge',
  'restart',
  'rejoin',
  'register',
  'drop',
  'reboot',
]);

/** With more nodes, trying each fault at each point would take too long for a deploy. */
const MOST_NODES = 24;
const MOST_STATES = 3000;

export interface PlanSafetyProof {
  /** Says for the log how much was checked; null for a command that is not proved, such as `stop`. */
  readonly extent: string | null;
  readonly problem: Problem | null;
}

/** Checks a plan before it runs, with rules that are independent of the planner. `problem` is null if it is safe. */
export function provePlan(
  desired: ClusterJson,
  world: World,
  request: RunRequest,
  { waves }: Pick<Plan, 'waves'>,
): PlanSafetyProof {
  if (!PROVED_INTENTS.has(request.intent)) {
    // Even a command that ends the service must lose no write.
    return { extent: null, problem: checkWithoutFaults(waves, leaderLosesMajority) };
  }
  const nodes = desired.hosts.reduce((sum, host) => sum + host.be.length + Number(host.fe !== null), 0);
  if (nodes > MOST_NODES) {
    const extent = `no step can cost data; ${nodes} nodes are too many to try each failure between the steps`;
    return { extent, problem: checkWithoutFaults(waves, (truth, steps) => invariantViolations(desired, truth, steps)) };
  }
  const { states, exhaustive, story } = exploreStates(desired, world, request, {
    faults: 1,
    limit: MOST_STATES,
    safetyOnly: true,
  });
  const extent = `no single failure can cost data${exhaustive ? '' : ` (the first ${states} cases were tried)`}`;
  return { extent, problem: story === null ? null : unsafePlan(story) };
}

/** Checks only the plan itself, without faults. */
function checkWithoutFaults(
  waves: Plan['waves'],
  violations: (truth: SimulatedClusterState, steps: readonly Step[]) => readonly string[],
): Problem | null {
  for (const { title, steps, meets } of waves) {
    const [wrong] = violations({ world: meets, away: {} }, steps);
    if (wrong !== undefined) return unsafePlan([title, wrong]);
  }
  return null;
}

const unsafePlan = (story: readonly string[]): Problem => ({
  code: 'E_PLAN_UNSAFE',
  host: null,
  step: 'prove',
  message: `The plan was not run, because it is unsafe: ${story.at(-1)}.`,
  hint: 'This is a bug in this tool: report it with these lines. No machine was changed.',
  detail: story.map((line, at) => `${at + 1}. ${line}`),
});

export interface StateSearchResult {
  readonly states: number;
  /** Whether every reachable state was checked; false if the limit stopped the search. */
  readonly exhaustive: boolean;
  /** The shortest way to a forbidden state, one sentence for each event; null if there is none. */
  readonly story: readonly string[] | null;
}

export interface StateSearchLimits {
  /** The most faults to inject into one sequence of events. */
  readonly faults: number;
  /** The most states to check. */
  readonly limit: number;
  /**
   * Check only for forbidden actions, not for a successful end: a real cluster may wait for things outside the model.
   */
  readonly safetyOnly?: boolean;
}

interface State extends SimulatedClusterState {
  readonly memory: RunProgress;
  readonly faults: number;
  /** A fault happened that only a person can fix, so a refusal is the right answer. */
  readonly wounded: boolean;
  readonly came: { readonly from: State; readonly by: string } | null;
}

/** A simulated state, with the key by which the search recognizes states that it has already visited. */
interface KeyedState extends State {
  readonly key: string;
}

/**
 * Runs the planner in every state that faults can lead to, and looks for one in which it breaks an invariant, loops, or
 * gives up although nothing is broken. A killed runner, an interrupted command and a lost answer count as one fault
 * each, like a crash. The search is breadth-first, so it finds the shortest counterexample.
 */
export function exploreStates(
  desired: ClusterJson,
  world: World,
  request: RunRequest,
  bounds: StateSearchLimits,
): StateSearchResult {
  const start: State = {
    world,
    away: {},
    memory: initialRunProgress(world),
    faults: bounds.faults,
    wounded: decideNext(buildView({ desired, world, request, memory: initialRunProgress(world) })).kind === 'blocked',
    came: null,
  };
  const first = { ...start, key: keyOf(desired, start) };
  const seen = new Set([first.key]);
  const queue: KeyedState[] = [first];
  const path = new Map<string, string>();
  const failed = (state: State, decision: PlannerDecision, wrong: string): StateSearchResult => ({
    states: queue.length,
    exhaustive: false,
    story: counterexample(state, decision, wrong),
  });
  let exhaustive = true;
  for (let at = 0; at < queue.length; at += 1) {
    const state = queue[at] as KeyedState;
    const decision = decideNext(buildView({ desired, world: state.world, request, memory: state.memory }));
    const wrong =
      decision.kind === 'wave' || bounds.safetyOnly !== true
        ? violationOfDecision(desired, state, decision, request)
        : null;
    if (wrong !== null) return failed(state, decision, wrong);
    const after = successors(desired, state, decision);
    for (const following of [...after, ...statesAfterFaults(desired, state)]) {
      const key = keyOf(desired, following);
      if (following === after[0] && key !== state.key) path.set(state.key, key);
      else if (following === after[0] && decision.kind === 'wave') return failed(state, decision, STEP_WITHOUT_EFFECT);
      if (seen.has(key)) continue;
      if (queue.length >= bounds.limit) {
        exhaustive = false;
        break;
      }
      seen.add(key);
      queue.push({ ...following, key });
    }
  }
  if (bounds.safetyOnly === true) return { states: queue.length, exhaustive, story: null };
  const circle = statesInCycles(path);
  const caught = queue.find(({ key }) => circle.has(key));
  const story = caught === undefined ? null : [...eventsLeadingTo(caught), 'from there it goes round in circles'];
  return { states: queue.length, exhaustive, story };
}

/**
 * The error for a step that does not change the state's key. The search would otherwise skip the next state as already
 * visited, and wrongly report that it has checked everything.
 */
const STEP_WITHOUT_EFFECT = 'the proof sees no effect of a step, so it cannot judge the steps after it';

/** States that a run without faults reaches again and again. */
function statesInCycles(path: ReadonlyMap<string, string>): Set<string> {
  const ends = new Set<string>();
  const circle = new Set<string>();
  for (const begin of path.keys()) {
    const walked = new Set<string>();
    let at: string | undefined = begin;
    while (at !== undefined && !ends.has(at) && !circle.has(at) && !walked.has(at)) {
      walked.add(at);
      at = path.get(at);
    }
    const loops = at !== undefined && (walked.has(at) || circle.has(at));
    for (const key of walked) (loops ? circle : ends).add(key);
  }
  return circle;
}

const keyOf = (desired: ClusterJson, state: State): string =>
  `${stateKey(desired, state)}|${Object.keys(state.memory.started).sort()}|${JSON.stringify(state.memory.images)}|${state.memory.rebooting}|${state.memory.tried}|${state.faults}|${state.wounded}`;

function violationOfDecision(
  desired: ClusterJson,
  state: State,
  decision: PlannerDecision,
  request: RunRequest,
): string | null {
  switch (decision.kind) {
    case 'wave':
      return invariantViolations(desired, state, decision.steps)[0] ?? null;
    case 'blocked':
      return state.wounded || Object.keys(state.away).length > 0
        ? null
        : `it gives up though nothing is broken: ${decision.problems.map(one => one.message).join(' ')}`;
    case 'wait':
      return waitChangesNothing(desired, state) &&
        decision.days !== true &&
        !state.wounded &&
        Object.keys(state.away).length === 0
        ? `it waits for ever: ${decision.reason}`
        : null;
    case 'done':
      // After a fault that only a person can fix, the run may end with postponed changes.
      return state.wounded && decision.waiting !== undefined ? null : leftUndone(desired, state, request);
  }
}

const waitChangesNothing = (desired: ClusterJson, { world }: State): boolean =>
  stateKey(desired, { world, away: {} }) === stateKey(desired, { world: worldAfterWait(desired, world), away: {} });

const READMITS: ReadonlySet<RunRequest['intent']> = new Set(['converge', 'restart', 'reboot']);

/** Returns what a run has left undone although the planner says `done`; null if everything is as requested. */
function leftUndone(desired: ClusterJson, { world, memory, away }: State, request: RunRequest): string | null {
  if (
    request.hosts === null &&
    request.service === null &&
    READMITS.has(request.intent) &&
    Object.keys(away).length === 0
  ) {
    const out = nodeLeftBlacklisted(desired, world);
    if (out !== null) return `it says that it is done, and ${out} is still blacklisted`;
  }
  if (request.intent === 'reboot' && Object.keys(away).length === 0) {
    const left = desired.hosts.find(({ address, maintenance }) => {
      const machine = world.hosts[address];
      const chosen = !maintenance && (request.hosts?.has(address) ?? true);
      return chosen && machine?.known === true && machine.value.reboot !== 'done';
    });
    return left === undefined ? null : `it says that it is done, and ${left.address} has not rebooted`;
  }
  if (request.intent !== 'converge' || request.hosts !== null || Object.keys(away).length > 0) return null;
  const v = buildView({ desired, world, request, memory });
  const missing = [...v.frontends, ...v.backends].find(
    node =>
      node.row?.alive !== true || (node.container?.digest !== node.service.digest && mayRestart(desired, world, node)),
  );
  if (missing !== undefined) return `it says that it is done, and ${missing.key} is not as declared`;
  const switched = v.frontends.find(node => node.machine?.fe.state.switches != null);
  if (switched !== undefined || Object.values(world.switches).some(one => one.tablet_sched_disable_balance === 'true'))
    return 'it says that it is done, and tablets are not balanced as before';
  const idle = servicePlacementsOf(desired.hosts).tools.find(({ host, service, key }) => {
    const container = v.machines.get(host.address)?.containers.find(one => one.service === service.name);
    const answer = world.answers[key];
    return !host.maintenance && !(container?.digest === service.digest && answer?.known === true && answer.value);
  });
  if (idle !== undefined) return `it says that it is done, and ${idle.key} does not run as declared`;
  const left = [...v.leavingFrontends, ...v.leavingBackends].find(node => node.row !== null);
  return left === undefined ? null : `it says that it is done, and ${left.key} is still a member`;
}

/** Whether the rules allow to restart this node alone. If not, the run is right to leave it for later. */
function mayRestart(
  desired: ClusterJson,
  world: World,
  { host: { address: host }, service, container }: ClusterNode,
): boolean {
  const { name, digest } = service;
  const expects = container?.digest ?? null;
  const restart: Step = {
    action: 'restart',
    host,
    service: name,
    reason: '',
    gates: [],
    outage: null,
    operations: [{ kind: 'activate', host, service: name, expects, digest }],
  };
  // Simulate heartbeats first: a node whose heartbeats are briefly missed still serves clients, so it counts as up.
  return (
    invariantViolations(desired, { world: worldAfterHeartbeats(desired, world), away: {} }, [restart]).length === 0
  );
}

/** The next states without a fault, and one for each point where the run can be killed. */
function successors(desired: ClusterJson, state: State, decision: PlannerDecision): State[] {
  if (decision.kind === 'wait') {
    const world = worldAfterWait(desired, state.world);
    const came = { from: state, by: `some time passes until ${decision.reason}` };
    return [{ ...state, world, came }, ...statesAfterRecovery(desired, state)];
  }
  if (decision.kind !== 'wave') return statesAfterRecovery(desired, state);
  return statesAfterWave(desired, state, decision.steps);
}

/**
 * Returns the state in which all machines are back, heartbeats arrive again, and a new run begins; [] if none was down.
 */
function statesAfterRecovery(desired: ClusterJson, state: State): State[] {
  const names = Object.keys(state.away);
  if (names.length === 0 && !anyNodeMissesHeartbeats(state)) return [];
  const truth = recoverMachines(desired, state);
  const what = names.length === 0 ? 'the leader hears of all again' : `${names.join(', ')} is back`;
  const came = { from: state, by: `${what}, and a new run begins` };
  return [{ ...state, ...truth, memory: initialRunProgress(truth.world), came }];
}

function statesAfterWave(desired: ClusterJson, state: State, steps: readonly Step[]): State[] {
  const found: State[] = [];
  const memory: MutableRunProgress = { ...state.memory, started: { ...state.memory.started } };
  let world = state.world;
  let said = '';
  for (const step of steps) {
    for (const operation of step.operations) {
      const { done, cutOff } = operationOutcomes(operation, desired, world);
      if (state.faults > 0) {
        for (const torn of cutOff) found.push(killed(state, torn, `${said}the runner is killed in ${stepTitle(step)}`));
        found.push(
          killed(state, done, `${said}the runner is killed after ${operationText(operation)} in ${stepTitle(step)}`),
        );
        if (operation.kind === 'reboot') {
          const truth = injectFault({ kind: 'host-down', host: operation.host }, desired, { ...state, world: done });
          const by = `${said}the runner is killed while ${operation.host} boots`;
          found.push({ ...killed(state, truth.world, by), away: truth.away });
        }
      }
      recordOperationInRunProgress(memory, operation, world);
      world = done;
    }
    said = `${said}${stepTitle(step)}, `;
  }
  const came = { from: state, by: steps.map(step => stepTitle(step)).join(', ') };
  return [{ ...state, world: worldAfterHeartbeats(desired, world), memory, came }, ...found];
}

const killed = (state: State, world: World, by: string): State => ({
  ...state,
  world,
  memory: initialRunProgress(world),
  faults: state.faults - 1,
  came: { from: state, by: `${by}, and a new run begins` },
});

function statesAfterFaults(desired: ClusterJson, state: State): State[] {
  if (state.faults === 0) return [];
  return possibleFaults(state).map(fault => ({
    ...state,
    ...injectFault(fault, desired, state),
    faults: state.faults - 1,
    wounded: state.wounded || fault.kind === 'metadata-lost' || fault.kind.startsWith('disk-full'),
    came: { from: state, by: describeFault(fault) },
  }));
}

function eventsLeadingTo(state: State): string[] {
  const steps: string[] = [];
  for (let at: State | null = state; at?.came != null; at = at.came.from) steps.unshift(at.came.by);
  return steps;
}

function counterexample(state: State, decision: PlannerDecision, wrong: string): string[] {
  const last = decision.kind === 'wave' ? [`the run would ${decision.steps.map(stepTitle).join(', ')}`] : [];
  return [...eventsLeadingTo(state), ...last, wrong];
}
