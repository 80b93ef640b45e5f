import type { TextStyle } from '#compiler/base/styled-text.ts';
import { fillLines, textWidth } from '#compiler/base/text-columns.ts';
import type { DiagnosticSeverity } from '#compiler/diagnostics/diagnostic.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';

export const SEVERITY_STYLES: Record<DiagnosticSeverity, TextStyle> = {
  error: 'red',
  warning: 'yellow',
  notice: 'dim',
};

export const padToWidth = (text: string, columns: number): string =>
  text + ' '.repeat(Math.max(0, columns - textWidth(text)));

/** Cuts the text to that many terminal columns, with an ellipsis. */
export function truncateToWidth(text: string, columns: number): string {
  if (textWidth(text) <= columns) return text;

  let kept = '';
  for (const character of text) {
    if (textWidth(kept + character) > columns - 1) break;
    kept += character;
  }

  return `${kept}…`;
}

/** Returns the columns of all rows, in the order of the first row that has them. */
export const columnNamesOf = (rows: readonly Readonly<Record<string, string>>[]): string[] => [
  ...new Set(rows.flatMap(row => Object.keys(row))),
];

/** Returns the number of terminal columns that `mysqlTable` takes for these rows. */
export const tableWidth = (rows: readonly Readonly<Record<string, string>>[]): number =>
  textWidth(mysqlTable(rows).split('\n')[0] ?? '');

/** Draws rows like the mysql client; '' for no rows. */
export function mysqlTable(rows: readonly Readonly<Record<string, string>>[]): string {
  if (rows.length === 0) return '';

  const names = columnNamesOf(rows);
  const lines = [names, ...rows.map(row => names.map(name => row[name] ?? ''))].map(line =>
    line.map(escapeControlCharacters),
  );

  const widths = names.map((_, index) =>
    Math.max(...lines.map(line => textWidth(line[index] ?? ''))),
  );
  const rule = tableBorder(widths);
  const [head = '', ...body] = lines.map(line => tableLine(line, widths));
  return [rule, head, rule, ...body, rule].join('\n');
}

/** Returns the line above, between and below the rows of a table whose columns have these widths. */
export const tableBorder = (widths: readonly number[]): string =>
  `+${widths.map(columns => '-'.repeat(columns + 2)).join('+')}+`;

/** Returns one row of a table whose columns have these widths. */
export const tableLine = (cells: readonly string[], widths: readonly number[]): string =>
  `|${widths.map((columns, index) => ` ${padToWidth(cells[index] ?? '', columns)} `).join('|')}|`;

/**
 * The column at which text is wrapped. It is fixed, so that output looks the same in every terminal, email and chat.
 */
export const PAGE_WIDTH = 80;

/**
 * Wraps a text with a hanging indent: the first line starts with `prefix`, such as `1. `, and the others are indented
 * by its width. The prefix must not contain colour codes.
 */
export function wrapWithHangingIndent(prefix: string, text: string): string[] {
  const [first = '', ...rest] = wrapText(text, textWidth(prefix));
  return [`${prefix}${first.trimStart()}`, ...rest];
}

/** Cuts a text to `count` lines. The last of them is then `…`, indented like the line that it replaces. */
export function firstLines(count: number, lines: readonly string[]): string[] {
  if (lines.length <= count) return [...lines];
  return [...lines.slice(0, count - 1), (lines[count - 1] ?? '').replace(/\S.*|$/, '…')];
}

/**
 * Breaks a text between words and indents each line. A longer word, such as a table's name, breaks anywhere, unless it
 * is a part of a command between backticks.
 */
export function wrapText(text: string, indent: number): string[] {
  const room = PAGE_WIDTH - indent;
  const escaped = escapeControlCharacters(text);
  const commandWords = new Set(
    escaped.match(/(?<![^ ])[^ `]*`[^` ]+ [^`]*`[^ ]*/g)?.flatMap(command => command.split(' ')),
  );
  const split = (word: string): string[] =>
    commandWords.has(word) ? [word] : splitLongWord(word, room);

  const words = escaped.split(' ').flatMap(word => {
    const [first = '', ...rest] = split(word);
    return [` ${first}`, ...rest];
  });
  const margin = ' '.repeat(indent);
  return fillLines(words, PAGE_WIDTH, { first: margin, later: margin });
}

function splitLongWord(word: string, room: number): string[] {
  const pieces = [''];
  for (const character of word) {
    if (textWidth((pieces.at(-1) ?? '') + character) > room) pieces.push('');
    pieces.push((pieces.pop() ?? '') + character);
  }

  return pieces;
}
