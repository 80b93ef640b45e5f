/** What a run of the program sees of the simulated cluster. */

import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import type { SimulatedClusterState } from '#deploy/planner/prove/fault.ts';
import {
  buildView,
  type ClusterView,
  EMPTY_RUN_PROGRESS,
  FULL_DEPLOY,
  type RunRequest,
  readOnlyView,
} from '#deploy/planner/world/cluster-view.ts';
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';
import { formerMetadataOf } from '#deploy/planner/world/nodes/former-frontends.ts';
import { isRunningOrRestarting } from '#deploy/planner/world/nodes/node-state.ts';
import { hasNoNodes } from '#deploy/planner/world/nodes/placement.ts';
import {
  hasReportedTablets,
  rowsToAbandon,
} from '#deploy/planner/world/recovery/backend-comparison.ts';
import { recoveringFrontend } from '#deploy/planner/world/recovery/lost-majority.ts';
import {
  canCompareVersions,
  endpointsOutsideRun,
  possibleQuorumWitnesses,
} from '#deploy/planner/world/recovery/recovery-facts.ts';
import type { RecoveryFacts } from '#deploy/planner/world/recovery/recovery-types.ts';
import { frontendsWithMetadata } from '#deploy/planner/world/recovery/surviving-metadata.ts';
import {
  IN_MAINTENANCE,
  isNodeResponding,
  type NodeAnswer,
  nodeKey,
  type World,
} from '#deploy/planner/world/world.ts';
import { machineOf } from '../../../unit/planner/plan/worlds.ts';
import { queryPortOfDefinition } from '../../declared.ts';
import { FRONTEND } from '../../words/nodes.ts';
import type { SimulatedCluster } from './cluster.ts';

const SQL_ERROR: NodeAnswer = {
  ...knownValue(false),
  error: { kind: 'other', text: 'Internal error' },
};
const SILENT = unknownWithReason('it does not answer');

/** Returns the removed services that a run finds: by their rows, or by their containers on declared machines. */
export function findLeavingHosts(cluster: SimulatedCluster): CompiledHost[] {
  const { desired, removed } = cluster.repository;
  if (removed.length === 0) return [];
  const isDeclared = ({ address }: CompiledHost) =>
    desired.hosts.some(one => one.address === address);
  // The run asks no FE on a removed machine before it has found that machine in the rows.
  const { cluster: rows } = observe(cluster, removed.filter(isDeclared)).world;
  const v = readOnlyView(desired, { ...observe(cluster, removed).world, cluster: rows });
  const found = [...v.leavingFrontends, ...v.leavingBackends].filter(
    ({ row, container, host }) => row !== null || (container !== null && isDeclared(host)),
  );
  const isFound = (service: object | null) => found.some(node => node.service === service);
  return removed
    .map(host => ({ ...host, fe: isFound(host.fe) ? host.fe : null, be: host.be.filter(isFound) }))
    .filter(host => !hasNoNodes(host));
}

/** Returns what a run sees that knows of these leaving hosts. */
export function observe(
  cluster: SimulatedCluster,
  leaving_hosts: readonly CompiledHost[] = findLeavingHosts(cluster),
  request: RunRequest = FULL_DEPLOY,
): SimulatedClusterState {
  const { desired, removed } = cluster.repository;
  const all = [...leaving_hosts, ...desired.hosts];
  const seen = new Set(
    all.flatMap(({ address, maintenance }) =>
      maintenance || cluster.away.has(address) ? [] : address,
    ),
  );
  const ofSeen = <T>(facts: Readonly<Record<string, T>> = {}) =>
    Object.fromEntries(Object.entries(facts).filter(([key]) => seen.has(key.split('/')[0] ?? '')));
  const hosts = all.map(({ address, maintenance }) => [
    address,
    seen.has(address)
      ? knownValue(machineAt(cluster, address))
      : maintenance
        ? IN_MAINTENANCE
        : SILENT,
  ]);
  const node_answers = ofSeen(cluster.world.node_answers);
  for (const address of seen) {
    const key = nodeKey(address, FRONTEND);
    if (isAskedAtWrongPort(cluster, address)) node_answers[key] = knownValue(false);
    if (cluster.frontendsRefusingSql.has(address) && isNodeResponding(node_answers, key))
      node_answers[key] = SQL_ERROR;
  }
  // A dropped FE answers, but cannot forward SHOW FRONTENDS to the leader.
  const isAnswered = all.some(
    ({ address, fe }) =>
      fe !== null &&
      isNodeResponding(node_answers, nodeKey(address, FRONTEND)) &&
      !cluster.isDropped(address),
  );
  const former = removed.filter(({ address }) =>
    desired.hosts.every(one => one.address !== address),
  );
  const formerFrontends = former.flatMap(({ address, fe }) => (fe === null ? [] : address));
  const world = cluster.tablets.shownIn({
    ...cluster.world,
    hosts: Object.fromEntries(hosts),
    cluster: isAnswered ? cluster.world.cluster : unknownWithReason('no FE answers'),
    leaving_hosts,
    former_addresses: former.map(({ address }) => address),
    unnamed_former_frontends: formerFrontends.filter(
      address => request.recovery?.lost.has(address) !== true,
    ),
    ...(!isAnswered && metadataOn(cluster, formerFrontends)),
    node_answers,
    upgrade_overrides_by_fe: ofSeen(cluster.world.upgrade_overrides_by_fe),
    blacklists_by_fe: ofSeen(cluster.world.blacklists_by_fe),
  });
  const view = () => buildView({ desired, world, request, progress: EMPTY_RUN_PROGRESS });
  const mayReturn = all.filter(
    ({ address }) => !seen.has(address) && cluster.away.get(address) !== 'dead',
  );
  return {
    world:
      request.intent === 'recover' ? { ...world, recovery: recoveryFacts(cluster, view()) } : world,
    downMachinesByAddress: Object.fromEntries(
      mayReturn.map(({ address }) => [address, machineOf(cluster.world, address)]),
    ),
  };
}

