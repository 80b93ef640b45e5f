/** Reads many objects of a repository with one start of git, which costs more than all that git then does. */
import { spawnSync } from 'node:child_process';

export interface GitObject {
  readonly id: string;
  readonly bytes: Buffer;
}

const LINE_BREAK = 0x0a;

/**
 * Returns the objects that exist, by the names that were asked for.
 * @param names anything by which git knows an object, such as `HEAD` or `main:./cluster.yaml`, without line breaks
 * @throws Error with git's words if it cannot read the repository
 */
export function readGitObjects(folder: string, names: readonly string[]): Map<string, GitObject> {
  const output = gitBytes(folder, ['cat-file', '--batch'], names.map(name => `${name}\n`).join(''));

  // For each name, git prints `NAME missing`, or the line `ID TYPE SIZE`, the bytes, and a line break.
  const objects = new Map<string, GitObject>();
  let offset = 0;
  for (const name of names) {
    const start = output.indexOf(LINE_BREAK, offset) + 1;
    const [, id, size] = /^(\w+) \w+ (\d+)\n$/.exec(output.toString('latin1', offset, start)) ?? [];
    offset = start;
    if (id === undefined) continue;

    offset += Number(size) + 1;
    objects.set(name, { id, bytes: output.subarray(start, offset - 1) });
  }
  return objects;
}

/** Runs git in a folder, and returns its output as bytes. @throws Error with git's words if it fails */
export function gitBytes(folder: string, words: readonly string[], input = ''): Buffer {
  const { status, stdout, stderr, error } = spawnSync('git', ['-C', folder, ...words], {
    input,
    maxBuffer: 2 ** 30,
  });
  if (status !== 0)
    throw new Error(
      String(stderr ?? '').trim() || (error?.message ?? `git ${words[0]} has failed`),
    );
  return stdout;
}

/**
 * The refs that may be the branch which the workflows deploy, the most likely first. A pull request goes to the remote's
 * branch, and the local one may be behind or ahead. origin/HEAD exists only after `git clone`.
 */
export const DEFAULT_BRANCH_REFS: readonly string[] = [
  'refs/remotes/origin/HEAD',
  'refs/remotes/origin/main',
  'refs/remotes/origin/master',
  'refs/heads/main',
  'refs/heads/master',
];
