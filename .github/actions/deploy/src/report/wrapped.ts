import { visibleText } from '../safe-text/visible.ts';
import { textWidth } from './table.ts';

/** Width of the page: it looks the same in every terminal, mail and chat. */
export const PAGE_WIDTH = 80;

/** Wraps a text behind a prefix without colour, such as `  1. `. The following lines are indented as far. */
export function wrapBehindPrefix(prefix: string, text: string): string[] {
  const [first = '', ...rest] = wrapText(text, textWidth(prefix));
  return [`${prefix}${first.trimStart()}`, ...rest];
}

/** Cuts a text to `count` lines. The last of them is then `…`, indented like the line that it replaces. */
export function firstLines(count: number, lines: readonly string[]): string[] {
  if (lines.length <= count) return [...lines];
  return [...lines.slice(0, count - 1), (lines[count - 1] ?? '').replace(/\S.*|$/, '…')];
}

/** Breaks a text between words and indents each line; a longer word, such as a table's name, breaks anywhere. */
export function wrapText(text: string, indent: number): string[] {
  const room = PAGE_WIDTH - indent;
  const lines = [''];
  for (const word of visibleText(text).split(' ')) {
    const line = lines.at(-1) ?? '';
    if (textWidth(line) + 1 + textWidth(word) <= room && line !== '') lines.splice(-1, 1, `${line} ${word}`);
    else if (line === '') lines.splice(-1, 1, ...splitLongWord(word, room));
    else lines.push(...splitLongWord(word, room));
  }
  return lines.map(line => ' '.repeat(indent) + line);
}

function splitLongWord(word: string, room: number): string[] {
  const found = [''];
  for (const character of word) {
    if (textWidth((found.at(-1) ?? '') + character) > room) found.push('');
    found.push((found.pop() ?? '') + character);
  }
  return found;
}
