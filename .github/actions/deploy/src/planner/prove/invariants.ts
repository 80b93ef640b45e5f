import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { worldAfterHeartbeats } from '../world/cluster-model.ts';
import { type FeData, hasMetadataOfDroppedFe } from '../world/disks/node-data.ts';
import { maxBackendsDown } from '../world/gates/stopping-backends.ts';
import {
  isTimedOutAnswer,
  majority,
  missesHeartbeats,
  newestHeartbeat,
} from '../world/nodes/member-rows.ts';
import {
  isProxyOrMonitoringService,
  nodeHostAndPort,
  servicePlacementsOf,
} from '../world/nodes/placement.ts';
import { type BackendRow, type FrontendRow, isBackendAt } from '../world/nodes/status-rows.ts';
import { type Operation, serviceStoppedBy, worldAfterOperation } from '../world/operation.ts';
import { type Step, stepTitle } from '../world/step.ts';
import {
  errorAnswerOf,
  findReachedMachine,
  isNodeResponding,
  nodeKey,
  type World,
} from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';
import { skippedEntryViolations } from './journal-invariants.ts';
import { wronglyResumedLoads } from './load-invariants.ts';
import { metadataViolations } from './metadata-invariants.ts';
import {
  hasUncomparedBackends,
  isOutOfServiceForRecovery,
  recoveryViolations,
} from './recovery-invariants.ts';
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
  if (isOutOfServiceForRecovery(truth.world))
    return steps.flatMap(step => stepViolations(desired, truth, step));

  const isOutageAllowed = desired.allow_outage && steps.some(({ outage }) => outage !== null);
  // The stop of the leader for an outage is part of that outage.
  const stepsOutsideOutage = isOutageAllowed
    ? steps.filter(({ outage, action }) => outage === null && !['halt', 'wake'].includes(action))
    : steps;
  const quorumLosses = quorumViolations(desired, truth, stepsOutsideOutage);

  return [
    ...(quorumLosses.length > 0 ? quorumLosses : leaderLosesMajority(truth, steps)),
    ...quorumViolationsWithoutRows(desired, truth, stepsOutsideOutage),
    ...replicaViolations(desired, truth, stepsOutsideOutage),
    ...computeNodeViolations(desired, truth, stepsOutsideOutage),
    ...parallelJoinViolations(desired, truth, steps),
    ...parallelDataLossViolations(steps),
    ...steps.flatMap(step => stepViolations(desired, truth, step)),
    ...upgradeOrderViolations(desired, truth, steps),
    ...wronglyResumedLoads(desired, truth.world, operationsOf(steps)),
  ];
}

const operationsOf = (steps: readonly Step[]): Operation[] =>
  steps.flatMap(step => [...step.operations]);

function parallelDataLossViolations(steps: readonly Step[]): string[] {
  const losses = operationsOf(steps).filter(({ kind }) => kind === 'forgetDisks');
  return losses.length > 1 ? ['two BEs give up their data at the same time'] : [];
}

/** Running nodes that these operations stop or blacklist, even if only for a moment. */
function nodesTakenDown(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  operations: readonly Operation[],
): Set<string> {
  return new Set(
    operations.flatMap(operation => {
      if (operation.kind === 'reboot' || operation.kind === 'runCommand')
        return nodesRunningOn(world, operation.host);

      const node = serviceStoppedBy(operation);
      if (node === null) return nodesBlacklistedByOperation(desired, world, operation);

      const { host, service } = node;
      const containers = findReachedMachine(world.hosts, host)?.containers ?? [];
      const isRunning = containers.some(
        container => container.service === service && container.state === 'running',
      );
      return isRunning ? [nodeKey(host, service)] : [];
    }),
  );
}

