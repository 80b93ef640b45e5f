/** Privileged files run with a secret, or decide who gets one. A change of them needs the review of an operator. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { currentRepositoryRoot, isClusterFile } from '#compiler/command/find-clusters.ts';
import { isFileBrowserFile } from '#compiler/emit/git-files.ts';
import { DeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { readBytesAtCommit } from './git-tree.ts';

/** In the order in which GitHub looks for them. It reads only the first that exists. */
export const CODE_OWNERS_FILES = ['.github/CODEOWNERS', 'CODEOWNERS', 'docs/CODEOWNERS'] as const;

/** Files and folders, as CODEOWNERS writes them: a leading slash means the top, and no slash means any folder. */
export const PRIVILEGED_PATTERNS: readonly string[] = [
  // The program, the workflows, the operators and the host keys.
  '/.github',
  ...CODE_OWNERS_FILES.slice(1).map(path => `/${path}`),
  // These decide what `npm run deploy` starts in an operator's terminal.
  '/package.json',
  '/package-lock.json',
  '/.npmrc',
  '/node_modules',
  '/compiler',
  // It decides which files GitHub folds in a review.
  '.gitattributes',
  // `plan`, `drift` and the nightly backup need no approval, and these files say where they send passwords and data.
  '/cluster.yaml',
  '/cluster.yml',
  '/generated',
  // People also run npm in these folders, where it obeys a package.json, an .npmrc and node_modules/.
  '/clusters',
];

/** The manual runs nowhere, and the check compares all of generated/ with a compile. */
const HARMLESS = /^\.github\/actions\/deploy\/.*\.md$|^(clusters\/[^/]+\/)?generated\//;

/**
 * Returns the changed privileged files, by their paths from the top. It leaves out cluster files, which a plan describes.
 * @param head a commit; null for the files on the disk
 * @throws DeployError E_GIT
 */
export async function changedPrivilegedFiles(base: string, head: string | null): Promise<string[]> {
  const diff = ['diff', '--name-only', '--no-renames', '--relative', '-z', base];
  if (head !== null) return listPrivilegedFiles([...diff, head]);

  const untracked = await listPrivilegedFiles(['ls-files', '--others', '--exclude-standard', '-z']);
  const changed = await listPrivilegedFiles(diff);
  return [...changed, ...untracked.filter(path => !isFileBrowserFile(path))].sort();
}

/** @param command the arguments of a git command that prints paths, each with a NUL after it */
async function listPrivilegedFiles(command: readonly string[]): Promise<string[]> {
  const pathspecs = PRIVILEGED_PATTERNS.map(pattern =>
    pattern.startsWith('/') ? pattern.slice(1) : `:(glob)**/${pattern}`,
  );

  const { exitCode, stdout, stderr } = await runProgram('git', [...command, '--', ...pathspecs], {
    cwd: currentRepositoryRoot(),
  });
  if (exitCode !== 0) {
    throw new DeployError({
      code: 'E_GIT',
      message: `git cannot list the changed files: ${stderr.trim()}`,
      hint: 'Check out the whole history (fetch-depth: 0).',
    });
  }

  return stdout
    .split('\0')
    .filter(path => path !== '' && !HARMLESS.test(path) && !isClusterFile(path));
}

/**
 * Reads a file byte for byte; null if there is none.
 * @param path from the top of the repository
 * @param commit null for the file on the disk
 */
export async function readFromTop(path: string, commit: string | null): Promise<Buffer | null> {
  const top = currentRepositoryRoot();
  return commit === null
    ? readFile(join(top, path)).catch(() => null)
    : readBytesAtCommit(top, commit, path);
}
