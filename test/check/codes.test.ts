import { describe, expect, it } from 'vitest';
import { CODES, codeGroups, codesOf } from './code-pages.ts';
import { pageTexts } from './readme-keys.ts';
import { sourcesWithoutComments } from './sources.ts';

const CODE = /\b[DENW]_[A-Z0-9_]*[A-Z0-9]\b/g;

const entries = [...codeGroups().values()].flatMap(({ codes }) => Object.entries(codes));
const explained = entries.flatMap(([name, entry]) => codesOf(name, entry));
const used = new Set(
  [...sourcesWithoutComments().values()].flatMap(text => text.match(CODE) ?? []),
);

describe(CODES, () => {
  it('explains every error code of the program: add the missing ones there, and run `npm run docs`', () => {
    expect([...used].filter(name => !explained.includes(name))).toEqual([]);
  });

  it('explains no error code that the program lacks', () => {
    expect(explained.filter(name => !used.has(name))).toEqual([]);
  });

  it('lists each error code once, with its meaning and what to do', () => {
    expect(explained.filter((name, at) => explained.indexOf(name) !== at)).toEqual([]);
    const isSentence = (text: string | undefined): boolean => text?.endsWith('.') === true;
    expect(
      entries.filter(([, entry]) => !isSentence(entry.means) || !isSentence(entry.do)),
    ).toEqual([]);
  });
});

it.each([...pageTexts()])('%s names only error codes that exist', (_page, text) => {
  expect((text.match(CODE) ?? []).filter(name => !used.has(name))).toEqual([]);
});
