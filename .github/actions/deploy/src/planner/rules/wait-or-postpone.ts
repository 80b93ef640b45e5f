import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { type Advice, DEPLOY, way, worded } from '#compiler/health/way-out.ts';
import { blacklistEntriesForBackend, frontendsWithUnknownBlacklist } from '../world/blacklists.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  blacklistedBackends,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isFrontend,
} from '../world/cluster-view.ts';
import type { GateNodes } from '../world/gates/gate-subjects.ts';
import { findStopObstacle } from '../world/gates/stopping-backends.ts';
import { whyNodeDoesNotCount } from '../world/health/cluster-health.ts';
import { adviceForAbsentMachine, adviceForUnhealthyMember, DIAGNOSE } from '../world/node-advice.ts';
import { isContainerRunning, isServing, lacksData } from '../world/node-state.ts';
import { awaitsTabletReport } from '../world/other-replicas.ts';
import { type Refusal, stopProblem } from '../world/refusal.ts';
import { countUnhealthyTablets } from '../world/replica-map.ts';
import type { PlannerDecision, TimeoutKey } from '../world/step.ts';
import { postponeChanges } from './rule.ts';
import { waitUntil } from './wait-limit.ts';

/**
 * Decides what to do when a safety check blocks a step. Waits up to the timeout `limit` if a node is recovering,
 * so that the check may pass later. Otherwise postpones the step, because the wait would never end.
 */
export function waitOrPostpone(
  v: ClusterView,
  node: ClusterNode,
  reason: string,
  limit: TimeoutKey,
  what = 'restarted',
): PlannerDecision {
  const recovering = [...v.frontends, ...v.backends].filter(
    other =>
      isContainerRunning(other) &&
      other.row !== null &&
      (!isServing(other) || (other !== node && mayCatchUp(v, other))) &&
      !lacksData(other),
  );
  if (recovering.length > 0 || blacklistsSettle(v))
    return { ...waitUntil(v, limit, `${node.key} may be ${what}`, recovering), service: null };
  return postponeChanges([closedGateProblem(v, node, reason, what)]);
}

/** Returns a wait until the replicas are read or repaired. Its time limit starts again with each repaired tablet. */
export function awaitReplicas(v: ClusterView, reason: string, obstacle: string): PlannerDecision {
  const unhealthy = countUnhealthyTablets(v.world.replicas);
  return {
    ...waitUntil(v, 'be_ready', reason),
    replica_obstacle: obstacle,
    ...(unhealthy.known && { tablets_left: unhealthy.value }),
  };
}

/** Returns a wait if only unread or unhealthy replicas keep the BEs of this gate from stopping; otherwise null. */
export function awaitReplicasBeforeStop(v: ClusterView, gate: GateNodes, what = 'restarted'): PlannerDecision | null {
  const obstacle = findStopObstacle(v, gate);
  const mayEnd = obstacle?.kind === 'unread' || (obstacle?.kind === 'unhealthy' && !isBlacklistedOnPurpose(v));
  return mayEnd ? awaitReplicas(v, `${abbreviateList(gate.nodes, 3)} may be ${what}`, obstacle.reason) : null;
}

/** Whether the node serves but does not count yet, for a reason that needs no person. */
const mayCatchUp = (v: ClusterView, node: FeNode | BeNode): boolean =>
  isFrontend(node) ? whyNodeDoesNotCount(v, node)?.check.frontendLoses === 'vote' : awaitsTabletReport(node);

/**
 * Whether a run or a person keeps a working BE blacklisted. It misses every new write, so waiting cannot make its
 * tablets healthy.
 */
const isBlacklistedOnPurpose = (v: ClusterView): boolean =>
  blacklistedBackends(v).some(
    node => isServing(node) && blacklistEntriesForBackend(v.world, node).some(({ addedBy }) => addedBy !== 'starrocks'),
  );

/**
 * Whether a wait may clear the blacklists: an FE's list is still unread, or has an automatic entry for a healthy BE.
 */
const blacklistsSettle = (v: ClusterView): boolean =>
  frontendsWithUnknownBlacklist(v.world).length > 0 ||
  blacklistedBackends(v).some(
    node => isServing(node) && blacklistEntriesForBackend(v.world, node).some(({ addedBy }) => addedBy === 'starrocks'),
  );

/** Like `waitOrPostpone`, for several nodes. The first node must be the one most likely to pass its safety check. */
export function waitOrPostponeNodes<N extends ClusterNode>(
  v: ClusterView,
  nodes: readonly N[],
  why: (node: N) => string,
  what?: string,
): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;
  const answer = waitOrPostpone(v, first, why(first), 'be_ready', what);
  return answer.kind === 'blocked'
    ? postponeChanges(nodes.map(node => closedGateProblem(v, node, why(node), what)))
    : answer;
}

function closedGateProblem(v: ClusterView, node: ClusterNode, reason: string, what = 'restarted'): Refusal {
  const [frontends, backends] = [allFrontends(v), allBackends(v)];
  const others = (node.service.kind === 'fe' ? [...frontends, ...backends] : [...backends, ...frontends]).filter(
    other => other !== node,
  );
  const advice = adviceForUnhealthyMember(v, others) ?? (v.rows === null ? DIAGNOSE : adviceForTooFewNodes(v, node));
  const message = `${node.service.name} on ${node.host.address} cannot be ${what} now: ${reason}.`;
  return stopProblem(node, 'E_GATE', message, advice);
}

/** If a declared node of the same kind cannot join because its machine is away, no further machine is needed. */
function adviceForTooFewNodes(v: ClusterView, { service }: ClusterNode): Advice {
  const awaited = (service.kind === 'fe' ? v.frontends : v.backends).find(
    ({ row, machine, host }) => row === null && machine === null && !host.maintenance,
  );
  return awaited === undefined ? TOO_FEW_NODES : adviceForAbsentMachine(awaited.host, v);
}

const TOO_FEW_NODES = way`The cluster cannot do without it. ${worded({ edit: 'add-host' }, 'add a machine')} first, and ${DEPLOY}.`;
