/** Chooses the commit with which `review` compares in a terminal. */

import { DEFAULT_BRANCH_REFS } from '#compiler/command/git-objects.ts';
import { runProgram } from '../../base/run-program.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';

export interface ReviewBase {
  /** The full id; the text that was given if git does not know it. */
  readonly commit: string;
  /** Completes "Compared with …", such as `1a2b3c4, where this branch left origin/main`. */
  readonly description: string;
}

/** Returns the output of git without its last line break; null if git fails or prints nothing. */
async function gitText(...args: string[]): Promise<string | null> {
  const { exitCode, stdout } = await runProgram('git', args);
  return (exitCode === 0 && stdout.trim()) || null;
}

const commitOf = (name: string): Promise<string | null> =>
  gitText('rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`);

const describedBase = (commit: string, what: string): ReviewBase => ({
  commit,
  description: `${commit.slice(0, 7)}, ${escapeControlCharacters(what)}`,
});

/** @param name anything by which git knows a commit */
export async function namedReviewBase(name: string): Promise<ReviewBase> {
  const commit = (await commitOf(name)) ?? name;
  return describedBase(commit, name === 'HEAD' ? 'the last commit' : `given as ${name}`);
}

interface Branch {
  readonly commit: string;
  /** For origin/HEAD, the ref to which it points. */
  readonly ref: string;
  readonly isCheckedOut: boolean;
}

/** Returns the local branches and those that may be the default branch, by their refs. */
async function readBranches(): Promise<Map<string, Branch>> {
  const format = '--format=%(refname):%(symref):%(objectname):%(HEAD)';
  const lines = await gitText('for-each-ref', format, 'refs/heads', ...DEFAULT_BRANCH_REFS);

  return new Map(
    lines?.split('\n').map(line => {
      const [ref = '', target, commit = '', mark] = line.split(':');
      return [ref, { commit, ref: target || ref, isCheckedOut: mark === '*' }];
    }),
  );
}

/**
 * Returns the commit at which the checked-out branch left the default branch, as its pull request would compare. On the
 * default branch itself, and where git cannot tell, returns the last commit.
 */
export async function defaultReviewBase(): Promise<ReviewBase> {
  const branches = await readBranches();
  const ownBranch = branches.values().find(({ isCheckedOut }) => isCheckedOut);
  const lastCommit =
    ownBranch === undefined
      ? await namedReviewBase('HEAD')
      : describedBase(ownBranch.commit, 'the last commit');

  const defaultRef = DEFAULT_BRANCH_REFS.flatMap(ref => branches.get(ref) ?? [])[0]?.ref;
  if (defaultRef === undefined) return lastCommit;
  if (ownBranch?.ref === defaultRef.replace('refs/remotes/origin/', 'refs/heads/'))
    return lastCommit;

  const defaultBranch = defaultRef.replace(/^refs\/(?:remotes|heads)\//, '');
  const forkPoint = await gitText('merge-base', 'HEAD', defaultRef);
  return forkPoint === null
    ? describedBase(
        lastCommit.commit,
        `the last commit, because this clone does not show where the branch left ${defaultBranch}`,
      )
    : describedBase(forkPoint, `where this branch left ${defaultBranch}`);
}
