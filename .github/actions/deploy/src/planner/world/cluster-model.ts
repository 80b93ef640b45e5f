import type { BeService, ClusterJson, FeService, ServiceName } from '#compiler/contract/cluster-json.ts';
import { type KnownOrUnknown, knownValue, NOT_READ, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { newBackendRow, newFrontendRow, updateClusterRows, updateFeData } from './build-world.ts';
import { sqlStateOfNewCluster } from './by-sql/reconcilers.ts';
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
import { letsFollowersWriteImages, type SettingsOverriddenForUpgrade } from './releases/upgrade-overrides.ts';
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
  const seen = reachedMachines(world.hosts);
  const machines = withoutCrashing(desired, seen, world);
  const cluster = withSelfRegisteredNodes(desired, electLeader(desired, world, machines), machines);
  const [declared, leaving] = [servicePlacementsOf(desired.hosts), servicePlacementsOf(world.leaving_hosts)];
  /** Whether each node answers. */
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
  if (!cluster.known) return { ...world, cluster, node_answers: withAnswers(world.node_answers, answering) };
  const { value: rows } = cluster;
  const switches: Record<string, SettingsOverriddenForUpgrade> = {};
  const leaderWritesImages: Record<string, boolean> = {};
  const blacklists: Record<string, KnownOrUnknown<readonly BlacklistEntry[]>> = {};
  const heard = mapOrSame(rows.frontends, row => {
    const here = declared.frontendsByHost.get(row.host)?.[0];
    const node = here ?? leaving.frontendsByHost.get(row.host)?.[0];
    const machine = machines.get(row.host);
    if (node === undefined || machine === undefined) return row;
    const alive = isRunning(machine, node.service.name) && !hasMetadataOfDroppedFe(machine.fe, row);
    answering.set(node.key, alive);
    if (!alive) return updateOrSame(row, { alive });
    switches[row.host] = world.upgrade_overrides_by_fe[row.host] ?? DEFAULT_SWITCHES;
    blacklists[row.host] = settledBlacklist(world.blacklists_by_fe?.[row.host]);
    const version = versionOf(machine, row, node.service, here === undefined ? null : desired.version);
    if (version !== null && letsFollowersWriteImages(version))
      leaderWritesImages[row.host] =
        world.leader_writes_images_by_fe?.[row.host] ?? machine.fe.state.image_guard !== undefined;
    return updateOrSame(row, { alive, join: true, last_heartbeat: 'now', start_time: 'now', version });
  });
  const fresh = new Map<string, readonly ServiceName[]>();
  const backends = mapOrSame(rows.backends, row => {
    const here = backendPlacementOf(declared, row);
    const node = here ?? backendPlacementOf(leaving, row);
    const machine = machines.get(row.host);
    if (node === undefined || machine === undefined) return row;
    const { name } = node.service;
    const alive =
      isRunning(machine, name) ||
      (isNodeResponding(world.node_answers, node.key) && keepsRunningWithoutData(machine, name));
    answering.set(node.key, alive);
    if (!alive) return updateOrSame(row, { alive });
    if (
      row.is_compute_node !== true &&
      machine.be[name]?.storage !== 'whole' &&
      machine.be[name]?.lost_folders === undefined
    )
      fresh.set(row.host, [...(fresh.get(row.host) ?? []), name]);
    const version = versionOf(machine, row, node.service, here === undefined ? null : desired.version);
    const reports = row.is_compute_node === true ? {} : { last_tablet_report: 'now' };
    return updateOrSame(row, { alive, last_heartbeat: 'now', last_start_time: 'now', ...reports, version });
  });
  const answers = withAnswers(world.node_answers, answering);
  const frontends = withLeader(heard);
  if (frontends === null) {
    return { ...world, node_answers: answers, cluster: unknownWithReason('no quorum of followers is up') };
  }
  const leader = leaderRow(frontends)?.host ?? rows.leader;
  const writers = writersUnderLeader(world.simulated_writers, frontends);
  return {
    ...world,
    hosts: {
      ...world.hosts,
      ...changedMachines(seen, frontends, fresh, answers, desired.shared_data !== undefined),
    },
    cluster: knownValue({
      ...rows,
      leader,
      frontends,
      backends: withDrainedTablets(desired, backends),
      // StarRocks creates internal tables as soon as a BE is alive.
      ...(backends.some(row => row.alive && row.is_compute_node !== true) && { has_tablets: knownValue(true) }),
    }),
    node_answers: answers,
    upgrade_overrides_by_fe: switches,
    leader_writes_images_by_fe: leaderWritesImages,
    ...(writers !== undefined && { simulated_writers: writers }),
    ...(world.blacklists_by_fe !== undefined && { blacklists_by_fe: blacklists }),
  };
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
function withoutCrashing(desired: ClusterJson, machines: MachinesByAddress, world: World): MachinesByAddress {
  const mustGo = (key: string): boolean => {
    const { frontends, backends } = readOnlyView(desired, world);
    return [...frontends, ...backends].some(node => node.key === key && whyAdoptedContainerMustGo(node) !== null);
  };
  const isStuck = (key: string): boolean =>
    !world.cluster.known && followersStuckWithOtherPatch(readOnlyView(desired, world)).some(node => node.key === key);
  let found: Map<string, ObservedMachine> | null = null;
  for (const { host, service, key } of servicePlacementsOf(desired.hosts).nodes) {
    const machine = (found ?? machines).get(host.address);
    const container = machine?.containers.find(one => one.service === service.name);
    if (machine === undefined || container === undefined || container.restarts === 0) continue;
    const isEmptyFrontend = service.kind === 'fe' && machine.fe.metadata === 'empty';
    const isReplaced = container.digest !== service.digest || (container.is_adopted === true && mustGo(key));
    const isCorrected = isReplaced && (container.image === service.image || isEmptyFrontend || isStuck(key));
    if (!isCorrected || isHealthyContainer(container) || isNodeResponding(world.node_answers, key)) continue;
    found ??= new Map(machines);
    found.set(host.address, withStoppedContainer(machine, service.name));
  }
  return found ?? machines;
}

/** Returns the world in which every living FE has replayed the whole journal. */
function withReplayedJournal(world: World): World {
  if (!world.cluster.known) return world;
  const { frontends: before } = world.cluster.value;
  const replayed_journal_id = Math.max(...before.map(row => row.replayed_journal_id));
  const frontends = mapOrSame(before, row => (row.alive ? updateOrSame(row, { replayed_journal_id }) : row));
  return frontends === before ? world : updateClusterRows(world, () => ({ frontends }));
}

/**
 * Simulates a wait: FEs catch up, the leader shows its replicas, and unhealthy tablets are repaired if the tablet
 * scheduler is on and enough BEs can take replicas.
 */
export function worldAfterWait(desired: ClusterJson, world: World): World {
  const after = withLoadsAfterWait(withComparedVersions(withReplayedJournal(worldAfterHeartbeats(desired, world))));
  const rows = after.cluster.known ? after.cluster.value : null;
  if (rows === null) return after;
  const { replicas } = after;
  if (!replicas.known) return { ...after, replicas: FLAWLESS_REPLICAS };
  if (replicas.value.unhealthy.length === 0) return after;
  const isOff = after.upgrade_overrides_by_fe[rows.leader ?? '']?.tablet_sched_max_scheduling_tablets === '0';
  if (isOff || countBackendsAcceptingTablets(rows.backends) < desired.default_replication_num) return after;
  return { ...after, replicas: knownValue({ ...replicas.value, unhealthy: [], versions_behind_by_table: {} }) };
}

/** Returns the same array if no element changed, so that results cached for it stay valid. */
function mapOrSame<T>(all: readonly T[], change: (one: T) => T): readonly T[] {
  const after = all.map(change);
  return after.every((one, at) => one === all[at]) ? all : after;
}

/** Applies `change`, but returns the same object if no value differs, because copying would slow long plans down. */
function updateOrSame<T extends object>(before: T, change: Partial<T>): T {
  for (const key in change) if (before[key] !== change[key]) return { ...before, ...change };
  return before;
}

function withAnswers(before: World['node_answers'], answering: ReadonlyMap<string, boolean>): World['node_answers'] {
  const changed = [...answering].filter(([key, value]) => {
    const answer = before[key];
    return !(answer?.known === true && answer.value === value);
  });
  if (changed.length === 0) return before;
  return { ...before, ...Object.fromEntries(changed.map(([key, value]) => [key, knownValue(value)])) };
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
  if (desired.password_env !== null && !rows.root_lacks_password) return cluster;
  const feHere = (address: string): boolean => rows.frontends.some(row => row.host === address);
  const beHere = (host: string, port: number): boolean => rows.backends.some(row => isBackendAt(row, { host, port }));
  const heard = (address: string, { fe }: ObservedMachine): boolean =>
    [desired.master_host, ...fe.state.peers].some(
      one => one !== address && feHere(one) && isRunning(machines.get(one), 'starrocks-fe'),
    );
  const frontends: FrontendRow[] = [];
  const backends: BackendRow[] = [];
  for (const { address, fe, be } of desired.hosts) {
    const machine = machines.get(address);
    if (machine === undefined) continue;
    const fresh = fe !== null && machine.fe.metadata === 'empty' && !feHere(address) && isRunning(machine, fe.name);
    if (fresh && heard(address, machine)) {
      const role = fe.role === 'observer' ? 'OBSERVER' : 'FOLLOWER';
      frontends.push(newFrontendRow(address, fe.ports.edit_log_port, role, rows.frontends[0]?.cluster_id ?? ''));
    }
    for (const { name, index, ports } of be) {
      if (index === 'cn') continue;
      const port = ports.heartbeat_service_port;
      const storage = machine.be[name];
      if (storage?.storage !== 'empty' || storage.joined_cluster_id !== null || beHere(address, port)) continue;
      const asks = isRunning(machine, 'starrocks-fe') || heard(address, machine);
      if (isRunning(machine, name) && asks) backends.push(newBackendRow(address, port));
    }
  }
  if (frontends.length + backends.length === 0) return cluster;
  const all = { frontends: [...rows.frontends, ...frontends], backends: [...rows.backends, ...backends] };
  return knownValue({ ...rows, ...all });
}

/**
 * The release that a node reports with its heartbeat.
 * @param wanted release of the declared image, whose tag may not show it; null for a node that leaves
 */
function versionOf(
  machine: ObservedMachine | undefined,
  row: FrontendRow | BackendRow,
  service: FeService | BeService,
  wanted: string | null,
): string | null {
  const container = machine?.containers.find(one => one.service === service.name);
  if (container === undefined) return row.version;
  if (wanted !== null && container.image === service.image) return releaseAnsweredBy(machine, container) ?? wanted;
  return releaseInImage(machine, container) ?? row.version;
}

/**
 * Simulates the effect of heartbeats on the machines: the containers of answering nodes become healthy, and nodes that
 * have joined save the cluster id. Returns only the machines that change.
 * @param fresh the BEs that get their first heartbeat, by host
 */
function changedMachines(
  machines: MachinesByAddress,
  rows: readonly FrontendRow[],
  fresh: ReadonlyMap<string, readonly ServiceName[]>,
  answers: World['node_answers'],
  isShared: boolean,
): World['hosts'] {
  const changed: Record<string, World['hosts'][string]> = {};
  const joined = new Map(rows.filter(row => row.join && row.alive).map(row => [row.host, row]));
  for (const [address, before] of machines) {
    const healthy = withHealthyContainers(before, address, answers);
    const row = joined.get(address);
    const member = row === undefined ? healthy : withMembership(healthy, row, isShared);
    const heard = fresh.get(address);
    const machine = heard === undefined ? member : withStorage(member, heard, rows[0]?.cluster_id ?? '');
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
  if (
    machine.containers.every(
      one => isHealthyContainer(one) || !isNodeResponding(answers, nodeKey(address, one.service)),
    )
  )
    return machine;
  const containers = machine.containers.map(
    (one): Container =>
      isNodeResponding(answers, nodeKey(address, one.service))
        ? { ...one, ...(one.state === 'restarting' && { state: 'running' }), health: 'healthy' }
        : one,
  );
  return { ...machine, containers };
}

const isHealthyContainer = ({ state, health }: Container): boolean => state !== 'restarting' && health === 'healthy';

function withMembership(machine: ObservedMachine, row: FrontendRow, isShared: boolean): ObservedMachine {
  const { cluster_id: id, name, role } = row;
  const { fe } = machine;
  if (fe.recovery === 'reset') return updateFeData(machine, () => ({ ...fe, role: 'FOLLOWER', recovery: 'hold' }));
  if (fe.metadata === 'whole' && fe.cluster_id === id && fe.state.joined_cluster_id === id) {
    if (!fe.state.joining && !fe.state.founding) return machine;
  }
  return updateFeData(machine, there => ({
    ...there,
    metadata: 'whole',
    cluster_id: id,
    ...(isShared && { shared_data: true }),
    node_name: name,
    role: role === 'OBSERVER' ? 'OBSERVER' : 'FOLLOWER',
    state: { ...there.state, joined_cluster_id: id, joining: false, founding: false, metadata_refused: false },
  }));
}

/** Marks the storage of these BEs as belonging to the cluster `id`, as their first heartbeat does. */
function withStorage(machine: ObservedMachine, names: readonly ServiceName[], id: string): ObservedMachine {
  const whole = names.map(name => [name, { storage: 'whole', cluster_id: id, joined_cluster_id: id }] as const);
  return { ...machine, be: { ...machine.be, ...Object.fromEntries(whole) } };
}

/** Elects another follower if the leader is down; null without a majority, because then no FE leads (seen). */
function withLeader(rows: readonly FrontendRow[]): readonly FrontendRow[] | null {
  const leader = leaderRow(rows);
  const voters = rows.filter(isVoter);
  const alive = voters.filter(row => row.alive && row.join);
  const [next] = alive;
  if (alive.length < majority(voters.length)) return null;
  if (leader === undefined || leader.alive || next === undefined) return rows;
  const roles = new Map<FrontendRow, FrontendRow['role']>([
    [leader, 'FOLLOWER'],
    [next, 'LEADER'],
  ]);
  return rows.map(row => ({ ...row, role: roles.get(row) ?? row.role }));
}

/** Number of BEs that can take tablets. */
export const countBackendsAcceptingTablets = (rows: readonly BackendRow[]): number =>
  rows.filter(row => row.alive && !row.system_decommissioned && row.is_compute_node !== true).length;

/** Simulates a drain: decommissioned BEs end up with no tablets, if enough other BEs can take them. */
function withDrainedTablets(desired: ClusterJson, rows: readonly BackendRow[]): readonly BackendRow[] {
  if (!rows.some(hasTabletsToDrain)) return rows;
  if (countBackendsAcceptingTablets(rows) < desired.default_replication_num) return rows;
  return rows.map(row => (row.system_decommissioned ? { ...row, tablet_num: 0 } : row));
}

const isRunning = (machine: ObservedMachine | undefined, service: string): boolean =>
  machine !== undefined &&
  !(service === 'starrocks-fe' && machine.fe.state.metadata_refused) &&
  (machine.containers.some(one => one.service === service && canRun(machine, one)) ||
    machine.hand_made_containers.some(one => one.service === service && canRun(machine, one)));

/**
 * Whether the BE's container runs and is past its start. It then survives lost data, which a BE notices only at start.
 */
const keepsRunningWithoutData = ({ containers }: ObservedMachine, name: string): boolean =>
  containers.some(({ service, state, health }) => service === name && state === 'running' && health !== 'starting');

/**
 * Whether the container runs, or will run once Docker has restarted it. A BE that has lost its data does not, because
 * its start script refuses.
 */
function canRun({ be }: ObservedMachine, { service, state }: Pick<Container, 'service' | 'state'>): boolean {
  const data = be[service as ServiceName];
  if (data?.lost_folders !== undefined) return false;
  if (state !== 'restarting') return state === 'running';
  return data?.storage !== 'empty' || data.joined_cluster_id === null;
}

/**
 * Simulates an election, which needs a majority of the followers that have metadata. If no FE has metadata, the first
 * FE (`master_host`) creates the cluster and leads it alone.
 */
function electLeader(desired: ClusterJson, world: World, machines: MachinesByAddress): World['cluster'] {
  const { cluster, node_answers } = world;
  if (cluster.known) return cluster;
  const fes = desired.hosts.flatMap(host => (host.fe === null ? [] : [{ host, fe: host.fe }]));
  const feData = (address: string): FeData | undefined => machines.get(address)?.fe;
  const listed = new Set(fes.flatMap(({ host }) => feData(host.address)?.state.peers ?? []));
  const recovered = fes.filter(({ host }) => feData(host.address)?.recovery !== undefined);
  // An unreachable machine still counts as a member if another FE's machine lists it.
  const members =
    recovered.length > 0
      ? recovered
      : fes.filter(({ host: { address } }) =>
          machines.has(address) ? feData(address)?.metadata === 'whole' : listed.has(address),
        );
  const founds = members.length === 0 && isRunning(machines.get(desired.master_host), 'starrocks-fe');
  const electing = founds ? fes.filter(({ host }) => host.address === desired.master_host) : members;
  // An FE has the role in its metadata, even if cluster.yaml declares another one.
  const observes = ({ host, fe }: (typeof fes)[number]): boolean =>
    recovered.length === 0 && (feData(host.address)?.role ?? fe.role.toUpperCase()) === 'OBSERVER';
  const voters = electing.filter(one => !observes(one));
  const running = voters.filter(({ host }) => isRunning(machines.get(host.address), 'starrocks-fe'));
  const leader = running[0]?.host.address;
  if (leader === undefined || running.length < majority(voters.length)) return cluster;
  const v = readOnlyView(desired, world);
  if (!founds && (isMajorityLost(v) || isElectionStuck(v))) return cluster;
  // Nobody can read the rows until an FE has a free connection.
  const asked = electing.filter(({ host }) => isRunning(machines.get(host.address), 'starrocks-fe'));
  if (asked.every(({ host, fe }) => isAtConnectionLimit({ node_answers }, nodeKey(host.address, fe.name))))
    return cluster;
  const id = feData(leader)?.state.joined_cluster_id || (feData(leader)?.cluster_id ?? 'new');
  const frontends = electing.map((one): FrontendRow => {
    const { host, fe } = one;
    const role = observes(one) ? 'OBSERVER' : host.address === leader ? 'LEADER' : 'FOLLOWER';
    const row = newFrontendRow(host.address, fe.ports.edit_log_port, role, id);
    const version = versionOf(machines.get(host.address), row, fe, desired.version);
    const name = feData(host.address)?.node_name ?? row.name;
    return { ...row, name, version, last_heartbeat: 'now', join: true };
  });
  return knownValue({
    answering_fe: leader,
    leader,
    frontends,
    backends: knownBackends(desired, machines),
    has_tablets: founds ? knownValue(false) : NOT_READ,
    root_lacks_password: false,
    deploy_user_missing: false,
    ...(founds && sqlStateOfNewCluster(desired)),
  });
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
        const version = versionOf(machine, row, be, desired.version);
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
