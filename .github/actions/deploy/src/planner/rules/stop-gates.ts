import { abbreviateList } from '#compiler/base/message-text.ts';
import type { BeNode, ClusterView, FeNode, RunRequest } from '../world/cluster-view.ts';
import {
  allBackends,
  allFrontends,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
} from '../world/cluster-view.ts';
import type { SafetyGate } from '../world/gates/gates.ts';
import { whyAnyGateFails } from '../world/gates/gates.ts';
import { tabletsLosingQuorum } from '../world/gates/needed-replicas.ts';
import { isDown } from '../world/nodes/node-state.ts';
import { tablesOfGroups } from '../world/replicas/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { stoppedNodes } from '../world/step.ts';
import { hasWrongData } from './disks/wrong-data.ts';
import { gateToStopBackends, gateToStopComputeNodes } from './restarts/backend-waves.ts';
import { waitOrPostpone } from './wait-or-postpone.ts';

/*
 * Every decision passes through this file, so that no rule can forget the gate of a stop. A step that stops a node
 * which may work gets the usual gate for that node, unless its wave has one of `GATES_THAT_PERMIT_A_STOP` for it.
 */

/** Returns the usual gates for stopping these nodes together. */
export function gatesToStop(nodes: readonly (FeNode | BeNode)[]): SafetyGate[] {
  const frontendKeys = nodes.filter(isFrontend).map(({ key }) => key);
  const backends = nodes.flatMap(node => (isFrontend(node) ? [] : node));
  const backendsWithTablets = backends.filter(node => !holdsNoTablets(node));
  const computeNodes = backends.filter(isComputeNode);

  return [
    ...frontendKeys.map(
      key => ({ kind: 'quorum-without', node: key, alongside: frontendKeys }) as const,
    ),
    ...(backendsWithTablets.length === 0 ? [] : [gateToStopBackends(backendsWithTablets)]),
    ...(computeNodes.length === 0 ? [] : [gateToStopComputeNodes(computeNodes)]),
  ];
}

/** Each of these shows that the cluster can do without the nodes that it names. */
const GATES_THAT_PERMIT_A_STOP: ReadonlySet<SafetyGate['kind']> = new Set([
  'quorum-without',
  'quorum-by-roles',
  'both-vote',
  'not-a-member',
  'replicas-without',
  'others-stand-in',
  'compute-without',
  'drained',
  'replaced-elsewhere',
  'disks-spared',
  'replicas-elsewhere',
  'others-healthy',
] as const);

const namesNode = (gate: SafetyGate, key: string): boolean =>
  'node' in gate ? gate.node === key : 'nodes' in gate && gate.nodes.includes(key);

/** Whether the person has asked to take the whole cluster out of service. */
export const stopsWholeCluster = ({ intent, hosts, service }: RunRequest): boolean =>
  intent === 'recover' || (intent === 'stop' && hosts === null && service === null);

/** Whether the cluster may need this node, and nothing in the wave that stops it says otherwise. */
function lacksGate(view: ClusterView, node: FeNode | BeNode, steps: readonly Step[]): boolean {
  const permitsStop = (gate: SafetyGate) =>
    GATES_THAT_PERMIT_A_STOP.has(gate.kind) && namesNode(gate, node.key);
  if (steps.some(({ gates }) => gates.some(permitsStop))) return false;

  // An outage needs `allow_outage` instead of a gate, and the leader may stop with it.
  const isLeader = isFrontend(node) && node.host.address === view.rows?.leader;
  const stopsInOutage = steps.some(
    step => step.outage !== null && (isLeader || stoppedNodes(step.operations).has(node.key)),
  );
  if (stopsInOutage) return false;

  const mayBeMember = isFrontend(node) || node.row !== null || view.rows === null;
  return mayBeMember && !isDown(node) && !hasWrongData(view, node);
}

/** Adds to a wave the gates that its stops lack, and names their outages. Waits or postpones if such a gate fails. */
export function withGuardedStops(view: ClusterView, decision: PlannerDecision): PlannerDecision {
  if (decision.kind !== 'wave' || stopsWholeCluster(view.request)) return decision;

  const stoppedKeys = stoppedNodes(decision.steps.flatMap(({ operations }) => operations));
  const nodesToStop = [...allFrontends(view), ...allBackends(view)].filter(({ key }) =>
    stoppedKeys.has(key),
  );
  const ungatedNode = nodesToStop.find(node => lacksGate(view, node, decision.steps));

  const addedGates = ungatedNode === undefined ? [] : gatesToStop(nodesToStop);
  const gateFailure = whyAnyGateFails(addedGates, view);
  if (ungatedNode !== undefined && gateFailure !== null)
    return waitOrPostpone(
      view,
      ungatedNode,
      gateFailure,
      `${ungatedNode.service.kind}_ready`,
      'stopped',
    );

  const steps = decision.steps.map(step =>
    withOutageOfNeededBackends(view, { ...step, gates: [...step.gates, ...addedGates] }),
  );
  return { ...decision, steps };
}

/** Names the outage if the step stops a BE which unhealthy tablets need. Only `allow_outage` permits that. */
function withOutageOfNeededBackends(view: ClusterView, step: Step): Step {
  if (step.outage !== null) return step;

  const stoppedKeys = step.gates.flatMap(gate =>
    gate.kind === 'replicas-without' ? gate.nodes : [],
  );
  const affectedTables = tablesOfGroups(tabletsLosingQuorum(view, new Set(stoppedKeys)));
  if (affectedTables.length === 0) return step;

  return {
    ...step,
    outage: `${abbreviateList(affectedTables, 3)}: too few healthy replicas remain`,
  };
}
