import { anyOf, command, manualWay, singleWay, way, worded } from '#compiler/base/way-out.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  type ReachedMachine,
  selectedMachines,
} from '../../world/cluster-view.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../../world/gates/gates.ts';
import { maxBackendsDown } from '../../world/gates/stopping-backends.ts';
import { USE_SUDO } from '../../world/nodes/node-advice.ts';
import {
  clusterIdOf,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
  lacksData,
} from '../../world/nodes/node-state.ts';
import { backendsNounOf } from '../../world/nodes/placement.ts';
import { quorumOf } from '../../world/nodes/quorum.ts';
import { type Operation, withGracefulExit } from '../../world/operation.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { type PlannerDecision, REQUESTED_REASON } from '../../world/step.ts';
import { dataMissingProblem } from '../disks/lost-disks.ts';
import { startContainerStep } from '../nodes/repair.ts';
import { postponeIfCouldNotStartAgain } from '../nodes/start-again.ts';
import { blacklistOperations } from '../restarts/blacklist.ts';
import {
  leaderThatNeeds,
  postponeIfLeaderCannotStop,
  withLeaderStopped,
} from '../restarts/leader-first.ts';
import {
  adviceForOutage,
  describeOutageIfFollowerStops,
  describeUnavailableData,
  outageOfTables,
} from '../restarts/outage.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, stopOperation } from '../step-builders.ts';
import { gatesToStop } from '../stop-gates.ts';
import { awaitReplicasBeforeStop, waitOrPostpone } from '../wait-or-postpone.ts';

/** Whether an earlier run was killed before it had rebooted all its machines. */
const wasRebootInterrupted = (view: ClusterView): boolean =>
  selectedMachines(view).some(
    ({ machine }) => machine.reboot_phase === 'due' || machine.reboot_phase === 'back',
  );

const hasMarkedMachines = ({ progress }: ClusterView): boolean =>
  progress.hosts_prepared_for_reboot !== undefined;

const hasRunCommandOn = ({ progress }: ClusterView, address: string): boolean =>
  progress.hosts_prepared_for_reboot?.includes(address) === true;

const isDue = ({ machine }: ReachedMachine): boolean => machine.reboot_phase === 'due';

/** The machines that this run has still to reboot. */
function machinesToReboot(view: ClusterView): ReachedMachine[] {
  const machines = selectedMachines(view);
  if (hasMarkedMachines(view)) return machines.filter(isDue);
  if (!wasRebootInterrupted(view)) return machines;

  return machines.filter(
    ({ machine }) => machine.reboot_phase === undefined || machine.reboot_phase === 'due',
  );
}

/** Returns those of the nodes that are on this machine and have a row. */
const membersOn = <Node extends ClusterNode>(address: string, nodes: readonly Node[]): Node[] =>
  nodes.filter(node => node.host.address === address && node.row !== null);

/** Refuses a reboot that would fail on one of the machines, before any node stops. */
export function refuseRebootRule(view: ClusterView): PlannerDecision | null {
  return refuseIfAnyProblems([
    ...maintenanceProblems(view),
    ...ownMachine(view),
    ...selectedMachines(view).flatMap(machine => [
      ...rebootRightsProblems(machine),
      ...handMadeNodeProblems(view, machine),
      ...missingDataProblems(view, machine),
    ]),
  ]);
}

function maintenanceProblems({ desired, request }: ClusterView): Refusal[] {
  const namedHosts = desired.hosts.filter(
    host => host.maintenance && request.hosts?.has(host.address) === true,
  );

  return namedHosts.map(({ address }) => {
    const advice = anyOf(
      manualWay('Reboot it by hand,'),
      singleWay(
        { edit: 'set', key: 'maintenance', value: false },
        'or take `maintenance: true` out of cluster.yaml first.',
      ),
    );
    return planProblem(
      'E_MAINTENANCE',
      address,
      `${address} is in maintenance, so no run touches it.`,
      advice,
    );
  });
}

