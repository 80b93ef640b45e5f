import { posix } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { FEW_REPLICAS } from '#compiler/health/cluster-checks.ts';
import { newerPatchOrEndOfLifeNotice } from '#compiler/releases/upgrade-path.ts';
import type { Problem } from '../base/error.ts';
import { createLogMasker } from '../base/safe-text/mask-logs.ts';
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import type { Assessment } from '../diagnose/assessment/assessment.ts';
import { unhealthyNodes } from '../diagnose/evidence.ts';
import type { Due } from '../planner/due/due.ts';
import { approvalStateOf, dueSummary } from '../planner/due/due-texts.ts';
import { expectedPlanSeconds } from '../planner/due/waiting-work.ts';
import { approvalForPlan } from '../planner/plan/approval.ts';
import { withGeneralWayOut } from '../planner/plan/general-way-out.ts';
import { availabilityImpactPerWave } from '../planner/plan/impact.ts';
import { makePlan, type Plan } from '../planner/plan/plan.ts';
import { expectedSecondsIn, planTimeline } from '../planner/plan/timeline.ts';
import { rolloutDangers, summarizeLivePlan } from '../planner/review/headline.ts';
import { describeWayOfLoads } from '../planner/review/packet-filters.ts';
import { requestedStops } from '../planner/rules/nodes/repair.ts';
import { isBackupDeviation } from '../planner/verify/backups.ts';
import { needsDecision } from '../planner/verify/deviation.ts';
import { monitoringTableRows, proxyTableRows } from '../planner/verify/service-deviations.ts';
import {
  buildView,
  EMPTY_RUN_PROGRESS,
  FULL_DEPLOY,
  needsNewContainerDefinition,
  readOnlyView,
  wasNodeNeverDeployed,
} from '../planner/world/cluster-view.ts';
import { clusterCapacity } from '../planner/world/disks/capacity.ts';
import {
  type ExpectedMemberChanges,
  expectedMemberChanges,
} from '../planner/world/nodes/member-rows.ts';
import { writesRecord } from '../planner/world/operation.ts';
import {
  statementsToRaiseReplicas,
  tablesBelowDefaultReplicas,
} from '../planner/world/replicas/replica-counts.ts';
import { failuresAmongPostponedChanges, type Step, stepTitle } from '../planner/world/step.ts';
import { nodeKey, type World } from '../planner/world/world.ts';
import { addressRangeText } from '../report/addresses.ts';
import { mergeSentencesAcrossHosts } from '../report/note.ts';
import { worsenedByAssessment } from '../report/outcome-by-assessment.ts';
import { toPlannedStepReport } from '../report/phases.ts';
import type {
  HostOutcome,
  HostReport,
  RunOutcome,
  RunReport,
  StepReport,
  WaveReport,
  WindowReport,
} from '../report/run-report.ts';
import { isUnreachedHostProblem } from '../report/run-result.ts';
import { hungNodeWarnings } from './health/hung-nodes.ts';
import {
  assessRun,
  findingsWithLeftoversMarked,
  isOutageRequested,
} from './health/run-assessment.ts';
import type { ClusterMachines } from './machines/cluster-machines.ts';
import {
  approvableSecrets,
  outdatedSecretWarnings,
  secretClauses,
  secretWarnings,
  withheldSecrets,
} from './plan/secret-changes.ts';
import type { RunOptions, RunState } from './run-state.ts';

/** The options of a run that its report shows. */
type ReportOptions = Pick<
  RunOptions,
  'desired' | 'mode' | 'provenance' | 'reason' | 'counters' | 'warnings' | 'authorization'
> &
  Partial<Pick<RunOptions, 'request' | 'dryRun' | 'secrets'>>;

const FALLBACK_CLAUSE = 'restarts the FEs with their earlier definition if none stays the leader';

