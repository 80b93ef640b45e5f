import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';
import { plural } from '#compiler/diagnostics/wording.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { shortenProblemDetail, withoutLogPrefix } from '../diagnose/logs.ts';
import { messageWithHostPrefix, type Note } from './note.ts';
import {
  type ColourMode,
  firstLines,
  SEVERITY_STYLES,
  styledText,
  wrapText,
  wrapWithHangingIndent,
} from './terminal-text.ts';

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
 * @returns the kept lines, and in `omitted` a sentence that counts the other notes and ends with a space; '' if all fit
 */
export function fitNotesToScreen(
  notes: readonly (readonly string[])[],
  room: number,
): { readonly lines: string[]; readonly omitted: string } {
  const shown = notes.filter((_, at) => at === 0 || notes.slice(0, at + 1).flat().length <= room);
  const count = notes.length - shown.length;
  return { lines: shown.flat().slice(0, room), omitted: count === 0 ? '' : `${count} more to know. ` };
}

/**
 * Fits a note's detail lines, such as a log excerpt, on the screen. Prefers to wrap a long line and to show fewer
 * lines, because the cause of an error is often at the end of a line.
 */
function detailLines(detail: readonly string[]): string[] {
  const shown: string[][] = [];
  for (const line of shortenProblemDetail(detail)) {
    const lines = firstLines(ONE_DETAIL_LINES, wrapWithHangingIndent('  | ', withoutLogPrefix(line).trim()));
    if (shown.flat().length + lines.length > DETAIL_LINES) break;
    shown.push(lines);
  }
  const left = detail.length - shown.length;
  return [...shown.flat(), ...(left > 0 ? [`  | … ${plural(left, 'more line')}`] : [])];
}
