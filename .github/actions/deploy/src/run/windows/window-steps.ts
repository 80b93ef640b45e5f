/** Names the steps that a run leaves for the restart window, says when they are due, and keeps their approval. */

import { FREEZE } from '#compiler/contract/restart-window.ts';
import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { type Advice, anyOf, DEPLOY, way, worded } from '#compiler/health/way-out.ts';
import { DeployError, nullOnDeployError, type Problem } from '../../base/error.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import {
  localTimeText,
  type Opening,
  openingForRollout,
  presentOpening,
  weeklyWindowOf,
} from '../../base/window-times.ts';
import { type Approval, approvalForPlan, unapprovedSteps } from '../../planner/plan/approval.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import {
  expectedPlanSeconds,
  isWaitForWindow,
  planInOpenWindow,
  stepsToApprove,
} from '../../planner/plan/window-plan.ts';
import { rolloutDangers } from '../../planner/review/headline.ts';
import { adviceForClosedWindow, IGNORE_WINDOW } from '../../planner/rules/restarts/restart-window.ts';
import { planProblem } from '../../planner/world/refusal.ts';
import { type PostponedChange, RESTART_ACTIONS, type Step, stepTitle } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import type { RunReport } from '../../report/run-report.ts';
import { isUnreachedHostProblem } from '../../report/verdict.ts';
import type { WindowWait } from '../../report/window-waits.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from '../cancellation.ts';
import { unapprovedStepsProblem } from '../inputs/approval.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import { approvableSecrets, checkSecretsAreApproved, compareSecrets } from '../plan/secret-changes.ts';
import { type RunOptions, type RunSecrets, type RunState, updateRunState } from '../run-state.ts';
import { runThatHoldsSchedule, SCHEDULE_IS_HELD } from './held-schedule.ts';
import { windowOfRun } from './window-clock.ts';
import { isForThisCheckout, readApprovalRecord, waitingStepsIn, writeWindowRecord } from './window-record.ts';

interface Run {
  readonly options: RunOptions;
  readonly machines: ClusterMachines;
  readonly state: RunState;
}

/** The work that is left for the window. */
interface Rest {
  readonly window: string;
  /** The cluster once this run has done everything else. */
  readonly world: World;
  readonly plan: Plan;
  readonly steps: readonly Step[];
}

/** Call this at the end of a run. It does nothing without `restart_window`. @throws DeployError */
export async function settleRestartWindow(run: Run): Promise<void> {
  const { options, state } = run;
  if (options.desired.cluster.restart_window === undefined) return;
  if (options.signal.aborted) return endApprovalAfterCancel(run);

  await endObsoleteApproval(run);
  if (options.request.intent !== 'converge' || state.explicitOutcome !== null) return;

  const rest = planRest(run, state.records.length > 0 ? state.world : (state.plan?.worldAfter ?? null));
  if (rest === null) return;
  if (rest.steps.length === 0) return showRest(run, rest, []);
  if (rest.window === FREEZE) return showRest(run, rest, frozenChanges(rest));

  if (VERB_DESCRIPTIONS[options.mode].watchesDrift) return showWhetherOnTime(run, rest);
  if (VERB_DESCRIPTIONS[options.mode].kind === 'observe') await warnIfScheduleIsHeld(run);
  return scheduleRest(run, rest);
}

/** Call this under the locks. A person may have cancelled a run, or stopped a node, since the scheduled run has begun. */
export async function checkScheduleIsNotHeld({ options, machines, state }: Run): Promise<Problem | null> {
  if (options.windowUse !== 'only-waiting' || state.world === null) return null;

  const unfinished = runThatHoldsSchedule(options.desired.cluster, state.world);
  if (unfinished !== undefined)
    return planProblem('E_NOT_APPROVED', null, `${unfinished.statement} ${SCHEDULE_IS_HELD}`, unfinished);

  if ((await readApprovalRecord(options, machines)) !== null) return null;
  return planProblem('E_NOT_APPROVED', null, 'Another run has just ended the approval of the waiting steps.', APPROVE);
}

const APPROVE = way`${DEPLOY}, so that the scheduled run does it in the next restart window.`;
const NEEDS_NEW_DEPLOY = 'The steps that waited for the restart window now need a new deploy.';

const isScheduleHeld = ({ options, state: { world } }: Run): boolean =>
  world !== null && runThatHoldsSchedule(options.desired.cluster, world) !== undefined;

async function warnIfScheduleIsHeld(run: Run): Promise<void> {
  const { options, machines, state } = run;
  if (isScheduleHeld(run)) return updateRunState(state, { notes: [SCHEDULE_IS_HELD] });

  const lacksApproval = await nullOnDeployError(readApprovalRecord(options, machines).then(record => record === null));
  if (lacksApproval === true)
    updateRunState(state, { notes: ['No scheduled run takes the waiting steps until a deploy has approved them.'] });
}

