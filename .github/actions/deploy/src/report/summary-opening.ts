/** The first screen of a job summary: what has happened, and what to do next. */
import { isReadOnlyVerb, VERB_DESCRIPTIONS } from '../base/verbs.ts';
import { adviceAsMarkdown, formAsMarkdown, sentenceAsMarkdown } from './github-advice.ts';
import type { RunReport } from './run-report.ts';
import {
  driftResultSentence,
  failsWorkflowJob,
  failureTitle,
  hasChanges,
  isFailedOutcome,
  isPlanRefused,
  runResultSentence,
} from './verdict.ts';

/** The task that a job was given for its verb. */
export type JobPurpose =
  | { readonly kind: 'run' }
  /** `realRun` has the words of the command that would carry the plan out. */
  | { readonly kind: 'dry-run'; readonly realRun: readonly string[] }
  /** A later job carries the plan out. `request` is markdown that shows the approver all that was asked for. */
  | { readonly kind: 'approval'; readonly request: readonly string[] };

export const NOTHING_CHANGED = 'Nothing was changed.';

export const DRY_RUN_HEADING = 'Dry run: nothing was changed';

const APPROVAL_STEP =
  'A reviewer chooses **Review deployments** on this page, if GitHub offers that. A later job then adds its result below.';

const nextParagraph = (markdown: string): string[] => (markdown === '' ? [] : [`**Next:** ${markdown}`, '']);

/** Returns the lines of the heading and of the next step. A failure has its next step beside its reason instead. */
export function summaryOpening(report: RunReport, purpose: JobPurpose): string[] {
  const hasFailed = isFailedOutcome(report.outcome);
  const resultSentence = VERB_DESCRIPTIONS[report.mode].watchesDrift ? driftResultSentence : runResultSentence;
  const result = sentenceAsMarkdown(hasFailed ? failureTitle(report) : resultSentence(report));
  const failureMark = hasFailed ? '❌ ' : '';

  if (purpose.kind === 'approval' && !isPlanRefused(report)) {
    const heading = '## ⏳ Waiting for approval: nothing was changed yet';
    const plan = `**The plan:** ${failureMark}${result}`;
    return [heading, '', ...purpose.request, plan, '', ...nextParagraph(APPROVAL_STEP)];
  }

  const emoji = headingEmoji(report);
  const repair = hasFailed ? '' : repairStep(report);
  if (purpose.kind === 'run') return [`## ${emoji} ${withStatus(report, result)}`, '', ...nextParagraph(repair)];

  const heading = `## ${emoji === '✅' ? '📝' : emoji} ${DRY_RUN_HEADING}`;
  if (purpose.kind === 'approval' || !hasChanges(report)) return [heading, '', result, '', ...nextParagraph(repair)];

  const realRun = `To do this, run ${formAsMarkdown(purpose.realRun)}.`;
  return [heading, '', `**The plan:** ${result}`, '', ...nextParagraph(realRun)];
}

/** Adds the state of the work to a result that does not name it. */
function withStatus(report: RunReport, result: string): string {
  const { mode, outcome, steps, waiting } = report;
  if (isFailedOutcome(outcome) || outcome === 'superseded') return result;
  if (isReadOnlyVerb(mode)) return `${NOTHING_CHANGED} ${result}`;

  const isPartial = waiting !== undefined || report.undone === true || outcome === 'draining';
  const hasActed = outcome === 'changed' || report.record !== undefined || steps.some(step => step.started !== null);
  if (!hasActed) return `${NOTHING_CHANGED} ${result}`;
  return `${isPartial ? 'Done in part' : 'Done'}. ${result}`;
}

/** A plan gets 📝, as in the comment on a pull request. Only a result without any bad news gets a tick. */
function headingEmoji(report: RunReport): string {
  const { mode, outcome, waiting, steps, diagnoses, findings } = report;
  if (isFailedOutcome(outcome) || failsWorkflowJob(report)) return '❌';
  if (waiting !== undefined || outcome === 'locked' || outcome === 'superseded') return '⏸️';

  const isPlan = VERB_DESCRIPTIONS[mode].watchesDrift !== true && steps.some(step => step.outcome === 'planned');
  if (outcome === 'differs' && isPlan) return '📝';

  const hasFailure = findings.some(({ severity, health }) => severity === 'error' || health === 'fail');
  const isUnhealthy = report.unhealthy_nodes !== undefined || diagnoses.length > 0 || hasFailure;
  if (isUnhealthy || outcome === 'differs') return '⚠️';

  // `logs` runs no health check.
  return mode === 'logs' ? '📄' : '✅';
}

/** Returns the advice for the most likely cause of a trouble, as markdown; '' if the report shows no trouble. */
export function repairStep({ mode, diagnoses, findings, unhealthy_nodes }: RunReport): string {
  const [diagnosis] = diagnoses;
  if (diagnosis !== undefined) return adviceAsMarkdown(diagnosis.todo, diagnosis.ways_out);

  const finding = findings.find(({ severity, node }) => severity === 'error' || unhealthy_nodes?.includes(node ?? ''));
  if (finding !== undefined) return adviceAsMarkdown(finding.hint, finding.ways_out);

  const isExpected = VERB_DESCRIPTIONS[mode].sentenceAfterChange !== undefined;
  return unhealthy_nodes === undefined || isExpected ? '' : `To find the cause, run ${formAsMarkdown(['diagnose'])}.`;
}