export function buildRunReport(
  options: ReportOptions,
  machines: Pick<ClusterMachines, 'unreached'>,
  fullState: RunState,
): RunReport {
  const state = withWithheldSecrets(options, withoutBlacklistRemovalSteps(fullState));
  const { cluster } = options.desired;

  const rows = state.world?.cluster.known === true ? state.world.cluster.value : null;
  const computeNodes =
    rows?.backends
      .filter(({ is_compute_node }) => is_compute_node === true)
      .map(row => row.raw_columns) ?? [];
  const tools = state.world === null ? [] : monitoringTableRows(cluster, state.world);
  const proxies = state.world === null ? [] : proxyTableRows(cluster, state.world);

  const problems = [...state.problems, ...failuresOfSkippedHosts(state)];
  const waiting = state.postponed.filter(({ broken }) => broken !== true);
  const withWayOut = <P extends Problem>(refusals: readonly P[]): readonly P[] =>
    state.world === null || VERB_DESCRIPTIONS[options.mode].kind !== 'change'
      ? refusals
      : withGeneralWayOut(refusals, cluster, state.world);

  const refusedSteps = refusedStops(options, state);
  const steps = [...(state.plan?.waves.flatMap(wave => wave.steps) ?? []), ...refusedSteps];
  const plan =
    state.worldBefore === null || steps.length === 0
      ? null
      : summarizeLivePlan(cluster, state.worldBefore, steps);

  const { secrets } = state;
  const clauses = [
    ...(plan === null ? [] : [...(secrets ? secretClauses(secrets) : []), plan.headline]),
    ...(state.watchesNewLeader ? [FALLBACK_CLAUSE] : []),
  ];
  const unhealthy = state.world === null ? [] : unhealthyNodeKeys(cluster, state.world);
  const onlyObserves = VERB_DESCRIPTIONS[options.mode].kind === 'observe';
  const statements = [...advisedStatements(cluster, state), ...(state.statements ?? [])];
  const hungNodes = hungNodeWarnings(cluster, options.request, state.worldBefore);
  const assessment = assessRun(
    options,
    { ...state, findings: [...hungNodes, ...state.findings] },
    unhealthy,
  );

  return {
    format: 1,
    mode: options.mode,
    cluster: cluster.cluster,
    version: cluster.version,
    commit: options.provenance.commit || null,
    ...(options.provenance.uncommitted === true ? { uncommitted: true } : {}),
    run: options.provenance.run,
    actor: options.provenance.actor || null,
    ...(options.authorization !== undefined && { authorization: options.authorization }),
    why: options.reason && createLogMasker(options.secrets ?? [])(options.reason),
    started: state.started.toISOString(),
    ended: new Date().toISOString(),
    plan_digest: state.plan?.digest ?? null,
    approval:
      state.plan === null
        ? null
        : approvalForPlan(cluster, state.plan, secrets && approvableSecrets(secrets)),
    outcome: worsenedByAssessment({
      mode: options.mode,
      dryRun: options.dryRun,
      outcome: outcomeOfRun(options, state),
      assessment,
      isOutageRequested: isOutageRequested(options, state),
    }),
    ...(assessment !== null && assessmentFields(options, state, assessment)),
    ...capacityField(options, state),
    ...(state.world?.canary_comparison && { canary: state.world.canary_comparison }),
    ...(failsAfterSteps(state) && { partial: true }),
    ...(clauses.length > 0 && { headline: clauses.join('; ') }),
    ...(plan?.fromVersion !== undefined && { from_version: plan.fromVersion }),
    ...(unhealthy.length > 0 && { unhealthy_nodes: unhealthy }),
    waves: state.plan === null ? [] : waveReports(cluster, state.plan),
    rows: steps.length === 0 ? null : memberChangesOfPlan(cluster, state),
    timeline: state.plan === null || state.records.length > 0 ? [] : planTimeline(state.plan.waves),
    hosts: hostReports(options, machines, state),
    steps: [
      ...stepReports(state),
      ...refusedSteps.map(step => stepReport(step, 'planned', null, null)),
    ],
    elsewhere: differingHostsOutsideRequest(options, state),
    findings: [
      ...(assessment === null ? state.findings : findingsWithLeftoversMarked(cluster, state)),
      ...hungNodes,
    ],
    ...(statements.length > 0 && { statements }),
    problems: withWayOut(problems),
    ...(waiting.length > 0 && { waiting: problems.length === 0 ? withWayOut(waiting) : waiting }),
    ...(state.due !== undefined && { window: windowReport(cluster, state.due) }),
    diagnoses: state.diagnoses,
    dangers: mergeSentencesAcrossHosts(
      [
        ...(options.warnings ?? []),
        ...(secrets && !changesCluster(options)
          ? outdatedSecretWarnings(secrets, options.mode)
          : []),
        ...(secrets && !onlyObserves ? secretWarnings(cluster, secrets) : []),
        ...(onlyObserves ? [] : (plan?.dangers ?? [])),
        ...dangersOfRun(options, state),
        ...obsoleteComposeFileWarnings(options, state.worldBefore),
      ],
      new Set(cluster.hosts.map(({ address }) => address)),
    ),
    advice: [
      ...(state.world?.bucket?.untested ? [state.world.bucket.untested] : []),
      ...openRootAdvice(options, state),
      ...(hasBootstrapped(state) ? describeWayOfLoads(cluster) : []),
      ...state.advice,
      ...adoptedContainerAdvice(options, state.world),
      ...(VERB_DESCRIPTIONS[options.mode].mentionsNewerPatches === true
        ? newerPatchOrEndOfLifeNotice(cluster.version)
        : []),
    ],
    ...(state.backups !== undefined && { backups: state.backups }),
    frontends: rows?.frontends.map(row => row.raw_columns) ?? [],
    backends:
      rows?.backends
        .filter(({ is_compute_node }) => is_compute_node !== true)
        .map(row => row.raw_columns) ?? [],
    ...(computeNodes.length > 0 && { compute_nodes: computeNodes }),
    ...(tools.length > 0 && { tools }),
    ...(proxies.length > 0 && { proxies }),
    logs: state.logs,
    ...(state.interruption === undefined ? {} : { interruption: state.interruption }),
    counters: options.counters?.() ?? {},
  };
}

