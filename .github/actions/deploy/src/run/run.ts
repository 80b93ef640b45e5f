import { isDeepStrictEqual } from 'node:util';
import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { manualWay } from '#compiler/base/way-out.ts';
import { STOPPED_LOAD } from '#compiler/health/load-check.ts';
import { OLDER_METADATA } from '#compiler/health/recovery-checks.ts';
import { nullOnDeployError, type Problem } from '../base/error.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import { otherClusterProblems } from '../planner/conditions/access.ts';
import {
  withoutDeviationsThatWait,
  withUndeployedChangesAsWarnings,
} from '../planner/due/now/what-runs-now.ts';
import { withClosedWindow } from '../planner/due/waiting-work.ts';
import type { Plan } from '../planner/plan/plan.ts';
import { withLimitedAdvice } from '../planner/rules/least-repair.ts';
import { mayHaltLoads } from '../planner/rules/loads/loads.ts';
import { isSuccessorInDoubt, lastLeaderOfOpenRuns } from '../planner/rules/settings/fallback.ts';
import { type Deviation, demoteExpectedDeviationsToWarnings } from '../planner/verify/deviation.ts';
import { healthDeviations } from '../planner/verify/health-deviations.ts';
import { demoteDeviationsOfServicesLeftOut } from '../planner/verify/left-out.ts';
import { loadReporterOf, reportHaltedLoads, reportOpenLoads } from '../planner/verify/loads.ts';
import { verifyCluster } from '../planner/verify/verify.ts';
import {
  buildView,
  EMPTY_RUN_PROGRESS,
  FULL_DEPLOY,
  readOnlyView,
} from '../planner/world/cluster-view.ts';
import { LOAD_KINDS, listedLoads, resumesLoads } from '../planner/world/loads/load-jobs.ts';
import { planProblem } from '../planner/world/refusal.ts';
import { isReplicaRaiseOnRecord } from '../planner/world/replicas/replica-counts.ts';
import { newestOpenRuns } from '../planner/world/runs/succession.ts';
import { failuresAmongPostponedChanges, type Step } from '../planner/world/step.ts';
import { isClusterLocked, nodeKey, type World } from '../planner/world/world.ts';
import { findRemovedGlobalVariables } from '../remote/repository/earlier-settings.ts';
import type { RunReport } from '../report/run-report.ts';
import { applyPlan, cleanUpAfterEarlyEnd } from './apply.ts';
import { keepWorseVerdict } from './canary/keep-worse-rating.ts';
import { readCanaryComparison } from './canary/read-canary.ts';
import {
  awaitWithCancellationDeadline,
  CANCELLED_DURING_WAIT_PROBLEM,
  catchDeployError,
  releaseLocksAndDisconnect,
} from './cancellation.ts';
import { type SimulatedClients, stopSimulatedClients } from './clients/simulate-clients.ts';
import { missingBackupWarnings } from './health/missing-backup.ts';
import {
  collectLogs,
  diagnoseRun,
  preflight,
  preflightWarnings,
  probeForDiagnosisEarly,
} from './health/probe-machines.ts';
import { stoppedNodeWarnings } from './health/stopped-nodes.ts';
import { withUnfinishedWork } from './health/unfinished-work.ts';
import { requestedHosts } from './inputs/chosen-hosts.ts';
import { ClusterMachines } from './machines/cluster-machines.ts';
import { freeLocksOfDeadRuns, lockAndObserve, lockHosts } from './machines/locks.ts';
import {
  omitSideEffectsOfUnreachableHosts,
  unreachedMachineProblems,
  withAdviceForGoneMachine,
} from './machines/unreached-problems.ts';
import { buildRunReport } from './make-report.ts';
import { manageAccounts, withAccountsOfLastDeploy } from './plan/manage-accounts.ts';
import {
  addFactsOfRunningNodes,
  addFactsOfWorkLeft,
  gatherFactsForPlanner,
  hasDiscoveredMoreHostsToRemove,
  hasLeader,
  mayGoOnWithLeavingHosts,
  readAgeOfMetadata,
} from './plan/planner-facts.ts';
import {
  checkLastDeployAndPlan,
  checkPlanIsApproved,
  checkPlanIsSafe,
  checkRunMayDeploy,
  compareConfWhenAdopting,
  isSupersededByNewerCommit,
  type Obstacles,
  obstaclesAsPostponed,
  planOfRun,
  undoneDeployWarnings,
  withAdviceForShallowClone,
} from './plan/planning.ts';
import {
  checkSecretsAreApproved,
  checkSecretsAreOneSet,
  checkSecretsLetFrontendsLead,
  compareSecrets,
} from './plan/secret-changes.ts';
import { fallbackReportForKilledRun, recordRun } from './records/audit-records.ts';
import { OpenRunRecorder, takesOverStoppedRun, withOpenRuns } from './records/open-run-recorder.ts';
import { newRunState, type RunOptions, type RunState, updateRunState } from './run-state.ts';
import {
  jobWaiterOfRun,
  type RunningJobWaiter,
  waitBeforeScheduledRollout,
} from './waits/job-waits.ts';
import {
  checkScheduleIsNotHeld,
  checkWaitingStepsAreApproved,
  endApprovalBeforeStop,
  settleRestartWindow,
  withApprovalForWindow,
} from './windows/settle-window.ts';
import { withWindowDecided } from './windows/window-clock.ts';

