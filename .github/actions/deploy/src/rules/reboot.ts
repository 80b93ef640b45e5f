import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { allHold, electing, type Gate, replicasAway } from '../world/gates.ts';
import { gracefully } from '../world/graceful-exit.ts';
import type { Reached } from '../world/situation.ts';
import {
  type BeNode,
  chosenMachines,
  computing,
  down,
  drainedEmpty,
  type FeNode,
  holders,
  keptRunning,
  members,
  missesData,
  type Node,
  reachable,
  type View,
} from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import { takeOut } from './blacklist.ts';
import { dataMissing } from './lost-disks.ts';
import { dataOn, OUTAGE_HINT, outageOfVoter } from './outage.ts';
import { startStep } from './repair.ts';
import { blocked, blockedBy, machineStep, notYet, refusal, stop, wave } from './rule.ts';
import { needsJoin } from './start-nodes.ts';

/** Whether an earlier run was killed before it had rebooted all its machines. */
const wasCutOff = (v: View): boolean =>
  chosenMachines(v).some(({ machine }) => machine.reboot === 'due' || machine.reboot === 'back');

/** The machines that this run has still to reboot. */
function toReboot(v: View): Reached[] {
  const all = chosenMachines(v);
  if (v.memory.rebooting !== undefined) return all.filter(({ machine }) => machine.reboot === 'due');
  return wasCutOff(v) ? all.filter(({ machine }) => machine.reboot === undefined || machine.reboot === 'due') : all;
}

/** Refuses a reboot that would fail on one of the machines, before any node stops. */
export function refuseReboot(v: View): Next | null {
  return blockedBy([
    ...inMaintenance(v),
    ...ownMachine(v),
    ...chosenMachines(v).flatMap(one => [...rights(one), ...madeByHand(v, one), ...withoutData(v, one)]),
  ]);
}

const inMaintenance = (v: View): Problem[] =>
  v.desired.hosts
    .filter(host => host.maintenance && v.request.hosts?.has(host.address) === true)
    .map(({ address }) =>
      refusal(
        'E_MAINTENANCE',
        address,
        `${address} is in maintenance, so no run touches it.`,
        'Reboot it by hand, or take `maintenance: true` out of cluster.yaml first.',
      ),
    );

