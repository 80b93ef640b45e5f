import { VERB_DESCRIPTIONS, type Verb } from '../../base/verbs.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import type { World } from '../../planner/world/world.ts';
import { preflightWarnings } from '../health/probe-machines.ts';
import { updateRunState } from '../run-state.ts';
import type { ActiveRun } from './active-run.ts';
import { mustWatchNewLeader, planRun, reportRefusals } from './observe-and-plan.ts';
import { verifySelectedServices, warnOfHealth } from './run-findings.ts';

/** Shows the plan of a change, for `plan` and for a dry run. */
export async function previewChange(run: ActiveRun, observed: World): Promise<void> {
  const { options, machines, state } = run;
  const { world, plan } = await planRun(run, observed);
  reportRefusals(run, plan);

  if (plan.problems.length === 0)
    updateRunState(state, { notes: await preflightWarnings(options, machines, world, plan) });

  // The fallback may be the cure, and a failed plan would hold back its deploy.
  if (plan.problems.length === 0 && mustWatchNewLeader(options, world))
    updateRunState(state, { watchesNewLeader: true });

  if (!state.watchesNewLeader && isOutcomeUpToCluster(options.mode, world, plan))
    verifySelectedServices(run);
  else warnOfHealth(run, world);
}

/**
 * Whether a preview must verify the cluster, because the run would succeed only if the cluster is well by itself: it
 * has no steps, or they all wait for a leader that does not answer.
 */
function isOutcomeUpToCluster(mode: Verb, world: World, { problems, waves }: Plan): boolean {
  const { skipsClusterVerification, isPreview } = VERB_DESCRIPTIONS[mode];
  if (problems.length > 0 || skipsClusterVerification === true) return false;

  const changes = waves.filter(({ steps }) => steps.some(({ action }) => action !== 'prepare'));
  const awaitsLeader =
    !world.cluster.known && changes.every(({ worldBefore }) => worldBefore.cluster.known);
  return waves.length === 0 || (isPreview === true && awaitsLeader);
}