/** Checks whether the cluster's backups are recent and intact. Only commands that change nothing call it. */
type CheckBackups = (
  options: RunOptions,
  machines: ClusterMachines,
) => Promise<Pick<RunState, 'advice' | 'findings' | 'backups'>>;

interface Run {
  /** `makePlan` adds whether the restart window is closed. */
  options: RunOptions;
  readonly machines: ClusterMachines;
  readonly clients: SimulatedClients;
  readonly state: RunState;
  readonly report: () => RunReport;
  readonly checkBackups: CheckBackups;
  /** Set from the first step until `reportLoads`, because a run that starts the leader may plan twice. */
  loadsToReport?: { readonly before: World; readonly reporter: typeof reportOpenLoads };
  /** Set while the machines list this run as open. */
  recorder?: OpenRunRecorder;
  /** Keeps the time that a scheduled run has waited for jobs, because it plans again after each wait. */
  jobWaiter?: RunningJobWaiter;
}

/**
 * Runs a command such as `deploy` or `status` on the cluster, and returns its report. Failures become problems in the
 * report; only bugs in this program are thrown.
 */
export async function executeRun(
  options: RunOptions,
  checkBackups: CheckBackups,
): Promise<RunReport> {
  const machines = new ClusterMachines(options);
  const clients: SimulatedClients = {};
  const state = newRunState();
  const report = () => withApprovalForWindow(buildRunReport(options, machines, state), state);
  const addProblem = (problem: Problem) => updateRunState(state, { problems: [problem] });
  const run: Run = { options, machines, clients, state, report, checkBackups };

  try {
    await awaitWithCancellationDeadline(
      options.signal,
      carryOut(run),
      CANCELLED_DURING_WAIT_PROBLEM,
      addProblem,
    );
    await endOpenRun(run, 'early');

    await catchDeployError(settleRestartWindow({ options, machines, state }), addProblem);
    Object.assign(state, await withAdviceForShallowClone(options, state));
    Object.assign(state, withUnfinishedWork(options, state, machines.lockedHosts));
    updateRunState(state, await stopSimulatedClients(options, clients, state.problems.length > 0));
    if (!options.signal.aborted)
      await catchDeployError(diagnoseRun(options, machines, state), addProblem);

    const record = await recordRun(options, machines, state, report);
    updateRunState(state, { notes: await missingBackupWarnings(options, machines, state) });
    return { ...report(), ...record };
  } finally {
    clients.probes?.end();
    await releaseLocksAndDisconnect(machines, options.signal);
  }
}

/** The work of one kind of verb, which begins with the first observation of the cluster. */
type VerbHandler = (run: Run, observed: World) => Promise<void>;

async function carryOut(run: Run): Promise<void> {
  const handleVerb = handlerOfVerb(run.options);
  await handleVerb(run, await observe(run));
}

function handlerOfVerb({ mode, dryRun }: RunOptions): VerbHandler {
  if (mode === 'logs') return showLogs;
  if (mode === 'unlock') return unlock;
  if (mode === 'diagnose') return diagnose;

  const { kind, examinesCluster } = VERB_DESCRIPTIONS[mode];
  if (examinesCluster) return findDifferences;
  return kind === 'plan' || dryRun ? preview : change;
}

async function showLogs({ options, machines, state }: Run): Promise<void> {
  updateRunState(state, { logs: await collectLogs(options, machines) });
}

