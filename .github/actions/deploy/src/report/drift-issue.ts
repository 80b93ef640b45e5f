import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { HEALTH_CHECKS } from '#compiler/health/health-checks.ts';
import { shortenText } from '../base/safe-text/visible.ts';
import { type Diagnosis, isBlockedMachine } from '../diagnose/diagnosis.ts';
import { type Deviation, isHealthTrouble, isUnreadFact } from '../planner/verify/deviation.ts';
import { stepTitle } from '../planner/world/step.ts';
import { addressRangesAsMarkdown, removeAddressFromText } from './addresses.ts';
import { adviceAsMarkdown, formAsMarkdown, sentenceAsMarkdown } from './github-advice.ts';
import {
  allOrNothingPageSection,
  EMPTY_PAGE_SECTION,
  escapeMarkdown,
  GITHUB_TEXT_LIMIT,
  htmlCommentMarker,
  markdownHeader,
  markdownPage,
  markdownRow,
  type PageSection,
  workflowRunLink,
} from './markdown.ts';
import { colonSeparatedPrefix, type Note, noteFromDeviation, problemNote } from './note.ts';
import { withoutFailedChecks } from './repeated-causes.ts';
import type { RunReport } from './run-report.ts';
import { driftResultSentence, withCaveat } from './run-result.ts';
import { repairStep } from './summary-opening.ts';
import { ownFindings } from './unfinished-notes.ts';
import { hasUnscheduledSteps } from './window-waits.ts';

export const driftIssueHtmlMarker = (cluster: string): string =>
  htmlCommentMarker('drift', cluster);

/** A row of the issue's table: one difference from cluster.yaml. */
export interface DriftRow {
  readonly place: string;
  readonly description: string;
  /** Identifies this difference from one drift check to the next. It has no reasons or counts, because those change. */
  readonly stableId: string;
}

const driftRow = ({ places, kind, message, hint }: Note, stableId: string): DriftRow => ({
  place: places[0] ?? 'cluster',
  description: `${colonSeparatedPrefix(kind)}${message} ${hint}`.trimEnd(),
  stableId,
});

/** A node that does not answer is shown as dead half a minute later, and that is still the same failure. */
const stableIdOf = ({ kind }: Deviation): string => (kind === 'silent' ? 'dead' : kind);

const findingRow = (finding: Deviation): DriftRow =>
  driftRow(noteFromDeviation(finding, 'cluster'), stableIdOf(finding));

const unreadFactRows = ({ findings }: RunReport): DriftRow[] =>
  findings.filter(isUnreadFact).map(findingRow);

const isDownFailure = (finding: Deviation): boolean =>
  stableIdOf(finding) === 'dead' && finding.severity === 'error';

/** Leaves out that a node does not answer, if the leader shows it as dead. */
function withOneFindingPerDownNode(findings: readonly Deviation[]): Deviation[] {
  const dead = new Set(findings.flatMap(({ kind, node }) => (kind === 'dead' ? [node] : [])));
  return findings.filter(({ kind, node }) => kind !== 'silent' || !dead.has(node));
}

/**
 * Returns the unreachable machines, the steps that a deploy would run, and the findings; [] if all is as declared and no
 * health check warns.
 */
export function driftRows(report: RunReport): DriftRow[] {
  if (report.outcome === 'converged')
    return report.findings.filter(isHealthTrouble).map(findingRow);

  const problems = withoutFailedChecks(report, report.problems).map(problem =>
    driftRow({ ...problemNote(problem), hint: '' }, problem.code),
  );
  const placesWithProblem = new Set(problems.map(({ place }) => place));
  const unreached = report.hosts
    .filter(({ outcome, address }) => outcome === 'failed' && !placesWithProblem.has(address))
    .map(host => ({ place: host.address, description: host.why, stableId: 'not reached' }));

  const postponed = withoutFailedChecks(report, report.waiting).map(problem =>
    driftRow(problemNote(problem), `left for later: ${problem.code}`),
  );
  // A dead node on a machine in maintenance is only a warning, and no drift.
  const drifting = ownFindings(report).filter(
    ({ kind, severity }) => kind !== 'dead' || severity === 'error',
  );

  const rows = [
    ...outageRows(report),
    ...unfinishedRows(report),
    ...unreached,
    ...problems,
    ...stepRows(report),
    ...postponed,
    ...withOneFindingPerDownNode(drifting).map(findingRow),
  ];
  // Other diagnoses only explain a row, unless there is none.
  const diagnoses = report.diagnoses.filter(
    diagnosis => rows.length === 0 || isBlockedMachine(diagnosis),
  );

  const allRows = [...rows, ...diagnoses.map(diagnosisRow)];
  return [...new Map(allRows.map(row => [`${row.place} ${row.description}`, row])).values()];
}

const diagnosisRow = ({ node, code, seen, cause, todo }: Diagnosis): DriftRow => ({
  place: node,
  description: `${code}: ${seen.replace(/\.?$/, '.')} ${cause} ${todo}`,
  stableId: code,
});

