import { matchFrom } from './text-search.ts';

/** White space, also as JSON and the audit log escape it. */
export const SPACE = String.raw`(?:\s|\\{1,4}[nrt])`;
export const SPACES = `${SPACE}{0,200}`;
export const COMMENT_START = String.raw`/\*|--`;

const SPACES_HERE = new RegExp(SPACES, 'y');
const ONE_SPACE_HERE = new RegExp(SPACE, 'y');
const LINE_BREAK_HERE = /[\r\n]|\\{1,4}[nr]/y;
const COMMENT_HERE = new RegExp(COMMENT_START, 'y');

/**
 * The gaps between the words of SQL: white space and comments. A log also has text that only looks like a comment, such
 * as the `/*` of a path. So a comment counts only where a caller expects a gap.
 */
export class SqlGaps {
  readonly #text: string;
  #endsByStart: Int32Array | undefined;

  constructor(text: string) {
    this.#text = text;
  }

  endOfSpaces(start: number): number {
    return start + (matchFrom(SPACES_HERE, this.#text, start)?.[0].length ?? 0);
  }

  /** Returns where the next word begins. */
  endOfGap(start: number): number {
    const offset = this.endOfSpaces(start);
    if (matchFrom(COMMENT_HERE, this.#text, offset) === null) return offset;

    this.#endsByStart ??= findEndsOfGaps(this.#text);
    return this.#endsByStart[offset] ?? offset;
  }
}

/**
 * Returns for each place in the text where a gap that begins there ends. One pass from the right finds them all, while a
 * search from each place would read a long comment again and again. The comments are those of StarRocksLex.g4.
 */
function findEndsOfGaps(text: string): Int32Array {
  const ends = new Int32Array(text.length + 1).fill(text.length);
  let endOfBlock = 0;
  let endOfLine = text.length;

  for (let offset = text.length - 1; offset >= 0; offset--) {
    if (text.startsWith('*/', offset + '/*'.length)) endOfBlock = offset + '/**/'.length;
    if (matchFrom(LINE_BREAK_HERE, text, offset) !== null) endOfLine = offset;

    let next = offset + (matchFrom(ONE_SPACE_HERE, text, offset)?.[0].length ?? 0);
    if (text.startsWith('/*', offset)) next = endOfBlock;
    if (text.startsWith('--', offset)) next = endOfLine;
    ends[offset] = next > offset ? (ends[next] ?? offset) : offset;
  }
  return ends;
}
