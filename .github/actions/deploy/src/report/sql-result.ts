import { textWidth } from '#compiler/base/text-columns.ts';
import {
  escapeControlCharacters,
  escapeControlsInJson,
  escapeOutputLine,
} from '../base/safe-text/visible.ts';
import { nodeTable } from './node-table.ts';
import { tableBorder, tableLine, tableWidth, truncateToWidth } from './terminal-text.ts';

/** The values of a row as text; null for NULL. */
type Row = readonly (string | null)[];

/** A column that is too wide keeps at least this many characters. */
const MIN_COLUMN_WIDTH = 16;

/**
 * The layout of a query result that is printed in batches: a header, a formatter for each batch of rows, and a footer.
 */
export interface ResultTable {
  readonly headerText: string;
  readonly formatRows: (rows: readonly Row[]) => string;
  readonly footerText: string;
}

const cellText = (value: string | null): string => escapeControlCharacters(value ?? 'NULL');

/**
 * Chooses the layout of a result: a table, one line for each column, or plain text.
 * @param first the first rows, which decide how wide the columns are
 * @param hasAllRows whether these are all rows
 * @param terminalWidth in characters
 */
export function resultTable(
  names: readonly string[],
  first: readonly Row[],
  { hasAllRows, terminalWidth }: { readonly hasAllRows: boolean; readonly terminalWidth: number },
): ResultTable {
  const natural = widthsOf(names, first);
  const hasLineBreak = (row: Row): boolean => row.some(value => value?.includes('\n'));
  const isNarrow = totalWidth(natural) <= terminalWidth && !first.some(hasLineBreak);

  if (!isNarrow && hasAllRows && first.length === 1) return verticalTable(names);
  if (!isNarrow && names.length === 1) return plainTable(names);

  const tableOfNodes = hasAllRows ? nodesTable(names, first, terminalWidth) : null;
  return tableOfNodes ?? framedTable(names, natural, terminalWidth);
}

function framedTable(
  names: readonly string[],
  natural: readonly number[],
  room: number,
): ResultTable {
  const widths = fitWidths(natural, room);
  const line = (row: Row): string => {
    const cells = widths.map((width, index) =>
      truncateToWidth(cellText(row[index] ?? null), width),
    );
    return `${tableLine(cells, widths)}\n`;
  };

  const hidden = names.length - widths.length;
  const isCut = widths.some((width, index) => width < (natural[index] ?? 0));
  const omissions = [
    ...(hidden > 0 ? [`${hidden} more column${hidden === 1 ? '' : 's'}`] : []),
    ...(isCut ? ['texts that end with …'] : []),
  ];

  const rule = `${tableBorder(widths)}\n`;
  return {
    headerText: `${rule}${line(names)}${rule}`,
    formatRows: rows => rows.map(line).join(''),
    footerText: `${rule}${omissions.length === 0 ? '' : `\\G instead of ; shows ${omissions.join(' and ')}.\n`}`,
  };
}

/** Returns the layout of the mysql client's \G: one line per column. Values keep their own line breaks. */
export function verticalTable(names: readonly string[]): ResultTable {
  const labels = names.map(escapeControlCharacters);
  const labelWidth = Math.max(...labels.map(textWidth));
  const valueText = (value: string | null) =>
    (value ?? 'NULL')
      .split('\n')
      .map(escapeOutputLine)
      .join(`\n${' '.repeat(labelWidth + 2)}`);

  let rowNumber = 0;
  const formatRow = (row: Row): string => {
    rowNumber += 1;
    const lines = labels.map(
      (label, index) =>
        `${' '.repeat(labelWidth - textWidth(label))}${label}: ${valueText(row[index] ?? null)}\n`,
    );
    return `*** row ${rowNumber} ***\n${lines.join('')}`;
  };

  return { headerText: '', formatRows: rows => rows.map(formatRow).join(''), footerText: '' };
}

/** Returns a layout without borders, for a result with a single wide column, such as that of EXPLAIN. */
const plainTable = (names: readonly string[]): ResultTable => ({
  headerText: `${names.map(escapeControlCharacters).join('')}\n`,
  formatRows: rows =>
    rows
      .map(([value]) => `${(value ?? 'NULL').split('\n').map(escapeOutputLine).join('\n')}\n`)
      .join(''),
  footerText: '',
});

const totalWidth = (widths: readonly number[]): number =>
  widths.reduce((sum, columns) => sum + columns + 3, 1);

const widthsOf = (names: readonly string[], rows: readonly Row[]): number[] =>
  names.map((name, index) =>
    rows.reduce(
      (most, row) => Math.max(most, textWidth(cellText(row[index] ?? null))),
      textWidth(escapeControlCharacters(name)),
    ),
  );

/** Narrows the widest columns first, and leaves out the last ones if that is not enough. */
function fitWidths(natural: readonly number[], room: number): number[] {
  if (totalWidth(natural) <= room) return [...natural];

  const within = (limit: number) => natural.map(columns => Math.min(columns, limit));
  let low = MIN_COLUMN_WIDTH;
  let high = Math.max(MIN_COLUMN_WIDTH, ...natural);
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (totalWidth(within(middle)) <= room) low = middle;
    else high = middle - 1;
  }

  const widths = within(low);
  while (widths.length > 1 && totalWidth(widths) > room) widths.pop();
  return widths;
}

/**
 * Recognises the results of SHOW FRONTENDS and the like by a column name. They get their own layout, because they are
 * wider than any terminal and their last columns matter most.
 */
const NODE_TABLE_BY_COLUMN = {
  EditLogPort: 'frontends',
  BackendId: 'backends',
  ComputeNodeId: 'compute_nodes',
} as const;

function nodesTable(
  names: readonly string[],
  rows: readonly Row[],
  room: number,
): ResultTable | null {
  const [, kind] =
    Object.entries(NODE_TABLE_BY_COLUMN).find(
      ([name]) => names.includes(name) && names.includes('Alive'),
    ) ?? [];
  const records = rows.map(row =>
    Object.fromEntries(names.map((name, index) => [name, row[index] ?? 'NULL'])),
  );
  if (kind === undefined || tableWidth(records) <= room) return null;

  const table = nodeTable(kind, records, { terminalWidth: room, showsAllColumns: false });
  return {
    headerText: '',
    formatRows: () => `${table}\n`,
    footerText: `\\G instead of ; shows all ${names.length} columns.\n`,
  };
}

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
        .map(part => TAB_ESCAPES.get(part) ?? escapeControlCharacters(part))
        .join(''),
    )
    .join('\t')}\n`;

/** Appends `_2`, `_3` and so on to repeated column names, which would otherwise overwrite each other in JSON. */
function uniqueNames(names: readonly string[]): string[] {
  const unique = new Set<string>();
  for (const name of names) {
    let free = name;
    for (let number = 2; unique.has(free); number += 1) free = `${name}_${number}`;
    unique.add(free);
  }

  return [...unique];
}

/** Returns a function that formats a row as a JSON object, with terminal control characters escaped. */
export function jsonRowFormatter(columns: readonly string[]): (row: Row) => string {
  const names = uniqueNames(columns);
  return row =>
    escapeControlsInJson(
      JSON.stringify(Object.fromEntries(names.map((name, index) => [name, row[index] ?? null]))),
    );
}
