/** The one place in which the state of the cluster decides a command's outcome, and so its exit code and its job's colour. */
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import type { RunOutcome, RunReport } from './run-report.ts';
import { reportsOnCluster } from './run-result.ts';

interface AssessedRun extends Pick<RunReport, 'mode' | 'outcome'> {
  readonly assessment: RunReport['assessment'] | null;
  readonly dryRun?: boolean | undefined;
  /** The person has asked for the outage. */
  readonly isOutageRequested?: boolean;
}

const GOOD_OUTCOMES: readonly RunOutcome[] = ['converged', 'unchanged', 'changed', 'draining'];

/** One reason for which the state of the cluster makes a command's own outcome worse. */
interface Worsening {
  readonly from: readonly RunOutcome[] | 'any';
  readonly to: 'differs' | 'failed';
  readonly applies: boolean;
}

/**
 * No command ends well while clients cannot read or write. A command that changes nothing does not either while they may
 * fail, or while a run has stopped halfway. Neither such a command nor a deploy does while no BE could be read.
 */
export function worsenedByAssessment(run: AssessedRun): RunOutcome {
  const { assessment, outcome } = run;
  if (assessment == null) return outcome;

  const worsening = worseningsOf(run, assessment).find(
    ({ from, applies }) => applies && (from === 'any' || from.includes(outcome)),
  );
  return worsening?.to ?? outcome;
}

/** The rows that fail a command come first. */
function worseningsOf(
  { mode, dryRun, isOutageRequested }: AssessedRun,
  { state, unfinished, verdict, backends_unread }: NonNullable<RunReport['assessment']>,
): readonly Worsening[] {
  const isChange = VERB_DESCRIPTIONS[mode].kind === 'change' && dryRun !== true;
  const isDeploy = mode === 'deploy' && isChange;
  const isDeployPreview = mode === 'plan' || (mode === 'deploy' && !isChange);
  const onlyReports = reportsOnCluster(mode);

  const isOutage = state === 'outage' && isOutageRequested !== true;
  const areBackendsUnread = backends_unread === true;
  // While another run works, its steps explain every trouble short of an outage.
  const isAtRest = unfinished[0]?.state !== 'running';

  const good = GOOD_OUTCOMES;
  return [
    { from: 'any', to: 'failed', applies: isOutage && mode === 'diagnose' },
    // A drift check reports every trouble as a difference, and raises the alarm by its issue.
    { from: good, to: 'failed', applies: isOutage && mode !== 'drift' },
    { from: good, to: 'failed', applies: isAtRest && areBackendsUnread && isDeploy },
    // `differs` would leave the job of a deploy green. A plan keeps it, because its steps may be the cure.
    { from: ['differs'], to: 'failed', applies: isOutage && isChange },
    { from: ['differs'], to: 'failed', applies: areBackendsUnread && isDeploy },

    { from: good, to: 'differs', applies: isOutage },
    { from: good, to: 'differs', applies: state === 'unknown' && onlyReports },
    {
      from: good,
      to: 'differs',
      applies: isAtRest && areBackendsUnread && (onlyReports || isDeployPreview),
    },
    { from: good, to: 'differs', applies: isAtRest && mode === 'diagnose' && verdict.length > 0 },
    // A real deploy has ended such a run, even without a step.
    {
      from: good,
      to: 'differs',
      applies:
        isAtRest &&
        unfinished.length > 0 &&
        mode !== 'diagnose' &&
        (onlyReports || isDeployPreview),
    },
  ];
}

/** For `look` and `doctor`, which are no runs. @param hasFault whether their own checks have failed */
export function outcomeOfInspection({
  hasFault,
  assessment,
}: Pick<AssessedRun, 'assessment'> & { readonly hasFault: boolean }): RunOutcome {
  if (assessment?.state === 'outage') return 'failed';
  return hasFault ? 'differs' : 'converged';
}