async function unlock({ options, machines, state }: Run, observed: World): Promise<void> {
  updateRunState(state, await freeLocksOfDeadRuns(options, machines, observed));
}

/** Reports only the warnings of health checks, because `diagnoseRun` explains their failures. */
async function diagnose(run: Run, observed: World): Promise<void> {
  const world = await askRunningNodes(run, observed);
  updateRunState(run.state, { findings: healthOf(run.options, world).filter(isWarning) });
}

/**
 * Compares the cluster with cluster.yaml, for `status`, `verify` and `drift`. They find the same, and differ in its
 * weight: `status` sets apart what only keeps a deploy from running, because that is no failure of the cluster.
 */
async function findDifferences(run: Run, observed: World): Promise<void> {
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
async function planForComparison(run: Run, observed: World): Promise<Obstacles> {
  const { options, machines, state } = run;
  if (isClusterLocked(observed)) {
    const world = await askRunningNodes(run, observed);
    updateRunState(state, {
      secrets: await compareSecrets(options, machines, world, { waves: [] }),
    });
    return { problems: [], postponed: [] };
  }

  const { world, plan } = await makePlan(run, observed, planOfRun);
  const problems = [...plan.problems];
  await catchDeployError(checkRunMayDeploy(run.options, world, plan), ({ code, host, ...text }) =>
    problems.unshift(planProblem(code, host, text.message, manualWay(text.hint))),
  );
  return { problems, postponed: plan.postponed };
}

async function preview(run: Run, observed: World): Promise<void> {
  const { options, machines, state } = run;
  const { world, plan } = await makePlan(run, observed);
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

async function change(run: Run, observed: World): Promise<void> {
  const { options, machines, state } = run;
  const { world, plan } = await makePlan(run, observed);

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
    return carryOut(run);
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
      await carryOut(run);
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

/** Even a command that verifies nothing else must not end well while the BEs ignore writes. */
function reportOlderMetadata({ options, state }: Run): void {
  if (state.world?.tables_behind_backends === undefined) return;

  const found = healthOf(options, state.world).filter(({ kind }) => kind === OLDER_METADATA.name);
  updateRunState(state, { findings: [...found, ...state.findings] });
}

/** After a deploy that has ended halfway, the FEs may take turns to lead for seconds, and look well meanwhile. */
function mustWatchNewLeader({ desired, request }: RunOptions, world: World): boolean {
  if (request.intent !== 'converge') return false;

  const view = readOnlyView(desired.cluster, world);
  const led = lastLeaderOfOpenRuns(view);
  return led !== null && isSuccessorInDoubt(view, led);
}

/** Connects to the machines, and reads what every verb needs. */
async function observe({ options, machines, state }: Run): Promise<World> {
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
async function askRunningNodes({ options, machines, state }: Run, observed: World): Promise<World> {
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
async function makePlan(
  run: Run,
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

const reportRefusals = ({ state }: Run, { postponed, problems }: Obstacles): void =>
  updateRunState(state, {
    postponed,
    problems: omitSideEffectsOfUnreachableHosts(problems, state.problems),
  });

/** No health check fails a plan with steps: they may be the cure, and a failed plan would hold back their deploy. */
const warnOfHealth = ({ options, state }: Run, world: World): void =>
  updateRunState(state, {
    findings: healthOf(options, world).map(finding => ({ ...finding, severity: 'warning' })),
  });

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

/**
 * Checks that the plan is approved and safe, locks the machines, and applies the plan. Returns the problems that kept
 * it from starting, or the loss of its locks.
 */
async function lockAndApply(run: Run, before: World, firstPlan: Plan): Promise<readonly Problem[]> {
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
    { world: await keepWorseVerdict(options, machines, { before, world }, plan), plan },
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

/** A run may have been killed after its last step, or reverted before its first. Only the list still has it then. */
async function closeRunsWithoutWorkLeft(run: Run, observed: World, plan: Plan): Promise<void> {
  const { options, machines, report } = run;
  // Without the locks, the entry stays, and the report names it.
  const lockedMachines = await nullOnDeployError(lockHosts(options, machines, observed, []));
  if (lockedMachines === null) return;
  const world = { ...observed, hosts: { ...observed.hosts, ...lockedMachines } };

  // Another run has worked while this one waited for the locks, so the plan is outdated.
  const [listBefore, list] = [observed, world].map(({ hosts }) =>
    newestOpenRuns(options.desired.cluster.cluster, hosts),
  );
  if (!isDeepStrictEqual(listBefore, list)) return;

  run.recorder = await OpenRunRecorder.create(options, machines, { world, plan, report: report() });
  await endOpenRun(run, 'complete');
}

/** Tells the machines how the run has ended, unless it has done so already, or has never begun. */
async function endOpenRun(run: Run, how: 'complete' | 'early'): Promise<void> {
  const { recorder, state } = run;
  if (recorder === undefined) return;
  delete run.recorder;

  const faults = [...state.problems, ...failuresAmongPostponedChanges(state.postponed)];
  const { list, notes } = await recorder.end({
    isComplete: how === 'complete',
    faults,
    world: state.world,
  });
  updateRunState(state, { notes, world: state.world && withOpenRuns(state.world, list) });
}

/** Names the loads that a run leaves halted. The health check names those that have stopped otherwise. */
function reportLoads(run: Run): void {
  if (run.loadsToReport === undefined) return;
  const { options, state } = run;
  const { before, reporter } = run.loadsToReport;
  delete run.loadsToReport;

  const after = state.world ?? before;
  const steps = state.records.flatMap(({ step, outcome }) => (outcome === 'not-begun' ? [] : step));
  const { names: reportedNames, ...loadReport } = reporter({
    desired: options.desired.cluster,
    before,
    after,
    steps,
  });

  const leavesNodesStopped = ['stop', 'recover'].includes(options.request.intent);
  const stoppedLoads = leavesNodesStopped ? NOT_READ : (after.stopped_loads ?? NOT_READ);
  const unreportedLoads = mapKnown(stoppedLoads, loads =>
    loads.filter(({ name }) => !reportedNames.includes(name)),
  );
  const world = { ...after, stopped_loads: unreportedLoads };
  const findings = healthOf(options, world).filter(({ kind }) => kind === STOPPED_LOAD.name);
  updateRunState(state, { ...loadReport, world, findings });
}

function healthOf({ desired }: RunOptions, world: World): Deviation[] {
  const view = readOnlyView(desired.cluster, world);
  return withLimitedAdvice(view, healthDeviations(view));
}

const isWarning = ({ severity }: Deviation): boolean => severity === 'warning';

/** @param undeployed the steps that a deploy would take; the differences that they would remove are only warnings */
async function verifyClusterAndBackups(run: Run, undeployed: readonly Step[]): Promise<void> {
  const deviations = deviationsOf(run, undeployed);
  const { findings, ...otherFacts } = await run.checkBackups(run.options, run.machines);
  updateRunState(run.state, { ...otherFacts, findings: [...deviations, ...findings] });
}

/** Fails only for the services that `--hosts` and `--service` have selected. */
function verifySelectedServices(run: Run): void {
  const { options, state } = run;
  if (state.world === null) return;

  const scope = { desired: options.desired.cluster, world: state.world, request: options.request };
  updateRunState(state, {
    findings: demoteDeviationsOfServicesLeftOut(deviationsOf(run, []), scope),
  });
}

function deviationsOf({ options, state }: Run, undeployed: readonly Step[]): readonly Deviation[] {
  const { worldBefore, world, records, postponed, problems } = state;
  if (worldBefore === null || world === null) return [];

  // The verification expects every node that no step has touched to be unchanged.
  const touchedNodes = records.flatMap(({ step: { host, service } }) =>
    host === null || service === null ? [] : [nodeKey(host, service)],
  );

  const { cluster } = options.desired;
  const verified = verifyCluster(cluster, worldBefore, world, new Set(touchedNodes));
  const view = buildView({
    desired: cluster,
    world,
    request: withClosedWindow(FULL_DEPLOY),
    progress: EMPTY_RUN_PROGRESS,
  });
  const due =
    cluster.restart_window === undefined ? verified : withoutDeviationsThatWait(view, verified);
  const own =
    options.request.intent === 'converge' ? due : withUndeployedChangesAsWarnings(view, due);

  const allDeviations = withLimitedAdvice(readOnlyView(cluster, world), own);
  const deviations = demoteExpectedDeviationsToWarnings(allDeviations, [
    ...postponed,
    ...undeployed,
  ]);
  // If the leader cannot be asked, the run's problems say so already.
  return problems.length === 0 ? deviations : deviations.filter(({ kind }) => kind !== 'unknown');
}