const hasBootstrapped = ({ records, problems }: RunState): boolean =>
  problems.length === 0 && records.some(({ step }) => step.action === 'found');

const unhealthyNodeKeys = (desired: ClusterJson, world: World): string[] =>
  unhealthyNodes(readOnlyView(desired, world)).flatMap(node =>
    wasNodeNeverDeployed(node) ? [] : node.key,
  );

function assessmentFields(
  { mode }: ReportOptions,
  { records }: RunState,
  { machines, ...assessment }: Assessment,
): Pick<RunReport, 'assessment' | 'machines' | 'machines_after'> {
  const { kind, startsServices, skipsClusterVerification } = VERB_DESCRIPTIONS[mode];
  const hasStartedUnverified =
    startsServices === true && skipsClusterVerification === true && records.length > 0;
  return {
    assessment,
    ...(kind === 'observe' && { machines }),
    ...(hasStartedUnverified && { machines_after: machines }),
  };
}

function capacityField(
  { mode, desired }: ReportOptions,
  { world }: RunState,
): Pick<RunReport, 'capacity'> {
  if (world === null || (mode !== 'status' && mode !== 'verify')) return {};

  const capacity = clusterCapacity(readOnlyView(desired.cluster, world));
  return capacity === null ? {} : { capacity };
}

/** A `stop` that is refused before its first step has no plan. Its report shows the stops that were asked for. */
function refusedStops(
  { desired, request }: ReportOptions,
  { plan, worldBefore: world }: RunState,
): Step[] {
  if (request?.intent !== 'stop' || world === null) return [];
  const isRefusedAtOnce = plan?.waves.length === 0 && plan.problems.length > 0;
  if (!isRefusedAtOnce) return [];

  return requestedStops(
    buildView({ desired: desired.cluster, world, request, progress: EMPTY_RUN_PROGRESS }),
  );
}

