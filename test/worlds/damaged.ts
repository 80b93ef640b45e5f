import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import {
  injectFault,
  possibleFaults,
  type SimulatedClusterState,
  type SimulatedFault,
} from '#deploy/planner/prove/fault.ts';
import { newBackendRow, updateFeData, updateMachine } from '#deploy/planner/world/build-world.ts';
import type { FeData, LostFolder } from '#deploy/planner/world/disks/node-data.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import { withBlacklistEntry } from '#deploy/planner/world/nodes/blacklists.ts';
import { majority } from '#deploy/planner/world/nodes/member-rows.ts';
import {
  isProxyOrMonitoringService,
  isStoragePath,
  nodeServicesOf,
} from '#deploy/planner/world/nodes/placement.ts';
import type { ClusterStatusRows } from '#deploy/planner/world/nodes/status-rows.ts';
import {
  type SettingsOverriddenForUpgrade,
  UPGRADE_SETTING_NAMES,
} from '#deploy/planner/world/releases/upgrade-overrides.ts';
import {
  findNodeContainer,
  findReachedMachine,
  nodeKey,
  type World,
} from '#deploy/planner/world/world.ts';
import {
  addedAgain,
  emptyMachine,
  farBehind,
  withoutFrontend,
  withoutRoom,
  withUnhealthy,
  withWrongClock,
} from '../unit/planner/plan/worlds.ts';
import type { Damage } from './recipe.ts';