const isAskedAtWrongPort = ({ world, repository }: SimulatedCluster, address: string): boolean =>
  machineOf(world, address).containers.some(
    ({ service, digest }) =>
      service === FRONTEND &&
      queryPortOfDefinition(digest) !== repository.desired.fe_ports.query_port,
  );

function metadataOn(
  { repository, away, world }: SimulatedCluster,
  hosts: readonly string[],
): Pick<World, 'metadata_by_former_frontend'> {
  const answerOf = (host: string) =>
    away.has(host)
      ? SILENT
      : knownValue(formerMetadataOf(machineOf(world, host), repository.desired));
  return {
    metadata_by_former_frontend: Object.fromEntries(hosts.map(host => [host, answerOf(host)])),
  };
}

/** Answers the questions that `RecoveryObserver` would ask now, and no others. */
function recoveryFacts(cluster: SimulatedCluster, v: ClusterView): RecoveryFacts {
  if (canCompareVersions(v)) {
    const reporting = v.rows?.backends.filter(
      row => hasReportedTablets(row) && !rowsToAbandon(v).includes(row),
    );
    return { gap: knownValue(cluster.tablets.gapTo(new Set(reporting?.map(({ id }) => id)))) };
  }
  const survivor = recoveringFrontend(v);
  if (v.rows !== null || (survivor !== undefined && isRunningOrRestarting(survivor))) return {};
  const copies = frontendsWithMetadata(v);
  const asked = new Set(possibleQuorumWitnesses(v));
  const living =
    cluster.rows?.frontends.filter(({ host, alive }) => alive && host !== cluster.cutOff?.leader) ??
    [];
  const answering = living.filter(({ host }) => asked.has(host));
  const outside = endpointsOutsideRun(v).filter(
    ({ kind, host }) => kind === 'fe' && living.some(row => row.host === host),
  );
  const choices =
    survivor === undefined && copies.length > 1 ? copies.map(({ host }) => host.address) : [];
  return {
    roles_by_host: Object.fromEntries(answering.map(({ host, role }) => [host, role])),
    outsiders: copies.flatMap(({ host }) =>
      outside.map(one => ({ ...one, asked_from: host.address, state: 'alive' as const })),
    ),
    journal_ends_by_host: Object.fromEntries(
      choices.map(host => [host, knownValue(cluster.mountedJournalEnd(host))]),
    ),
  };
}

function machineAt(cluster: SimulatedCluster, address: string): ObservedMachine {
  const machine = withFullDisk(cluster, address, machineOf(cluster.world, address));
  const wasRestarted = cluster.restartedFrontends.has(address);
  if (
    !wasRestarted &&
    !cluster.frontendsRefusingSql.has(address) &&
    machine.containers.every(one => one.is_adopted !== true)
  )
    return machine;
  const shown = (one: Container): Container => ({
    ...one,
    ...(one.is_adopted === true && { health: 'none' }),
    // In the model, only time makes a container unhealthy.
    ...(one.is_adopted === true && one.health === 'unhealthy' && { has_outlasted_start: true }),
    ...(one.service === FRONTEND && wasRestarted && { restarts: one.restarts + 1 }),
  });
  const frontend = machine.containers.find(one => one.service === FRONTEND);
  const ports =
    frontend?.state === 'running' && frontend.health === 'healthy'
      ? [cluster.repository.desired.fe_ports.http_port, queryPortOfDefinition(frontend.digest)]
      : [];
  return {
    ...machine,
    containers: machine.containers.map(shown),
    be: withoutRecordsOfAdopted(machine),
    listeners: ports.map(port => ({ port, owner_process: 'java', service: FRONTEND })),
  };
}

/** Only our start script records that a BE had data. Of an adopted one, a run knows that only while it runs. */
function withoutRecordsOfAdopted({ be, containers }: ObservedMachine): ObservedMachine['be'] {
  const shown = containers.flatMap(({ service, is_adopted, state }) => {
    const data = be[service as ServiceName];
    if (is_adopted !== true || data === undefined) return [];
    const { lost_folders: _, ...withoutLoss } = data;
    return [
      [
        service,
        { ...(state === 'running' ? data : withoutLoss), joined_cluster_id: null },
      ] as const,
    ];
  });
  return { ...be, ...Object.fromEntries(shown) };
}

function withFullDisk(
  cluster: SimulatedCluster,
  address: string,
  machine: ObservedMachine,
): ObservedMachine {
  const path = cluster.fullFolders.get(address);
  if (path === undefined) return machine;
  const disks = [{ path, free_bytes: 4e9, total_bytes: 8e9, access: 'writable' } as const];
  const isDeclared = cluster.repository.desired.hosts.some(
    host => host.address === address && host.fe?.folders[0]?.host === path,
  );
  return isDeclared ? { ...machine, disks } : { ...machine, disks_of_old_folders: disks };
}
