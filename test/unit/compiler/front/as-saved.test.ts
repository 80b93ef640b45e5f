import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { summarizeSpellingFixes } from '#compiler/forms/describe-changes.ts';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { describeCharacter } from '#compiler/source/file-characters.ts';
import { diagnose, three, withLine } from './diagnose.ts';
import { read } from './reading.ts';

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

describe('a cluster.yaml as other programs save it', () => {
  it.each<[string, string | Uint8Array]>([
    ['with a byte order mark', `\ufeff${three}`],
    ['with the line ends of Windows', three.replaceAll('\n', '\r\n')],
    ['with the line ends of old Macs', Buffer.from(three.replaceAll('\n', '\r'))],
    ['without a last line end', three.trimEnd()],
    ['with comments in any language', `# größe “x” 集群\u200b\n${three}`],
    ['with an anchor in any language', three.replace('- 192.168.1.10', '- &größe 192.168.1.10')],
    ['padded by a terminal', three.replaceAll('\n', `${' '.repeat(200)}\n`)],
    ['with comments far to the right', three.replaceAll('\n', `${' '.repeat(200)}# why\n`)],
    [
      'with the text of a file in any language',
      withLine(
        'defaults:\n  fe_files:\n    a.xml: |\n      <!-- 告警发给运维 🔥 größe -->\n    b.txt: "é"',
      ),
    ],
    ['between the marks of a document', `---\n${three}...\n`],
  ])('%s is read without any diagnostic', (_how, text) => {
    expect(diagnose(text)).toEqual([]);
  });

  it.each<[string, Uint8Array]>([
    ['PowerShell', utf16(`\ufeff${three}`)],
    ['a program that leaves the mark out', utf16(three)],
    ['a program with the other byte order', utf16(`\ufeff${three}`).swap16()],
  ])('as UTF-16 by %s is read, with a warning about the encoding', (_who, bytes) => {
    expect(diagnose(bytes)).toEqual([
      expect.stringMatching(/^1:1 W_FILE_ENCODING The file is saved as UTF-16/),
    ]);
  });
});

describe('a non-ASCII look-alike character in cluster.yaml', () => {
  const named: readonly [string, string, string][] = [
    ['\u00a0', 'a no-break space (U+00A0)', ' '],
    ['\u3000', 'an ideographic space (U+3000)', ' '],
    ['\u2003', 'a typographic space (U+2003)', ' '],
    ['\u200b', 'a zero-width space (U+200B)', ''],
    ['\u00ad', 'a soft hyphen (U+00AD)', ''],
    ['\u{e0041}', 'an invisible character (U+E0041)', ''],
    ['”', 'a curly quote that looks like `"` (U+201D)', '"'],
    ['’', "a curly quote that looks like `'` (U+2019)", "'"],
    ['–', 'a dash that looks like `-` (U+2013)', '-'],
    ['：', 'a full-width `:` (U+FF1A)', ':'],
    ['７', 'a full-width `7` (U+FF17)', '7'],
    ['с', 'a Cyrillic letter that looks like `c` (U+0441)', 'c'],
    ['Ѕ', 'a Cyrillic letter that looks like `S` (U+0405)', 'S'],
    ['υ', 'a Greek letter that looks like `u` (U+03C5)', 'u'],
    ['Χ', 'a Greek letter that looks like `X` (U+03A7)', 'X'],
    ['𝟏', 'a special form of `1` (U+1D7CF)', '1'],
    ['é', 'the character `é` (U+00E9)', ''],
  ];

  it.each(named)('%j is described as %s', (character, name, asciiReplacement) => {
    expect(describeCharacter(character)).toEqual({ name, asciiReplacement });
  });

  it('is an error at its position if it has no clear ASCII replacement', async () => {
    const unclear = named.filter(([character]) => /[é\u{e0041}]/u.test(character));
    const places = fc.nat({ max: three.length - 1 });
    await fc.assert(
      fc.property(places, fc.constantFrom(...unclear), (offset, [character, name]) => {
        const before = three.slice(0, offset).split('\n');
        const place = `${before.length}:${(before.at(-1) ?? '').length + 1}`;
        const [first, ...others] = diagnose(
          three.slice(0, offset) + character + three.slice(offset),
        );
        expect(others).toEqual([]);
        expect(first).toContain(`${place} E_FILE_CHARACTER This is ${name}, which`);
      }),
      { numRuns: 100 },
    );
  });

  it('is not reported in the text of an inline file when the real error is a tab', () => {
    const text = withLine('defaults:\n\tfe_files:\n    a.txt: 告警');
    expect(diagnose(text)).toEqual([expect.stringMatching(/^9:1 E_YAML_TAB /)]);
  });

  it('is reported once, with a list of the other lines that have one', () => {
    expect(diagnose(three.replaceAll('  - ', '  - ü'))).toEqual([
      expect.stringMatching(
        /^5:5 E_FILE_CHARACTER This is the character `ü` .* \(the same in lines 6 and 7\)\. \|/,
      ),
    ]);
  });
});

