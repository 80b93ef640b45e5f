import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { forcedRestartReasons } from '#compiler/emit/kept-digests.ts';
import { renderSize } from '#compiler/rules/size.ts';
import type { Problem } from '../../base/error.ts';
import { blacklistEntriesForBackend, frontendsWithUnknownBlacklist } from '../world/blacklists.ts';
import {
  type BeNode,
  blacklistedBackends,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  hasLostData,
  isComputeNode,
  isContainerRunning,
  isFrontend,
  isNodeUp,
  staleFiles,
  unhealthyTabletBaseline,
} from '../world/cluster-view.ts';
import { type DataMove, pendingDataMoves } from '../world/data-moves.ts';
import type { SafetyGate } from '../world/gates.ts';
import { whyNodeDoesNotCount } from '../world/health/cluster-health.ts';
import { gatesOfOperations, type Operation, sqlOperationForNode } from '../world/operation.ts';
import { undeclaredStorageFolders } from '../world/placement.ts';
import type { PlannerDecision, PostponedChange, Step } from '../world/step.ts';
import type { Container, MemoryChange } from '../world/world.ts';

/** A planner rule: returns what to do next in the cluster, or null to let the next rule decide. */
export type Rule = (v: ClusterView) => PlannerDecision | null;

export const runStepsDecisionOrNull = (title: string, steps: readonly Step[]): PlannerDecision | null =>
  steps.length > 0 ? { kind: 'wave', title, steps } : null;

/** A declared service, and the container with its name on the machine. */
interface ServiceOnHost {
  readonly host: CompiledHost;
  readonly service: { readonly name: ServiceName; readonly digest: string };
  readonly container: Container | null;
}

export const nodeStep = (
  node: Pick<ServiceOnHost, 'host' | 'service'>,
  action: Step['action'],
  reason: string,
  operations: readonly Operation[],
  gates: readonly SafetyGate[] = [],
): Step => ({
  action,
  host: node.host.address,
  service: node.service.name,
  reason,
  operations,
  gates: [...gates, ...gatesOfOperations(operations)],
  outage: null,
});

/** A step about a machine as a whole, or about the cluster if `host` is null. */
export const machineStep = (
  host: string | null,
  action: Step['action'],
  reason: string,
  operations: readonly Operation[],
  gates: readonly SafetyGate[] = [],
  outage: string | null = null,
): Step => ({ action, host, service: null, reason, operations, gates, outage });

export const composeUpOperation = (node: ServiceOnHost): Operation => ({
  kind: 'activate',
  host: node.host.address,
  service: node.service.name,
  expects: node.container?.digest ?? null,
  digest: node.service.digest,
});

/**
 * Returns the operations that give the node its declared definition. Data that belongs in other folders moves first.
 */
export function moveDataAndComposeUpOperations(node: ClusterNode): readonly Operation[] {
  const folders = pendingDataMoves(node.service, node.machine);
  const { host, service } = observedContainerRef(node);
  const expects = node.container?.digest ?? null;
  return folders.length === 0
    ? [composeUpOperation(node)]
    : [{ kind: 'moveData', host, service, expects, folders }, composeUpOperation(node)];
}

export const addBackendOperation = (node: BeNode): Operation =>
  sqlOperationForNode(node, isComputeNode(node) ? 'addComputeNode' : 'addBackend');

/** Returns the action, reason and operations with which a rolling restart restarts one node. */
export type RestartStrategy = (node: ClusterNode) => Pick<Step, 'action' | 'reason' | 'operations'>;

export const restartWithNewContainerDefinition =
  (v: ClusterView): RestartStrategy =>
  node => {
    const moves = pendingDataMoves(node.service, node.machine);
    const about =
      moves.length === 0
        ? ({ action: 'restart', reason: describeNodeChange(v, node) } as const)
        : ({ action: 'move', reason: describeDataMoves(moves) } as const);
    return { ...about, operations: moveDataAndComposeUpOperations(node) };
  };

/** Names where the data goes: `its data moves to /data1/be`. */
export const describeDataMoves = (moves: readonly DataMove[]): string =>
  `its data moves to ${moves.map(({ to }) => to).join(' and ')}`;

/**
 * Describes why the node restarts: changed container values, changed settings or files, and storage that it gives up.
 */
