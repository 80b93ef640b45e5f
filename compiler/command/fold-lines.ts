import { stripVTControlCharacters } from 'node:util';
import { fillLines, textWidth } from '../base/text-columns.ts';

/** A word with the spaces before it. A command between backticks is one word, so that it can be copied. */
const WORD = / *(?:`[^`]*`|[^ ])+/g;

/** A quoted line of a file or a log, below which a caret may point at a column. */
const EXCERPT = /^[ \d]*\|/;

/** Breaks the lines of a message between words. A word that is wider than `columns` gets a line of its own. */
export const foldLines = (message: string, columns: number): string =>
  message.replace(/.+/g, line => foldLine(line, columns));

function foldLine(line: string, columns: number): string {
  const plain = stripVTControlCharacters(line);
  if (textWidth(plain) <= columns || EXCERPT.test(plain)) return line;

  const first = /^ */.exec(line)?.[0] ?? '';
  return fillLines(line.match(WORD) ?? [], columns, { first, later: first || '  ' }).join('\n');
}

/** Writes text for a person. A terminal would break a long line inside a word; a file or a pipe gets it as it is. */
export function writeMessage(stream: NodeJS.WriteStream, message: string): void {
  stream.write(stream.isTTY && stream.columns > 0 ? foldLines(message, stream.columns) : message);
}
