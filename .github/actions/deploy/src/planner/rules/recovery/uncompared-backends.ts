import { abbreviateList } from '#compiler/base/message-text.ts';
import { DEPLOY, way } from '#compiler/base/way-out.ts';
import {
  type BeNode,
  type ClusterView,
  isComputeNode,
  isSelectedAndReachable,
} from '../../world/cluster-view.ts';
import { memberEndpoint } from '../../world/nodes/member-rows.ts';
import { clusterIdOf } from '../../world/nodes/node-state.ts';
import { dataPathsOf, declaredEndpoint } from '../../world/nodes/placement.ts';
import type { Operation } from '../../world/operation.ts';
import { comparisonOf, rowsToAbandon } from '../../world/recovery/backend-comparison.ts';
import {
  mayBeUncompared,
  recordedUncomparedEndpoints,
  wasDroppedUncompared,
} from '../../world/recovery/uncompared-backends.ts';
import { startProblem } from '../../world/refusal.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, nodeStep, stopIfPresent } from '../step-builders.ts';

/** Drops the nodes that a recovery could not compare. The record comes first, because the run may be killed. */
export function abandonUncomparedBackendsRule(view: ClusterView): PlannerDecision | null {
  const rows = rowsToAbandon(view);
  const registeredEndpoints = rows.filter(row => row.is_compute_node !== true).map(memberEndpoint);
  // The metadata may have missed that a declared BE was added.
  const declaredEndpoints = view.backends
    .filter(node => !isComputeNode(node) && comparisonOf(view, node).kind === 'abandon')
    .map(declaredEndpoint);
  const endpointsToRecord = new Set([
    ...recordedUncomparedEndpoints(view),
    ...registeredEndpoints,
    ...declaredEndpoints,
  ]);

  const drops = rows.map(
    ({ host, heartbeat_port: port, is_compute_node }): Operation => ({
      kind: 'sql',
      statement: {
        kind: is_compute_node === true ? 'dropComputeNode' : 'abandonBackend',
        host,
        port,
      },
    }),
  );
  const reason = `the data of ${abbreviateList(rows.map(memberEndpoint), 20)} is given up`;
  const dropSteps = drops.length === 0 ? [] : [machineStep(null, 'abandon', reason, drops)];

  return (
    saveRecord(view, [...endpointsToRecord].sort()) ??
    runStepsDecisionOrNull('drop nodes', dropSteps) ??
    clearUncomparedBackendsRule(view)
  );
}

/** Copies the record to new FE machines, and takes out the BEs that have joined again. */
export function updateRecordOfUncomparedBackendsRule(view: ClusterView): PlannerDecision | null {
  const recordedEndpoints = recordedUncomparedEndpoints(view);
  if (view.rows === null || recordedEndpoints.length === 0) return null;

  const memberEndpoints = new Set(view.rows.backends.map(memberEndpoint));
  const absentEndpoints = recordedEndpoints.filter(endpoint => !memberEndpoints.has(endpoint));
  return saveRecord(view, absentEndpoints);
}

/** Writes this list of uncompared BEs to each FE machine that has another list. */
function saveRecord(view: ClusterView, endpoints: readonly string[]): PlannerDecision | null {
  const frontendsWithOtherRecord = view.frontends
    .filter(isSelectedAndReachable)
    .filter(
      ({ machine }) => String(machine?.fe.state.uncompared_backends ?? []) !== String(endpoints),
    );

  const reason =
    endpoints.length === 0
      ? 'all have joined again'
      : `${abbreviateList(endpoints, 20)} may only join without data`;
  const steps = frontendsWithOtherRecord.map(({ host: { address } }) =>
    machineStep(address, 'record', reason, [
      { kind: 'writeRecord', name: 'uncompared', host: address, value: endpoints },
    ]),
  );
  return runStepsDecisionOrNull('save which BEs were not compared', steps);
}

/** Returns the chosen BEs that a recovery may have dropped, and that still have their data or their old membership. */
const backendsWithUncomparedData = (view: ClusterView): BeNode[] =>
  view.backends.filter(
    node =>
      mayBeUncompared(view, node) && isSelectedAndReachable(node) && clusterIdOf(node) !== null,
  );

const whyUncompared = (view: ClusterView, node: BeNode): string =>
  wasDroppedUncompared(view, node)
    ? 'a recovery has dropped it without comparing its data'
    : `it may have the disks of a BE that a recovery has dropped uncompared (${abbreviateList(recordedUncomparedEndpoints(view), 3)})`;

/** Stops a BE or compute node, and moves everything in its storage folders aside. */
export const clearStorageOperations = (node: BeNode): Operation[] => [
  ...stopIfPresent(node),
  {
    kind: 'asideStorage',
    host: node.host.address,
    service: node.service.name,
    folders: dataPathsOf(node),
  },
];

/** Moves the data of such BEs aside, so that a deploy adds them as new ones. */
export function clearUncomparedBackendsRule(view: ClusterView): PlannerDecision | null {
  const steps = backendsWithUncomparedData(view).map(node =>
    nodeStep(node, 'clear', whyUncompared(view, node), clearStorageOperations(node)),
  );
  return runStepsDecisionOrNull('move aside data that was not compared', steps);
}

export function refuseUncomparedBackendsRule(view: ClusterView): PlannerDecision | null {
  const problems = backendsWithUncomparedData(view).map(node =>
    startProblem(
      node,
      'E_UNCOMPARED',
      `${node.key} may only join without its data: ${whyUncompared(view, node)}.`,
      way`${DEPLOY}: that moves the data aside, and adds the BE again.`,
    ),
  );
  return refuseIfAnyProblems(problems);
}
