import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  isFrontend,
  requestIncludesHost,
} from '../../world/cluster-view.ts';
import { findMisplacedData } from '../../world/disks/misplaced-data.ts';
import { adviceForForeignData, DIAGNOSE } from '../../world/nodes/node-advice.ts';
import {
  clusterIdOf,
  hasUnclaimedFolders,
  isDown,
  memberClusterIdOf,
} from '../../world/nodes/node-state.ts';
import { dataPathsOf } from '../../world/nodes/placement.ts';
import { deployMarkerOfOtherCluster } from '../../world/nodes/unmatched-members.ts';
import { machineProblem, placeOfNode, type Refusal, startProblem } from '../../world/refusal.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { nodeProblem, runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';

/** The id that the node's data should have: that of the leader, or else the one with which the node last ran. */
const expectedClusterIdOf = ({ rows }: ClusterView, node: ClusterNode): string | null =>
  rows?.frontends[0]?.cluster_id ?? memberClusterIdOf(node);

const foreignNodes = (view: ClusterView): (FeNode | BeNode)[] =>
  [...view.frontends, ...view.backends].filter(
    node =>
      node.state.data === 'foreign' &&
      (node.machine === null || deployMarkerOfOtherCluster(node.machine, view.desired) === null),
  );

/** Whether most nodes were members of the leader's cluster. If not, an FE of a second cluster may have answered. */
function isLeaderOurs(view: ClusterView): boolean {
  if (view.rows === null) return true;

  const leaderClusterId = view.rows.frontends[0]?.cluster_id;
  const memberClusterIds = [...view.frontends, ...view.backends].flatMap(
    node => memberClusterIdOf(node) || [],
  );
  const matchingIds = memberClusterIds.filter(id => id === leaderClusterId);
  return 2 * matchingIds.length > memberClusterIds.length;
}

/** Refuses to start a node with the data of another cluster. If it is unclear which cluster is ours, refuses the run. */
export function foreignDataProblems(view: ClusterView): Refusal[] {
  const nodes = foreignNodes(view);
  if (nodes.length === 0) return [];

  const { intent, hosts, service } = view.request;
  const knowsOurCluster = isLeaderOurs(view);
  const isWholeCluster = hosts === null && service === null;
  if (intent === 'stop' && (knowsOurCluster || isWholeCluster)) return [];
  if (intent === 'recover') return [];

  return nodes.flatMap(node => {
    const message = `${node.service.name} on ${node.host.address} has data of cluster id ${clusterIdOf(node)}, but this cluster has id ${expectedClusterIdOf(view, node)}.`;
    const advice = knowsOurCluster ? adviceForForeignData(node) : DIAGNOSE;

    // With a node that is no member, cluster.yaml may name the wrong machine.
    const mayBeWrongMachine = view.rows !== null && node.row === null && node.isSelectedForRun;
    if (!knowsOurCluster || mayBeWrongMachine)
      return nodeProblem(node, 'E_FOREIGN_CLUSTER_ID', message, advice);

    return node.isSelectedForRun ? startProblem(node, 'E_FOREIGN_CLUSTER_ID', message, advice) : [];
  });
}

/**
 * Refuses all work on a machine whose disks have changed places. Its other nodes may have the wrong disks too, and an empty
 * one would start there.
 */
export function misplacedDataProblems(view: ClusterView): Refusal[] {
  const { request } = view;
  if (request.intent === 'stop' || request.intent === 'rebalance') return [];

  const nodes = [...view.frontends, ...view.backends].filter(node =>
    requestIncludesHost(request, node.host.address),
  );
  return nodes.flatMap(node => {
    const misplaced = findMisplacedData(node);
    return misplaced === null
      ? []
      : machineProblem('E_MISPLACED', node.host.address, misplaced.message, misplaced.advice);
  });
}

/** Gives an id to each BE that has started without one, so that its next start knows its folders. */
export function claimFoldersRule(view: ClusterView): PlannerDecision | null {
  const backends = view.backends.filter(
    node => node.isSelectedForRun && hasUnclaimedFolders(node) && isContainerUpToDate(node),
  );

  const steps = backends.map(node =>
    nodeStep(node, 'claim', 'the folders do not record yet which BE they belong to', [
      { kind: 'claimFolders', ...placeOfNode(node), folders: dataPathsOf(node) },
    ]),
  );
  return runStepsDecisionOrNull('mark data folders', steps);
}

/** Whether the node's data is of no use to the cluster for certain, so that its stop costs no vote and no replica. */
export function hasWrongData(view: ClusterView, node: FeNode | BeNode): boolean {
  switch (node.state.data) {
    case 'foreign':
      return foreignNodes(view).includes(node) && isLeaderOurs(view);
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
