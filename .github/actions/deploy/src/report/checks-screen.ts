import { plural } from '#compiler/diagnostics/counted.ts';
import { visible } from '../safe-text/visible.ts';
import { addressRange } from './address-range.ts';
import { alike, HERE, type Told } from './checks-text.ts';
import { type Colour, styled } from './colour.ts';
import { marked, wrapped } from './wrapped.ts';

/** Lines of the smallest terminal that are left for results. */
const LINES = 16;
/** A kernel or a package manager may say much. */
const LONGEST = 3;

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
    .map(({ one, hosts, text }) => {
      const isBad = one.level === 'fail';
      const where = one.host === HERE ? '' : `${addressRange(hosts)}: `;
      const lines = marked(styled(colour, isBad ? 'red' : 'yellow', isBad ? '✗' : '!'), `${where}${text}`);
      const cut = lines.length > LONGEST ? [...lines.slice(0, LONGEST - 1), '  …'] : lines;
      // A command stays on one line, so that it can be copied.
      return isBad && one.changes === undefined && one.mend !== '' ? [...cut, `  ${visible(one.mend)}`] : cut;
    });
  const shown = notes.filter((_, at) => notes.slice(0, at + 1).flat().length <= LINES || at === 0);
  const needed = wrong.filter(({ one }) => one.level === 'fail').length;
  const answer = needed === 0 ? 'A deploy has all that it needs.' : `A deploy needs ${plural(needed, 'thing')} first.`;
  const left = notes.length - shown.length;
  const more = `${left === 0 ? '' : `${left} more to know. `}--details shows all ${all.length} checks, with commands.`;
  return [
    ...wrapped(answer, 0).map(line => styled(colour, needed === 0 ? 'bold' : 'red', line)),
    ...(shown.length === 0 ? [] : ['', ...shown.flat()]),
    ...['', ...next, styled(colour, 'dim', more)],
  ].join('\n');
}
