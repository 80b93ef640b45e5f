import { stripVTControlCharacters } from 'node:util';

const widthOf = (text: string): number => stripVTControlCharacters(text).length;

/** A word with the spaces before it. A command between backticks is one word, so that it can be copied. */
const WORD = / *(?:`[^`]*`|[^ ])+/g;

/** A quoted line of a file or a log, below which a caret may point at a column. */
const EXCERPT = /^[ \d]*\|/;

/** Breaks the lines of a message between words. A word that is wider than `columns` gets a line of its own. */
export const foldLines = (message: string, columns: number): string =>
  message.replace(/.+/g, line => foldLine(line, columns));

function foldLine(line: string, columns: number): string {
  if (widthOf(line) <= columns || EXCERPT.test(stripVTControlCharacters(line))) return line;

  const indent = /^ +/.exec(line)?.[0] ?? '  ';
  const lines: string[] = [];
  for (const word of line.match(WORD) ?? []) {
    const current = lines.pop() ?? '';
    const fits = current === '' || widthOf(current + word) <= columns;
    if (fits) lines.push(current + word);
    else lines.push(current, indent + word.trimStart());
  }

  return lines.join('\n');
}

/** Writes text for a person. A terminal would break a long line inside a word; a file or a pipe gets it as it is. */
export function writeMessage(stream: NodeJS.WriteStream, message: string): void {
  stream.write(stream.isTTY && stream.columns > 0 ? foldLines(message, stream.columns) : message);
}
