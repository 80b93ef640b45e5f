import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { groupBy } from '../../base/group-by.ts';
import { worldAfterHeartbeats } from '../world/cluster-model.ts';
import { type FeData, hasMetadataOfDroppedFe } from '../world/disks/node-data.ts';
import { maxBackendsDown } from '../world/gates/stopping-backends.ts';
import { isTimedOutAnswer, majority, missesHeartbeats, newestHeartbeat } from '../world/nodes/member-rows.ts';
import { isProxyOrMonitoringService, nodeHostAndPort, servicePlacementsOf } from '../world/nodes/placement.ts';
import { type BackendRow, type FrontendRow, isBackendAt } from '../world/nodes/status-rows.ts';
import { type Operation, serviceStoppedBy, worldAfterOperation } from '../world/operation.ts';
import { type Step, stepTitle } from '../world/step.ts';
import { errorAnswerOf, findReachedMachine, isNodeResponding, nodeKey, type World } from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';
import { wronglyResumedLoads } from './load-invariants.ts';
import { metadataViolations } from './metadata-invariants.ts';
import { hasUncomparedBackends, isOutOfServiceForRecovery, recoveryViolations } from './recovery-invariants.ts';
import {
  blacklistViolations,
  earlyFolderRenameViolations,
  incompleteDataCopyViolations,
  isBlacklisted,
  liveSettingChangeViolations,
  nodesBlacklistedByOperation,
  unmountedDiskViolations,
  upgradeOrderViolations,
  wrongDataViolations,
} from './step-invariants.ts';
import { areTabletsAlsoOn, tabletViolations } from './tablet-invariants.ts';
import { failedChecksOfFrontend } from './unfit-frontends.ts';

/** Returns one sentence for each safety invariant that running these steps in parallel would break; [] if none. */
export function invariantViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  if (isOutOfServiceForRecovery(truth.world)) return steps.flatMap(step => stepViolations(desired, truth, step));
  const isAllowed = desired.allow_outage && steps.some(({ outage }) => outage !== null);
  // The stop of the leader for an outage is part of that outage.
  const taken = isAllowed
    ? steps.filter(({ outage, action }) => outage === null && !['halt', 'wake'].includes(action))
    : steps;
  const lost = quorumLost(desired, truth, taken);
  return [
    ...(lost.length > 0 ? lost : leaderLosesMajority(truth, steps)),
    ...quorumLostWithoutRows(desired, truth, taken),
    ...replicasLost(desired, truth, taken),
    ...computeLost(desired, truth, taken),
    ...joinTogether(desired, truth, steps),
    ...(operationsOf(steps).filter(({ kind }) => kind === 'forgetDisks').length > 1
      ? ['two BEs give up their data at the same time']
      : []),
    ...steps.flatMap(step => stepViolations(desired, truth, step)),
    ...upgradeOrderViolations(desired, truth, steps),
    ...wronglyResumedLoads(desired, truth.world, operationsOf(steps)),
  ];
}

const operationsOf = (steps: readonly Step[]): Operation[] => steps.flatMap(step => [...step.operations]);

/** Running nodes that these operations stop or blacklist, even if only for a moment. */
function nodesTakenDown(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  operations: readonly Operation[],
): Set<string> {
  return new Set(
    operations.flatMap(operation => {
      if (operation.kind === 'reboot' || operation.kind === 'runCommand') return runningOn(world, operation.host);
      const node = serviceStoppedBy(operation);
      if (node === null) return nodesBlacklistedByOperation(desired, world, operation);
      const { host, service } = node;
      const answer = world.hosts[host];
      const runs =
        answer?.known === true &&
        answer.value.containers.some(one => one.service === service && one.state === 'running');
      return runs ? [nodeKey(host, service)] : [];
    }),
  );
}

/** Returns the running nodes on a machine. A reboot ends them, and so may a person's command that updates Docker. */
function runningOn(world: World, host: string): string[] {
  const answer = world.hosts[host];
  const containers = answer?.known === true ? answer.value.containers : [];
  return containers
    .filter(one => one.state === 'running' && !isProxyOrMonitoringService(one.service))
    .map(one => nodeKey(host, one.service));
}

/** Whether the node works: it has not failed to answer, the leader shows it alive, and it misses no heartbeats. */
function works(
  { world }: SimulatedClusterState,
  key: string,
  row: FrontendRow | BackendRow,
  newest: string | null,
): boolean {
  const answer = world.node_answers[key];
  const isSilent = isTimedOutAnswer(answer) || (answer?.known === true && !answer.value);
  return row.alive && !missesHeartbeats(row, newest) && !isSilent;
}