/** A run that is cancelled before its first change leaves no open run, which would hold the schedule. */
async function endApprovalAfterCancel(run: Run): Promise<void> {
  const { options, machines, state } = run;
  const isChange = VERB_DESCRIPTIONS[options.mode].kind === 'change' && !options.dryRun;
  if (!isChange || state.world === null || isScheduleHeld(run)) return;

  // A cancelled run can still write a record, but cannot read whether an approval is in force.
  const writing = writeWindowRecord(options, machines, null);
  await GracePeriod.of(options.signal).within(CANCELLATION_DEADLINES_MS.record, writing);
  if (options.windowUse === 'only-waiting') updateRunState(state, { notes: [NEEDS_NEW_DEPLOY] });
}

/** Call this before the first step. Returns the refusal of a deploy that would leave unapproved steps for the window. */
export async function checkWaitingStepsAreApproved(run: Run): Promise<Problem | null> {
  const { options, machines, state } = run;
  if (options.approval === null || !savesApproval(options) || state.plan === null) return null;

  const rest = planRest(run, state.plan.worldAfter);
  if (rest === null || rest.window === FREEZE) return null;
  return checkRestIsApproved(options, rest, await compareSecrets(options, machines, rest.world, rest.plan));
}

/** Lets the approval of a plan cover the steps that it leaves for the window. */
export function withApprovalForWindow(report: RunReport, { approvalForWindow: later }: RunState): RunReport {
  const { approval } = report;
  if (approval === null || later === undefined) return report;

  const steps = [...approval.steps, ...later.steps];
  const secrets = [...new Set([...(approval.secrets ?? []), ...(later.secrets ?? [])])];
  return { ...report, approval: { ...approval, steps, ...(secrets.length > 0 && { secrets }) } };
}

const isRealDeploy = ({ mode, dryRun }: RunOptions): boolean => mode === 'deploy' && !dryRun;

/** A scheduled run deploys everything, so a run for some hosts or one service can approve nothing for it. */
const coversWholeCluster = ({ request }: RunOptions): boolean => request.hosts === null && request.service === null;

const savesApproval = (options: RunOptions): boolean => isRealDeploy(options) && coversWholeCluster(options);

const hasFailed = ({ problems }: RunState): boolean => !problems.every(isUnreachedHostProblem);

/** Returns null if nothing waits for the window. @param world the cluster after the other steps of this run */
function planRest({ options, state }: Run, world: World | null): Rest | null {
  const window = windowOfRun(options);
  if (window === undefined || world === null || !state.postponed.some(isWaitForWindow)) return null;

  const plan = planInOpenWindow(options.desired.cluster, world, options.request);
  return { window, world, plan, steps: stepsToApprove(plan) };
}

/** Replaces the planner's list of nodes with their steps, and with whatever an open window would not allow either. */
function showRest({ state }: Run, { plan }: Rest, waits: readonly PostponedChange[]): void {
  const others = state.postponed.filter(change => !isWaitForWindow(change));
  const isListed = ({ code, host }: PostponedChange): boolean =>
    others.some(listed => listed.code === code && listed.host === host);

  const shown = [...waits, ...[...plan.problems, ...plan.postponed].filter(change => !isListed(change))];
  if (shown.length > 0) updateRunState(state, { postponed: [...others, ...shown] });
}

/** @param state completes `the step …`, such as `waits for the restart window` */
const changesOf = ({ steps }: Rest, code: WindowWait['code'], state: string, advice: Advice): PostponedChange[] =>
  steps.map(step => ({
    ...planProblem(code, step.host, `This ${state}: ${stepTitle(step)} (${step.reason}).`, advice),
    blocks: 'stop',
    ...(step.service !== null && { service: step.service }),
  }));

function frozenChanges(rest: Rest): PostponedChange[] {
  const endFreeze = worded({ edit: 'set', key: 'restart_window' }, `change \`restart_window: ${FREEZE}\``);
  const advice = anyOf(way`To end it, ${endFreeze}, and ${DEPLOY}.`, way`If it cannot wait, run ${IGNORE_WINDOW}.`);
  return changesOf(rest, 'E_WINDOW', 'waits for the end of the freeze', advice);
}

const timeText = ({ window }: Rest, timeMs: number): string =>
  localTimeText(timeMs, weeklyWindowOf(window)?.timeZone ?? 'UTC');

function dueChanges(options: RunOptions, rest: Rest, opensAtMs: number): (PostponedChange & WindowWait)[] {
  const whenToGoOn = coversWholeCluster(options)
    ? 'once a deploy has approved it, the scheduled run does it then'
    : 'deploy again then: a deploy for only some nodes leaves nothing to the scheduled run';

  const state = `waits for the restart window of ${timeText(rest, opensAtMs)}`;
  const due = new Date(opensAtMs).toISOString();
  return changesOf(rest, 'E_WINDOW', state, adviceForClosedWindow(whenToGoOn)).map(change => ({ ...change, due }));
}