export function describeNodeChange(v: ClusterView, node: ClusterNode): string {
  const { key, service, container } = node;
  const left = container === null ? [] : undeclaredStorageFolders(service, container);
  const without = left.length === 0 ? '' : `; it no longer uses ${left.join(' and ')} (no tablets there)`;
  const known = [v.world.changed_definitions?.[key], changeOfFiles(v, node)].filter(one => one !== undefined);
  if (known.length > 0) return `${known.join(', ')}${without}`;
  const memory = v.world.memory_changes?.[key];
  return `${memory?.from === undefined ? 'its definition differs' : describeMemoryChange(memory)}${without}`;
}

function changeOfFiles({ world }: ClusterView, { host, service, machine }: ClusterNode): string | undefined {
  const stale = new Set(machine === null ? [] : staleFiles(host, machine));
  const own = host.files.filter(file => file.service === service.name && stale.has(file.path)).map(file => file.path);
  const settings = own.map(path => world.changed_settings?.[`${host.address}/${path}`]);
  if (own.length > 0 && !settings.includes(undefined)) return settings.join(', ');
  const forced = forcedRestartReasons(service.name);
  if (forced.length > 0) return forced.join(', ');
  return own.length === 0 ? undefined : `${own.join(', ')} ${own.length === 1 ? 'differs' : 'differ'}`;
}

/** Describes a change of a container's memory limit, such as `memory limit 2G → 5G`. */
export const describeMemoryChange = ({ before, after }: MemoryChange): string =>
  `memory limit ${[before, after].map(bytes => (bytes === 0 ? 'none' : renderSize(bytes))).join(' → ')}`;

export const restartExistingContainer: RestartStrategy = node => ({
  action: 'restart',
  reason: 'requested for this run',
  operations: [restartOperation(node)],
});

export const restartStep = (
  node: ClusterNode,
  roll: RestartStrategy,
  gates: readonly SafetyGate[],
  outage: string | null,
): Step => {
  const { action, reason, operations } = roll(node);
  return { ...nodeStep(node, action, reason, operations, gates), outage };
};

/** Identifies the observed container by its digest, so that the host can refuse any other one. */
export const observedContainerRef = (node: ServiceOnHost) => ({
  host: node.host.address,
  service: node.service.name,
  expects: node.container?.digest ?? '',
});

/** Restarts the existing container, without applying any change from cluster.yaml. */
export const restartOperation = (node: ClusterNode): Operation => ({ kind: 'restart', ...observedContainerRef(node) });

export const stopOperation = (node: ServiceOnHost): Operation => ({ kind: 'stop', ...observedContainerRef(node) });

export const removeContainerOperation = (node: ServiceOnHost): Operation => ({
  kind: 'removeContainer',
  ...observedContainerRef(node),
});

/** Uploads the compiled folder of the host. */
export const uploadFilesOperation = ({ address, digest }: CompiledHost): Operation => ({
  kind: 'stage',
  host: address,
  digest,
});

export const pullImageOperation = ({ address }: CompiledHost, image: string): Operation => ({
  kind: 'pull',
  host: address,
  image,
});

/** FEs stop in the order of this number: observers, followers, and then the leader. */
export const frontendStopOrder = ({ rows }: ClusterView, { row, host }: FeNode): number =>
  row?.role === 'OBSERVER' ? 0 : host.address === rows?.leader ? 2 : 1;

/**
 * Decides what to do when a safety check blocks a step. Waits up to `limit` seconds if a node or tablet is recovering,
 * so that the check may pass later. Otherwise postpones the step, because the wait would never end.
 */
export function waitOrPostpone(
  v: ClusterView,
  node: ClusterNode,
  reason: string,
  limit: number,
  what = 'restarted',
): PlannerDecision {
  const recovering = [...v.frontends, ...v.backends].filter(
    other =>
      other.machine !== null &&
      isContainerRunning(other) &&
      other.row !== null &&
      (!isNodeUp(other, v.memory) || (other !== node && mayCatchUp(v, other))) &&
      !hasLostData(other),
  );
  const tablets_left = isKeptOut(v) ? 0 : (v.rows?.unhealthy_tablets ?? 0) - unhealthyTabletBaseline(v);
  if (recovering.length > 0 || tablets_left > 0 || blacklistsSettle(v)) {
    return {
      kind: 'wait',
      reason: `${node.key} may be ${what}`,
      hosts: recovering.map(other => other.host.address),
      service: null,
      limit_seconds: limit,
      ...(tablets_left > 0 && { tablets_left }),
    };
  }
  return postponeChanges([closedGateProblem(node, reason, what)]);
}