/** Returns the script that ends the warning of tables with few replicas; [] without that warning. */
function advisedStatements(desired: ClusterJson, { world, findings }: RunState): string[] {
  if (
    world?.table_replication.known !== true ||
    findings.every(({ kind }) => kind !== FEW_REPLICAS.name)
  )
    return [];

  const tables = tablesBelowDefaultReplicas(desired, world.table_replication.value);
  const replicas = desired.default_replication_num;
  return [
    `-- To give these tables ${replicas} replicas, run this once ${replicas} BEs are up:`,
    ...statementsToRaiseReplicas(tables, replicas),
  ];
}

export const SET_ROOT_PASSWORD_HINT =
  'Set `password: true` under `starrocks` in cluster.yaml, and deploy.';

/** Warns at the end of a deploy that has logged in without a password. */
function openRootAdvice(
  { mode, dryRun, desired }: ReportOptions,
  { world, plan, records }: RunState,
): string[] {
  const hasDeployed =
    mode === 'deploy' && !dryRun && (records.length > 0 || (plan?.waves.length ?? 0) === 0);
  const isRootOpen = desired.cluster.password_env === null && world?.cluster.known === true;
  if (!hasDeployed || !isRootOpen) return [];
  return [
    `root has no password, so anyone who reaches an FE can log in as root. ${SET_ROOT_PASSWORD_HINT}`,
  ];
}

/** Returns the problems of machines that the run skipped, except those that it has already reported. */
const failuresOfSkippedHosts = ({ problems, postponed }: RunState): Problem[] =>
  failuresAmongPostponedChanges(postponed).filter(
    ({ code, host }) =>
      !problems.some(reported => reported.code === code && reported.host === host),
  );

/** Whether the plan has not run, and a deploy would take its steps and only then fail. */
const failsAfterSteps = (state: RunState): boolean =>
  state.plan?.problems.length === 0 &&
  state.plan.waves.length > 0 &&
  state.records.length === 0 &&
  state.problems.every(isUnreachedHostProblem) &&
  failuresOfSkippedHosts(state).length > 0;

/** For a `restart`, and for a deploy of some hosts or one service, returns the hosts that still differ from cluster.yaml. */
function differingHostsOutsideRequest(
  { desired, request }: ReportOptions,
  { world, plan }: RunState,
): string[] {
  if (request?.intent === 'restart' && world !== null) {
    const { frontends, backends } = readOnlyView(desired.cluster, world);
    return [
      ...new Set(
        [...frontends, ...backends]
          .filter(needsNewContainerDefinition)
          .map(({ host }) => host.address),
      ),
    ];
  }

  const coversEverything =
    request === undefined || (request.hosts === null && request.service === null);
  if (coversEverything || request.intent !== 'converge' || world === null || plan === null)
    return [];

  const remainingSteps = makePlan(desired.cluster, world, FULL_DEPLOY).waves.flatMap(
    wave => wave.steps,
  );
  return [...new Set(remainingSteps.flatMap(step => step.host ?? []))];
}

function windowReport(desired: ClusterJson, due: Due): WindowReport {
  const { opening, planForWindow } = due;
  const plan =
    planForWindow.problems.length > 0
      ? { ...planForWindow, waves: [] }
      : withoutReadmissions(planForWindow);
  return {
    summary: dueSummary(due),
    approval: approvalStateOf(due),
    opens: opening === null ? null : new Date(opening.opensAtMs).toISOString(),
    seconds: expectedPlanSeconds(plan),
    waves: waveReports(desired, plan),
  };
}

