import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { RunRequest } from '../world/cluster-view.ts';
import { whyClusterCannotBeLocked } from '../world/machines/lock-majority.ts';
import type { World } from '../world/world.ts';
import { makePlan, type Plan } from './plan.ts';

/** Returns the plan, refused with E_NO_MAJORITY if it has steps and its run could not lock the cluster. */
export function makeLockablePlan(desired: ClusterJson, world: World, request: RunRequest): Plan {
  const plan = makePlan(desired, world, request);
  const needsLock = plan.problems.length === 0 && plan.waves.length > 0;
  if (!needsLock) return plan;

  const refusal = whyClusterCannotBeLocked(desired, world, request);
  return refusal === null ? plan : { ...plan, problems: [refusal] };
}
