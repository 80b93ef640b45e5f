import type { Span } from './span.ts';

/** Characters of a text that others replace; an insertion where `from` is `to`. */
export interface Edit {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/** Returns the text with all edits. Several insertions at one place keep their order. */
export function edited(text: string, edits: readonly Edit[]): string {
  const parts: string[] = [];
  let at = 0;
  for (const { from, to, text: inserted } of edits.toSorted((a, b) => a.from - b.from)) {
    parts.push(text.slice(at, from), inserted);
    at = to;
  }
  return [...parts, text.slice(at)].join('');
}

/** Returns the edit at another place. */
export function editAt({ from, to, text }: Edit, moved: (at: Span) => Span): Edit {
  const { start, end } = moved({ start: from, end: to });
  return { from: start, to: end, text };
}

/** Returns the larger edits, and the others that do not begin within one of them. */
export const overlaid = (edits: readonly Edit[], larger: readonly Edit[]): Edit[] =>
  [...larger, ...edits.filter(one => !larger.some(({ from, to }) => from <= one.from && one.from < to))].toSorted(
    (a, b) => a.from - b.from,
  );