/** The run would end before it could start the nodes of that machine again. */
function ownMachine(v: View): Problem[] {
  const all = toReboot(v);
  const others = all.filter(({ machine }) => machine.own !== true).map(({ host }) => host.address);
  return all
    .filter(({ machine }) => machine.own === true)
    .map(({ host: { address } }) =>
      refusal(
        'E_OWN_MACHINE',
        address,
        `This run works on ${address} itself: a reboot would end it, and the nodes there would stay down.`,
        `Reboot ${address} from another machine.${others.length === 0 ? '' : ` From here, reboot the others: \`--hosts ${others.join(',')}\`.`}`,
      ),
    );
}

function rights({ host: { address, ssh } }: Reached): Problem[] {
  if (ssh.sudo || ssh.user === 'root') return [];
  return [
    refusal(
      'E_REBOOT_RIGHTS',
      address,
      `The user ${ssh.user} may not reboot ${address}.`,
      'Log in as root, or set `ssh: { sudo: true }` in cluster.yaml.',
    ),
  ];
}

/** This tool cannot stop such a node in the normal way, and the reboot would cut it off. */
const madeByHand = (v: View, { host: { address } }: Reached): Problem[] =>
  [...members(v), ...holders(v)]
    .filter(node => node.host.address === address && node.row !== null && node.container === null && !down(node))
    .map(node =>
      refusal(
        'E_FOREIGN_STARROCKS',
        address,
        `${node.service.name} on ${address} runs, but this tool did not start it, so it cannot stop it before the reboot.`,
        'Take it over first: `npm run repair -- adopt`.',
      ),
    );

/** A disk may not be mounted after a reboot. An FE would then copy all metadata to the disk of the system. */
const withoutData = (v: View, { host: { address } }: Reached): Problem[] =>
  [
    ...v.frontends.filter(node => needsJoin(node) && node.machine?.fe.state.member !== null && down(node)),
    ...v.backends.filter(node => node.selected && missesData(node)),
  ]
    .filter(node => node.host.address === address)
    .map(dataMissing);

/**
 * Marks each machine as due before the first one reboots. If this run is killed, the next run reads the marks and
 * reboots only the remaining machines.
 */
export function planReboots(v: View): Next | null {
  if (v.memory.rebooting !== undefined) return null;
  const isCutOff = wasCutOff(v);
  const step = ({ address: host }: CompiledHost) =>
    machineStep(host, 'track', isCutOff ? 'an interrupted run has left it' : 'requested for this run', [
      { kind: 'planReboot', host },
    ]);
  return wave(
    'save which machines are to reboot',
    toReboot(v).map(({ host }) => step(host)),
  );
}

/** The machine that reboots next, if one is left. */
function nextDue(v: View): Reached | undefined {
  const due = chosenMachines(v).filter(({ machine }) => machine.reboot === 'due');
  return due.toSorted((a, b) => rank(v, a) - rank(v, b))[0];
}

/**
 * Docker does not start containers again that were stopped on purpose. Nodes of the machine that reboots next stay down,
 * unless the cluster has no leader without them.
 */
function startRebooted(v: View, title: string, nodes: readonly Node[]): Next | null {
  const next = v.rows === null ? undefined : nextDue(v)?.host;
  const asleep = nodes.filter(
    node => reachable(node) && node.container !== null && !keptRunning(node) && down(node) && node.host !== next,
  );
  return wave(title, asleep.map(startStep));
}

export const startRebootedFrontends = (v: View): Next | null => startRebooted(v, 'start FEs', members(v));
export const startRebootedBackends = (v: View): Next | null => startRebooted(v, 'start BEs', holders(v));

/** Marks a machine as done only after its nodes are up, so that the run after a killed one still waits for them. */
export const endReboots = (v: View): Next | null =>
  wave(
    'save which machines have rebooted',
    chosenMachines(v)
      .filter(({ machine }) => machine.reboot === 'back')
      .map(({ host: { address: host } }) =>
        machineStep(host, 'track', 'all its nodes are alive', [{ kind: 'endReboot', host }]),
      ),
  );

/** Reboots one machine if all its nodes may stop together. The leader's machine comes last. */
export function rebootNext(v: View): Next | null {
  const next = nextDue(v);
  if (next === undefined) return null;
  const { address } = next.host;
  const frontend = members(v).find(node => node.host.address === address && node.row !== null);
  const backends = holders(v).filter(node => node.host.address === address && node.row !== null);
  const outages = outagesOf(v, frontend, backends);
  const nodes = [...(frontend === undefined ? [] : [frontend]), ...backends];
  const [first] = nodes;
  if (first !== undefined && outages.length > 0 && !v.desired.allow_outage) {
    return blocked(
      first,
      'E_OUTAGE',
      `Rebooting ${address} causes an outage of ${outages.join(' and of ')}.`,
      OUTAGE_HINT,
    );
  }
  const gates: Gate[] =
    outages.length > 0
      ? [{ kind: 'others-healthy', nodes: nodes.map(node => node.key) }]
      : gatesOf(v, address, frontend, backends);
  const reason = allHold(gates, v);
  if (first !== undefined && reason !== null) {
    return notYet(v, first, reason, v.desired.timeouts.be_ready, 'stopped for the reboot');
  }
  const { before = '' } = v.request;
  if (before !== '' && v.memory.rebooting?.includes(address) !== true) {
    const operation = { kind: 'runCommand', host: address, command: before } as const;
    return wave('run your command', [machineStep(address, 'command', before, [operation], gates)]);
  }
  const running = backends.filter(keptRunning);
  const stopFrontend = frontend !== undefined && keptRunning(frontend) ? gracefully(v, frontend, [stop(frontend)]) : [];
  const stopBackends = running.map(stop);
  const operations: Step['operations'] = [
    // systemd would refuse the reboot, and the nodes would have stopped for nothing.
    { kind: 'awaitInhibitors', host: address },
    // The FE goes first, because its last queries need the BEs. But a BE waits for a heartbeat, which needs a leader.
    ...(outages.length > 0
      ? [...stopBackends, ...stopFrontend]
      : [...running.flatMap(node => takeOut(v, node)), ...stopFrontend, ...stopBackends]),
    {
      kind: 'reboot',
      host: address,
      services: nodes.filter(keptRunning).map(node => node.service.name),
    },
  ];
  const outage = outages.length > 0 ? outages.join(' and of ') : null;
  return wave('reboot a machine', [
    machineStep(address, 'reboot', 'requested for this run', operations, gates, outage),
  ]);
}

/**
 * Orders the reboots: first machines with a node that is down, then those where the command has run, the leader last.
 */
function rank(v: View, { host: { address } }: Reached): number {
  if (v.rows?.leader === address) return 3;
  const own = [...members(v), ...holders(v)].filter(node => node.host.address === address && node.row !== null);
  if (own.some(down)) return -2;
  if (v.memory.rebooting?.includes(address) === true) return -1;
  return own.some(node => node.row !== null && 'role' in node.row && node.row.role !== 'OBSERVER') ? 1 : 0;
}

const storing = (backends: readonly BeNode[]): BeNode[] => backends.filter(node => !drainedEmpty(node));

/** Names the outages that rebooting these nodes' machine causes in any order. Nodes that are down already do not count. */
function outagesOf(v: View, frontend: FeNode | undefined, backends: readonly BeNode[]): string[] {
  const votes = electing(v).some(row => row === frontend?.row) && frontend !== undefined && !down(frontend);
  const lost = storing(backends).filter(node => !down(node));
  const replicas = v.desired.default_replication_num;
  return [votes ? outageOfVoter(v) : null, lost.length > replicasAway(replicas) ? dataOn(lost, replicas) : null].filter(
    outage => outage !== null,
  );
}

/** The gates of a restart, for all nodes of the machine at the same time. */
function gatesOf(v: View, address: string, frontend: FeNode | undefined, backends: readonly BeNode[]): Gate[] {
  const keys = (nodes: readonly BeNode[]): string[] => nodes.map(node => node.key);
  const [data, compute] = [storing(backends), backends.filter(computing)];
  return [
    ...(frontend === undefined ? [] : [{ kind: 'quorum-without', node: frontend.key } as const]),
    ...(v.rows?.leader === address ? [] : [{ kind: 'leader-elsewhere', address } as const]),
    ...(data.length === 0 ? [] : [{ kind: 'replicas-without', nodes: keys(data) } as const]),
    ...(compute.length === 0 ? [] : [{ kind: 'compute-without', nodes: keys(compute) } as const]),
  ];
}
