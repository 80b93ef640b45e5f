import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { ClusterNode, ClusterView } from '../world/situation.ts';
import {
  isContainerRunning,
  isNodeUp,
  isRunningOrRestarting,
  isSelectedAndReachable,
  isUpToDate,
  mayBeJoining,
  unhealthyBackends,
} from '../world/situation.ts';
import type { PlannerDecision } from '../world/step.ts';

export const awaitNodes = (
  nodes: readonly ClusterNode[],
  service: ServiceName,
  limit: number,
): PlannerDecision | null => {
  if (nodes.length === 0) return null;
  const names = nodes.map(node => node.key).join(', ');
  return {
    kind: 'wait',
    reason: `the leader shows ${names} alive`,
    hosts: nodes.map(node => node.host.address),
    service,
    limit_seconds: limit,
  };
};

export function awaitFrontends(v: ClusterView): PlannerDecision | null {
  const coming = v.frontends.filter(
    node =>
      isSelectedAndReachable(node) &&
      isRunningOrRestarting(node) &&
      onlyNeedsTime(v, node) &&
      !isNodeUp(node, v.memory),
  );
  return awaitReady(v, coming);
}

/** Nothing is left to do for the node except to wait. */
const onlyNeedsTime = (v: ClusterView, node: ClusterNode): boolean =>
  isUpToDate(node) || mayBeJoining(node) || v.memory.started[node.key] !== undefined;

/** Waits for FEs or BEs, with the timeout for the kind of the first node. */
function awaitReady({ desired: { timeouts } }: ClusterView, nodes: readonly ClusterNode[]): PlannerDecision | null {
  const [first] = nodes;
  if (first === undefined) return null;
  return awaitNodes(nodes, first.service.name, first.service.kind === 'fe' ? timeouts.fe_ready : timeouts.be_ready);
}

/** Waits for every node that this run started, even if its definition is not the current one. */
export function awaitStartedNodes(v: ClusterView): PlannerDecision | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node =>
      v.memory.started[node.key] !== undefined &&
      isRunningOrRestarting(node) &&
      node.row !== null &&
      !isNodeUp(node, v.memory),
  );
  return awaitReady(v, coming);
}

/** Waits for all nodes of a machine that has rebooted, also for those that this run did not start. */
export function awaitRebootedNodes(v: ClusterView): PlannerDecision | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node =>
      isSelectedAndReachable(node) && node.machine?.reboot === 'back' && node.row !== null && !isNodeUp(node, v.memory),
  );
  return awaitReady(v, coming);
}

/** Waits for nodes that were just added, by this run or an earlier one: their rows have no heartbeat yet. */
export function awaitFirstHeartbeats(v: ClusterView): PlannerDecision | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node =>
      isSelectedAndReachable(node) && isContainerRunning(node) && node.row !== null && node.row.last_heartbeat === null,
  );
  const [first] = coming;
  return first === undefined ? null : awaitNodes(coming, first.service.name, v.desired.timeouts.fe_ready);
}

export function awaitBackends(v: ClusterView): PlannerDecision | null {
  const coming = unhealthyBackends(v).filter(
    node => isSelectedAndReachable(node) && isRunningOrRestarting(node) && onlyNeedsTime(v, node),
  );
  return awaitReady(v, coming);
}
