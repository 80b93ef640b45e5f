import { describe, expect, it } from 'vitest';
import {
  jsonRowFormatter,
  resultTable,
  tabSeparatedLine,
  verticalTable,
} from '#deploy/report/sql-result.ts';

const drawn = (
  names: readonly string[],
  rows: readonly (readonly (string | null)[])[],
  room = 80,
): string => {
  const {
    headerText,
    formatRows: body,
    footerText,
  } = resultTable(names, rows, { hasAllRows: true, terminalWidth: room });
  return headerText + body(rows) + footerText;
};
const widest = (text: string): number => Math.max(...text.split('\n').map(line => line.length));

describe('an SQL result in a terminal', () => {
  it('is a table, with NULL for what is missing', () => {
    expect(
      drawn(
        ['id', 'name'],
        [
          ['1', 'ada'],
          ['2', null],
        ],
      ),
    ).toBe(
      [
        '+----+------+',
        '| id | name |',
        '+----+------+',
        '| 1  | ada  |',
        '| 2  | NULL |',
        '+----+------+',
        '',
      ].join('\n'),
    );
  });

  it('truncates long texts until the table fits, and says how to see them in full', () => {
    const text = drawn(['id', 'text'], Array(2).fill(['1', 'x'.repeat(200)]));
    expect(widest(text)).toBe(80);
    expect(text).toContain('| 1  | xxx');
    expect(text).toMatch(/x… \|\n.*\n\\G instead of ; shows texts that end with …\.\n$/s);
  });

  it('drops the last columns if the table is still too wide, and says how many it dropped', () => {
    const names = Array.from({ length: 12 }, (_, at) => `column_number_${at}`);
    const text = drawn(names, Array(2).fill(names));
    expect(widest(text)).toBeLessThanOrEqual(80);
    expect(text).toContain('shows 8 more columns');
  });

  it('keeps the IP, Alive and ErrMsg columns of a node list that is too wide', () => {
    const names = [
      'BackendId',
      'IP',
      'HeartbeatPort',
      'BePort',
      'LastStartTime',
      'LastHeartbeat',
      'Alive',
      'ErrMsg',
    ];
    const row = [
      '10001',
      '10.0.0.1',
      '9050',
      '9060',
      '2026-12-24 10:00:00',
      '2026-12-24 11:00:00',
      'false',
      'no answer',
    ];
    const text = drawn(names, [row, row.with(1, '10.0.0.2')]);
    expect(text).toMatch(/\| IP .+\| Alive \| ErrMsg /);
    expect(widest(text)).toBeLessThanOrEqual(80);
    expect(text).toContain('\\G instead of ; shows all 8 columns.');
  });

  it('shows a single row that is too wide vertically, and keeps the line breaks in its values', () => {
    expect(drawn(['Table', 'Create Table'], [['t', 'CREATE TABLE `t` (\n  `id` int\n)']])).toBe(
      '*** row 1 ***\n       Table: t\nCreate Table: CREATE TABLE `t` (\n                `id` int\n              )\n',
    );
  });

  it('prints an EXPLAIN plan unchanged', () => {
    const line = `PLAN FRAGMENT ${'-'.repeat(100)}`;
    expect(drawn(['Explain String'], [[line], ['  a\tb']])).toBe(
      `Explain String\n${line}\n  a\tb\n`,
    );
  });

  it('never passes control characters in the data to the terminal', () => {
    const evil = '\u001b[2J\u202eabc\rd\u009b1m';
    const all = [
      drawn(['a', evil], [['1', evil]]),
      drawn([evil], [[`${evil}\n${'x'.repeat(99)}`], ['']]),
      verticalTable([evil]).formatRows([[evil]]),
      tabSeparatedLine([evil]),
      jsonRowFormatter([evil])([evil]),
    ].join('');
    expect(['\u001b', '\u009b', '\u202e', '\r'].filter(one => all.includes(one))).toEqual([]);
  });
});

describe('an SQL result in a machine-readable format', () => {
  it('is one tab-separated line per row, with tabs, backslashes and line breaks escaped', () => {
    expect(tabSeparatedLine(['a\tb', 'c\\d\ne', null, 'constructor', ''])).toBe(
      'a\\tb\tc\\\\d\\ne\tNULL\tconstructor\t\n',
    );
  });

  it('is JSON with every column, also where two have one name', () => {
    const values = ['1', null, '\u009b\u2028ü', 'x'];
    const text = jsonRowFormatter(['a', 'a', 'b', '__proto__'])(values);
    expect(Object.entries(JSON.parse(text))).toEqual([
      ['a', '1'],
      ['a_2', null],
      ['b', '\u009b\u2028ü'],
      ['__proto__', 'x'],
    ]);
  });
});
