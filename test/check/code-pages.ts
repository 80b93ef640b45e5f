import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { MANUAL_FOLDER } from '#deploy/features/install/manual.ts';
import { generatedPage } from './manual-pages.ts';
import { cell, code, table } from './markdown-table.ts';

export const CODES = '.github/actions/deploy/src/base/codes.yml';

interface CodeEntry {
  readonly means: string;
  readonly do: string;
  /** Further codes that the same meaning and remedy cover. */
  readonly also?: readonly string[];
}

interface CodeGroup {
  readonly title: string;
  readonly about: string;
  readonly codes: Readonly<Record<string, CodeEntry>>;
}

/** The first page lists the others, and has the codes that any command can report. */
const FIRST_PAGE = 'codes.md';

/** Returns the groups of codes.yml by the names of their pages. */
export const codeGroups = (): ReadonlyMap<string, CodeGroup> =>
  new Map(
    Object.entries<CodeGroup>(parse(readFileSync(CODES, 'utf8'))).map(([name, group]) => [
      name === 'repository' ? FIRST_PAGE : `codes-${name}.md`,
      group,
    ]),
  );

/** Returns the codes that an entry explains. */
export const codesOf = (name: string, { also = [] }: CodeEntry): string[] => [name, ...also];

const sorted = ({ codes }: CodeGroup) =>
  Object.entries(codes).toSorted(([one], [other]) => (one < other ? -1 : 1));

function groupBlocks(group: CodeGroup): string[] {
  const rows = sorted(group).map(([name, entry]) => [
    codesOf(name, entry).map(code).join(', '),
    cell(entry.means),
    cell(entry.do),
  ]);
  return [group.about, table(['code', 'means', 'do this'], rows)];
}

function firstPage(group: CodeGroup): string {
  const others = [...codeGroups()].filter(([page]) => page !== FIRST_PAGE);
  return generatedPage('src/base/codes.yml', 'Error codes', [
    `Read the message first: it names your machine and the exact fix. To find a code, search these pages with \`git grep E_GATE ${MANUAL_FOLDER}\`:`,
    others.map(([page, { title }]) => `- [${title}](${page})`).join('\n'),
    'A code never changes, so scripts may rely on it. `E_` is an error, `W_` a warning, `N_` a notice, and `D_` a cause that `diagnose` has found.',
    `## ${group.title}`,
    ...groupBlocks(group),
  ]);
}

/** Returns the pages about codes by their names. */
export const codePages = (): ReadonlyMap<string, string> =>
  new Map(
    [...codeGroups()].map(([page, group]) => [
      page,
      page === FIRST_PAGE
        ? firstPage(group)
        : generatedPage('src/base/codes.yml', group.title, groupBlocks(group)),
    ]),
  );
