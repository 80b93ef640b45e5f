import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { anyOf, command, manualWay, singleWay, way, worded } from '#compiler/health/way-out.ts';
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
} from '../world/cluster-view.ts';
import { type SafetyGate, whyAnyGateFails, whyGateFails } from '../world/gates/gates.ts';
import { maxBackendsDown } from '../world/gates/stopping-backends.ts';
import { USE_SUDO } from '../world/node-advice.ts';
import {
  clusterIdOf,
  isDown,
  isFrontendWithoutMetadata,
  isRunningOrRestarting,
  lacksData,
} from '../world/node-state.ts';
import { withGracefulExit } from '../world/operation.ts';
import { backendsNounOf } from '../world/placement.ts';
import { quorumOf } from '../world/quorum.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import { type PlannerDecision, REQUESTED_REASON, type Step } from '../world/step.ts';
import { blacklistOperations } from './blacklist.ts';
import { leaderThatNeeds, postponeIfLeaderCannotStop, withLeaderStopped } from './leader-first.ts';
import { dataMissingProblem } from './lost-disks.ts';
import { describeOutageIfFollowerStops, describeUnavailableData, OUTAGE_ADVICE } from './outage.ts';
import { startContainerStep } from './repair.ts';
import { refuseIfAnyProblems, refuseWithNodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { postponeIfCouldNotStartAgain } from './start-again.ts';
import { machineStep, stopOperation } from './step-builders.ts';
import { gatesToStop } from './stop-gates.ts';
import { awaitReplicasBeforeStop, waitOrPostpone } from './wait-or-postpone.ts';

/** Whether an earlier run was killed before it had rebooted all its machines. */
const wasCutOff = (v: ClusterView): boolean =>
  selectedMachines(v).some(({ machine }) => machine.reboot_phase === 'due' || machine.reboot_phase === 'back');

/** The machines that this run has still to reboot. */
function toReboot(v: ClusterView): ReachedMachine[] {
  const all = selectedMachines(v);
  if (v.progress.hosts_prepared_for_reboot !== undefined)
    return all.filter(({ machine }) => machine.reboot_phase === 'due');
  return wasCutOff(v)
    ? all.filter(({ machine }) => machine.reboot_phase === undefined || machine.reboot_phase === 'due')
    : all;
}

/** Refuses a reboot that would fail on one of the machines, before any node stops. */
export function refuseRebootRule(v: ClusterView): PlannerDecision | null {
  return refuseIfAnyProblems([
    ...inMaintenance(v),
    ...ownMachine(v),
    ...selectedMachines(v).flatMap(one => [
      ...rebootRightsProblems(one),
      ...madeByHand(v, one),
      ...withoutData(v, one),
    ]),
  ]);
}

const inMaintenance = (v: ClusterView): Refusal[] =>
  v.desired.hosts
    .filter(host => host.maintenance && v.request.hosts?.has(host.address) === true)
    .map(({ address }) =>
      planProblem(
        'E_MAINTENANCE',
        address,
        `${address} is in maintenance, so no run touches it.`,
        anyOf(
          manualWay('Reboot it by hand,'),
          singleWay(
            { edit: 'set', key: 'maintenance', value: false },
            'or take `maintenance: true` out of cluster.yaml first.',
          ),
        ),
      ),
    );

/** Refuses to reboot the machine that this run executes on: the run would end before it could start the nodes again. */
function ownMachine(v: ClusterView): Refusal[] {
  const all = toReboot(v);
  const others = all.filter(({ machine }) => machine.is_runner_machine !== true).map(({ host }) => host.address);
  return all
    .filter(({ machine }) => machine.is_runner_machine === true)
    .map(({ host: { address } }) =>
      planProblem(
        'E_OWN_MACHINE',
        address,
        `This run works on ${address} itself: a reboot would end it, and the nodes there would stay down.`,
        way`${worded({ run: 'reboot', host: address }, `reboot ${address}`)} from another machine.${others.length === 0 ? '' : ` From here, reboot the others: \`--hosts ${others.join(',')}\`.`}`,
      ),
    );
}

function rebootRightsProblems({ host: { address, ssh } }: ReachedMachine): Refusal[] {
  if (ssh.sudo || ssh.user === 'root') return [];
  return [
    planProblem(
      'E_REBOOT_RIGHTS',
      address,
      `The user ${ssh.user} may not reboot ${address}.`,
      anyOf(
        singleWay({ edit: 'set', key: 'ssh.user', value: 'root' }, 'Log in as root,'),
        way`or set ${USE_SUDO} in cluster.yaml.`,
      ),
    ),
  ];
}

/** Refuses to reboot a machine with a node that this tool did not start, and so cannot stop cleanly first. */
const madeByHand = (v: ClusterView, { host: { address } }: ReachedMachine): Refusal[] =>
  [...allFrontends(v), ...allBackends(v)]
    .filter(node => node.host.address === address && node.row !== null && node.container === null && !isDown(node))
    .map(node =>
      planProblem(
        'E_FOREIGN_STARROCKS',
        address,
        `${node.service.name} on ${address} runs, but this tool did not start it, so it cannot stop it before the reboot.`,
        way`Take it over first: ${command('adopt')}.`,
      ),
    );

/**
 * Refuses to reboot a machine with a node whose data is missing. Its disk may only be unmounted, and an FE would then
 * copy all metadata to the root disk.
 */
const withoutData = (v: ClusterView, { host: { address } }: ReachedMachine): Refusal[] =>
  [
    ...v.frontends.filter(node => isFrontendWithoutMetadata(node) && clusterIdOf(node) !== null && isDown(node)),
    ...v.backends.filter(node => node.isSelectedForRun && lacksData(node)),
  ]
    .filter(node => node.host.address === address)
    .map(dataMissingProblem);

/**
 * Marks each machine as due before the first one reboots. If this run is killed, the next run reads the marks and
 * reboots only the remaining machines.
 */
export function markMachinesForRebootRule(v: ClusterView): PlannerDecision | null {
  if (v.progress.hosts_prepared_for_reboot !== undefined) return null;
  const isCutOff = wasCutOff(v);
  const step = ({ address: host }: CompiledHost) =>
    machineStep(host, 'track', isCutOff ? 'an interrupted run has left it' : REQUESTED_REASON, [
      { kind: 'planReboot', host },
    ]);
  return runStepsDecisionOrNull(
    'save which machines are to reboot',
    toReboot(v).map(({ host }) => step(host)),
  );
}

/** The machine that reboots next, if one is left. */
function nextDue(v: ClusterView): ReachedMachine | undefined {
  const due = selectedMachines(v).filter(({ machine }) => machine.reboot_phase === 'due');
  return due.toSorted((a, b) => rank(v, a) - rank(v, b))[0];
}

/**
 * Starts the nodes of rebooted machines, because Docker does not start containers that were stopped on purpose. Nodes
 * of the machine that reboots next stay down, unless the cluster has no leader without them.
 */
function startRebooted(v: ClusterView, title: string, nodes: readonly ClusterNode[]): PlannerDecision | null {
  const next = v.rows === null ? undefined : nextDue(v)?.host;
  const stopped = nodes.filter(node => node.isSelectedForRun && node.state.process === 'stopped' && node.host !== next);
  return runStepsDecisionOrNull(
    title,
    stopped.map(node => startContainerStep(v, node)),
  );
}

export const startRebootedFrontendsRule = (v: ClusterView): PlannerDecision | null =>
  startRebooted(v, 'start FEs', allFrontends(v));
export const startRebootedBackendsRule = (v: ClusterView): PlannerDecision | null =>
  startRebooted(v, `start ${backendsNounOf(allBackends(v))}`, allBackends(v));

/** Marks a machine as done only after its nodes are up, so that the run after a killed one still waits for them. */
export const markRebootsDoneRule = (v: ClusterView): PlannerDecision | null =>
  runStepsDecisionOrNull(
    'save which machines have rebooted',
    selectedMachines(v)
      .filter(({ machine }) => machine.reboot_phase === 'back')
      .map(({ host: { address: host } }) =>
        machineStep(host, 'track', 'all its nodes are alive', [{ kind: 'endReboot', host }]),
      ),
  );

/** Reboots one machine if all its nodes may stop together. The leader's machine comes last. */
export function rebootNextMachineRule(v: ClusterView): PlannerDecision | null {
  const next = nextDue(v);
  if (next === undefined) return null;
  const { address } = next.host;
  const frontend = allFrontends(v).find(node => node.host.address === address && node.row !== null);
  const backends = allBackends(v).filter(node => node.host.address === address && node.row !== null);
  const outages = outagesOf(v, frontend, backends);
  const nodes = [...(frontend === undefined ? [] : [frontend]), ...backends];
  const [first] = nodes;
  if (first !== undefined && outages.length > 0 && !v.desired.allow_outage) {
    return refuseWithNodeProblem(
      first,
      'E_OUTAGE',
      `Rebooting ${address} causes an outage of ${outages.join(' and of ')}.`,
      OUTAGE_ADVICE,
    );
  }
  const gates: SafetyGate[] =
    outages.length > 0
      ? [{ kind: 'others-healthy', nodes: nodes.map(node => node.key) }]
      : [
          ...gatesToStop(nodes),
          ...(v.rows?.leader === address ? [] : [{ kind: 'leader-elsewhere', address } as const]),
        ];
  const reason = whyAnyGateFails(gates, v);
  if (first !== undefined && reason !== null) {
    const what = 'stopped for the reboot';
    const closed = gates.find(gate => whyGateFails(gate, v) !== null);
    const repair = closed?.kind === 'replicas-without' ? awaitReplicasBeforeStop(v, closed, what) : null;
    return repair ?? waitOrPostpone(v, first, reason, 'be_ready', what);
  }
  const leader = frontend === undefined ? null : leaderThatNeeds(v, frontend);
  const unregistered = v.frontends.filter(node => node.host.address === address && node.row === null);
  const held =
    postponeIfCouldNotStartAgain(v, [...nodes, ...unregistered, ...(leader === null ? [] : [leader])]) ??
    (leader === null ? null : postponeIfLeaderCannotStop(v, leader));
  if (held !== null) return held;
  const outage = outages.length > 0 ? outages.join(' and of ') : null;
  const { commandBeforeReboot = '' } = v.request;
  if (commandBeforeReboot !== '' && v.progress.hosts_prepared_for_reboot?.includes(address) !== true) {
    const operation = { kind: 'runCommand', host: address, command: commandBeforeReboot } as const;
    // The command may restart Docker, and with it the nodes.
    const step = machineStep(address, 'command', commandBeforeReboot, [operation], gates, outage);
    return runStepsDecisionOrNull('run your command', leader === null ? [step] : withLeaderStopped(leader, step));
  }
  const running = backends.filter(isRunningOrRestarting);
  const stopFrontend =
    frontend !== undefined && isRunningOrRestarting(frontend)
      ? withGracefulExit(v, frontend, [stopOperation(frontend)])
      : [];
  const stopBackends = running.map(stopOperation);
  // Wait for programs that block a reboot first. Otherwise systemd would refuse it after the nodes have stopped.
  const awaitInhibitors = { kind: 'awaitInhibitors', host: address } as const;
  const operations: Step['operations'] = [
    awaitInhibitors,
    // Normally the FE stops first, because its last queries need the BEs. In an outage the BEs stop first, because a
    // stopping BE waits for a heartbeat, which needs a leader.
    ...(outages.length > 0
      ? [...stopBackends, ...stopFrontend]
      : [...running.flatMap(node => blacklistOperations(v, node)), ...stopFrontend, ...stopBackends]),
    {
      kind: 'reboot',
      host: address,
      services: nodes.filter(isRunningOrRestarting).map(node => node.service.name),
    },
  ];
  const step = machineStep(address, 'reboot', REQUESTED_REASON, operations, gates, outage);
  return runStepsDecisionOrNull(
    'reboot a machine',
    leader === null
      ? [step]
      : withLeaderStopped(leader, step, { operationsBeforeStop: [awaitInhibitors, ...stopBackends] }),
  );
}

/**
 * Returns a machine's place in the reboot order, lowest first: machines with a node that is down, then those where the
 * user's `before` command has already run, then the rest. The leader's machine is last.
 */
function rank(v: ClusterView, { host: { address } }: ReachedMachine): number {
  if (v.rows?.leader === address) return 3;
  const own = [...allFrontends(v), ...allBackends(v)].filter(
    node => node.host.address === address && node.row !== null,
  );
  if (own.some(isDown)) return -2;
  if (v.progress.hosts_prepared_for_reboot?.includes(address) === true) return -1;
  return own.some(node => node.row !== null && 'role' in node.row && node.row.role !== 'OBSERVER') ? 1 : 0;
}

const storing = (backends: readonly BeNode[]): BeNode[] => backends.filter(node => !holdsNoTablets(node));

/** Describes the unavoidable outages if the machine with these nodes reboots, except those that have begun already. */
function outagesOf(v: ClusterView, frontend: FeNode | undefined, backends: readonly BeNode[]): string[] {
  const votes = frontend !== undefined && quorumOf(v).includes(frontend) && !isDown(frontend);
  const lost = storing(backends).every(isDown) ? [] : storing(backends);
  const replicas = v.desired.default_replication_num;
  return [
    votes ? describeOutageIfFollowerStops(v) : null,
    lost.length > maxBackendsDown(replicas) ? describeUnavailableData(lost, replicas) : null,
  ].filter(outage => outage !== null);
}
