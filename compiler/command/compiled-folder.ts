/** Reads the compiler's output folder (generated/) from disk, and replaces it as a whole. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { abbreviateList, replaceControlCharacters } from '../base/message-text.ts';
import { isFileBrowserFile } from '../emit/git-files.ts';
import type { EmittedFile } from '../emit/host-folder.ts';
import { isConfFile } from '../emit/service-folders.ts';
import { filesOfLastCompile, type GeneratedFileOnDisk } from '../stale/difference.ts';
import { CompilerUserError } from './command-io.ts';

/**
 * Returns the absolute path of the output folder (`--out`). It resolves symbolic links, because the compiler would
 * otherwise replace the link instead of the folder.
 */
export function resolveOutFolder({
  out,
  cluster,
}: {
  readonly out: string;
  readonly cluster: string;
}): string {
  const folder = existsSync(out) ? realpathSync(out) : resolve(out);

  // The compiler replaces the whole folder, so the folder must not hold the repository.
  for (const kept of [process.cwd(), dirname(resolve(cluster))]) {
    const inside = relative(folder, kept);
    if (inside === '' || !inside.startsWith('..'))
      throw new CompilerUserError(
        `${out} holds more than compiled files. Name a folder of its own with --out FOLDER.`,
      );
  }

  return folder;
}

/** Returns a path of this system as git and cluster.json write it. */
export const withSlashes = (path: string): string => path.replaceAll(sep, '/');

const isMissing = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

export function readTextIfExists(file: string): string | null {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

export function formatPathList(out: string, paths: readonly string[]): string {
  const fullPaths = paths.map(path => join(out, path));
  return replaceControlCharacters(abbreviateList(fullPaths, 5));
}

/**
 * Lists all files below `folder` recursively, by relative path. It reads the content only of paths that are in
 * `compiled`; all others get `text: null`.
 */
export function readCompiledFolder(
  folder: string,
  compiled: ReadonlyMap<string, EmittedFile>,
): Map<string, GeneratedFileOnDisk> {
  const files = new Map<string, GeneratedFileOnDisk>();

  const visit = (prefix: string): void => {
    for (const entry of readdirSync(join(folder, prefix), { withFileTypes: true })) {
      const path = `${prefix}${entry.name}`;
      if (entry.isDirectory()) visit(`${path}/`);
      else if (!entry.isFile() || !compiled.has(path))
        files.set(path, { text: null, mode: '0644' });
      else {
        const isExecutable = (statSync(join(folder, path)).mode & 0o100) !== 0;
        files.set(path, {
          text: readFileSync(join(folder, path), 'utf8'),
          mode: isExecutable ? '0755' : '0644',
        });
      }
    }
  };

  if (existsSync(folder)) visit('');
  return files;
}

/** Returns the lines of all conf and Compose files in a compiled folder; '' if there is none. */
export function readCompiledConf(folder: string): string {
  const hosts = join(folder, 'hosts');
  if (!existsSync(hosts)) return '';

  const files = readdirSync(hosts, { recursive: true, encoding: 'utf8' }).filter(path => {
    const inHost = path.split(sep).slice(1).join('/');
    return inHost === 'docker-compose.yml' || isConfFile(inHost);
  });
  return files.map(file => readTextIfExists(join(hosts, file)) ?? '').join('\n');
}

/**
 * Returns the paths of three temporary folders for replacing `out`: the new output, the old output, and output to be
 * deleted. They are siblings of `out`, so that they are on the same disk and can be swapped by renaming.
 */
function swapFolders(out: string): {
  newOutputPath: string;
  oldOutputPath: string;
  trashPath: string;
} {
  const sibling = (suffix: string): string => join(dirname(out), `.${basename(out)}.${suffix}`);
  return {
    newOutputPath: sibling('next'),
    oldOutputPath: sibling('previous'),
    trashPath: sibling('rubbish'),
  };
}

const remove = (path: string): void => rmSync(path, { recursive: true, force: true });

/** Writes the new tree beside the old one and then swaps them: after a kill at any moment, one of them is complete. */
export function replaceCompiledFolder(
  out: string,
  files: ReadonlyMap<string, EmittedFile>,
  foreign: readonly string[],
): void {
  const { newOutputPath, oldOutputPath, trashPath } = swapFolders(out);
  try {
    const folders = new Set(
      [...files.keys(), ...foreign].map(path => dirname(join(newOutputPath, path))),
    );
    for (const folder of folders) mkdirSync(folder, { recursive: true });
    for (const [path, { text, mode }] of files)
      writeFileSync(join(newOutputPath, path), text, { mode: Number.parseInt(mode, 8) });
    for (const path of foreign)
      cpSync(join(out, path), join(newOutputPath, path), {
        preserveTimestamps: true,
        verbatimSymlinks: true,
      });

    if (existsSync(out)) renameSync(out, oldOutputPath);
    renameSync(newOutputPath, out);

    // Rename the old tree before deleting it: under its present name, a later run could restore it half deleted.
    if (existsSync(oldOutputPath)) renameSync(oldOutputPath, trashPath);
    remove(trashPath);
  } catch (error) {
    try {
      recoverCompiledFolder(out);
    } catch {
      // The recovery failed too, and the next run tries it again. Report the first error, because it is the cause.
    }
    throw error;
  }
}

/** Cleans up after a killed compile: restores the old tree if the new one is not in place. */
export function recoverCompiledFolder(out: string): void {
  const { newOutputPath, oldOutputPath, trashPath } = swapFolders(out);
  if (existsSync(oldOutputPath)) {
    if (!existsSync(out)) renameSync(oldOutputPath, out);
    else discardOldTree(out, oldOutputPath, trashPath);
  }

  remove(trashPath);
  remove(newOutputPath);
}

/**
 * Discards the backup of the old output (`oldOutputPath`) when `out` exists too, as after a kill during the swap or a manual
 * restore of `out`. Throws if the backup holds the only copy of a file that the compiler did not write.
 */
function discardOldTree(out: string, oldOutputPath: string, trashPath: string): void {
  const written = filesOfLastCompile(readTextIfExists(join(oldOutputPath, 'cluster.json')));
  const lost = [...readCompiledFolder(oldOutputPath, new Map()).keys()].filter(
    path => !written.has(path) && !isFileBrowserFile(path) && !existsSync(join(out, path)),
  );
  if (lost.length > 0)
    throw new CompilerUserError(
      `A compile that was killed left ${formatPathList(oldOutputPath, lost)}, which the compiler did not write. Move such files away, remove ${oldOutputPath}, and compile again.`,
    );

  renameSync(oldOutputPath, trashPath);
}
