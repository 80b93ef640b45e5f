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
import type { NodeRecordName } from './machines/node-records.ts';
import { isDown, isServing } from './nodes/node-state.ts';
import { nodeHostAndPort, type ServicePlacement } from './nodes/placement.ts';
import { releaseInVersion } from './releases/image-releases.ts';
import { forgetDriftOfStoppedNodes } from './settings/setting-drift.ts';
import {
  type BlacklistStatement,
  type SqlStatement,
  sqlStatementDefinition,
} from './sql-operations.ts';
import { nodeKey, type World } from './world.ts';

/** An action of a run: an operation on a machine (machine-operations.ts), or an SQL statement (sql-operations.ts). */
export type Operation =
  MachineOperation | { readonly kind: 'sql'; readonly statement: SqlStatement };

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
  if (operation.kind === 'sql')
    return phraseAbout(
      operation.statement,
      sqlStatementDefinition(operation.statement).nameInErrors,
    );

  const { nameInErrors } = machineOperationDefinition(operation);
  return phraseAbout(
    operation,
    typeof nameInErrors === 'string' ? nameInErrors : nameInErrors(operation),
  );
}

function phraseAbout(subject: SqlStatement | MachineOperation, action: string): string {
  if ('service' in subject) return `${action} ${subject.service}`;
  return 'port' in subject ? `${action} ${subject.host}` : action;
}

/** Returns the safety checks that must pass right before these operations, in any step that contains them. */
export const gatesOfOperations = (operations: readonly Operation[]): readonly SafetyGate[] =>
  operations.flatMap(operation => {
    const gate =
      operation.kind === 'sql'
        ? undefined
        : machineOperationDefinition(operation).gate?.(operation);
    return gate ?? [];
  });

/** Whether a later run can safely repeat the operation after a broken connection. */
export const isRepeatable = (operation: Operation): boolean =>
  operation.kind === 'sql' || machineOperationDefinition(operation).repeatable !== false;

export type RecordOperation<Name extends NodeRecordName> = Extract<
  Operation,
  { readonly kind: 'writeRecord'; readonly name: Name }
>;

/** Whether the operation writes or deletes this record of a node. */
export const writesRecord = <Name extends NodeRecordName>(
  operation: Operation,
  name: Name,
): operation is RecordOperation<Name> =>
  operation.kind === 'writeRecord' && operation.name === name;

type StoppingOperation = Extract<Operation, { readonly graceful?: true }>;

/** Whether the operation stops a service, even if only for a moment. */
export const stopsService = (operation: Operation): operation is StoppingOperation =>
  operation.kind !== 'sql' && machineOperationDefinition(operation).stopsService === true;

/** Returns the service that the operation stops, even if only for a moment; null if it stops none. */
export const serviceStoppedBy = (
  operation: Operation,
): { readonly host: string; readonly service: ServiceName } | null =>
  stopsService(operation) ? { service: 'starrocks-fe', ...operation } : null;

/** Whether the operation takes the leader role from the FE on this machine. */
export function changesLeader(operation: Operation, leaderAddress: string): boolean {
  if (operation.kind === 'sql')
    return ['transferLeader', 'replaceLeader'].includes(operation.statement.kind);

  const stopped = serviceStoppedBy(operation);
  return stopped?.service === 'starrocks-fe' && stopped.host === leaderAddress;
}

/** Returns the world right after the operation. `worldAfterHeartbeats` adds how the cluster reacts. */
export function worldAfterOperation(
  operation: Operation,
  desired: ClusterJson,
  world: World,
): World {
  if (operation.kind === 'sql') {
    const { statement } = operation;
    return world.cluster.known
      ? sqlStatementDefinition(statement).worldAfter(world, statement, desired)
      : world;
  }

  const { machineAfter } = machineOperationDefinition(operation);
  const stopped = serviceStoppedBy(operation);
  const changed = forgetDriftOfStoppedNodes(
    updateMachine(world, operation.host, machine => machineAfter(machine, operation, desired)),
    key => stopped !== null && key === nodeKey(stopped.host, stopped.service),
  );
  return stopped?.service === 'starrocks-fe'
    ? withoutFrontendMemory(changed, stopped.host)
    : changed;
}

/**
 * An FE keeps changed settings and its blacklist in memory only: after a restart, it has the values of its fe.conf, and
 * an empty blacklist.
 */
