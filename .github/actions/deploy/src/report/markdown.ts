import { escapeControlCharacters, shortenText } from '../base/safe-text/visible.ts';

/** The most characters of one text that markdown shows. The JSON report has the full text. */
export const MAX_TEXT_LENGTH = 2000;

/**
 * Escapes untrusted text for markdown, so that it cannot create markup, HTML, links, mentions or issue references, or
 * break out of its line or table cell.
 */
export function escapeMarkdown(text: string): string {
  return (
    escapeControlCharacters(shortenText(text, MAX_TEXT_LENGTH))
      .replace(
        /[&<>`|*_~[\]#\\]|:(?=\/\/)|(?<=www)\./gi,
        character => `&#${character.charCodeAt(0)};`,
      )
      // Put an empty HTML comment after `@` and `:` to prevent mentions and emoji (`:a:` in `fd00::a:1`). Entities
      // would not work, because GitHub decodes them first.
      .replace(/@|:(?=(?!\d{1,2}:)[\da-f]{1,4}:)/g, '$&<!-- -->')
  );
}

/** Matches only the page of a workflow run. */
const RUN_URL = /^https?:\/\/[a-z0-9.-]+(:\d{1,5})?\/[\w.-]+\/[\w.-]+\/actions\/runs\/(\d+)$/i;

/** Returns a link to the page of a workflow run, or escaped text for a run from a terminal. */
export function workflowRunLink(run: string): string {
  const [, , id] = RUN_URL.exec(run) ?? [];
  return id === undefined ? escapeMarkdown(run) : `[${id}](${run})`;
}

/** Wraps lines in a markdown code block, with a fence longer than any run of backticks in them; [] for no lines. */
export function codeFence(lines: readonly string[], language = ''): string[] {
  if (lines.length === 0) return [];

  const shown = lines.map(line => escapeControlCharacters(shortenText(line, MAX_TEXT_LENGTH)));
  const ticks = Math.max(
    2,
    ...shown.flatMap(line => [...line.matchAll(/`+/g)].map(([run]) => run.length)),
  );
  const fence = '`'.repeat(ticks + 1);
  return ['', `${fence}${language}`, ...shown, fence];
}

/** Returns a table row. The cells must already be markdown. */
export const markdownRow = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;

/** Returns the head of a table. The names must already be markdown. */
export const markdownHeader = (names: readonly string[]): string[] => [
  markdownRow(names),
  markdownRow(names.map(() => '---')),
];

/** A part of a page that can be cut between its lines. */
export interface PageSection {
  /** The section's priority when the page is too long: sections with a higher number are cut first. */
  readonly cutPriority: number;
  /** A plural noun for the lines of `body`, such as `rows of SHOW BACKENDS`. The notice that some were cut uses it. */
  readonly nounForLines: string;
  readonly linesBefore: readonly string[];
  readonly body: readonly string[];
  readonly linesAfter: readonly string[];
}

/** Returns a section that is kept whole, or not at all. */
export const allOrNothingPageSection = (
  cutPriority: number,
  linesBefore: readonly string[],
): PageSection => ({
  cutPriority,
  nounForLines: '',
  linesBefore,
  body: [],
  linesAfter: [],
});

export const EMPTY_PAGE_SECTION = allOrNothingPageSection(0, []);

/** Returns sentences in one of GitHub's coloured boxes. They must already be markdown. */
export function alertBox(
  kind: 'CAUTION' | 'WARNING',
  cutPriority: number,
  sentences: readonly string[],
): PageSection {
  if (sentences.length === 0) return EMPTY_PAGE_SECTION;

  return {
    cutPriority,
    nounForLines: 'warnings',
    linesBefore: [`> [!${kind}]`],
    body: sentences.map(sentence => `> ${sentence}  `),
    linesAfter: [''],
  };
}

/**
 * Returns the invisible HTML comment by which a later run finds this cluster's pull request comment or issue, to update
 * it. Cluster names consist of `[a-z0-9-]`, so the filter does not change a valid one.
 */
export const htmlCommentMarker = (kind: 'plan' | 'drift', cluster: string): string =>
  `<!-- starrocks-ha:${kind} ${cluster.replace(/[^\w-]/g, '').slice(0, 100)} -->`;

/** GitHub rejects a longer comment, issue or pull request (422). */
export const GITHUB_TEXT_LIMIT = 65_536;

/** The size limit of a job summary, in bytes. GitHub's runner drops the whole summary of a step if it is larger. */
export const JOB_SUMMARY_LIMIT = 1024 * 1024;

/** Returns the size of the lines in bytes, including one line break each. */
const byteCount = (lines: readonly string[]): number =>
  lines.reduce((sum, line) => sum + Buffer.byteLength(line) + 1, 0);

/**
 * Joins sections into a markdown page of at most `limit` bytes. A section that does not fit loses the last lines of its
 * body but keeps its closing tags. A notice at the end of the page says what was cut.
 * @param whereToFindAll the part of that notice that says where the full text is, such as `the job summary has all`
 */
export function markdownPage(
  given: readonly PageSection[],
  limit: number,
  whereToFindAll: string,
): string {
  const sections = given.filter(({ linesBefore, body }) => linesBefore.length + body.length > 0);
  const uncut = sections.map(section => ({ section, keptLineCount: section.body.length }));
  const wholePage = pageLines(uncut, whereToFindAll);
  if (byteCount(wholePage) <= limit) return joined(wholePage);

  // Reserve space for the longest possible last line, which names every section.
  const allDropped = sections.map(section => ({ section, keptLineCount: DROPPED }));
  let room = limit - byteCount(cutNotice(allDropped, whereToFindAll));

  const kept = new Map<PageSection, number>();
  for (const section of [...sections].sort((a, b) => a.cutPriority - b.cutPriority)) {
    const lineCount = largestFitting(
      section.body.length,
      count => byteCount(linesOf(section, count)) <= room,
    );
    kept.set(section, lineCount);
    room -= byteCount(linesOf(section, lineCount));
  }

  const cuts = sections.map(section => ({ section, keptLineCount: kept.get(section) ?? DROPPED }));
  return joined(pageLines(cuts, whereToFindAll));
}

interface CutSection {
  readonly section: PageSection;
  /** The number of lines of its body that are kept, or `DROPPED`. */
  readonly keptLineCount: number;
}

const DROPPED = -1;

const joined = (lines: readonly string[]): string => `${lines.join('\n')}\n`;

/** Returns the largest number up to `high` that fits, or `DROPPED`. */
function largestFitting(high: number, fits: (count: number) => boolean): number {
  if (fits(high)) return high;

  let low = DROPPED;
  for (let above = high; above - low > 1;) {
    const middle = Math.floor((low + above) / 2);
    if (fits(middle)) low = middle;
    else above = middle;
  }

  return low;
}

/** Returns a section cut to `kept` lines of its body. If none of them fits, drops its heading too. */
function linesOf(section: PageSection, kept: number): readonly string[] {
  if (kept === DROPPED || (kept === 0 && section.body.length > 0)) return [];
  return [...section.linesBefore, ...section.body.slice(0, kept), ...section.linesAfter];
}

const pageLines = (cuts: readonly CutSection[], whereToFindAll: string): string[] => [
  ...cuts.flatMap(({ section, keptLineCount }) => linesOf(section, keptLineCount)),
  ...cutNotice(cuts, whereToFindAll),
];

/** Returns one line about everything that was cut; [] if nothing was. */
function cutNotice(cuts: readonly CutSection[], whereToFindAll: string): string[] {
  const missing = new Map<string, number>();
  for (const { section, keptLineCount } of cuts) {
    const count = section.body.length - Math.max(0, keptLineCount);
    if (count > 0)
      missing.set(section.nounForLines, (missing.get(section.nounForLines) ?? 0) + count);
  }

  if (missing.size === 0) return [];
  const counts = [...missing].map(([lines, count]) => `${count} more ${lines}`).join(', ');
  return ['', `_Cut for length: ${counts}; ${whereToFindAll}._`];
}