/** The row of a node that is down has its diagnosis, so the step that would start the node gets no row. */
function stepRows({ steps, findings, diagnoses }: RunReport): DriftRow[] {
  const isDiagnosed = ({ node }: Deviation) => diagnoses.some(diagnosis => diagnosis.node === node);
  const downNodes = new Set(
    findings
      .filter(isDownFailure)
      .filter(isDiagnosed)
      .map(({ node }) => node),
  );

  return steps
    .filter(({ host, service }) => !downNodes.has(`${host}/${service}`))
    .filter(step => step.title !== stepTitle({ action: 'prepare', host: step.host, service: null }))
    .map(({ host, title, reason }) => {
      const stableId = `a deploy would ${title}`;
      return { place: host ?? 'cluster', description: `${stableId}: ${reason}`, stableId };
    });
}

/** An outage has a row of its own, so that it is announced also if it follows a failure that already was. */
const outageRows = ({ assessment }: RunReport): DriftRow[] =>
  assessment?.state === 'outage'
    ? [{ place: 'cluster', description: assessment.verdict[0] ?? '', stableId: 'outage' }]
    : [];

const unfinishedRows = ({ assessment }: RunReport): DriftRow[] =>
  (assessment?.unfinished ?? []).map(({ statement, origin, started }, index) => ({
    place: 'cluster',
    description: `${statement} ${origin} ${(index === 0 && assessment?.leftovers) || ''}`.trimEnd(),
    stableId: `unfinished run of ${started}`,
  }));

export const driftKey = ({ place, stableId }: DriftRow): string =>
  `${place} ${stableId}`.slice(0, 160);

export const isHealthCheckKey = (key: string): boolean =>
  HEALTH_CHECKS.some(({ name }) => key.endsWith(` ${name}`));

/** Whether a difference with this key may still be there, unseen because of this unread fact. */
const mayHide = (unread: DriftRow, key: string): boolean =>
  unread.stableId !== 'health-unread' || isHealthCheckKey(key);

/** Returns the keys of the issue's earlier differences that this check could not have seen. */
export function keysHiddenByUnreadFacts(report: RunReport, before: string | null): string[] {
  const unread = unreadFactRows(report);
  return Object.keys(readFirstSeen(before)).filter(key => unread.some(row => mayHide(row, key)));
}

/** The characters that the issue leaves free for the list of announced failures. */
export const ALERT_STATE_LENGTH = 12_000;
/** The same for the findings that have gone to the webhook of `notify`. */
export const TOLD_STATE_LENGTH = 6000;

const FIRST_SEEN_COMMENT = /<!-- starrocks-ha:seen ([A-Za-z0-9+/=]*) -->/;

/** Reads when each difference was first seen. These times are stored in a hidden comment in the issue's text. */
function readFirstSeen(body: string | null): Record<string, string> {
  try {
    const packed = Buffer.from(FIRST_SEEN_COMMENT.exec(body ?? '')?.[1] ?? '', 'base64');
    const stored = JSON.parse(
      inflateRawSync(packed, { maxOutputLength: MAX_UNPACKED_BYTES }).toString('utf8'),
    );
    const entries = Object.entries(stored).filter(([, since]) => typeof since === 'string');
    return Object.fromEntries(entries) as Record<string, string>;
  } catch {
    return {};
  }
}

/** The most characters that the compressed first-seen times may take, so that the issue stays within GitHub's limit. */
const MAX_PACKED_LENGTH = 24_000;
/** The size limit when decompressing data from the issue's text, so that an edited issue cannot exhaust the memory. */
const MAX_UNPACKED_BYTES = 4 * 2 ** 20;

/** Compresses the first-seen time of each difference to base64. Drops the last entries if the result is too long. */
function packFirstSeen(since: Readonly<Record<string, string>>): string {
  const entries = Object.entries(since);
  for (let count = entries.length; ; count = Math.floor(count / 2)) {
    const text = JSON.stringify(Object.fromEntries(entries.slice(0, count)));
    const packed = deflateRawSync(text).toString('base64');
    if (packed.length <= MAX_PACKED_LENGTH) return packed;
  }
}

/**
 * Renders the GitHub issue that lists how a cluster differs from cluster.yaml; null if there is nothing to tell.
 * @param before the current text of the issue; null if there is no issue yet
 * @param now the current time in ISO 8601
 */
