import { describe, expect, it } from 'vitest';
import { jsonRowFormatter, resultTable, tabSeparatedLine, verticalTable } from '#deploy/report/sql-result.ts';

const drawn = (names: readonly string[], rows: readonly (readonly (string | null)[])[], room = 80): string => {
  const { head, rows: body, foot } = resultTable(names, rows, { isAll: true, room });
  return head + body(rows) + foot;
};
const widest = (text: string): number => Math.max(...text.split('\n').map(line => line.length));

describe('a result in a terminal', () => {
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
      ['+----+------+', '| id | name |', '+----+------+', '| 1  | ada  |', '| 2  | NULL |', '+----+------+', ''].join(
        '\n',
      ),
    );
  });

  it('narrows long texts until the table fits, and says how to see them', () => {
    const text = drawn(['id', 'text'], Array(2).fill(['1', 'x'.repeat(200)]));
    expect(widest(text)).toBe(80);
    expect(text).toContain('| 1  | xxx');
    expect(text).toMatch(/x… \|\n.*\n\\G instead of ; shows texts that end with …\.\n$/s);
  });

  it('leaves out the last columns where nothing else helps, and counts them', () => {
    const names = Array.from({ length: 12 }, (_, at) => `column_number_${at}`);
    const text = drawn(names, Array(2).fill(names));
    expect(widest(text)).toBeLessThanOrEqual(80);
    expect(text).toContain('shows 8 more columns');
  });

  it('shows of the nodes what matters', () => {
    const names = ['BackendId', 'IP', 'HeartbeatPort', 'BePort', 'LastStartTime', 'LastHeartbeat', 'Alive', 'ErrMsg'];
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

  it('gives a single row that is too wide a line for each column, and keeps the lines of its texts', () => {
    expect(drawn(['Table', 'Create Table'], [['t', 'CREATE TABLE `t` (\n  `id` int\n)']])).toBe(
      '*** row 1 ***\n       Table: t\nCreate Table: CREATE TABLE `t` (\n                `id` int\n              )\n',
    );
  });

  it('prints a plan as it is', () => {
    const line = `PLAN FRAGMENT ${'-'.repeat(100)}`;
    expect(drawn(['Explain String'], [[line], ['  a\tb']])).toBe(`Explain String\n${line}\n  a\tb\n`);
  });

  it('never lets data act on the terminal', () => {
    const evil = '\u001b[2J\u202eabc\rd\u009b1m';
    const all = [
      drawn(['a', evil], [['1', evil]]),
      drawn([evil], [[`${evil}\n${'x'.repeat(99)}`], ['']]),
      verticalTable([evil]).rows([[evil]]),
      tabSeparatedLine([evil]),
      jsonRowFormatter([evil])([evil]),
    ].join('');
    expect(['\u001b', '\u009b', '\u202e', '\r'].filter(one => all.includes(one))).toEqual([]);
  });
});

describe('a result for a program', () => {
  it('has a line for each row, whatever stands in it, and nothing is lost', () => {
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
