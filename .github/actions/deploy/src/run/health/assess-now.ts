/** The assessment for the commands that otherwise ask no node how it is: `backup`, `restore`, `password` and `doctor`. */
import { nullOnDeployError } from '../../base/error.ts';
import type { Assessment } from '../../diagnose/assessment/assessment.ts';
import { FULL_DEPLOY } from '../../planner/world/cluster-view.ts';
import { worsenedByAssessment } from '../../report/outcome-by-assessment.ts';
import type { RunReport } from '../../report/run-report.ts';
import { isFailedOutcome } from '../../report/run-result.ts';
import { releaseLocksAndDisconnect } from '../cancellation.ts';
import { ClusterMachines } from '../machines/cluster-machines.ts';
import { newRunState, type RunOptions } from '../run-state.ts';
import { assessRun, readReplicasForAssessment } from './run-assessment.ts';

/** Looks at the cluster over new connections, and changes nothing. Returns null if that fails. */
export async function assessNow(given: RunOptions): Promise<Assessment | null> {
  const options: RunOptions = { ...given, mode: 'status', request: FULL_DEPLOY };
  const machines = new ClusterMachines(options);

  const look = async (): Promise<Assessment | null> => {
    const state = { ...newRunState(), world: await machines.connect() };
    await readReplicasForAssessment(options, machines, state);
    return assessRun(options, state, []);
  };
  try {
    return await nullOnDeployError(look());
  } finally {
    await releaseLocksAndDisconnect(machines, options.signal);
  }
}

/** Adds the state of the cluster to the report of a task. A failure and a plan with steps are not green anyway. */
export async function withAssessmentAfterTask(
  report: RunReport,
  options: RunOptions,
): Promise<RunReport> {
  const { mode, dryRun, signal } = options;
  const isOpenPlan = dryRun && report.outcome === 'differs';
  if (isFailedOutcome(report.outcome) || isOpenPlan || signal.aborted) return report;

  const seen = await assessNow(options);
  if (seen === null) return report;

  const { machines: _, ...assessment } = seen;
  return {
    ...report,
    assessment,
    outcome: worsenedByAssessment({ mode, dryRun, outcome: report.outcome, assessment }),
  };
}