/** Refuses to reboot the machine that this run executes on: the run would end before it could start the nodes again. */
function ownMachine(view: ClusterView): Refusal[] {
  const machines = machinesToReboot(view);
  const ownMachines = machines.filter(({ machine }) => machine.is_runner_machine === true);
  const otherAddresses = machines
    .filter(({ machine }) => machine.is_runner_machine !== true)
    .map(({ host }) => host.address);

  return ownMachines.map(({ host: { address } }) => {
    const message = `This run works on ${address} itself: a reboot would end it, and the nodes there would stay down.`;
    const rebootIt = worded({ run: 'reboot', host: address }, `reboot ${address}`);
    const rebootOthers =
      otherAddresses.length === 0
        ? ''
        : ` From here, reboot the others: \`--hosts ${otherAddresses.join(',')}\`.`;
    return planProblem(
      'E_OWN_MACHINE',
      address,
      message,
      way`${rebootIt} from another machine.${rebootOthers}`,
    );
  });
}

function rebootRightsProblems({ host: { address, ssh } }: ReachedMachine): Refusal[] {
  if (ssh.sudo || ssh.user === 'root') return [];

  const advice = anyOf(
    singleWay({ edit: 'set', key: 'ssh.user', value: 'root' }, 'Log in as root,'),
    way`or set ${USE_SUDO} in cluster.yaml.`,
  );
  return [
    planProblem(
      'E_REBOOT_RIGHTS',
      address,
      `The user ${ssh.user} may not reboot ${address}.`,
      advice,
    ),
  ];
}

/** Refuses to reboot a machine with a node that this tool did not start, and so cannot stop cleanly first. */
function handMadeNodeProblems(view: ClusterView, { host: { address } }: ReachedMachine): Refusal[] {
  const members = membersOn(address, [...allFrontends(view), ...allBackends(view)]);
  const handMade = members.filter(node => node.container === null && !isDown(node));

  return handMade.map(node =>
    planProblem(
      'E_FOREIGN_STARROCKS',
      address,
      `${node.service.name} on ${address} runs, but this tool did not start it, so it cannot stop it before the reboot.`,
      way`Take it over first: ${command('adopt')}.`,
    ),
  );
}

/**
 * Refuses to reboot a machine with a node whose data is missing. Its disk may only be unmounted, and an FE would then
 * copy all metadata to the root disk.
 */
function missingDataProblems(view: ClusterView, { host: { address } }: ReachedMachine): Refusal[] {
  const frontends = view.frontends.filter(
    node => isFrontendWithoutMetadata(node) && clusterIdOf(node) !== null && isDown(node),
  );
  const backends = view.backends.filter(node => node.isSelectedForRun && lacksData(node));

  return [...frontends, ...backends]
    .filter(node => node.host.address === address)
    .map(dataMissingProblem);
}

/**
 * Marks each machine as due before the first one reboots. If this run is killed, the next run reads the marks and
 * reboots only the remaining machines.
 */
export function markMachinesForRebootRule(view: ClusterView): PlannerDecision | null {
  if (hasMarkedMachines(view)) return null;

  const reason = wasRebootInterrupted(view) ? 'an interrupted run has left it' : REQUESTED_REASON;
  const steps = machinesToReboot(view).map(({ host: { address } }) =>
    machineStep(address, 'track', reason, [{ kind: 'planReboot', host: address }]),
  );
  return runStepsDecisionOrNull('save which machines are to reboot', steps);
}

/** The machine that reboots next, if one is left. */
function nextMachineToReboot(view: ClusterView): ReachedMachine | undefined {
  const dueMachines = selectedMachines(view).filter(isDue);
  return dueMachines.toSorted((a, b) => rebootOrder(view, a) - rebootOrder(view, b))[0];
}

/**
 * Returns a machine's place in the reboot order, lowest first: machines with a node that is down, then those where the
 * user's `before` command has already run, then those without a follower, then the rest. The leader's machine is last.
 */
function rebootOrder(view: ClusterView, { host: { address } }: ReachedMachine): number {
  if (view.rows?.leader === address) return 3;

  const members = membersOn(address, [...allFrontends(view), ...allBackends(view)]);
  if (members.some(isDown)) return -2;
  if (hasRunCommandOn(view, address)) return -1;

  const hasFollower = members.some(
    ({ row }) => row !== null && 'role' in row && row.role !== 'OBSERVER',
  );
  return hasFollower ? 1 : 0;
}

/**
 * Starts the nodes of rebooted machines, because Docker does not start containers that were stopped on purpose. Nodes
 * of the machine that reboots next stay down, unless the cluster has no leader without them.
 */
