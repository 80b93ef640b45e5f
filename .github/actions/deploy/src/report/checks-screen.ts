import { plural } from '#compiler/diagnostics/counted.ts';
import { type CheckGroup, type DoctorCheck, groupChecks, HERE } from './checks-text.ts';
import { type ColourMode, styledText } from './colour.ts';
import { type Note, newNote } from './note.ts';
import { fitNotes, noteOnScreen } from './note-screen.ts';
import { wrapText } from './wrapped.ts';

/** Lines of the smallest terminal that are left for results. */
const RESULT_LINES = 16;
/** A kernel or a package manager may print a long message. */
const MESSAGE_LINES = 3;

/**
 * Returns the checks of `doctor` on one screen: what a deploy needs first, and then what would be better.
 * @param next commands that do the rest
 */
export function doctorScreen(all: readonly DoctorCheck[], next: readonly string[], colour: ColourMode): string {
  const wrong = groupChecks(all.filter(({ level }) => level === 'fail' || level === 'warn'));
  // `--fix` lists its changes itself.
  const told = wrong.filter(({ first: one }) => one.level === 'fail' || one.changes === undefined);
  const notes = told
    .toSorted((a, b) => Number(b.first.level === 'fail') - Number(a.first.level === 'fail'))
    .map(result => noteOnScreen(checkNote(result), colour, MESSAGE_LINES));
  const { lines, omitted } = fitNotes(notes, RESULT_LINES);
  const needed = wrong.filter(({ first: one }) => one.level === 'fail').length;
  const answer = needed === 0 ? 'A deploy has all that it needs.' : `A deploy needs ${plural(needed, 'thing')} first.`;
  const more = `${omitted}--details shows all ${all.length} checks, with commands.`;
  return [
    ...wrapText(answer, 0).map(line => styledText(colour, needed === 0 ? 'bold' : 'red', line)),
    ...(lines.length === 0 ? [] : ['', ...lines]),
    '',
    ...next,
    styledText(colour, 'dim', more),
  ].join('\n');
}

/** Only a failed check that `--fix` cannot repair has its command on the screen. */
const checkNote = ({ first: one, hosts, text }: CheckGroup): Note =>
  newNote({
    severity: one.level === 'fail' ? 'error' : 'warning',
    places: one.host === HERE ? [] : hosts,
    message: text,
    command: one.level === 'fail' && one.changes === undefined ? one.mend : '',
  });
