import { visibleJson, visibleText } from '../safe-text/visible.ts';

/** The values of a row as text; null for NULL. */
type Row = readonly (string | null)[];

/** The escapes that the mysql client uses in tab-separated output. */
const TAB_ESCAPES = new Map([
  ['\\', '\\\\'],
  ['\t', '\\t'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\0', '\\0'],
]);

/** Returns a row as one line with tabs between its values. Characters that would act on a terminal appear as text. */
export const tabSeparatedLine = (row: Row): string =>
  `${row
    .map(value =>
      (value ?? 'NULL')
        .split(/([\\\t\n\r\0])/)
        .map(part => TAB_ESCAPES.get(part) ?? visibleText(part))
        .join(''),
    )
    .join('\t')}\n`;

/** Numbers repeated column names, which would overwrite each other in JSON. */
function uniqueNames(names: readonly string[]): string[] {
  const unique = new Set<string>();
  for (const name of names) {
    let free = name;
    for (let number = 2; unique.has(free); number += 1) free = `${name}_${number}`;
    unique.add(free);
  }
  return [...unique];
}

/** Returns a function that makes an object of a row, as JSON without characters that would act on a terminal. */
export function jsonRowFormatter(columns: readonly string[]): (row: Row) => string {
  const names = uniqueNames(columns);
  return row => visibleJson(JSON.stringify(Object.fromEntries(names.map((name, at) => [name, row[at] ?? null]))));
}
