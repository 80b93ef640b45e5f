import { DEPLOY, way } from '#compiler/health/way-out.ts';
import { type ClusterView, isSelectedAndReachable, wasNodeNeverDeployed } from '../world/cluster-view.ts';
import { isDown } from '../world/node-state.ts';
import { canElectLeaderWithout } from '../world/quorum.ts';
import { startProblem } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';
import { refuseIfAnyProblems } from './rule.ts';

/**
 * Fails `start` for each chosen node that is down and has no container, as after `docker system prune`. A node that
 * waits for its first deploy counts only if no other node was chosen.
 */
export function refuseMissingContainersRule(v: ClusterView): PlannerDecision | null {
  const chosen = [...v.frontends, ...v.backends].filter(isSelectedAndReachable);
  const deployed = chosen.filter(node => !wasNodeNeverDeployed(node));
  const missing = (deployed.length > 0 ? deployed : chosen).filter(node => node.container === null && isDown(node));
  const advice = way`${DEPLOY}: that creates the container, and keeps the node's data.`;
  return refuseIfAnyProblems(
    missing.map(node =>
      startProblem(node, 'E_NO_CONTAINER', `${node.service.name} has no container to start.`, advice),
    ),
  );
}

/** Fails `start` before it waits for a leader that cannot be elected without the FEs that have no container. */
export function refuseQuorumWithoutContainersRule(v: ClusterView): PlannerDecision | null {
  const missing = v.frontends.filter(node => node.container === null && isDown(node));
  const isBlocked = v.rows === null && missing.some(isSelectedAndReachable) && !canElectLeaderWithout(v, missing);
  return isBlocked ? refuseMissingContainersRule(v) : null;
}
