/** Keeps prettier away from the files that this program writes. Otherwise prettier and `compile` would undo each other. */
import { join, relative } from 'node:path';
import { withSlashes } from '#compiler/command/compiled-folder.ts';
import { gitTopAbove } from '../../remote/repository/git-top.ts';
import { ACTION_FOLDER, BUNDLED_WORKFLOWS } from './program-files.ts';
import { readBytesIfExists } from './read-if-exists.ts';
import type { TextsByPath } from './release.ts';

export const PRETTIER_IGNORE = '.prettierignore';

const OUR_PATHS = [
  'generated/',
  'clusters/*/generated/',
  `${ACTION_FOLDER}/`,
  ...Object.keys(BUNDLED_WORKFLOWS),
];

/**
 * Returns the ignore files that lack some of our lines, with these lines appended, by path from `folder`. Prettier reads
 * only the file of the folder in which it runs, and hooks run at the top of git. So a sub-folder needs two files.
 */
export function prettierIgnoreUpdates(folder: string): TextsByPath {
  const top = gitTopAbove(folder);
  return new Map(
    (top === null ? [folder] : [folder, top]).flatMap(place => {
      const file = join(place, PRETTIER_IGNORE);
      const prefix = withSlashes(relative(place, folder)).replace(/[\\*?[\]]/g, '\\$&');
      const oldText = readBytesIfExists(file)?.toString() ?? '';
      const patterns = OUR_PATHS.map(path => `${prefix && `/${prefix}`}/${path}`);
      const text = withIgnorePatterns(oldText, patterns, 'starrocks-ha writes these files.');
      return text === oldText ? [] : [[withSlashes(relative(folder, file)), text] as const];
    }),
  );
}

/** Appends patterns to an ignore file. A pattern that the owner has commented out or negated is not added again. */
export function withIgnorePatterns(
  text: string,
  patterns: readonly string[],
  comment: string,
): string {
  const mentioned = new Set(text.split('\n').map(line => line.replace(/^[#!]/, '').trim()));
  const missing = patterns.filter(pattern => !mentioned.has(pattern));
  if (missing.length === 0) return text;

  const separator = text.endsWith('\n') ? [''] : ['', ''];
  const lines = [...(text === '' ? [] : separator), `# ${comment}`, ...missing, ''];
  return text + lines.join(text.includes('\r\n') ? '\r\n' : '\n');
}