const votes = (row: FrontendRow): boolean => row.role !== 'OBSERVER' && row.last_heartbeat !== null;

/** Addresses of followers that these operations drop, and then stop at once. */
const droppedFirst = (operations: readonly Operation[]): ReadonlySet<string> =>
  new Set(
    operations.flatMap((operation, at) => {
      if (operation.kind !== 'sql' || operation.statement.kind !== 'dropFollower') return [];
      const { host } = operation.statement;
      const next = operations[at + 1];
      return next?.kind === 'stop' && next.host === host && next.service === 'starrocks-fe' ? [host] : [];
    }),
  );

function quorumLost(desired: ClusterJson, truth: SimulatedClusterState, steps: readonly Step[]): string[] {
  const { cluster } = truth.world;
  if (!cluster.known) return [];
  const dropped = droppedFirst(operationsOf(steps));
  const voters = cluster.value.frontends.filter(row => votes(row) && !dropped.has(row.host));
  const newest = newestHeartbeat(cluster.value.frontends);
  const up = voters.filter(row => row.join && works(truth, nodeKey(row.host, 'starrocks-fe'), row, newest));
  const operations = operationsOf(steps);
  const stops = nodesTakenDown(desired, truth, operations);
  const left = up.filter(row => !stops.has(nodeKey(row.host, 'starrocks-fe'))).length;
  const needed = majority(voters.length);
  if (left === up.length || up.length < needed) return [];
  if (left < needed)
    return [`the quorum of followers is lost: ${left} of ${voters.length} would be up, and ${needed} are needed`];
  const sound = up.filter(row => failedChecksOfFrontend(desired, truth.world, row.host, 'mounted').length === 0);
  const kept = sound.filter(row => !stops.has(nodeKey(row.host, 'starrocks-fe'))).length;
  // An FE that only lags, or has a wrong clock, still acknowledges the journal.
  const takesVote = up.some(
    ({ host }) =>
      stops.has(nodeKey(host, 'starrocks-fe')) &&
      failedChecksOfFrontend(desired, truth.world, host, 'mounted').every(check => check.stopsJournal !== true),
  );
  return !takesVote || kept >= needed
    ? []
    : [`the quorum rests on followers that fail a health check: ${kept} of ${voters.length} would be sound`];
}

/** Like `quorumLost`, for FEs that lead and follow but show no rows, because they have no free connection. */
function quorumLostWithoutRows(desired: ClusterJson, truth: SimulatedClusterState, steps: readonly Step[]): string[] {
  const { world } = truth;
  if (world.cluster.known) return [];
  const voters = servicePlacementsOf(desired.hosts).frontends.filter(({ host }) => {
    const fe = (findReachedMachine(world.hosts, host.address) ?? truth.downMachinesByAddress[host.address])?.fe;
    return fe === undefined || fe.role === 'FOLLOWER';
  });
  const up = voters.filter(({ key }) => errorAnswerOf(world, key)?.role !== undefined);
  const stops = nodesTakenDown(desired, truth, operationsOf(steps));
  const [left, needed] = [up.filter(({ key }) => !stops.has(key)).length, majority(voters.length)];
  if (left === up.length || left >= needed) return [];
  return [`the quorum of followers is lost: ${left} of ${voters.length} would be up, and ${needed} are needed`];
}

/**
 * Reports a leader that may still run when these steps stop its majority, even in an outage that is allowed. It can
 * then publish a write that never reaches the journal, and the next leader loses an acknowledged one in its place.
 */
export function leaderLosesMajority(truth: SimulatedClusterState, steps: readonly Step[]): string[] {
  const { cluster } = truth.world;
  if (!cluster.known) return [];
  const { frontends, leader } = cluster.value;
  const dropped = droppedFirst(operationsOf(steps));
  const voters = frontends.filter(row => votes(row) && !dropped.has(row.host));
  const newest = newestHeartbeat(frontends);
  const up = voters.filter(row => row.join && works(truth, nodeKey(row.host, 'starrocks-fe'), row, newest));
  if (up.every(row => row.host !== leader) || up.length < majority(voters.length)) return [];
  const stopsOf = (step: Step, host: string | null): Operation[] =>
    step.operations.filter(operation => {
      const stopped = serviceStoppedBy(operation);
      if (operation.kind === 'runCommand') return operation.host === host;
      return stopped?.service === 'starrocks-fe' && stopped.host === host;
    });
  const isLeaderDown = (step: Step, at: number): boolean =>
    step.waitsForEarlierSteps === true &&
    steps
      .slice(0, at)
      .flatMap(one => stopsOf(one, leader))
      .at(-1)?.kind === 'stop';
  const beside = steps.filter((step, at) => !isLeaderDown(step, at));
  const left = up.filter(({ host }) => host === leader || beside.every(step => stopsOf(step, host).length === 0));
  return left.length < majority(voters.length) ? ['the leader loses its quorum while it runs'] : [];
}

