import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseSqlScript } from '#deploy/cli/commands/sql.ts';

const sent = (script: Uint8Array | string): string[] =>
  parseSqlScript(script).map(({ sql }) => sql);

describe('an SQL script is sent as it is written', () => {
  const insert = "INSERT INTO cities VALUES ('北京\r\ufffd')";
  it.each([
    ['UTF-8', Buffer.from(insert)],
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff${insert};`)],
    ['the UTF-16 of PowerShell', Buffer.from(`\ufeff${insert};\r\n`, 'utf16le')],
    ['UTF-16 in the other order', Buffer.from(`\ufeff${insert}`, 'utf16le').swap16()],
  ])('when it is encoded in %s', (_encoding, bytes) => {
    expect(sent(bytes)).toEqual([insert]);
  });

  it.each([
    ['SELECT 1;\n/* end of the script */\n', ['SELECT 1']],
    ["# don't run this twice\nSELECT 1;\nSELECT 2 # or 3;\n, 4", ['SELECT 1', 'SELECT 2 \n, 4']],
    ['-- old Macs\rSELECT 1;\rSELECT 2', ['-- old Macs\rSELECT 1', 'SELECT 2']],
    ["AS\n$$\n  y = 2; # it's\n$$;SELECT 1", ["AS\n$$\n  y = 2; # it's\n$$", 'SELECT 1']],
    ['SELECT a$$b; SELECT $$a$$b$$; SELECT c$$', ['SELECT a$$b', 'SELECT $$a$$b$$', 'SELECT c$$']],
  ])('and split into its statements: %j', (script, statements) => {
    expect(sent(script)).toEqual(statements);
  });

  it('whatever characters its strings, quoted names, $$ bodies and comments contain', async () => {
    const inner = fc.string({ unit: fc.constantFrom(...';\'"`#-/*$\\G \n北') });
    const part = fc.oneof(
      inner.map(text => `'${text.replace(/['\\]/g, '\\$&')}'`),
      inner.map(text => `"${text.replace(/["\\]/g, '$&$&')}"`),
      inner.map(text => `\`${text.replaceAll('`', '``')}\``),
      inner.map(text => `$$ ${text.replaceAll('$', '$ ')}$$`),
      inner.map(text => `/*${text.replaceAll('*', '* ')}*/`),
      inner.map(text => `--${text.replaceAll('\n', '')}\n`),
    );
    const statement = fc.array(part).map(parts => ['SELECT', ...parts, '1'].join(' '));
    await fc.assert(
      fc.property(fc.array(statement), all => {
        expect(sent(Buffer.from(all.join(';\n')))).toEqual(all);
      }),
    );
  });
});

it.each([
  [
    Buffer.from("SELECT 1;\nSELECT '\xb1\xb1\xbe\xa9';", 'latin1'),
    'Line 2 of the script is not UTF-8.',
  ],
  [Buffer.from("\ufeffSELECT '\ud800';", 'utf16le'), 'Line 1 of the script is not UTF-16LE.'],
  ["SELECT '\ufffd'", 'The statement on the command line is not UTF-8.'],
  ["SELECT 1;\nSELECT 'a',\n'b;\nSELECT 2;", "The ' in line 3 is never closed."],
  ['SELECT 1;\n/* SELECT 2;', 'The /* in line 2 is never closed.'],
  ['SELECT 1; AS $$\nx;', 'The $$ in line 1 is never closed.'],
])(
  'an SQL script with invalid encoding or an unclosed quote or comment is refused as a whole (%#)',
  (script, message) => {
    expect(() => sent(script)).toThrow(`${message} Nothing was sent.`);
  },
);

it.each([
  'SELECT 1;\nexit\n',
  'SELECT 1; QUIT; SELECT 2;',
  'SELECT 1;\n-- enough\nexit\nSELECT 2；',
  'SELECT 1;\n\\q',
])('an SQL script ends at an exit or quit command, as an interactive session does: %j', script => {
  expect(sent(script)).toEqual(['SELECT 1']);
});

it.each([
  ['SELECT 1;\nSELECT 2；\n', 'Line 2 has a full-width `;` (U+FF1B) in column 9.'],
  ["SELECT '；',\u00a01;", 'Line 1 has a no-break space (U+00A0) in column 12.'],
])(
  'an SQL script with a full-width semicolon or a no-break space outside quotes is refused: %j',
  (script, message) => {
    expect(() => sent(script)).toThrow(`${message} Nothing was sent.`);
  },
);

it.each([
  "SELECT '；\u00a0' /* ； */",
  'SELECT\u3000`a；` AS 金额（元）',
  'SELECT\nexit\nFROM doors',
])(
  'unusual Unicode characters and the word exit are sent unchanged where they are valid SQL: %j',
  script => {
    expect(sent(script)).toEqual([script]);
  },
);

it.each(['\n', '\r\n'])(
  'each statement of a script knows the line of its first word, with the line end %j',
  end => {
    const lines = [
      '-- roles',
      '',
      "SELECT 'a",
      "b'; SELECT 2;",
      '# grants',
      '/* two',
      'lines */ ;',
      'SELECT',
      '3',
    ];
    expect(parseSqlScript(lines.join(end)).map(({ line }) => line)).toEqual([3, 4, 8]);
  },
);
