/** Keeps a `.env` with secrets out of git, because the manual says `git add -A`. */
import { join } from 'node:path';
import { withIgnorePatterns } from './prettier-ignore.ts';
import { readBytesIfExists } from './read-if-exists.ts';
import type { TextsByPath } from './release.ts';

export const GIT_IGNORE = '.gitignore';

/** Returns the ignore file with our line appended, unless it has that. generated/.gitignore keeps the machines' files. */
export function gitIgnoreUpdates(folder: string): TextsByPath {
  const oldText = readBytesIfExists(join(folder, GIT_IGNORE))?.toString() ?? '';
  const text = withIgnorePatterns(oldText, ['.env'], 'Secrets stay out of git.');
  return new Map(text === oldText ? [] : [[GIT_IGNORE, text]]);
}
