/** An edit of an issue notifies nobody. So each new failure gets a comment that mentions the operators, once. */
import { plural } from '#compiler/base/message-text.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import { demoteExpectedDeviationsToWarnings } from '../planner/verify/deviation.ts';
import type { IssueText } from '../remote/github/comments-and-issues.ts';
import { isBotLogin, OPERATORS_FILE } from '../remote/repository/operators.ts';
import {
  ALERT_STATE_LENGTH,
  type DriftRow,
  driftIssue,
  driftKey,
  driftNextStep,
  driftRows,
  keysHiddenByUnreadFacts,
} from './drift-issue.ts';
import { adviceAsMarkdown, sentenceAsMarkdown } from './github-advice.ts';
import { escapeMarkdown, workflowRunLink } from './markdown.ts';
import type { RunReport } from './run-report.ts';
import { verdictText } from './run-result.ts';

/**
 * Returns the rows of the drift issue that are failures. A warning is none, and neither is a change that awaits its
 * deploy. A missed window is one, because people count on the scheduled run.
 */
export function driftFailures(report: RunReport): DriftRow[] {
  const findings = demoteExpectedDeviationsToWarnings(report.findings, [
    ...report.steps,
    ...(report.waiting ?? []),
  ]);
  const errors = findings.filter(({ severity }) => severity === 'error');
  const missed = (report.waiting ?? []).filter(({ code }) => code === 'E_WINDOW_MISSED');
  return driftRows({ ...report, steps: [], waiting: missed, findings: errors });
}

const ANNOUNCED = /<!-- starrocks-ha:announced ([0-9a-f ]*) -->\s*/;
const ID_LENGTH = 7;
const MAX_REMEMBERED = Math.floor((ALERT_STATE_LENGTH - 40) / (ID_LENGTH + 1));
const MAX_LISTED = 5;

const idOfKey = (key: string): string => sha256(key).slice(0, ID_LENGTH);
const idOf = (row: DriftRow): string => idOfKey(driftKey(row));

/**
 * Returns the drift issue, with a comment if a failure is new; null if there is nothing to tell.
 * @param before the open issue, or null
 * @param operators valid user names
 * @param now in ISO 8601
 */
export function driftIssueWithAlert(
  report: RunReport,
  before: IssueText | null,
  operators: readonly string[],
  now: string,
): IssueText | null {
  // A check that failed says nothing about the differences that the issue lists.
  const isUnchecked = report.outcome === 'failed';
  const issue =
    isUnchecked && before !== null ? before : driftIssue(report, before?.body ?? null, now);
  if (issue === null) return null;

  const announced: readonly string[] = ANNOUNCED.exec(before?.body ?? '')?.[1]?.match(/\w+/g) ?? [];
  const failures = driftFailures(report).slice(0, MAX_REMEMBERED);
  const current = new Set(failures.map(idOf));
  const unseen = isUnchecked
    ? announced
    : keysHiddenByUnreadFacts(report, before?.body ?? null).map(idOfKey);
  const lasting = announced.filter(id => current.has(id) || unseen.includes(id));

  const bodyWith = (ids: readonly string[]): string => {
    const remembered = [...new Set(ids)].slice(0, MAX_REMEMBERED);
    return `${issue.body.replace(ANNOUNCED, '')}<!-- starrocks-ha:announced ${remembered.join(' ')} -->\n`;
  };

  const newFailures = failures.filter(row => !announced.includes(idOf(row)));
  const text = { title: issue.title, body: bodyWith(lasting) };
  if (newFailures.length === 0) return text;

  return {
    ...text,
    alert: {
      comment: alertComment(report, newFailures, operators),
      bodyAfter: bodyWith([...current, ...lasting]),
    },
  };
}

function alertComment(
  report: RunReport,
  failures: readonly DriftRow[],
  operators: readonly string[],
): string {
  const { cluster, run, diagnoses } = report;
  const withoutNextStep = (description: string) =>
    description.replace(diagnoses[0]?.todo ?? '', '').trimEnd();
  const mentions = operators.filter(login => !isBotLogin(login)).map(login => `@${login}`);
  const audience = mentions.join(' ') || `To be notified, add your name to \`${OPERATORS_FILE}\`.`;

  const verdict = sentenceAsMarkdown(verdictText(report));
  const announcement = `**${escapeMarkdown(cluster)} has ${plural(failures.length, 'new failure')}.** ${audience}`;

  return [
    verdict === '' ? announcement : `${verdict} ${announcement}`,
    '',
    ...failures
      .slice(0, MAX_LISTED)
      .map(
        ({ place, description }) =>
          `- ${adviceAsMarkdown(`${place}: ${withoutNextStep(description)}`)}`,
      ),
    ...(failures.length > MAX_LISTED ? [`- and ${failures.length - MAX_LISTED} more`] : []),
    '',
    `**Next:** ${driftNextStep(report)}${run === null ? '' : ` Found by run ${workflowRunLink(run)}.`}`,
  ].join('\n');
}
