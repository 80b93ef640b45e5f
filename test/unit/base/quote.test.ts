import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { hostileTexts } from '../planner/review/hostile.ts';

const hostile = [
  ...hostileTexts.filter(text => !text.includes('\0')),
  '',
  "it's",
  '"',
  '$(touch /tmp/x)',
  '`id`',
  '-n',
  '--',
  'two\nlines\n',
  '\\',
  "\\'",
  '*',
  '~',
  '!!',
  'é 漢 🦊',
  '\t',
  "'''",
  '#',
  '\r',
];

/** What a real shell makes of the words. */
function read(shell: string, words: readonly string[]): string[] {
  const out = execFileSync(shell, ['-c', `printf '%s\\0' x ${words.map(shellQuote).join(' ')}`], {
    encoding: 'utf8',
  });
  return out.split('\0').slice(1, -1);
}

describe.each(['dash', 'bash'])('a shell-quoted word, parsed by %s', shell => {
  it.each(hostile)('gives back the original text: %j', text => {
    expect(read(shell, [text])).toEqual([text]);
  });

  it('stays one unchanged word for any random text', async () => {
    const text = fc.string({ unit: 'binary' }).filter(one => !one.includes('\0'));
    await fc.assert(
      fc.property(fc.array(text, { minLength: 1, maxLength: 30 }), words => {
        expect(read(shell, words)).toEqual(words);
      }),
      { numRuns: 60 },
    );
  });
});

it.each(hostile)('a shell-quoted word, parsed by fish, gives back the original text: %j', text => {
  expect(read('fish', [text])).toEqual([text]);
});

it('shellQuote refuses NUL, which no command line can carry', () => {
  expect(() => shellQuote('a\0b')).toThrow('NUL');
});
