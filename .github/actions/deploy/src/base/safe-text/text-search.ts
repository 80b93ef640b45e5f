/** The characters of a text from `start` up to, but without, `end`. */
export interface TextRange {
  readonly start: number;
  readonly end: number;
}

/** Returns all matches of a global pattern that matches no empty text. `matchAll` would copy the pattern for each text. */
export function matchesOf(pattern: RegExp, text: string): RegExpExecArray[] {
  const matches: RegExpExecArray[] = [];
  for (let match = matchFrom(pattern, text, 0); match !== null; match = pattern.exec(text))
    matches.push(match);
  return matches;
}

export const rangeOf = ({ index, 0: text }: RegExpExecArray): TextRange => ({
  start: index,
  end: index + text.length,
});

/** Returns the next match of a global pattern, or the match of a sticky pattern right at `start`. */
export function matchFrom(pattern: RegExp, text: string, start: number): RegExpExecArray | null {
  pattern.lastIndex = start;
  return pattern.exec(text);
}
