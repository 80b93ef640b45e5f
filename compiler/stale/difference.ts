import { createTwoFilesPatch, FILE_HEADERS_ONLY, OMIT_HEADERS } from 'diff';
import { quoteCommand } from '../base/command-text.ts';
import { plural, replaceControlCharacters } from '../base/message-text.ts';
import { generatedHostFolderPath } from '../contract/address.ts';
import { jsonArrayField, jsonField, parseJson } from '../contract/read-cluster-json.ts';
import { GIT_FILES, isFileBrowserFile } from '../emit/git-files.ts';
import type { EmittedFile } from '../emit/host-folder.ts';
import { DIGESTS_FILE } from '../emit/kept-digests.ts';
import { sha256 } from '../emit/sha256.ts';
import { FIREWALL_FILE } from '../firewall/nftables.ts';
import { MONITORING_PATHS } from '../monitoring/standalone-files.ts';

/**
 * A file found on disk in generated/. `text` is null unless it is a regular file at a path that the compiler writes.
 */
export interface GeneratedFileOnDisk {
  readonly text: string | null;
  readonly mode: '0644' | '0755';
}

/** A path at which generated/ differs from the compiled files. */
export interface FileDifference {
  readonly path: string;
  readonly kind:
    | 'missing'
    /** Somebody edited the file after the last compile. */
    | 'edited'
    /** The file is as the last compile left it, but cluster.yaml now says something else. */
    | 'outdated'
    /** An earlier compile wrote the file, and nothing needs it any more. */
    | 'dropped'
    /** No compile wrote the file. */
    | 'foreign'
    /** No compile wrote the file, but this compile would write to its path. */
    | 'in the way';
}

/**
 * Compares generated/ with the compiled files.
 * @param written the files of the last compile, from `filesOfLastCompile`
 * @returns the differences, sorted by path
 */
export function compareWithCompiled(
  compiled: ReadonlyMap<string, EmittedFile>,
  onDisk: ReadonlyMap<string, GeneratedFileOnDisk>,
  written: ReadonlyMap<string, string | null>,
): FileDifference[] {
  const folders = new Set([...compiled.keys()].flatMap(foldersOf));
  const differences: FileDifference[] = [];

  for (const [path, file] of compiled) {
    const existing = onDisk.get(path);
    const kind =
      existing === undefined ? 'missing' : kindOfDifference(file, existing, written.get(path));
    if (kind !== null) differences.push({ path, kind });
  }

  for (const path of onDisk.keys()) {
    if (compiled.has(path) || isFileBrowserFile(path)) continue;

    const obstructs = folders.has(path) || foldersOf(path).some(folder => compiled.has(folder));
    if (obstructs) differences.push({ path, kind: 'in the way' });
    else differences.push({ path, kind: written.has(path) ? 'dropped' : 'foreign' });
  }

  return differences.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** @param writtenHash the file's hash after the last compile: null if unknown, undefined if it did not write the file */
function kindOfDifference(
  file: EmittedFile,
  existing: GeneratedFileOnDisk,
  writtenHash: string | null | undefined,
): FileDifference['kind'] | null {
  // The executable bit does not count: Windows has none, and a deploy takes the modes from cluster.json.
  if (existing.text === file.text) return null;
  if (writtenHash === undefined) return 'in the way';

  // cluster.json has hashes only for files under hosts/. So a manual edit of any other file is reported as `outdated`.
  const asWritten =
    writtenHash === null || (existing.text !== null && sha256(existing.text) === writtenHash);
  return asWritten ? 'outdated' : 'edited';
}

/** Returns `a` and `a/b` for `a/b/c`. */
function foldersOf(path: string): string[] {
  const parts = path.split('/');
  return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('/'));
}

/**
 * Returns the files that the last compile wrote, by path, with their digests. The compiler may change and remove only
 * these. A broken cluster.json is no error: a file that it does not name belongs to somebody else.
 * @param previous the text of that compile's cluster.json, or null if there is none
 */
export function filesOfLastCompile(previous: string | null): ReadonlyMap<string, string | null> {
  const files = new Map<string, string | null>();
  if (previous === null) return files;

  const unhashedPaths = [
    'cluster.json',
    DIGESTS_FILE,
    'README.md',
    FIREWALL_FILE,
    ...Object.values(MONITORING_PATHS),
    ...GIT_FILES.keys(),
  ];
  for (const path of unhashedPaths) files.set(path, null);

  for (const host of jsonArrayField(parseJson(previous), 'hosts')) {
    for (const file of jsonArrayField(host, 'files')) {
      const folder = generatedHostFolderPath(String(jsonField(host, 'address')));
      const digest = jsonField(file, 'sha256');
      files.set(`${folder}/${jsonField(file, 'path')}`, typeof digest === 'string' ? digest : null);
    }
  }

  return files;
}

const DIFFERENCE_TEXTS: Readonly<Record<FileDifference['kind'], string>> = {
  missing: 'is missing',
  edited: 'was edited by hand',
  outdated: 'does not match the cluster file',
  dropped: 'belongs to a machine that is no longer in the cluster file',
  foreign: 'was not written by the compiler',
  'in the way': 'is in the way: the compiler writes to this path, but did not write this file',
};

