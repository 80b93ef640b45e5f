import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Node, View } from '../world/situation.ts';
import { ailingBackends, arriving, current, keptRunning, reachable, running, up } from '../world/situation.ts';
import type { Next } from '../world/step.ts';

export const awaitNodes = (nodes: readonly Node[], service: ServiceName, limit: number): Next | null => {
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

export function awaitFrontends(v: View): Next | null {
  const coming = v.frontends.filter(
    node => reachable(node) && keptRunning(node) && awaited(v, node) && !up(node, v.memory),
  );
  return awaitReady(v, coming);
}

/** Nothing is left to do for the node except to wait. */
const awaited = (v: View, node: Node): boolean =>
  current(node) || arriving(node) || v.memory.started[node.key] !== undefined;

/** Waits for FEs or BEs, with the timeout for the kind of the first node. */
function awaitReady({ desired: { timeouts } }: View, nodes: readonly Node[]): Next | null {
  const [first] = nodes;
  if (first === undefined) return null;
  return awaitNodes(nodes, first.service.name, first.service.kind === 'fe' ? timeouts.fe_ready : timeouts.be_ready);
}

/** Waits for every node that this run started, even if its definition is not the current one. */
export function awaitStarted(v: View): Next | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node => v.memory.started[node.key] !== undefined && keptRunning(node) && node.row !== null && !up(node, v.memory),
  );
  return awaitReady(v, coming);
}

/** Waits for all nodes of a machine that has rebooted, also for those that this run did not start. */
export function awaitRebooted(v: View): Next | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node => reachable(node) && node.machine?.reboot === 'back' && node.row !== null && !up(node, v.memory),
  );
  return awaitReady(v, coming);
}

/** Waits for nodes that were just added, by this run or an earlier one: their rows have no heartbeat yet. */
export function awaitRegistered(v: View): Next | null {
  const coming = [...v.frontends, ...v.backends].filter(
    node => reachable(node) && running(node) && node.row !== null && node.row.last_heartbeat === null,
  );
  const [first] = coming;
  return first === undefined ? null : awaitNodes(coming, first.service.name, v.desired.timeouts.fe_ready);
}

export function awaitBackends(v: View): Next | null {
  const coming = ailingBackends(v).filter(node => reachable(node) && keptRunning(node) && awaited(v, node));
  return awaitReady(v, coming);
}