/** Returns the world after the damage; unchanged if the damage is not possible there. */
export function damaged(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  { kind, at }: Damage,
): SimulatedClusterState {
  switch (kind) {
    case 'crash':
    case 'host-down':
    case 'leader-moves':
    case 'metadata-lost': {
      const fault = pick(
        possibleFaults(truth).filter((one: SimulatedFault) => one.kind === kind),
        at,
      );
      return fault === null ? truth : injectFault(fault, desired, truth);
    }
    case 'unreachable':
      return unreachable(truth, at);
    case 'partial-metadata':
      return onFrontend(truth, at, (world, host) =>
        unready(world, host, fe => ({
          ...fe,
          metadata: 'partial',
          cluster_id: null,
          state: { ...fe.state, metadata_refused: true },
        })),
      );
    case 'joins-just-now':
      return onFrontend(truth, at, (world, host) =>
        // The FE has already asked for the name in its row.
        unready(world, host, ({ node_name: _old, ...fe }) => ({
          ...fe,
          metadata: at % 2 === 0 ? 'partial' : 'whole',
          state: { ...fe.state, joining: true },
        })),
      );
    case 'frontend-dropped':
      return frontendDropped(truth, at);
    case 'frontend-added-again':
      return frontendAddedAgain(truth, at);
    case 'backend-dropped':
      return onRows(truth, rows => {
        const row = pick(rows.backends, at);
        return { ...rows, backends: rows.backends.filter(one => one !== row) };
      });
    case 'decommissioned':
      return onRows(truth, rows => {
        const row = pick(
          rows.backends.filter(one => one.is_compute_node !== true),
          at,
        );
        const backends = rows.backends.map(one =>
          one === row ? { ...one, system_decommissioned: true } : one,
        );
        return { ...rows, backends };
      });
    case 'blacklisted': {
      const rows = truth.world.cluster.known ? truth.world.cluster.value : null;
      const [row, fe] = [pick(rows?.backends ?? [], at), pick(rows?.frontends ?? [], at)];
      if (row === null || fe === null) return truth;
      const entry = { backend_id: row.id, automatic: at % 4 === 0 };
      return { ...truth, world: withBlacklistEntry(truth.world, [fe.host], row.id, entry) };
    }
    case 'switches-left-off':
      return { ...truth, world: withSwitchesOff(truth.world) };
    case 'unhealthy-tablets':
      return { ...truth, world: withUnhealthy(truth.world, at + 1) };
    case 'answer-lost':
      return onContainer(truth, at, (world, host, service) => ({
        ...world,
        node_answers: {
          ...world.node_answers,
          [nodeKey(host, service)]: unknownWithReason('the answer was lost'),
        },
      }));
    case 'power-cut':
      return { ...truth, world: withoutPower(truth.world, at) };
    case 'storage-lost':
      return onContainer(truth, at, (world, host, service) =>
        service === 'starrocks-fe' ? world : emptied(world, host, service),
      );
    case 'storage-lost-unnoticed':
      return onContainer(truth, at, (world, host, service) =>
        // A compute node's start script records no folder, so none can be missed.
        service === 'starrocks-cn'
          ? world
          : updateMachine(world, host, machine =>
              withoutStorage(machine, service, [{ path: '/storage', unmounted: false }]),
            ),
      );
    case 'storage-replaced':
      return onContainer(truth, at, (world, host, service) =>
        service === 'starrocks-fe' ? world : replaced(world, host, service),
      );
    case 'no-room':
      return onFrontend(truth, at, (world, host) => withoutRoom(desired, world, host));
    case 'far-behind':
      return onFrontend(truth, at, farBehind);
    case 'wrong-clock':
      return onFrontend(truth, at, withWrongClock);
    case 'reinstalled':
      return onContainer(truth, at, reinstalled);
    case 'older-copy':
      return onContainer(truth, at, onOlderCopy);
    case 'container-removed':
      return onContainer(truth, at, (world, host, service) =>
        quiet(
          updateMachine(world, host, machine => ({
            ...machine,
            containers: machine.containers.filter(one => one.service !== service),
          })),
          host,
          service,
        ),
      );
    case 'row-late':
      return onContainer(truth, at, (world, host, service) =>
        // Rows come from the leader, so its own stop cannot be old news in them.
        service === 'starrocks-fe' && world.cluster.known && world.cluster.value.leader === host
          ? world
          : {
              ...updateMachine(world, host, machine => inState(machine, service, 'exited')),
              node_answers: { ...world.node_answers, [nodeKey(host, service)]: knownValue(false) },
            },
      );
    case 'settings-declined':
      return { ...truth, world: declined(desired, truth.world) };
    case 'disks-vacant':
      return {
        ...truth,
        world: machinesOf(truth.world).reduce(
          (world, [host]) => updateMachine(world, host, withVacantDisks),
          truth.world,
        ),
      };
    case 'compute-node-added':
      return onRows(truth, rows => ({
        ...rows,
        backends: [...rows.backends, newBackendRow(`10.0.1.${at + 1}`, 9050, 'cn')],
      }));
    case 'volume-differs':
      return onRows(truth, rows =>
        rows.volume == null ? rows : { ...rows, volume: { ...rows.volume, is_up_to_date: false } },
      );
    case 'silent':
      return onContainer(truth, at, (world, host, service) =>
        quiet(
          updateMachine(world, host, machine => sick(machine, service)),
          host,
          service,
        ),
      );
  }
}

const pick = <T>(all: readonly T[], at: number): T | null =>
  all.length === 0 ? null : (all[at % all.length] ?? null);

const machinesOf = (world: World): (readonly [string, ObservedMachine])[] =>
  Object.entries(world.hosts).flatMap(([host, answer]) =>
    answer.known ? [[host, answer.value] as const] : [],
  );

function onFrontend(
  truth: SimulatedClusterState,
  at: number,
  change: (world: World, host: string) => World,
): SimulatedClusterState {
  const found = pick(
    machinesOf(truth.world).filter(([, machine]) => machine.fe.metadata === 'whole'),
    at,
  );
  return found === null ? truth : { ...truth, world: change(truth.world, found[0]) };
}

