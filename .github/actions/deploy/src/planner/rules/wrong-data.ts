import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  isFrontend,
  requestIncludesHost,
} from '../world/cluster-view.ts';
import { findMisplacedData } from '../world/misplaced-data.ts';
import { adviceForForeignData, DIAGNOSE } from '../world/node-advice.ts';
import { clusterIdOf, hasUnclaimedFolders, isDown, memberClusterIdOf } from '../world/node-state.ts';
import { dataPathsOf } from '../world/placement.ts';
import { machineProblem, placeOfNode, type Refusal, startProblem } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';
import { deployMarkerOfOtherCluster } from '../world/unmatched-members.ts';
import { nodeProblem, runStepsDecisionOrNull } from './rule.ts';
import { nodeStep } from './step-builders.ts';

/** The id that the node's data should have: that of the leader, or else the one with which the node last ran. */
const expectedIdOf = ({ rows }: ClusterView, node: ClusterNode): string | null =>
  rows?.frontends[0]?.cluster_id ?? memberClusterIdOf(node);

const foreignNodes = (v: ClusterView): (FeNode | BeNode)[] =>
  [...v.frontends, ...v.backends].filter(
    node =>
      node.state.data === 'foreign' &&
      (node.machine === null || deployMarkerOfOtherCluster(node.machine, v.desired) === null),
  );

/** Whether most nodes were members of the leader's cluster. If not, an FE of a second cluster may have answered. */
function isLeaderOurs(v: ClusterView): boolean {
  const ids = [...v.frontends, ...v.backends].flatMap(node => memberClusterIdOf(node) || []);
  return v.rows === null || 2 * ids.filter(id => id === v.rows?.frontends[0]?.cluster_id).length > ids.length;
}

/** Refuses to start a node with the data of another cluster. If it is unclear which cluster is ours, refuses the run. */
export function foreignDataProblems(v: ClusterView): Refusal[] {
  const { intent, hosts, service } = v.request;
  const foreign = foreignNodes(v);
  if (foreign.length === 0) return [];
  const isClear = isLeaderOurs(v);
  if (intent === 'stop' && (isClear || (hosts === null && service === null))) return [];
  if (intent === 'recover') return [];
  return foreign.flatMap(node => {
    const message = `${node.service.name} on ${node.host.address} has data of cluster id ${clusterIdOf(node)}, but this cluster has id ${expectedIdOf(v, node)}.`;
    const advice = isClear ? adviceForForeignData(node) : DIAGNOSE;
    // With a node that is no member, cluster.yaml may name the wrong machine.
    if (!isClear || (v.rows !== null && node.row === null && node.isSelectedForRun))
      return nodeProblem(node, 'E_FOREIGN_CLUSTER_ID', message, advice);
    return node.isSelectedForRun ? startProblem(node, 'E_FOREIGN_CLUSTER_ID', message, advice) : [];
  });
}

/**
 * Refuses all work on a machine whose disks have changed places. Its other nodes may have the wrong disks too, and an empty
 * one would start there.
 */
export const misplacedDataProblems = (v: ClusterView): Refusal[] =>
  (v.request.intent === 'stop' || v.request.intent === 'rebalance' ? [] : [...v.frontends, ...v.backends]).flatMap(
    node => {
      const found = requestIncludesHost(v.request, node.host.address) ? findMisplacedData(node) : null;
      return found === null ? [] : machineProblem('E_MISPLACED', node.host.address, found.message, found.advice);
    },
  );

/** Gives an id to each BE that has started without one, so that its next start knows its folders. */
export const claimFoldersRule = (v: ClusterView): PlannerDecision | null =>
  runStepsDecisionOrNull(
    'mark data folders',
    v.backends
      .filter(node => node.isSelectedForRun && hasUnclaimedFolders(node) && isContainerUpToDate(node))
      .map(node =>
        nodeStep(node, 'claim', 'the folders do not record yet which BE they belong to', [
          { kind: 'claimFolders', ...placeOfNode(node), folders: dataPathsOf(node) },
        ]),
      ),
  );

/** Whether the node's data is of no use to the cluster for certain, so that its stop costs no vote and no replica. */
export function hasWrongData(v: ClusterView, node: FeNode | BeNode): boolean {
  switch (node.state.data) {
    case 'foreign':
      return foreignNodes(v).includes(node) && isLeaderOurs(v);
    case 'lost':
      return true;
    // A running container keeps a disk that its machine has unmounted, and a running node keeps its open files.
    case 'unmounted':
    case 'partly-lost':
    case 'older':
      return isDown(node);
    case 'empty':
      return isFrontend(node) && isDown(node);
    case 'misplaced':
    case 'current':
    case 'joining':
    case 'half-joined':
    case 'unknown':
      return false;
  }
}