/** Returns the running nodes on a machine. A reboot ends them, and so may a person's command that updates Docker. */
function nodesRunningOn(world: World, host: string): string[] {
  const answer = world.hosts[host];
  const containers = answer?.known === true ? answer.value.containers : [];
  return containers
    .filter(({ state, service }) => state === 'running' && !isProxyOrMonitoringService(service))
    .map(({ service }) => nodeKey(host, service));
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
const followersDroppedBeforeStop = (operations: readonly Operation[]): ReadonlySet<string> =>
  new Set(
    operations.flatMap((operation, index) => {
      if (operation.kind !== 'sql' || operation.statement.kind !== 'dropFollower') return [];

      const { host } = operation.statement;
      const next = operations[index + 1];
      return next?.kind === 'stop' && next.host === host && next.service === 'starrocks-fe'
        ? [host]
        : [];
    }),
  );

/** Returns the followers that still vote after these steps, and those among them that work now. */
function votersOf(
  truth: SimulatedClusterState,
  frontends: readonly FrontendRow[],
  steps: readonly Step[],
): { readonly voters: FrontendRow[]; readonly up: FrontendRow[] } {
  const dropped = followersDroppedBeforeStop(operationsOf(steps));
  const voters = frontends.filter(row => votes(row) && !dropped.has(row.host));

  const newest = newestHeartbeat(frontends);
  const up = voters.filter(
    row => row.join && works(truth, nodeKey(row.host, 'starrocks-fe'), row, newest),
  );
  return { voters, up };
}

function quorumViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const { cluster } = truth.world;
  if (!cluster.known) return [];

  const { voters, up } = votersOf(truth, cluster.value.frontends, steps);
  const stoppedKeys = nodesTakenDown(desired, truth, operationsOf(steps));
  const isStopped = ({ host }: FrontendRow): boolean =>
    stoppedKeys.has(nodeKey(host, 'starrocks-fe'));
  const left = up.filter(row => !isStopped(row)).length;
  const needed = majority(voters.length);

  if (left === up.length || up.length < needed) return [];
  if (left < needed)
    return [
      `the quorum of followers is lost: ${left} of ${voters.length} would be up, and ${needed} are needed`,
    ];

  const failedChecks = ({ host }: FrontendRow) =>
    failedChecksOfFrontend(desired, truth.world, host, 'mounted');
  const sound = up.filter(row => failedChecks(row).length === 0);
  const soundLeft = sound.filter(row => !isStopped(row)).length;
  // An FE that only lags, or has a wrong clock, still acknowledges the journal.
  const takesVote = up.some(
    row => isStopped(row) && failedChecks(row).every(check => check.stopsJournal !== true),
  );

  return !takesVote || soundLeft >= needed
    ? []
    : [
        `the quorum rests on followers that fail a health check: ${soundLeft} of ${voters.length} would be sound`,
      ];
}

/** Like `quorumViolations`, for FEs that lead and follow but show no rows, because they have no free connection. */
function quorumViolationsWithoutRows(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const { world } = truth;
  if (world.cluster.known) return [];

  const voters = servicePlacementsOf(desired.hosts).frontends.filter(({ host }) => {
    const fe = (
      findReachedMachine(world.hosts, host.address) ?? truth.downMachinesByAddress[host.address]
    )?.fe;
    return fe === undefined || fe.role === 'FOLLOWER';
  });
  const up = voters.filter(({ key }) => errorAnswerOf(world, key)?.role !== undefined);
  const stoppedKeys = nodesTakenDown(desired, truth, operationsOf(steps));
  const left = up.filter(({ key }) => !stoppedKeys.has(key)).length;
  const needed = majority(voters.length);

  if (left === up.length || left >= needed) return [];
  return [
    `the quorum of followers is lost: ${left} of ${voters.length} would be up, and ${needed} are needed`,
  ];
}

/**
 * Reports a leader that may still run when these steps stop its majority, even in an outage that is allowed. It can
 * then publish a write that never reaches the journal, and the next leader loses an acknowledged one in its place.
 */
