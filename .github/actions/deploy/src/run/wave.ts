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

const isWaitBeforeStop = (operation: Operation): boolean =>
  operation.kind === 'sql' &&
  operation.statement.kind === 'awaitLoads' &&
  operation.statement.is_node_back !== true;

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
    for (const operation of step.operations) {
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
        const running = runOperation(operation, then, showProgress).then(() => true);
        const hasFinished = await gracePeriod.within(CANCELLATION_DEADLINES_MS.operation, running);
        if (hasFinished === null) {
          problems.push(leftRunningProblem(step, operation));
          return 'running';
        }
      } catch (error) {
        if (!(error instanceof DeployError)) throw error;
        const { problem } = error;
        problems.push({ ...problem, host: problem.host ?? step.host, step: stepTitle(step) });
        return 'failed';
      }
    }
    return 'done';
  }

  /** @throws DeployError */
  async function runOperation(...call: Parameters<FleetOperations['run']>): Promise<void> {
    const startedAtMs = performance.now();
    await fleet.run(...call);

    if (!isWaitBeforeStop(call[0]) || signal.aborted) return;
    const problem = await options.confirmStop?.(steps, view, startedAtMs);
    if (problem != null) throw new DeployError(problem);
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
