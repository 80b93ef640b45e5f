import { abbreviateList } from '#compiler/base/message-text.ts';
import { type Advice, DEPLOY, way, worded } from '#compiler/base/way-out.ts';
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
import { whyNodeDoesNotCount } from '../world/health/frontend-failures.ts';
import {
  blacklistEntriesForBackend,
  frontendsWithUnknownBlacklist,
} from '../world/nodes/blacklists.ts';
import {
  adviceForAbsentMachine,
  adviceForUnhealthyMember,
  DIAGNOSE,
} from '../world/nodes/node-advice.ts';
import { isContainerRunning, isServing, lacksData } from '../world/nodes/node-state.ts';
import { type Refusal, stopProblem } from '../world/refusal.ts';
import { awaitsTabletReport } from '../world/replicas/other-replicas.ts';
import { countUnhealthyTablets } from '../world/replicas/replica-map.ts';
import type { PlannerDecision, TimeoutKey } from '../world/step.ts';
import { postponeChanges } from './rule.ts';
import { waitUntil } from './wait-limit.ts';

/**
 * Decides what to do when a safety check blocks a step. Waits up to the timeout `timeoutKey` if a node is recovering,
 * so that the check may pass later. Otherwise postpones the step, because the wait would never end.
 */
export function waitOrPostpone(
  view: ClusterView,
  node: ClusterNode,
  reason: string,
  timeoutKey: TimeoutKey,
  actionParticiple = 'restarted',
): PlannerDecision {
  const isRecovering = (other: FeNode | BeNode): boolean => {
    if (!isContainerRunning(other) || other.row === null || lacksData(other)) return false;
    return !isServing(other) || (other !== node && mayCatchUp(view, other));
  };
  const recoveringNodes = [...view.frontends, ...view.backends].filter(isRecovering);

  const waitMayHelp = recoveringNodes.length > 0 || mayBlacklistsSettle(view);
  if (!waitMayHelp)
    return postponeChanges([closedGateProblem(view, node, reason, actionParticiple)]);

  return {
    ...waitUntil(view, timeoutKey, `${node.key} may be ${actionParticiple}`, recoveringNodes),
    service: null,
  };
}

/** Returns a wait until the replicas are read or repaired. Its time limit starts again with each repaired tablet. */
export function awaitReplicas(
  view: ClusterView,
  reason: string,
  obstacle: string,
): PlannerDecision {
  const unhealthy = countUnhealthyTablets(view.world.replicas);
  return {
    ...waitUntil(view, 'be_ready', reason),
    replica_obstacle: obstacle,
    ...(unhealthy.known && { tablets_left: unhealthy.value }),
  };
}

/** Returns a wait if only unread or unhealthy replicas keep the BEs of this gate from stopping; otherwise null. */
export function awaitReplicasBeforeStop(
  view: ClusterView,
  gate: GateNodes,
  actionParticiple = 'restarted',
): PlannerDecision | null {
  const obstacle = findStopObstacle(view, gate);
  const waitMayHelp =
    obstacle?.kind === 'unread' ||
    (obstacle?.kind === 'unhealthy' && !isBlacklistedOnPurpose(view));
  if (!waitMayHelp) return null;

  return awaitReplicas(
    view,
    `${abbreviateList(gate.nodes, 3)} may be ${actionParticiple}`,
    obstacle.reason,
  );
}

/** Whether the node serves but does not count yet, for a reason that needs no person. */
const mayCatchUp = (view: ClusterView, node: FeNode | BeNode): boolean =>
  isFrontend(node)
    ? whyNodeDoesNotCount(view, node)?.check.frontendLoses === 'vote'
    : awaitsTabletReport(node);

/**
 * Whether a run or a person keeps a working BE blacklisted. It misses every new write, so waiting cannot make its
 * tablets healthy.
 */
const isBlacklistedOnPurpose = (view: ClusterView): boolean =>
  blacklistedBackends(view).some(
    node =>
      isServing(node) &&
      blacklistEntriesForBackend(view.world, node).some(({ addedBy }) => addedBy !== 'starrocks'),
  );

/**
 * Whether a wait may clear the blacklists: an FE's list is still unread, or has an automatic entry for a healthy BE.
 */
const mayBlacklistsSettle = (view: ClusterView): boolean =>
  frontendsWithUnknownBlacklist(view.world).length > 0 ||
  blacklistedBackends(view).some(
    node =>
      isServing(node) &&
      blacklistEntriesForBackend(view.world, node).some(({ addedBy }) => addedBy === 'starrocks'),
  );

/** Like `waitOrPostpone`, for several nodes. The first node must be the one most likely to pass its safety check. */
export function waitOrPostponeNodes<N extends ClusterNode>(
  view: ClusterView,
  nodes: readonly N[],
  reasonOf: (node: N) => string,
  actionParticiple?: string,
): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;

  const decision = waitOrPostpone(view, first, reasonOf(first), 'be_ready', actionParticiple);
  if (decision.kind !== 'blocked') return decision;

  return postponeChanges(
    nodes.map(node => closedGateProblem(view, node, reasonOf(node), actionParticiple)),
  );
}

function closedGateProblem(
  view: ClusterView,
  node: ClusterNode,
  reason: string,
  actionParticiple = 'restarted',
): Refusal {
  const frontends = allFrontends(view);
  const backends = allBackends(view);
  const sameKindFirst =
    node.service.kind === 'fe' ? [...frontends, ...backends] : [...backends, ...frontends];
  const otherNodes = sameKindFirst.filter(other => other !== node);

  const advice =
    adviceForUnhealthyMember(view, otherNodes) ??
    (view.rows === null ? DIAGNOSE : adviceForTooFewNodes(view, node));
  const message = `${node.service.name} on ${node.host.address} cannot be ${actionParticiple} now: ${reason}.`;
  return stopProblem(node, 'E_GATE', message, advice);
}

/** If a declared node of the same kind cannot join because its machine is away, no further machine is needed. */
function adviceForTooFewNodes(view: ClusterView, { service }: ClusterNode): Advice {
  const nodesOfKind = service.kind === 'fe' ? view.frontends : view.backends;
  const awaitedNode = nodesOfKind.find(
    ({ row, machine, host }) => row === null && machine === null && !host.maintenance,
  );

  return awaitedNode === undefined ? TOO_FEW_NODES : adviceForAbsentMachine(awaitedNode.host, view);
}

const TOO_FEW_NODES = way`The cluster cannot do without it. ${worded({ edit: 'add-host' }, 'add a machine')} first, and ${DEPLOY}.`;
