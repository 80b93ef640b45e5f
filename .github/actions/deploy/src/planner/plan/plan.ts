import { isDeepStrictEqual } from 'node:util';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { type KnownOrUnknown, knownValue } from '#compiler/contract/known-or-unknown.ts';
import { isChangeUntried } from '../rules/backend-waves.ts';
import { unblacklistWaveAfterSteps } from '../rules/blacklist.ts';
import { withoutBlockedParts } from '../rules/blocked-parts.ts';
import { WAIT_FOR_LOADS } from '../rules/loads.ts';
import { STOP_DATA_LOSS_BACKEND_TITLE } from '../rules/lost-disks.ts';
import { restartNextBackends } from '../rules/rolling-restart.ts';
import { needsCanaryBackend, restartWithDeclaredVersion } from '../rules/upgrade.ts';
import { mustWaitForFreedMemory } from '../rules/without-restart.ts';
import { withHealthyContainers, worldAfterHeartbeats, worldAfterWait } from '../world/cluster-model.ts';
import {
  type BeNode,
  buildView,
  type ClusterView,
  initialRunProgress,
  needsNewContainerDefinition,
  type RunRequest,
} from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/data-moves.ts';
import { tabletsLosingQuorum } from '../world/gates/needed-replicas.ts';
import { firstRefusedOperation } from '../world/machine-refusals.ts';
import { isServing } from '../world/node-state.ts';
import type { ObservedMachine } from '../world/observed-machine.ts';
import { type Operation, worldAfterOperation, worldAfterOperations } from '../world/operation.ts';
import { allServicesOf } from '../world/placement.ts';
import type { Refusal } from '../world/refusal.ts';
import type { BackendRow } from '../world/status-rows.ts';
import {
  asFailingPostponedChange,
  failuresAmongPostponedChanges,
  LOAD_ACTIONS,
  type PlannerDecision,
  type PostponedChange,
  type Step,
} from '../world/step.ts';
import { nodeKey, type World } from '../world/world.ts';
import { planDigest } from './approval.ts';
import { decideNext } from './next.ts';

export interface ParallelStepWave {
  readonly title: string;
  readonly steps: readonly Step[];
  /** The expected state of the cluster when these steps start, if all earlier steps succeed. */
  readonly worldBefore: World;
  /** The wave follows a drain, which may take days. This run ends before it, and a later run does it. */
  readonly isLeftToLaterRun?: boolean;
}

/** Everything that a run would do if every operation succeeded. */
export interface Plan {
  readonly waves: readonly ParallelStepWave[];
  /** Reasons why the plan cannot run, or cannot finish; [] if it can. */
  readonly problems: readonly Refusal[];
  /** Changes that are left for a later run, each with the reason and with what would allow it. */
  readonly postponed: readonly PostponedChange[];
  /** Digest of what people approve: the compiled files, and each service's action and new digest. */
  readonly digest: string;
  /** The run waits for a drain, which may take days. */
  readonly waitsForDrain: boolean;
  /** The run waits for a node or a leader that may recover without help. Even a run without steps waits for it. */
  readonly waitsForRecovery: boolean;
  /** The expected state of the cluster after the last step. */
  readonly worldAfter: World;
  /** Hosts that a step touches, in the order of cluster.json. */
  readonly hosts: readonly string[];
}

/**
 * The most waves (groups of parallel steps) for each machine and service. A longer plan means that the planner loops.
 */
const MAX_WAVES_EACH = 8;

/**
 * Returns everything that a run would do from this world. Throws if the planner repeats itself, or asks of a machine
 * what that would refuse.
 */
export function makePlan(desired: ClusterJson, world: World, request: RunRequest): Plan {
  const { problems, postponed, isStuckWaiting, waitsForDrain, waitsForRecovery, ...unfolded } = withUrgentSteps(
    simulateRun(desired, world, request),
  );
  // If every change that needs the uploads is postponed, the uploads are useless.
  const isIdle = postponed.length > 0 && !isStuckWaiting && unfolded.waves.every(isPreparation);
  const { waves, worldAfter } = isIdle ? { waves: [], worldAfter: world } : unfolded;
  const touched = new Set(waves.flatMap(wave => wave.steps.map(step => step.host)));
  // The plan cannot see past a wait that only the live cluster can end, so the run may touch any reachable machine.
  // Nor can it see which BEs a recovered FE needs restarted.
  const broken = new Set(
    failuresAmongPostponedChanges(postponed).flatMap(({ blocks, host }) => (blocks === 'machine' ? host : [])),
  );
  const may = (address: string) =>
    touched.has(address) ||
    ((isStuckWaiting || request.intent === 'recover') && world.hosts[address]?.known === true && !broken.has(address));
  const leaving = world.leaving_hosts.map(host => host.address);
  const hosts = [...new Set([...desired.hosts.map(host => host.address), ...leaving])].filter(may);
  return {
    waves,
    problems,
    postponed,
    digest: planDigest(desired, waves),
    waitsForDrain,
    waitsForRecovery,
    worldAfter,
    hosts,
  };
}

