/** Reads and writes the approval of the steps that wait for the restart window, and gives the report what is due. */

import { isDeepStrictEqual } from 'node:util';
import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { approvalAfterRun, type EffectOnApproval } from '../../planner/due/approval-after-run.ts';
import { type Due, type DueFacts, type SavedApproval, whatIsDue } from '../../planner/due/due.ts';
import { APPROVE, dueSummary, waitingChangesOf } from '../../planner/due/due-texts.ts';
import { runThatHoldsSchedule, SCHEDULE_IS_HELD } from '../../planner/due/held-schedule.ts';
import {
  findWaitingWork,
  isWaitForWindow,
  placeKeyOf,
  stepsToApprove,
  type WaitingWork,
} from '../../planner/due/waiting-work.ts';
import { approvalForPlan, unapprovedSteps } from '../../planner/plan/approval.ts';
import { rolloutDangers } from '../../planner/review/headline.ts';
import { requestIncludesHost, requestIncludesService } from '../../planner/world/cluster-view.ts';
import { planProblem } from '../../planner/world/refusal.ts';
import {
  failuresAmongPostponedChanges,
  type PostponedChange,
  RESTART_ACTIONS,
} from '../../planner/world/step.ts';
import { isClusterLocked, type World } from '../../planner/world/world.ts';
import type { RunReport } from '../../report/run-report.ts';
import { isUnreachedHostProblem } from '../../report/run-result.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from '../cancellation.ts';
import { unapprovedStepsProblem } from '../inputs/approval.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import {
  approvableSecrets,
  checkSecretsAreApproved,
  compareSecrets,
} from '../plan/secret-changes.ts';
import { type RunOptions, type RunSecrets, type RunState, updateRunState } from '../run-state.ts';
import { readApprovalRecord, readSavedApproval, writeWindowRecord } from './window-record.ts';

interface Run {
  readonly options: RunOptions;
  readonly machines: ClusterMachines;
  readonly state: RunState;
}

const changesCluster = ({ mode, dryRun }: RunOptions): boolean =>
  VERB_DESCRIPTIONS[mode].kind === 'change' && !dryRun;

const hasBegun = ({ records }: RunState): boolean =>
  records.some(({ outcome }) => outcome !== 'not-begun');

/** Whether this is a person's deploy of the whole cluster, or its plan. Only such a deploy approves steps. */
const mayApprove = ({ mode, request, windowUse }: RunOptions): boolean =>
  (mode === 'deploy' || mode === 'plan') &&
  request.hosts === null &&
  request.service === null &&
  windowUse !== 'only-waiting';

/** Call this at the end of a run. It does nothing without `restart_window`. @throws DeployError */
export async function settleRestartWindow(run: Run): Promise<void> {
  const { options, state } = run;
  const { cluster } = options.desired;
  const { world } = state;
  const looksAtNodes = options.mode !== 'logs' && options.mode !== 'unlock';
  if (cluster.restart_window === undefined || world === null || !looksAtNodes) return;
  if (options.signal.aborted) return endApprovalAfterCancel(run, world);
  if (state.explicitOutcome !== null || (state.plan === null && isClusterLocked(world))) return;

  const isPlanOpen = !changesCluster(options) && state.plan?.problems.length === 0;
  const work = findWaitingWork(cluster, isPlanOpen ? (state.plan?.worldAfter ?? world) : world);
  const secrets = work === null ? null : await secretsInWindow(run, work);
  if (work !== null && secrets !== null && mayApprove(options))
    offerForApproval(run, work, secrets);

  const ending = changesCluster(options) ? endingOf(run, secrets) : null;
  if (ending?.kind === 'approves' && work !== null && secrets !== null) {
    // The cluster may have changed since the check before the first step, and a run without steps has had none.
    const refusal = checkWorkIsApproved(options, work, secrets);
    if (refusal !== null) throw new DeployError(refusal);
  }

  const left = ending === null ? undefined : await leaveApproval(run, ending, work);
  if (work === null) return;

  const saved = left === undefined ? await readOrUnread(run, work) : left;
  showDue(
    run,
    whatIsDue(work, {
      desired: cluster,
      world,
      saved,
      changedSecrets: secrets?.ofNodes.changed ?? [],
      nowMs: Date.now(),
    }),
  );
}

async function readOrUnread(
  { options, machines }: Run,
  { window }: WaitingWork,
): Promise<DueFacts['saved']> {
  if (window === FREEZE) return null;
  try {
    return await readSavedApproval(options, machines);
  } catch (error) {
    if (error instanceof DeployError) return 'unread';
    throw error;
  }
}

