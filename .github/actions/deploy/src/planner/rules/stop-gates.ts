import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import type { BeNode, ClusterView, FeNode, RunRequest } from '../world/cluster-view.ts';
import { allBackends, allFrontends, holdsNoTablets, isComputeNode, isFrontend } from '../world/cluster-view.ts';
import type { SafetyGate } from '../world/gates/gates.ts';
import { whyAnyGateFails } from '../world/gates/gates.ts';
import { tabletsLosingQuorum } from '../world/gates/needed-replicas.ts';
import { isDown } from '../world/node-state.ts';
import { tablesOfGroups } from '../world/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { stoppedNodes } from '../world/step.ts';
import { gateToStopBackends, gateToStopComputeNodes } from './backend-waves.ts';
import { waitOrPostpone } from './wait-or-postpone.ts';
import { hasWrongData } from './wrong-data.ts';

/*
 * Every decision passes through this file, so that no rule can forget the gate of a stop. A step that stops a node
 * which may work gets the usual gate for that node, unless its wave has one of `GATES_THAT_PERMIT_A_STOP` for it.
 */

/** Returns the usual gates for stopping these nodes together. */
export function gatesToStop(nodes: readonly (FeNode | BeNode)[]): SafetyGate[] {
  const frontends = nodes.filter(isFrontend).map(({ key }) => key);
  const backends = nodes.flatMap(node => (isFrontend(node) ? [] : node));
  const [storing, computing] = [backends.filter(node => !holdsNoTablets(node)), backends.filter(isComputeNode)];
  return [
    ...frontends.map(node => ({ kind: 'quorum-without', node, alongside: frontends }) as const),
    ...(storing.length === 0 ? [] : [gateToStopBackends(storing)]),
    ...(computing.length === 0 ? [] : [gateToStopComputeNodes(computing)]),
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
function lacksGate(v: ClusterView, node: FeNode | BeNode, wave: readonly Step[]): boolean {
  const permits = (gate: SafetyGate) => GATES_THAT_PERMIT_A_STOP.has(gate.kind) && namesNode(gate, node.key);
  if (wave.some(({ gates }) => gates.some(permits))) return false;
  // An outage needs `allow_outage` instead of a gate, and the leader may stop with it.
  const isLeader = isFrontend(node) && node.host.address === v.rows?.leader;
  if (wave.some(step => step.outage !== null && (isLeader || stoppedNodes(step.operations).has(node.key))))
    return false;
  const mayBeMember = isFrontend(node) || node.row !== null || v.rows === null;
  return mayBeMember && !isDown(node) && !hasWrongData(v, node);
}

/** Adds to a wave the gates that its stops lack, and names their outages. Waits or postpones if such a gate fails. */
export function withGuardedStops(v: ClusterView, decision: PlannerDecision): PlannerDecision {
  if (decision.kind !== 'wave' || stopsWholeCluster(v.request)) return decision;
  const keys = stoppedNodes(decision.steps.flatMap(({ operations }) => operations));
  const stopped = [...allFrontends(v), ...allBackends(v)].filter(({ key }) => keys.has(key));
  const ungated = stopped.find(node => lacksGate(v, node, decision.steps));
  const gates = ungated === undefined ? [] : gatesToStop(stopped);
  const why = whyAnyGateFails(gates, v);
  if (ungated !== undefined && why !== null)
    return waitOrPostpone(v, ungated, why, `${ungated.service.kind}_ready`, 'stopped');
  const steps = decision.steps.map(step =>
    withOutageOfNeededBackends(v, { ...step, gates: [...step.gates, ...gates] }),
  );
  return { ...decision, steps };
}

/** Names the outage if the step stops a BE which unhealthy tablets need. Only `allow_outage` permits that. */
function withOutageOfNeededBackends(v: ClusterView, step: Step): Step {
  const stops = step.gates.flatMap(gate => (gate.kind === 'replicas-without' ? gate.nodes : []));
  const tables = step.outage === null ? tablesOfGroups(tabletsLosingQuorum(v, new Set(stops))) : [];
  return tables.length === 0
    ? step
    : { ...step, outage: `${abbreviateList(tables, 3)}: too few healthy replicas remain` };
}