type SimulatedRun = Omit<Plan, 'digest' | 'hosts'> & { readonly isStuckWaiting: boolean };

/** Whether the plan only starts nodes, and is then refused for other nodes or machines. */
function startsSoundNodes({ waves, problems }: SimulatedRun): boolean {
  const actions = waves.flatMap(wave => wave.steps.map(step => step.action));
  return (
    actions.includes('start') &&
    actions.every(action => ['prepare', 'aside', 'start'].includes(action) || LOAD_ACTIONS.has(action)) &&
    problems.every(({ blocks }) => blocks !== 'run')
  );
}

/**
 * A refusal prevents all steps of a plan. But the stop of a BE that has lost data is urgent, and so is the start of
 * sound nodes, and a recovery must run up to its question. In such a plan, the refusals become failures that are
 * reported at the end.
 */
const withUrgentSteps = (plan: SimulatedRun): SimulatedRun =>
  startsSoundNodes(plan) ||
  (plan.waves.length > 0 && plan.problems.some(({ code }) => code === 'E_RECOVERY_LOSS')) ||
  plan.waves.some(({ title }) => title === STOP_DATA_LOSS_BACKEND_TITLE)
    ? { ...plan, problems: [], postponed: [...plan.postponed, ...plan.problems.map(asFailingPostponedChange)] }
    : plan;

const isPreparation = ({ steps }: ParallelStepWave): boolean => steps.every(({ action }) => action === 'prepare');

/**
 * Simulates a run, and returns its groups of parallel steps (waves) and the final state. `isStuckWaiting` is true in
 * the result if the simulation stopped at a wait whose outcome only the live cluster can tell.
 */
export function simulateRun(desired: ClusterJson, world: World, request: RunRequest): SimulatedRun {
  const waves: ParallelStepWave[] = [];
  const progress = initialRunProgress(world);
  let problems: readonly Refusal[] = [];
  let postponed: readonly PostponedChange[] = [];
  let isStuckWaiting = false;
  let waitsForDrain = false;
  let waitsForRecovery = false;
  let at = world;
  const hosts = [...desired.hosts, ...world.leaving_hosts];
  const limit = MAX_WAVES_EACH * (hosts.length + hosts.flatMap(allServicesOf).length);
  for (;;) {
    const v = buildView({ desired, world: at, request, progress });
    const decision = decideNext(v);
    if (decision.kind === 'done') {
      postponed = decision.postponed ?? [];
      break;
    }
    if (decision.kind === 'blocked') {
      problems = decision.problems;
      break;
    }
    if (decision.kind === 'wait') {
      if (decision.may_take_days === true) waitsForDrain = true;
      else waitsForRecovery = true;
      const settled = worldAfterWait(desired, at);
      // If the model cannot end this wait by itself, the plan ends here and the live run waits.
      isStuckWaiting = JSON.stringify(settled) === JSON.stringify(at);
      if (isStuckWaiting && decision === WAIT_FOR_LOADS) {
        progress.abandoned_waits_and_tools = [decision.reason];
        isStuckWaiting = false;
      }
      if (isStuckWaiting) {
        postponed = decision.postponed ?? [];
        break;
      }
      at = settled;
      continue;
    }
    // Steps after a drain are left to a later run. Optional steps are not, because they run before the wait for the
    // drain.
    const isLeftToLaterRun = waitsForDrain && decision.optional !== true;
    const all = planBackendRollout(withoutBlockedParts(v).view, decision);
    for (const { title, steps, worldBefore } of all?.waves ?? [{ ...decision, worldBefore: at }])
      waves.push({ title, steps, worldBefore, ...(isLeftToLaterRun ? { isLeftToLaterRun } : {}) });
    waitsForDrain ||= decision.steps.some(step => step.action === 'drain');
    if (waves.length > limit) throw new Error(`the plan does not end: ${decision.title}`);
    const operations = decision.steps.flatMap(step => step.operations);
    at = all?.worldAfter ?? worldAfterOperations(operations, desired, at, progress);
  }
  for (const wave of waves) assertMachinesAccept(desired, wave);
  return { waves, problems, postponed, isStuckWaiting, waitsForDrain, waitsForRecovery, worldAfter: at };
}

function assertMachinesAccept(desired: ClusterJson, { title, steps, worldBefore }: ParallelStepWave): void {
  const operations = steps.flatMap(step => step.operations);
  const refusal = firstRefusedOperation(operations, desired, worldBefore);
  if (refusal !== null) throw new Error(`the plan cannot ${title}: ${refusal}`);
}

type WaveDecision = Extract<PlannerDecision, { kind: 'wave' }>;

/** Waves with the worlds at their start, and the world after the last one. */
interface Rollout {
  readonly waves: readonly (WaveDecision & { readonly worldBefore: World })[];
  readonly worldAfter: World;
}

/**
 * Plans the whole rolling restart of the BEs at once, starting with `first`; null if each wave must be decided alone.
 * This is a shortcut for large clusters: while all these BEs work, no restart affects the next one.
 */
