/** The first steps of every verb: they read the cluster, and plan for it. */

import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { mayHaltLoads } from '../../planner/rules/loads/loads.ts';
import { isSuccessorInDoubt, lastLeaderOfOpenRuns } from '../../planner/rules/settings/fallback.ts';
import { readOnlyView } from '../../planner/world/cluster-view.ts';
import { LOAD_KINDS, listedLoads } from '../../planner/world/loads/load-jobs.ts';
import type { World } from '../../planner/world/world.ts';
import { findRemovedGlobalVariables } from '../../remote/repository/earlier-settings.ts';
import { readCanaryComparison } from '../canary/read-canary.ts';
import { probeForDiagnosisEarly } from '../health/probe-machines.ts';
import { stoppedNodeWarnings } from '../health/stopped-nodes.ts';
import { requestedHosts } from '../inputs/chosen-hosts.ts';
import {
  omitSideEffectsOfUnreachableHosts,
  unreachedMachineProblems,
  withAdviceForGoneMachine,
} from '../machines/unreached-problems.ts';
import { manageAccounts, withAccountsOfLastDeploy } from '../plan/manage-accounts.ts';
import { addFactsOfRunningNodes, gatherFactsForPlanner } from '../plan/planner-facts.ts';
import {
  checkLastDeployAndPlan,
  compareConfWhenAdopting,
  type Obstacles,
  undoneDeployWarnings,
} from '../plan/planning.ts';
import { checkSecretsLetFrontendsLead, compareSecrets } from '../plan/secret-changes.ts';
import { type RunOptions, updateRunState } from '../run-state.ts';
import { withWindowDecided } from '../windows/window-clock.ts';
import type { ActiveRun } from './active-run.ts';

/** After a deploy that has ended halfway, the FEs may take turns to lead for seconds, and look well meanwhile. */
export function mustWatchNewLeader({ desired, request }: RunOptions, world: World): boolean {
  if (request.intent !== 'converge') return false;

  const view = readOnlyView(desired.cluster, world);
  const led = lastLeaderOfOpenRuns(view);
  return led !== null && isSuccessorInDoubt(view, led);
}

/** Connects to the machines, and reads what every verb needs. */
export async function connectAndObserve({ options, machines, state }: ActiveRun): Promise<World> {
  const { desired, request, onProgress } = options;
  onProgress({ host: null, service: null, activity: 'observing' });
  const [history] = await Promise.all([
    findRemovedGlobalVariables(options.generatedFolder, desired.cluster),
    manageAccounts(options, machines),
  ]);
  const connected = await withAccountsOfLastDeploy(
    options,
    machines,
    await machines.connect(history),
  );

  const unreached = new Map(
    [...machines.unreached].filter(([address]) => request.recovery?.lost.has(address) !== true),
  );
  const problems = unreachedMachineProblems(unreached, request.hosts);
  updateRunState(state, {
    problems: problems.map(problem =>
      withAdviceForGoneMachine(problem, readOnlyView(desired.cluster, connected)),
    ),
  });

  const { world, ...otherFacts } = await gatherFactsForPlanner(options, machines, {
    ...connected,
    ...(state.world?.loads && { loads: state.world.loads }),
  });
  updateRunState(state, { worldBefore: world, world, ...otherFacts });

  // A run that changes something has shown its plan before.
  const changesNothing = VERB_DESCRIPTIONS[options.mode].kind !== 'change' || options.dryRun;
  if (changesNothing)
    updateRunState(state, {
      notes: await stoppedNodeWarnings(requestedHosts(options), machines, world),
    });
  return world;
}

/** Adds the facts that only running nodes can tell. */
export async function askRunningNodes(
  { options, machines, state }: ActiveRun,
  observed: World,
): Promise<World> {
  const [withNodeFacts, canary, earlyProbeAnswers] = await Promise.all([
    addFactsOfRunningNodes(options, machines, observed),
    readCanaryComparison(options, machines, observed),
    probeForDiagnosisEarly(options, machines, observed),
  ]);
  const world = { ...withNodeFacts, ...canary };
  updateRunState(state, {
    worldBefore: world,
    world,
    ...(earlyProbeAnswers !== null && { earlyProbeAnswers }),
  });
  return world;
}

/** Returns the plan, and the world for which it was made. */
export async function planRun(
  run: ActiveRun,
  observed: World,
  planFor: (options: RunOptions, world: World) => Plan | Promise<Plan> = checkLastDeployAndPlan,
): Promise<{ readonly world: World; readonly plan: Plan }> {
  let world = compareConfWhenAdopting(run.options, await askRunningNodes(run, observed));
  run.options = withWindowDecided(run.options, world);

  const { options, machines, state } = run;
  let plan = await planFor(options, world);

  // Only a plan that stops nodes pays for the listing of pipes and materialized views.
  if (plan.waves.some(({ steps }) => steps.some(mayHaltLoads))) {
    const loadCountBefore = listedLoads(world).length;
    const unlistedKinds = LOAD_KINDS.filter(kind => world.loads?.jobs_by_kind[kind] === undefined);
    world = await machines.withLoads(world, unlistedKinds);
    if (listedLoads(world).length > loadCountBefore) plan = await planFor(options, world);
  }

  updateRunState(state, {
    worldBefore: world,
    world,
    plan,
    notes: await undoneDeployWarnings(options, world, plan),
  });
  updateRunState(state, { secrets: await compareSecrets(options, machines, world, plan) });

  const wrongSecrets =
    plan.problems.length > 0 ? [] : checkSecretsLetFrontendsLead(options, machines, world, plan);
  if (wrongSecrets.length > 0)
    plan = { ...plan, waves: [], worldAfter: world, problems: wrongSecrets };
  updateRunState(state, { plan });
  return { world, plan };
}

export const reportRefusals = ({ state }: ActiveRun, { postponed, problems }: Obstacles): void =>
  updateRunState(state, {
    postponed,
    problems: omitSideEffectsOfUnreachableHosts(problems, state.problems),
  });
