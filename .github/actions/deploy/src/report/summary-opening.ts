/** The first screen of a job summary: what has happened, and what to do next. */
import { isReadOnlyVerb, VERB_DESCRIPTIONS } from '../base/verbs.ts';
import { adviceAsMarkdown, formAsMarkdown, sentenceAsMarkdown } from './github-advice.ts';
import type { RunReport } from './run-report.ts';
import {
  commandResultSentence,
  driftResultSentence,
  failsWorkflowJob,
  failureTitle,
  hasBegunSteps,
  hasChanges,
  isFailedOutcome,
  isPlanRefused,
  isVerdictTheResult,
  reportsOnCluster,
  verdictText,
  withCaveat,
} from './run-result.ts';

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

const paragraph = (markdown: string): string[] => (markdown === '' ? [] : [markdown, '']);

const nextParagraph = (markdown: string): string[] =>
  markdown === '' ? [] : [`**Next:** ${markdown}`, ''];

/** Returns the lines of the heading and of the next step. A failed change has its next step beside its reason instead. */
export function summaryOpening(report: RunReport, purpose: JobPurpose): string[] {
  const hasFailed = isFailedOutcome(report.outcome);
  const result = sentenceAsMarkdown(withCaveat(report, resultOfCommand(report)));
  const verdict = paragraph(
    isVerdictTheResult(report) ? '' : sentenceAsMarkdown(verdictText(report)),
  );
  const failureMark = hasFailed ? '❌ ' : '';

  if (purpose.kind === 'approval' && !isPlanRefused(report)) {
    const heading = '## ⏳ Waiting for approval: nothing was changed yet';
    const plan = `**The plan:** ${failureMark}${result}`;
    return [heading, '', ...verdict, ...purpose.request, plan, '', ...nextParagraph(APPROVAL_STEP)];
  }

  const emoji = headingEmoji(report);
  const repair = nextParagraph(hasFailed && !isVerdictTheResult(report) ? '' : repairStep(report));
  if (purpose.kind === 'run' || isVerdictTheResult(report)) {
    const [heading, ...rest] = openingOfRun(report, result);
    return [`## ${emoji} ${heading}`, '', ...rest.flatMap(paragraph), ...repair];
  }

  const heading = `## ${emoji === '✅' ? '📝' : emoji} ${DRY_RUN_HEADING}`;
  if (purpose.kind === 'approval' || !hasChanges(report))
    return [heading, '', ...verdict, result, '', ...repair];

  const realRun = `To do this, run ${formAsMarkdown(purpose.realRun)}.`;
  return [heading, '', ...verdict, `**The plan:** ${result}`, '', ...nextParagraph(realRun)];
}

function resultOfCommand(report: RunReport): string {
  if (isVerdictTheResult(report)) return commandResultSentence(report);
  if (isFailedOutcome(report.outcome)) return failureTitle(report);
  const isDrift =
    VERB_DESCRIPTIONS[report.mode].watchesDrift === true && report.outcome !== 'locked';
  return isDrift ? driftResultSentence(report) : commandResultSentence(report);
}

/**
 * Returns the heading and the paragraphs below it, as markdown. A phone shows little more than the heading, so in trouble
 * that is the verdict's first sentence.
 */
function openingOfRun(report: RunReport, result: string): string[] {
  const [first, ...others] = report.assessment?.verdict ?? [];
  if (first === undefined) return [withStatus(report, result)];

  const heading = sentenceAsMarkdown(first);
  if (!isVerdictTheResult(report))
    return [heading, sentenceAsMarkdown(others.join(' ')), withStatus(report, result)];

  const restOfResult = sentenceAsMarkdown(commandResultSentence(report).slice(first.length).trim());
  return [heading, `${restOfResult} ${NOTHING_CHANGED}`.trim()];
}

/** Adds the state of the work to a result that does not name it. */
function withStatus(report: RunReport, result: string): string {
  const { mode, outcome, waiting } = report;
  if (isFailedOutcome(outcome) || outcome === 'superseded') return result;
  if (isReadOnlyVerb(mode)) return `${NOTHING_CHANGED} ${result}`;

  const isPartial = waiting !== undefined || report.undone === true || outcome === 'draining';
  const hasActed = outcome === 'changed' || report.record !== undefined || hasBegunSteps(report);
  if (!hasActed) return `${NOTHING_CHANGED} ${result}`;
  return `${isPartial ? 'Done in part' : 'Done'}. ${result}`;
}

/** A plan gets 📝, as in the comment on a pull request. Only a result without any bad news gets a tick. */
function headingEmoji(report: RunReport): string {
  const { mode, outcome, waiting, steps, diagnoses, findings } = report;
  const isOutage = report.assessment?.state === 'outage' && reportsOnCluster(mode);
  if (isFailedOutcome(outcome) || failsWorkflowJob(report) || isOutage) return '❌';
  if (waiting !== undefined || outcome === 'locked' || outcome === 'superseded') return '⏸️';

  const isPlan =
    VERB_DESCRIPTIONS[mode].watchesDrift !== true && steps.some(step => step.outcome === 'planned');
  if (outcome === 'differs' && isPlan) return '📝';

  const hasFailure = findings.some(
    ({ severity, health }) => severity === 'error' || health === 'fail',
  );
  const isUnhealthy =
    verdictText(report) !== '' ||
    report.unhealthy_nodes !== undefined ||
    diagnoses.length > 0 ||
    hasFailure;
  if (isUnhealthy || outcome === 'differs') return '⚠️';

  // `logs` runs no health check.
  return mode === 'logs' ? '📄' : '✅';
}

/** Returns the advice for the most likely cause of a trouble, as markdown; '' if the report shows no trouble. */
export function repairStep({ mode, assessment, unhealthy_nodes }: RunReport): string {
  const step = assessment?.first_step;
  if (step != null) return adviceAsMarkdown(step.hint, step.ways_out);

  const isExpected = VERB_DESCRIPTIONS[mode].sentenceAfterChange !== undefined;
  return unhealthy_nodes === undefined || isExpected
    ? ''
    : `To find the cause, run ${formAsMarkdown(['diagnose'])}.`;
}
