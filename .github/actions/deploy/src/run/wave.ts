import { DeployError, IncompleteStepError, type Problem } from '../base/error.ts';
import { unapprovedSteps } from '../planner/plan/approval.ts';
import { whyStepMustNotStart } from '../planner/plan/refuse-step.ts';
import type { ClusterView, MutableRunProgress } from '../planner/world/cluster-view.ts';
import { reportedStartTime } from '../planner/world/nodes/member-rows.ts';
import {
  isRepeatable,
  type Operation,
  operationText,
  recordOperationInRunProgress,
} from '../planner/world/operation.ts';
import { type Step, stepTitle } from '../planner/world/step.ts';
import { nodeKey } from '../planner/world/world.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod, runCancelledProblem } from './cancellation.ts';
import type {
  ConvergeOptions,
  FleetOperations,
  StepRecord,
  StepRecordOutcome,
} from './converge-types.ts';
import { unapprovedStepsProblem } from './inputs/approval.ts';
import { type StopInStep, stopsToConfirm } from './waits/stops-to-confirm.ts';

interface Wave {
  readonly steps: readonly Step[];
  /** The state of the cluster as it was observed right before these steps. */
  readonly view: ClusterView;
  readonly fleet: FleetOperations;
  /** The facts that the run keeps for the planner between rounds. Each step records its changes here. */
  readonly progress: MutableRunProgress;
  /** The list to which each step appends its outcome. */
  readonly records: StepRecord[];
  readonly options: ConvergeOptions;
}

/** An operation that lasts longer than this outdates the checks before its step. So does such a wait for an earlier step. */
const CHECKS_VALID_MS = 2000;

