import {
  type KnownOrUnknown,
  knownValue,
  NOT_READ,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { releaseOn } from '#compiler/contract/canary.ts';
import type {
  BeService,
  ClusterJson,
  FeService,
  ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { newBackendRow, newFrontendRow, updateClusterRows, updateFeData } from './build-world.ts';
import { sqlStateOfNewCluster } from './by-sql/reconcilers.ts';
import { isRootOpen } from './by-sql/root-password.ts';
import { readOnlyView, whyAdoptedContainerMustGo } from './cluster-view.ts';
import { type FeData, hasMetadataOfDroppedFe } from './disks/node-data.ts';
import { withLoadsAfterWait } from './loads/load-record.ts';
import { withStoppedContainer } from './machine-operations.ts';
import type { Container, ObservedMachine } from './machines/observed-machine.ts';
import { hasTabletsToDrain, isVoter, leaderRow, majority } from './nodes/member-rows.ts';
import { backendPlacementOf, servicePlacementsOf } from './nodes/placement.ts';
import { type BackendRow, type FrontendRow, isBackendAt } from './nodes/status-rows.ts';
import { isElectionStuck, isMajorityLost } from './recovery/lost-majority.ts';
import { withComparedVersions } from './recovery/recovery-facts.ts';
import { releaseAnsweredBy, releaseInImage } from './releases/image-releases.ts';
import { writersUnderLeader } from './releases/simulated-writers.ts';
import { followersStuckWithOtherPatch } from './releases/stuck-followers.ts';
import {
  letsFollowersWriteImages,
  type SettingsOverriddenForUpgrade,
} from './releases/upgrade-overrides.ts';
import { FLAWLESS_REPLICAS } from './replicas/replica-map.ts';
import {
  type BlacklistEntry,
  isAtConnectionLimit,
  isNodeResponding,
  type MachinesByAddress,
  nodeKey,
  reachedMachines,
  type World,
} from './world.ts';

/** StarRocks' own default values. */
const DEFAULT_SWITCHES: SettingsOverriddenForUpgrade = {
  tablet_sched_max_scheduling_tablets: '10000',
  tablet_sched_max_balancing_tablets: '500',
  tablet_sched_disable_balance: 'false',
  tablet_sched_disable_colocate_balance: 'false',
  metadata_ignore_unknown_operation_type: 'false',
};

/** Simulates what running nodes do on their own: create the cluster, elect a leader, join, and send heartbeats. */
export function worldAfterHeartbeats(desired: ClusterJson, world: World): World {
  const reached = reachedMachines(world.hosts);
  const machines = withCrashLoopsStopped(desired, reached, world);
  const cluster = withSelfRegisteredNodes(desired, electLeader(desired, world, machines), machines);
  const declared = servicePlacementsOf(desired.hosts);
  const leaving = servicePlacementsOf(world.leaving_hosts);
  const answering = answersByContainers(declared, leaving, machines);
  if (!cluster.known)
    return { ...world, cluster, node_answers: withAnswers(world.node_answers, answering) };

  const { value: rows } = cluster;
  const round: HeartbeatRound = { desired, world, machines, declared, leaving, answering };
  const { heardFrontends, switches, leaderWritesImages, blacklists } = hearFrontends(
    round,
    rows.frontends,
  );
  const { backends, newBackendsByHost } = hearBackends(round, rows.backends);
  const answers = withAnswers(world.node_answers, answering);

  const frontends = withLeader(heardFrontends);
  if (frontends === null) {
    return {
      ...world,
      node_answers: answers,
      cluster: unknownWithReason('no quorum of followers is up'),
    };
  }

  const leader = leaderRow(frontends)?.host ?? rows.leader;
  const writers = writersUnderLeader(world.simulated_writers, frontends);
  return {
    ...world,
    hosts: {
      ...world.hosts,
      ...changedMachines(desired, reached, { frontends, newBackendsByHost, answers }),
    },
    cluster: knownValue({
      ...rows,
      leader,
      frontends,
      backends: withDrainedTablets(desired, backends),
      // StarRocks creates internal tables as soon as a BE is alive.
      ...(backends.some(row => row.alive && row.is_compute_node !== true) && {
        has_tablets: knownValue(true),
      }),
    }),
    node_answers: answers,
    upgrade_overrides_by_fe: switches,
    leader_writes_images_by_fe: leaderWritesImages,
    ...(writers !== undefined && { simulated_writers: writers }),
    ...(world.blacklists_by_fe !== undefined && { blacklists_by_fe: blacklists }),
  };
}

type Placements = ReturnType<typeof servicePlacementsOf>;

/** The facts by which the leader's heartbeats succeed or fail. */
interface HeartbeatRound {
  readonly desired: ClusterJson;
  readonly world: World;
  readonly machines: MachinesByAddress;
  readonly declared: Placements;
  readonly leaving: Placements;
  /** Whether each node answers, by `address/service`. The round adds each member that it asks. */
  readonly answering: Map<string, boolean>;
}

/** Returns whether a service answers, by `address/service`, for the services whose container alone decides that. */
function answersByContainers(
  declared: Placements,
  leaving: Placements,
  machines: MachinesByAddress,
): Map<string, boolean> {
  const answering = new Map<string, boolean>();

  for (const { host, service, key } of [...leaving.nodes, ...declared.nodes]) {
    const machine = machines.get(host.address);
    // A stopped container does not answer, even if its node has no row.
    if (machine !== undefined && !isRunning(machine, service.name)) answering.set(key, false);
  }

  for (const { host, service, key } of declared.tools) {
    const machine = machines.get(host.address);
    if (machine !== undefined) answering.set(key, isRunning(machine, service.name));
  }

  return answering;
}

/** Returns the rows of the FEs after a heartbeat, and the settings that each living FE has in memory, by address. */
function hearFrontends(round: HeartbeatRound, rows: readonly FrontendRow[]) {
  const { desired, world, machines, declared, leaving, answering } = round;
  const switches: Record<string, SettingsOverriddenForUpgrade> = {};
  const leaderWritesImages: Record<string, boolean> = {};
  const blacklists: Record<string, KnownOrUnknown<readonly BlacklistEntry[]>> = {};

  const heardFrontends = mapOrSame(rows, row => {
    const declaredNode = declared.frontendsByHost.get(row.host)?.[0];
    const node = declaredNode ?? leaving.frontendsByHost.get(row.host)?.[0];
    const machine = machines.get(row.host);
    if (node === undefined || machine === undefined) return row;

    const alive = isRunning(machine, node.service.name) && !hasMetadataOfDroppedFe(machine.fe, row);
    answering.set(node.key, alive);
    if (!alive) return updateOrSame(row, { alive });

    switches[row.host] = world.upgrade_overrides_by_fe[row.host] ?? DEFAULT_SWITCHES;
    blacklists[row.host] = settledBlacklist(world.blacklists_by_fe?.[row.host]);
    const version = versionOf(
      machine,
      row,
      node.service,
      declaredNode === undefined ? null : desired.version,
    );
    if (version !== null && letsFollowersWriteImages(version))
      leaderWritesImages[row.host] =
        world.leader_writes_images_by_fe?.[row.host] ?? machine.fe.state.image_guard !== undefined;

    return updateOrSame(row, {
      alive,
      join: true,
      last_heartbeat: 'now',
      start_time: 'now',
      version,
    });
  });

  return { heardFrontends, switches, leaderWritesImages, blacklists };
}

/** Returns the rows of the BEs after a heartbeat, and the BEs for which it was the first. */
function hearBackends(round: HeartbeatRound, rows: readonly BackendRow[]) {
  const { desired, world, machines, declared, leaving, answering } = round;
  const newBackendsByHost = new Map<string, readonly ServiceName[]>();

  const backends = mapOrSame(rows, row => {
    const declaredNode = backendPlacementOf(declared, row);
    const node = declaredNode ?? backendPlacementOf(leaving, row);
    const machine = machines.get(row.host);
    if (node === undefined || machine === undefined) return row;

    const { name } = node.service;
    const alive =
      isRunning(machine, name) ||
      (isNodeResponding(world.node_answers, node.key) && keepsRunningWithoutData(machine, name));
    answering.set(node.key, alive);
    if (!alive) return updateOrSame(row, { alive });

    const data = machine.be[name];
    const isNew =
      row.is_compute_node !== true && data?.storage !== 'whole' && data?.lost_folders === undefined;
    if (isNew) newBackendsByHost.set(row.host, [...(newBackendsByHost.get(row.host) ?? []), name]);

    const version = versionOf(
      machine,
      row,
      node.service,
      declaredNode === undefined ? null : releaseOn(desired, node.host.address, 'be'),
    );
    const reports = row.is_compute_node === true ? {} : { last_tablet_report: 'now' };
    return updateOrSame(row, {
      alive,
      last_heartbeat: 'now',
      last_start_time: 'now',
      ...reports,
      version,
    });
  });

  return { backends, newBackendsByHost };
}

/** An FE removes its automatic blacklist entries by itself, so only the manual ones remain. */
const settledBlacklist = (
  list: KnownOrUnknown<readonly BlacklistEntry[]> | undefined,
): KnownOrUnknown<readonly BlacklistEntry[]> =>
  knownValue(list?.known === true ? list.value.filter(({ automatic }) => !automatic) : []);

/**
 * Marks a crash-looping container as stopped if it was adopted, or if cluster.yaml has a new definition for it with the
 * same image: it cannot recover before it is replaced. If the image changes too, a node with data waits for its turn,
 * unless it is a follower that keeps the cluster from having a leader.
 */
function withCrashLoopsStopped(
  desired: ClusterJson,
  machines: MachinesByAddress,
  world: World,
): MachinesByAddress {
  const mustGo = (key: string): boolean => {
    const { frontends, backends } = readOnlyView(desired, world);
    return [...frontends, ...backends].some(
      node => node.key === key && whyAdoptedContainerMustGo(node) !== null,
    );
  };
  const isStuck = (key: string): boolean =>
    !world.cluster.known &&
    followersStuckWithOtherPatch(readOnlyView(desired, world)).some(node => node.key === key);

  let changed: Map<string, ObservedMachine> | null = null;
  for (const { host, service, key } of servicePlacementsOf(desired.hosts).nodes) {
    const machine = (changed ?? machines).get(host.address);
    const container = machine?.containers.find(candidate => candidate.service === service.name);
    if (machine === undefined || container === undefined || container.restarts === 0) continue;

    const isEmptyFrontend = service.kind === 'fe' && machine.fe.metadata === 'empty';
    const isReplaced =
      container.digest !== service.digest || (container.is_adopted === true && mustGo(key));
    const isCorrected =
      isReplaced && (container.image === service.image || isEmptyFrontend || isStuck(key));
    if (!isCorrected || isHealthyContainer(container) || isNodeResponding(world.node_answers, key))
      continue;

    changed ??= new Map(machines);
    changed.set(host.address, withStoppedContainer(machine, service.name));
  }

  return changed ?? machines;
}

/** Returns the world in which every living FE has replayed the whole journal. */
function withReplayedJournal(world: World): World {
  if (!world.cluster.known) return world;

  const { frontends: before } = world.cluster.value;
  const replayed_journal_id = Math.max(...before.map(row => row.replayed_journal_id));
  const frontends = mapOrSame(before, row =>
    row.alive ? updateOrSame(row, { replayed_journal_id }) : row,
  );
  return frontends === before ? world : updateClusterRows(world, () => ({ frontends }));
}

/**
 * Simulates a wait: FEs catch up, the leader shows its replicas, and unhealthy tablets are repaired if the tablet
 * scheduler is on and enough BEs can take replicas.
 */
export function worldAfterWait(desired: ClusterJson, world: World): World {
  const after = withLoadsAfterWait(
    withComparedVersions(withReplayedJournal(worldAfterHeartbeats(desired, world))),
  );
  const rows = after.cluster.known ? after.cluster.value : null;
  if (rows === null) return after;

  const { replicas } = after;
  if (!replicas.known) return { ...after, replicas: FLAWLESS_REPLICAS };
  if (replicas.value.unhealthy.length === 0) return after;

  const isSchedulerOff =
    after.upgrade_overrides_by_fe[rows.leader ?? '']?.tablet_sched_max_scheduling_tablets === '0';
  const hasTooFewBackends =
    countBackendsAcceptingTablets(rows.backends) < desired.default_replication_num;
  if (isSchedulerOff || hasTooFewBackends) return after;

  return {
    ...after,
    replicas: knownValue({ ...replicas.value, unhealthy: [], versions_behind_by_table: {} }),
  };
}

/** Returns the same array if no element changed, so that results cached for it stay valid. */
function mapOrSame<T>(elements: readonly T[], change: (element: T) => T): readonly T[] {
  const after = elements.map(change);
  return after.every((element, index) => element === elements[index]) ? elements : after;
}

/** Applies `change`, but returns the same object if no value differs, because copying would slow long plans down. */
function updateOrSame<T extends object>(before: T, change: Partial<T>): T {
  for (const key in change) if (before[key] !== change[key]) return { ...before, ...change };
  return before;
}

function withAnswers(
  before: World['node_answers'],
  answering: ReadonlyMap<string, boolean>,
): World['node_answers'] {
  const changed = [...answering].filter(([key, value]) => {
    const answer = before[key];
    return !(answer?.known === true && answer.value === value);
  });
  if (changed.length === 0) return before;

  return {
    ...before,
    ...Object.fromEntries(changed.map(([key, value]) => [key, knownValue(value)])),
  };
}

/**
 * Simulates new nodes that register themselves. The start script of a node without data does so at a running FE, but
 * only while root has no password. Otherwise the node waits until the deploy registers it.
 */
function withSelfRegisteredNodes(
  desired: ClusterJson,
  cluster: World['cluster'],
  machines: MachinesByAddress,
): World['cluster'] {
  if (!cluster.known) return cluster;
  const { value: rows } = cluster;
  if (!isRootOpen(desired, rows)) return cluster;

  const hasFrontendRow = (address: string): boolean =>
    rows.frontends.some(row => row.host === address);
  const hasBackendRow = (host: string, port: number): boolean =>
    rows.backends.some(row => isBackendAt(row, { host, port }));
  const reachesMember = (address: string, { fe }: ObservedMachine): boolean =>
    [desired.master_host, ...fe.state.peers].some(
      peer =>
        peer !== address && hasFrontendRow(peer) && isRunning(machines.get(peer), 'starrocks-fe'),
    );

  const frontends: FrontendRow[] = [];
  const backends: BackendRow[] = [];
  for (const { address, fe, be } of desired.hosts) {
    const machine = machines.get(address);
    if (machine === undefined) continue;

    const hasNewFrontend =
      fe !== null &&
      machine.fe.metadata === 'empty' &&
      !hasFrontendRow(address) &&
      isRunning(machine, fe.name);
    if (hasNewFrontend && reachesMember(address, machine)) {
      const role = fe.role === 'observer' ? 'OBSERVER' : 'FOLLOWER';
      frontends.push(
        newFrontendRow(address, fe.ports.edit_log_port, role, rows.frontends[0]?.cluster_id ?? ''),
      );
    }

    for (const { name, index, ports } of be) {
      const port = ports.heartbeat_service_port;
      const data = machine.be[name];
      const isNewBackend =
        index !== 'cn' && data?.storage === 'empty' && data.joined_cluster_id === null;
      if (!isNewBackend || hasBackendRow(address, port)) continue;

      const reachesFrontend = isRunning(machine, 'starrocks-fe') || reachesMember(address, machine);
      if (isRunning(machine, name) && reachesFrontend) backends.push(newBackendRow(address, port));
    }
  }

  if (frontends.length + backends.length === 0) return cluster;
  return knownValue({
    ...rows,
    frontends: [...rows.frontends, ...frontends],
    backends: [...rows.backends, ...backends],
  });
}

/**
 * The release that a node reports with its heartbeat.
 * @param declaredRelease the release of the declared image, whose tag may not show it; null for a node that leaves
 */
function versionOf(
  machine: ObservedMachine | undefined,
  row: FrontendRow | BackendRow,
  service: FeService | BeService,
  declaredRelease: string | null,
): string | null {
  const container = machine?.containers.find(candidate => candidate.service === service.name);
  if (container === undefined) return row.version;

  if (declaredRelease !== null && container.image === service.image)
    return releaseAnsweredBy(machine, container) ?? declaredRelease;
  return releaseInImage(machine, container) ?? row.version;
}

interface HeartbeatResults {
  readonly frontends: readonly FrontendRow[];
  /** The BEs that have got their first heartbeat. */
  readonly newBackendsByHost: ReadonlyMap<string, readonly ServiceName[]>;
  readonly answers: World['node_answers'];
}

/**
 * Simulates the effect of heartbeats on the machines: the containers of answering nodes become healthy, and nodes that
 * have joined save the cluster id. Returns only the machines that change.
 */
function changedMachines(
  desired: ClusterJson,
  machines: MachinesByAddress,
  { frontends, newBackendsByHost, answers }: HeartbeatResults,
): World['hosts'] {
  const changed: Record<string, World['hosts'][string]> = {};
  const joinedRows = new Map(
    frontends.filter(row => row.join && row.alive).map(row => [row.host, row]),
  );

  for (const [address, before] of machines) {
    const row = joinedRows.get(address);
    const newBackends = newBackendsByHost.get(address);

    let machine = withHealthyContainers(before, address, answers);
    if (row !== undefined) machine = withMembership(desired, machine, row);
    if (newBackends !== undefined)
      machine = withStorage(machine, newBackends, frontends[0]?.cluster_id ?? '');
    if (machine !== before) changed[address] = knownValue(machine);
  }

  return changed;
}

/** Returns the machine with the containers of all answering nodes marked healthy. */
export function withHealthyContainers(
  machine: ObservedMachine,
  address: string,
  answers: World['node_answers'],
): ObservedMachine {
  const isAnswering = ({ service }: Container): boolean =>
    isNodeResponding(answers, nodeKey(address, service));
  if (
    machine.containers.every(container => isHealthyContainer(container) || !isAnswering(container))
  )
    return machine;

  const containers = machine.containers.map((container): Container => {
    if (!isAnswering(container)) return container;
    return {
      ...container,
      state: container.state === 'restarting' ? 'running' : container.state,
      health: 'healthy',
    };
  });
  return { ...machine, containers };
}

const isHealthyContainer = ({ state, health }: Container): boolean =>
  state !== 'restarting' && health === 'healthy';

function withMembership(
  desired: ClusterJson,
  machine: ObservedMachine,
  row: FrontendRow,
): ObservedMachine {
  const { cluster_id: id, name, role } = row;
  const { fe } = machine;
  if (fe.recovery === 'reset')
    return updateFeData(machine, () => ({ ...fe, role: 'FOLLOWER', recovery: 'hold' }));

  const isMember =
    fe.metadata === 'whole' && fe.cluster_id === id && fe.state.joined_cluster_id === id;
  if (isMember && !fe.state.joining && !fe.state.founding) return machine;

  return updateFeData(machine, () => ({
    ...fe,
    metadata: 'whole',
    cluster_id: id,
    ...(desired.shared_data !== undefined && { shared_data: true }),
    node_name: name,
    role: role === 'OBSERVER' ? 'OBSERVER' : 'FOLLOWER',
    state: {
      ...fe.state,
      joined_cluster_id: id,
      joining: false,
      founding: false,
      metadata_refused: false,
    },
  }));
}

/** Marks the storage of these BEs as belonging to the cluster `id`, as their first heartbeat does. */
function withStorage(
  machine: ObservedMachine,
  names: readonly ServiceName[],
  id: string,
): ObservedMachine {
  const entries = names.map(name => {
    const readers_without_login = machine.be[name]?.readers_without_login;
    const storage = { storage: 'whole', cluster_id: id, joined_cluster_id: id } as const;
    return [name, { ...storage, ...(readers_without_login && { readers_without_login }) }] as const;
  });
  return { ...machine, be: { ...machine.be, ...Object.fromEntries(entries) } };
}

/** Elects another follower if the leader is down; null without a majority, because then no FE leads (seen). */
function withLeader(rows: readonly FrontendRow[]): readonly FrontendRow[] | null {
  const leader = leaderRow(rows);
  const voters = rows.filter(isVoter);
  const alive = voters.filter(row => row.alive && row.join);
  if (alive.length < majority(voters.length)) return null;

  const [successor] = alive;
  if (leader === undefined || leader.alive || successor === undefined) return rows;

  return rows.map((row): FrontendRow => {
    if (row === successor) return { ...row, role: 'LEADER' };
    return { ...row, role: row === leader ? 'FOLLOWER' : row.role };
  });
}

/** Number of BEs that can take tablets. */
export const countBackendsAcceptingTablets = (rows: readonly BackendRow[]): number =>
  rows.filter(row => row.alive && !row.system_decommissioned && row.is_compute_node !== true)
    .length;

/** Simulates a drain: decommissioned BEs end up with no tablets, if enough other BEs can take them. */
function withDrainedTablets(
  desired: ClusterJson,
  rows: readonly BackendRow[],
): readonly BackendRow[] {
  if (!rows.some(hasTabletsToDrain)) return rows;
  if (countBackendsAcceptingTablets(rows) < desired.default_replication_num) return rows;

  return rows.map(row => (row.system_decommissioned ? { ...row, tablet_num: 0 } : row));
}

const isRunning = (machine: ObservedMachine | undefined, service: string): boolean =>
  machine !== undefined &&
  !(service === 'starrocks-fe' && machine.fe.state.metadata_refused) &&
  (machine.containers.some(
    container => container.service === service && canRun(machine, container),
  ) ||
    machine.hand_made_containers.some(
      container => container.service === service && canRun(machine, container),
    ));

/**
 * Whether the BE's container runs and is past its start. It then survives lost data, which a BE notices only at start.
 */
const keepsRunningWithoutData = ({ containers }: ObservedMachine, name: string): boolean =>
  containers.some(
    ({ service, state, health }) =>
      service === name && state === 'running' && health !== 'starting',
  );

/**
 * Whether the container runs, or will run once Docker has restarted it. A BE that has lost its data does not, because
 * its start script refuses.
 */
function canRun(
  { be }: ObservedMachine,
  { service, state }: Pick<Container, 'service' | 'state'>,
): boolean {
  const data = be[service as ServiceName];
  if (data?.lost_folders !== undefined) return false;
  if (state !== 'restarting') return state === 'running';
  return data?.storage !== 'empty' || data.joined_cluster_id === null;
}

/**
 * Simulates an election, which needs a majority of the followers that have metadata. If no FE has metadata, the first
 * FE (`master_host`) creates the cluster and leads it alone.
 */
function electLeader(
  desired: ClusterJson,
  world: World,
  machines: MachinesByAddress,
): World['cluster'] {
  const { cluster, node_answers } = world;
  if (cluster.known) return cluster;

  const { electors, bootstraps } = electorate(desired, machines);
  const runs = ({ address }: Elector): boolean => isRunning(machines.get(address), 'starrocks-fe');
  const voters = electors.filter(({ isObserver }) => !isObserver);
  const runningVoters = voters.filter(runs);
  const leader = runningVoters[0]?.address;
  if (leader === undefined || runningVoters.length < majority(voters.length)) return cluster;

  const view = readOnlyView(desired, world);
  if (!bootstraps && (isMajorityLost(view) || isElectionStuck(view))) return cluster;

  // Nobody can read the rows until an FE has a free connection.
  const isFull = ({ address, service }: Elector): boolean =>
    isAtConnectionLimit({ node_answers }, nodeKey(address, service.name));
  if (electors.filter(runs).every(isFull)) return cluster;

  const leaderData = machines.get(leader)?.fe;
  const clusterId = leaderData?.state.joined_cluster_id || (leaderData?.cluster_id ?? 'new');
  const frontends = electors.map(({ address, service, isObserver }): FrontendRow => {
    const machine = machines.get(address);
    const voterRole = address === leader ? 'LEADER' : 'FOLLOWER';
    const row = newFrontendRow(
      address,
      service.ports.edit_log_port,
      isObserver ? 'OBSERVER' : voterRole,
      clusterId,
    );
    const version = versionOf(machine, row, service, desired.version);
    return {
      ...row,
      name: machine?.fe.node_name ?? row.name,
      version,
      last_heartbeat: 'now',
      join: true,
    };
  });

  return knownValue({
    answering_fe: leader,
    leader,
    frontends,
    backends: knownBackends(desired, machines),
    has_tablets: bootstraps ? knownValue(false) : NOT_READ,
    root_lacks_password: false,
    deploy_user_missing: false,
    ...(bootstraps && sqlStateOfNewCluster(desired)),
  });
}

/** A declared FE that is a member of the cluster, once it has a leader. */
interface Elector {
  readonly address: string;
  readonly service: FeService;
  readonly isObserver: boolean;
}

/** Returns the members before an election. `bootstraps`: there are none yet, so the first FE creates the cluster. */
function electorate(
  desired: ClusterJson,
  machines: MachinesByAddress,
): { readonly electors: readonly Elector[]; readonly bootstraps: boolean } {
  const frontends = desired.hosts.flatMap(({ address, fe }) =>
    fe === null ? [] : [{ address, service: fe }],
  );
  const feData = (address: string): FeData | undefined => machines.get(address)?.fe;

  const recovered = frontends.filter(({ address }) => feData(address)?.recovery !== undefined);
  if (recovered.length > 0)
    return {
      electors: recovered.map(frontend => ({ ...frontend, isObserver: false })),
      bootstraps: false,
    };

  // An unreachable machine still counts as a member if another FE's machine lists it.
  const listedPeers = new Set(
    frontends.flatMap(({ address }) => feData(address)?.state.peers ?? []),
  );
  const members = frontends.filter(({ address }) =>
    machines.has(address) ? feData(address)?.metadata === 'whole' : listedPeers.has(address),
  );
  const bootstraps =
    members.length === 0 && isRunning(machines.get(desired.master_host), 'starrocks-fe');
  const electing = bootstraps
    ? frontends.filter(({ address }) => address === desired.master_host)
    : members;

  // An FE has the role in its metadata, even if cluster.yaml declares another one.
  const electors = electing.map(({ address, service }) => ({
    address,
    service,
    isObserver: (feData(address)?.role ?? service.role.toUpperCase()) === 'OBSERVER',
  }));
  return { electors, bootstraps };
}

/**
 * Returns the rows of the BEs that were members before a full stop, as their machines record it. BEs on unreachable
 * machines count as members.
 */
function knownBackends(desired: ClusterJson, machines: MachinesByAddress): BackendRow[] {
  return desired.hosts.flatMap(host => {
    const machine = machines.get(host.address);
    return host.be
      .filter(be => machine === undefined || wasMember(machine, be))
      .map((be): BackendRow => {
        const row = newBackendRow(host.address, be.ports.heartbeat_service_port, be.index);
        const version = versionOf(machine, row, be, releaseOn(desired, host.address, 'be'));
        return { ...row, version, last_heartbeat: 'now', location: host.location ?? '' };
      });
  });
}

/**
 * Whether the machine's records show that this BE was registered. A compute node keeps no records, so it counts as
 * registered if it has a container.
 */
function wasMember({ be, containers }: ObservedMachine, { name, index }: BeService): boolean {
  if (index === 'cn') return containers.some(({ service }) => service === name);

  const data = be[name];
  return data?.storage === 'whole' || (data?.joined_cluster_id ?? null) !== null;
}
