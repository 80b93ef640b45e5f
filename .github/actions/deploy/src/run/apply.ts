import { quoteCommand } from '#compiler/base/command-text.ts';
import { shellLine } from '#compiler/base/shell-words.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import type { Plan } from '../planner/plan/plan.ts';
import { stopsWholeCluster } from '../planner/rules/stop-gates.ts';
import { overdueLoadNotes } from '../planner/verify/transaction-advice.ts';
import {
  buildView,
  type ClusterView,
  initialRunProgress,
  type RunRequest,
} from '../planner/world/cluster-view.ts';
import { withAdviceToInterruptJobs } from '../planner/world/consent.ts';
import type { MachineOperation } from '../planner/world/machine-operations.ts';
import { RolloutCounter } from '../planner/world/runs/rollout-counter.ts';
import type { Step } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';
import { ProxyWriteDelay } from '../remote/machine/proxies/write-delay.ts';
import { feFolderOnHost } from '../remote/machine/session/requests.ts';
import { addressRangeText } from '../report/addresses.ts';
import { type SimulatedClients, startSimulatedClients } from './clients/simulate-clients.ts';
import { type ConvergeResult, converge } from './converge.ts';
import type { ConvergeOptions, StepRecord } from './converge-types.ts';
import { FrontendFallback } from './frontend-fallback.ts';
import { LeaderTurn } from './leader/leader-turn.ts';
import type { ClusterMachines } from './machines/cluster-machines.ts';
import type { OpenRunRecorder } from './records/open-run-recorder.ts';
import { recordCommit, recordingCommitFirst } from './records/record-commit.ts';
import type { RunOptions } from './run-state.ts';
import { confirmStop } from './waits/confirm-stop.ts';
import { jobWaiterOfRun } from './waits/job-waits.ts';
import { UnhealthyTabletMonitor, waitForTabletRepairs } from './waits/tablet-waits.ts';
import { requestAtEachWave } from './windows/window-clock.ts';

interface ApplyResult extends ConvergeResult {
  readonly postponed: NonNullable<ConvergeResult['postponed']>;
  readonly notes: readonly string[];
}

/**
 * Changes the cluster until it matches cluster.yaml. Meanwhile, test clients measure any interruption of service.
 * `world` is the state of the cluster, observed after the machines were locked.
 */
export async function applyPlan(
  options: RunOptions,
  machines: ClusterMachines,
  { clients, recorder }: { readonly clients: SimulatedClients; readonly recorder: OpenRunRecorder },
  { world, plan: { waves, postponed } }: { readonly world: World; readonly plan: Plan },
): Promise<ApplyResult> {
  const { approval, onProgress, signal, request } = options;
  const { cluster } = options.desired;
  onProgress({ host: null, service: null, activity: null });

  const { liveCluster } = machines;
  const tabletDetails = new UnhealthyTabletMonitor(leader =>
    liveCluster.replicas.cloneError(leader),
  );
  const progress = initialRunProgress(world);
  const firstView = buildView({ desired: cluster, world, request, progress });
  const repairedWorld = await waitForTabletRepairs(firstView, {
    onProgress,
    signal,
    tabletDetails,
    steps: waves.flatMap(wave => wave.steps),
    observe: (before, replicas) =>
      machines.observe(
        before,
        replicas === 'poll'
          ? { machines: [], probedHosts: [], replicas, poll: ['rows'] }
          : { machines: [], probedHosts: 'all', replicas },
      ),
  });

  const { fleet: probedFleet, prepareBeforeSteps } = startSimulatedClients(
    options,
    machines,
    clients,
    repairedWorld,
  );
  const leaderTurn = new LeaderTurn(
    {
      hosts: stopsWholeCluster(request) ? [] : cluster.hosts,
      cluster: liveCluster.members.leaderChange,
      delay: new ProxyWriteDelay(machines.connections),
      signal,
    },
    repairedWorld,
  );
  const fleet = leaderTurn.watch(probedFleet);
  const jobWaiter = jobWaiterOfRun(options, machines, leaderTurn);
  const recordFallback = (digests: readonly string[]) => recorder.recordFallback(digests);
  const fallback =
    request.intent === 'converge'
      ? new FrontendFallback(fleet, firstView, { onProgress, signal, recordFallback })
      : null;
  const rollout = new RolloutCounter(waves.flatMap(wave => wave.steps));
  // The position has a line of its own, which stays while the steps and waits of a node come and go.
  const showPosition = (activity: string) =>
    onProgress({ host: 'rollout', service: null, activity });
  const waitBeforeSteps = async (steps: readonly Step[], view: ClusterView) => {
    const position = rollout.begin(steps);
    if (position !== null) showPosition(position);
    recorder.announce(steps, view.world, fallback?.announce(steps, view) ?? null);
    return (await jobWaiter.waitBeforeSteps(steps, view)) || (await prepareBeforeSteps(steps));
  };

  const planned = waves.flatMap(wave => wave.steps).flatMap(step => step.operations);
  const record = () => recordCommit(options, machines, world, { waves });
  const recordingFleet =
    fallback === null
      ? fleet
      : recordingCommitFirst(fallback.keepingDefinitions(fleet), record, planned);
  const converged = await converge(
    cluster,
    recorder.recordingWaves(recordingFleet),
    repairedWorld,
    request,
    {
      approved: approval,
      onProgress,
      signal,
      waitBeforeSteps,
      ...(!stopsWholeCluster(request) && { stopGuard: stopGuardOfRun(options, machines) }),
      currentRequest: requestAtEachWave(options),
      tabletDetails,
    },
  ).finally(() => leaderTurn.endDelay());
  const result = (await fallback?.afterDeploy(converged)) ?? converged;

  const notes = [
    ...jobWaiter.notes,
    ...leaderTurn.notes,
    ...machines.notes,
    ...(signal.aborted ? [] : await showNewDisks(cluster, machines, result)),
    ...overdueLoadNotes(cluster, result.world, liveCluster.statements.runningLoadsWaiter.overdue),
    ...samePasswordNotes(cluster, result.records),
    ...oldDataNotes(cluster, result.records),
  ];
  const problems = result.problems.map(problem => withAdviceToInterruptJobs(firstView, problem));
  return { ...result, problems, postponed: result.postponed ?? postponed, notes };
}

