import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { makePlan } from '../plan/plan.ts';
import type { RunRequest } from '../world/situation.ts';
import type { PostponedChange } from '../world/step.ts';
import type { World } from '../world/world.ts';
import type { RunState } from './run-state.ts';
import { withoutFollowUpProblems } from './unreached-problems.ts';

/**
 * Plans a deploy for a run that only observes. Obstacles to that deploy are not failures of the cluster, so they are
 * reported as left for later.
 * @param known problems that the report has already
 */
export function planUndeployedChanges(
  desired: ClusterJson,
  world: World,
  request: RunRequest,
  known: readonly Problem[],
): Pick<RunState, 'plan' | 'waiting'> {
  const plan = makePlan(desired, world, request);
  const told = new Set(known.map(({ host }) => host));
  const left: PostponedChange[] = [...plan.waiting, ...withoutFollowUpProblems(plan.problems, known)].filter(
    ({ host }) => !told.has(host),
  );
  return { plan, waiting: left.map(({ broken: _, ...problem }) => problem) };
}
