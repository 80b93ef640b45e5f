import { isDeepStrictEqual } from 'node:util';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { withoutBlockedParts } from '../rules/blocked-parts.ts';
import { STOP_DATA_LOSS_BACKEND_TITLE } from '../rules/disks/lost-disks.ts';
import { WAIT_FOR_LOADS } from '../rules/loads/loads.ts';
import { needsTrialBackend, restartWithDeclaredVersion } from '../rules/releases/upgrade.ts';
import { isChangeUntried } from '../rules/restarts/backend-waves.ts';
import { unblacklistWaveAfterSteps } from '../rules/restarts/blacklist.ts';
import { restartNextBackends } from '../rules/restarts/rolling-restart.ts';
import { mustWaitForFreedMemory } from '../rules/settings/without-restart.ts';
import {
  withHealthyContainers,
  worldAfterHeartbeats,
  worldAfterWait,
} from '../world/cluster-model.ts';
import {
  type BeNode,
  buildView,
  type ClusterView,
  initialRunProgress,
  needsNewContainerDefinition,
  type RunRequest,
} from '../world/cluster-view.ts';
import { pendingDataMoves } from '../world/disks/data-moves.ts';
import { WAIT_FOR_DISK_REPORTS, withoutPlaceholders } from '../world/disks/disk-reports.ts';
import { tabletsLosingQuorum } from '../world/gates/needed-replicas.ts';
import { firstRefusedOperation } from '../world/machines/machine-refusals.ts';
import { isServing } from '../world/nodes/node-state.ts';
import { allServicesOf } from '../world/nodes/placement.ts';
import type { BackendRow } from '../world/nodes/status-rows.ts';
import {
  type Operation,
  worldAfterMachineOperations,
  worldAfterOperation,
  worldAfterOperations,
} from '../world/operation.ts';
import type { Refusal } from '../world/refusal.ts';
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
  /**
   * Set if the wave is one of a series of BE restarts that do not affect each other: the state before the first of them.
   * The same nodes work in it as in `worldBefore`.
   */
  readonly worldBeforeRollout?: World;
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
const MAX_WAVES_PER_PART = 8;

/**
 * Returns everything that a run would do from this world. Throws if the planner repeats itself, or asks of a machine
 * what that would refuse.
 */
export function makePlan(desired: ClusterJson, world: World, request: RunRequest): Plan {
  const run = withUrgentSteps(simulateRun(desired, world, request));
  const { problems, postponed, isStuckWaiting, waitsForDrain, waitsForRecovery } = run;

  // If every change that needs the uploads is postponed, the uploads are useless.
  const onlyUploads = postponed.length > 0 && !isStuckWaiting && run.waves.every(isPreparation);
  const waves = onlyUploads ? [] : run.waves;
  const worldAfter = onlyUploads ? world : run.worldAfter;

  return {
    waves,
    problems,
    postponed,
    digest: planDigest(desired, waves),
    waitsForDrain,
    waitsForRecovery,
    worldAfter,
    hosts: hostsThatRunMayTouch(desired, world, request, { ...run, waves }),
  };
}

/** Returns the addresses of the declared and the leaving hosts that a step touches, or may touch. */
function hostsThatRunMayTouch(
  desired: ClusterJson,
  world: World,
  request: RunRequest,
  { waves, postponed, isStuckWaiting }: SimulatedRun,
): string[] {
  const hostsWithSteps = new Set(waves.flatMap(wave => wave.steps.map(step => step.host)));
  const blockedHosts = new Set(
    failuresAmongPostponedChanges(postponed).flatMap(({ blocks, host }) =>
      blocks === 'machine' ? host : [],
    ),
  );

  // The plan cannot see past a wait that only the live cluster can end, so the run may touch any reachable machine.
  // Nor can it see which BEs a recovered FE needs restarted.
  const hasUnforeseenSteps = isStuckWaiting || request.intent === 'recover';
  const isUsable = (address: string) =>
    world.hosts[address]?.known === true && !blockedHosts.has(address);

  const addresses = new Set([...desired.hosts, ...world.leaving_hosts].map(host => host.address));
  return [...addresses].filter(
    address => hostsWithSteps.has(address) || (hasUnforeseenSteps && isUsable(address)),
  );
}

