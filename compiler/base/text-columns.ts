import { stripVTControlCharacters } from 'node:util';

/** Matches the characters that take two columns on a terminal: East Asian wide characters and most emoji. */
const WIDE_CHARACTER =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{1f300}-\u{1faff}\u{20000}-\u{3fffd}]/u;

const COMBINING_MARK = /\p{Mn}|\p{Me}/u;

/** Returns the number of terminal columns that the text takes. */
export function textWidth(text: string): number {
  let columns = 0;
  for (const character of text) columns += characterWidth(character);
  return columns;
}

function characterWidth(character: string): number {
  if (COMBINING_MARK.test(character)) return 0;
  return WIDE_CHARACTER.test(character) ? 2 : 1;
}

/**
 * Fills lines of at most `columns` with words, each of which begins with the spaces before it.
 * A wider word gets a line of its own. Colours take no room.
 * @param indents the beginning of the first line, and of each later one
 */
export function fillLines(
  words: readonly string[],
  columns: number,
  indents: { readonly first: string; readonly later: string },
): string[] {
  const lines = [indents.first];
  for (const word of words) {
    const line = lines.pop() ?? '';
    const bareWord = word.replace(/^ +/, '');
    if (/^ *$/.test(line)) lines.push(line + bareWord);
    else if (textWidth(stripVTControlCharacters(line + word)) <= columns) lines.push(line + word);
    else lines.push(line, indents.later + bareWord);
  }

  return lines;
}