function waveReports(desired: ClusterJson, plan: Plan): WaveReport[] {
  const impact = availabilityImpactPerWave(desired, plan);
  return plan.waves.map((wave, index) => ({
    title: wave.title,
    steps: wave.steps.map(step => ({
      ...toPlannedStepReport(step),
      seconds: expectedSecondsIn(wave.worldBefore, step),
    })),
    impact: impact[index] ?? null,
  }));
}

function memberChangesOfPlan(
  desired: ClusterJson,
  { plan, worldBefore }: RunState,
): ExpectedMemberChanges | null {
  if (plan === null || worldBefore === null) return null;

  // Predict changes to the FE and BE lists only if the current lists could be read from a leader, or the cluster is
  // new.
  const isKnown =
    worldBefore.cluster.known ||
    readOnlyView(desired, worldBefore).frontends.every(wasNodeNeverDeployed);
  return isKnown ? expectedMemberChanges(worldBefore, plan.worldAfter) : null;
}

const changesCluster = ({ mode, dryRun }: ReportOptions): boolean =>
  VERB_DESCRIPTIONS[mode].kind === 'change' && dryRun !== true;

/** A run that withholds a secret which it was given has not done all that it was asked to do. */
function withWithheldSecrets(options: ReportOptions, state: RunState): RunState {
  const { secrets, postponed, problems } = state;
  if (
    !secrets ||
    !changesCluster(options) ||
    problems.some(({ code }) => code === 'E_SECRET_OUTDATED')
  )
    return state;

  return {
    ...state,
    postponed: [...postponed, ...withheldSecrets(secrets, VERB_DESCRIPTIONS[options.mode].intent)],
  };
}

function outcomeOfRun(options: ReportOptions, state: RunState): RunOutcome {
  const { problems, findings, plan, records } = state;
  const verb = VERB_DESCRIPTIONS[options.mode];
  if (state.explicitOutcome !== null && problems.length === 0) return state.explicitOutcome;

  const hasChanged = records.some(record => record.outcome !== 'not-begun');
  const skippedFailures = failuresOfSkippedHosts(state);
  const hasErrorFinding = findings.some(finding => finding.severity === 'error');
  const hasStepsForThisRun = plan?.waves.some(wave => !wave.isLeftToLaterRun) ?? false;

  const hasTrouble = problems.length + skippedFailures.length > 0 || hasErrorFinding;
  if (hasTrouble) {
    // A drift check that could observe the cluster ends with `differs` and not `failed`, however bad the differences are.
    if (verb.watchesDrift && state.world !== null) return 'differs';
    if (hasChanged) return 'failed';

    const isRefusedByPlan = plan !== null && plan.problems.length + skippedFailures.length > 0;
    const lacksApproval = problems.some(({ code }) => code === 'E_NOT_APPROVED');
    const isStoppedBeforeSteps =
      !verb.isPreview && (hasStepsForThisRun || lacksApproval) && !hasErrorFinding;
    return verb.kind !== 'observe' && (isRefusedByPlan || isStoppedBeforeSteps)
      ? 'refused'
      : 'failed';
  }

  if (state.postponed.length > 0 || findings.some(isBackupDeviation)) return 'differs';
  if (verb.examinesCluster && state.diagnoses.length > 0) return 'differs';
  if (findings.some(needsDecision) && (options.mode === 'deploy' || verb.watchesDrift))
    return 'differs';
  if (options.mode === 'deploy' && leavesTooFewReplicas(state)) return 'differs';
  const isDraining = findings.some(finding => finding.kind === 'draining');
  if (hasChanged) return isDraining ? 'draining' : 'changed';
  if (hasStepsForThisRun || state.watchesNewLeader) return 'differs';
  if (isDraining || plan?.waitsForDrain === true) return 'draining';

  return verb.appliesWholeClusterYaml ? 'unchanged' : 'converged';
}

/** Whether a cluster has grown to more replicas, and some tables lack them or could not be read. */
const leavesTooFewReplicas = ({ world, findings }: RunState): boolean =>
  world?.replica_raise !== undefined &&
  (!world.table_replication.known ||
    findings.some(({ kind }) => kind === FEW_REPLICAS.name || kind === 'missing-replicas'));