/**
 * Reports followers that join together in a cluster that holds data, where they must join one after the other. An FE
 * with empty metadata registers itself if root has no password.
 */
function joinTogether(desired: ClusterJson, truth: SimulatedClusterState, steps: readonly Step[]): string[] {
  const { cluster, hosts } = truth.world;
  if (!cluster.known) return [];
  const { frontends, backends, has_tablets, root_lacks_password } = cluster.value;
  if (has_tablets.known && !has_tablets.value && backends.every(row => row.tablet_num === 0)) return [];
  const alone = desired.password_env === null || root_lacks_password;
  const declared = new Map(desired.hosts.map(host => [host.address, host.fe?.role]));
  const added = new Set(
    operationsOf(steps).flatMap(operation => {
      if (operation.kind === 'sql') return operation.statement.kind === 'addFollower' ? [operation.statement.host] : [];
      const starts = operation.kind === 'activate' || operation.kind === 'restart';
      if (!alone || !starts || operation.service !== 'starrocks-fe') return [];
      const answer = hosts[operation.host];
      const isEmpty = answer?.known === true && answer.value.fe.metadata === 'empty';
      return isEmpty && declared.get(operation.host) === 'follower' ? [operation.host] : [];
    }),
  );
  for (const { host } of frontends) added.delete(host);
  const coming = frontends.filter(row => {
    const answer = hosts[row.host];
    if (row.role === 'OBSERVER' || row.last_heartbeat !== null) return false;
    if (answer?.known !== true || hasMetadataOfDroppedFe(answer.value.fe, row)) return false;
    const container = answer.value.containers.find(one => one.service === 'starrocks-fe');
    return container?.state === 'running' || container?.state === 'restarting';
  });
  const joining = added.size + coming.length;
  return added.size > 0 && joining > 1 ? [`${joining} followers join at the same time`] : [];
}

function replicasLost(desired: ClusterJson, truth: SimulatedClusterState, steps: readonly Step[]): string[] {
  const { cluster } = truth.world;
  if (!cluster.known) return [];
  const stops = nodesTakenDown(desired, truth, operationsOf(steps));
  const holding = groupBy(
    cluster.value.backends.filter(
      row => row.is_compute_node !== true && (!row.system_decommissioned || row.tablet_num !== 0),
    ),
    row => row.host,
  );
  const places = [desired.hosts, truth.world.leaving_hosts].flatMap(hosts => servicePlacementsOf(hosts).backends);
  const declared = places.flatMap(({ key, host, service }) => {
    const port = service.ports.heartbeat_service_port;
    const row = holding.get(host.address)?.find(one => one.heartbeat_port === port);
    const lacksData = findReachedMachine(truth.world.hosts, host.address)?.be[service.name]?.lost_folders !== undefined;
    return row === undefined ? [] : [{ key, location: host.location, row, lacksData }];
  });
  const newest = newestHeartbeat(cluster.value.backends);
  const hit = declared.filter(({ key, row }) => stops.has(key) && works(truth, key, row, newest));
  if (hit.length === 0) return [];
  const down = declared.filter(
    ({ key, row, lacksData }) =>
      !works(truth, key, row, newest) || ((lacksData || isBlacklisted(truth.world, row)) && !stops.has(key)),
  );
  const away = [...down, ...hit];
  const anywhere = maxBackendsDown(desired.default_replication_num);
  const isOneLocation = anywhere > 0 && away.every(({ location }) => location === hit[0]?.location);
  const allowed = Math.max(anywhere, isOneLocation ? (desired.max_unavailable ?? anywhere) : anywhere);
  const locations = new Set(hit.map(({ location }) => location));
  const idsOf = (all: typeof away) => new Set(all.map(({ row }) => row.id));
  return [
    ...tabletViolations(truth, { stopping: idsOf(hit.filter(one => !one.lacksData)), away: idsOf(away) }),
    ...(away.length > allowed
      ? [`replicas are lost: ${away.length} BEs would be away, and replication allows ${allowed}`]
      : []),
    ...(locations.size > 1 ? [`replicas are lost: BEs of ${locations.size} locations would be away together`] : []),
  ];
}

