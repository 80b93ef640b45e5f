import { plural } from '#compiler/diagnostics/counted.ts';
import { type Alike, alike, HERE, type Told } from './checks-text.ts';
import { type Colour, styled } from './colour.ts';
import { type Note, newNote } from './note.ts';
import { fitNotes, noteOnScreen } from './note-screen.ts';
import { wrapped } from './wrapped.ts';

/** Lines of the smallest terminal that are left for results. */
const LINES = 16;
/** A kernel or a package manager may print a long message. */
const MESSAGE_LINES = 3;

/**
 * Returns the checks of `doctor` on one screen: what a deploy needs first, and then what would be better.
 * @param next commands that do the rest
 */
export function checksScreen(all: readonly Told[], next: readonly string[], colour: Colour): string {
  const wrong = alike(all.filter(({ level }) => level === 'fail' || level === 'warn'));
  // `--fix` lists its changes itself.
  const told = wrong.filter(({ one }) => one.level === 'fail' || one.changes === undefined);
  const notes = told
    .toSorted((a, b) => Number(b.one.level === 'fail') - Number(a.one.level === 'fail'))
    .map(result => noteOnScreen(checkNote(result), colour, MESSAGE_LINES));
  const { lines, omitted } = fitNotes(notes, LINES);
  const needed = wrong.filter(({ one }) => one.level === 'fail').length;
  const answer = needed === 0 ? 'A deploy has all that it needs.' : `A deploy needs ${plural(needed, 'thing')} first.`;
  const more = `${omitted}--details shows all ${all.length} checks, with commands.`;
  return [
    ...wrapped(answer, 0).map(line => styled(colour, needed === 0 ? 'bold' : 'red', line)),
    ...(lines.length === 0 ? [] : ['', ...lines]),
    '',
    ...next,
    styled(colour, 'dim', more),
  ].join('\n');
}

/** Only a failed check that `--fix` cannot repair has its command on the screen. */
const checkNote = ({ one, hosts, text }: Alike): Note =>
  newNote({
    severity: one.level === 'fail' ? 'error' : 'warning',
    places: one.host === HERE ? [] : hosts,
    message: text,
    command: one.level === 'fail' && one.changes === undefined ? one.mend : '',
  });
