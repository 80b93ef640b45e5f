import { mapKnown, NOT_READ } from '#compiler/contract/known-or-unknown.ts';
import { STOPPED_LOAD } from '#compiler/health/load-check.ts';
import type { Problem } from '../base/error.ts';
import { redactData } from '../base/safe-text/redact.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import { otherClusterProblems } from '../planner/conditions/access.ts';
import type { Plan } from '../planner/plan/plan.ts';
import { mayHaltLoads } from '../planner/rules/loads.ts';
import { type Deviation, demoteExpectedDeviationsToWarnings } from '../planner/verify/deviation.ts';
import { healthDeviations } from '../planner/verify/health-deviations.ts';
import { demoteDeviationsOfServicesLeftOut } from '../planner/verify/left-out.ts';
import { loadReporterOf, reportHaltedLoads, reportOpenLoads } from '../planner/verify/loads.ts';
import { verifyCluster } from '../planner/verify/verify.ts';
import { readOnlyView } from '../planner/world/cluster-view.ts';
import { LOAD_KINDS, listedLoads, resumesLoads } from '../planner/world/load-jobs.ts';
import { failuresAmongPostponedChanges, type Step } from '../planner/world/step.ts';
import { nodeKey, type World } from '../planner/world/world.ts';
import { findRemovedGlobalVariables } from '../remote/repository/earlier-settings.ts';
import type { RunReport } from '../report/run-report.ts';
import { applyPlan, cleanUpAfterEarlyEnd } from './apply.ts';
import { fallbackReportForKilledRun, recordRun } from './audit-records.ts';
import {
  awaitWithCancellationDeadline,
  CANCELLED_DURING_WAIT_PROBLEM,
  catchDeployError,
  releaseLocksAndDisconnect,
} from './cancellation.ts';
import { requestedHosts } from './chosen-hosts.ts';
import { ClusterMachines } from './cluster-machines.ts';
import { freeLocksOfDeadRuns, lockAndObserve } from './locks.ts';
import { buildRunReport } from './make-report.ts';
import {
  addFactsOfRunningNodes,
  addFactsOfWorkLeft,
  gatherFactsForPlanner,
  hasDiscoveredMoreHostsToRemove,
  hasLeader,
  mayGoOnWithLeavingHosts,
} from './planner-facts.ts';
import {
  checkLastDeployAndPlan,
  checkPlanIsApproved,
  checkPlanIsSafe,
  compareConfWhenAdopting,
  isSupersededByNewerCommit,
  planUndeployedChanges,
  undoneDeployWarnings,
  withAdviceForShallowClone,
} from './planning.ts';
import { collectLogs, diagnoseRun, preflight, preflightWarnings, probeForDiagnosisEarly } from './probe-machines.ts';
import { newRunState, type RunOptions, type RunState, updateRunState } from './run-state.ts';
import { checkSecretsAreApproved, compareSecrets } from './secret-changes.ts';
import { type SimulatedClients, stopSimulatedClients } from './simulate-clients.ts';
import { stoppedNodeWarnings } from './stopped-nodes.ts';
import { withUnfinishedWork } from './unfinished-work.ts';
import {
  omitSideEffectsOfUnreachableHosts,
  unreachedMachineProblems,
  withAdviceForGoneMachine,
} from './unreached-problems.ts';

/** Checks whether the cluster's backups are recent and intact. Only commands that change nothing call it. */
type CheckBackups = (
  options: RunOptions,
  machines: ClusterMachines,
) => Promise<Pick<RunState, 'advice' | 'findings' | 'backups'>>;

interface Run {
  readonly options: RunOptions;
  readonly machines: ClusterMachines;
  readonly clients: SimulatedClients;
  readonly state: RunState;
  readonly report: () => RunReport;
  readonly checkBackups: CheckBackups;
  /** Set from the first step until `reportLoads`, because a run that starts the leader may plan twice. */
  loadsToReport?: { readonly before: World; readonly reporter: typeof reportOpenLoads };
}

/**
 * Runs a command such as `deploy` or `status` on the cluster, and returns its report. Failures become problems in the
 * report; only bugs in this program are thrown.
 */
