import { describe, expect, it } from 'vitest';
import {
  isSingleStatement,
  splitStatements,
} from '#deploy/remote/starrocks/session/split-statements.ts';

const sqlOf = (text: string): string[] => splitStatements(text).statements.map(({ sql }) => sql);

describe('SQL that a user types', () => {
  it('is split at semicolons and \\G, over as many lines as it takes', () => {
    expect(splitStatements('SHOW\nFRONTENDS;\nSHOW BACKENDS\\G SELECT')).toEqual({
      statements: [
        { sql: 'SHOW\nFRONTENDS', hasVerticalOutput: false, line: 1 },
        { sql: 'SHOW BACKENDS', hasVerticalOutput: true, line: 3 },
      ],
      unfinishedText: ' SELECT',
    });
  });

  it.each([
    `SELECT ';', "\\G", \`a;b\``,
    `SELECT 'it''s; \\'; '`,
    'SELECT 1 -- one; two\n, 2',
    'SELECT /* ; */ 1 - 1 / 2',
    'SELECT /*+ SET_VAR(query_timeout = 1) */ 1',
  ])('stays one statement despite quotes and comments: %s', text => {
    expect(splitStatements(`${text};`)).toEqual({
      statements: [{ sql: text, hasVerticalOutput: false, line: 1 }],
      unfinishedText: '',
    });
  });

  it.each([
    `SELECT 'a;`,
    `SELECT "a\\";`,
    'SELECT `a;',
    'SELECT 1 /* ; ',
    `SELECT 'a'';`,
    `SELECT 'a\\`,
  ])('continues on the next line after an unclosed quote or comment: %s', text => {
    expect(splitStatements(text)).toEqual({ statements: [], unfinishedText: text });
  });

  it('yields no statement if it has only blanks, comments and semicolons', () => {
    expect(splitStatements(' ;; -- a comment\n/* another */ ;\n  ')).toEqual({
      statements: [],
      unfinishedText: '',
    });
    expect(sqlOf('-- first\nSELECT 1;')).toEqual(['-- first\nSELECT 1']);
  });

  it('is split correctly even with very long string literals', () => {
    const long = `INSERT INTO t VALUES ('${"x''".repeat(500_000)}')`;
    expect(sqlOf(`${long};${long};`)).toEqual([long, long]);
  });
});

describe('SQL that this program sends', () => {
  it.each([
    'SELECT 1',
    'SELECT 1;\n',
    `SELECT ';', "a"";", \`a\`\`;b\`, 'it''s; \\'; ';`,
    `SELECT '#;', '$$;', '\\\\G;'`,
    'SELECT 1 -- one; two',
    `SELECT /*+ SET_VAR(a = ';') */ /* it's; */ 1`,
    'SELECT a$$b # no semicolon, so no second statement',
  ])('is accepted as a single statement: %s', text => {
    expect(isSingleStatement(text)).toBe(true);
  });

  it.each([
    ['a semicolon between statements', 'SELECT 1; DROP USER a;'],
    [
      'a backquote in a name',
      'CREATE VIEW v (`x`) AS SELECT 1; DROP USER a; CREATE VIEW w (`y`) AS SELECT 1',
    ],
    ['a backslash before a backquote', 'SELECT `a\\`; DROP USER a; SELECT `b`'],
    ['an escaped backslash', `SELECT 'a\\\\'; DROP USER a; SELECT ''`],
    ['a # that is no comment to StarRocks', 'SELECT 1 # ; DROP USER a'],
    ['a quote after a #', `SELECT 1 # '\n'; DROP USER a; -- '`],
    ['a comment that ends at a carriage return', 'SELECT 1 -- a\r; DROP USER a'],
    ['a quote in a comment', `SELECT 1 /* ' */; DROP USER a /* ' */`],
    ['a quote in a hint', `SELECT /*+ ' */ 1; DROP USER a -- '`],
    ['a quote in a function body', `SELECT 1.5$$'$$; DROP USER a -- '`],
    ['a function body, which is a name to older releases', 'SELECT 1 $$; DROP USER a; SELECT 1 $$'],
    ['an unclosed quote', `SELECT 'a''; DROP USER a`],
    ['an unclosed comment', 'SELECT 1 /* ; DROP USER a'],
  ])('is rejected as possibly several statements if it has %s', (_, text) => {
    expect(isSingleStatement(text)).toBe(false);
  });
});
