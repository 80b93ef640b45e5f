import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import { updateMachine } from './build-world.ts';
import { settingAssignmentKeys } from './by-sql/settings.ts';
import { worldAfterHeartbeats } from './cluster-model.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  imagesShortOfJournal,
  type MutableRunProgress,
  metadataImagesByFrontend,
  observedReleases,
} from './cluster-view.ts';
import type { SafetyGate } from './gates/gates.ts';
import { type MachineOperation, machineOperationDefinition } from './machine-operations.ts';
import { isDown, isServing } from './nodes/node-state.ts';
import { nodeHostAndPort, type ServicePlacement } from './nodes/placement.ts';
import { releaseInVersion } from './releases/image-releases.ts';
import { forgetDriftOfStoppedNodes } from './settings/setting-drift.ts';
import { type BlacklistStatement, type SqlStatement, sqlStatementDefinition } from './sql-operations.ts';
import { nodeKey, type World } from './world.ts';

/** One action of a run: an operation on a machine (machine-operations.ts), or an SQL statement (sql-operations.ts). */
export type Operation = MachineOperation | { readonly kind: 'sql'; readonly statement: SqlStatement };

/** Statements that name a node, and nothing else. */
type NodeStatementKind = Exclude<
  Extract<SqlStatement, { readonly port: number }>['kind'],
  'moveBackend' | 'setLocation' | BlacklistStatement['kind']
>;

export const sqlOperationForNode = (
  node: Pick<ServicePlacement, 'host' | 'service'>,
  kind: NodeStatementKind,
): Operation => ({
  kind: 'sql',
  statement: { kind, ...nodeHostAndPort(node) },
});

/** Returns a phrase such as `starting starrocks-be` or `adding the follower 10.0.0.3`, for "in the middle of …". */
export function operationText(operation: Operation): string {
  const [{ nameInErrors }, about] =
    operation.kind === 'sql'
      ? [sqlStatementDefinition(operation.statement), operation.statement]
      : [machineOperationDefinition(operation), operation];
  return `${nameInErrors} ${'service' in about ? about.service : 'port' in about ? about.host : ''}`.trimEnd();
}

/** Returns the safety checks that must pass right before these operations, in any step that contains them. */
export const gatesOfOperations = (operations: readonly Operation[]): readonly SafetyGate[] =>
  operations.flatMap(operation => {
    const gate = operation.kind === 'sql' ? undefined : machineOperationDefinition(operation).gate?.(operation);
    return gate ?? [];
  });

/** Whether a later run can safely repeat the operation after a broken connection. */
export const isRepeatable = (operation: Operation): boolean =>
  operation.kind === 'sql' || machineOperationDefinition(operation).repeatable !== false;

type StoppingOperation = Extract<Operation, { readonly graceful?: true }>;

/** Whether the operation stops a service, even if only for a moment. */
export const stopsService = (operation: Operation): operation is StoppingOperation =>
  operation.kind !== 'sql' && machineOperationDefinition(operation).stopsService === true;

/** Returns the service that the operation stops, even if only for a moment; null if it stops none. */
export const serviceStoppedBy = (
  operation: Operation,
): { readonly host: string; readonly service: ServiceName } | null =>
  stopsService(operation) ? { service: 'starrocks-fe', ...operation } : null;

/** Returns the world right after the operation. `worldAfterHeartbeats` adds how the cluster reacts. */
export function worldAfterOperation(operation: Operation, desired: ClusterJson, world: World): World {
  if (operation.kind === 'sql') {
    const { statement } = operation;
    return world.cluster.known ? sqlStatementDefinition(statement).worldAfter(world, statement, desired) : world;
  }
  const { machineAfter } = machineOperationDefinition(operation);
  const stopped = serviceStoppedBy(operation);
  const changed = forgetDriftOfStoppedNodes(
    updateMachine(world, operation.host, machine => machineAfter(machine, operation, desired)),
    key => stopped !== null && key === nodeKey(stopped.host, stopped.service),
  );
  if (stopped?.service !== 'starrocks-fe') return changed;
  // An FE keeps changed settings and its blacklist in memory only: after a restart, it has the values of its fe.conf,
  // and an empty blacklist.
  const { [stopped.host]: _, ...switches } = changed.upgrade_overrides_by_fe;
  const { [stopped.host]: __, ...blacklists } = changed.blacklists_by_fe ?? {};
  const { [stopped.host]: ___, ...leaderWritesImages } = changed.leader_writes_images_by_fe ?? {};
  const answers = withoutErrorAnswer(changed.node_answers, nodeKey(stopped.host, stopped.service));
  return {
    ...changed,
    node_answers: answers,
    upgrade_overrides_by_fe: switches,
    leader_writes_images_by_fe: leaderWritesImages,
    ...(changed.blacklists_by_fe !== undefined && { blacklists_by_fe: blacklists }),
  };
}