/** Returns null for a run that leaves the approval as it is. An unfinished run holds the schedule without its help. */
function endingOf({ options, state }: Run, secrets: RunSecrets | null): EffectOnApproval | null {
  const { problems, postponed, findings, records, plan } = state;
  if (options.mode === 'stop')
    return hasBegun(state) || plan?.problems.length === 0 ? { kind: 'ends' } : null;
  if (options.mode !== 'deploy' || plan === null) return null;

  // A person may approve steps beside a machine that is away. A scheduled run has nobody to judge its trouble.
  const isScheduled = options.windowUse === 'only-waiting';
  const hasTrouble =
    problems.length + failuresAmongPostponedChanges(postponed).length > 0 ||
    findings.some(({ severity }) => severity === 'error');
  const hasFailed = isScheduled ? hasTrouble : !problems.every(isUnreachedHostProblem);
  if (hasFailed) return hasBegun(state) ? { kind: 'ends' } : null;

  if (mayApprove(options))
    return { kind: 'approves', secrets: secrets === null ? [] : approvableSecrets(secrets) };
  return {
    kind: 'keeps',
    hasUsedWindow: isScheduled && records.some(({ step }) => RESTART_ACTIONS.has(step.action)),
  };
}

/** Saves the approval that follows from the run, and returns it. @throws DeployError E_NO_MAJORITY */
async function leaveApproval(
  run: Run,
  ending: EffectOnApproval,
  work: WaitingWork | null,
): Promise<SavedApproval | null> {
  const { options, machines, state } = run;
  const { world } = state;
  if (world === null) return null;

  const before = await readSavedApproval(options, machines);
  const isDraining = state.findings.some(({ kind }) => kind === 'draining');
  const desired = options.desired.cluster;
  const after = approvalAfterRun(before, {
    desired,
    world,
    ending,
    work,
    isDraining,
    nowMs: Date.now(),
  });
  if (after === before) return before;

  await writeWindowRecord(options, machines, after);

  const doneSteps = ending.kind === 'ends' ? [] : state.records.map(({ step }) => step);
  const settledPlaces = new Set([...(after?.approval.steps ?? []), ...doneSteps].map(placeKeyOf));
  const ended = before?.approval.steps.filter(
    step => step.service !== null && !settledPlaces.has(placeKeyOf(step)),
  );
  const nodeCount = new Set(ended?.map(placeKeyOf)).size;
  if (nodeCount > 0)
    updateRunState(state, {
      notes: [`This run ends the approval for ${plural(nodeCount, 'node')} in the restart window.`],
    });
  return after;
}

/** Call this before the first step. A killed `stop` must not leave a scheduled run the right to start its nodes. */
export async function endApprovalBeforeStop(run: Run): Promise<void> {
  const { mode, desired } = run.options;
  if (mode !== 'stop' || desired.cluster.restart_window === undefined) return;

  // Nothing keeps a person from stopping a node. The end of the run tries again, and reports a failure.
  await leaveApproval(run, { kind: 'ends' }, null).catch(error => {
    if (!(error instanceof DeployError)) throw error;
  });
}

/** A run that is cancelled before its first change leaves no open run, which would hold the schedule. */
async function endApprovalAfterCancel(
  { options, machines, state }: Run,
  world: World,
): Promise<void> {
  const { cluster } = options.desired;
  if (!changesCluster(options)) return;

  // A cancelled run can still write a record, but cannot read whether an approval is in force.
  const isHeld = runThatHoldsSchedule(cluster, world) !== undefined;
  if (!isHeld)
    await GracePeriod.of(options.signal).within(
      CANCELLATION_DEADLINES_MS.record,
      writeWindowRecord(options, machines, null),
    );

  if (findWaitingWork(cluster, state.worldBefore ?? world) === null) return;
  const needsDeploy =
    'The steps that wait for the restart window are not approved now, and need a new deploy.';
  updateRunState(state, { notes: [isHeld ? SCHEDULE_IS_HELD : needsDeploy] });
}

/** Returns how the steps of the window change secrets; null if no such step can be approved. */
async function secretsInWindow(
  { options, machines }: Run,
  work: WaitingWork,
): Promise<RunSecrets | null> {
  const { window, planForNow, planForWindow } = work;
  if (window === FREEZE || stepsToApprove(planForWindow).length === 0) return null;

  return compareSecrets(options, machines, planForNow.worldAfter, planForWindow);
}

