import { way } from '#compiler/base/way-out.ts';
import {
  type ClusterNode,
  type ClusterView,
  isSelectedAndReachable,
  wasNodeNeverDeployed,
} from '../../world/cluster-view.ts';
import { RUN_DEPLOY } from '../../world/nodes/node-advice.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout } from '../../world/nodes/quorum.ts';
import { placeOfNode, startProblem } from '../../world/refusal.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { limitAdvice } from '../least-repair.ts';
import { refuseIfAnyProblems } from '../rule.ts';

const isDownWithoutContainer = (node: ClusterNode): boolean =>
  node.container === null && isDown(node);

/**
 * Fails `start` for each chosen node that is down and has no container, as after `docker system prune`. A node that
 * waits for its first deploy counts only if no other node was chosen.
 */
export function refuseMissingContainersRule(view: ClusterView): PlannerDecision | null {
  const chosenNodes = [...view.frontends, ...view.backends].filter(isSelectedAndReachable);
  const deployedNodes = chosenNodes.filter(node => !wasNodeNeverDeployed(node));
  const nodesToStart = deployedNodes.length > 0 ? deployedNodes : chosenNodes;

  const missing = nodesToStart.filter(isDownWithoutContainer);
  if (missing.length === 0) return null;

  const toCreate = way`${RUN_DEPLOY}: that creates the container, and keeps the node's data.`;
  const advice =
    deployedNodes.length > 0 ? limitAdvice(view, toCreate, missing.map(placeOfNode)) : toCreate;
  const problems = missing.map(node =>
    startProblem(node, 'E_NO_CONTAINER', `${node.service.name} has no container to start.`, advice),
  );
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