function startRebootedNodes(
  view: ClusterView,
  title: string,
  nodes: readonly ClusterNode[],
): PlannerDecision | null {
  const hostThatStaysDown = view.rows === null ? undefined : nextMachineToReboot(view)?.host;
  const stopped = nodes.filter(
    node =>
      node.isSelectedForRun && node.state.process === 'stopped' && node.host !== hostThatStaysDown,
  );

  const steps = stopped.map(node => startContainerStep(view, node));
  return runStepsDecisionOrNull(title, steps);
}

export const startRebootedFrontendsRule = (view: ClusterView): PlannerDecision | null =>
  startRebootedNodes(view, 'start FEs', allFrontends(view));

export const startRebootedBackendsRule = (view: ClusterView): PlannerDecision | null =>
  startRebootedNodes(view, `start ${backendsNounOf(allBackends(view))}`, allBackends(view));

/** Marks a machine as done only after its nodes are up, so that the run after a killed one still waits for them. */
export function markRebootsDoneRule(view: ClusterView): PlannerDecision | null {
  const rebooted = selectedMachines(view).filter(({ machine }) => machine.reboot_phase === 'back');

  const steps = rebooted.map(({ host: { address } }) =>
    machineStep(address, 'track', 'all its nodes are alive', [
      { kind: 'endReboot', host: address },
    ]),
  );
  return runStepsDecisionOrNull('save which machines have rebooted', steps);
}

/** The reboot of one machine: the members that stop, and on which terms. */
interface MachineReboot {
  readonly address: string;
  readonly frontend: FeNode | undefined;
  readonly backends: readonly BeNode[];
  /** The FE, and then the BEs. */
  readonly nodes: readonly (FeNode | BeNode)[];
  /** The service that clients lose meanwhile; null if other nodes take over. */
  readonly outage: string | null;
  readonly gates: readonly SafetyGate[];
  /** The leader on another machine, if it must stop too, because it has no majority without this FE. */
  readonly leaderToStop: FeNode | null;
}

/** Reboots one machine if all its nodes may stop together. The leader's machine comes last. */
export function rebootNextMachineRule(view: ClusterView): PlannerDecision | null {
  const next = nextMachineToReboot(view);
  if (next === undefined) return null;

  const reboot = rebootOfMachine(view, next.host.address);
  const [firstNode] = reboot.nodes;
  const stopsTablets = reboot.backends.some(node => !holdsNoTablets(node) && !isDown(node));
  const tableOutage = stopsTablets ? outageOfTables(view) : null;
  const outage =
    reboot.outage === null ? tableOutage : { of: reboot.outage, advice: adviceForOutage(view) };
  if (firstNode !== undefined && outage !== null && !view.desired.allow_outage) {
    const message = `Rebooting ${reboot.address} causes an outage of ${outage.of}.`;
    return refuseWithNodeProblem(firstNode, 'E_OUTAGE', message, outage.advice);
  }

  const obstacle = whyAnyGateFails(reboot.gates, view);
  if (firstNode !== undefined && obstacle !== null) {
    const participle = 'stopped for the reboot';
    const closedGate = reboot.gates.find(gate => whyGateFails(gate, view) !== null);
    const waitForReplicas =
      closedGate?.kind === 'replicas-without'
        ? awaitReplicasBeforeStop(view, closedGate, participle)
        : null;
    return waitForReplicas ?? waitOrPostpone(view, firstNode, obstacle, 'be_ready', participle);
  }

  return (
    postponeUnsafeReboot(view, reboot) ??
    runCommandBeforeReboot(view, reboot) ??
    stopNodesAndReboot(view, reboot)
  );
}

function rebootOfMachine(view: ClusterView, address: string): MachineReboot {
  const [frontend] = membersOn(address, allFrontends(view));
  const backends = membersOn(address, allBackends(view));
  const nodes = frontend === undefined ? backends : [frontend, ...backends];

  const outage = describeOutageOfReboot(view, frontend, backends);
  const gates: SafetyGate[] =
    outage === null
      ? gatesWithoutOutage(view, address, nodes)
      : [{ kind: 'others-healthy', nodes: nodes.map(node => node.key) }];
  const leaderToStop = frontend === undefined ? null : leaderThatNeeds(view, frontend);

  return { address, frontend, backends, nodes, outage, gates, leaderToStop };
}

function gatesWithoutOutage(
  view: ClusterView,
  address: string,
  nodes: readonly (FeNode | BeNode)[],
): SafetyGate[] {
  const gates = [...gatesToStop(nodes)];
  if (view.rows?.leader !== address) gates.push({ kind: 'leader-elsewhere', address });
  return gates;
}

