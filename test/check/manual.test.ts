import { readFileSync, statSync } from 'node:fs';
import { lexer } from 'marked';
import { expect, it } from 'vitest';
import { MANUAL_INDEX_PATH, MANUAL_PAGES } from '#deploy/features/install/manual.ts';
import { bundledReleaseFiles } from '#deploy/features/install/program-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';
import { headingSlugs } from './heading-slugs.ts';
import { manualPages } from './manual-pages.ts';
import { sourcesWithoutComments } from './sources.ts';

const release = bundledReleaseFiles('');

it.each(['README.md', MANUAL_INDEX_PATH, ...manualPages()])(
  '%s has at most about 10 kB: split it by topic',
  page => {
    expect(statSync(page).size).toBeLessThan(10_500);
  },
);

it("every manual page ships to a cluster's repository at the same path: add a new one to features/install/manual.ts", () => {
  const pages = Object.fromEntries(
    [MANUAL_INDEX_PATH, ...manualPages()].map(page => [page, readFileSync(page, 'utf8')]),
  );
  expect(Object.keys(MANUAL_PAGES).toSorted()).toEqual(Object.keys(pages).toSorted());
  expect(release.action).toMatchObject(pages);
});

it("every manual page and heading that a message refers to ships to a cluster's repository", () => {
  // A text that is only the name of a file is no message.
  // features/install/ writes pages, and its test follows their links.
  const named = [...sourcesWithoutComments()]
    .filter(([path]) => !path.includes('/install/'))
    // The Markdown links of a command go into docs/commands.md, where links.test.ts follows them.
    .map(([path, text]) => (path.includes('/commands/') ? text.replace(/\]\([^)]+\)/g, '') : text))
    .flatMap(
      text =>
        text.match(
          /(?<=[ (])[\w./-]+\.md\b(#[\w-]+)?|(?<=["'`])[\w./-]+\.md\b(#[\w-]+)?(?=[ ,:])/g,
        ) ?? [],
    );
  const exists = (link: string): boolean => {
    const [path = '', heading] = link.split('#');
    const text = release.action[path];
    if (text === undefined) return link === 'generated/README.md';
    return heading === undefined || headingSlugs(lexer(text)).has(heading);
  };
  expect(named).toContain('.github/actions/deploy/docs/restore.md#lost-metadata');
  expect(named.filter(link => !exists(link))).toEqual([]);
});

it('an update removes a page that the manual no longer has', () => {
  const page = '.github/actions/deploy/docs/merged.md';
  const old = { ...release, action: { [page]: 'the old page' } };

  const { filesToRemove } = planUpdate(old, release, new Map(Object.entries(old.action)), {
    mayWriteWorkflows: true,
  });

  expect(filesToRemove).toEqual([page]);
});

it('no command for patches lets dpkg ask a question', () => {
  const commands = [...manualPages(), '.github/workflows/repair.yml'].flatMap(
    path => readFileSync(path, 'utf8').match(/.*apt-get .*upgrade/g) ?? [],
  );
  expect(commands.length).toBeGreaterThanOrEqual(3);
  expect(
    commands.filter(line => !/DEBIAN_FRONTEND=noninteractive .*--force-confold/.test(line)),
  ).toEqual([]);
});