/** A drift check reports the steps that no scheduled run will take, or should have taken by now. */
async function showWhetherOnTime(run: Run, rest: Rest): Promise<void> {
  const { options, machines } = run;
  const record = await readApprovalRecord(options, machines);

  if (record === null || isScheduleHeld(run) || !(await isForThisCheckout(options, record)))
    return showRest(run, rest, changesOf(rest, 'E_NOT_APPROVED', 'has no approval for the restart window', APPROVE));

  const { opens, closes } = record.waiting_steps;
  if (Date.now() < Date.parse(closes)) return showRest(run, rest, dueChanges(options, rest, Date.parse(opens)));

  const state = `has missed the restart window of ${timeText(rest, Date.parse(opens))}`;
  const advice = adviceForClosedWindow(
    'see why no scheduled run has done it (schedulers can be hours late), and wait for the next',
  );
  showRest(run, rest, changesOf(rest, 'E_WINDOW_MISSED', state, advice));
}

async function scheduleRest(run: Run, rest: Rest): Promise<void> {
  const { options, machines, state } = run;
  const { cluster } = options.desired;

  // This run has left the present opening alone, or has used it up.
  const nowMs = Date.now();
  const fromMs = presentOpening(rest.window, nowMs)?.closesAtMs ?? nowMs;
  const opening = openingForRollout(rest.window, fromMs, expectedPlanSeconds(rest.plan) * 1000);
  if (opening === null) return;

  showRest(run, rest, dueChanges(options, rest, opening.opensAtMs));
  if (VERB_DESCRIPTIONS[options.mode].kind === 'observe') return;

  const secrets = await compareSecrets(options, machines, rest.world, rest.plan);
  const approval = approvalForPlan(cluster, rest.plan, approvableSecrets(secrets));
  const changed = secrets.ofNodes.changed;
  const notes = [
    ...rolloutDangers(cluster, rest.world, rest.plan.waves),
    ...(changed.length === 0 ? [] : [`The restarts in the window change the secret in ${joinWithAnd(changed)}.`]),
  ];
  updateRunState(state, { approvalForWindow: approval, notes });

  if (!savesApproval(options) || hasFailed(state)) return;

  // The cluster may have changed since the check before the first step, and a run without steps has had none.
  const refusal = checkRestIsApproved(options, rest, secrets);
  if (refusal !== null) throw new DeployError(refusal);
  await saveApproval(run, approval, opening);
}

function checkRestIsApproved(options: RunOptions, { steps }: Rest, secrets: RunSecrets): Problem | null {
  const { approval, desired } = options;
  if (approval === null) return null;

  const unapproved = unapprovedSteps(approval, desired.cluster, steps);
  return unapproved.length > 0
    ? unapprovedStepsProblem(unapproved, approval)
    : checkSecretsAreApproved(options, secrets);
}

/** A scheduled run that was too late to restart anything keeps the old date, so that the drift check sees the miss. */
async function saveApproval({ options, machines, state }: Run, approval: Approval, opening: Opening): Promise<void> {
  const hasRestarted = state.records.some(({ step }) => RESTART_ACTIONS.has(step.action));
  if (options.windowUse === 'only-waiting' && !hasRestarted) return;

  await writeWindowRecord(options, machines, waitingStepsIn(opening, approval));
}

/**
 * Ends the approval in force once no scheduled run may use it any more. After a `stop`, or when its steps are done, it
 * would start nodes that a person has stopped. After a freeze or the deploy of another commit, a timer may have a clone
 * that has not seen that commit. After a deploy that fails halfway, a person must look before anything is tried again.
 */
async function endObsoleteApproval({ options, machines, state }: Run): Promise<void> {
  const hasBegun = state.records.some(({ outcome }) => outcome !== 'not-begun');
  const isStop = options.mode === 'stop' && !options.dryRun && (hasBegun || state.plan?.problems.length === 0);
  const isDeploy = isRealDeploy(options) && state.plan !== null && state.explicitOutcome === null;
  const isFreeze = isDeploy && options.desired.cluster.restart_window === FREEZE && !hasFailed(state);

  const isDraining = state.findings.some(({ kind }) => kind === 'draining');
  const isDone = state.problems.length + state.postponed.length === 0 && !isDraining;
  const isUsedUp = isDeploy && coversWholeCluster(options) && (isDone || (hasBegun && hasFailed(state)));

  const endsAnyApproval = isStop || isFreeze || isUsedUp;
  const endsApprovalOfOtherCommit = isDeploy && hasBegun;
  if (!endsAnyApproval && !endsApprovalOfOtherCommit) return;

  const record = await readApprovalRecord(options, machines);
  if (record === null || (!endsAnyApproval && (await isForThisCheckout(options, record)))) return;

  await writeWindowRecord(options, machines, null);
  if (isStop) updateRunState(state, { notes: [NEEDS_NEW_DEPLOY] });
}
