import { describe, expect, it } from 'vitest';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { diagnose, withBackup } from './diagnose.ts';
import { clusterOf } from './reading.ts';
import { underlined } from './underlined.ts';

describe('backup.databases', () => {
  it.each([
    ['all', undefined],
    ['[ALL]', undefined],
    ['sales, hr', ['sales', 'hr']],
    ['[ca, or, wa]', ['ca', 'or', 'wa']],
    ['[2024, hr]', ['2024', 'hr']],
    ['["`sales`", default_catalog.hr]', ['sales', 'hr']],
    ['[a-b, a$b, a#1, _x]', ['a-b', 'a$b', 'a#1', '_x']],
    ['[销售, hr]', ['销售', 'hr']],
    ['【销售，hr】', ['销售', 'hr']],
    ['销售，人事', ['销售', '人事']],
    ['[продажи, сахар, büro]', ['продажи', 'сахар', 'büro']],
    ['[s\u0430les, ｈｒ]', ['sales', 'hr']],
  ])('%s is read as %j, also after `format`', (written, names) => {
    const text = withBackup(`databases: ${written}`);
    for (const file of [text, formatClusterYamlWithoutVerifying(text)])
      expect(clusterOf(file).backup?.databases).toEqual(names);
    expect(underlined(text)).toEqual([]);
  });

  it.each([
    '[sales_*]',
    'sales_*',
    '[sales_%]',
    '[sales.orders]',
    '[sales hr]',
    '["sales,hr"]',
    '[<database>]',
  ])('%s is refused, because it is not a database name', written => {
    expect(diagnose(withBackup(`databases: ${written}`))).toEqual([
      expect.stringMatching(/^12:1[45] .*no pattern, no table, and no space or comma/),
    ]);
  });

  it.each([
    ['\n    -sales\n    -hr', 'A space is missing after the dash. | Write `[sales, hr]`.'],
    ['\n    - `sales`', 'YAML has no backquotes. | Write `sales`.'],
    [' *', 'is no pattern here.'],
    [' "*"', '`all` means every database.'],
    [' sales and hr', 'Put only commas between the names.'],
    [' [_statistics_]', 'has nothing to back up.'],
    [' [information_schema]', 'has nothing to back up.'],
    [' [sales, all]', '`all` means every database, but has others beside it.'],
  ])('%j is refused: %s', (written, said) => {
    expect(diagnose(withBackup(`databases:${written}`))).toEqual([expect.stringContaining(said)]);
  });
});

describe('backup.scratch_tables', () => {
  it.each([
    ['[]', undefined],
    ['none', undefined],
    ['dw.tmp_*, dw.Load$1', ['dw.tmp_*', 'dw.Load$1']],
    ['[tmp.*, 销售.临时*]', ['tmp.*', '销售.临时*']],
  ])('%s is read as %j, also after `format`', (written, patterns) => {
    const text = withBackup(`scratch_tables: ${written}`);
    for (const file of [text, formatClusterYamlWithoutVerifying(text)])
      expect(clusterOf(file).backup?.scratch_tables).toEqual(patterns);
    expect(underlined(text)).toEqual([]);
  });

  it.each(['[tmp_*]', '[dw]', '["*.*"]', '[dw*.tmp]', '[dw.tmp_%]', '[dw.tmp.*]', '[dw.]'])(
    '%s is refused',
    written => {
      expect(diagnose(withBackup(`scratch_tables: ${written}`))).toEqual([
        expect.stringContaining('`DATABASE.TABLE`'),
      ]);
    },
  );
});
