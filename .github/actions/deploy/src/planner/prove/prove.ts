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
import {
  operationOutcomes,
  operationText,
  recordOperationInRunProgress,
} from '../world/operation.ts';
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

  const nodeCount = desired.hosts.reduce(
    (sum, host) => sum + host.be.length + Number(host.fe !== null),
    0,
  );
  if (nodeCount > MOST_NODES) {
    const coverageText = `no step can cost data; ${nodeCount} nodes are too many to try each failure between the steps`;
    return {
      coverageText,
      problem: checkWithoutFaults(waves, (truth, steps) =>
        invariantViolations(desired, truth, steps),
      ),
    };
  }

  const { checkedStates, exhaustive, counterexample } = exploreStates(desired, world, request, {
    maxFaults: 1,
    maxStates: MOST_STATES,
    safetyOnly: true,
  });

  const limitNote = exhaustive ? '' : ` (the first ${checkedStates} cases were tried)`;
  const coverageText = `no step can cost data, even after a failure${limitNote}`;
  return { coverageText, problem: counterexample === null ? null : unsafePlan(counterexample) };
}

/** Checks only the plan itself, without faults. */
function checkWithoutFaults(
  waves: Plan['waves'],
  findViolations: (truth: SimulatedClusterState, steps: readonly Step[]) => readonly string[],
): Problem | null {
  for (const { title, steps, worldBefore } of waves) {
    const [violation] = findViolations({ world: worldBefore, downMachinesByAddress: {} }, steps);
    if (violation !== undefined) return unsafePlan([title, violation]);
  }

  return null;
}

