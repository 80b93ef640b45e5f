import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** A test that must fail without the rule, and what it must say then. */
export interface Missed {
  readonly file: string;
  readonly name: string;
  readonly says: string;
}

/** Takes one safety rule out of the program. Its first lines name the tests that miss the rule. */
export interface Patch {
  readonly name: string;
  readonly text: string;
  readonly missedBy: readonly Missed[];
}

/** One change of a patch: lines as they are now, and as the patch leaves them. */
interface Change {
  readonly path: string;
  readonly now: readonly string[];
  readonly later: readonly string[];
}

export const patches: readonly Patch[] = readdirSync('test/mutations')
  .filter(file => file.endsWith('.patch'))
  .map(name => {
    const text = readFileSync(join('test/mutations', name), 'utf8');
    const tests = [...text.matchAll(/^Test: (\S+) > (.+)\n((?:Says: .+\n)*)/gm)];
    const missedBy = tests.map(([, file = '', name = '', says = '']) => ({
      file,
      name,
      says: says.replaceAll('Says: ', '').trimEnd(),
    }));
    return { name, text, missedBy };
  });

/**
 * Applies a patch of `git diff -U0`. Line numbers and indentation do not count: the old lines must be in the file exactly
 * once, so that a patch survives every change around them.
 * @returns path → new text of each changed file
 * @throws if the old lines are in the file more than once, or no longer
 */
export function patched({ text }: Patch): ReadonlyMap<string, string> {
  const files = new Map<string, string>();
  for (const change of changesOf(text)) {
    const before = files.get(change.path) ?? readFileSync(change.path, 'utf8');
    files.set(change.path, replaced(before, change));
  }
  return files;
}

/** The files whose change can end the proof of a patch: itself, those that it changes, and its tests. */
export const pathsOf = ({ name, text, missedBy }: Patch): string[] => [
  `test/mutations/${name}`,
  ...changesOf(text).map(({ path }) => path),
  ...missedBy.map(({ file }) => file),
];

function changesOf(patch: string): Change[] {
  return patch.split(/^\+\+\+ b\//m).flatMap((part, index) => {
    if (index === 0) return [];
    const path = part.slice(0, part.indexOf('\n'));
    const [file = ''] = part.split(/^diff --git /m);
    return file
      .split(/^@@.*\n/m)
      .slice(1)
      .map(hunk => {
        const lines = hunk.split('\n').filter(line => /^[-+ ]/.test(line));
        const side = (sign: string) =>
          lines.filter(line => !line.startsWith(sign)).map(line => line.slice(1));
        return { path, now: side('+'), later: side('-') };
      });
  });
}

function replaced(text: string, { path, now, later }: Change): string {
  const lines = text.split('\n');
  const isHere = (at: number) =>
    now.every((line, index) => lines[at + index]?.trim() === line.trim());
  const places = now.length === 0 ? [] : lines.map((_, at) => at).filter(isHere);
  const [only] = places;
  if (only === undefined || places.length > 1)
    throw new Error(
      `${path} has these lines ${places.length} times, not once. Write other ones, or some around them:\n${now.join('\n')}`,
    );
  return lines.toSpliced(only, now.length, ...later).join('\n');
}