/** Runs the steps of a wave together. When one fails, the others finish their operation and start no new one. */
export async function runWave({
  steps,
  view,
  fleet,
  progress,
  records,
  options,
}: Wave): Promise<Problem[]> {
  const { approved, onProgress, signal } = options;
  const problems: Problem[] = [];
  const gracePeriod = GracePeriod.of(signal);
  const beganAtMs = performance.now();

  const unapproved = approved === null ? [] : unapprovedSteps(approved, view.desired, steps);
  if (approved !== null && unapproved.length > 0)
    return [unapprovedStepsProblem(unapproved, approved)];
  for (const step of steps) {
    const refusal = whyStepMustNotStart(step, view, fleet.lockedHosts);
    if (refusal !== null) return [refusal];
  }

  // A machine runs its steps one by one, in the planner's order: FEs first, because other machines wait for them.
  const lastStepByHost = new Map<string | null, Promise<StepRecord>>();
  const stepRecords = await Promise.all(
    steps.map(step => {
      const earlierSteps = step.waitsForEarlierSteps
        ? [...lastStepByHost.values()]
        : [lastStepByHost.get(step.host)];
      const record = Promise.all(earlierSteps).then(() => runAndRecordStep(step));
      lastStepByHost.set(step.host, record);
      return record;
    }),
  );

  records.push(...stepRecords);
  return problems;

  async function runAndRecordStep(step: Step): Promise<StepRecord> {
    const title = stepTitle(step);
    const startedAtMs = Date.now();
    onProgress({ host: step.host, service: step.service, activity: title });
    const outcome = await runStep(step).catch((error: unknown) => {
      if (error instanceof IncompleteStepError) return 'failed' as const;
      throw error;
    });
    onProgress({ host: step.host, service: step.service, activity: null });

    if (outcome === 'not-begun')
      return { title, step, outcome, startedAtMs: null, endedAtMs: null };
    return {
      title,
      step,
      outcome,
      startedAtMs,
      endedAtMs: outcome === 'running' ? null : Date.now(),
    };
  }

  async function runStep(step: Step): Promise<StepRecordOutcome> {
    let hasBegun = false;
    const lastMachineOperation = step.operations.findLast(({ kind }) => kind !== 'sql');
    const stops = options.stopGuard && stopsToConfirm(step, steps, view);
    let areChecksOutdated = step.outage === null && isLongAgo(beganAtMs);

    for (const [index, operation] of step.operations.entries()) {
      const stop = stops?.get(index);
      if (stop === 'after its FE' || (stop === 'first' && areChecksOutdated))
        await confirmStop(step, stop, step.operations.slice(0, index));

      if (problems.length > 0 || signal.aborted) {
        if (problems.length === 0) problems.push(runCancelledProblem(stepTitle(step)));
        return hasBegun ? 'failed' : 'not-begun';
      }

      hasBegun = true;
      rememberOperation(operation);
      try {
        const showProgress = (text: string) =>
          onProgress({
            host: step.host,
            service: step.service,
            activity: `${operationText(operation)}: ${text}`,
          });
        const then = operation === lastMachineOperation ? 'observe' : 'more';
        const startedAtMs = performance.now();
        const running = fleet.run(operation, then, showProgress).then(() => true);
        const hasFinished = await gracePeriod.within(CANCELLATION_DEADLINES_MS.operation, running);
        if (hasFinished === null) {
          problems.push(leftRunningProblem(step, operation));
          return 'running';
        }
        areChecksOutdated ||=
          isLongAgo(startedAtMs) || options.stopGuard?.hasMetLoadSince(startedAtMs) === true;
      } catch (error) {
        addProblemOfStep(step, problemOf(error));
        return 'failed';
      }
    }
    return 'done';
  }

  /** If the stop must not happen, adds the reason to `problems`, and starts the nodes again that `done` has stopped. */
  async function confirmStop(
    step: Step,
    stop: StopInStep,
    done: readonly Operation[],
  ): Promise<void> {
    const { stopGuard } = options;
    if (stopGuard === undefined || problems.length > 0 || signal.aborted) return;

    const confirming = stopGuard.confirm(steps, view, stop).catch(problemOf);
    const problem = await gracePeriod.within(CANCELLATION_DEADLINES_MS.operation, confirming);
    if (problem === null || signal.aborted) return;
    addProblemOfStep(step, problem);

    for (const operation of done) {
      if (operation.kind !== 'stop') continue;
      const { host, service, expected_digest } = operation;
      const start: Operation = { kind: 'restart', host, service, expected_digest };
      rememberOperation(start);
      await fleet.run(start, 'observe').catch(error => addProblemOfStep(step, problemOf(error)));
    }
  }

  function addProblemOfStep(step: Step, problem: Problem): void {
    problems.push({ ...problem, host: problem.host ?? step.host, step: stepTitle(step) });
  }

  function rememberOperation(operation: Operation): void {
    recordOperationInRunProgress(progress, operation, view.world);

    if (operation.kind !== 'activate' && operation.kind !== 'restart') return;

    const key = nodeKey(operation.host, operation.service);
    const node = [...view.frontends, ...view.backends].find(node => node.key === key);
    progress.started_nodes[key] = {
      start_time: node?.row?.alive === true ? reportedStartTime(node.row) : null,
    };
  }
}

const isLongAgo = (timeMs: number): boolean => performance.now() - timeMs > CHECKS_VALID_MS;

/** @throws the error itself if it is a bug of this program */
function problemOf(error: unknown): Problem {
  if (error instanceof DeployError) return error.problem;
  throw error;
}

const leftRunningProblem = (step: Step, operation: Operation): Problem => ({
  code: 'E_CANCELLED',
  host: step.host,
  step: stepTitle(step),
  message: `The run was cancelled in the middle of ${operationText(operation)}, which ${
    operation.kind === 'sql' ? 'may still take effect' : 'the machine finishes under its lock'
  }.`,
  hint: isRepeatable(operation)
    ? 'Deploy again: the next run waits for that lock, then continues.'
    : 'See there what it has done: the next run waits for that lock, then runs your command again.',
});