/**
 * Describes the unavoidable outages if the machine with these nodes reboots, except those that have begun already.
 * Returns null if there are none.
 */
function describeOutageOfReboot(
  view: ClusterView,
  frontend: FeNode | undefined,
  backends: readonly BeNode[],
): string | null {
  const takesVoteAway =
    frontend !== undefined && quorumOf(view).includes(frontend) && !isDown(frontend);
  const quorumOutage = takesVoteAway ? describeOutageIfFollowerStops(view) : null;

  const replicas = view.desired.default_replication_num;
  const backendsWithTablets = backends.filter(node => !holdsNoTablets(node));
  const stoppingBackends = backendsWithTablets.every(isDown) ? [] : backendsWithTablets;
  const stopsTooManyBackends = stoppingBackends.length > maxBackendsDown(replicas);
  const dataOutage = stopsTooManyBackends
    ? describeUnavailableData(stoppingBackends, replicas)
    : null;

  const outages = [quorumOutage, dataOutage].filter(outage => outage !== null);
  return outages.length === 0 ? null : outages.join(' and of ');
}

/** Postpones the reboot if a node that it stops could not start again, or if the run cannot stop the leader first. */
function postponeUnsafeReboot(
  view: ClusterView,
  { address, nodes, leaderToStop }: MachineReboot,
): PlannerDecision | null {
  const unregisteredFrontends = view.frontends.filter(
    node => node.host.address === address && node.row === null,
  );
  const nodesOnMachine = [...nodes, ...unregisteredFrontends];
  if (leaderToStop === null) return postponeIfCouldNotStartAgain(view, nodesOnMachine);

  return (
    postponeIfCouldNotStartAgain(view, [...nodesOnMachine, leaderToStop]) ??
    postponeIfLeaderCannotStop(view, leaderToStop)
  );
}

/** Runs the user's `before` command; null if there is none, or if it has run on this machine. */
function runCommandBeforeReboot(view: ClusterView, reboot: MachineReboot): PlannerDecision | null {
  const { address, gates, outage, leaderToStop } = reboot;
  const { commandBeforeReboot = '', maskedCommand = '' } = view.request;
  if (commandBeforeReboot === '' || hasRunCommandOn(view, address)) return null;

  const operation: Operation = { kind: 'runCommand', host: address, command: commandBeforeReboot };
  // The command may restart Docker, and with it the nodes.
  const step = machineStep(address, 'command', maskedCommand, [operation], gates, outage);
  const steps = leaderToStop === null ? [step] : withLeaderStopped(leaderToStop, step);
  return runStepsDecisionOrNull('run your command', steps);
}

function stopNodesAndReboot(view: ClusterView, reboot: MachineReboot): PlannerDecision | null {
  const { address, frontend, backends, nodes, gates, outage, leaderToStop } = reboot;

  const runningBackends = backends.filter(isRunningOrRestarting);
  const stopBackends = runningBackends.map(stopOperation);
  const stopFrontend =
    frontend !== undefined && isRunningOrRestarting(frontend)
      ? withGracefulExit(view, frontend, [stopOperation(frontend)])
      : [];
  // Normally the FE stops first, because its last queries need the BEs. In an outage the BEs stop first, because a
  // stopping BE waits for a heartbeat, which needs a leader.
  const stopNodes =
    outage === null
      ? [
          ...runningBackends.flatMap(node => blacklistOperations(view, node)),
          ...stopFrontend,
          ...stopBackends,
        ]
      : [...stopBackends, ...stopFrontend];

  // Wait for programs that block a reboot first. Otherwise systemd would refuse it after the nodes have stopped.
  const awaitInhibitors: Operation = { kind: 'awaitInhibitors', host: address };
  const services = nodes.filter(isRunningOrRestarting).map(node => node.service.name);
  const operations: Operation[] = [
    awaitInhibitors,
    ...stopNodes,
    { kind: 'reboot', host: address, services },
  ];

  const step = machineStep(address, 'reboot', REQUESTED_REASON, operations, gates, outage);
  const steps =
    leaderToStop === null
      ? [step]
      : withLeaderStopped(leaderToStop, step, {
          operationsBeforeStop: [awaitInhibitors, ...stopBackends],
        });
  return runStepsDecisionOrNull('reboot a machine', steps);
}