/** Characters of YAML, and what web pages, word processors, chats and input methods make of them. */
const alike: Readonly<Record<string, readonly string[]>> = {
  ' ': ['\u00a0', '\u2003', '\u202f', '\u3000'],
  ':': ['：'],
  ',': ['，', '、'],
  '-': ['–', '—', '−', '－', '‐'],
  '"': ['“', '”', '„', '＂'],
  '.': ['．', '。'],
  '{': ['｛'],
  '}': ['｝'],
  '[': ['［'],
  ']': ['］'],
  '#': ['＃'],
  '1': ['１'],
};

/** Full-width blanks in front of a line are twice as wide as others, so fewer of them align it. */
function asWide(indent: string): string {
  const others = indent.replaceAll('\u3000', '');
  const wide = Math.min(indent.length - others.length, Math.floor(indent.length / 2));
  return '\u3000'.repeat(wide) + others.padEnd(indent.length).slice(0, indent.length - 2 * wide);
}

const clean = `cluster: analytics # größe, “x”
starrocks: { version: 3.3.18, password: "ROOT_PASSWORD" }
master_host: 192.168.1.10
hosts:
  - 192.168.1.10
  - "192.168.1.11"
  - { address: 192.168.1.12, fe: observer, labels: { location: rack:r1 } }
  - address: 192.168.1.13 # 节点：四
    fe: none
defaults:
  be: { storage: [/disk1, /disk2] }
  be_files:
    a.txt: |
      “é”：１ – x
`;

describe('a look-alike character in the YAML syntax of cluster.yaml', () => {
  it('is read as its ASCII form, before and after `format`', async () => {
    const { cluster } = read(clean);
    expect(cluster).not.toBeNull();
    const until = clean.indexOf('a.txt');
    const places = [...clean.slice(0, until)].flatMap((character, at) =>
      character in alike ? [at] : [],
    );
    const change = fc.tuple(fc.constantFrom(...places), fc.nat());
    await fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 12 }), changes => {
        const letters = [...clean];
        for (const [at, choice] of changes) {
          const signs = alike[clean.charAt(at)] ?? [];
          letters[at] = signs[choice % signs.length] ?? '';
        }
        const text = letters.join('').replaceAll(/^[^\S\n]+/gm, asWide);
        expect(read(text).cluster).toEqual(cluster);
        const written = formatClusterYamlWithoutVerifying(text);
        expect(read(written)).toMatchObject({ cluster, spellingFixes: [] });
        expect(written.slice(written.indexOf('a.txt'))).toBe(clean.slice(until));
      }),
      { numRuns: 300 },
    );
  });

  it.each<[string, string]>([
    ['without width at any place', clean.replaceAll(/(?<=[\w:] ?)(?=[\w:])/g, '\u200b')],
    ['byte order marks between joined files', clean.replaceAll('\n', '\n\ufeff')],
    [
      'directional marks around a copied address',
      clean.replace('192.168.1.10\n', '\u200e192.168.1.10\u200f\n'),
    ],
    ['bullets for dashes', clean.replaceAll('  - ', '  • ')],
    [
      'no spaces behind the signs of an input method',
      clean.replaceAll(/(\w): (?=[\w"{])/g, '$1：'),
    ],
    ['a comment behind a full-width sign', clean.replaceAll(' # ', '＃'.padStart(2))],
  ])('does not change the meaning of the file: %s', (_how, text) => {
    expect(read(text).cluster).toEqual(read(clean).cluster);
  });

  it('is reported with its line and the ASCII character that it was read as', () => {
    const text = three.replace('- 192.168.1.10', '–\u00a0192.168.1.10');
    expect(summarizeSpellingFixes(read(text).spellingFixes, text)).toBe(
      'line 5: read U+2013 as -, and 1 more; see `npm run format`',
    );
    const alone = three.replace('- 192.168.1.10', '– 192.168.1.10');
    expect(summarizeSpellingFixes(read(alone).spellingFixes, alone)).toBe(
      'line 5: read a dash that looks like `-` (U+2013) as -; see `npm run format`',
    );
    const wrong = three
      .replace('cluster: a', 'cluster：a')
      .replace('- 192.168.1.11', '“x” - 192.168.1.11');
    expect(diagnose(wrong)[0]).toMatch(/^6:/);
  });

  it.each(['10²', '192.168.1…', 'ß'])(
    'in the value %s is refused, because it has no clear ASCII form',
    value => {
      expect(read(three.replace('analytics', value)).cluster).toBeNull();
    },
  );
});