/** Forgets the error with which an FE has answered: its connections end with its process. */
function withoutErrorAnswer(answers: World['node_answers'], key: string): World['node_answers'] {
  if (answers[key]?.error === undefined) return answers;
  const { error: _, ...answer } = answers[key];
  return { ...answers, [key]: answer };
}

/** Returns the world after all operations and the cluster's reaction. Updates `progress` as a live run would. */
export function worldAfterOperations(
  operations: readonly Operation[],
  desired: ClusterJson,
  world: World,
  progress: MutableRunProgress,
): World {
  let worldNow = world;
  let pending: MachineOperation[] = [];

  for (const operation of operations) {
    if (operation.kind === 'sql') {
      worldNow = worldAfterMachineOperations(pending, desired, worldNow);
      pending = [];
    }

    recordOperationInRunProgress(progress, operation, worldNow);
    if (operation.kind === 'sql') worldNow = worldAfterOperation(operation, desired, worldNow);
    else pending.push(operation);
  }

  return worldAfterHeartbeats(desired, worldAfterMachineOperations(pending, desired, worldNow));
}

/** A wave can have thousands of these operations. Each sees only its own machine, or it would copy the record of all. */
function worldAfterMachineOperations(
  operations: readonly MachineOperation[],
  desired: ClusterJson,
  world: World,
): World {
  if (operations.length === 0) return world;

  const hosts = { ...world.hosts };
  let worldNow = world;
  for (const operation of operations) {
    const machine = hosts[operation.host];
    const ownHost = machine === undefined ? {} : { [operation.host]: machine };
    worldNow = worldAfterOperation(operation, desired, { ...worldNow, hosts: ownHost });
    Object.assign(hosts, worldNow.hosts);
  }

  return { ...worldNow, hosts };
}

/** The states in which an operation can leave the machines and the cluster. */
export interface OperationOutcomes {
  /** The state after the operation has completed, whether or not the run got its answer. */
  readonly worldIfDone: World;
  /** The possible states if the connection breaks during the operation. The first is the state before the operation. */
  readonly statesIfCutOff: readonly World[];
}

export function operationOutcomes(operation: Operation, desired: ClusterJson, world: World): OperationOutcomes {
  const worldIfDone = worldAfterHeartbeats(desired, worldAfterOperation(operation, desired, world));
  if (operation.kind === 'sql') {
    const { statement } = operation;
    return {
      worldIfDone,
      statesIfCutOff: [world, ...(sqlStatementDefinition(statement).statesIfCutOff?.(world, statement) ?? [])],
    };
  }
  const machine = world.hosts[operation.host];
  if (machine?.known !== true) return { worldIfDone, statesIfCutOff: [world] };
  const between = machineOperationDefinition(operation).statesIfCutOff?.(machine.value, operation, desired) ?? [];
  const worlds = between.map(one =>
    worldAfterHeartbeats(
      desired,
      updateMachine(world, operation.host, () => one),
    ),
  );
  return { worldIfDone, statesIfCutOff: [world, ...worlds] };
}

/**
 * Records in the run's progress the effects of the operation that the world does not show.
 * @param world right before the operation
 */