export async function executeRun(options: RunOptions, checkBackups: CheckBackups): Promise<RunReport> {
  const machines = new ClusterMachines(options);
  const clients: SimulatedClients = {};
  const state = newRunState();
  const report = () => redactData(buildRunReport(options, machines, state), options.secrets);
  const fails = (problem: Problem) => updateRunState(state, { problems: [problem] });
  try {
    await awaitWithCancellationDeadline(
      options.signal,
      carryOut({ options, machines, clients, state, report, checkBackups }),
      CANCELLED_DURING_WAIT_PROBLEM,
      fails,
    );
    Object.assign(state, await withAdviceForShallowClone(options, state));
    Object.assign(state, withUnfinishedWork(options, state, machines.lockedHosts));
    updateRunState(state, await stopSimulatedClients(options, clients, state.problems.length > 0));
    if (!options.signal.aborted) await catchDeployError(diagnoseRun(options, machines, state), fails);
    const record = await recordRun(options, machines, state, report);
    return { ...report(), ...record };
  } finally {
    clients.probes?.end();
    await releaseLocksAndDisconnect(machines, options.signal);
  }
}

/** The work of one kind of verb, which begins with the first observation of the cluster. */
type Story = (run: Run, observed: World) => Promise<void>;

async function carryOut(run: Run): Promise<void> {
  await storyOf(run.options)(run, await observe(run));
}