type SimulatedRun = Omit<Plan, 'digest' | 'hosts'> & { readonly isStuckWaiting: boolean };

/** Whether the plan only starts nodes, and is then refused for other nodes or machines. */
function startsSoundNodes({ waves, problems }: SimulatedRun): boolean {
  // A BE that gets its lost container back only starts too, although its step is approved as an addition.
  const actions = waves
    .flatMap(wave => wave.steps)
    .map(({ action, operations }) =>
      operations.some(({ kind }) => kind === 'recreate') ? 'start' : action,
    );
  return (
    actions.includes('start') &&
    actions.every(
      action =>
        ['prepare', 'filter', 'aside', 'start'].includes(action) || LOAD_ACTIONS.has(action),
    ) &&
    problems.every(({ blocks }) => blocks !== 'run')
  );
}

/**
 * A refusal prevents all steps of a plan. But the stop of a BE that has lost data is urgent, and so is the start of
 * sound nodes, and a recovery must run up to its question. In such a plan, the refusals become failures that are
 * reported at the end.
 */
function withUrgentSteps(run: SimulatedRun): SimulatedRun {
  const { waves, problems, postponed } = run;

  const leadsToRecoveryQuestion =
    waves.length > 0 && problems.some(({ code }) => code === 'E_RECOVERY_LOSS');
  const stopsBackendThatLostData = waves.some(
    ({ title }) => title === STOP_DATA_LOSS_BACKEND_TITLE,
  );
  const isUrgent = startsSoundNodes(run) || leadsToRecoveryQuestion || stopsBackendThatLostData;
  if (!isUrgent) return run;

  return {
    ...run,
    problems: [],
    postponed: [...postponed, ...problems.map(asFailingPostponedChange)],
  };
}

const isPreparation = ({ steps }: ParallelStepWave): boolean =>
  steps.every(({ action }) => action === 'prepare');

/**
 * Simulates a run, and returns its groups of parallel steps (waves) and the final state. `isStuckWaiting` is true in
 * the result if the simulation stopped at a wait whose outcome only the live cluster can tell.
 */
export function simulateRun(desired: ClusterJson, world: World, request: RunRequest): SimulatedRun {
  const hosts = [...desired.hosts, ...world.leaving_hosts];
  const maxWaves = MAX_WAVES_PER_PART * (hosts.length + hosts.flatMap(allServicesOf).length);

  const waves: ParallelStepWave[] = [];
  const progress = initialRunProgress(world);
  let problems: readonly Refusal[] = [];
  let postponed: readonly PostponedChange[] = [];
  let isStuckWaiting = false;
  let waitsForDrain = false;
  let waitsForRecovery = false;
  let worldNow = world;

  for (;;) {
    const view = buildView({ desired, world: worldNow, request, progress });
    const decision = decideNext(view);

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

      const settledWorld =
        decision.reason === WAIT_FOR_DISK_REPORTS.reason
          ? withoutPlaceholders(worldNow)
          : worldAfterWait(desired, worldNow);
      const modelEndsWait = JSON.stringify(settledWorld) !== JSON.stringify(worldNow);
      if (!modelEndsWait) {
        // The plan ends here, and the live run waits. Only the wait for loads can be given up instead.
        if (decision !== WAIT_FOR_LOADS) {
          isStuckWaiting = true;
          postponed = decision.postponed ?? [];
          break;
        }
        progress.abandoned_waits_and_tools = [decision.reason];
      }

      worldNow = settledWorld;
      continue;
    }

    // Steps after a drain are left to a later run. Optional steps are not, because they run before the wait for the
    // drain.
    const isLeftToLaterRun = waitsForDrain && decision.optional !== true;
    const rollout = planBackendRollout(withoutBlockedParts(view).view, decision);
    const nextWaves = rollout?.waves ?? [{ ...decision, worldBefore: worldNow }];
    for (const { title, steps, worldBefore } of nextWaves)
      waves.push({
        title,
        steps,
        worldBefore,
        ...(rollout !== null && { worldBeforeRollout: worldNow }),
        ...(isLeftToLaterRun && { isLeftToLaterRun }),
      });
    if (waves.length > maxWaves) throw new Error(`the plan does not end: ${decision.title}`);

    const operations = decision.steps.flatMap(step => step.operations);
    worldNow = rollout?.worldAfter ?? worldAfterOperations(operations, desired, worldNow, progress);
    waitsForDrain ||= decision.steps.some(step => step.action === 'drain');
  }

  for (const wave of waves) assertMachinesAccept(desired, wave);

  return {
    waves,
    problems,
    postponed,
    isStuckWaiting,
    waitsForDrain,
    waitsForRecovery,
    worldAfter: worldNow,
  };
}

