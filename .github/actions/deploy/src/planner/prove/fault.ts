import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { updateFeData, updateMachine, withNewLeader } from '../world/build-world.ts';
import { worldAfterHeartbeats } from '../world/cluster-model.ts';
import { withStoppedContainer } from '../world/machine-operations.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { missesHeartbeats, newestHeartbeat } from '../world/nodes/member-rows.ts';
import type { BackendRow, FrontendRow } from '../world/nodes/status-rows.ts';
import { nodeKey, type World } from '../world/world.ts';

/** A failure between two steps that nobody causes on purpose. */
export type SimulatedFault =
  /** The process ends and stays down. */
  | { readonly kind: 'crash'; readonly host: string; readonly service: string }
  | { readonly kind: 'host-down'; readonly host: string }
  /** Another live follower becomes the leader. */
  | { readonly kind: 'leader-moves'; readonly host: string }
  /** The FE's metadata folder is empty, and its process ends. */
  | { readonly kind: 'metadata-lost'; readonly host: string }
  /** The disk of the FE's metadata is full. The FE ends, and cannot start until somebody frees space. */
  | { readonly kind: 'disk-full'; readonly host: string }
  /** The disk of the FE's metadata is full, but the FE has not noticed: it runs on and answers. */
  | { readonly kind: 'disk-full-unnoticed'; readonly host: string }
  /** The leader temporarily gets no heartbeats from this node, although the node answers everybody else. */
  | { readonly kind: 'unheard'; readonly host: string; readonly port: number };

/**
 * A state in the simulation: `world` is what the planner observes, and `downMachinesByAddress` is the real state of the
 * machines that are down, which the planner cannot see.
 */
export interface SimulatedClusterState {
  readonly world: World;
  readonly downMachinesByAddress: Readonly<Record<string, ObservedMachine>>;
  /** Unhealthy tablets before the run's first step; absent if the check does not need them. */
  readonly unhealthy_tablets_before?: number;
}

export function describeFault(fault: SimulatedFault): string {
  switch (fault.kind) {
    case 'crash':
      return `${fault.service} on ${fault.host} crashes`;
    case 'host-down':
      return `${fault.host} goes down`;
    case 'leader-moves':
      return `${fault.host} is elected leader`;
    case 'metadata-lost':
      return `${fault.host} loses its metadata`;
    case 'disk-full':
      return `the metadata of ${fault.host} fills its disk`;
    case 'disk-full-unnoticed':
      return `the metadata of ${fault.host} fills its disk, and the FE runs on`;
    case 'unheard':
      return `the leader does not hear of ${hostPort(fault.host, fault.port)} for a while`;
  }
}

/** Returns every fault that can happen in this world. */
export function possibleFaults({ world }: SimulatedClusterState): SimulatedFault[] {
  const machineFaults = Object.entries(world.hosts).flatMap(([host, answer]) =>
    answer.known ? faultsOfMachine(host, answer.value) : [],
  );
  if (!world.cluster.known) return machineFaults;

  const { frontends, backends } = world.cluster.value;
  const isSilent = ({ host }: FrontendRow): boolean => {
    const answer = world.node_answers[nodeKey(host, 'starrocks-fe')];
    return answer?.known === true && !answer.value;
  };
  const electableFollowers = frontends.filter(
    row => row.role === 'FOLLOWER' && row.alive && row.join && !isSilent(row),
  );
  const heardNodes = [
    ...frontends
      .filter(row => row.role !== 'LEADER')
      .map(row => ({ ...row, port: row.edit_log_port })),
    ...backends.map(row => ({ ...row, port: row.heartbeat_port })),
  ].filter(row => row.alive && row.last_heartbeat !== null);

  return [
    ...machineFaults,
    ...electableFollowers.map((row): SimulatedFault => ({ kind: 'leader-moves', host: row.host })),
    ...heardNodes.map(({ host, port }): SimulatedFault => ({ kind: 'unheard', host, port })),
  ];
}

function faultsOfMachine(host: string, { containers, fe }: ObservedMachine): SimulatedFault[] {
  const runningServices = containers
    .filter(({ state }) => state === 'running')
    .map(({ service }) => service);

  const faults = runningServices.map(
    (service): SimulatedFault => ({ kind: 'crash', host, service }),
  );
  if (runningServices.length > 0) faults.push({ kind: 'host-down', host });
  if (fe.metadata === 'whole') faults.push({ kind: 'metadata-lost', host });
  if (runningServices.includes('starrocks-fe'))
    faults.push({ kind: 'disk-full', host }, { kind: 'disk-full-unnoticed', host });
  return faults;
}

