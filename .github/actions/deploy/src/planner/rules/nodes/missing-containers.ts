import { DEPLOY, way } from '#compiler/health/way-out.ts';
import {
  type ClusterNode,
  type ClusterView,
  isSelectedAndReachable,
  wasNodeNeverDeployed,
} from '../../world/cluster-view.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout } from '../../world/nodes/quorum.ts';
import { startProblem } from '../../world/refusal.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { refuseIfAnyProblems } from '../rule.ts';

const isDownWithoutContainer = (node: ClusterNode): boolean => node.container === null && isDown(node);

/**
 * Fails `start` for each chosen node that is down and has no container, as after `docker system prune`. A node that
 * waits for its first deploy counts only if no other node was chosen.
 */
export function refuseMissingContainersRule(view: ClusterView): PlannerDecision | null {
  const chosenNodes = [...view.frontends, ...view.backends].filter(isSelectedAndReachable);
  const deployedNodes = chosenNodes.filter(node => !wasNodeNeverDeployed(node));
  const nodesToStart = deployedNodes.length > 0 ? deployedNodes : chosenNodes;

  const advice = way`${DEPLOY}: that creates the container, and keeps the node's data.`;
  const problems = nodesToStart
    .filter(isDownWithoutContainer)
    .map(node => startProblem(node, 'E_NO_CONTAINER', `${node.service.name} has no container to start.`, advice));
  return refuseIfAnyProblems(problems);
}

/** Fails `start` before it waits for a leader that cannot be elected without the FEs that have no container. */
export function refuseQuorumWithoutContainersRule(view: ClusterView): PlannerDecision | null {
  if (view.rows !== null) return null;

  const withoutContainer = view.frontends.filter(isDownWithoutContainer);
  const isElectionBlocked =
    withoutContainer.some(isSelectedAndReachable) && !canElectLeaderWithout(view, withoutContainer);
  return isElectionBlocked ? refuseMissingContainersRule(view) : null;
}
