import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { lexer, type Tokens, walkTokens } from 'marked';
import { describe, expect, it } from 'vitest';
import { MANUAL_INDEX_PATH } from '#deploy/features/install/manual.ts';
import { headingSlugs } from './heading-slugs.ts';
import { manualPages } from './manual-pages.ts';
import { pageTexts, READMES, testPages } from './readme-keys.ts';

/** Why a link of that page leads nowhere, or null. */
function broken(page: string, href: string): string | null {
  if (/^https?:/.test(href)) return null;
  const [path = '', anchor] = href.split('#');
  const target = path === '' ? page : normalize(join(dirname(page), path));
  if (!existsSync(target)) return `${href}: there is no ${target}`;
  if (anchor === undefined) return null;
  if (statSync(target).isDirectory()) return `${href}: a folder has no headings`;
  return headingSlugs(lexer(readFileSync(target, 'utf8'))).has(anchor)
    ? null
    : `${href}: ${target} has no such heading`;
}

function linksOf(page: string): string[] {
  const links: string[] = [];
  void walkTokens(lexer(readFileSync(page, 'utf8')), token => {
    if (token.type === 'link' || token.type === 'image') links.push((token as Tokens.Link).href);
  });
  return links;
}

describe('documentation links', () => {
  it.each([...pageTexts().keys()])('of %s lead to files and headings that exist', page => {
    expect(linksOf(page).flatMap(href => broken(page, href) ?? [])).toEqual([]);
  });

  it('lead from the front page to every other README', () => {
    expect(linksOf('README.md')).toEqual(
      expect.arrayContaining(READMES.filter(page => page !== 'README.md')),
    );
  });

  it('lead from test/README.md to every test page', () => {
    expect(linksOf('test/README.md').map(href => `test/${href}`)).toEqual(
      expect.arrayContaining(testPages()),
    );
  });

  it.each(['README.md', MANUAL_INDEX_PATH])(
    'lead from %s to every page of the manual in two clicks',
    start => {
      const pagesAfter = (page: string): string[] =>
        linksOf(page)
          .map(href => join(dirname(page), href.replace(/#.*/, '')))
          .filter(target => manualPages().includes(target));
      const reached = new Set(pagesAfter(start).flatMap(page => [page, ...pagesAfter(page)]));
      expect(manualPages().filter(page => !reached.has(page))).toEqual([]);
    },
  );

  it('are checked against heading anchors built the way GitHub builds them', () => {
    const page = lexer(
      '# `cluster.yaml`, and *more*\n## Ports\n## Ports\n## E_OUTAGE: what now?\n',
    );
    expect([...headingSlugs(page)]).toEqual([
      'clusteryaml-and-more',
      'ports',
      'ports-1',
      'e_outage-what-now',
    ]);
  });
});