function onContainer(
  truth: SimulatedClusterState,
  at: number,
  change: (world: World, host: string, service: string) => World,
): SimulatedClusterState {
  const all = machinesOf(truth.world).flatMap(([host, machine]) =>
    machine.containers.map(one => [host, one.service] as const),
  );
  const found = pick(all, at);
  return found === null ? truth : { ...truth, world: change(truth.world, ...found) };
}

function onRows(
  truth: SimulatedClusterState,
  change: (rows: ClusterStatusRows) => ClusterStatusRows,
): SimulatedClusterState {
  const { cluster } = truth.world;
  return cluster.known
    ? { ...truth, world: { ...truth.world, cluster: knownValue(change(cluster.value)) } }
    : truth;
}

const inState = (
  machine: ObservedMachine,
  service: string,
  state: Container['state'],
): ObservedMachine => ({
  ...machine,
  containers: machine.containers.map(one => (one.service === service ? { ...one, state } : one)),
});

/** Plays nodes that have refused the settings that are now declared. */
const declined = (desired: ClusterJson, world: World): World =>
  desired.hosts
    .flatMap(host =>
      nodeServicesOf(host).map(({ name, digest }) => ({ host: host.address, name, digest })),
    )
    .filter(({ host, name }) => findNodeContainer(world.hosts, nodeKey(host, name)) !== undefined)
    .reduce(
      (at, { host, name, digest }) =>
        updateMachine(at, host, machine => ({
          ...machine,
          containers: machine.containers.map(one =>
            one.service === name ? { ...one, digest_needing_restart: digest } : one,
          ),
        })),
      world,
    );

/** A dropped FE runs on, and answers from its old metadata (seen on a real FE). */
function frontendDropped(truth: SimulatedClusterState, at: number): SimulatedClusterState {
  const row = pickOtherThanLeader(truth.world, at);
  return row === null ? truth : { ...truth, world: withoutFrontend(truth.world, row.host) };
}

const pickOtherThanLeader = ({ cluster }: World, at: number) =>
  pick(cluster.known ? cluster.value.frontends.filter(one => one.role !== 'LEADER') : [], at);

function frontendAddedAgain(truth: SimulatedClusterState, at: number): SimulatedClusterState {
  const row = pickOtherThanLeader(truth.world, at);
  if (row === null) return truth;
  return { ...truth, world: quiet(addedAgain(truth.world, row.host), row.host, 'starrocks-fe') };
}

/** Its container runs, and its FE does not answer. */
const unready = (world: World, host: string, change: (fe: FeData) => FeData): World =>
  quiet(
    updateMachine(world, host, machine =>
      updateFeData(sick(inState(machine, 'starrocks-fe', 'running'), 'starrocks-fe'), change),
    ),
    host,
    'starrocks-fe',
  );

const sick = (machine: ObservedMachine, service: string): ObservedMachine => ({
  ...machine,
  containers: machine.containers.map(one =>
    one.service === service ? { ...one, health: 'unhealthy' } : one,
  ),
});

/** Somebody has named a folder on another disk, and has not mounted that disk. */
export function newDiskUnmounted(
  { hosts }: ClusterJson,
  truth: SimulatedClusterState,
  at: number,
): SimulatedClusterState {
  const machines = new Map(machinesOf(truth.world));
  const lacking = hosts.flatMap(({ address, fe, be }) => {
    const used = new Set(
      machines
        .get(address)
        ?.containers.flatMap(({ mount_sources_by_target }) =>
          Object.values(mount_sources_by_target),
        ),
    );
    const named = [fe, ...be].flatMap(one => one?.folders.map(folder => folder.host) ?? []);
    const unmounted = named.filter(path => path.startsWith('/data1/') && !used.has(path));
    return unmounted.length === 0 ? [] : [{ address, unmounted }];
  });
  const found = pick(lacking, at);
  if (found === null) return truth;
  const { address, unmounted } = found;
  return {
    ...truth,
    world: updateMachine(truth.world, address, ({ data_copies = [], ...machine }) => {
      const others = data_copies.filter(({ path }) => !unmounted.includes(path));
      return {
        ...machine,
        unmounted_folders: unmounted,
        ...(others.length > 0 && { data_copies: others }),
      };
    }),
  };
}

