/** Chooses the commit with which `review` compares in a terminal. */

import { runProgram } from '../../base/run-program.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';

export interface ReviewBase {
  /** The full id; the text that was given if git does not know it. */
  readonly commit: string;
  /** Completes "Compared with …", such as `1a2b3c4, where this branch left origin/main`. */
  readonly description: string;
}

/** Returns the output of git as one line; null if git fails or prints nothing. */
async function gitLine(...args: string[]): Promise<string | null> {
  const { exitCode, stdout } = await runProgram('git', args);
  return (exitCode === 0 && stdout.trim()) || null;
}

const commitOf = (name: string): Promise<string | null> =>
  gitLine('rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`);

const describedBase = (commit: string, what: string): ReviewBase => ({
  commit,
  description: `${commit.slice(0, 7)}, ${escapeControlCharacters(what)}`,
});

/** @param name anything by which git knows a commit */
export async function namedReviewBase(name: string): Promise<ReviewBase> {
  const commit = (await commitOf(name)) ?? name;
  return describedBase(commit, name === 'HEAD' ? 'the last commit' : `given as ${name}`);
}

/** The remote's branch comes first, because a pull request goes there, and the local one may be behind or ahead. */
async function findDefaultBranch(): Promise<string | null> {
  const ofRemote = await gitLine('symbolic-ref', '--quiet', 'refs/remotes/origin/HEAD');
  const usual = ['refs/remotes/origin/', 'refs/heads/'].flatMap(prefix => [
    `${prefix}main`,
    `${prefix}master`,
  ]);

  for (const ref of ofRemote === null ? usual : [ofRemote, ...usual]) {
    if ((await commitOf(ref)) !== null) return ref;
  }
  return null;
}

/**
 * Returns the commit at which the checked-out branch left the default branch, as its pull request would compare. On the
 * default branch itself, and where git cannot tell, returns the last commit.
 */
export async function defaultReviewBase(): Promise<ReviewBase> {
  const [lastCommit, defaultRef, ownRef] = await Promise.all([
    namedReviewBase('HEAD'),
    findDefaultBranch(),
    gitLine('symbolic-ref', '--quiet', 'HEAD'),
  ]);
  if (defaultRef === null) return lastCommit;

  const defaultBranch = defaultRef.replace(/^refs\/(?:remotes|heads)\//, '');
  if (ownRef === defaultRef.replace(/^refs\/remotes\/origin\//, 'refs/heads/')) return lastCommit;

  const forkPoint = await gitLine('merge-base', 'HEAD', defaultRef);
  return forkPoint === null
    ? describedBase(
        lastCommit.commit,
        `the last commit, because this clone does not show where the branch left ${defaultBranch}`,
      )
    : describedBase(forkPoint, `where this branch left ${defaultBranch}`);
}