function storyOf({ mode, dryRun }: RunOptions): Story {
  if (mode === 'logs') return showLogs;
  if (mode === 'unlock') return unlock;
  if (mode === 'diagnose') return diagnose;
  const { kind, watchesDrift } = VERB_DESCRIPTIONS[mode];
  if (kind === 'observe') return showStatus;
  if (watchesDrift) return findDrift;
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

async function showStatus(run: Run, observed: World): Promise<void> {
  const { options, state } = run;
  const { cluster } = options.desired;
  const world = await askRunningNodes(run, observed);
  updateRunState(state, { problems: otherClusterProblems(cluster, world) });
  if (!isLocked(world)) updateRunState(state, planUndeployedChanges(cluster, world, options.request, state.problems));
  updateRunState(state, { secrets: await compareSecrets(options, run.machines, world, { waves: [] }) });
  await verifyClusterAndBackups(run, state.plan?.waves.flatMap(wave => wave.steps) ?? []);
}

async function findDrift(run: Run, observed: World): Promise<void> {
  // Another run is changing the cluster, so differences are no drift.
  if (isLocked(observed)) return void Object.assign(run.state, { explicitOutcome: 'locked', problems: [] });
  const { world, plan } = await makePlan(run, observed);
  reportRefusals(run, plan);
  if (run.options.dryRun) warnOfHealth(run, world);
  else await verifyClusterAndBackups(run, []);
}

async function preview(run: Run, observed: World): Promise<void> {
  const { options, machines, state } = run;
  const { world, plan } = await makePlan(run, observed);
  reportRefusals(run, plan);
  if (plan.problems.length === 0)
    updateRunState(state, { notes: await preflightWarnings(options, machines, world, plan) });
  if (isOutcomeUpToCluster(options.mode, world, plan)) verifySelectedServices(run);
  else warnOfHealth(run, world);
}

async function change(run: Run, observed: World): Promise<void> {
  const { options, machines, state } = run;
  const { world, plan } = await makePlan(run, observed);
  const hasWork = plan.waves.length > 0 || plan.waitsForDrain || plan.waitsForRecovery;
  const isRefused = plan.problems.length + plan.postponed.length > 0;
  // If main has a newer commit than the approved one, stop without an error: the run for that commit takes over.
  if ((hasWork || isRefused) && isSupersededByNewerCommit(options))
    return updateRunState(state, { explicitOutcome: 'superseded' });
  reportRefusals(run, plan);
  if (plan.problems.length > 0) return;
  if (hasWork) {
    updateRunState(state, { problems: await lockAndApply(run, world, plan) });
    // A leader that this run has started may list members that cluster.yaml no longer has.
    if (
      mayGoOnWithLeavingHosts(options.request, state.problems) &&
      !hasLeader(world) &&
      (await hasDiscoveredMoreHostsToRemove(options, state.world))
    ) {
      await machines.releaseAll();
      state.problems = [];
      await carryOut(run);
      return reportLoads(run);
    }
  } else if (resumesLoads(options.request.intent)) run.loadsToReport ??= { before: world, reporter: reportHaltedLoads };
  reportLoads(run);
  const hasFailed = (hasWork && state.problems.length > 0) || failuresAmongPostponedChanges(state.postponed).length > 0;
  const wasRefused = state.plan?.problems.length !== 0 || (hasFailed && state.records.length === 0);
  if (!wasRefused && !VERB_DESCRIPTIONS[options.mode].skipsClusterVerification) verifySelectedServices(run);
}

/** Connects to the machines, and reads what every story needs. */
async function observe({ options, machines, state }: Run): Promise<World> {
  const { desired, request, onProgress } = options;
  onProgress({ host: null, service: null, activity: 'observing' });
  const seen = await machines.connect(await findRemovedGlobalVariables(options.generatedFolder, desired.cluster));
  const unreached = new Map(
    [...machines.unreached].filter(([address]) => request.recovery?.lost.has(address) !== true),
  );
  const problems = unreachedMachineProblems(unreached, request.hosts);
  updateRunState(state, {
    problems: problems.map(one => withAdviceForGoneMachine(one, readOnlyView(desired.cluster, seen))),
  });
  const { world, ...news } = await gatherFactsForPlanner(options, machines, {
    ...seen,
    ...(state.world?.loads && { loads: state.world.loads }),
  });
  updateRunState(state, { worldBefore: world, world, ...news });
  // A run that changes something has shown its plan before.
  if (VERB_DESCRIPTIONS[options.mode].kind !== 'change' || options.dryRun)
    updateRunState(state, { notes: await stoppedNodeWarnings(requestedHosts(options), machines, world) });
  return world;
}

/** Adds the facts that only running nodes can tell. */
async function askRunningNodes({ options, machines, state }: Run, observed: World): Promise<World> {
  const [world, earlyProbeAnswers] = await Promise.all([
    addFactsOfRunningNodes(options, machines, observed),
    probeForDiagnosisEarly(options, machines, observed),
  ]);
  updateRunState(state, { worldBefore: world, world, ...(earlyProbeAnswers !== null && { earlyProbeAnswers }) });
  return world;
}

/** Returns the plan, and the world for which it was made. */
async function makePlan(run: Run, observed: World): Promise<{ readonly world: World; readonly plan: Plan }> {
  const { options, machines, state } = run;
  let world = compareConfWhenAdopting(options, await askRunningNodes(run, observed));
  let plan = await checkLastDeployAndPlan(options, world);
  // Only a plan that stops nodes pays for the listing of pipes and materialized views.
  if (plan.waves.some(({ steps }) => steps.some(mayHaltLoads))) {
    const known = listedLoads(world).length;
    world = await machines.withLoads(
      world,
      LOAD_KINDS.filter(kind => world.loads?.jobs_by_kind[kind] === undefined),
    );
    if (listedLoads(world).length > known) plan = await checkLastDeployAndPlan(options, world);
  }
  updateRunState(state, { worldBefore: world, world, plan, notes: await undoneDeployWarnings(options, world, plan) });
  updateRunState(state, { secrets: await compareSecrets(options, machines, world, plan) });
  return { world, plan };
}

const reportRefusals = ({ state }: Run, { postponed, problems }: Plan): void =>
  updateRunState(state, { postponed, problems: omitSideEffectsOfUnreachableHosts(problems, state.problems) });

/** No health check fails a plan with steps: they may be the cure, and a failed plan would hold back their deploy. */
const warnOfHealth = ({ options, state }: Run, world: World): void =>
  updateRunState(state, { findings: healthOf(options, world).map(one => ({ ...one, severity: 'warning' })) });

/**
 * Whether a preview must verify the cluster, because the run would succeed only if the cluster is well by itself: it
 * has no steps, or they all wait for a leader that does not answer.
 */
function isOutcomeUpToCluster(mode: Verb, world: World, { problems, waves }: Plan): boolean {
  const { skipsClusterVerification, isPreview } = VERB_DESCRIPTIONS[mode];
  if (problems.length > 0 || skipsClusterVerification === true) return false;
  const changes = waves.filter(({ steps }) => steps.some(({ action }) => action !== 'prepare'));
  const awaitsLeader = !world.cluster.known && changes.every(({ worldBefore }) => worldBefore.cluster.known);
  return waves.length === 0 || (isPreview === true && awaitsLeader);
}

/**
 * Checks that the plan is approved and safe, locks the machines, and applies the plan. Returns the problems that kept
 * it from starting, or the loss of its locks.
 */
async function lockAndApply(run: Run, before: World, first: Plan): Promise<readonly Problem[]> {
  const { options, machines, clients, state, report } = run;
  const refusal = checkPlanIsApproved(options, first) ?? checkPlanIsSafe(options, before, first);
  if (refusal !== null) return [refusal];
  const { problems, notes } = await preflight(options, machines, before, first);
  updateRunState(state, { notes });
  if (problems.length > 0) return problems;
  // Another run may have changed the cluster before this one got the locks, so plan and check the plan's safety again.
  const world = compareConfWhenAdopting(options, await lockAndObserve(options, machines, before, first));
  updateRunState(state, { worldBefore: world, world });
  const plan = await checkLastDeployAndPlan(options, world);
  updateRunState(state, { plan, postponed: plan.postponed });
  if (plan.problems.length > 0) return plan.problems;
  const danger = plan.digest === first.digest ? null : checkPlanIsSafe(options, world, plan);
  if (danger !== null) return [danger];
  const secrets = await compareSecrets(options, machines, world, plan);
  updateRunState(state, { secrets });
  const unapproved = checkSecretsAreApproved(options, secrets);
  if (unapproved !== null) return [unapproved];
  await options.saveProvisionalReport?.(fallbackReportForKilledRun(report(), options, world));
  const { isDone, ...done } = await applyPlan(options, machines, clients, world, plan);
  updateRunState(state, done);
  const lost = options.signal.aborted ? null : await machines.lostLocksError();
  const { intent } = options.request;
  const isCutOff = options.signal.aborted || lost !== null;
  run.loadsToReport = {
    before: run.loadsToReport?.before ?? world,
    reporter: isCutOff ? reportOpenLoads : loadReporterOf(intent),
  };
  if (isCutOff)
    return lost === null || done.problems.some(({ code }) => code === lost.problem.code) ? [] : [lost.problem];
  if (done.problems.length > 0)
    updateRunState(state, await cleanUpAfterEarlyEnd(options, machines, done.world, 'rebalance'));
  if (!isDone && resumesLoads(intent))
    updateRunState(state, await cleanUpAfterEarlyEnd(options, machines, state.world ?? done.world, 'loads'));
  if (done.problems.length === 0 && intent === 'converge')
    updateRunState(state, {
      world: await addFactsOfWorkLeft(options, machines, { before: world, after: state.world ?? done.world }),
    });
  return [];
}

/** Names the loads that a run leaves halted. The health check names those that have stopped otherwise. */
function reportLoads(run: Run): void {
  if (run.loadsToReport === undefined) return;
  const [{ options, state }, { before, reporter }] = [run, run.loadsToReport];
  delete run.loadsToReport;
  const after = state.world ?? before;
  const steps = state.records.flatMap(({ step, outcome }) => (outcome === 'not-begun' ? [] : step));
  const { names, ...told } = reporter({ desired: options.desired.cluster, before, after, steps });
  const stopped = ['stop', 'recover'].includes(options.request.intent) ? NOT_READ : (after.stopped_loads ?? NOT_READ);
  const world = { ...after, stopped_loads: mapKnown(stopped, all => all.filter(({ name }) => !names.includes(name))) };
  const findings = healthOf(options, world).filter(({ kind }) => kind === STOPPED_LOAD.name);
  updateRunState(state, {
    ...told,
    world,
    findings,
  });
}

const healthOf = ({ desired }: RunOptions, world: World): Deviation[] =>
  healthDeviations(readOnlyView(desired.cluster, world));

const isWarning = ({ severity }: Deviation): boolean => severity === 'warning';

const isLocked = (world: World): boolean =>
  Object.values(world.hosts).some(answer => answer.known && answer.value.lock !== null);

/** @param undeployed the steps that a deploy would take; the differences that they would remove are only warnings */
async function verifyClusterAndBackups(run: Run, undeployed: readonly Step[]): Promise<void> {
  const found = deviationsOf(run, undeployed);
  const { findings, ...news } = await run.checkBackups(run.options, run.machines);
  updateRunState(run.state, { ...news, findings: [...found, ...findings] });
}

/** Fails only for the services that `--hosts` and `--service` have selected. */
function verifySelectedServices(run: Run): void {
  const { options, state } = run;
  if (state.world === null) return;
  const scope = { desired: options.desired.cluster, world: state.world, request: options.request };
  updateRunState(state, { findings: demoteDeviationsOfServicesLeftOut(deviationsOf(run, []), scope) });
}

function deviationsOf({ options, state }: Run, undeployed: readonly Step[]): readonly Deviation[] {
  const { worldBefore, world, records, postponed, problems } = state;
  if (worldBefore === null || world === null) return [];
  // The verification expects every node that no step has touched to be unchanged.
  const touched = records.flatMap(({ step: { host, service } }) =>
    host === null || service === null ? [] : [nodeKey(host, service)],
  );
  const all = verifyCluster(options.desired.cluster, worldBefore, world, new Set(touched));
  const found = demoteExpectedDeviationsToWarnings(all, [...postponed, ...undeployed]);
  // If the leader cannot be asked, the run's problems say so already.
  return problems.length === 0 ? found : found.filter(({ kind }) => kind !== 'unknown');
}