/** Whether the node is an FE that does not count for the majority, for a reason that needs no person. */
const mayCatchUp = (v: ClusterView, node: FeNode | BeNode): boolean =>
  isFrontend(node) && whyNodeDoesNotCount(v, node)?.check.costsFrontend === 'vote';

/**
 * Whether a run or a person keeps a working BE blacklisted. It misses every new write, so waiting cannot make its
 * tablets healthy.
 */
const isKeptOut = (v: ClusterView): boolean =>
  blacklistedBackends(v).some(
    node => isNodeUp(node, v.memory) && blacklistEntriesForBackend(v.world, node).some(({ by }) => by !== 'starrocks'),
  );

/**
 * Whether a wait may clear the blacklists: an FE's list is still unread, or has an automatic entry for a healthy BE.
 */
const blacklistsSettle = (v: ClusterView): boolean =>
  frontendsWithUnknownBlacklist(v.world).length > 0 ||
  blacklistedBackends(v).some(
    node => isNodeUp(node, v.memory) && blacklistEntriesForBackend(v.world, node).some(({ by }) => by === 'starrocks'),
  );

/** Like `waitOrPostpone`, for several nodes. The first node must be the one most likely to pass its safety check. */
export function waitOrPostponeNodes<N extends ClusterNode>(
  v: ClusterView,
  nodes: readonly N[],
  why: (node: N) => string,
  { limit, what }: { readonly limit: number; readonly what?: string },
): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;
  const answer = waitOrPostpone(v, first, why(first), limit, what);
  return answer.kind === 'blocked'
    ? postponeChanges(nodes.map(node => closedGateProblem(node, why(node), what)))
    : answer;
}

const closedGateProblem = (node: ClusterNode, reason: string, what = 'restarted'): Problem =>
  nodeProblem(
    node,
    'E_GATE',
    `${node.service.name} on ${node.host.address} cannot be ${what} now: ${reason}.`,
    'Fix the nodes named here, then deploy again.',
  );

/** Builds a problem that was found while planning. `host` is null if it concerns the whole cluster. */
export const planProblem = (code: Problem['code'], host: string | null, message: string, hint: string): Problem => ({
  code,
  host,
  step: 'plan',
  message,
  hint,
});

export const nodeProblem = (node: ClusterNode, code: Problem['code'], message: string, hint: string): Problem =>
  planProblem(code, node.host.address, message, hint);

/** Ends the run before its first step if there are problems. */
export const refuseIfAnyProblems = (problems: readonly Problem[]): PlannerDecision | null =>
  problems.length > 0 ? { kind: 'blocked', problems } : null;

/** Ends the run before its first step. */
export const refuseWithNodeProblem = (
  node: ClusterNode,
  code: Problem['code'],
  message: string,
  hint: string,
): PlannerDecision => ({
  kind: 'blocked',
  problems: [nodeProblem(node, code, message, hint)],
});

/** Leaves these changes for a later run. A deploy goes on with the following rules; a repair command ends here. */
export const postponeChanges = (problems: readonly PostponedChange[]): PlannerDecision => ({
  kind: 'blocked',
  problems,
  optional: true,
});

/**
 * Tries the rules in order, and returns the first decision that does not postpone. If there is none, returns all
 * postponed changes as one decision, or null if no rule has decided anything.
 */
export function firstDecisionOfRules(rules: readonly Rule[], v: ClusterView): PlannerDecision | null {
  const waiting: PostponedChange[] = [];
  for (const rule of rules) {
    const answer = rule(v);
    if (answer === null) continue;
    if (answer.kind === 'blocked' && answer.optional === true) waiting.push(...answer.problems);
    // A wait carries the changes postponed so far, because the run may end there and must report them.
    else return answer.kind === 'wait' && waiting.length > 0 ? { ...answer, waiting } : answer;
  }
  return waiting.length === 0 ? null : postponeChanges(waiting);
}
