/** The one place in which the state of the cluster decides a command's outcome, and so its exit code and its job's colour. */
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import type { RunOutcome, RunReport } from './run-report.ts';
import { reportsOnCluster } from './verdict.ts';

interface AssessedRun extends Pick<RunReport, 'mode' | 'outcome'> {
  readonly assessment: RunReport['assessment'] | null;
  readonly dryRun?: boolean | undefined;
  /** The person has asked for the outage. */
  readonly isOutageRequested?: boolean;
}

const GOOD_OUTCOMES: readonly RunOutcome[] = ['converged', 'unchanged', 'changed', 'draining'];

/**
 * No command ends well while clients cannot read or write. A command that changes nothing does not either while they may
 * fail, or while a run has stopped halfway. Neither such a command nor a deploy does while no BE could be read.
 */
export function worsenedByAssessment({
  mode,
  outcome,
  assessment,
  dryRun,
  isOutageRequested,
}: AssessedRun): RunOutcome {
  if (assessment == null) return outcome;
  const { state, unfinished, verdict } = assessment;
  const isOutage = state === 'outage' && isOutageRequested !== true;

  // `differs` would leave the job of a deploy green. A plan keeps it, because its steps may be the cure.
  const isChange = VERB_DESCRIPTIONS[mode].kind === 'change' && dryRun !== true;
  const isBlindDeploy = isChange && mode === 'deploy' && assessment.backends_unread === true;
  if (((isOutage && isChange) || isBlindDeploy) && outcome === 'differs') return 'failed';
  if (isOutage && mode === 'diagnose') return 'failed';
  if (!GOOD_OUTCOMES.includes(outcome)) return outcome;

  // A drift check reports every trouble as a difference, and raises the alarm by its issue.
  if (isOutage) return mode === 'drift' ? 'differs' : 'failed';
  if (state === 'unknown' && reportsOnCluster(mode)) return 'differs';
  if (unfinished[0]?.state === 'running') return outcome;

  const callsClusterWell = reportsOnCluster(mode) || mode === 'plan' || mode === 'deploy';
  if (assessment.backends_unread === true && callsClusterWell)
    return isBlindDeploy ? 'failed' : 'differs';
  if (mode === 'diagnose') return verdict.length > 0 ? 'differs' : outcome;

  // Even a deploy without a step ends such a run.
  const previewsDeploy = mode === 'plan' || (mode === 'deploy' && dryRun === true);
  return unfinished.length > 0 && (reportsOnCluster(mode) || previewsDeploy) ? 'differs' : outcome;
}

/** For `look` and `doctor`, which are no runs. @param hasFault whether their own checks have failed */
export function outcomeOfInspection({
  hasFault,
  assessment,
}: Pick<AssessedRun, 'assessment'> & { readonly hasFault: boolean }): RunOutcome {
  if (assessment?.state === 'outage') return 'failed';
  return hasFault ? 'differs' : 'converged';
}