/** Renders the output of `--check`: every difference, with a unified diff, and how to fix it. */
export function renderStaleFiles(
  differences: readonly FileDifference[],
  compiled: ReadonlyMap<string, EmittedFile>,
  onDisk: ReadonlyMap<string, GeneratedFileOnDisk>,
  paths: { readonly outFolder: string; readonly clusterYamlPath: string },
): string {
  const blocks = differences.map(difference => {
    const path = replaceControlCharacters(`${paths.outFolder}/${difference.path}`);
    const diff = unifiedDiff(path, onDisk.get(difference.path), compiled.get(difference.path));
    return `${path} ${DIFFERENCE_TEXTS[difference.kind]}\n${diff}`;
  });
  return `${blocks.join('')}\n${staleFolderAdvice(differences, paths)}\n`;
}

function unifiedDiff(
  path: string,
  old: GeneratedFileOnDisk | undefined,
  fresh: EmittedFile | undefined,
): string {
  if (fresh === undefined || old === undefined || old.text === null) return '';

  const text = createTwoFilesPatch(
    `${path} (now)`,
    `${path} (compiled)`,
    old.text,
    fresh.text,
    '',
    '',
    {
      headerOptions: FILE_HEADERS_ONLY,
    },
  );
  // An edited file can hold control characters, and they must not move the cursor of the terminal.
  return text.split('\n').map(replaceControlCharacters).join('\n');
}

function staleFolderAdvice(
  differences: readonly FileDifference[],
  { outFolder, clusterYamlPath }: { outFolder: string; clusterYamlPath: string },
): string {
  const has = (...kinds: FileDifference['kind'][]) =>
    differences.some(({ kind }) => kinds.includes(kind));

  const lines = [`${outFolder} is stale: ${plural(differences.length, 'file')}.`];
  if (has('missing', 'edited', 'outdated', 'dropped'))
    lines.push(
      `Run ${quoteCommand('compile')} and commit the result: it writes every file again from ${clusterYamlPath}.`,
    );
  if (has('edited'))
    lines.push(
      `Make manual edits in ${clusterYamlPath} instead: the compiler overwrites files in ${outFolder}.`,
    );
  if (has('foreign', 'in the way'))
    lines.push(`Move files that the compiler did not write out of ${outFolder}.`);
  return lines.join('\n');
}

/** The most changed files that the output lists. It only counts the rest. */
const MAX_LISTED_LINES = 20;

/** All other kinds have the sign `~`. */
const SIGNS: Readonly<Partial<Record<FileDifference['kind'], string>>> = {
  missing: '+',
  dropped: '-',
};

/**
 * Renders the output of a compile: every change, with a single line for a new or removed machine, or for monitoring.
 */
export function renderWrittenFiles(differences: readonly FileDifference[], out: string): string {
  const fileCountsByLine = new Map<string, number>();
  for (const { path, kind } of differences) {
    const folder = /^(hosts\/[^/]+|monitoring)\//.exec(path)?.[0];
    const sign = SIGNS[kind] ?? '~';
    const shownPath = folder !== undefined && sign !== '~' ? folder : path;
    const line = `  ${sign} ${replaceControlCharacters(shownPath)}`;
    fileCountsByLine.set(line, (fileCountsByLine.get(line) ?? 0) + 1);
  }

  const changes = [...fileCountsByLine].map(([line, count]) =>
    line.endsWith('/') ? `${line} (${plural(count, 'file')})` : line,
  );
  const lines = [`${out}:`, ...changes.slice(0, MAX_LISTED_LINES)];
  if (changes.length > MAX_LISTED_LINES)
    lines.push(`  and ${changes.length - MAX_LISTED_LINES} more`);
  return lines.map(line => `${line}\n`).join('');
}

/** Returns a patch that makes the folder current with `git apply`, or '' if all files of the compiler are current. */
export function gitPatch(
  folder: string,
  differences: readonly FileDifference[],
  compiled: ReadonlyMap<string, EmittedFile>,
  onDisk: ReadonlyMap<string, GeneratedFileOnDisk>,
): string {
  return differences
    .filter(({ kind }) => kind !== 'foreign' && kind !== 'in the way')
    .map(({ path }) => filePatch(`${folder}/${path}`, onDisk.get(path), compiled.get(path)))
    .join('');
}

const gitMode = (file: { readonly mode: '0644' | '0755' }): string => `10${file.mode}`;

function filePatch(
  path: string,
  old: GeneratedFileOnDisk | undefined,
  fresh: EmittedFile | undefined,
): string {
  const head = [`diff --git a/${path} b/${path}`];
  if (old === undefined && fresh !== undefined) head.push(`new file mode ${gitMode(fresh)}`);
  if (old !== undefined && fresh === undefined) head.push(`deleted file mode ${gitMode(old)}`);
  if (old !== undefined && fresh !== undefined && old.mode !== fresh.mode)
    head.push(`old mode ${gitMode(old)}`, `new mode ${gitMode(fresh)}`);

  const before = old?.text ?? '';
  const after = fresh?.text ?? '';
  if (before === after) return `${head.join('\n')}\n`;

  const from = old === undefined ? '/dev/null' : `a/${path}`;
  const to = fresh === undefined ? '/dev/null' : `b/${path}`;
  const hunks = createTwoFilesPatch(from, to, before, after, '', '', {
    headerOptions: OMIT_HEADERS,
  });
  return `${head.join('\n')}\n--- ${from}\n+++ ${to}\n${hunks}`;
}