const unsafePlan = (story: readonly string[]): Problem => ({
  code: 'E_PLAN_UNSAFE',
  host: null,
  step: 'prove',
  message: `The plan was not run, because it is unsafe: ${story.at(-1)}.`,
  hint: 'This is a bug in this tool: report it with these lines. No machine was changed.',
  detail: story.map((line, index) => `${index + 1}. ${line}`),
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
  const start = initialSearchState(desired, world, request, bounds);
  const seenKeys = new Set([start.stateKey]);
  const queue: KeyedState[] = [start];
  const nextKeyWithoutFault = new Map<string, string>();
  let exhaustive = true;

  const failure = (
    state: SearchState,
    decision: PlannerDecision,
    violation: string,
  ): StateSearchResult => ({
    checkedStates: queue.length,
    exhaustive: false,
    counterexample: counterexample(state, decision, violation),
  });

  // The queue grows during the loop.
  for (const state of queue) {
    const decision = decideNext(
      buildView({ desired, world: state.world, request, progress: state.progress }),
    );
    const isJudged = decision.kind === 'wave' || bounds.safetyOnly !== true;
    const violation = isJudged ? violationOfDecision(desired, state, decision, request) : null;
    if (violation !== null) return failure(state, decision, violation);

    const nextStates = successors(desired, state, decision);
    for (const nextState of [...nextStates, ...statesAfterFaults(desired, state)]) {
      const key = keyOf(desired, nextState);
      const isWithoutFault = nextState === nextStates[0];
      if (isWithoutFault && key !== state.stateKey) nextKeyWithoutFault.set(state.stateKey, key);
      else if (isWithoutFault && decision.kind === 'wave')
        return failure(state, decision, STEP_WITHOUT_EFFECT);

      if (seenKeys.has(key)) continue;
      if (queue.length >= bounds.maxStates) {
        exhaustive = false;
        break;
      }
      seenKeys.add(key);
      queue.push({ ...nextState, stateKey: key });
    }
  }

  const loop = bounds.safetyOnly === true ? null : eventsLeadingToLoop(queue, nextKeyWithoutFault);
  return { checkedStates: queue.length, exhaustive, counterexample: loop };
}

function initialSearchState(
  desired: ClusterJson,
  world: World,
  request: RunRequest,
  { maxFaults }: StateSearchLimits,
): KeyedState {
  const firstDecision = decideNext(
    buildView({ desired, world, request, progress: initialRunProgress(world) }),
  );
  const state: SearchState = {
    world,
    downMachinesByAddress: {},
    progress: initialRunProgress(world),
    faultCount: maxFaults,
    needsPerson: firstDecision.kind === 'blocked',
    origin: null,
  };
  return { ...state, stateKey: keyOf(desired, state) };
}

/** Returns the shortest way to a state from which a run without faults never ends; null if there is none. */
function eventsLeadingToLoop(
  states: readonly KeyedState[],
  nextKeys: ReadonlyMap<string, string>,
): string[] | null {
  const loopingKeys = statesInCycles(nextKeys);
  const loopingState = states.find(({ stateKey }) => loopingKeys.has(stateKey));
  return loopingState === undefined
    ? null
    : [...eventsLeadingTo(loopingState), 'from there it goes round in circles'];
}

/**
 * The error for a step that does not change the state's key. The search would otherwise skip the next state as already
 * visited, and wrongly report that it has checked everything.
 */
const STEP_WITHOUT_EFFECT =
  'the simulation sees no effect of a step, so it cannot judge the steps after it';

/** States that a run without faults reaches again and again. */
function statesInCycles(nextKeys: ReadonlyMap<string, string>): Set<string> {
  const endingKeys = new Set<string>();
  const loopingKeys = new Set<string>();

  for (const startKey of nextKeys.keys()) {
    const walked = new Set<string>();
    let key: string | undefined = startKey;
    while (key !== undefined && !endingKeys.has(key) && !loopingKeys.has(key) && !walked.has(key)) {
      walked.add(key);
      key = nextKeys.get(key);
    }

    const loops = key !== undefined && (walked.has(key) || loopingKeys.has(key));
    for (const walkedKey of walked) (loops ? loopingKeys : endingKeys).add(walkedKey);
  }

  return loopingKeys;
}

function keyOf(desired: ClusterJson, state: SearchState): string {
  const { progress } = state;
  return [
    stateKey(desired, state),
    Object.keys(progress.started_nodes).sort(),
    JSON.stringify(progress.images_before_checkpoint),
    progress.hosts_prepared_for_reboot,
    progress.tried_setting_assignments,
    loadsKey(state.world, progress),
    state.faultCount,
    state.needsPerson,
  ]
    .map(String)
    .join('|');
}

const hasMachinesDown = ({ downMachinesByAddress }: SearchState): boolean =>
  Object.keys(downMachinesByAddress).length > 0;

function violationOfDecision(
  desired: ClusterJson,
  state: SearchState,
  decision: PlannerDecision,
  request: RunRequest,
): string | null {
  const isBroken = state.needsPerson || hasMachinesDown(state);

  switch (decision.kind) {
    case 'wave':
      return invariantViolations(desired, state, decision.steps)[0] ?? null;
    case 'blocked':
      return isBroken
        ? null
        : `it gives up though nothing is broken: ${decision.problems.map(({ message }) => message).join(' ')}`;
    case 'wait': {
      const isEndless =
        waitChangesNothing(desired, state) && decision.may_take_days !== true && !isBroken;
      return isEndless ? `it waits forever: ${decision.reason}` : null;
    }
    case 'done':
      // After a fault that only a person can fix, the run may end with postponed changes.
      return state.needsPerson && decision.postponed !== undefined
        ? null
        : leftUndone(desired, state, request);
  }
}

const waitChangesNothing = (desired: ClusterJson, { world }: SearchState): boolean =>
  stateKey(desired, { world, downMachinesByAddress: {} }) ===
  stateKey(desired, { world: worldAfterWait(desired, world), downMachinesByAddress: {} });

/** The commands that take the entries of earlier runs off the blacklists. */
const READMITTING_INTENTS: ReadonlySet<RunRequest['intent']> = new Set([
  'converge',
  'restart',
  'reboot',
]);

/** Returns what a run has left undone although the planner says `done`; null if everything is as requested. */
function leftUndone(desired: ClusterJson, state: SearchState, request: RunRequest): string | null {
  if (hasMachinesDown(state)) return null;

  const readmitsAll =
    request.hosts === null && request.service === null && READMITTING_INTENTS.has(request.intent);
  const blacklistedKey = readmitsAll ? nodeLeftBlacklisted(desired, state.world) : null;
  if (blacklistedKey !== null)
    return `it says that it is done, and ${blacklistedKey} is still blacklisted`;

  if (request.intent === 'reboot') return leftUndoneByReboot(desired, state, request);

  const isFullDeploy = request.intent === 'converge' && request.hosts === null;
  return isFullDeploy ? leftUndoneByDeploy(desired, state, request) : null;
}

function leftUndoneByReboot(
  desired: ClusterJson,
  { world }: SearchState,
  request: RunRequest,
): string | null {
  const skippedHost = desired.hosts.find(({ address, maintenance }) => {
    const machine = world.hosts[address];
    const isChosen = !maintenance && (request.hosts?.has(address) ?? true);
    return isChosen && machine?.known === true && machine.value.reboot_phase !== 'done';
  });
  return skippedHost === undefined
    ? null
    : `it says that it is done, and ${skippedHost.address} has not rebooted`;
}

function leftUndoneByDeploy(
  desired: ClusterJson,
  { world, progress }: SearchState,
  request: RunRequest,
): string | null {
  const view = buildView({ desired, world, request, progress });

  const differingNode = [...view.frontends, ...view.backends].find(
    node =>
      node.row?.alive !== true ||
      (node.container?.digest !== node.service.digest && mayRestart(desired, world, node)),
  );
  if (differingNode !== undefined)
    return `it says that it is done, and ${differingNode.key} is not as declared`;

  const hasUpgradeSettings =
    view.frontends.some(node => node.machine?.fe.state.settings_before_upgrade != null) ||
    Object.values(world.upgrade_overrides_by_fe).some(
      overrides => overrides.tablet_sched_disable_balance === 'true',
    );
  if (hasUpgradeSettings) return 'it says that it is done, and tablets are not balanced as before';

  const differingTool = servicePlacementsOf(desired.hosts).tools.find(({ host, service, key }) => {
    const container = view.machines
      .get(host.address)
      ?.containers.find(candidate => candidate.service === service.name);
    const answer = world.node_answers[key];
    const runsAsDeclared =
      container?.digest === service.digest && answer?.known === true && answer.value;
    return !host.maintenance && !runsAsDeclared;
  });
  if (differingTool !== undefined)
    return `it says that it is done, and ${differingTool.key} does not run as declared`;

  const leavingMember = [...view.leavingFrontends, ...view.leavingBackends].find(
    node => node.row !== null,
  );
  return leavingMember === undefined
    ? null
    : `it says that it is done, and ${leavingMember.key} is still a member`;
}

/** Whether the rules allow to restart this node alone. If not, the run is right to leave it for later. */
function mayRestart(
  desired: ClusterJson,
  world: World,
  { host: { address: host }, service, container }: ClusterNode,
): boolean {
  const { name, digest } = service;
  const currentDigest = container?.digest ?? null;
  const restart: Step = {
    action: 'restart',
    host,
    service: name,
    reason: '',
    gates: [],
    outage: null,
    operations: [{ kind: 'activate', host, service: name, expected_digest: currentDigest, digest }],
  };

  // Simulate heartbeats first: a node whose heartbeats are briefly missed still serves clients, so it counts as up.
  const truth = { world: worldAfterHeartbeats(desired, world), downMachinesByAddress: {} };
  return invariantViolations(desired, truth, [restart]).length === 0;
}

/** The next states without a fault, and one for each point where the run can be killed. */
function successors(
  desired: ClusterJson,
  state: SearchState,
  decision: PlannerDecision,
): SearchState[] {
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
  const downAddresses = Object.keys(state.downMachinesByAddress);
  if (downAddresses.length === 0 && !anyNodeMissesHeartbeats(state)) return [];

  const truth = recoverMachines(desired, state);
  const recovery =
    downAddresses.length === 0
      ? 'the leader hears of all again'
      : `${downAddresses.join(', ')} is back`;
  const origin = { previous: state, event: `${recovery}, and a new run begins` };
  return [{ ...state, ...truth, progress: initialRunProgress(truth.world), origin }];
}

function statesAfterWave(
  desired: ClusterJson,
  state: SearchState,
  steps: readonly Step[],
): SearchState[] {
  const killedStates: SearchState[] = [];
  const progress: MutableRunProgress = {
    ...state.progress,
    started_nodes: { ...state.progress.started_nodes },
  };
  let world = state.world;
  let finishedTitles = '';

  for (const step of steps) {
    for (const operation of step.operations) {
      const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, desired, world);

      if (state.faultCount > 0) {
        const kill = `${finishedTitles}the runner is killed`;
        for (const cutOffWorld of statesIfCutOff)
          killedStates.push(stateAfterKill(state, cutOffWorld, `${kill} in ${stepTitle(step)}`));
        killedStates.push(
          stateAfterKill(
            state,
            worldIfDone,
            `${kill} after ${operationText(operation)} in ${stepTitle(step)}`,
          ),
        );

        if (operation.kind === 'reboot') {
          const { host } = operation;
          const booting = injectFault({ kind: 'host-down', host }, desired, {
            ...state,
            world: worldIfDone,
          });
          const killedState = stateAfterKill(state, booting.world, `${kill} while ${host} boots`);
          killedStates.push({
            ...killedState,
            downMachinesByAddress: booting.downMachinesByAddress,
          });
        }
      }

      recordOperationInRunProgress(progress, operation, world);
      world = worldIfDone;
    }
    finishedTitles = `${finishedTitles}${stepTitle(step)}, `;
  }

  const origin = { previous: state, event: steps.map(step => stepTitle(step)).join(', ') };
  return [
    { ...state, world: worldAfterHeartbeats(desired, world), progress, origin },
    ...killedStates,
  ];
}

const stateAfterKill = (state: SearchState, world: World, event: string): SearchState => ({
  ...state,
  world,
  progress: initialRunProgress(world),
  faultCount: state.faultCount - 1,
  origin: { previous: state, event: `${event}, and a new run begins` },
});

function statesAfterFaults(desired: ClusterJson, state: SearchState): SearchState[] {
  if (state.faultCount === 0) return [];

  return possibleFaults(state).map(fault => ({
    ...state,
    ...injectFault(fault, desired, state),
    faultCount: state.faultCount - 1,
    needsPerson:
      state.needsPerson || fault.kind === 'metadata-lost' || fault.kind.startsWith('disk-full'),
    origin: { previous: state, event: describeFault(fault) },
  }));
}

function eventsLeadingTo(state: SearchState): string[] {
  const events: string[] = [];
  for (let { origin } = state; origin !== null; origin = origin.previous.origin)
    events.unshift(origin.event);
  return events;
}

function counterexample(
  state: SearchState,
  decision: PlannerDecision,
  violation: string,
): string[] {
  const lastEvent =
    decision.kind === 'wave' ? [`the run would ${decision.steps.map(stepTitle).join(', ')}`] : [];
  return [...eventsLeadingTo(state), ...lastEvent, violation];
}
