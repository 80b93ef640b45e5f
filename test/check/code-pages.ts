import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { generatedPage } from './manual-pages.ts';
import { cell, code, table } from './markdown-table.ts';

export const CODES = '.github/actions/deploy/src/codes.yml';

interface CodeGroup {
  readonly title: string;
  readonly about: string;
  readonly codes: Readonly<Record<string, { readonly means: string; readonly do: string }>>;
}

/** Returns the groups of codes.yml by the names of their pages. */
export const codeGroups = (): ReadonlyMap<string, CodeGroup> =>
  new Map(
    Object.entries<CodeGroup>(parse(readFileSync(CODES, 'utf8'))).map(([name, group]) => [`codes-${name}.md`, group]),
  );

const sorted = ({ codes }: CodeGroup) => Object.entries(codes).toSorted(([one], [other]) => (one < other ? -1 : 1));

function groupPage(group: CodeGroup): string {
  const rows = sorted(group).map(([name, entry]) => [code(name), cell(entry.means), cell(entry.do)]);
  return generatedPage('src/codes.yml', group.title, [group.about, table(['code', 'means', 'do this'], rows)]);
}

/** Returns what leads a reader to this group: the prefixes that only it has, and each of its other codes. */
function signposts(group: CodeGroup, groups: readonly CodeGroup[]): string {
  const elsewhere = groups.filter(other => other !== group).flatMap(({ codes }) => Object.keys(codes));
  const signs = sorted(group).map(([name]) => {
    const prefix = name.slice(0, 2);
    return elsewhere.some(other => other.startsWith(prefix)) ? name : `All codes that begin with ${code(prefix)}.`;
  });
  return [...new Set(signs)].join(' ');
}

function indexPage(groups: ReadonlyMap<string, CodeGroup>): string {
  const lists = [...groups].flatMap(([page, group]) => [
    `## [${group.title}](${page})`,
    signposts(group, [...groups.values()]),
  ]);
  return generatedPage('src/codes.yml', 'Error codes', [
    'Read the message first: it names your machine and the exact fix. For more, search this page for its code, and follow the heading above it.',
    'A code never changes, so scripts may rely on it. `E_` is an error, `W_` a warning, `N_` a notice, and `D_` a cause that `diagnose` has found.',
    ...lists,
  ]);
}

/** Returns the pages about codes by their names. */
export function codePages(): ReadonlyMap<string, string> {
  const groups = codeGroups();
  return new Map([
    ['codes.md', indexPage(groups)],
    ...[...groups].map(([page, group]) => [page, groupPage(group)] as const),
  ]);
}