/** Plays machines whose BEs have no tablets on any disk. Disks that only cluster.yaml names are not observed. */
const withVacantDisks = (machine: ObservedMachine): ObservedMachine => ({
  ...machine,
  undeclared_empty_folders: machine.containers.flatMap(({ mount_sources_by_target }) =>
    Object.entries(mount_sources_by_target).flatMap(([path, disk]) =>
      isStoragePath(path) ? [disk] : [],
    ),
  ),
});

const withoutStorage = (
  machine: ObservedMachine,
  service: string,
  lost?: readonly LostFolder[],
): ObservedMachine => {
  const name = service as ServiceName;
  const data = machine.be[name];
  return data === undefined
    ? machine
    : {
        ...machine,
        be: {
          ...machine.be,
          [name]: {
            ...data,
            storage: 'empty',
            cluster_id: null,
            ...(lost && { lost_folders: lost }),
          },
        },
      };
};

const emptied = (world: World, host: string, service: string): World =>
  quiet(
    updateMachine(world, host, machine =>
      inState(withoutStorage(machine, service), service, 'exited'),
    ),
    host,
    service,
  );

/** Plays a machine with a new Linux, on which no disk with data is mounted. */
function reinstalled(world: World, host: string): World {
  const services =
    findReachedMachine(world.hosts, host)?.containers.map(({ service }) => service) ?? [];
  const blank = updateMachine(world, host, ({ clock_skew_ms }) => ({
    ...emptyMachine(),
    clock_skew_ms,
  }));
  return services.reduce((at, service) => quiet(at, host, service), blank);
}

/** Plays a node that is down, and whose folder shows an older copy of its data. */
function onOlderCopy(world: World, host: string, service: string): World {
  const doubtful = [{ path: '/data', evidence: 'stamp', epoch_seconds: 2 }] as const;
  const withDoubt = (machine: ObservedMachine): ObservedMachine => {
    const data = machine.be[service as ServiceName];
    if (service === 'starrocks-fe' && machine.fe.metadata === 'whole')
      return updateFeData(machine, fe => ({ ...fe, possibly_older_folders: doubtful }));
    return data?.storage === 'whole'
      ? {
          ...machine,
          be: { ...machine.be, [service]: { ...data, possibly_older_folders: doubtful } },
        }
      : machine;
  };
  return quiet(
    updateMachine(world, host, machine => inState(withDoubt(machine), service, 'exited')),
    host,
    service,
  );
}

/** Plays lost storage whose tablets the other BEs have already copied. */
function replaced(world: World, host: string, service: string): World {
  const lost = emptied(world, host, service);
  if (!lost.cluster.known) return lost;
  const rows = lost.cluster.value;
  // On a machine with two BEs this changes both, because only cluster.json knows which row belongs to which.
  const backends = rows.backends.map(row =>
    row.host === host && !row.alive ? { ...row, tablet_num: 0 } : row,
  );
  return { ...lost, cluster: knownValue({ ...rows, backends }) };
}