/** Reports steps that leave a cluster on object storage without a working compute node: nobody could read data. */
function computeLost(desired: ClusterJson, truth: SimulatedClusterState, steps: readonly Step[]): string[] {
  const { cluster } = truth.world;
  if (!cluster.known || desired.shared_data === undefined) return [];
  const stops = nodesTakenDown(desired, truth, operationsOf(steps));
  const newest = newestHeartbeat(cluster.value.backends);
  const working = servicePlacementsOf(desired.hosts).backends.filter(({ key, host, service }) => {
    const port = service.ports.heartbeat_service_port;
    const row = cluster.value.backends.find(one => isBackendAt(one, { host: host.address, port }));
    return row?.is_compute_node === true && works(truth, key, row, newest) && !isBlacklisted(truth.world, row);
  });
  return working.length > 0 && working.every(({ key }) => stops.has(key)) ? ['no compute node is left'] : [];
}

/** Checks each operation in the world that the earlier operations of its step have left. */
function stepViolations(desired: ClusterJson, truth: SimulatedClusterState, step: Step): string[] {
  let world = truth.world;
  return step.operations.flatMap((operation, at) => {
    const wrong = [
      ...(operation.kind === 'settle'
        ? liveSettingChangeViolations(desired, world, operation, step.operations.slice(0, at))
        : []),
      ...blacklistViolations(desired, world, operation),
      ...metadataViolations(desired, world, operation),
      ...recoveryViolations(desired, world, operation, step),
      ...wrongOperation(desired, { ...truth, world }, operation),
      ...(operation.kind === 'sql' ? wrongStatement(desired, { ...truth, world }, operation, step) : []),
      ...joinCutOff(desired, truth, operation),
      ...cannotComeBack(desired, truth, operation),
    ];
    world = worldAfterOperation(operation, desired, world);
    return wrong.map(what => `${stepTitle(step)}: ${what}`);
  });
}

function wrongOperation(desired: ClusterJson, truth: SimulatedClusterState, operation: Operation): string[] {
  switch (operation.kind) {
    case 'activate':
    case 'restart':
      return [
        ...(operation.service === 'starrocks-fe' ? wrongStart(desired, truth, operation.host) : []),
        ...wrongDataViolations(desired, truth, operation),
        ...(operation.kind === 'activate' ? incompleteDataCopyViolations(desired, truth, operation) : []),
        ...(operation.kind === 'activate' ? unmountedDiskViolations(desired, truth, operation) : []),
      ];
    case 'copyData':
    case 'moveData':
      return unmountedDiskViolations(desired, truth, operation);
    case 'leaveData':
      return earlyFolderRenameViolations(truth, operation);
    case 'asideMetadata':
      return metadataLost(truth, operation.host);
    case 'forgetDisks':
      return dataGivenUp(desired, truth, operation);
    case 'asideStorage':
      return neededStorageViolations(desired, truth, operation);
    case 'reboot':
      return wrongReboot(truth, operation.host);
    default:
      return [];
  }
}

/** Reports an FE that works before the step, and whose start or boot a health check rules out. */
function cannotComeBack(desired: ClusterJson, { world }: SimulatedClusterState, operation: Operation): string[] {
  const { kind } = operation;
  if (kind !== 'reboot' && ((kind !== 'activate' && kind !== 'restart') || operation.service !== 'starrocks-fe'))
    return [];
  if (!isNodeResponding(world.node_answers, nodeKey(operation.host, 'starrocks-fe'))) return [];
  return failedChecksOfFrontend(desired, world, operation.host, kind === 'activate' ? 'declared' : 'mounted')
    .filter(({ frontendLoses }) => frontendLoses === 'start')
    .map(({ name }) => `an FE stops that could not start again, because it fails the check ${name}`);
}

function wrongReboot({ world }: SimulatedClusterState, host: string): string[] {
  const answer = world.hosts[host];
  const due = answer?.known === true && answer.value.reboot_phase === 'due';
  return [
    ...(due ? [] : ['a machine reboots that is not due, or has rebooted already']),
    ...(runningOn(world, host).length > 0 ? ['a reboot cuts off a node that runs'] : []),
  ];
}

