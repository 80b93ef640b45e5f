/** Answers questions about the changes of a report that wait for the restart window. */

import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import type { WindowWait } from '../planner/due/due-texts.ts';
import { isWaitForWindow } from '../planner/due/waiting-work.ts';
import { isBackupDeviation } from '../planner/verify/backups.ts';
import { needsDecision } from '../planner/verify/deviation.ts';
import { worsenedByAssessment } from './outcome-by-assessment.ts';
import type { RunReport } from './run-report.ts';
import { hasChanges } from './run-result.ts';

/** Whether a deploy of this plan needs a person's consent: it changes something, or leaves steps to a scheduled run. */
export const hasWorkToApprove = (plan: RunReport): boolean =>
  hasChanges(plan) || (plan.waiting ?? []).some((change: WindowWait) => change.due !== undefined);

/** Returns a drift check without the changes whose window is still to come, because they need nobody's attention. */
export function withoutChangesOnTime(report: RunReport): RunReport {
  const { mode, waiting = [], steps, problems, findings, diagnoses, assessment } = report;
  if (!VERB_DESCRIPTIONS[mode].watchesDrift || !waiting.some(isWaitForWindow)) return report;

  const others = waiting.filter(change => !isWaitForWindow(change));
  const stillDiffers =
    others.length + steps.length + problems.length + diagnoses.length > 0 ||
    findings.some(
      finding =>
        finding.severity === 'error' || isBackupDeviation(finding) || needsDecision(finding),
    );
  const outcome = stillDiffers
    ? report.outcome
    : worsenedByAssessment({ mode, outcome: 'converged', assessment });
  return { ...report, waiting: others, outcome };
}

/** Whether a drift check has found steps that no scheduled run is about to take. */
export const hasUnscheduledSteps = ({ waiting = [] }: RunReport): boolean =>
  waiting.some(({ code }) => code === 'E_NOT_APPROVED' || code === 'E_WINDOW_MISSED');
