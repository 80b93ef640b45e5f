import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { DEPLOY, way } from '#compiler/health/way-out.ts';
import { comparisonOf, rowsToAbandon } from '../world/backend-comparison.ts';
import { type BeNode, type ClusterView, isComputeNode, isSelectedAndReachable } from '../world/cluster-view.ts';
import { memberEndpoint } from '../world/member-rows.ts';
import { clusterIdOf } from '../world/node-state.ts';
import type { Operation } from '../world/operation.ts';
import { dataPathsOf, declaredEndpoint } from '../world/placement.ts';
import { startProblem } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';
import { mayBeUncompared, recordedUncomparedEndpoints, wasDroppedUncompared } from '../world/uncompared-backends.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from './rule.ts';
import { machineStep, nodeStep, stopIfPresent } from './step-builders.ts';

/** Drops the nodes that a recovery could not compare. The record comes first, because the run may be killed. */
export function abandonUncomparedBackendsRule(v: ClusterView): PlannerDecision | null {
  const rows = rowsToAbandon(v);
  const endpoints = [
    ...rows.filter(row => row.is_compute_node !== true).map(memberEndpoint),
    // The metadata may have missed that a declared BE was added.
    ...v.backends
      .filter(node => !isComputeNode(node) && comparisonOf(v, node).kind === 'abandon')
      .map(declaredEndpoint),
  ];
  const drops = rows.map(
    ({ host, heartbeat_port: port, is_compute_node }): Operation => ({
      kind: 'sql',
      statement: { kind: is_compute_node === true ? 'dropComputeNode' : 'abandonBackend', host, port },
    }),
  );
  const reason = `the data of ${abbreviateList(rows.map(memberEndpoint), 20)} is given up`;
  return (
    saveRecord(v, [...new Set([...recordedUncomparedEndpoints(v), ...endpoints])].sort()) ??
    runStepsDecisionOrNull('drop nodes', drops.length === 0 ? [] : [machineStep(null, 'abandon', reason, drops)]) ??
    clearUncomparedBackendsRule(v)
  );
}

/** Copies the record to new FE machines, and takes out the BEs that have joined again. */
export function updateRecordOfUncomparedBackendsRule(v: ClusterView): PlannerDecision | null {
  const recorded = recordedUncomparedEndpoints(v);
  if (v.rows === null || recorded.length === 0) return null;
  const members = new Set(v.rows.backends.map(memberEndpoint));
  return saveRecord(
    v,
    recorded.filter(endpoint => !members.has(endpoint)),
  );
}

function saveRecord(v: ClusterView, endpoints: readonly string[]): PlannerDecision | null {
  const reason =
    endpoints.length === 0 ? 'all have joined again' : `${abbreviateList(endpoints, 20)} may only join without data`;
  const steps = v.frontends
    .filter(isSelectedAndReachable)
    .filter(({ machine }) => String(machine?.fe.state.uncompared_backends ?? []) !== String(endpoints))
    .map(({ host: { address: host } }) =>
      machineStep(host, 'record', reason, [{ kind: 'writeUncompared', host, endpoints }]),
    );
  return runStepsDecisionOrNull('save which BEs were not compared', steps);
}

/** Returns the chosen BEs that a recovery may have dropped, and that still have their data or their old membership. */
const backendsWithUncomparedData = (v: ClusterView): BeNode[] =>
  v.backends.filter(node => mayBeUncompared(v, node) && isSelectedAndReachable(node) && clusterIdOf(node) !== null);

const whyUncompared = (v: ClusterView, node: BeNode): string =>
  wasDroppedUncompared(v, node)
    ? 'a recovery has dropped it without comparing its data'
    : `it may have the disks of a BE that a recovery has dropped uncompared (${abbreviateList(recordedUncomparedEndpoints(v), 3)})`;

/** Stops a BE or compute node, and moves everything in its storage folders aside. */
export const clearStorageOperations = (node: BeNode): Operation[] => [
  ...stopIfPresent(node),
  { kind: 'asideStorage', host: node.host.address, service: node.service.name, folders: dataPathsOf(node) },
];

/** Moves the data of such BEs aside, so that a deploy adds them as new ones. */
export const clearUncomparedBackendsRule = (v: ClusterView): PlannerDecision | null =>
  runStepsDecisionOrNull(
    'move aside data that was not compared',
    backendsWithUncomparedData(v).map(node =>
      nodeStep(node, 'clear', whyUncompared(v, node), clearStorageOperations(node)),
    ),
  );

export const refuseUncomparedBackendsRule = (v: ClusterView): PlannerDecision | null =>
  refuseIfAnyProblems(
    backendsWithUncomparedData(v).map(node =>
      startProblem(
        node,
        'E_UNCOMPARED',
        `${node.key} may only join without its data: ${whyUncompared(v, node)}.`,
        way`${DEPLOY}: that moves the data aside, and adds the BE again.`,
      ),
    ),
  );
