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