export function driftIssue(
  report: RunReport,
  before: string | null,
  now: string,
): { readonly title: string; readonly body: string } | null {
  const differences = driftRows(report);
  // A fact that could not be read opens no issue. It keeps an open one open, and what it may hide is not gone.
  const unread = unreadFactRows(report);
  if (differences.length === 0 && (before === null || unread.length === 0)) return null;

  const rows = report.outcome === 'converged' ? [...differences, ...unread] : differences;
  const seenBefore = readFirstSeen(before);
  const lastingKeys = [...keysHiddenByUnreadFacts(report, before), ...rows.map(driftKey)];
  const firstSeen = Object.fromEntries(lastingKeys.map(key => [key, seenBefore[key] ?? now]));
  const resolvedKeys = Object.keys(seenBefore).filter(key => firstSeen[key] === undefined);
  const datedRows = rows.map(row => ({
    ...row,
    firstSeenAt: minuteText(firstSeen[driftKey(row)] ?? now),
    isNew: before !== null && seenBefore[driftKey(row)] === undefined,
  }));

  const sections = [
    allOrNothingPageSection(0, [
      driftIssueHtmlMarker(report.cluster),
      sentenceAsMarkdown(withCaveat(report, driftResultSentence(report))),
      '',
    ]),
    allOrNothingPageSection(0, [`**Next:** ${driftNextStep(report)}`, '']),
    differencesSection(datedRows),
    resolvedSection(resolvedKeys),
    allOrNothingPageSection(
      2,
      report.advice.length === 0
        ? []
        : [...report.advice.map(advice => adviceAsMarkdown(advice)), ''],
    ),
    allOrNothingPageSection(1, [
      ...(isFixedByDeploy(report) ? [] : ['A deploy alone fixes none of this.']),
      'Each check updates this issue, and closes it when nothing differs and no health check warns.',
      '',
      checkedAtLine(report, now),
      `<!-- starrocks-ha:seen ${packFirstSeen(firstSeen)} -->`,
    ]),
  ];
  return {
    title: issueTitle(report),
    body: markdownPage(
      sections,
      GITHUB_TEXT_LIMIT - ALERT_STATE_LENGTH - TOLD_STATE_LENGTH,
      'the job summary has all',
    ),
  };
}

/** Shortens a time in ISO 8601 to `2026-01-31 23:59`. */
const minuteText = (time: string): string => time.slice(0, 16).replace('T', ' ');

function checkedAtLine({ commit, run }: RunReport, now: string): string {
  const commitText = commit === null ? '' : `, commit ${escapeMarkdown(commit.slice(0, 12))}`;
  const runText = run === null ? '' : `, run ${workflowRunLink(run)}`;
  return `<sub>Checked at ${escapeMarkdown(minuteText(now))} UTC${commitText}${runText}.</sub>`;
}

function issueTitle({ cluster, outcome, assessment }: RunReport): string {
  const [verdict] = assessment?.verdict ?? [];
  if (verdict !== undefined) return shortenText(verdict.replace(/\.$/, ''), MAX_TITLE_LENGTH);

  return `${cluster} ${['converged', 'failed'].includes(outcome) ? 'needs attention' : 'differs from cluster.yaml'}`;
}

/** GitHub refuses a title of more than 256 characters. */
const MAX_TITLE_LENGTH = 200;

const isFixedByDeploy = (report: RunReport): boolean =>
  report.steps.length > 0 || hasUnscheduledSteps(report);

/** Returns the one step with which a person should begin, as markdown. */
export function driftNextStep(report: RunReport): string {
  const isDiagnosed = report.diagnoses.length > 0;
  if (!isDiagnosed && isFixedByDeploy(report))
    return `To deploy the difference, run ${formAsMarkdown(['deploy'])}.`;
  return repairStep(report) || `For the likely cause, run ${formAsMarkdown(['diagnose'])}.`;
}

interface DatedDriftRow extends DriftRow {
  readonly firstSeenAt: string;
  readonly isNew: boolean;
}

const differencesSection = (rows: readonly DatedDriftRow[]): PageSection => ({
  cutPriority: 3,
  nounForLines: 'differences',
  linesBefore: markdownHeader(['Where', 'What', 'Since']),
  body: mergeRows(rows).map(({ place, description, firstSeenAt, isNew }) =>
    markdownRow([
      `${isNew ? '🆕 ' : ''}${place}`,
      adviceAsMarkdown(description),
      escapeMarkdown(firstSeenAt),
    ]),
  ),
  linesAfter: [''],
});

/** Puts machines with the same difference into one row, and turns `place` into markdown. */
function mergeRows(rows: readonly DatedDriftRow[]): DatedDriftRow[] {
  const groups = Map.groupBy(rows, ({ place, description, firstSeenAt, isNew }) =>
    JSON.stringify([removeAddressFromText(description, place), firstSeenAt, isNew]),
  );

  return [...groups.values()].map(([drift, ...others]) => ({
    ...drift,
    place: addressRangesAsMarkdown([drift, ...others].map(({ place }) => place)),
    description:
      others.length === 0
        ? drift.description
        : drift.description.replaceAll(` on ${drift.place}`, ''),
  }));
}

/** The most resolved differences that the issue lists. More would take the space of the current ones. */
const MAX_RESOLVED_LINES = 50;

function resolvedSection(keys: readonly string[]): PageSection {
  if (keys.length === 0) return EMPTY_PAGE_SECTION;

  const body = keys.slice(0, MAX_RESOLVED_LINES).map(key => `- ~~${escapeMarkdown(key)}~~`);
  if (keys.length > MAX_RESOLVED_LINES) body.push(`- and ${keys.length - MAX_RESOLVED_LINES} more`);

  const linesBefore = ['**Gone since the last check**', ''];
  return { cutPriority: 2, nounForLines: 'lines', linesBefore, body, linesAfter: [''] };
}
