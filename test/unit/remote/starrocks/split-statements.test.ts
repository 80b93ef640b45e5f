import { describe, expect, it } from 'vitest';
import { splitStatements } from '#deploy/remote/starrocks/split-statements.ts';

const sqlOf = (text: string): string[] => splitStatements(text).statements.map(({ sql }) => sql);

describe('what a person types', () => {
  it('is split at semicolons and \\G, over as many lines as it takes', () => {
    expect(splitStatements('SHOW\nFRONTENDS;\nSHOW BACKENDS\\G SELECT')).toEqual({
      statements: [
        { sql: 'SHOW\nFRONTENDS', vertical: false },
        { sql: 'SHOW BACKENDS', vertical: true },
      ],
      rest: ' SELECT',
    });
  });

  it.each([
    `SELECT ';', "\\G", \`a;b\``,
    `SELECT 'it''s; \\'; '`,
    'SELECT 1 -- one; two\n, 2',
    'SELECT /* ; */ 1 - 1 / 2',
    'SELECT /*+ SET_VAR(query_timeout = 1) */ 1',
  ])('is one statement with: %s', text => {
    expect(splitStatements(`${text};`)).toEqual({ statements: [{ sql: text, vertical: false }], rest: '' });
  });

  it.each([`SELECT 'a;`, `SELECT "a\\";`, 'SELECT `a;', 'SELECT 1 /* ; ', `SELECT 'a'';`, `SELECT 'a\\`])(
    'goes on in the next line after: %s',
    text => {
      expect(splitStatements(text)).toEqual({ statements: [], rest: text });
    },
  );

  it('is nothing where it is only blanks, comments and semicolons', () => {
    expect(splitStatements(' ;; -- a comment\n/* another */ ;\n  ')).toEqual({ statements: [], rest: '' });
    expect(sqlOf('-- first\nSELECT 1;')).toEqual(['-- first\nSELECT 1']);
  });

  it('may hold a text of any length', () => {
    const long = `INSERT INTO t VALUES ('${"x''".repeat(500_000)}')`;
    expect(sqlOf(`${long};${long};`)).toEqual([long, long]);
  });
});
