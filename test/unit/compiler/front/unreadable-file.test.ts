import { describe, it } from 'vitest';
import { diagnose, three, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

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

/** The fault, the file, and each of its diagnostics as `line:column CODE @ other place`. */
const cases: readonly [string, string | Uint8Array, ...string[]][] = [
  ['is empty', '', '1:1 E_FILE_EMPTY'],
  ['holds comments only', '# x\n', '1:1 E_FILE_EMPTY'],
  ['is larger than 1 MiB', ' '.repeat(1024 * 1024 + 1), '1:1 E_FILE_SIZE'],
  [
    'is Latin-1',
    new Uint8Array([...new TextEncoder().encode('cluster: caf'), 0xe9, 10]),
    '1:13 E_FILE_ENCODING',
  ],
  ['holds a NUL', 'cluster: a\0b\n', '1:11 E_FILE_CHARACTER'],
  [
    'holds an override of the reading direction',
    'cluster: a # \u202e x\n',
    '1:14 E_FILE_CHARACTER',
  ],
  ['has a carriage return within a line', 'cluster: a\rhosts: b\n', '1:11 E_FILE_CHARACTER'],
  ['is indented with a tab', 'cluster: a\nhosts:\n\t- b\n', '3:1 E_YAML_TAB'],
  ['continues a block with a tab', 'a:\n  b: 1\n\tc: 2\n', '3:1 E_YAML_TAB'],
  ['never closes a quote', 'cluster: "a\nhosts: b\n', '1:10 E_YAML_SYNTAX'],
  ['never closes a bracket', 'hosts: [1, 2\nx: 3\n', '2:1 E_YAML_SYNTAX'],
  ['has two colons on a line', 'cluster: a: b\n', '1:1 E_YAML_SYNTAX'],
  ['begins a value with @', 'cluster: @a\n', '1:10 E_YAML_SYNTAX'],
  ['is indented unevenly', 'a:\n    b: 1\n  c: 2\n', '3:3 E_YAML_SYNTAX'],
  ['has a key twice', withLine('cluster: b'), '8:1 E_DUPLICATE_KEY @ 1:1'],
  ['has two documents', withLine('---\na: 1'), '8:1 E_YAML_DOCUMENTS'],
  ['claims to be YAML 1.1', `%YAML 1.1\n---\n${three}`, '1:1 E_YAML_DIRECTIVE'],
  ['has a tag', three.replace('analytics', '!!str analytics'), '1:16 E_YAML_TAG'],
  ['has a tag of its own', three.replace('analytics', '!secret analytics'), '1:10 E_YAML_TAG'],
  [
    'refers to an anchor that does not exist',
    three.replace('analytics', '*x'),
    '1:10 E_YAML_ALIAS',
  ],
  ['contains itself by an alias', 'a: &a [*a]\n', '1:8 E_YAML_ALIAS'],
  ['is an anchor bomb', bomb, '6:29 E_YAML_ALIAS'],
  ['nests a thousand brackets', '['.repeat(1000), '1:33 E_YAML_DEPTH'],
  ['nests a million brackets', '['.repeat(1024 * 1024), '1:33 E_YAML_DEPTH'],
  ['nests a thousand dashes', '- '.repeat(1000), '1:65 E_YAML_DEPTH'],
  ['nests mappings like a staircase', staircase, '130:1 E_YAML_DEPTH'],
  ['has a number as a key', withLine('1: 2'), '8:1 E_YAML_KEY'],
  ['has a mapping as a key', withLine('? { a: 1 }\n: 2'), '8:3 E_YAML_KEY'],
];

describe('cluster.yaml is refused with the expected error and position', () => {
  it.each(cases)('if it %s', (_name, text, ...expected) => {
    expectDiagnostics(diagnose(text), expected);
  });
});