function assertMachinesAccept(
  desired: ClusterJson,
  { title, steps, worldBefore }: ParallelStepWave,
): void {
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
 * Plans the whole rolling restart of the BEs at once, starting with `firstWave`; null if each wave must be decided alone.
 * This is a shortcut for large clusters: while all these BEs work, no restart affects the next one.
 */
function planBackendRollout(view: ClusterView, firstWave: WaveDecision): Rollout | null {
  const outdated = view.backends.filter(needsNewContainerDefinition);
  if (!areRestartsIndependent(view, outdated)) return null;

  const firstRestart = restartNextBackends(view, outdated, restartWithDeclaredVersion(view));
  if (!isDeepStrictEqual(firstRestart, firstWave)) return null;

  const decisions = decideAllRestarts(view, outdated);
  if (decisions === null) return null;

  // Mixed actions mean that a release change may reverse its direction midway.
  const restartActions = new Set(decisions.flatMap(({ steps }) => steps.map(step => step.action)));
  restartActions.delete('readmit');
  if (restartActions.size > 1) return null;

  return simulateRollout(view, outdated, decisions);
}

/** Whether a deploy restarts these BEs, and none of them needs a look at the result of an earlier restart. */
function areRestartsIndependent(view: ClusterView, backends: readonly BeNode[]): boolean {
  if (view.request.intent !== 'converge' || needsTrialBackend(view)) return false;

  const isRisky = (node: BeNode) =>
    isChangeUntried(view, node) || tabletsLosingQuorum(view, new Set([node.key])).length > 0;
  if (backends.some(isRisky)) return false;

  const needsOtherSteps = (node: BeNode) =>
    pendingDataMoves(node.service, node.machine).length > 0 || mustWaitForFreedMemory(view, node);
  if (backends.some(needsOtherSteps)) return false;

  // A draining BE would need its drain cancelled after its restart.
  return backends.every(node => isServing(node) && node.row?.system_decommissioned === false);
}

/** Gives each wave the world at its start. Returns null if the waves change more than these BEs and their machines. */
function simulateRollout(
  view: ClusterView,
  backends: readonly BeNode[],
  decisions: readonly WaveDecision[],
): Rollout | null {
  const { desired, world } = view;

  const hostsAfterEachWave: World['hosts'][] = [];
  let hosts = world.hosts;
  for (const decision of decisions) {
    hosts = hostsAfterWave(decision, view, hosts);
    hostsAfterEachWave.push(hosts);
  }

  const worldAfter = worldAfterHeartbeats(desired, { ...world, hosts });
  if (!differsOnlyIn(backends, world, worldAfter)) return null;

  let worldNow = world;
  const waves = decisions.map((decision, index) => {
    const worldBefore = worldNow;

    const cluster = rowsAfterWave(decision, view, worldBefore, worldAfter);
    worldNow = { ...worldBefore, hosts: hostsAfterEachWave[index] ?? {}, cluster };
    for (const statement of statementsOf(decision))
      worldNow = worldAfterOperation(statement, desired, worldNow);

    return { ...decision, worldBefore };
  });

  return { waves, worldAfter };
}

/** Returns the waves that restart these BEs and take them off the blacklists again; null if a restart has to wait. */
function decideAllRestarts(
  view: ClusterView,
  backends: readonly BeNode[],
): readonly WaveDecision[] | null {
  const strategy = restartWithDeclaredVersion(view);
  const decisions: WaveDecision[] = [];
  let remaining = backends;

  while (remaining.length > 0) {
    const restart = restartNextBackends(view, remaining, strategy);
    if (restart?.kind !== 'wave') return null;
    decisions.push(restart);

    const readmission = unblacklistWaveAfterSteps(restart.steps, remaining);
    if (readmission?.kind === 'wave') decisions.push(readmission);

    const restartedKeys = nodeKeysOf(restart);
    remaining = remaining.filter(node => !restartedKeys.has(node.key));
  }

  return decisions;
}

const statementsOf = ({ steps }: WaveDecision): Operation[] =>
  steps.flatMap(step => step.operations).filter(({ kind }) => kind === 'sql');

const nodeKeysOf = ({ steps }: WaveDecision): ReadonlySet<string> =>
  new Set(steps.map(({ host, service }) => nodeKey(host ?? '', service ?? '')));

/** Whether only these BEs and their machines differ between the two worlds. */
function differsOnlyIn(backends: readonly BeNode[], before: World, after: World): boolean {
  if (!isDeepStrictEqual(withoutBackends(before), withoutBackends(after))) return false;

  const ownRows = new Set(backends.map(node => node.row));
  const rowsAfter = backendRowsOf(after);
  const keepsOtherRows = backendRowsOf(before).every(
    (row, index) => row === rowsAfter[index] || ownRows.has(row),
  );

  const ownHosts = new Set(backends.map(node => node.host.address));
  const keepsOtherHosts = Object.keys(after.hosts).every(
    address => before.hosts[address] === after.hosts[address] || ownHosts.has(address),
  );

  return keepsOtherRows && keepsOtherHosts;
}

const backendRowsOf = ({ cluster }: World): readonly BackendRow[] =>
  cluster.known ? cluster.value.backends : [];

const withoutBackends = (world: World) => ({
  ...world,
  hosts: null,
  cluster: world.cluster.known ? { ...world.cluster.value, backends: null } : null,
});

/** Returns the machines after this wave, whose BEs answer again. */
function hostsAfterWave(
  { steps }: WaveDecision,
  { desired, world }: ClusterView,
  hostsBefore: World['hosts'],
): World['hosts'] {
  const operations = steps
    .flatMap(step => step.operations)
    .filter(operation => operation.kind !== 'sql');
  const hosts = {
    ...worldAfterMachineOperations(operations, desired, { ...world, hosts: hostsBefore }).hosts,
  };

  for (const address of steps.flatMap(({ host }) => host ?? [])) {
    const machine = hosts[address];
    if (machine?.known === true)
      hosts[address] = knownValue(
        withHealthyContainers(machine.value, address, world.node_answers),
      );
  }

  return hosts;
}

/** Returns the rows after this wave: each of its BEs gets its row from the end of the rollout. */
function rowsAfterWave(
  decision: WaveDecision,
  view: ClusterView,
  { cluster }: World,
  finalWorld: World,
): World['cluster'] {
  if (!cluster.known) return cluster;

  const restartedKeys = nodeKeysOf(decision);
  const restartedRows = new Set(
    view.backends.filter(node => restartedKeys.has(node.key)).map(node => node.row),
  );

  const finalRows = backendRowsOf(finalWorld);
  const backends = cluster.value.backends.map((row, index) =>
    restartedRows.has(row) ? (finalRows[index] ?? row) : row,
  );
  return knownValue({ ...cluster.value, backends });
}
