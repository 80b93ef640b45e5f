import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { DEPLOY, revertKey, way } from '#compiler/base/way-out.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { makeProblem, type Problem } from '#deploy/base/error.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { withGeneralWayOut } from '#deploy/planner/plan/general-way-out.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, type Plan } from '#deploy/planner/plan/plan.ts';
import { mayHaveLostTablets } from '#deploy/planner/plan/replica-needs.ts';
import { timeoutProblem } from '#deploy/planner/plan/timeout.ts';
import type { SimulatedClusterState } from '#deploy/planner/prove/fault.ts';
import { invariantViolations, leaderLosesMajority } from '#deploy/planner/prove/invariants.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import { listLosses, type RecoveryLoss } from '#deploy/planner/rules/recovery/recovery-losses.ts';
import { OUTAGE_WITHOUT_MAJORITY } from '#deploy/planner/rules/restarts/outage.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import { loadReporterOf } from '#deploy/planner/verify/loads.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import {
  buildView,
  type ClusterView,
  FULL_DEPLOY,
  initialRunProgress,
  ONLY_LOADS,
  type RunRequest,
  readOnlyView,
  requestIncludesHost,
} from '#deploy/planner/world/cluster-view.ts';
import { whyAnyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { resumesLoads } from '#deploy/planner/world/loads/load-jobs.ts';
import { firstRefusedOperation } from '#deploy/planner/world/machines/machine-refusals.ts';
import {
  operationOutcomes,
  recordOperationInRunProgress,
} from '#deploy/planner/world/operation.ts';
import { recoveringFrontend } from '#deploy/planner/world/recovery/lost-majority.ts';
import { planProblem, type Refusal } from '#deploy/planner/world/refusal.ts';
import { LOAD_ACTIONS, type Step, stepTitle } from '#deploy/planner/world/step.ts';
import { nodeKey, reachedMachines, type World } from '#deploy/planner/world/world.ts';
import {
  omitSideEffectsOfUnreachableHosts,
  withAdviceForGoneMachine,
} from '#deploy/run/machines/unreached-problems.ts';
import { mayGoOnWithLeavingHosts } from '#deploy/run/plan/planner-facts.ts';
import type { Recipe } from '../../recipe.ts';
import { FRONTEND } from '../../words/nodes.ts';
import type { Told } from '../site.ts';
import { toldOfDiagnosis, toldOfFindings, toldOfProblem } from '../told.ts';
import type { SimulatedCluster } from './cluster.ts';
import type { AnnouncedOutages, Confirmation, Judge } from './judge.ts';
import { findLeavingHosts, observe } from './observe.ts';

export interface Stage {
  readonly cluster: SimulatedCluster;
  readonly judge: Judge;
  /** Gets the titles of the steps. */
  readonly log: string[];
  /** The title of the step in which a run was killed. */
  interruptedStep?: string;
}

/** Whether a report with these findings says that the cluster is as declared. */
const isGoodNews = (findings: readonly Deviation[]): boolean =>
  findings.every(({ severity, kind }) => severity === 'warning' && kind !== 'draining');

function diagnosesOf(cluster: SimulatedCluster, world: World): Told[] {
  const answers = [...reachedMachines(world.hosts)].map(([host, { containers }]) => {
    const logs = containers.map(({ service }) => ({
      name: `${service}/container.log`,
      text: cluster.logOf(host, service),
    }));
    return [host, { containers: {}, logs, connectResultsByTarget: {}, machineFacts: {} }] as const;
  });
  return diagnoseCluster(cluster.repository.desired, world, new Map(answers)).map(toldOfDiagnosis);
}

function withTabletHealth({ tablets }: SimulatedCluster, world: World): World {
  if (!world.cluster.known) return world;
  const troubles = knownValue(tablets.troubles(world.cluster.value.backends));
  return { ...world, tablet_health: { totals: NOT_READ, troubles } };
}

/** Plays `status` or `diagnose`. */
export function simulateLook({ cluster, judge }: Stage, verb: 'status' | 'diagnose'): Told[] {
  const { desired } = cluster.repository;
  const world = withTabletHealth(cluster, observe(cluster).world);
  if (verb === 'diagnose') return diagnosesOf(cluster, world);
  const { problems, postponed, waves } = makePlan(desired, world, FULL_DEPLOY);
  const refusals = [...problems, ...postponed];
  const findings = verifyCluster(desired, null, world, new Set());
  const reachesAll = desired.hosts.every(({ address }) => world.hosts[address]?.known);
  if (reachesAll && refusals.length + waves.length === 0 && isGoodNews(findings))
    judge.judgeGoodNews('status');
  return [
    ...refusals.map(toldOfProblem),
    ...diagnosesOf(cluster, world),
    ...toldOfFindings(findings),
  ];
}

type Kill = Omit<NonNullable<Recipe['killed']>, 'reverted'>;

interface Run {
  readonly request: RunRequest;
  readonly leaving: readonly CompiledHost[];
  readonly kill: Kill | undefined;
  /** The first observation. */
  readonly before: World;
  /** Gets the steps that have begun. */
  readonly steps: Step[];
}

interface Report {
  readonly refusals: readonly Refusal[];
  /** The last observation. */
  readonly world: World;
  readonly diagnoses?: readonly Told[];
  readonly findings?: readonly Deviation[];
}

/**
 * Plays a command that changes the cluster: it plans, and then decides each wave on what it sees by then.
 * @throws Harm, or an error for a bug of the program
 */
export function simulateCommand(stage: Stage, request: RunRequest, kill?: Kill): Told[] {
  const { cluster, judge } = stage;
  const { desired } = cluster.repository;
  const away = desired.hosts.filter(
    ({ address, maintenance }) => cluster.away.has(address) && !maintenance,
  );
  const unreached = away
    .filter(({ address }) => request.intent !== 'recover' && requestIncludesHost(request, address))
    .map(({ address: host }) =>
      withAdviceForGoneMachine(
        makeProblem({ code: 'E_UNREACHABLE', host, message: '', hint: '' }),
        readOnlyView(desired, observe(cluster).world),
      ),
    );
  const {
    world,
    diagnoses = [],
    findings = [],
    ...report
  } = planAndCarryOut(stage, { request, kill }, unreached);
  if (kill !== undefined) return [];
  const refusals = [
    ...report.refusals,
    ...unreached.flatMap(({ ways_out, ...problem }): Refusal[] =>
      ways_out === undefined ? [] : [{ ...problem, ways_out, blocks: 'machine' }],
    ),
  ];
  if (refusals.length === 0 && isGoodNews(findings)) {
    if (request.intent === 'recover') judge.judgeGoodNews('recover');
    if (request.intent === 'converge' && request.hosts === null) judge.judgeGoodNews('deploy');
  }
  return [
    ...withGeneralWayOut(refusals, desired, world).map(toldOfProblem),
    ...diagnoses,
    ...toldOfFindings(findings),
  ];
}

function planAndCarryOut(
  stage: Stage,
  { request, kill }: Pick<Run, 'request' | 'kill'>,
  unreached: readonly Problem[],
  firstWorld?: World,
): Report {
  const { cluster, judge, log } = stage;
  const { desired } = cluster.repository;
  const leaving = findLeavingHosts(cluster);
  const world = cluster.loads.shownIn(observe(cluster, leaving, request).world, firstWorld);
  const plan = makePlan(desired, world, request);
  showLosses(stage, world, plan.problems);
  if (plan.problems.length > 0)
    return { world, refusals: omitSideEffectsOfUnreachableHosts(plan.problems, unreached) };
  const confirmation = confirmationOf(cluster, { request, world, plan });
  const declined = declineBootstrap(cluster, plan, confirmation);
  if (declined !== null) return { world, refusals: [declined] };
  judge.confirm(confirmation);
  const linesBefore = log.length;
  const acts = plan.waves.length > 0 || plan.waitsForDrain || plan.waitsForRecovery;
  const run: Run = { request, leaving, kill, before: firstWorld ?? world, steps: [] };
  const runningLoads = cluster.loads.names('running');
  const { failed, postponed, isDone } = acts
    ? carryOut(stage, run)
    : { failed: [], postponed: plan.postponed, isDone: true };
  if (kill !== undefined) return { world, refusals: [] };
  if (failed.length > 0)
    carryOut(stage, { ...run, request: { ...FULL_DEPLOY, intent: 'rebalance' } });
  if (!isDone && resumesLoads(request.intent)) carryOut(stage, { ...run, request: ONLY_LOADS });
  judgeLoadsAfter(stage, run, runningLoads);
  const isNew = ({ address }: CompiledHost) => leaving.every(host => host.address !== address);
  if (
    !world.cluster.known &&
    mayGoOnWithLeavingHosts(request, failed) &&
    findLeavingHosts(cluster).some(isNew)
  )
    return planAndCarryOut(stage, { request, kill }, unreached, world);
  const after = observe(cluster, leaving).world;
  const readsTablets =
    acts &&
    failed.length === 0 &&
    after.cluster.known &&
    mayHaveLostTablets(desired, after.cluster.value);
  const diagnoses = failed.some(({ code }) => log.length > linesBefore || code === 'E_NOT_READY');
  return {
    world: after,
    refusals: [...failed, ...postponed],
    ...(diagnoses && { diagnoses: diagnosesOf(cluster, after) }),
    ...(request.intent === 'converge' && {
      findings: verifyCluster(
        desired,
        null,
        readsTablets ? withTabletHealth(cluster, after) : after,
        new Set(),
      ),
    }),
  };
}

/** The operator repairs only nodes, so only the judge reads what a run says of loads. */
function judgeLoadsAfter(
  { cluster, judge }: Stage,
  { request, leaving, before, steps }: Run,
  ranBefore: readonly string[],
): void {
  const { desired } = cluster.repository;
  const after = cluster.loads.shownIn(observe(cluster, leaving).world, before);
  const { problems, notes } = loadReporterOf(request.intent)({ desired, before, after, steps });
  const pauses = steps.flatMap(({ action, reason }) => (action === 'pause' ? reason : []));
  judge.judgeLoads(ranBefore, [
    ...notes,
    ...pauses,
    ...problems.flatMap(({ message, detail = [] }) => [message, ...detail]),
  ]);
}

/** Returns those losses of a recovery that appear in these texts, each with its kind. */
function lossesAmong(shown: readonly string[], v: ClusterView): RecoveryLoss[] {
  const [survivor, gap] = [recoveringFrontend(v), v.world.recovery?.gap];
  if (survivor === undefined || gap?.known !== true) return [];
  return listLosses(v, survivor, gap.value).filter(({ text }) =>
    shown.some(line => line.includes(text)),
  );
}

function showLosses({ cluster, judge }: Stage, world: World, refusals: readonly Refusal[]): void {
  for (const { code, detail = [] } of refusals)
    if (code === 'E_RECOVERY_LOSS')
      judge.show(lossesAmong(detail, readOnlyView(cluster.repository.desired, world)));
}

function announcedOutages(steps: readonly Step[]): AnnouncedOutages {
  const texts = steps.flatMap(({ outage }) => outage ?? []);
  return { texts, isOfWholeCluster: texts.some(text => text.includes(OUTAGE_WITHOUT_MAJORITY)) };
}

/** Returns what the person sees and says before the run begins. */
function confirmationOf(
  { repository, unmounted }: SimulatedCluster,
  {
    request,
    world,
    plan,
  }: { readonly request: RunRequest; readonly world: World; readonly plan: Plan },
): Confirmation {
  const lost = [...(request.recovery?.lost ?? [])];
  const machines = reachedMachines(world.hosts);
  return {
    warnings: rolloutDangers(repository.desired, world, plan.waves),
    stopsCluster: request.intent === 'stop' && request.hosts === null && request.service === null,
    ...(request.intent === 'recover' && {
      recovery: {
        losses: plan.waves.flatMap(({ steps, worldBefore }) =>
          lossesAmong(
            steps.flatMap(({ action, reason }) => (action === 'discard' ? reason : [])),
            readOnlyView(repository.desired, worldBefore),
          ),
        ),
        unreadLostHosts: lost.filter(
          host => !machines.has(host) || unmounted.has(nodeKey(host, FRONTEND)),
        ),
        silentLostHosts: lost.filter(host => !machines.has(host)),
      },
    }),
  };
}

/** A person declines a bootstrap whose plan warns of a machine by its address, if that machine has the metadata. */
function declineBootstrap(
  cluster: SimulatedCluster,
  { waves }: Plan,
  { warnings }: Confirmation,
): Refusal | null {
  if (!waves.some(({ steps }) => steps.some(({ action }) => action === 'found'))) return null;
  const message = warnings.find(text =>
    text.match(/\d+(?:\.\d+){3}/g)?.some(host => cluster.hasMetadataOn(host)),
  );
  if (message === undefined) return null;
  return planProblem(
    'E_FOUNDING_REFUSED',
    null,
    message,
    way`${revertKey('hosts', 'put its machines back')}, and ${DEPLOY}.`,
  );
}

const MOST_DECISIONS = 400;

type RunEnd = Record<'failed' | 'postponed', readonly Refusal[]> & { readonly isDone?: boolean };

function carryOut(stage: Stage, { request, leaving, kill, before, steps: begun }: Run): RunEnd {
  const { cluster, judge, log } = stage;
  const { desired } = cluster.repository;
  const progress = initialRunProgress(observe(cluster, leaving).world);
  let operationsLeft = kill?.operations ?? Number.POSITIVE_INFINITY;
  let awaited = '';
  for (let turn = 0; turn < MOST_DECISIONS; turn += 1) {
    const observed = observe(cluster, leaving, request);
    const seen = { ...observed, world: cluster.loads.shownIn(observed.world, before) };
    const v = buildView({ desired, world: seen.world, request, progress });
    const decision = decideNext(v);
    if (decision.kind === 'done')
      return { failed: [], postponed: decision.postponed ?? [], isDone: true };
    if (decision.kind === 'blocked') {
      showLosses(stage, seen.world, decision.problems);
      return { failed: decision.problems, postponed: [] };
    }
    if (decision.kind === 'wait') {
      if (awaited !== decision.reason) judge.watch(() => cluster.pass('minutes'));
      else if (decision.optional)
        progress.abandoned_waits_and_tools = [
          ...(progress.abandoned_waits_and_tools ?? []),
          awaited,
        ];
      else
        return {
          failed: decision.may_take_days ? [] : [timeoutProblem(v, decision)],
          postponed: decision.postponed ?? [],
        };
      awaited = decision.reason;
      continue;
    }
    awaited = '';
    const { steps } = decision;
    begun.push(...steps);
    // Work on loads gets no line, which the operator would take for progress. It does not count towards the kill, so
    // that a day is interrupted in the same step on real nodes without loads.
    const isOnLoads = steps.every(({ action }) => LOAD_ACTIONS.has(action));
    const titles = steps.map(stepTitle).join(', ');
    if (!isOnLoads) log.push(`    ${titles}`);
    else if (log.length > 0) log.push(`${log.pop()} (then: ${titles})`);
    const all = steps.flatMap(step => step.operations);
    const [operations, cutOff] = isOnLoads
      ? [all]
      : [all.slice(0, operationsLeft), all[operationsLeft]];
    if (!isOnLoads) operationsLeft -= operations.length;
    judge.watch(() => {
      const judgeStop = judge.watchStops(announcedOutages(steps));
      if (steps.some(({ action }) => action === 'found')) cluster.bootstrap();
      for (const operation of operations) {
        recordOperationInRunProgress(progress, operation, seen.world);
        if (operation.kind === 'activate')
          progress.started_nodes[nodeKey(operation.host, operation.service)] = { start_time: null };
        cluster.apply(operation);
        judgeStop(operation);
      }
      if (cutOff !== undefined) {
        const { statesIfCutOff } = operationOutcomes(cutOff, desired, cluster.world);
        const { hosts } =
          statesIfCutOff[(kill?.torn ?? 0) % statesIfCutOff.length] ?? cluster.world;
        cluster.world = { ...cluster.world, hosts };
      }
      cluster.settle();
    });
    assertProgramAgrees(v, seen, steps);
    const interrupted = steps.find(
      step => cutOff !== undefined && step.operations.includes(cutOff),
    );
    if (interrupted === undefined) continue;
    stage.interruptedStep = stepTitle(interrupted);
    return { failed: [], postponed: [] };
  }
  throw new Error('the run does not end');
}

/** The proof, the gates and the machines would refuse such a step. That is a bug of the planner, but no judge of harm. */
function assertProgramAgrees(
  v: ClusterView,
  seen: SimulatedClusterState,
  steps: readonly Step[],
): void {
  const { desired, request } = v;
  const [wrong] =
    request.intent === 'stop'
      ? leaderLosesMajority(seen, steps)
      : invariantViolations(desired, seen, steps);
  const [gates, operations] = [
    steps.flatMap(step => step.gates),
    steps.flatMap(step => step.operations),
  ];
  const why =
    wrong ?? whyAnyGateFails(gates, v) ?? firstRefusedOperation(operations, desired, seen.world);
  if (why !== null) throw new Error(`the program objects to its own step: ${why}`);
}
