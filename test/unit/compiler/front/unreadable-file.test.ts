import { describe, expect, it } from 'vitest';
import { diagnose, three, withLine } from './diagnose.ts';

/** Ten to the eighth values in eight lines. */
const bomb = [...'abcdefgh']
  .map(
    (name, at, all) =>
      `${name}: &${name} [${Array(10)
        .fill(at === 0 ? 'x' : `*${all[at - 1]}`)
        .join(',')}]\n`,
  )
  .join('');
const staircase = Array.from({ length: 1400 }, (_, depth) => `${' '.repeat(depth)}a:`).join('\n');

/** What the file has, the file, and all that is said about it: `line:column CODE message | hint @ other place`. */
const cases: readonly [string, string | Uint8Array, ...string[]][] = [
  [
    'is empty',
    '',
    '1:1 E_FILE_EMPTY The file has no content. | Begin with `cluster`, `starrocks`, `master_host` and `hosts`.',
  ],
  [
    'holds comments only',
    '# x\n',
    '1:1 E_FILE_EMPTY The file has no content. | Begin with `cluster`, `starrocks`, `master_host` and `hosts`.',
  ],
  [
    'is larger than 1 MiB',
    ' '.repeat(1024 * 1024 + 1),
    '1:1 E_FILE_SIZE The file has 1048577 bytes, but cluster.yaml may have at most 1 MiB (1048576 bytes). | Ten thousand addresses need a fifth of that: check what else is in the file.',
  ],
  [
    'is Latin-1',
    new Uint8Array([...new TextEncoder().encode('cluster: caf'), 0xe9, 10]),
    '1:13 E_FILE_ENCODING The file is not UTF-8: the byte 0xE9 is not valid here. | Save the file as UTF-8, or delete the character, which comes from another encoding such as Windows-1252.',
  ],
  [
    'holds a NUL',
    'cluster: a\0b\n',
    '1:11 E_FILE_CHARACTER This is a NUL (U+0000), which cluster.yaml may not contain here. | Delete it, or type the line again.',
  ],
  [
    'holds an override of the reading direction',
    'cluster: a # \u202e x\n',
    '1:14 E_FILE_CHARACTER This is an invisible character (U+202E), which cluster.yaml may not contain here. | Delete it, or type the line again.',
  ],
  [
    'has a carriage return within a line',
    'cluster: a\rhosts: b\n',
    '1:11 E_FILE_CHARACTER This is a carriage return without a line feed (U+000D), which cluster.yaml may not contain here. | Delete it, or type the line again.',
  ],
  [
    'is indented with a tab',
    'cluster: a\nhosts:\n\t- b\n',
    '3:1 E_YAML_TAB The line is indented with a tab, which YAML does not allow. | Indent with blanks.',
  ],
  [
    'continues a block with a tab',
    'a:\n  b: 1\n\tc: 2\n',
    '3:1 E_YAML_TAB The line is indented with a tab, which YAML does not allow. | Indent with blanks.',
  ],
  [
    'never closes a quote',
    'cluster: "a\nhosts: b\n',
    '1:10 E_YAML_SYNTAX The quote that opens here is never closed. | Close it at the end of the value.',
  ],
  [
    'never closes a bracket',
    'hosts: [1, 2\nx: 3\n',
    '2:1 E_YAML_SYNTAX A bracket above is not closed before this line. | Close it, or indent the lines that belong to it.',
  ],
  [
    'has two colons on a line',
    'cluster: a: b\n',
    '1:1 E_YAML_SYNTAX Several keys on one line need braces. | Write `cluster: { a: b }`.',
  ],
  [
    'begins a value with @',
    'cluster: @a\n',
    '1:10 E_YAML_SYNTAX A value cannot begin with this character. | Put the value in quotes.',
  ],
  [
    'is indented unevenly',
    'a:\n    b: 1\n  c: 2\n',
    '3:3 E_YAML_SYNTAX This line begins in column 3, but should begin in column 5. | Write `c: 2` in column 5, directly below `b: 1`.',
  ],
  [
    'has a key twice',
    withLine('cluster: b'),
    '8:1 E_DUPLICATE_KEY `cluster` is written twice. | Keep one of the two. @ 1:1',
  ],
  [
    'has two documents',
    withLine('---\na: 1'),
    '8:1 E_YAML_DOCUMENTS A second YAML document begins here, but one file describes one cluster. | Delete the `---` above, or move the rest into a file of its own.',
  ],
  [
    'claims to be YAML 1.1',
    `%YAML 1.1\n---\n${three}`,
    '1:1 E_YAML_DIRECTIVE A line that begins with `%` is a YAML directive, but cluster.yaml is always YAML 1.2. | Delete the line.',
  ],
  [
    'has a tag',
    three.replace('analytics', '!!str analytics'),
    '1:16 E_YAML_TAG The value has the YAML tag `!!str`, but cluster.yaml allows no tags. | Delete the tag; quote the value if it is text.',
  ],
  [
    'has a tag of its own',
    three.replace('analytics', '!secret analytics'),
    '1:10 E_YAML_TAG The value has the YAML tag `!secret`, but cluster.yaml allows no tags. | Delete the tag; quote the value if it is text.',
  ],
  [
    'refers to an anchor that does not exist',
    three.replace('analytics', '*x'),
    '1:10 E_YAML_ALIAS `*x` refers to an anchor `&x` that is not complete before it. | Write the value itself, or write settings of all hosts under `defaults`.',
  ],
  [
    'contains itself by an alias',
    'a: &a [*a]\n',
    '1:8 E_YAML_ALIAS `*a` refers to an anchor `&a` that is not complete before it. | Write the value itself, or write settings of all hosts under `defaults`.',
  ],
  [
    'is an anchor bomb',
    bomb,
    '6:29 E_YAML_ALIAS The aliases of the file unfold to more than a million values. | Write the values themselves, or write settings of all hosts under `defaults`.',
  ],
  [
    'nests a thousand brackets',
    '['.repeat(1000),
    '1:33 E_YAML_DEPTH The nesting is deeper here than cluster.yaml allows. | Check whether a bracket or a quote is missing: the deepest value that is allowed is a folder of a BE instance of a host.',
  ],
  [
    'nests a million brackets',
    '['.repeat(1024 * 1024),
    '1:33 E_YAML_DEPTH The nesting is deeper here than cluster.yaml allows. | Check whether a bracket or a quote is missing: the deepest value that is allowed is a folder of a BE instance of a host.',
  ],
  [
    'nests a thousand dashes',
    '- '.repeat(1000),
    '1:65 E_YAML_DEPTH The nesting is deeper here than cluster.yaml allows. | Check whether a bracket or a quote is missing: the deepest value that is allowed is a folder of a BE instance of a host.',
  ],
  [
    'nests mappings like a staircase',
    staircase,
    '130:1 E_YAML_DEPTH The nesting is deeper here than cluster.yaml allows. | Check whether a bracket or a quote is missing: the deepest value that is allowed is a folder of a BE instance of a host.',
  ],
  ['has a number as a key', withLine('1: 2'), '8:1 E_YAML_KEY This key is not text. | Write `name: value`.'],
  [
    'has a mapping as a key',
    withLine('? { a: 1 }\n: 2'),
    '8:3 E_YAML_KEY This key is not text. | Write `name: value`.',
  ],
];

describe('a file that cannot be read', () => {
  it.each(cases)('%s', (_name, text, ...expected) => {
    expect(diagnose(text)).toEqual(expected);
  });
});
