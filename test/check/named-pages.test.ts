import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { manualPages } from './manual-pages.ts';
import { sourcesWithoutComments } from './sources.ts';

it('each page and section of the manual that a hint names exists', () => {
  const pages = manualPages().map(path => readFileSync(path, 'utf8').split('\n'));
  const named = [...sourcesWithoutComments().values()].flatMap(text => [
    ...text.matchAll(/(?:"([^"]+)" in )?the manual\S+ page "([^"]+)"/g),
  ]);
  const exists = ([, section, title]: RegExpExecArray): boolean =>
    pages.some(
      lines =>
        lines.includes(`# ${title}`) && (section === undefined || lines.includes(`## ${section}`)),
    );
  expect(named.length).toBeGreaterThan(5);
  expect(named.filter(one => !exists(one)).map(([words]) => words)).toEqual([]);
});
