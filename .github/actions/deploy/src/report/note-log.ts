import type { Problem } from '../base/error.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { affectedHostsText, colonSeparatedPrefix, type Note, problemNote } from './note.ts';
import { type ColourMode, SEVERITY_STYLES, styledText } from './terminal-text.ts';

/**
 * Renders a note in full as plain text: the affected hosts, the error code and the message, then details and the hint.
 */
export function renderNoteForLog(note: Note, colour: ColourMode): string {
  const { severity, step, kind, code, message, detail, hint } = note;
  const label = code ?? (kind === null ? severity : `${kind}:`);
  const where = escapeControlCharacters(colonSeparatedPrefix(affectedHostsText(note), step));
  return [
    `${where}${styledText(colour, SEVERITY_STYLES[severity], escapeControlCharacters(label))} ${escapeControlCharacters(message)}`,
    ...detail.map(line => `    | ${escapeControlCharacters(line)}`),
    ...(hint === '' ? [] : [`    ${escapeControlCharacters(hint)}`]),
  ].join('\n');
}

/** Renders a problem for a log or a terminal. */
export const problemText = (problem: Problem, colour: ColourMode = 'never'): string =>
  renderNoteForLog(problemNote(problem), colour);