export function recordOperationInRunProgress(progress: MutableRunProgress, operation: Operation, world: World): void {
  const { hosts_prepared_for_reboot = [] } = progress;
  // Mark the node as started by this run. Simulated rows have no real start time, so none is saved for comparison.
  if (operation.kind === 'restart')
    progress.started_nodes[nodeKey(operation.host, operation.service)] = { start_time: null };
  if (operation.kind === 'activate' && operation.expected_digest !== null)
    progress.redefined_nodes = [...(progress.redefined_nodes ?? []), nodeKey(operation.host, operation.service)];
  if (operation.kind === 'planReboot' || operation.kind === 'endReboot')
    progress.hosts_prepared_for_reboot = hosts_prepared_for_reboot;
  if (operation.kind === 'stop') progress.has_stopped_node = true;
  if (operation.kind === 'asideStorage' || operation.kind === 'forgetDisks')
    progress.emptied_backends = new Set(progress.emptied_backends).add(nodeKey(operation.host, operation.service));
  if (operation.kind === 'runCommand')
    progress.hosts_prepared_for_reboot = [...hosts_prepared_for_reboot, operation.host];
  if (operation.kind === 'writeRecovery' && operation.phase === null) progress.has_ended_recovery = true;
  if (operation.kind === 'writeLoads') progress.load_record = operation.record;
  if (operation.kind !== 'sql') return;
  const { statement } = operation;
  for (const { id, source } of 'jobs' in statement ? statement.jobs : []) {
    const tries = (progress.load_statements?.[id]?.tries ?? 0) + 1;
    progress.load_statements = { ...progress.load_statements, [id]: { tries, progress: source?.progress ?? '' } };
  }
  if (statement.kind === 'createImage')
    progress.images_before_checkpoint = {
      ...progress.images_before_checkpoint,
      [statement.phase]: statement.phase === 'before' ? metadataImagesByFrontend(world) : imagesShortOfJournal(world),
    };
  if (statement.kind === 'setSettings' && statement.is_first_trial)
    progress.tried_setting_assignments = [
      ...(progress.tried_setting_assignments ?? []),
      ...settingAssignmentKeys(statement),
    ];
}

/**
 * Returns the operations that stop this FE, changed so that no client is cut off: the FE finishes its queries, and a
 * leader hands over first. Only for an FE that stops alone, because the other FEs must serve its clients meanwhile.
 */
export function withGracefulExit(v: ClusterView, node: FeNode, operations: readonly Operation[]): readonly Operation[] {
  const leads = node.row?.role === 'LEADER';
  if (
    isDown(node) ||
    !runsReleaseAtLeast(node, leads ? FIRST_RELEASE_BY_FEATURE.leaderDrains : FIRST_RELEASE_BY_FEATURE.followerDrains)
  )
    return operations;
  return [
    ...leaderTransferOperations(v, node),
    ...operations.map(one => (stopsService(one) ? { ...one, graceful: true as const } : one)),
  ];
}

/** Returns the statement with which this FE hands its leadership over; [] if it does not lead, or cannot do that. */
export function leaderTransferOperations(v: ClusterView, node: FeNode): readonly Operation[] {
  if (node.row?.role !== 'LEADER' || !runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.transferLeader)) return [];
  const next = v.frontends.find(canLead);
  return next === undefined ? [] : [sqlOperationForNode(next, 'transferLeader')];
}

/**
 * Returns the statement that certainly makes another FE the leader; [] if this FE does not lead, or none can follow it.
 * `TRANSFER LEADER` needs a new release, and a cluster that is not on object storage.
 */
export function leaderReplacementOperations(v: ClusterView, node: FeNode): readonly Operation[] {
  const next = v.frontends.find(one => canLead(one) && one.service.role === 'follower');
  if (node.row?.role !== 'LEADER' || next === undefined) return [];
  const hasSql =
    v.desired.shared_data === undefined && runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.transferLeader);
  return [sqlOperationForNode(next, hasSql ? 'transferLeader' : 'replaceLeader')];
}

/**
 * Whether the node runs this release or a later one. The release that the leader shows may be outdated, so the
 * container's image tag must agree.
 */
export function runsReleaseAtLeast(node: ClusterNode, lowest: string): boolean {
  // The build of a branch may be older than the release in its tag.
  if (node.row?.version != null && releaseInVersion(node.row.version) === null) return false;

  const { reported, tagged } = observedReleases(node);
  const releases = [reported, tagged].filter(release => release !== null);
  return releases.length > 0 && releases.every(release => isAtLeast(release, lowest));
}

const canLead = (node: FeNode): boolean => node.row?.role === 'FOLLOWER' && isServing(node);
