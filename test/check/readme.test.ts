import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { schemaKeys } from '#compiler/schema/keys.ts';
import { drawnHtml, FRONT_PICTURE, frontPictureHtml } from '../browser/front-picture.ts';
import { withHoverText } from './hover-text.ts';
import { keyPages } from './keys-table.ts';
import {
  ACTION,
  generatedPages,
  KEYS,
  pageTexts,
  REPAIR,
  SCHEMA,
  schemaOf,
  TABLES,
  withTables,
} from './readme-keys.ts';
import { withChoices, withModes } from './verbs-table.ts';

const texts = pageTexts();

describe.each([...texts])('%s', (_path, text) => {
  it('has up-to-date generated tables: regenerate them with `npm run docs`', () => {
    expect(text).toBe(withTables(text));
  });

  it('names only npm scripts that exist', async () => {
    const { scripts } = JSON.parse(await readFile('package.json', 'utf8'));
    const named = [...text.matchAll(/npm (?:run )?([a-z-]+)/g)].flatMap(match => match[1] ?? []);
    const others = ['ci', 'install', 'start', 'test'];
    expect(
      [...new Set(named)].filter(name => scripts[name] === undefined && !others.includes(name)),
    ).toEqual([]);
  });
});

it.each([...generatedPages()])(
  'the generated page %s is up to date: regenerate it with `npm run docs`',
  (path, text) => {
    expect(texts.get(path)).toBe(text);
  },
);

it('each generated table appears on exactly one documentation page', () => {
  const found = [...texts.values()].flatMap(text =>
    [...text.matchAll(/<!-- (\w+):/g)].map(match => match[1]),
  );
  expect(found.toSorted()).toEqual(Object.keys(TABLES).toSorted());
});

it('the reference pages list every cluster.yaml key exactly once', () => {
  const listed = [...[...keyPages().values()].join('').matchAll(/^\| `([^`]+)`/gm)].map(
    match => match[1] ?? '',
  );
  expect(listed).toEqual([...new Set(listed)]);
  const lastPart = (key: string) => key.slice(key.lastIndexOf('.') + 1);
  expect(new Set(listed.map(lastPart))).toEqual(new Set(schemaKeys().map(({ name }) => name)));
});

it('there is no .github/README.md, which GitHub would show instead of the main README', () => {
  // GitHub looks in .github first.
  expect(existsSync('.github/README.md')).toBe(false);
});

it('the first screen of README.md has a cluster.yaml, its pull request, the commands to try and to test it, and what is not tested', () => {
  const firstScreen = texts.get('README.md')?.split('\n').slice(0, 30).join('\n');
  expect(firstScreen).toMatch(
    /^```yaml$.*^!\[.*^npm ci && npm start\nnpm ci && npm test$.*but not yet on an\sofficial image/ms,
  );
});

it('the picture in README.md shows what the program writes today: draw it anew with `npm run docs`', () => {
  expect(texts.get('README.md')).toContain(`](${FRONT_PICTURE})`);
  expect(drawnHtml()).toBe(frontPictureHtml());
});

it('README.md says that hosted runners reach no private address', () => {
  expect(texts.get('README.md')).toContain(
    "GitHub's hosted runners cannot reach private addresses.",
  );
});

it("the schema's hover text says for every key what changing it later does: fix it with `npm run docs`", async () => {
  const text = await readFile(KEYS, 'utf8');
  expect(text).toBe(withHoverText(text));
  expect(await readFile(SCHEMA, 'utf8')).toBe(schemaOf(text));
  expect(text).toContain('An FE that changes its role leaves and joins again."');
});

it.each([
  [REPAIR, withChoices],
  [ACTION, withModes],
])('%s lists every run mode: fix it with `npm run docs`', async (path, withVerbs) => {
  const text = await readFile(path, 'utf8');
  expect(text).toBe(withVerbs(text));
  expect(text).toMatch(/reboot`?, `?register/);
});
