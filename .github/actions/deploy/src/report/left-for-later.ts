import type { Problem } from '../error.ts';
import { visible } from '../safe-text/visible.ts';
import { type Colour, styled } from './colour.ts';
import { escaped, fenced, NO_SECTION, type Section } from './markdown.ts';
import { alsoOn, sameProblems } from './same-problems.ts';

/** A change that a deploy leaves for a later run, and what would allow it. */
export interface Later {
  readonly code: Problem['code'];
  readonly what: string;
  readonly hint: string;
  /** Lines that belong to it, such as statements to run. */
  readonly detail: readonly string[];
}

/** Joins changes that differ only in the machine. */
export const leftForLater = (waiting: readonly Problem[] = []): Later[] =>
  sameProblems(waiting).map(({ problem: { code, message, hint, detail = [] }, hosts }) => ({
    code,
    what: alsoOn(message, hosts.slice(1)),
    hint,
    detail,
  }));

/** Returns one of them for a terminal. */
export const laterText = ({ code, what, hint, detail }: Later, colour: Colour): string =>
  [
    `${styled(colour, 'yellow', 'left for later')} ${visible(what)} ${code}`,
    ...detail.map(line => `    | ${visible(line)}`),
    `    ${visible(hint)}`,
  ].join('\n');

/** Returns all of them as a box in markdown. */
export function laterBox(rank: number, waiting: readonly Problem[] = []): Section {
  const all = leftForLater(waiting);
  const body = all.map(({ code, what, hint }) => `> \`${code}\` ${escaped(what)} ${escaped(hint)}  `);
  const before = ['> [!WARNING]', '> **This is left for later. A deploy does everything else.**  '];
  if (body.length === 0) return NO_SECTION;
  const detail = all.flatMap(one => fenced(one.detail));
  return { rank, lines: 'reasons', before, body, after: ['', ...(detail.length === 0 ? [] : [...detail, ''])] };
}
