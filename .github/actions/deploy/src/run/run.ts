import type { Problem } from '../base/error.ts';
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import type { Deviation } from '../planner/verify/deviation.ts';
import type { World } from '../planner/world/world.ts';
import type { RunReport } from '../report/run-report.ts';
import {
  awaitWithCancellationDeadline,
  CANCELLED_DURING_WAIT_PROBLEM,
  catchDeployError,
  releaseLocksAndDisconnect,
} from './cancellation.ts';
import { type SimulatedClients, stopSimulatedClients } from './clients/simulate-clients.ts';
import { missingBackupWarnings } from './health/missing-backup.ts';
import { collectLogs, diagnoseRun } from './health/probe-machines.ts';
import { withUnfinishedWork } from './health/unfinished-work.ts';
import { ClusterMachines } from './machines/cluster-machines.ts';
import { freeLocksOfDeadRuns } from './machines/locks.ts';
import { buildRunReport } from './make-report.ts';
import { withAdviceForShallowClone } from './plan/planning.ts';
import { recordRun } from './records/audit-records.ts';
import { newRunState, type RunOptions, updateRunState } from './run-state.ts';
import type { ActiveRun, CheckBackups } from './verbs/active-run.ts';
import { changeCluster } from './verbs/change-cluster.ts';
import { endOpenRun } from './verbs/end-open-run.ts';
import { findDifferences } from './verbs/find-differences.ts';
import { askRunningNodes, connectAndObserve } from './verbs/observe-and-plan.ts';
import { previewChange } from './verbs/preview-change.ts';
import { healthOf } from './verbs/run-findings.ts';
import { settleRestartWindow, withApprovalForWindow } from './windows/settle-window.ts';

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
  const run: ActiveRun = { options, machines, clients, state, report, checkBackups };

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
type VerbHandler = (run: ActiveRun, observed: World) => Promise<void>;

async function carryOut(run: ActiveRun): Promise<void> {
  const handleVerb = handlerOfVerb(run.options);
  await handleVerb(run, await connectAndObserve(run));
}

function handlerOfVerb({ mode, dryRun }: RunOptions): VerbHandler {
  if (mode === 'logs') return showLogs;
  if (mode === 'unlock') return unlock;
  if (mode === 'diagnose') return diagnose;

  const { kind, examinesCluster } = VERB_DESCRIPTIONS[mode];
  if (examinesCluster) return findDifferences;
  return kind === 'plan' || dryRun ? previewChange : changeCluster;
}

async function showLogs({ options, machines, state }: ActiveRun): Promise<void> {
  updateRunState(state, { logs: await collectLogs(options, machines) });
}

async function unlock({ options, machines, state }: ActiveRun, observed: World): Promise<void> {
  updateRunState(state, await freeLocksOfDeadRuns(options, machines, observed));
}

/** Reports only the warnings of health checks, because `diagnoseRun` explains their failures. */
async function diagnose(run: ActiveRun, observed: World): Promise<void> {
  const world = await askRunningNodes(run, observed);
  updateRunState(run.state, { findings: healthOf(run.options, world).filter(isWarning) });
}

const isWarning = ({ severity }: Deviation): boolean => severity === 'warning';