export function leaderLosesMajority(
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const { cluster } = truth.world;
  if (!cluster.known) return [];

  const { frontends, leader } = cluster.value;
  const { voters, up } = votersOf(truth, frontends, steps);
  if (up.every(row => row.host !== leader) || up.length < majority(voters.length)) return [];

  const stopsOf = (step: Step, host: string | null): Operation[] =>
    step.operations.filter(operation => {
      const stopped = serviceStoppedBy(operation);
      if (operation.kind === 'runCommand') return operation.host === host;
      return stopped?.service === 'starrocks-fe' && stopped.host === host;
    });
  const waitsForLeaderStop = (step: Step, index: number): boolean => {
    if (step.waitsForEarlierSteps !== true) return false;

    const leaderStops = steps.slice(0, index).flatMap(earlierStep => stopsOf(earlierStep, leader));
    return leaderStops.at(-1)?.kind === 'stop';
  };

  const stepsUnderLeader = steps.filter((step, index) => !waitsForLeaderStop(step, index));
  const left = up.filter(
    ({ host }) =>
      host === leader || stepsUnderLeader.every(step => stopsOf(step, host).length === 0),
  );
  return left.length < majority(voters.length) ? ['the leader loses its quorum while it runs'] : [];
}

/**
 * Reports followers that join together in a cluster that holds data, where they must join one after the other. An FE
 * with empty metadata registers itself if root has no password.
 */
function parallelJoinViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const { cluster, hosts } = truth.world;
  if (!cluster.known) return [];

  const { frontends, backends, has_tablets, root_lacks_password } = cluster.value;
  const isClusterEmpty =
    has_tablets.known && !has_tablets.value && backends.every(row => row.tablet_num === 0);
  if (isClusterEmpty) return [];

  const registersItself = desired.password_env === null || root_lacks_password;
  const declaredRoles = new Map(desired.hosts.map(host => [host.address, host.fe?.role]));
  const addedHosts = new Set(
    operationsOf(steps).flatMap(operation => {
      if (operation.kind === 'sql')
        return operation.statement.kind === 'addFollower' ? [operation.statement.host] : [];

      const starts = operation.kind === 'activate' || operation.kind === 'restart';
      if (!registersItself || !starts || operation.service !== 'starrocks-fe') return [];

      const isEmpty = findReachedMachine(hosts, operation.host)?.fe.metadata === 'empty';
      return isEmpty && declaredRoles.get(operation.host) === 'follower' ? [operation.host] : [];
    }),
  );
  for (const { host } of frontends) addedHosts.delete(host);

  const joiningCount =
    addedHosts.size + frontends.filter(row => isJoiningFollower(truth.world, row)).length;
  return addedHosts.size > 0 && joiningCount > 1
    ? [`${joiningCount} followers join at the same time`]
    : [];
}

/** Whether the follower is registered and started, and the leader has not heard of it yet. */
function isJoiningFollower({ hosts }: World, row: FrontendRow): boolean {
  if (row.role === 'OBSERVER' || row.last_heartbeat !== null) return false;

  const machine = findReachedMachine(hosts, row.host);
  if (machine === undefined || hasMetadataOfDroppedFe(machine.fe, row)) return false;

  const container = machine.containers.find(({ service }) => service === 'starrocks-fe');
  return container?.state === 'running' || container?.state === 'restarting';
}

interface ReplicaHolder {
  readonly key: string;
  readonly location: CompiledHost['location'];
  readonly row: BackendRow;
  /** The BE has lost a storage folder. */
  readonly lacksData: boolean;
}

/** Returns the declared and the leaving BEs that are members, except those that are drained. */
function replicaHolders(
  desired: ClusterJson,
  world: World,
  backends: readonly BackendRow[],
): ReplicaHolder[] {
  const holdsReplicas = (row: BackendRow): boolean =>
    row.is_compute_node !== true && (!row.system_decommissioned || row.tablet_num !== 0);
  const rowsByHost = Map.groupBy(backends.filter(holdsReplicas), row => row.host);
  const placements = [desired.hosts, world.leaving_hosts].flatMap(
    hosts => servicePlacementsOf(hosts).backends,
  );

  return placements.flatMap(({ key, host, service }) => {
    const port = service.ports.heartbeat_service_port;
    const row = rowsByHost.get(host.address)?.find(({ heartbeat_port }) => heartbeat_port === port);
    const lacksData =
      findReachedMachine(world.hosts, host.address)?.be[service.name]?.lost_folders !== undefined;
    return row === undefined ? [] : [{ key, location: host.location, row, lacksData }];
  });
}

function replicaViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const { cluster } = truth.world;
  if (!cluster.known) return [];

  const stoppedKeys = nodesTakenDown(desired, truth, operationsOf(steps));
  const holders = replicaHolders(desired, truth.world, cluster.value.backends);
  const newest = newestHeartbeat(cluster.value.backends);
  const stopping = holders.filter(
    ({ key, row }) => stoppedKeys.has(key) && works(truth, key, row, newest),
  );
  if (stopping.length === 0) return [];

  const down = holders.filter(
    ({ key, row, lacksData }) =>
      !works(truth, key, row, newest) ||
      ((lacksData || isBlacklisted(truth.world, row)) && !stoppedKeys.has(key)),
  );
  const away = [...down, ...stopping];

  const anywhere = maxBackendsDown(desired.default_replication_num);
  const isOneLocation =
    anywhere > 0 && away.every(({ location }) => location === stopping[0]?.location);
  const allowed = Math.max(
    anywhere,
    isOneLocation ? (desired.max_unavailable ?? anywhere) : anywhere,
  );
  const locations = new Set(stopping.map(({ location }) => location));

  const idsOf = (backends: readonly ReplicaHolder[]) => new Set(backends.map(({ row }) => row.id));
  const stoppingWithData = stopping.filter(({ lacksData }) => !lacksData);
  const violations = tabletViolations(truth, {
    stopping: idsOf(stoppingWithData),
    away: idsOf(away),
  });
  if (away.length > allowed)
    violations.push(
      `replicas are lost: ${away.length} BEs would be away, and replication allows ${allowed}`,
    );
  if (locations.size > 1)
    violations.push(`replicas are lost: BEs of ${locations.size} locations would be away together`);
  return violations;
}

/** Reports steps that leave a cluster on object storage without a working compute node: nobody could read data. */
function computeNodeViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const { cluster } = truth.world;
  if (!cluster.known || desired.shared_data === undefined) return [];

  const stoppedKeys = nodesTakenDown(desired, truth, operationsOf(steps));
  const newest = newestHeartbeat(cluster.value.backends);
  const working = servicePlacementsOf(desired.hosts).backends.filter(({ key, host, service }) => {
    const port = service.ports.heartbeat_service_port;
    const row = cluster.value.backends.find(backend =>
      isBackendAt(backend, { host: host.address, port }),
    );
    return (
      row?.is_compute_node === true &&
      works(truth, key, row, newest) &&
      !isBlacklisted(truth.world, row)
    );
  });

  return working.length > 0 && working.every(({ key }) => stoppedKeys.has(key))
    ? ['no compute node is left']
    : [];
}

/** Checks each operation in the world that the earlier operations of its step have left. */
function stepViolations(desired: ClusterJson, truth: SimulatedClusterState, step: Step): string[] {
  let world = truth.world;

  return step.operations.flatMap((operation, index) => {
    const violations = [
      ...(operation.kind === 'settle'
        ? liveSettingChangeViolations(desired, world, operation, step.operations.slice(0, index))
        : []),
      ...blacklistViolations(desired, world, operation),
      ...metadataViolations(desired, world, operation),
      ...skippedEntryViolations(world, operation),
      ...recoveryViolations(desired, world, operation, step),
      ...operationViolations(desired, { ...truth, world }, operation),
      ...(operation.kind === 'sql'
        ? statementViolations(desired, { ...truth, world }, operation, step)
        : []),
      ...interruptedJoinViolations(desired, truth, operation),
      ...unstartableFrontendViolations(desired, truth, operation),
    ];

    world = worldAfterOperation(operation, desired, world);
    return violations.map(violation => `${stepTitle(step)}: ${violation}`);
  });
}

function operationViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  operation: Operation,
): string[] {
  switch (operation.kind) {
    case 'activate':
    case 'restart':
      return [
        ...(operation.service === 'starrocks-fe'
          ? frontendStartViolations(desired, truth, operation.host)
          : []),
        ...wrongDataViolations(desired, truth, operation),
        ...(operation.kind === 'activate'
          ? incompleteDataCopyViolations(desired, truth, operation)
          : []),
        ...(operation.kind === 'activate'
          ? unmountedDiskViolations(desired, truth, operation)
          : []),
      ];
    case 'copyData':
    case 'moveData':
      return unmountedDiskViolations(desired, truth, operation);
    case 'leaveData':
      return earlyFolderRenameViolations(truth, operation);
    case 'asideMetadata':
      return metadataLossViolations(truth, operation.host);
    case 'forgetDisks':
      return dataLossViolations(desired, truth, operation);
    case 'asideStorage':
      return neededStorageViolations(desired, truth, operation);
    case 'reboot':
      return rebootViolations(truth, operation.host);
    default:
      return [];
  }
}

/** Reports an FE that works before the step, and whose start or boot a health check rules out. */
function unstartableFrontendViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  operation: Operation,
): string[] {
  const { kind } = operation;
  if (
    kind !== 'reboot' &&
    ((kind !== 'activate' && kind !== 'restart') || operation.service !== 'starrocks-fe')
  )
    return [];
  if (!isNodeResponding(world.node_answers, nodeKey(operation.host, 'starrocks-fe'))) return [];

  return failedChecksOfFrontend(
    desired,
    world,
    operation.host,
    kind === 'activate' ? 'declared' : 'mounted',
  )
    .filter(({ frontendLoses }) => frontendLoses === 'start')
    .map(
      ({ name }) => `an FE stops that could not start again, because it fails the check ${name}`,
    );
}

function rebootViolations({ world }: SimulatedClusterState, host: string): string[] {
  const answer = world.hosts[host];
  const isDue = answer?.known === true && answer.value.reboot_phase === 'due';

  const violations: string[] = [];
  if (!isDue) violations.push('a machine reboots that is not due, or has rebooted already');
  if (nodesRunningOn(world, host).length > 0) violations.push('a reboot cuts off a node that runs');
  return violations;
}

function frontendStartViolations(
  desired: ClusterJson,
  { world, downMachinesByAddress }: SimulatedClusterState,
  host: string,
): string[] {
  const fe = findReachedMachine(world.hosts, host)?.fe;
  const cluster = world.cluster.known ? world.cluster.value : null;

  if (fe?.metadata === 'whole') {
    const isDropped = cluster?.frontends.every(
      row => row.host !== host || hasMetadataOfDroppedFe(fe, row),
    );
    return isDropped ? ['an FE starts with metadata of a name that the cluster has dropped'] : [];
  }

  // Check the FE data of all machines, even unreachable ones: a record of former membership proves that a cluster
  // exists.
  const allFrontendData = [
    ...Object.values(world.hosts).flatMap(answer => (answer.known ? [answer.value.fe] : [])),
    ...Object.values(downMachinesByAddress).map(machine => machine.fe),
  ];
  const clusterExists =
    cluster !== null ||
    allFrontendData.some(
      data => data.metadata === 'whole' || data.state.joined_cluster_id !== null,
    );
  const bootstraps = (fe?.state.peers ?? []).length === 0 && host === desired.master_host;

  return clusterExists && bootstraps
    ? ['an FE with empty metadata and nobody to join bootstraps a second cluster']
    : [];
}

/**
 * Reports metadata that is moved aside while its FE is still joining. Checks the world before the step, because the
 * step itself stops that FE.
 */
function interruptedJoinViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  operation: Operation,
): string[] {
  if (operation.kind !== 'asideMetadata') return [];
  if (desired.hosts.every(host => host.address !== operation.host || host.fe === null)) return [];

  const machine = findReachedMachine(world.hosts, operation.host);
  const nodeAnswer = world.node_answers[nodeKey(operation.host, 'starrocks-fe')];
  if (machine === undefined || (nodeAnswer?.known === true && nodeAnswer.value)) return [];

  const { containers, fe } = machine;
  const isRunning = containers.some(
    ({ service, state }) => service === 'starrocks-fe' && state === 'running',
  );
  const isJoining = fe.metadata === 'partial' || fe.state.joining || fe.state.founding;
  return isRunning && isJoining && !fe.state.metadata_refused
    ? ['an FE that joins just now would be cut off']
    : [];
}

/**
 * Checks that this FE's metadata may be given up. The followers that keep theirs must be a majority of all voters, or
 * committed changes are lost.
 */
function metadataLossViolations(
  { world, downMachinesByAddress }: SimulatedClusterState,
  host: string,
): string[] {
  const ownAnswer = world.hosts[host];
  if (!world.cluster.known) {
    const hasMetadata = ownAnswer?.known === true && ownAnswer.value.fe.metadata === 'whole';
    return hasMetadata ? ['metadata is moved aside while no leader says whose it is'] : [];
  }

  const voters = world.cluster.value.frontends.filter(votes);
  if (!voters.some(row => row.host === host)) return [];

  const lacksMetadata = (row: FrontendRow, fe: FeData | undefined): boolean =>
    fe?.metadata !== 'whole' || hasMetadataOfDroppedFe(fe, row);
  // This FE has no usable metadata that could get lost.
  if (
    ownAnswer?.known === true &&
    voters.every(row => row.host !== host || lacksMetadata(row, ownAnswer.value.fe))
  )
    return [];

  const intact = voters.filter(row => {
    if (row.host === host) return false;

    const answer = world.hosts[row.host];
    const machine = answer?.known === true ? answer.value : downMachinesByAddress[row.host];
    return !lacksMetadata(row, machine?.fe);
  });

  return intact.length >= majority(voters.length)
    ? []
    : [`${intact.length} of ${voters.length} followers would keep their metadata`];
}

/**
 * Checks that a BE's empty folders may be given up: other BEs must have their tablets, unless a person says that the
 * data is lost anyway.
 */
function dataLossViolations(
  desired: ClusterJson,
  { world }: SimulatedClusterState,
  { host, service, folders }: Extract<Operation, { kind: 'forgetDisks' }>,
): string[] {
  const data = findReachedMachine(world.hosts, host)?.be[service];
  const isOnlyUnmounted = data?.lost_folders?.some(
    ({ unmounted, path }) => unmounted && folders.includes(path),
  );
  if (isOnlyUnmounted === true) return ['a disk that is merely unmounted is given up'];

  if (desired.hosts.some(({ address, disks_lost }) => address === host && disks_lost === true))
    return [];
  if (data?.storage === 'empty')
    return ['a BE gives up all its data, and nobody has said that it is lost'];
  if (!world.cluster.known) return ['data is given up while no leader says who else has it'];

  const { backends } = world.cluster.value;
  const newest = newestHeartbeat(backends);
  const placements = [desired.hosts, world.leaving_hosts].flatMap(
    hosts => servicePlacementsOf(hosts).backends,
  );
  const keyOf = (row: BackendRow): string =>
    placements.find(
      place =>
        place.host.address === row.host &&
        place.service.ports.heartbeat_service_port === row.heartbeat_port,
    )?.key ?? '';
  const ownRow = backends.find(row => keyOf(row) === nodeKey(host, service));

  const isAnotherAway = backends.some(
    row =>
      row !== ownRow &&
      row.is_compute_node !== true &&
      !(row.system_decommissioned && row.tablet_num === 0) &&
      !works({ world, downMachinesByAddress: {} }, keyOf(row), row, newest),
  );
  if (isAnotherAway) return ['data is given up while another BE is away'];

  const hasCopies = ownRow === undefined || areTabletsAlsoOn(world, ownRow, backends, 2);
  return hasCopies ? [] : ['data is given up that other BEs may not have'];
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
    .flatMap(hostList => servicePlacementsOf(hostList).backends)
    .flatMap(placement =>
      backends
        .filter(row => isBackendAt(row, nodeHostAndPort(placement)))
        .map(row => ({ placement, row })),
    );
  const ownMember = members.find(({ placement }) => placement.key === nodeKey(host, service));
  if (service === 'starrocks-cn' || (ownMember === undefined && hasUncomparedBackends(truth.world)))
    return [];

  const holders = members.filter(({ placement, row }) => {
    const data = findReachedMachine(hosts, row.host)?.be[placement.service.name];
    return (
      row !== ownMember?.row &&
      data?.lost_folders === undefined &&
      works(truth, placement.key, row, newest)
    );
  });
  const holderRows = holders.map(({ row }) => row);
  const hasCopies =
    ownMember !== undefined && areTabletsAlsoOn(truth.world, ownMember.row, holderRows);
  return hasCopies ? [] : ['data moves aside that no other BE is known to have'];
}