export function injectFault(
  fault: SimulatedFault,
  desired: ClusterJson,
  truth: SimulatedClusterState,
): SimulatedClusterState {
  switch (fault.kind) {
    case 'crash':
      return {
        ...truth,
        world: worldAfterHeartbeats(
          desired,
          withCrashedNode(truth.world, fault.host, fault.service),
        ),
      };
    case 'host-down':
      return withMachineDown(fault.host, desired, truth);
    case 'leader-moves':
      return { ...truth, world: withNewLeader(truth.world, fault.host) };
    case 'metadata-lost': {
      const world = withCrashedNode(truth.world, fault.host, 'starrocks-fe');
      const wiped = updateMachine(world, fault.host, machine =>
        updateFeData(machine, ({ recovery: _, ...fe }) => ({
          ...fe,
          metadata: 'empty',
          cluster_id: null,
        })),
      );
      return { ...truth, world: worldAfterHeartbeats(desired, wiped) };
    }
    case 'disk-full': {
      const world = withCrashedNode(
        withFullMetadataDisk(truth.world, desired, fault.host),
        fault.host,
        'starrocks-fe',
      );
      return { ...truth, world: worldAfterHeartbeats(desired, world) };
    }
    case 'disk-full-unnoticed':
      return { ...truth, world: withFullMetadataDisk(truth.world, desired, fault.host) };
    case 'unheard':
      return { ...truth, world: withMissedHeartbeats(truth.world, fault) };
  }
}

/** Brings back all machines that were down. Their containers start on their own. */
export function recoverMachines(
  desired: ClusterJson,
  { world, downMachinesByAddress }: SimulatedClusterState,
): SimulatedClusterState {
  const hosts = Object.fromEntries(
    Object.entries(downMachinesByAddress).map(([host, machine]) => [host, knownValue(machine)]),
  );
  return {
    world: worldAfterHeartbeats(desired, { ...world, hosts: { ...world.hosts, ...hosts } }),
    downMachinesByAddress: {},
  };
}

const withCrashedNode = (world: World, host: string, service: string): World =>
  updateMachine(world, host, machine => withStoppedContainer(machine, service));

function withMachineDown(
  host: string,
  desired: ClusterJson,
  { world, downMachinesByAddress }: SimulatedClusterState,
): SimulatedClusterState {
  const answer = world.hosts[host];
  if (answer?.known !== true) return { world, downMachinesByAddress };

  // The leader's rows must show the nodes dead, so their processes end before the machine becomes unreachable.
  let stopped = world;
  for (const { service } of answer.value.containers)
    stopped = withCrashedNode(stopped, host, service);
  const settled = worldAfterHeartbeats(desired, stopped);

  const silentKeys = Object.keys(settled.node_answers).filter(key => key.startsWith(`${host}/`));
  const answers = Object.fromEntries(
    silentKeys.map(key => [key, unknownWithReason('its machine does not answer')]),
  );
  const hosts = { ...settled.hosts, [host]: unknownWithReason('it does not answer') };

  return {
    world: { ...settled, hosts, node_answers: { ...settled.node_answers, ...answers } },
    downMachinesByAddress: { ...downMachinesByAddress, [host]: answer.value },
  };
}

function withFullMetadataDisk(world: World, desired: ClusterJson, host: string): World {
  const fe = desired.hosts.find(({ address }) => address === host)?.fe;
  const folders = fe?.folders.filter(folder => folder.use === 'meta') ?? [];
  const fullDisks = folders.map(folder => ({
    path: folder.host,
    free_bytes: 0,
    total_bytes: 1,
    access: 'writable' as const,
  }));

  return updateMachine(world, host, machine => ({ ...machine, disks: fullDisks }));
}

/**
 * Heartbeat times for the fault `unheard`: the first is so much older than the second that its node counts as missing
 * heartbeats. `worldAfterHeartbeats` replaces both.
 */
const LAST_BEAT = '2026-01-01 00:00:00';
const OTHERS_BEAT = '2026-01-01 00:01:00';

/** Whether the leader misses heartbeats of a node that is alive. In the simulation, this fault is always temporary. */
export function anyNodeMissesHeartbeats({ world: { cluster } }: SimulatedClusterState): boolean {
  if (!cluster.known) return false;

  const { frontends, backends } = cluster.value;
  return [frontends, backends].some(rows => {
    const newest = newestHeartbeat(rows);
    return rows.some(row => row.alive && missesHeartbeats(row, newest));
  });
}

function withMissedHeartbeats(
  world: World,
  { host, port }: Extract<SimulatedFault, { kind: 'unheard' }>,
): World {
  if (!world.cluster.known) return world;

  const rows = world.cluster.value;
  const withHeartbeat = <Row extends FrontendRow | BackendRow>(row: Row, rowPort: number): Row =>
    row.last_heartbeat === null
      ? row
      : { ...row, last_heartbeat: row.host === host && rowPort === port ? LAST_BEAT : OTHERS_BEAT };

  const frontends = rows.frontends.map(row => withHeartbeat(row, row.edit_log_port));
  const backends = rows.backends.map(row => withHeartbeat(row, row.heartbeat_port));
  return { ...world, cluster: knownValue({ ...rows, frontends, backends }) };
}
