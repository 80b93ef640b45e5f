import type { Problem } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { loadReporterOf, reportOpenLoads } from '../../planner/verify/loads.ts';
import { resumesLoads } from '../../planner/world/loads/load-jobs.ts';
import type { World } from '../../planner/world/world.ts';
import { applyPlan, cleanUpAfterEarlyEnd } from '../apply.ts';
import { keepWorseRating } from '../canary/keep-worse-rating.ts';
import { preflight } from '../health/probe-machines.ts';
import { lockAndObserve } from '../machines/locks.ts';
import { addFactsOfWorkLeft, hasLeader, readAgeOfMetadata } from '../plan/planner-facts.ts';
import {
  checkLastDeployAndPlan,
  checkPlanIsApproved,
  checkPlanIsSafe,
  compareConfWhenAdopting,
} from '../plan/planning.ts';
import {
  checkSecretsAreApproved,
  checkSecretsAreOneSet,
  checkSecretsLetFrontendsLead,
  compareSecrets,
} from '../plan/secret-changes.ts';
import { fallbackReportForKilledRun } from '../records/audit-records.ts';
import { OpenRunRecorder } from '../records/open-run-recorder.ts';
import { updateRunState } from '../run-state.ts';
import {
  checkScheduleIsNotHeld,
  checkWaitingStepsAreApproved,
  endApprovalBeforeStop,
} from '../windows/settle-window.ts';
import type { ActiveRun } from './active-run.ts';
import { endOpenRun } from './end-open-run.ts';

/**
 * Checks that the plan is approved and safe, locks the machines, and applies the plan. Returns the problems that kept
 * it from starting, or the loss of its locks.
 */
export async function lockAndApply(
  run: ActiveRun,
  before: World,
  firstPlan: Plan,
): Promise<readonly Problem[]> {
  const { options, machines, clients, state, report } = run;
  const refusal =
    checkPlanIsApproved(options, firstPlan) ?? checkPlanIsSafe(options, before, firstPlan);
  if (refusal !== null) return [refusal];

  const { problems, notes } = await preflight(options, machines, before, firstPlan);
  updateRunState(state, { notes });
  if (problems.length > 0) return problems;

  // Another run may have changed the cluster before this one got the locks, so plan and check the plan's safety again.
  machines.liveCluster.accounts.forget();
  const world = compareConfWhenAdopting(
    options,
    await lockAndObserve(options, machines, before, firstPlan),
  );
  updateRunState(state, { worldBefore: world, world });
  const hold = await checkScheduleIsNotHeld({ options, machines, state });
  if (hold !== null) return [hold];

  const plan = await checkLastDeployAndPlan(options, world);
  updateRunState(state, { plan, postponed: plan.postponed });
  if (plan.problems.length > 0) return plan.problems;

  const danger = plan.digest === firstPlan.digest ? null : checkPlanIsSafe(options, world, plan);
  if (danger !== null) return [danger];

  const secrets = await compareSecrets(options, machines, world, plan);
  updateRunState(state, { secrets });
  const wrongSecrets =
    checkSecretsAreOneSet(secrets, options.mode) ?? checkSecretsAreApproved(options, secrets);
  if (wrongSecrets !== null) return [wrongSecrets];

  const unableToLead = checkSecretsLetFrontendsLead(options, machines, world, plan);
  if (unableToLead.length > 0) return unableToLead;

  const unapprovedWait = await checkWaitingStepsAreApproved({ options, machines, state });
  if (unapprovedWait !== null) return [unapprovedWait];

  await endApprovalBeforeStop({ options, machines, state });
  await options.saveProvisionalReport?.(fallbackReportForKilledRun(report(), options, world));
  const recorder = await OpenRunRecorder.create(options, machines, {
    world,
    plan,
    report: report(),
  });
  run.recorder = recorder;
  await recorder.begin();

  const { isDone, ...result } = await applyPlan(
    options,
    machines,
    { clients, recorder },
    { world: await keepWorseRating(options, machines, { before, world }, plan), plan },
  );
  updateRunState(state, result);

  const lostLocks = options.signal.aborted ? null : await machines.lostLocksError();
  const { intent } = options.request;
  const isCutOff = options.signal.aborted || lostLocks !== null;
  run.loadsToReport = {
    before: run.loadsToReport?.before ?? world,
    reporter: isCutOff ? reportOpenLoads : loadReporterOf(intent),
  };
  if (isCutOff) {
    await endOpenRun(run, isDone && result.problems.length === 0 ? 'complete' : 'early');
    if (lostLocks === null) return [];
    const isReported = result.problems.some(({ code }) => code === lostLocks.problem.code);
    return isReported ? [] : [lostLocks.problem];
  }

  if (result.problems.length > 0)
    updateRunState(state, await cleanUpAfterEarlyEnd(options, machines, result.world, 'rebalance'));
  if (!isDone && resumesLoads(intent))
    updateRunState(
      state,
      await cleanUpAfterEarlyEnd(options, machines, state.world ?? result.world, 'loads'),
    );
  // A leader that this run has started may have come back from a snapshot.
  if (result.problems.length === 0 && !hasLeader(world)) {
    const after = state.world ?? result.world;
    updateRunState(state, {
      world: { ...after, ...(await readAgeOfMetadata(options.mode, machines, after)) },
    });
  }
  if (result.problems.length === 0 && intent === 'converge') {
    const after = state.world ?? result.world;
    updateRunState(state, {
      world: await addFactsOfWorkLeft(options, machines, { before: world, after }),
    });
  }

  await endOpenRun(run, result.problems.length === 0 ? 'complete' : 'early');
  return [];
}