function withoutFrontendMemory(world: World, host: string): World {
  const { [host]: _, ...switches } = world.upgrade_overrides_by_fe;
  const { [host]: __, ...blacklists } = world.blacklists_by_fe ?? {};
  const { [host]: ___, ...leaderWritesImages } = world.leader_writes_images_by_fe ?? {};
  const answers = withoutErrorAnswer(world.node_answers, nodeKey(host, 'starrocks-fe'));

  return {
    ...world,
    node_answers: answers,
    upgrade_overrides_by_fe: switches,
    leader_writes_images_by_fe: leaderWritesImages,
    ...(world.blacklists_by_fe !== undefined && { blacklists_by_fe: blacklists }),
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

/**
 * Returns the world right after these operations, without the cluster's reaction. A wave can have thousands of them, so
 * each operation sees only its own machine: otherwise it would copy the record of all machines.
 */
export function worldAfterMachineOperations(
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

export function operationOutcomes(
  operation: Operation,
  desired: ClusterJson,
  world: World,
): OperationOutcomes {
  const worldIfDone = worldAfterHeartbeats(desired, worldAfterOperation(operation, desired, world));

  if (operation.kind === 'sql') {
    const { statement } = operation;
    return {
      worldIfDone,
      statesIfCutOff: [
        world,
        ...(sqlStatementDefinition(statement).statesIfCutOff?.(world, statement) ?? []),
      ],
    };
  }

  const machine = world.hosts[operation.host];
  if (machine?.known !== true) return { worldIfDone, statesIfCutOff: [world] };

  const { statesIfCutOff } = machineOperationDefinition(operation);
  const cutOffWorlds = (statesIfCutOff?.(machine.value, operation, desired) ?? [])
    .map(cutOffMachine => updateMachine(world, operation.host, () => cutOffMachine))
    .map(cutOffWorld => worldAfterHeartbeats(desired, cutOffWorld));
  return { worldIfDone, statesIfCutOff: [world, ...cutOffWorlds] };
}

/**
 * Records in the run's progress the effects of the operation that the world does not show.
 * @param world right before the operation
 */
export function recordOperationInRunProgress(
  progress: MutableRunProgress,
  operation: Operation,
  world: World,
): void {
  if (operation.kind === 'sql') recordStatement(progress, operation.statement, world);
  else recordMachineOperation(progress, operation);
}

function recordMachineOperation(progress: MutableRunProgress, operation: MachineOperation): void {
  switch (operation.kind) {
    case 'restart':
      // Simulated rows have no real start time, so none is saved for comparison.
      progress.started_nodes[nodeKey(operation.host, operation.service)] = { start_time: null };
      break;
    case 'activate':
      if (operation.expected_digest !== null)
        progress.redefined_nodes = [
          ...(progress.redefined_nodes ?? []),
          nodeKey(operation.host, operation.service),
        ];
      break;
    case 'planReboot':
    case 'endReboot':
      progress.hosts_prepared_for_reboot ??= [];
      break;
    case 'runCommand':
      progress.hosts_prepared_for_reboot = [
        ...(progress.hosts_prepared_for_reboot ?? []),
        operation.host,
      ];
      break;
    case 'stop':
      progress.has_stopped_node = true;
      break;
    case 'asideStorage':
    case 'forgetDisks':
      progress.emptied_backends = new Set(progress.emptied_backends).add(
        nodeKey(operation.host, operation.service),
      );
      break;
    case 'writeRecovery':
      if (operation.phase === null) progress.has_ended_recovery = true;
      break;
    case 'writeLoads':
      progress.load_record = operation.record;
      break;
    default:
      break;
  }
}

function recordStatement(
  progress: MutableRunProgress,
  statement: SqlStatement,
  world: World,
): void {
  const jobs = 'jobs' in statement ? statement.jobs : [];
  for (const { id, source } of jobs) {
    const tries = (progress.load_statements?.[id]?.tries ?? 0) + 1;
    progress.load_statements = {
      ...progress.load_statements,
      [id]: { tries, progress: source?.progress ?? '' },
    };
  }

  if (['dropFollower', 'dropObserver', 'dropBackend', 'dropComputeNode'].includes(statement.kind))
    progress.has_dropped_member = true;

  if (statement.kind === 'createImage')
    progress.images_before_checkpoint = {
      ...progress.images_before_checkpoint,
      [statement.phase]:
        statement.phase === 'before'
          ? metadataImagesByFrontend(world)
          : imagesShortOfJournal(world),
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
export function withGracefulExit(
  view: ClusterView,
  node: FeNode,
  operations: readonly Operation[],
): readonly Operation[] {
  const { leaderDrains, followerDrains } = FIRST_RELEASE_BY_FEATURE;
  const firstReleaseThatDrains = node.row?.role === 'LEADER' ? leaderDrains : followerDrains;
  if (isDown(node) || !runsReleaseAtLeast(node, firstReleaseThatDrains)) return operations;

  return [
    ...leaderTransferOperations(view, node),
    ...operations.map(operation =>
      stopsService(operation) ? { ...operation, graceful: true as const } : operation,
    ),
  ];
}

/** Returns the statement with which this FE hands its leadership over; [] if it does not lead, or cannot do that. */
export function leaderTransferOperations(view: ClusterView, node: FeNode): readonly Operation[] {
  if (
    node.row?.role !== 'LEADER' ||
    !runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.transferLeader)
  )
    return [];

  const successor = view.frontends.find(canLead);
  return successor === undefined ? [] : [sqlOperationForNode(successor, 'transferLeader')];
}

/**
 * Returns the statement that certainly makes another FE the leader; [] if this FE does not lead, or none can follow it.
 * `TRANSFER LEADER` needs a new release, and a cluster that is not on object storage.
 */
export function leaderReplacementOperations(view: ClusterView, node: FeNode): readonly Operation[] {
  const successor = view.frontends.find(
    frontend => canLead(frontend) && frontend.service.role === 'follower',
  );
  if (node.row?.role !== 'LEADER' || successor === undefined) return [];

  const canTransferBySql =
    view.desired.shared_data === undefined &&
    runsReleaseAtLeast(node, FIRST_RELEASE_BY_FEATURE.transferLeader);
  return [sqlOperationForNode(successor, canTransferBySql ? 'transferLeader' : 'replaceLeader')];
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