/** Plays a node that answers nobody. The leader has noticed it; if the node itself led, it leads no more. */
export function quiet(world: World, host: string, service: string): World {
  if (isProxyOrMonitoringService(service)) return world;
  const answers = { ...world.node_answers, [nodeKey(host, service)]: knownValue(false) };
  if (!world.cluster.known) return { ...world, node_answers: answers };
  const rows = world.cluster.value;
  if (service !== 'starrocks-fe') {
    const machine = world.hosts[host];
    const index = service === 'starrocks-cn' ? 2 : Number(/(\d+)$/.exec(service)?.[1] ?? 0);
    // Both port numbers that a recipe can give to an instance.
    const ports = machine === undefined ? [] : [9050 + index, 9150 + index];
    const backends = rows.backends.map(row =>
      row.host === host && ports.includes(row.heartbeat_port) ? { ...row, alive: false } : row,
    );
    return { ...world, node_answers: answers, cluster: knownValue({ ...rows, backends }) };
  }
  const frontends = rows.frontends.map(row => (row.host === host ? { ...row, alive: false } : row));
  const voters = frontends.filter(row => row.role !== 'OBSERVER' && row.last_heartbeat !== null);
  const up = voters.filter(row => row.alive && row.join);
  const [leader] = rows.leader === host ? up : [frontends.find(row => row.host === rows.leader)];
  if (up.length < majority(voters.length) || leader === undefined) {
    return {
      ...world,
      node_answers: answers,
      cluster: unknownWithReason('no quorum of followers is up'),
    };
  }
  const elected = frontends.map(row =>
    row === leader
      ? { ...row, role: 'LEADER' as const }
      : row.role === 'LEADER'
        ? { ...row, role: 'FOLLOWER' as const }
        : row,
  );
  return {
    ...world,
    node_answers: answers,
    cluster: knownValue({ ...rows, leader: leader.host, frontends: elected }),
  };
}

/** Plays a machine that cannot be reached; the leader's rows about its nodes stay. */
function unreachable(
  { world, downMachinesByAddress }: SimulatedClusterState,
  at: number,
): SimulatedClusterState {
  const found = pick(machinesOf(world), at);
  if (found === null) return { world, downMachinesByAddress };
  const [host, machine] = found;
  const silent = Object.keys(world.node_answers).filter(key => key.startsWith(`${host}/`));
  const answers = Object.fromEntries(
    silent.map(key => [key, unknownWithReason('its machine does not answer')]),
  );
  const hosts = { ...world.hosts, [host]: unknownWithReason('it does not answer') };
  return {
    world: { ...world, hosts, node_answers: { ...world.node_answers, ...answers } },
    downMachinesByAddress: { ...downMachinesByAddress, [host]: machine },
  };
}

const OFF: SettingsOverriddenForUpgrade = {
  tablet_sched_max_scheduling_tablets: '0',
  tablet_sched_max_balancing_tablets: '0',
  tablet_sched_disable_balance: 'true',
  tablet_sched_disable_colocate_balance: 'true',
  metadata_ignore_unknown_operation_type: 'false',
};

/** Plays a killed version change: the switches are off on every FE, and their former values are on its machine. */
function withSwitchesOff(world: World): World {
  const before = Object.values(world.upgrade_overrides_by_fe)[0];
  const noted = machinesOf(world).some(
    ([, machine]) => machine.fe.state.settings_before_upgrade != null,
  );
  if (
    before === undefined ||
    noted ||
    UPGRADE_SETTING_NAMES.every(name => before[name] === OFF[name])
  )
    return world;
  const off = Object.fromEntries(
    Object.keys(world.upgrade_overrides_by_fe).map(address => [address, OFF]),
  );
  return Object.keys(world.upgrade_overrides_by_fe).reduce(
    (at, host) =>
      updateMachine(at, host, machine =>
        updateFeData(machine, fe => ({
          ...fe,
          state: { ...fe.state, settings_before_upgrade: before },
        })),
      ),
    { ...world, upgrade_overrides_by_fe: off },
  );
}

/** Plays a power loss of all machines; sometimes one of them stays up. */
function withoutPower(world: World, at: number): World {
  const machines = machinesOf(world);
  const spared = at % 3 === 0 ? pick(machines, at)?.[0] : undefined;
  let dark = world;
  for (const [host, { containers }] of machines) {
    if (host === spared) continue;
    for (const { service } of containers) {
      dark = quiet(
        updateMachine(dark, host, machine => inState(machine, service, 'exited')),
        host,
        service,
      );
    }
  }
  return dark;
}
