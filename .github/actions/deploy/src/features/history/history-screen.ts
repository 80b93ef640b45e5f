import { spellCommand } from '#compiler/diagnostics/command-text.ts';
import type { Problem } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import {
  auditRecordText,
  changeOfRun,
  outcomeOfRun,
  personOfRun,
  type StoredRecord,
} from '../../report/audit-record.ts';
import { allOrNothingPageSection, escapeMarkdown, JOB_SUMMARY_LIMIT, markdownPage } from '../../report/markdown.ts';
import { mergedProblemNotes } from '../../report/note.ts';
import { noteAsListItem } from '../../report/note-renderers.ts';
import { NOTHING_CHANGED } from '../../report/summary-opening.ts';
import {
  firstLines,
  PAGE_WIDTH,
  truncateToWidth,
  wrapText,
  wrapWithHangingIndent,
} from '../../report/terminal-text.ts';
import type { UnrecordedEvent } from './unrecorded-events.ts';

export interface ClusterHistory {
  readonly runs: readonly StoredRecord[];
  readonly events: readonly UnrecordedEvent[];
  /** One sentence each about a source that could not be read this time. */
  readonly gaps: readonly string[];
}

/** `screen` fits into a terminal, `list` has every entry, and `details` adds the steps. */
export type HistoryLayout = 'screen' | 'list' | 'details';

/** A terminal of 24 rows also shows the command and the next prompt. */
const SCREEN_LINES = 22;
const HEADLINE_LINES = 3;
const TIME_WIDTH = 14;
const HALF_A_YEAR_MS = 182 * 86_400_000;

/** These runs are frequent, and would push the deploys off the screen. It shows the newest of each kind. */
const FREQUENT_MODES: ReadonlySet<StoredRecord['mode']> = new Set(['backup', 'exec']);

const NEVER_SEEN = 'Times are in UTC. History cannot see changes to tables, data, users or grants.';

/** Leaves out what is known to be older than `sinceMs`. */
export const historySince = (history: ClusterHistory, sinceMs: number): ClusterHistory => ({
  ...history,
  runs: history.runs.filter(({ ended }) => Date.parse(ended) >= sinceMs),
  events: history.events.filter(({ latestMs }) => latestMs >= sinceMs),
});

/** Lists runs and other events together, newest first. */
export function renderHistory({ runs, events, gaps }: ClusterHistory, layout: HistoryLayout, nowMs: number): string {
  const isRepeat = (run: StoredRecord) =>
    FREQUENT_MODES.has(run.mode) && runs.some(({ mode, started }) => mode === run.mode && started > run.started);
  const runEntries = runs
    .filter(run => layout !== 'screen' || !isRepeat(run))
    .map(run => ({
      atMs: Date.parse(run.started),
      lines: layout === 'details' ? [auditRecordText(run), ''] : runLines(run, nowMs),
    }));
  const eventEntries = events.map(event => ({
    atMs: event.latestMs,
    lines: [...eventLines(event, nowMs), ...(layout === 'details' ? [''] : [])],
  }));
  const entries = [...runEntries, ...eventEntries].sort((a, b) => b.atMs - a.atMs);

  const footer = [...gaps, NEVER_SEEN].flatMap(text => wrapText(text, 0));
  let freeLines = layout === 'screen' ? SCREEN_LINES - footer.length - 2 : Number.POSITIVE_INFINITY;
  const shownEntries = entries.filter(({ lines }) => {
    freeLines -= lines.length;
    return freeLines >= 0;
  });
  const hiddenCount = runs.length + events.length - shownEntries.length;

  return [
    ...(entries.length === 0 ? ['No run and no other event was found in that time.'] : []),
    ...shownEntries.flatMap(({ lines }) => lines),
    ...(hiddenCount > 0 ? [`… and ${hiddenCount} more. For all of a week: ${spellCommand('history --since 7d')}`] : []),
    ...(layout === 'details' ? [] : ['']),
    ...footer,
    '',
  ].join('\n');
}

/**
 * Lists the same as a job summary.
 * @param problems of the machines that did not answer
 */
export function historySummary(
  cluster: string,
  { runs, events, gaps }: ClusterHistory,
  problems: readonly Problem[],
  nowMs: number,
): string {
  const entries = [
    ...runs.map(run => ({
      atMs: Date.parse(run.started),
      isTimeKnown: true,
      text: `${changeOfRun(run)}, ${byLine(run)}`,
    })),
    ...events.map(({ latestMs, isTimeKnown, text }) => ({ atMs: latestMs, isTimeKnown, text: `no run: ${text}` })),
  ].sort((a, b) => b.atMs - a.atMs);
  const items = entries.map(
    ({ atMs, isTimeKnown, text }) =>
      `- **${isTimeKnown ? timeText(atMs, nowMs) : 'time unknown'}** ${escapeMarkdown(text)}`,
  );

  const name = escapeMarkdown(cluster);
  const heading =
    problems.length === 0
      ? `## 📄 ${NOTHING_CHANGED} This is the history of ${name}.`
      : `## ❌ ${NOTHING_CHANGED} The history of ${name} is incomplete.`;

  const sections = [
    allOrNothingPageSection(0, [
      heading,
      '',
      ...mergedProblemNotes(problems).flatMap(note => [noteAsListItem(note), '']),
    ]),
    allOrNothingPageSection(0, items.length === 0 ? ['No run and no other event was found.'] : []),
    { cutPriority: 2, nounForLines: 'entries', linesBefore: [], body: items, linesAfter: [] },
    allOrNothingPageSection(1, ['', [...gaps, NEVER_SEEN].map(escapeMarkdown).join(' ')]),
  ];
  return markdownPage(sections, JOB_SUMMARY_LIMIT, 'the log of this step has all');
}

const byLine = (run: StoredRecord): string =>
  `by ${personOfRun(run)} (${run.mode}: ${outcomeOfRun(run)})${motiveOf(run)}`;

function runLines(run: StoredRecord, nowMs: number): string[] {
  const time = timeText(Date.parse(run.started), nowMs).padEnd(TIME_WIDTH);
  const authorLine = `${' '.repeat(TIME_WIDTH)}${byLine(run)}`;
  return [
    ...firstLines(HEADLINE_LINES, wrapWithHangingIndent(time, changeOfRun(run))),
    truncateToWidth(escapeControlCharacters(authorLine), PAGE_WIDTH),
  ];
}

/** A commit explains only a deploy, and only if it has all that was deployed. */
function motiveOf({ why, mode, commit, subject, uncommitted }: StoredRecord): string {
  if (why !== null) return `: ${why}`;
  if (mode !== 'deploy' || commit === null) return '';
  if (uncommitted === true) return ': uncommitted changes';
  return `: ${subject ?? `commit ${commit.slice(0, 12)}`}`;
}

const eventLines = ({ text, latestMs, isTimeKnown }: UnrecordedEvent, nowMs: number): string[] =>
  wrapWithHangingIndent(
    (isTimeKnown ? timeText(latestMs, nowMs) : 'time unknown').padEnd(TIME_WIDTH),
    `no run: ${text}`,
  );

/** `Dec 31 18:58`, or the date with its year for an old entry, as `ls -l` does. */
function timeText(atMs: number, nowMs: number): string {
  const time = new Date(atMs);
  if (nowMs - atMs > HALF_A_YEAR_MS) return time.toISOString().slice(0, 10);

  const [, day, month, , clock = ''] = time.toUTCString().split(' ');
  return `${month} ${day} ${clock.slice(0, 5)}`;
}
