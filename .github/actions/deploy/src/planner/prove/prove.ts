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
import { servicePlacementsOf } from '../world/nodes/placement.ts';
import { operationOutcomes, operationText, recordOperationInRunProgress } from '../world/operation.ts';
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
import { loadsKey, stateKey } from './state-key.ts';
import { nodeLeftBlacklisted } from './step-invariants.ts';

/** The commands whose plans are proved, because they promise to keep the cluster up. `stop`, for example, does not. */
const PROVED_INTENTS: ReadonlySet<PlannerIntent> = new Set([
  'converge',
  'restart',
  'rejoin',
  'recover',
  'register',
  'drop',
  'reboot',
]);

/** With more nodes, trying each fault at each point would take too long for a deploy. */
const MOST_NODES = 24;
const MOST_STATES = 3000;

export interface PlanSafetyProof {
  /**
   * Says for the log how much was checked; null for a command that is not proved, such as `stop`. It speaks only of the
   * steps: a failure itself may cost data, such as that of a table with one replica.
   */
  readonly coverageText: string | null;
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
    return { coverageText: null, problem: checkWithoutFaults(waves, leaderLosesMajority) };
  }
  const nodes = desired.hosts.reduce((sum, host) => sum + host.be.length + Number(host.fe !== null), 0);
  if (nodes > MOST_NODES) {
    const coverageText = `no step can cost data; ${nodes} nodes are too many to try each failure between the steps`;
    return {
      coverageText,
      problem: checkWithoutFaults(waves, (truth, steps) => invariantViolations(desired, truth, steps)),
    };
  }
  const { checkedStates, exhaustive, counterexample } = exploreStates(desired, world, request, {
    maxFaults: 1,
    maxStates: MOST_STATES,
    safetyOnly: true,
  });
  const coverageText = `no step can cost data, even after a failure${exhaustive ? '' : ` (the first ${checkedStates} cases were tried)`}`;
  return { coverageText, problem: counterexample === null ? null : unsafePlan(counterexample) };
}

