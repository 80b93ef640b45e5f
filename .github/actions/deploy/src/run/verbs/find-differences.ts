import { manualWay } from '#compiler/base/way-out.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { otherClusterProblems } from '../../planner/conditions/access.ts';
import { planProblem } from '../../planner/world/refusal.ts';
import { isClusterLocked, type World } from '../../planner/world/world.ts';
import { catchDeployError } from '../cancellation.ts';
import {
  checkRunMayDeploy,
  type Obstacles,
  obstaclesAsPostponed,
  planOfRun,
} from '../plan/planning.ts';
import { compareSecrets } from '../plan/secret-changes.ts';
import { updateRunState } from '../run-state.ts';
import type { ActiveRun } from './active-run.ts';
import { askRunningNodes, planRun, reportRefusals } from './observe-and-plan.ts';
import { verifyClusterAndBackups, warnOfHealth } from './run-findings.ts';

/**
 * Compares the cluster with cluster.yaml, for `status`, `verify` and `drift`. They find the same, and differ in its
 * weight: `status` sets apart what only keeps a deploy from running, because that is no failure of the cluster.
 */
export async function findDifferences(run: ActiveRun, observed: World): Promise<void> {
  const { options, state } = run;
  const { watchesDrift } = VERB_DESCRIPTIONS[options.mode];

  // Another run is changing the cluster, so differences are no drift.
  if (watchesDrift && isClusterLocked(observed)) {
    Object.assign(state, { explicitOutcome: 'locked', problems: [] });
    return;
  }

  const obstacles = await planForComparison(run, observed);
  if (watchesDrift) {
    reportRefusals(run, obstacles);
    return options.dryRun
      ? warnOfHealth(run, state.world ?? observed)
      : verifyClusterAndBackups(run, []);
  }

  updateRunState(state, { problems: otherClusterProblems(options.desired.cluster, observed) });
  updateRunState(state, { postponed: obstaclesAsPostponed(obstacles, state.problems) });
  await verifyClusterAndBackups(run, state.plan?.waves.flatMap(wave => wave.steps) ?? []);
}

/** Plans a deploy, and returns what would keep it from its steps. No refusal ends the comparison. */
async function planForComparison(run: ActiveRun, observed: World): Promise<Obstacles> {
  const { options, machines, state } = run;
  if (isClusterLocked(observed)) {
    const world = await askRunningNodes(run, observed);
    updateRunState(state, {
      secrets: await compareSecrets(options, machines, world, { waves: [] }),
    });
    return { problems: [], postponed: [] };
  }

  const { world, plan } = await planRun(run, observed, planOfRun);
  const problems = [...plan.problems];
  await catchDeployError(checkRunMayDeploy(run.options, world, plan), ({ code, host, ...text }) =>
    problems.unshift(planProblem(code, host, text.message, manualWay(text.hint))),
  );
  return { problems, postponed: plan.postponed };
}
