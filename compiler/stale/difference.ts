import { generatedHostFolderPath } from '../contract/address.ts';
import { parseJson } from '../contract/read-cluster-json.ts';
import { jsonField, jsonList } from '../contract/unchecked-json.ts';
import type { EmittedFile } from '../emit/host-folder.ts';
import { DIGESTS_FILE } from '../emit/kept-digests.ts';
import { sha256 } from '../emit/sha256.ts';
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
    /** The text is right, but the executable bit is wrong. */
    | 'mode'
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
  found: ReadonlyMap<string, GeneratedFileOnDisk>,
  written: ReadonlyMap<string, string | null>,
): FileDifference[] {
  const folders = new Set([...compiled.keys()].flatMap(foldersOf));
  const all: FileDifference[] = [];
  for (const [path, file] of compiled) {
    const there = found.get(path);
    const kind = there === undefined ? 'missing' : kindOfFile(file, there, written.get(path));
    if (kind !== null) all.push({ path, kind });
  }
  for (const path of found.keys()) {
    if (compiled.has(path)) continue;
    const obstructs = folders.has(path) || foldersOf(path).some(folder => compiled.has(folder));
    all.push({ path, kind: obstructs ? 'in the way' : written.has(path) ? 'dropped' : 'foreign' });
  }
  return all.sort((a, b) => (a.path < b.path ? -1 : 1));
}

function kindOfFile(
  file: EmittedFile,
  found: GeneratedFileOnDisk,
  written: string | null | undefined,
): FileDifference['kind'] | null {
  if (found.text === file.text) return found.mode === file.mode ? null : 'mode';
  if (written === undefined) return 'in the way';
  // cluster.json has hashes only for files under hosts/. So a manual edit of any other file is reported as `outdated`.
  const asWritten = written === null || (found.text !== null && sha256(found.text) === written);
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
  for (const path of ['cluster.json', DIGESTS_FILE, 'README.md', ...Object.values(MONITORING_PATHS)])
    files.set(path, null);
  for (const host of jsonList(parseJson(previous), 'hosts')) {
    for (const file of jsonList(host, 'files')) {
      const digest = jsonField(file, 'sha256');
      files.set(
        `${generatedHostFolderPath(String(jsonField(host, 'address')))}/${jsonField(file, 'path')}`,
        typeof digest === 'string' ? digest : null,
      );
    }
  }
  return files;
}