const isoTime = (time: number | null): string | null =>
  time === null ? null : new Date(time).toISOString();

export function stepReports({ plan, records, problems }: RunState): StepReport[] {
  const begunTitles = new Set(records.map(({ title }) => title));
  const hasRun = records.length > 0;

  // List the planned steps that never began. After a successful run they were not needed, so list only postponed ones.
  const openWaves = (plan?.waves ?? []).filter(
    wave => !hasRun || problems.length > 0 || wave.isLeftToLaterRun === true,
  );
  const unstartedSteps = openWaves
    .flatMap(wave => wave.steps)
    .filter(step => !begunTitles.has(stepTitle(step)));

  return [
    ...records.map(({ step, outcome, startedAtMs, endedAtMs }) =>
      stepReport(step, outcome, isoTime(startedAtMs), isoTime(endedAtMs)),
    ),
    ...unstartedSteps.map(step => stepReport(step, hasRun ? 'not-begun' : 'planned', null, null)),
  ];
}

function stepReport(
  step: Step,
  outcome: StepReport['outcome'],
  started: string | null,
  ended: string | null,
): StepReport {
  const { host, service, reason } = step;
  return { title: stepTitle(step), host, service, reason, outcome, started, ended };
}

function dangersOfRun(
  { mode, desired: { cluster } }: ReportOptions,
  { plan, worldBefore, notes, records }: RunState,
): string[] {
  // A run that only observes restarts nothing.
  if (plan === null || worldBefore === null || VERB_DESCRIPTIONS[mode].kind === 'observe')
    return [...notes];

  const phase = records.length > 0 ? 'begun' : 'planned';
  return [...rolloutDangers(cluster, worldBefore, plan.waves, phase), ...notes];
}

function hostReports(
  options: ReportOptions,
  machines: Pick<ClusterMachines, 'unreached'>,
  state: RunState,
): HostReport[] {
  const allPlannedSteps = state.plan?.waves.flatMap(wave => wave.steps) ?? [];
  const declared = options.desired.cluster.hosts;
  const leaving = (state.world?.leaving_hosts ?? []).filter(({ address }) =>
    declared.every(host => host.address !== address),
  );

  return [...declared, ...leaving].map(host => {
    const { address } = host;
    // Updating a machine's list of the other FEs does not count as a change.
    const records = state.records.filter(
      ({ step }) => step.host === address && step.action !== 'remember',
    );
    const plannedSteps = allPlannedSteps.filter(
      step => step.host === address && step.action !== 'remember',
    );
    const services = [
      ...new Set(
        [...records.map(({ step }) => step), ...plannedSteps].flatMap(step => step.service ?? []),
      ),
    ];
    const hostReport = (outcome: HostOutcome, why: string): HostReport => ({
      address,
      outcome,
      why,
      services: services.sort(byName),
    });

    if (host.maintenance) return hostReport('maintenance', 'it is in maintenance');
    const unreached = machines.unreached.get(address);
    if (unreached !== undefined && options.request?.recovery?.lost.has(address) === true)
      return hostReport('unchanged', 'it is lost');
    if (unreached !== undefined && declared.includes(host))
      return hostReport('failed', unreached.problem.message.replace(/\.$/, ''));

    const problem = [...state.problems, ...failuresOfSkippedHosts(state)].find(
      problem => problem.host === address,
    );
    if (problem !== undefined) return hostReport('failed', firstLine(problem.message));

    const isDone = (step: Step) =>
      records.some(({ outcome, title }) => outcome === 'done' && title === stepTitle(step));
    const cause = state.problems[0];
    if (!plannedSteps.every(isDone) && cause !== undefined) {
      return hostReport(
        'not-reached',
        `because of ${cause.host ?? 'the cluster'}: ${firstLine(cause.message)}`,
      );
    }

    if (records.length > 0)
      return hostReport('applied', records.map(({ step }) => step.action).join(', '));
    if (plannedSteps.length > 0)
      return hostReport('planned', plannedSteps.map(step => step.action).join(', '));

    const postponed = state.postponed.find(change => change.host === address);
    return hostReport(
      'unchanged',
      postponed === undefined ? '' : `something is left for later: ${firstLine(postponed.message)}`,
    );
  });
}

