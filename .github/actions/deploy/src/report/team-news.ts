/** Decides what a run has to tell the team. */
import { plural } from '#compiler/base/message-text.ts';
import type { TeamMessage } from '../remote/webhook/message-text.ts';
import type { DriftRow } from './drift-issue.ts';
import type { RunReport } from './run-report.ts';
import {
  driftResultSentence,
  failsWorkflowJob,
  hasBegunSteps,
  runResultSentence,
} from './run-result.ts';

/** The part of a message that only the run knows. Its texts must be masked already. */
export type TeamNews = Pick<TeamMessage, 'command' | 'outcome' | 'details' | 'verdict'> &
  Partial<Pick<TeamMessage, 'commit'>>;

/** Returns null unless the run has changed something or has failed. */
export function newsOfRun(report: RunReport): TeamNews | null {
  const { mode, outcome, commit, headline, record, why, uncommitted } = report;
  const hasChanged = outcome === 'changed' || record !== undefined || hasBegunSteps(report);
  if (!hasChanged && !failsWorkflowJob(report)) return null;

  const verdict = runResultSentence(report);
  const details = [
    record?.subject && `Commit: ${record.subject}`,
    uncommitted === true && 'Some changes are not committed.',
    why && `Reason: ${why}`,
    headline && !verdict.includes(headline) && `Plan: ${headline}`,
  ].flatMap(line => line || []);
  return { command: mode, outcome, commit, details, verdict };
}

const MAX_LISTED = 5;

export function newsOfDrift(report: RunReport, findings: readonly DriftRow[]): TeamNews {
  const { mode, outcome, commit } = report;
  const unlisted = findings.length - MAX_LISTED;
  const details = [
    ...findings
      .slice(0, MAX_LISTED)
      .map(({ place, description }) => `New on ${place}: ${description}`),
    ...(unlisted > 0 ? [`And ${plural(unlisted, 'more new finding')}.`] : []),
  ];
  return { command: mode, outcome, commit, details, verdict: driftResultSentence(report) };
}
