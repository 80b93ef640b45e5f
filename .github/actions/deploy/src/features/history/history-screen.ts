import { spellCommand } from '#compiler/base/command-text.ts';
import type { Problem } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import {
  auditRecordText,
  changeOfRun,
  outcomeOfRun,
  personOfRun,
  type StoredRecord,
} from '../../report/audit-record.ts';
import {
  allOrNothingPageSection,
  escapeMarkdown,
  JOB_SUMMARY_LIMIT,
  markdownPage,
} from '../../report/markdown.ts';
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

/** A run or another event, in the words that the terminal and the job summary share. */
interface TimelineEntry {
  readonly time: string;
  readonly headline: string;
  /** null for an event without a run. */
  readonly run: StoredRecord | null;
}

/** Lists runs and other events together, newest first. */
function timelineOf({ runs, events }: ClusterHistory, nowMs: number): TimelineEntry[] {
  const runEntries = runs.map(run => {
    const atMs = Date.parse(run.started);
    return { atMs, time: timeText(atMs, nowMs), headline: changeOfRun(run), run };
  });
  const eventEntries = events.map(({ latestMs, isTimeKnown, text }) => ({
    atMs: latestMs,
    time: isTimeKnown ? timeText(latestMs, nowMs) : 'time unknown',
    headline: `no run: ${text}`,
    run: null,
  }));

  return [...runEntries, ...eventEntries].sort((a, b) => b.atMs - a.atMs);
}

const footnotesOf = ({ gaps }: ClusterHistory): string[] => [...gaps, NEVER_SEEN];

/** Returns the timeline as plain text. */
export function renderHistory(
  history: ClusterHistory,
  layout: HistoryLayout,
  nowMs: number,
): string {
  const timeline = timelineOf(history, nowMs);
  const isRepeat = ({ run }: TimelineEntry): boolean =>
    run !== null &&
    FREQUENT_MODES.has(run.mode) &&
    history.runs.some(({ mode, started }) => mode === run.mode && started > run.started);
  const entries = layout === 'screen' ? timeline.filter(entry => !isRepeat(entry)) : timeline;

  const footer = footnotesOf(history).flatMap(text => wrapText(text, 0));
  let freeLines = layout === 'screen' ? SCREEN_LINES - footer.length - 2 : Number.POSITIVE_INFINITY;
  const shownEntries = entries
    .map(layout === 'details' ? detailedLines : briefLines)
    .filter(lines => {
      freeLines -= lines.length;
      return freeLines >= 0;
    });
  const hiddenCount = timeline.length - shownEntries.length;

  return [
    ...(entries.length === 0 ? ['No run and no other event was found in that time.'] : []),
    ...shownEntries.flat(),
    ...(hiddenCount > 0
      ? [`… and ${hiddenCount} more. For all of a week: ${spellCommand('history --since 7d')}`]
      : []),
    ...(layout === 'details' ? [] : ['']),
    ...footer,
    '',
  ].join('\n');
}

/**
 * Returns the timeline as a job summary.
 * @param problems of the machines that did not answer
 */
export function historySummary(
  cluster: string,
  history: ClusterHistory,
  problems: readonly Problem[],
  nowMs: number,
): string {
  const items = timelineOf(history, nowMs).map(listItem);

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
    allOrNothingPageSection(1, ['', footnotesOf(history).map(escapeMarkdown).join(' ')]),
  ];
  return markdownPage(sections, JOB_SUMMARY_LIMIT, 'the log of this step has all');
}

const byLine = (run: StoredRecord): string =>
  `by ${personOfRun(run)} (${run.mode}: ${outcomeOfRun(run)})${motiveOf(run)}`;

function briefLines({ time, headline, run }: TimelineEntry): string[] {
  const headlineLines = wrapWithHangingIndent(time.padEnd(TIME_WIDTH), headline);
  if (run === null) return headlineLines;

  const authorLine = `${' '.repeat(TIME_WIDTH)}${byLine(run)}`;
  return [
    ...firstLines(HEADLINE_LINES, headlineLines),
    truncateToWidth(escapeControlCharacters(authorLine), PAGE_WIDTH),
  ];
}

const detailedLines = (entry: TimelineEntry): string[] =>
  entry.run === null ? [...briefLines(entry), ''] : [auditRecordText(entry.run), ''];

const listItem = ({ time, headline, run }: TimelineEntry): string =>
  `- **${time}** ${escapeMarkdown(run === null ? headline : `${headline}, ${byLine(run)}`)}`;

/** A commit explains only a deploy, and only if it has all that was deployed. */
function motiveOf({ why, mode, commit, subject, uncommitted }: StoredRecord): string {
  if (why !== null) return `: ${why}`;
  if (mode !== 'deploy' || commit === null) return '';
  if (uncommitted === true) return ': uncommitted changes';
  return `: ${subject ?? `commit ${commit.slice(0, 12)}`}`;
}

/** `Dec 31 18:58`, or the date with its year for an old entry, as `ls -l` does. */
function timeText(atMs: number, nowMs: number): string {
  const time = new Date(atMs);
  if (nowMs - atMs > HALF_A_YEAR_MS) return time.toISOString().slice(0, 10);

  const [, day, month, , clock = ''] = time.toUTCString().split(' ');
  return `${month} ${day} ${clock.slice(0, 5)}`;
}