function planBackendRollout(v: ClusterView, first: WaveDecision): Rollout | null {
  const differ = v.backends.filter(needsNewContainerDefinition);
  if (v.request.intent !== 'converge' || needsCanaryBackend(v)) return null;
  if (differ.some(node => isChangeUntried(v, node) || tabletsLosingQuorum(v, new Set([node.key])).length > 0))
    return null;
  if (differ.some(node => pendingDataMoves(node.service, node.machine).length > 0 || mustWaitForFreedMemory(v, node)))
    return null;
  // The shortcut needs healthy BEs that are not draining: a draining BE would need its drain cancelled after its
  // restart.
  if (!differ.every(node => isServing(node) && node.row?.system_decommissioned === false)) return null;
  if (!isDeepStrictEqual(restartNextBackends(v, differ, restartWithDeclaredVersion(v)), first)) return null;
  const decisions = decisionsOver(v, differ);
  if (decisions === null) return null;
  const actions = new Set(decisions.flatMap(({ steps }) => steps.map(step => step.action)));
  // Mixed actions mean that a release change may reverse its direction midway.
  if (actions.size - Number(actions.has('readmit')) > 1) return null;
  const hosts = [v.world.hosts];
  for (const decision of decisions) hosts.push(hostsAfter(decision, v, hosts.at(-1) ?? {}));
  const worldAfter = worldAfterHeartbeats(v.desired, { ...v.world, hosts: hosts.at(-1) ?? {} });
  if (!isOnlyAbout(differ, v.world, worldAfter)) return null;
  let at = v.world;
  const waves = decisions.map((decision, index) => {
    const worldBefore = at;
    at = { ...at, hosts: hosts[index + 1] ?? {}, cluster: rowsAfter(decision, v, at, worldAfter) };
    at = statementsOf(decision).reduce((world, statement) => worldAfterOperation(statement, v.desired, world), at);
    return { ...decision, worldBefore };
  });
  return { waves, worldAfter };
}

function decisionsOver(v: ClusterView, differ: readonly BeNode[]): readonly WaveDecision[] | null {
  const roll = restartWithDeclaredVersion(v);
  const decisions: WaveDecision[] = [];
  for (let left = differ; left.length > 0; ) {
    const decision = restartNextBackends(v, left, roll);
    if (decision?.kind !== 'wave') return null;
    decisions.push(decision);
    const done = keysOf(decision);
    const readmission = unblacklistWaveAfterSteps(decision.steps, left);
    if (readmission?.kind === 'wave') decisions.push(readmission);
    left = left.filter(node => !done.has(node.key));
  }
  return decisions;
}

const statementsOf = ({ steps }: WaveDecision): Operation[] =>
  steps.flatMap(step => step.operations).filter(({ kind }) => kind === 'sql');

const keysOf = ({ steps }: WaveDecision): ReadonlySet<string> =>
  new Set(steps.map(({ host, service }) => nodeKey(host ?? '', service ?? '')));

/** Whether only these BEs and their machines differ between the two worlds. */
function isOnlyAbout(nodes: readonly BeNode[], before: World, end: World): boolean {
  const rows = new Set(nodes.map(node => node.row));
  const hosts = new Set(nodes.map(node => node.host.address));
  return (
    isDeepStrictEqual(withoutBackends(before), withoutBackends(end)) &&
    rowsOf(before).every((row, at) => row === rowsOf(end)[at] || rows.has(row)) &&
    Object.keys(end.hosts).every(address => before.hosts[address] === end.hosts[address] || hosts.has(address))
  );
}

const rowsOf = ({ cluster }: World): readonly BackendRow[] => (cluster.known ? cluster.value.backends : []);

const withoutBackends = (world: World) => ({
  ...world,
  hosts: null,
  cluster: world.cluster.known ? { ...world.cluster.value, backends: null } : null,
});

/** Returns the machines after this wave, whose BEs answer again. */
function hostsAfter({ steps }: WaveDecision, { desired, world }: ClusterView, before: World['hosts']): World['hosts'] {
  const hosts = { ...before };
  for (const { host, operations } of steps) {
    const address = host ?? '';
    for (const operation of operations) {
      // Pass only this machine, because `worldAfterOperation` copies the record of all machines that it is given.
      const alone = { ...world, hosts: { [address]: hosts[address] as KnownOrUnknown<ObservedMachine> } };
      const machine = worldAfterOperation(operation, desired, alone).hosts[address];
      if (machine?.known === true)
        hosts[address] = knownValue(withHealthyContainers(machine.value, address, world.node_answers));
    }
  }
  return hosts;
}

/** Returns the rows after this wave: each of its BEs gets its row from the end of the rollout. */
function rowsAfter(decision: WaveDecision, v: ClusterView, { cluster }: World, end: World): World['cluster'] {
  if (!cluster.known) return cluster;
  const keys = keysOf(decision);
  const done = new Set(v.backends.filter(node => keys.has(node.key)).map(node => node.row));
  const backends = cluster.value.backends.map((row, at) => (done.has(row) ? (rowsOf(end)[at] ?? row) : row));
  return knownValue({ ...cluster.value, backends });
}
