import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';
import { plural } from '#compiler/diagnostics/wording.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { shortenProblemDetail, withoutLogPrefix } from '../diagnose/logs.ts';
import { messageWithPlaces, type Note } from './note.ts';
import {
  type ColourMode,
  firstLines,
  SEVERITY_STYLES,
  styledText,
  wrapBehindPrefix,
  wrapText,
} from './terminal-text.ts';

const MARKS: Record<DiagnosticSeverity, string> = { error: '✗', warning: '!', notice: '·' };

/** Lines of the screen for the whole detail of a note, and for one line of it. */
const DETAIL_LINES = 6;
const ONE_DETAIL_LINES = 3;

/**
 * Renders a note for a screen of 80 columns: a mark, the places and the message, then the detail and what to do.
 * @param messageLines a longer message is cut
 */
export function noteOnScreen(note: Note, colour: ColourMode, messageLines = Number.POSITIVE_INFINITY): string[] {
  const { severity, code, detail, hint, command } = note;
  const mark = styledText(colour, SEVERITY_STYLES[severity], MARKS[severity]);
  const text = `${messageWithPlaces(note)}${code === null ? '' : ` ${code}`}`;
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
 * Keeps as many notes as fit into `room` lines, from the first on. The first one is cut if it does not fit.
 * @param notes the lines of each note
 * @returns also the sentence that counts the notes that were left out, with a space behind it; '' if all fit
 */
export function fitNotes(
  notes: readonly (readonly string[])[],
  room: number,
): { readonly lines: string[]; readonly omitted: string } {
  const shown = notes.filter((_, at) => at === 0 || notes.slice(0, at + 1).flat().length <= room);
  const count = notes.length - shown.length;
  return { lines: shown.flat().slice(0, room), omitted: count === 0 ? '' : `${count} more to know. ` };
}

/** Shows fewer lines rather than parts of lines: the cause is often at the end of one. */
function detailLines(detail: readonly string[]): string[] {
  const shown: string[][] = [];
  for (const line of shortenProblemDetail(detail)) {
    const lines = firstLines(ONE_DETAIL_LINES, wrapBehindPrefix('  | ', withoutLogPrefix(line).trim()));
    if (shown.flat().length + lines.length > DETAIL_LINES) break;
    shown.push(lines);
  }
  const left = detail.length - shown.length;
  return [...shown.flat(), ...(left > 0 ? [`  | … ${plural(left, 'more line')}`] : [])];
}
