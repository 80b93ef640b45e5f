import type { EnvFile } from './read-env.ts';

/**
 * Lists the lines that the import leaves out, for the user to check, but not their values: some are passwords.
 * @param used the keys that the import reads in a file of this kind
 * @returns one sentence or none
 */
export function describeUnimportedLines({ file, lines, unread }: EnvFile, used: ReadonlySet<string>): string[] {
  const keys = Object.entries(lines);
  if (keys.length === 0 && unread.length === 0) return [`${file} has no settings, so the defaults apply.`];
  const others = keys.filter(([key]) => !used.has(key)).map(([key, line]): [number, string] => [line, key]);
  const all = [...others, ...unread.map((line): [number, string] => [line, 'not KEY=value, or written again below'])];
  if (all.length === 0) return [];
  const named = all.toSorted(([a], [b]) => a - b).map(([line, what]) => `line ${line} (${what})`);
  return [`${file}: not imported: ${named.join(', ')}.`];
}