const stopGuardOfRun = (
  options: RunOptions,
  machines: ClusterMachines,
): NonNullable<ConvergeOptions['stopGuard']> => ({
  hasMetLoadSince: timeMs =>
    machines.liveCluster.statements.runningLoadsWaiter.hasMetLoadSince(timeMs),
  // Several steps may ask at once, so each has its own time limit.
  confirm: (steps, view, stop) =>
    confirmStop(steps, view, stop, {
      fleet: machines,
      jobWaiter: jobWaiterOfRun(options, machines),
      signal: options.signal,
    }),
});

/**
 * Tidies up after a run has stopped halfway. `rebalance` switches tablet repair and balancing back on and takes BEs off
 * the blacklist, and `loads` resumes the halted loads.
 */
export async function cleanUpAfterEarlyEnd(
  { desired, onProgress, signal }: RunOptions,
  machines: ClusterMachines,
  start: World,
  intent: 'rebalance' | 'loads',
): Promise<Pick<ConvergeResult, 'world' | 'records' | 'problems'>> {
  const request: RunRequest = { hosts: machines.lockedHosts, service: null, intent };
  const options = { approved: null, onProgress, signal };
  const { world, records, problems } = await converge(
    desired.cluster,
    machines,
    start,
    request,
    options,
  );
  return { world, records, problems };
}

/** Makes the limits of a full disk hold for the BEs that this run has added. Returns a warning if that fails. */
async function showNewDisks(
  { version }: ClusterJson,
  { liveCluster }: ClusterMachines,
  { records, world }: ConvergeResult,
): Promise<string[]> {
  const hasAddedBackend = records.some(
    ({ step: { action, service }, outcome }) =>
      outcome === 'done' &&
      ['add', 'register'].includes(action) &&
      service?.startsWith('starrocks-be') === true,
  );
  const needsHelp =
    hasAddedBackend && isAtLeast(version, FIRST_RELEASE_BY_FEATURE.overlooksNewDisks);
  if (!needsHelp || !world.cluster.known) return [];

  const shown = await liveCluster.statements.showNewDisks(world.cluster.value.leader);
  return shown.known
    ? []
    : [
        `Until the leader has restarted once, it may take loads into the full disk of a new BE: ${shown.reason}.`,
      ];
}

/**
 * Returns a warning if this run has given the deploy user and root the same password. The run knows no other
 * password, so a person has to change it.
 */
function samePasswordNotes({ user }: ClusterJson, records: readonly StepRecord[]): string[] {
  if (user === undefined) return [];

  const hasSetPassword = records.some(
    ({ step, outcome }) => ['user', 'password'].includes(step.action) && outcome === 'done',
  );
  if (!hasSetPassword) return [];
  return [
    `${user} and root have the same password. Give ${user} one of its own: ${quoteCommand('password')}.`,
  ];
}

/** Returns notes on where the old data of nodes remains, and how to delete it. This program never deletes it. */
function oldDataNotes(desired: ClusterJson, records: readonly StepRecord[]): string[] {
  const hostsByCommand = new Map<string, string[]>();
  for (const { step, outcome } of records) {
    if (outcome !== 'done') continue;
    for (const operation of step.operations) {
      if (operation.kind === 'sql') continue;
      const folders = foldersLeftBehind(desired, step, operation);
      if (folders.length === 0) continue;

      const command = `rm -rf ${folders.join(' ')}`;
      hostsByCommand.set(command, [...(hostsByCommand.get(command) ?? []), operation.host]);
    }
  }

  return [...hostsByCommand].map(
    ([command, hosts]) =>
      `The old data stays on ${addressRangeText(hosts)}, and nothing uses it. When you no longer want it, delete it there: \`${command}\`.`,
  );
}

/** Returns the paths, or patterns for the shell, under which an operation leaves data that nobody uses any more. */
function foldersLeftBehind(
  { hosts }: ClusterJson,
  { action }: Step,
  operation: MachineOperation,
): readonly string[] {
  if (operation.kind === 'leaveData')
    return operation.copies.map(({ old_folder_renamed_to }) => shellLine([old_folder_renamed_to]));
  if (operation.kind === 'asideStorage')
    return operation.folders.map(folder => `${shellLine([folder])}/starrocks-ha-moved.aside-*`);

  if (operation.kind !== 'asideMetadata' || action !== 'rejoin') return [];
  const rejoiningHosts = hosts.filter(({ address }) => address === operation.host);
  return rejoiningHosts.map(
    host => `${shellLine([feFolderOnHost(host, 'meta')])}.aside-*-${operation.reason}`,
  );
}