function wrongStart(
  desired: ClusterJson,
  { world, downMachinesByAddress }: SimulatedClusterState,
  host: string,
): string[] {
  const answer = world.hosts[host];
  const fe = answer?.known === true ? answer.value.fe : undefined;
  const cluster = world.cluster.known ? world.cluster.value : null;
  if (fe?.metadata === 'whole') {
    const dropped = cluster?.frontends.every(row => row.host !== host || hasMetadataOfDroppedFe(fe, row));
    return dropped ? ['an FE starts with metadata of a name that the cluster has dropped'] : [];
  }
  // Check the FE data of all machines, even unreachable ones: a record of former membership proves that a cluster
  // exists.
  const all = [
    ...Object.values(world.hosts).flatMap(one => (one.known ? [one.value.fe] : [])),
    ...Object.values(downMachinesByAddress).map(machine => machine.fe),
  ];
  const founded = cluster !== null || all.some(one => one.metadata === 'whole' || one.state.joined_cluster_id !== null);
  const alone = (fe?.state.peers ?? []).length === 0 && host === desired.master_host;
  return founded && alone ? ['an FE with empty metadata and nobody to join bootstraps a second cluster'] : [];
}

/**
 * Reports metadata that is moved aside while its FE is still joining. Checks the world before the step, because the
 * step itself stops that FE.
 */
function joinCutOff(desired: ClusterJson, { world }: SimulatedClusterState, operation: Operation): string[] {
  if (operation.kind !== 'asideMetadata') return [];
  if (desired.hosts.every(host => host.address !== operation.host || host.fe === null)) return [];
  const answer = world.hosts[operation.host];
  const answers = world.node_answers[nodeKey(operation.host, 'starrocks-fe')];
  if (answer?.known !== true || (answers?.known === true && answers.value)) return [];
  const { containers, fe } = answer.value;
  const runs = containers.some(one => one.service === 'starrocks-fe' && one.state === 'running');
  const arrives = fe.metadata === 'partial' || fe.state.joining || fe.state.founding;
  return runs && arrives && !fe.state.metadata_refused ? ['an FE that joins just now would be cut off'] : [];
}

/**
 * Checks that this FE's metadata may be given up. The followers that keep theirs must be a majority of all voters, or
 * committed changes are lost.
 */
function metadataLost({ world, downMachinesByAddress }: SimulatedClusterState, host: string): string[] {
  const own = world.hosts[host];
  if (!world.cluster.known) {
    const whole = own?.known === true && own.value.fe.metadata === 'whole';
    return whole ? ['metadata is moved aside while no leader says whose it is'] : [];
  }
  const voters = world.cluster.value.frontends.filter(votes);
  if (!voters.some(row => row.host === host)) return [];
  const lost = (row: FrontendRow, fe: FeData | undefined): boolean =>
    fe?.metadata !== 'whole' || hasMetadataOfDroppedFe(fe, row);
  // This FE has no usable metadata that could get lost.
  if (own?.known === true && voters.every(row => row.host !== host || lost(row, own.value.fe))) return [];
  const intact = voters.filter(row => {
    if (row.host === host) return false;
    const answer = world.hosts[row.host];
    const machine = answer?.known === true ? answer.value : downMachinesByAddress[row.host];
    return !lost(row, machine?.fe);
  });
  return intact.length >= majority(voters.length)
    ? []
    : [`${intact.length} of ${voters.length} followers would keep their metadata`];
}

/**
 * Checks that a BE's empty folders may be given up: other BEs must have their tablets, unless a person says that the
 * data is lost anyway.
 */
function dataGivenUp(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service, folders }: Extract<Operation, { kind: 'forgetDisks' }>,
): string[] {
  const answer = world.hosts[host];
  const data = answer?.known === true ? answer.value.be[service] : undefined;
  if (data?.lost_folders?.some(one => one.unmounted && folders.includes(one.path)) === true) {
    return ['a disk that is merely unmounted is given up'];
  }
  if (desired.hosts.some(one => one.address === host && one.disks_lost === true)) return [];
  if (data?.storage === 'empty') return ['a BE gives up all its data, and nobody has said that it is lost'];
  if (!world.cluster.known) return ['data is given up while no leader says who else has it'];
  const { backends } = world.cluster.value;
  const newest = newestHeartbeat(backends);
  const places = [desired.hosts, world.leaving_hosts].flatMap(hosts => servicePlacementsOf(hosts).backends);
  const keyOf = (row: BackendRow) =>
    places.find(one => one.host.address === row.host && one.service.ports.heartbeat_service_port === row.heartbeat_port)
      ?.key ?? '';
  const own = backends.find(row => keyOf(row) === nodeKey(host, service));
  const sick = backends.some(
    row =>
      row !== own &&
      row.is_compute_node !== true &&
      !(row.system_decommissioned && row.tablet_num === 0) &&
      !works({ world, downMachinesByAddress: {} }, keyOf(row), row, newest),
  );
  if (sick) return ['data is given up while another BE is away'];
  return own === undefined || areTabletsAlsoOn(world, own, backends, 2)
    ? []
    : ['data is given up that other BEs may not have'];
}