/** Lets the plan's approval cover the window's steps, and warns of them. */
function offerForApproval(
  { options, state }: Run,
  { planForNow, planForWindow }: WaitingWork,
  secrets: RunSecrets,
): void {
  const { cluster } = options.desired;
  const { changed } = secrets.ofNodes;
  const notes = [
    ...rolloutDangers(cluster, planForNow.worldAfter, planForWindow.waves),
    ...(changed.length === 0
      ? []
      : [`The restarts in the window change the secret in ${joinWithAnd(changed)}.`]),
  ];
  updateRunState(state, {
    approvalForWindow: approvalForPlan(cluster, planForWindow, approvableSecrets(secrets)),
    notes,
  });
}

/**
 * A deploy and the commands that look ahead list the steps of their nodes in place of the planner's list, with whatever an
 * open window would not allow either. Other commands say in a sentence that something waits.
 */
function showDue({ options, state }: Run, due: Due): void {
  const { mode, request } = options;
  const { kind, watchesDrift } = VERB_DESCRIPTIONS[mode];
  const leavesSteps =
    state.postponed.some(isWaitForWindow) ||
    hasBegun(state) ||
    options.windowUse === 'only-waiting';
  const listsSteps = request.intent === 'converge' && leavesSteps;

  const others = state.postponed.filter(change => !isWaitForWindow(change));
  const isNew = ({ code, host }: PostponedChange): boolean =>
    !others.some(listed => listed.code === code && listed.host === host);
  const isSelected = ({ host, service }: PostponedChange): boolean =>
    (host === null || requestIncludesHost(request, host)) &&
    (service === undefined || requestIncludesService(request, service));

  const { problems, postponed } = due.planForWindow;
  const waits = waitingChangesOf(due, watchesDrift ? 'drift check' : 'person').filter(isSelected);
  const listed = listsSteps
    ? [...waits, ...[...problems, ...postponed].filter(isSelected).filter(isNew)]
    : [];
  updateRunState(state, { due, ...(listed.length > 0 && { postponed: [...others, ...listed] }) });

  // A plan of the whole cluster is about to approve the steps, and a drift check gives them a code.
  const needsPerson = due.hindrance !== null && due.opening !== null;
  const isPlanned =
    watchesDrift === true ||
    (!changesCluster(options) && kind !== 'observe' && mayApprove(options));
  if (needsPerson && !isPlanned) updateRunState(state, { notes: [dueSummary(due)] });
  else if (!listsSteps || waits.length === 0)
    updateRunState(state, { advice: [...state.advice, dueSummary(due)] });
}

/** Call this under the locks. A person may have cancelled a run, stopped a node or deployed since the scheduled run has begun. */
export async function checkScheduleIsNotHeld({
  options,
  machines,
  state,
}: Run): Promise<Problem | null> {
  if (options.windowUse !== 'only-waiting' || state.world === null) return null;

  const unfinished = runThatHoldsSchedule(options.desired.cluster, state.world);
  if (unfinished !== undefined)
    return planProblem(
      'E_NOT_APPROVED',
      null,
      `${unfinished.statement} ${SCHEDULE_IS_HELD}`,
      unfinished,
    );

  const record = await readApprovalRecord(options, machines);
  if (isDeepStrictEqual(record?.waiting_steps.approval, options.approval)) return null;
  return planProblem(
    'E_NOT_APPROVED',
    null,
    'Another run has just ended or replaced the approval of the waiting steps.',
    APPROVE,
  );
}

/** Call this before the first step. Returns the refusal of a deploy that would leave unapproved steps for the window. */
export async function checkWaitingStepsAreApproved(run: Run): Promise<Problem | null> {
  const { options, state } = run;
  if (options.approval === null || !mayApprove(options) || state.plan === null) return null;

  const work = findWaitingWork(options.desired.cluster, state.plan.worldAfter);
  const secrets = work && (await secretsInWindow(run, work));
  return work && secrets && checkWorkIsApproved(options, work, secrets);
}

function checkWorkIsApproved(
  options: RunOptions,
  { planForWindow }: WaitingWork,
  secrets: RunSecrets,
): Problem | null {
  const { approval, desired } = options;
  if (approval === null) return null;

  const unapproved = unapprovedSteps(approval, desired.cluster, stepsToApprove(planForWindow));
  return unapproved.length > 0
    ? unapprovedStepsProblem(unapproved, approval)
    : checkSecretsAreApproved(options, secrets);
}

/** Lets the approval of a plan cover the steps that it leaves for the window. */
export function withApprovalForWindow(
  report: RunReport,
  { approvalForWindow: later }: RunState,
): RunReport {
  const { approval } = report;
  if (approval === null || later === undefined) return report;

  const steps = [...approval.steps, ...later.steps];
  const secrets = [...new Set([...(approval.secrets ?? []), ...(later.secrets ?? [])])];
  return { ...report, approval: { ...approval, steps, ...(secrets.length > 0 && { secrets }) } };
}