const firstLine = (text: string): string => (text.split('\n')[0] ?? '').replace(/\.$/, '');

const byName = (a: ServiceName | string, b: ServiceName | string): number => a.localeCompare(b);

/**
 * Hides the steps that take a BE off StarRocks' blacklist after this run put it there to stop it. To the user, they are
 * part of that stop. Such a step stays visible if it failed, or if it cleans up after an earlier run that was killed.
 */
export function withoutBlacklistRemovalSteps(state: RunState): RunState {
  const { plan } = state;
  const isRecordedReadmission = readmissionDetector();

  return {
    ...state,
    plan: plan && withoutReadmissions(plan),
    records: state.records.filter(
      ({ step, outcome }) => !isRecordedReadmission(step) || outcome !== 'done',
    ),
  };
}

function withoutReadmissions(plan: Plan): Plan {
  const isReadmission = readmissionDetector();
  const waves = plan.waves
    .map(wave => ({ ...wave, steps: wave.steps.filter(step => !isReadmission(step)) }))
    .filter(({ steps }) => steps.length > 0);
  return { ...plan, waves };
}

/**
 * Returns a function to call with each step in order. It says whether the step readmits a BE that an earlier step
 * blacklisted.
 */
function readmissionDetector(): (step: Step) => boolean {
  const blacklisted = new Set<string>();
  return ({ action, operations }) => {
    const keys = operations.flatMap(operation =>
      writesRecord(operation, 'blacklisted') ? nodeKey(operation.host, operation.service) : [],
    );
    if (action === 'readmit') return keys.every(key => blacklisted.has(key));
    for (const key of keys) blacklisted.add(key);
    return false;
  };
}

/** `adopt` and `status` mention adopted containers until a run has replaced them. */
function adoptedContainerAdvice({ mode, desired }: ReportOptions, world: World | null): string[] {
  if (world === null || !['adopt', 'status', 'verify'].includes(mode)) return [];
  const { frontends, backends } = readOnlyView(desired.cluster, world);

  const count = [...frontends, ...backends].filter(
    ({ container }) => container?.is_adopted === true,
  ).length;
  if (count === 0) return [];
  return [
    `${plural(count, 'adopted container lacks', 'adopted containers lack')} this program's start script and health check. A rolling restart adds both: ${quoteCommand('restart --reason adopted')}.`,
  ];
}

/**
 * For `adopt`, returns a warning for each old Compose file from which the adopted containers were started by hand.
 * Using such a file again would recreate the old containers.
 */
export function obsoleteComposeFileWarnings(
  { mode, desired }: Pick<RunOptions, 'mode' | 'desired'>,
  before: World | null,
): string[] {
  if (VERB_DESCRIPTIONS[mode].intent !== 'adopt') return [];

  const hostsByFile = new Map<string, string[]>();
  for (const { address, deploy_dir } of desired.cluster.hosts) {
    const machine = before?.hosts[address];
    if (machine?.known !== true) continue;
    const composeFiles = machine.value.hand_made_containers.flatMap(
      container => container.compose_file ?? [],
    );
    for (const file of new Set(composeFiles)) {
      if (posix.dirname(file) !== deploy_dir)
        hostsByFile.set(file, [...(hostsByFile.get(file) ?? []), address]);
    }
  }

  return [...hostsByFile].map(
    ([file, hosts]) => `${file} on ${addressRangeText(hosts)} is no longer used: rename it.`,
  );
}