/** Checks only the plan itself, without faults. */
function checkWithoutFaults(
  waves: Plan['waves'],
  violations: (truth: SimulatedClusterState, steps: readonly Step[]) => readonly string[],
): Problem | null {
  for (const { title, steps, worldBefore } of waves) {
    const [wrong] = violations({ world: worldBefore, downMachinesByAddress: {} }, steps);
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
  readonly checkedStates: number;
  /** Whether every reachable state was checked; false if the limit stopped the search. */
  readonly exhaustive: boolean;
  /** The shortest way to a forbidden state, one sentence for each event; null if there is none. */
  readonly counterexample: readonly string[] | null;
}

export interface StateSearchLimits {
  /** The most faults to inject into one sequence of events. */
  readonly maxFaults: number;
  /** The most states to check. */
  readonly maxStates: number;
  /**
   * Check only for forbidden actions, not for a successful end: a real cluster may wait for things outside the model.
   */
  readonly safetyOnly?: boolean;
}

interface SearchState extends SimulatedClusterState {
  readonly progress: RunProgress;
  readonly faultCount: number;
  /** A fault happened that only a person can fix, so a refusal is the right answer. */
  readonly needsPerson: boolean;
  readonly origin: { readonly previous: SearchState; readonly event: string } | null;
}

/** A simulated state, with the key by which the search recognizes states that it has already visited. */
interface KeyedState extends SearchState {
  readonly stateKey: string;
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
  const start: SearchState = {
    world,
    downMachinesByAddress: {},
    progress: initialRunProgress(world),
    faultCount: bounds.maxFaults,
    needsPerson:
      decideNext(buildView({ desired, world, request, progress: initialRunProgress(world) })).kind === 'blocked',
    origin: null,
  };
  const first = { ...start, stateKey: keyOf(desired, start) };
  const seen = new Set([first.stateKey]);
  const queue: KeyedState[] = [first];
  const path = new Map<string, string>();
  const failed = (state: SearchState, decision: PlannerDecision, wrong: string): StateSearchResult => ({
    checkedStates: queue.length,
    exhaustive: false,
    counterexample: counterexample(state, decision, wrong),
  });
  let exhaustive = true;
  for (let at = 0; at < queue.length; at += 1) {
    const state = queue[at] as KeyedState;
    const decision = decideNext(buildView({ desired, world: state.world, request, progress: state.progress }));
    const wrong =
      decision.kind === 'wave' || bounds.safetyOnly !== true
        ? violationOfDecision(desired, state, decision, request)
        : null;
    if (wrong !== null) return failed(state, decision, wrong);
    const after = successors(desired, state, decision);
    for (const following of [...after, ...statesAfterFaults(desired, state)]) {
      const key = keyOf(desired, following);
      if (following === after[0] && key !== state.stateKey) path.set(state.stateKey, key);
      else if (following === after[0] && decision.kind === 'wave') return failed(state, decision, STEP_WITHOUT_EFFECT);
      if (seen.has(key)) continue;
      if (queue.length >= bounds.maxStates) {
        exhaustive = false;
        break;
      }
      seen.add(key);
      queue.push({ ...following, stateKey: key });
    }
  }
  if (bounds.safetyOnly === true) return { checkedStates: queue.length, exhaustive, counterexample: null };
  const circle = statesInCycles(path);
  const caught = queue.find(({ stateKey }) => circle.has(stateKey));
  const story = caught === undefined ? null : [...eventsLeadingTo(caught), 'from there it goes round in circles'];
  return { checkedStates: queue.length, exhaustive, counterexample: story };
}

/**
 * The error for a step that does not change the state's key. The search would otherwise skip the next state as already
 * visited, and wrongly report that it has checked everything.
 */
const STEP_WITHOUT_EFFECT = 'the simulation sees no effect of a step, so it cannot judge the steps after it';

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

const keyOf = (desired: ClusterJson, state: SearchState): string =>
  `${stateKey(desired, state)}|${Object.keys(state.progress.started_nodes).sort()}|${JSON.stringify(state.progress.images_before_checkpoint)}|${state.progress.hosts_prepared_for_reboot}|${state.progress.tried_setting_assignments}|${loadsKey(state.world, state.progress)}|${state.faultCount}|${state.needsPerson}`;

function violationOfDecision(
  desired: ClusterJson,
  state: SearchState,
  decision: PlannerDecision,
  request: RunRequest,
): string | null {
  switch (decision.kind) {
    case 'wave':
      return invariantViolations(desired, state, decision.steps)[0] ?? null;
    case 'blocked':
      return state.needsPerson || Object.keys(state.downMachinesByAddress).length > 0
        ? null
        : `it gives up though nothing is broken: ${decision.problems.map(one => one.message).join(' ')}`;
    case 'wait':
      return waitChangesNothing(desired, state) &&
        decision.may_take_days !== true &&
        !state.needsPerson &&
        Object.keys(state.downMachinesByAddress).length === 0
        ? `it waits forever: ${decision.reason}`
        : null;
    case 'done':
      // After a fault that only a person can fix, the run may end with postponed changes.
      return state.needsPerson && decision.postponed !== undefined ? null : leftUndone(desired, state, request);
  }
}

const waitChangesNothing = (desired: ClusterJson, { world }: SearchState): boolean =>
  stateKey(desired, { world, downMachinesByAddress: {} }) ===
  stateKey(desired, { world: worldAfterWait(desired, world), downMachinesByAddress: {} });

const READMITS: ReadonlySet<RunRequest['intent']> = new Set(['converge', 'restart', 'reboot']);

/** Returns what a run has left undone although the planner says `done`; null if everything is as requested. */
function leftUndone(
  desired: ClusterJson,
  { world, progress, downMachinesByAddress }: SearchState,
  request: RunRequest,
): string | null {
  if (
    request.hosts === null &&
    request.service === null &&
    READMITS.has(request.intent) &&
    Object.keys(downMachinesByAddress).length === 0
  ) {
    const out = nodeLeftBlacklisted(desired, world);
    if (out !== null) return `it says that it is done, and ${out} is still blacklisted`;
  }
  if (request.intent === 'reboot' && Object.keys(downMachinesByAddress).length === 0) {
    const left = desired.hosts.find(({ address, maintenance }) => {
      const machine = world.hosts[address];
      const chosen = !maintenance && (request.hosts?.has(address) ?? true);
      return chosen && machine?.known === true && machine.value.reboot_phase !== 'done';
    });
    return left === undefined ? null : `it says that it is done, and ${left.address} has not rebooted`;
  }
  if (request.intent !== 'converge' || request.hosts !== null || Object.keys(downMachinesByAddress).length > 0)
    return null;
  const v = buildView({ desired, world, request, progress });
  const missing = [...v.frontends, ...v.backends].find(
    node =>
      node.row?.alive !== true || (node.container?.digest !== node.service.digest && mayRestart(desired, world, node)),
  );
  if (missing !== undefined) return `it says that it is done, and ${missing.key} is not as declared`;
  const switched = v.frontends.find(node => node.machine?.fe.state.settings_before_upgrade != null);
  if (
    switched !== undefined ||
    Object.values(world.upgrade_overrides_by_fe).some(one => one.tablet_sched_disable_balance === 'true')
  )
    return 'it says that it is done, and tablets are not balanced as before';
  const idle = servicePlacementsOf(desired.hosts).tools.find(({ host, service, key }) => {
    const container = v.machines.get(host.address)?.containers.find(one => one.service === service.name);
    const answer = world.node_answers[key];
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
    operations: [{ kind: 'activate', host, service: name, expected_digest: expects, digest }],
  };
  // Simulate heartbeats first: a node whose heartbeats are briefly missed still serves clients, so it counts as up.
  return (
    invariantViolations(desired, { world: worldAfterHeartbeats(desired, world), downMachinesByAddress: {} }, [restart])
      .length === 0
  );
}

/** The next states without a fault, and one for each point where the run can be killed. */
function successors(desired: ClusterJson, state: SearchState, decision: PlannerDecision): SearchState[] {
  if (decision.kind === 'wait') {
    const world = worldAfterWait(desired, state.world);
    const origin = { previous: state, event: `some time passes until ${decision.reason}` };
    return [{ ...state, world, origin }, ...statesAfterRecovery(desired, state)];
  }
  if (decision.kind !== 'wave') return statesAfterRecovery(desired, state);
  return statesAfterWave(desired, state, decision.steps);
}

/**
 * Returns the state in which all machines are back, heartbeats arrive again, and a new run begins; [] if none was down.
 */
function statesAfterRecovery(desired: ClusterJson, state: SearchState): SearchState[] {
  const names = Object.keys(state.downMachinesByAddress);
  if (names.length === 0 && !anyNodeMissesHeartbeats(state)) return [];
  const truth = recoverMachines(desired, state);
  const what = names.length === 0 ? 'the leader hears of all again' : `${names.join(', ')} is back`;
  const origin = { previous: state, event: `${what}, and a new run begins` };
  return [{ ...state, ...truth, progress: initialRunProgress(truth.world), origin }];
}

function statesAfterWave(desired: ClusterJson, state: SearchState, steps: readonly Step[]): SearchState[] {
  const found: SearchState[] = [];
  const progress: MutableRunProgress = { ...state.progress, started_nodes: { ...state.progress.started_nodes } };
  let world = state.world;
  let said = '';
  for (const step of steps) {
    for (const operation of step.operations) {
      const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, desired, world);
      if (state.faultCount > 0) {
        for (const torn of statesIfCutOff)
          found.push(killed(state, torn, `${said}the runner is killed in ${stepTitle(step)}`));
        found.push(
          killed(
            state,
            worldIfDone,
            `${said}the runner is killed after ${operationText(operation)} in ${stepTitle(step)}`,
          ),
        );
        if (operation.kind === 'reboot') {
          const truth = injectFault({ kind: 'host-down', host: operation.host }, desired, {
            ...state,
            world: worldIfDone,
          });
          const by = `${said}the runner is killed while ${operation.host} boots`;
          found.push({ ...killed(state, truth.world, by), downMachinesByAddress: truth.downMachinesByAddress });
        }
      }
      recordOperationInRunProgress(progress, operation, world);
      world = worldIfDone;
    }
    said = `${said}${stepTitle(step)}, `;
  }
  const origin = { previous: state, event: steps.map(step => stepTitle(step)).join(', ') };
  return [{ ...state, world: worldAfterHeartbeats(desired, world), progress, origin }, ...found];
}

const killed = (state: SearchState, world: World, by: string): SearchState => ({
  ...state,
  world,
  progress: initialRunProgress(world),
  faultCount: state.faultCount - 1,
  origin: { previous: state, event: `${by}, and a new run begins` },
});

function statesAfterFaults(desired: ClusterJson, state: SearchState): SearchState[] {
  if (state.faultCount === 0) return [];
  return possibleFaults(state).map(fault => ({
    ...state,
    ...injectFault(fault, desired, state),
    faultCount: state.faultCount - 1,
    needsPerson: state.needsPerson || fault.kind === 'metadata-lost' || fault.kind.startsWith('disk-full'),
    origin: { previous: state, event: describeFault(fault) },
  }));
}

function eventsLeadingTo(state: SearchState): string[] {
  const steps: string[] = [];
  for (let at: SearchState | null = state; at?.origin != null; at = at.origin.previous) steps.unshift(at.origin.event);
  return steps;
}

function counterexample(state: SearchState, decision: PlannerDecision, wrong: string): string[] {
  const last = decision.kind === 'wave' ? [`the run would ${decision.steps.map(stepTitle).join(', ')}`] : [];
  return [...eventsLeadingTo(state), ...last, wrong];
}
