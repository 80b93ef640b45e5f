/** A range of cluster.yaml: offsets into its text in UTF-16 units, `end` exclusive. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** A value and the place to which a message about it points. */
export interface Located<T> {
  readonly value: T;
  readonly at: Span;
}

/** The span for a finding about the whole file, or about something that the file lacks. */
export const FILE_START: Span = { start: 0, end: 0 };

/** Returns the number of the line that holds an offset, from 1. */
export const lineNumberAt = (text: string, offset: number): number => text.slice(0, offset).split('\n').length;

/**
 * Replaces the characters from `from` to `to` (exclusive) with `text`. It is an insertion if both offsets are equal.
 */
export interface TextEdit {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/** Returns the text with all edits. Several insertions at one place keep their order. */
export function applyEdits(text: string, edits: readonly TextEdit[]): string {
  const parts: string[] = [];
  let at = 0;
  for (const { from, to, text: inserted } of edits.toSorted((a, b) => a.from - b.from)) {
    parts.push(text.slice(at, from), inserted);
    at = to;
  }
  return [...parts, text.slice(at)].join('');
}

/** Returns the edit with `moved` applied to its offsets. */
export function mapEditOffsets({ from, to, text }: TextEdit, moved: (at: Span) => Span): TextEdit {
  const { start, end } = moved({ start: from, end: to });
  return { from: start, to: end, text };
}

/** Merges two lists of edits in the order of the text, and drops each of `edits` that begins inside one of `larger`. */
export const mergeEditsDroppingOverlaps = (edits: readonly TextEdit[], larger: readonly TextEdit[]): TextEdit[] =>
  [...larger, ...edits.filter(one => !larger.some(({ from, to }) => from <= one.from && one.from < to))].toSorted(
    (a, b) => a.from - b.from,
  );