/** Checks that a BE's data may move aside: another BE that works and has its data must have each of the tablets. */
function neededStorageViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  { host, service }: Extract<Operation, { kind: 'asideStorage' }>,
): string[] {
  const { cluster, hosts, leaving_hosts } = truth.world;
  if (!cluster.known) return ['data moves aside while no leader says who else has it'];
  const { backends } = cluster.value;
  const newest = newestHeartbeat(backends);
  const members = [desired.hosts, leaving_hosts]
    .flatMap(all => servicePlacementsOf(all).backends)
    .flatMap(placement =>
      backends.filter(row => isBackendAt(row, nodeHostAndPort(placement))).map(row => ({ placement, row })),
    );
  const own = members.find(({ placement }) => placement.key === nodeKey(host, service));
  if (service === 'starrocks-cn' || (own === undefined && hasUncomparedBackends(truth.world))) return [];
  const holders = members.filter(({ placement, row }) => {
    const data = findReachedMachine(hosts, row.host)?.be[placement.service.name];
    return row !== own?.row && data?.lost_folders === undefined && works(truth, placement.key, row, newest);
  });
  return own !== undefined &&
    areTabletsAlsoOn(
      truth.world,
      own.row,
      holders.map(({ row }) => row),
    )
    ? []
    : ['data moves aside that no other BE is known to have'];
}

function wrongStatement(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  operation: Extract<Operation, { kind: 'sql' }>,
  step: Step,
): string[] {
  const { statement } = operation;
  const { cluster } = truth.world;
  if (!cluster.known || !('host' in statement)) return [];
  const { frontends, backends } = cluster.value;
  switch (statement.kind) {
    case 'dropFollower':
    case 'dropObserver': {
      const now = worldAfterHeartbeats(desired, truth.world);
      const rows = now.cluster.known ? now.cluster.value.frontends : frontends;
      const row = rows.find(one => one.host === statement.host);
      const others = rows.filter(one => one !== row && votes(one));
      const up = others.filter(one => one.alive && one.join).length;
      // With only two followers, the drop needs the vote of the FE that is dropped.
      const mustRun = others.length === 1 && droppedFirst(step.operations).has(statement.host);
      return [
        ...(mustRun && row?.role === 'LEADER' ? ['the leader is dropped'] : []),
        ...(row?.alive === true && truth.downMachinesByAddress[statement.host] === undefined && !mustRun
          ? ['an FE that runs is dropped, and answers from old metadata']
          : []),
        ...(up < majority(others.length) ? ['an FE is dropped, and the others have no quorum'] : []),
      ];
    }
    case 'addBackend': {
      const answer = truth.world.hosts[statement.host];
      const machine = answer?.known === true ? answer.value : null;
      const before = Object.values(machine?.differing_file_texts ?? {}).flatMap(
        text => /^HOST_IP=(\S+)$/m.exec(text)?.[1] ?? [],
      );
      const hasData = Object.values(machine?.be ?? {}).some(data => data?.storage !== 'empty');
      const old = backends.find(row => before.includes(row.host) && row.heartbeat_port === statement.port);
      return hasData && (old?.tablet_num ?? 0) > 0 ? ['a BE with data is registered again, and loses its tablets'] : [];
    }
    case 'dropBackend': {
      const row = backends.find(one => isBackendAt(one, statement));
      // A dead BE gets no new tablets, even if it was never drained.
      return (row?.tablet_num ?? 0) > 0 || (row?.system_decommissioned === false && row.alive)
        ? ['a BE is dropped before it is drained']
        : [];
    }
    case 'decommissionBackend': {
      const left = backends.filter(
        one => one.is_compute_node !== true && one.alive && !one.system_decommissioned && !isBackendAt(one, statement),
      );
      return left.length < desired.default_replication_num ? ['too few BEs are left for every replica'] : [];
    }
    default:
      return [];
  }
}
