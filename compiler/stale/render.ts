import { createTwoFilesPatch, FILE_HEADERS_ONLY, OMIT_HEADERS } from 'diff';
import { replaceControlCharacters } from '../diagnostics/sanitize.ts';
import { plural } from '../diagnostics/wording.ts';
import type { EmittedFile } from '../emit/host-folder.ts';
import type { FileDifference, GeneratedFileOnDisk } from './difference.ts';

const sentences: Readonly<Record<FileDifference['kind'], string>> = {
  missing: 'is missing',
  edited: 'was edited by hand',
  outdated: 'does not match the cluster file',
  mode: 'has the wrong run bit',
  dropped: 'belongs to a machine that is no longer in the cluster file',
  foreign: 'was not written by the compiler',
  'in the way': 'is in the way: the compiler writes to this path, but did not write this file',
};

/** Renders the output of `--check`: every difference, with a unified diff, and how to fix it. */
export function renderStaleFiles(
  differences: readonly FileDifference[],
  compiled: ReadonlyMap<string, EmittedFile>,
  found: ReadonlyMap<string, GeneratedFileOnDisk>,
  name: { readonly out: string; readonly cluster: string },
): string {
  const blocks = differences.map(difference => {
    const path = replaceControlCharacters(`${name.out}/${difference.path}`);
    return `${path} ${sentences[difference.kind]}\n${unifiedDiff(path, difference, compiled, found)}`;
  });
  return `${blocks.join('')}\n${advice(differences, name)}\n`;
}

function unifiedDiff(
  path: string,
  { path: key, kind }: FileDifference,
  compiled: ReadonlyMap<string, EmittedFile>,
  found: ReadonlyMap<string, GeneratedFileOnDisk>,
): string {
  const fresh = compiled.get(key);
  const there = found.get(key);
  if (kind === 'mode') return `  its mode is ${there?.mode}, and should be ${fresh?.mode}\n`;
  if (fresh === undefined || there === undefined || there.text === null) return '';
  const text = createTwoFilesPatch(`${path} (now)`, `${path} (compiled)`, there.text, fresh.text, '', '', {
    headerOptions: FILE_HEADERS_ONLY,
  });
  // An edited file can hold control characters, and they must not move the cursor of the terminal.
  return text.split('\n').map(replaceControlCharacters).join('\n');
}

function advice(differences: readonly FileDifference[], { out, cluster }: { out: string; cluster: string }): string {
  const has = (...kinds: FileDifference['kind'][]) => differences.some(({ kind }) => kinds.includes(kind));
  return [
    `${out} is stale: ${plural(differences.length, 'file')}.`,
    ...(has('missing', 'edited', 'outdated', 'mode', 'dropped')
      ? [`Run \`npm run compile\` and commit the result: it writes every file again from ${cluster}.`]
      : []),
    ...(has('edited') ? [`Make manual edits in ${cluster} instead: the compiler overwrites files in ${out}.`] : []),
    ...(has('foreign', 'in the way') ? [`Move files that the compiler did not write out of ${out}.`] : []),
  ].join('\n');
}

/** The most changed files that the output lists. It only counts the rest. */
const MAX_LISTED_LINES = 20;

/**
 * Renders the output of a compile: every change, with a single line for a new or removed machine, or for monitoring.
 */
export function renderWrittenFiles(differences: readonly FileDifference[], out: string): string {
  const lines = new Map<string, number>();
  for (const { path, kind } of differences) {
    const folder = /^(hosts\/[^/]+|monitoring)\//.exec(path)?.[0];
    const sign = kind === 'missing' ? '+' : kind === 'dropped' ? '-' : '~';
    const key = `  ${sign} ${replaceControlCharacters(folder !== undefined && sign !== '~' ? folder : path)}`;
    lines.set(key, (lines.get(key) ?? 0) + 1);
  }
  const all = [...lines].map(([line, files]) => (line.endsWith('/') ? `${line} (${plural(files, 'file')})` : line));
  const rest = all.length - MAX_LISTED_LINES;
  return [`${out}:`, ...all.slice(0, MAX_LISTED_LINES), ...(rest > 0 ? [`  and ${rest} more`] : [])]
    .map(line => `${line}\n`)
    .join('');
}

/** Returns a patch that makes the folder current with `git apply`, or '' if all files of the compiler are current. */
export function gitPatch(
  folder: string,
  differences: readonly FileDifference[],
  compiled: ReadonlyMap<string, EmittedFile>,
  found: ReadonlyMap<string, GeneratedFileOnDisk>,
): string {
  return differences
    .filter(({ kind }) => kind !== 'foreign' && kind !== 'in the way')
    .map(({ path }) => filePatch(`${folder}/${path}`, found.get(path), compiled.get(path)))
    .join('');
}

const gitMode = (file: { readonly mode: '0644' | '0755' }): string => `10${file.mode}`;

function filePatch(path: string, old: GeneratedFileOnDisk | undefined, fresh: EmittedFile | undefined): string {
  const head = [`diff --git a/${path} b/${path}`];
  if (old === undefined && fresh !== undefined) head.push(`new file mode ${gitMode(fresh)}`);
  if (old !== undefined && fresh === undefined) head.push(`deleted file mode ${gitMode(old)}`);
  if (old !== undefined && fresh !== undefined && old.mode !== fresh.mode)
    head.push(`old mode ${gitMode(old)}`, `new mode ${gitMode(fresh)}`);
  const [before, after] = [old?.text ?? '', fresh?.text ?? ''];
  if (before === after) return `${head.join('\n')}\n`;
  const from = old === undefined ? '/dev/null' : `a/${path}`;
  const to = fresh === undefined ? '/dev/null' : `b/${path}`;
  const hunks = createTwoFilesPatch(from, to, before, after, '', '', { headerOptions: OMIT_HEADERS });
  return `${head.join('\n')}\n--- ${from}\n+++ ${to}\n${hunks}`;
}
