import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { reportHaltedLoads } from '../../planner/verify/loads.ts';
import { resumesLoads } from '../../planner/world/loads/load-jobs.ts';
import { isReplicaRaiseOnRecord } from '../../planner/world/replicas/replica-counts.ts';
import { failuresAmongPostponedChanges } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import { CANCELLED_DURING_WAIT_PROBLEM } from '../cancellation.ts';
import {
  hasDiscoveredMoreHostsToRemove,
  hasLeader,
  mayGoOnWithLeavingHosts,
} from '../plan/planner-facts.ts';
import { isSupersededByNewerCommit } from '../plan/planning.ts';
import { takesOverStoppedRun } from '../records/open-run-recorder.ts';
import { updateRunState } from '../run-state.ts';
import { jobWaiterOfRun, waitBeforeScheduledRollout } from '../waits/job-waits.ts';
import type { ActiveRun } from './active-run.ts';
import { closeRunsWithoutWorkLeft } from './end-open-run.ts';
import { lockAndApply } from './lock-and-apply.ts';
import {
  connectAndObserve,
  mustWatchNewLeader,
  planRun,
  reportRefusals,
} from './observe-and-plan.ts';
import { reportLoads, reportOlderMetadata, verifySelectedServices } from './run-findings.ts';

/** Plans a change and carries it out, for `deploy` and for the repair commands. */
export async function changeCluster(run: ActiveRun, observed: World): Promise<void> {
  const { options, machines, state } = run;
  const { world, plan } = await planRun(run, observed);

  const hasWork =
    plan.waves.length > 0 ||
    plan.waitsForDrain ||
    plan.waitsForRecovery ||
    mustWatchNewLeader(options, world);
  const isRefused = plan.problems.length + plan.postponed.length > 0;
  // If main has a newer commit than the approved one, stop without an error: the run for that commit takes over.
  if ((hasWork || isRefused) && isSupersededByNewerCommit(options)) {
    updateRunState(state, { explicitOutcome: 'superseded' });
    return;
  }

  reportRefusals(run, plan);
  if (plan.problems.length > 0) return;

  run.jobWaiter ??= jobWaiterOfRun(options, machines);
  const waited = await waitBeforeScheduledRollout(options, run.jobWaiter, world, plan);
  if (typeof waited === 'object') return updateRunState(state, { problems: [waited] });
  if (waited && options.signal.aborted)
    return updateRunState(state, { problems: [CANCELLED_DURING_WAIT_PROBLEM] });
  if (waited) {
    Object.assign(state, { problems: [], notes: [] });
    return changeCluster(run, await connectAndObserve(run));
  }

  if (hasWork) {
    updateRunState(state, { problems: await lockAndApply(run, world, plan) });

    // A leader that this run has started may list members that cluster.yaml no longer has.
    const mustPlanAgain =
      mayGoOnWithLeavingHosts(options.request, state.problems) &&
      !hasLeader(world) &&
      (await hasDiscoveredMoreHostsToRemove(options, state.world));
    if (mustPlanAgain) {
      await machines.releaseAll();
      state.problems = [];
      await changeCluster(run, await connectAndObserve(run));
      reportLoads(run);
      return;
    }
  } else {
    if (resumesLoads(options.request.intent))
      run.loadsToReport ??= { before: world, reporter: reportHaltedLoads };
    const isByPerson = options.windowUse !== 'only-waiting';
    const endsReplicaRaise =
      options.request.intent === 'converge' &&
      world.replica_raise === undefined &&
      isReplicaRaiseOnRecord(options.desired.cluster, world);
    if (isByPerson && (endsReplicaRaise || takesOverStoppedRun(options, world)))
      await closeRunsWithoutWorkLeft(run, world, plan);
  }

  reportLoads(run);

  const hasFailed =
    (hasWork && state.problems.length > 0) ||
    failuresAmongPostponedChanges(state.postponed).length > 0;
  const wasRefused = state.plan?.problems.length !== 0 || (hasFailed && state.records.length === 0);
  if (wasRefused) return;
  if (VERB_DESCRIPTIONS[options.mode].skipsClusterVerification) reportOlderMetadata(run);
  else verifySelectedServices(run);
}