function statementViolations(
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
      const settled = worldAfterHeartbeats(desired, truth.world).cluster;
      return frontendDropViolations(
        truth,
        settled.known ? settled.value.frontends : frontends,
        statement.host,
        step,
      );
    }
    case 'addBackend':
      return secondRegistrationViolations(truth.world, backends, statement);
    case 'dropBackend': {
      const row = backends.find(backend => isBackendAt(backend, statement));
      // A dead BE gets no new tablets, even if it was never drained.
      const mayGetTablets = row?.system_decommissioned === false && row.alive;
      return (row?.tablet_num ?? 0) > 0 || mayGetTablets
        ? ['a BE is dropped before it is drained']
        : [];
    }
    case 'decommissionBackend': {
      const remaining = backends.filter(
        row =>
          row.is_compute_node !== true &&
          row.alive &&
          !row.system_decommissioned &&
          !isBackendAt(row, statement),
      );
      return remaining.length < desired.default_replication_num
        ? ['too few BEs are left for every replica']
        : [];
    }
    default:
      return [];
  }
}

function frontendDropViolations(
  { downMachinesByAddress }: SimulatedClusterState,
  frontends: readonly FrontendRow[],
  host: string,
  step: Step,
): string[] {
  const droppedRow = frontends.find(row => row.host === host);
  const otherVoters = frontends.filter(row => row !== droppedRow && votes(row));
  const upCount = otherVoters.filter(row => row.alive && row.join).length;

  const isRunning = droppedRow?.alive === true && downMachinesByAddress[host] === undefined;
  // With only two followers, the drop needs the vote of the FE that is dropped.
  const mustRun = otherVoters.length === 1 && followersDroppedBeforeStop(step.operations).has(host);

  const violations: string[] = [];
  if (mustRun && droppedRow?.role === 'LEADER') violations.push('the leader is dropped');
  if (isRunning && !mustRun)
    violations.push('an FE that runs is dropped, and answers from old metadata');
  if (upCount < majority(otherVoters.length))
    violations.push('an FE is dropped, and the others have no quorum');
  return violations;
}

/** Reports a BE that is added although the leader has its tablets under the former address of its machine. */
function secondRegistrationViolations(
  world: World,
  backends: readonly BackendRow[],
  { host, port }: { readonly host: string; readonly port: number },
): string[] {
  const machine = findReachedMachine(world.hosts, host);
  const formerAddresses = Object.values(machine?.differing_file_texts ?? {}).flatMap(
    text => /^HOST_IP=(\S+)$/m.exec(text)?.[1] ?? [],
  );
  const formerRow = backends.find(
    row => formerAddresses.includes(row.host) && row.heartbeat_port === port,
  );

  const hasData = Object.values(machine?.be ?? {}).some(data => data?.storage !== 'empty');
  const hasTablets = (formerRow?.tablet_num ?? 0) > 0;
  return hasData && hasTablets ? ['a BE with data is registered again, and loses its tablets'] : [];
}
