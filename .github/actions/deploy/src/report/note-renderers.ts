import { plural } from '#compiler/base/message-text.ts';
import { type ColourMode, styledText } from '#compiler/base/styled-text.ts';
import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';
import type { Problem } from '../base/error.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { shortenProblemDetail, withoutLogPrefix } from '../diagnose/logs.ts';
import { adviceAsMarkdown, sentenceAsMarkdown } from './github-advice.ts';
import { codeFence, EMPTY_PAGE_SECTION, escapeMarkdown, type PageSection } from './markdown.ts';
import {
  affectedHostsText,
  avoidRepeatingHostInNote,
  colonSeparatedPrefix,
  messageWithHostPrefix,
  type Note,
  postponedChangeNotes,
  problemNote,
} from './note.ts';
import { firstLines, SEVERITY_STYLES, wrapText, wrapWithHangingIndent } from './terminal-text.ts';

/**
 * Renders a note in full as plain text: the affected hosts, the error code and the message, then details and the hint.
 * The first line names each host once.
 */
export function renderNoteForLog(given: Note, colour: ColourMode): string {
  const step = stepWithoutHost(given);
  const note = avoidRepeatingHostInNote(given);
  const { severity, kind, code, message, detail, hint } = note;
  const label = code ?? (kind === null ? severity : `${kind}:`);
  const where = escapeControlCharacters(colonSeparatedPrefix(affectedHostsText(note), step));
  const styledLabel = styledText(colour, SEVERITY_STYLES[severity], escapeControlCharacters(label));

  return [
    `${where}${styledLabel} ${escapeControlCharacters(message)}`,
    ...detail.map(line => `    | ${escapeControlCharacters(line)}`),
    ...(hint === '' ? [] : [`    ${escapeControlCharacters(hint)}`]),
  ].join('\n');
}

const stepWithoutHost = ({ step, places }: Note): string | null =>
  step?.replace(` on ${places[0]}`, '') ?? null;

/** Renders a problem for a log or a terminal. */
export const problemText = (problem: Problem, colour: ColourMode = 'never'): string =>
  renderNoteForLog(problemNote(problem), colour);

const MARKS: Record<DiagnosticSeverity, string> = { error: '✗', warning: '!', notice: '·' };

/** The most screen lines that all details of a note may take, and the most that one wrapped detail line may take. */
const DETAIL_LINES = 6;
const ONE_DETAIL_LINES = 3;

/**
 * Renders a note for an 80-column terminal: a severity symbol, the affected hosts and the message, then the details and
 * what to do.
 * @param messageLines the most lines that the message may take
 */
export function renderNoteForTerminal(
  note: Note,
  colour: ColourMode,
  messageLines = Number.POSITIVE_INFINITY,
): string[] {
  const { severity, code, detail, hint, command } = note;
  const mark = styledText(colour, SEVERITY_STYLES[severity], MARKS[severity]);
  const text = `${messageWithHostPrefix(note)}${code === null ? '' : ` ${code}`}`;
  const [head = '', ...rest] = firstLines(messageLines, wrapText(text, 2));
  const explanation = [...detailLines(detail), ...(hint === '' ? [] : wrapText(hint, 2))];

  return [
    `${mark} ${head.trimStart()}`,
    ...rest,
    ...explanation.map(line => styledText(colour, 'dim', line)),
    // A command stays on one line, so that it can be copied.
    ...(command === '' ? [] : [`  ${escapeControlCharacters(command)}`]),
  ];
}

/**
 * Keeps the first notes that fit into `room` lines. The very first note is always kept, and cut if it is too long.
 * @param notes the rendered lines of each note
 * @returns the kept lines, and in `omissionNotice` a sentence that counts the other notes and ends with a space; '' if all fit
 */
export function fitNotesToScreen(
  notes: readonly (readonly string[])[],
  room: number,
): { readonly lines: string[]; readonly omissionNotice: string } {
  const shown = notes.filter(
    (_, index) => index === 0 || notes.slice(0, index + 1).flat().length <= room,
  );
  const count = notes.length - shown.length;
  return {
    lines: shown.flat().slice(0, room),
    omissionNotice: count === 0 ? '' : `Not shown: ${plural(count, 'more message')}. `,
  };
}

/**
 * Fits a note's detail lines, such as a log excerpt, on the screen. Prefers to wrap a long line and to show fewer
 * lines, because the cause of an error is often at the end of a line.
 */
function detailLines(detail: readonly string[]): string[] {
  const shown: string[][] = [];
  for (const line of shortenProblemDetail(detail)) {
    const lines = firstLines(
      ONE_DETAIL_LINES,
      wrapWithHangingIndent('  | ', withoutLogPrefix(line).trim()),
    );
    if (shown.flat().length + lines.length > DETAIL_LINES) break;
    shown.push(lines);
  }

  const omitted = detail.length - shown.length;
  return [...shown.flat(), ...(omitted > 0 ? [`  | … ${plural(omitted, 'more line')}`] : [])];
}

/** Renders a note as an item of a list, with its detail below it. */
export const noteAsListItem = (note: Note): string =>
  [`- ${oneLine(note)}`, ...codeFence(note.detail).map(line => `  ${line}`)].join('\n');

/** Renders a note as one line of a GitHub alert box (`> …`), without the failed step and the detail lines. */
export const noteAsAlertBoxLine = (note: Note): string => `> ${oneLine({ ...note, step: null })}  `;

const hintAsMarkdown = ({ hint, waysOut }: Note): string => adviceAsMarkdown(hint, waysOut);

function oneLine(note: Note): string {
  const { step, kind, code, message } = note;
  const where = escapeMarkdown(colonSeparatedPrefix(affectedHostsText(note), step, kind));
  const text = `${where}${sentenceAsMarkdown(message)} ${hintAsMarkdown(note)}`;
  return code === null ? text : `\`${code}\` ${text}`;
}

/**
 * Renders a note as the paragraphs that explain a failed run, without its detail.
 * @param cause the note of a diagnosis that explains it, whose hint replaces the note's own
 */
export function noteAsParagraphs(note: Note, cause: Note | undefined): string[] {
  const { kind, code, message } = note;
  const where =
    [affectedHostsText(note), stepWithoutHost(note)].filter(part => part !== null).join(', ') ||
    'The cluster';
  const text = sentenceAsMarkdown(`${colonSeparatedPrefix(kind)}${message}`);
  const paragraphs = [
    `**${escapeMarkdown(where)}:** ${text}${code === null ? '' : ` \`${code}\``}`,
  ];

  if (cause !== undefined) {
    const evidence = escapeMarkdown(cause.detail.join(' '));
    paragraphs.push(
      `**Most likely cause:** ${sentenceAsMarkdown(cause.message)} Seen: ${evidence}`,
    );
  }

  return [...paragraphs, `**Next:** ${hintAsMarkdown(cause ?? note)}`];
}

/** Returns a warning box that lists the changes that a deploy postpones to a later run, followed by their details. */
export function postponedChangesBox(
  cutPriority: number,
  waiting: readonly Problem[] | undefined,
): PageSection {
  const notes = postponedChangeNotes(waiting);
  if (notes.length === 0) return EMPTY_PAGE_SECTION;

  const detail = notes.flatMap(note => codeFence(note.detail));
  return {
    cutPriority,
    nounForLines: 'reasons',
    linesBefore: ['> [!WARNING]', '> **This is left for later. A deploy does everything else.**  '],
    body: notes.map(noteAsAlertBoxLine),
    linesAfter: ['', ...(detail.length === 0 ? [] : [...detail, ''])],
  };
}
