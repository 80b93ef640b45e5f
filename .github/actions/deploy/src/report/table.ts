import { visibleText } from '../safe-text/visible.ts';

/** East Asian wide characters and most pictures take two columns on a terminal. */
const WIDE_CHARACTER =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{1f300}-\u{1faff}\u{20000}-\u{3fffd}]/u;

const COMBINING_MARK = /\p{Mn}|\p{Me}/u;

/** Returns the number of terminal columns that the text takes. */
export function textWidth(text: string): number {
  let columns = 0;
  for (const character of text) columns += COMBINING_MARK.test(character) ? 0 : WIDE_CHARACTER.test(character) ? 2 : 1;
  return columns;
}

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

/** Returns the number of terminal columns that `mysqlTable` takes for these rows. */
export const tableWidth = (rows: readonly Readonly<Record<string, string>>[]): number =>
  textWidth(mysqlTable(rows).split('\n')[0] ?? '');

/** Draws rows like the mysql client, with columns in the order of the first row that has them; '' for no rows. */
export function mysqlTable(rows: readonly Readonly<Record<string, string>>[]): string {
  if (rows.length === 0) return '';
  const names = [...new Set(rows.flatMap(row => Object.keys(row)))];
  const lines = [names, ...rows.map(row => names.map(name => row[name] ?? ''))].map(line => line.map(visibleText));
  const widths = names.map((_, at) => Math.max(...lines.map(line => textWidth(line[at] ?? ''))));
  const rule = tableBorder(widths);
  const [head = '', ...body] = lines.map(line => tableLine(line, widths));
  return [rule, head, rule, ...body, rule].join('\n');
}

/** Returns the line above, between and below the rows of a table whose columns have these widths. */
export const tableBorder = (widths: readonly number[]): string =>
  `+${widths.map(columns => '-'.repeat(columns + 2)).join('+')}+`;

/** Returns one row of a table whose columns have these widths. */
export const tableLine = (cells: readonly string[], widths: readonly number[]): string =>
  `|${widths.map((columns, at) => ` ${padToWidth(cells[at] ?? '', columns)} `).join('|')}|`;
