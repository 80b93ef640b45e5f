import { visible } from '../safe-text/visible.ts';
import { type Colour, SEVERITY_STYLES, styled } from './colour.ts';
import { colonPrefix, type Note, placesText } from './note.ts';

/** Renders a note in full for a log or a terminal: places, code and message, then the detail and the hint. */
export function noteInLog(note: Note, colour: Colour): string {
  const { severity, step, kind, code, message, detail, hint } = note;
  const label = code ?? (kind === null ? severity : `${kind}:`);
  const where = visible(colonPrefix(placesText(note), step));
  return [
    `${where}${styled(colour, SEVERITY_STYLES[severity], visible(label))} ${visible(message)}`,
    ...detail.map(line => `    | ${visible(line)}`),
    ...(hint === '' ? [] : [`    ${visible(hint)}`]),
  ].join('\n');
}
