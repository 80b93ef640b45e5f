/** Names the changed files that run with the secrets, or decide who gets them. A plan does not show these changes. */
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { EMPTY_PAGE_SECTION, escapeMarkdown, type PageSection } from './markdown.ts';
import { wrapText, wrapWithHangingIndent } from './terminal-text.ts';

/** `modified`: the program claims to be this version, but has another checksum than the publisher's. */
export type ProgramOrigin =
  | {
      readonly kind: 'published' | 'modified';
      readonly version: string;
      readonly publisher: string;
    }
  | { readonly kind: 'unknown'; readonly reason: string };

export interface PrivilegedChanges {
  /** All but a changed program, by their paths from the top of the repository. */
  readonly paths: readonly string[];
  /** null if the program is unchanged or deleted. */
  readonly program: { readonly path: string; readonly origin: ProgramOrigin } | null;
}

export const NO_PRIVILEGED_CHANGES: PrivilegedChanges = { paths: [], program: null };

export const hasPrivilegedChanges = ({ paths, program }: PrivilegedChanges): boolean =>
  program !== null || paths.length > 0;

const HEADING = "These changed files run with the cluster's secrets, or decide who gets them:";

function originSentence(origin: ProgramOrigin): string {
  if (origin.kind === 'unknown')
    return `It is unknown whether this program is a published version. ${origin.reason}`;
  return origin.kind === 'published'
    ? `This program is the published version ${origin.version}: it has the checksum that ${origin.publisher} lists.`
    : `This program is NOT the published version ${origin.version}: ${origin.publisher} lists another checksum. Do not merge it.`;
}

/** The program comes first, so that no number of other files can push it off the page. */
const entriesOf = ({ paths, program }: PrivilegedChanges): string[] => [
  ...(program === null ? [] : [`${program.path}: ${originSentence(program.origin)}`]),
  ...paths,
];

export const privilegedChangesBox = (changes: PrivilegedChanges): PageSection =>
  hasPrivilegedChanges(changes)
    ? {
        cutPriority: 1,
        nounForLines: 'privileged files',
        linesBefore: ['> [!CAUTION]', `> **${HEADING}**`],
        body: entriesOf(changes).map(entry => `> - ${escapeMarkdown(entry)}`),
        linesAfter: [''],
      }
    : EMPTY_PAGE_SECTION;

/** Returns the same for a terminal or a log, with an empty line at its end; '' if nothing has changed. */
export function privilegedChangesText(changes: PrivilegedChanges): string {
  if (!hasPrivilegedChanges(changes)) return '';

  const entries = entriesOf(changes).flatMap(entry =>
    wrapWithHangingIndent('  - ', escapeControlCharacters(entry)),
  );
  return [...wrapText(HEADING, 0), ...entries, '', ''].join('\n');
}
