import { type GitHub, GitHubError } from './client.ts';

/** A file in a commit. `text` is null if the commit removes the file. */
export type CommitFile = { readonly path: string; readonly mode: '100644' | '100755'; readonly text: string | null };

export interface BranchCommit {
  readonly branch: string;
  /** The parent commit, as 40 hex digits. */
  readonly parentSha: string;
  readonly message: string;
  readonly files: readonly CommitFile[];
}

/** GitHub accepts up to 7 MB of text in one tree, so larger files are uploaded as separate blobs. */
const MAX_INLINE_LENGTH = 100_000;

/** Creates one commit on top of `parentSha`, and force-moves the branch to it. */
export async function commitToBranch(
  github: GitHub,
  { branch, parentSha, message, files }: BranchCommit,
): Promise<void> {
  const tree = [];
  for (const { path, mode, text } of files) {
    const entry = { path, mode, type: 'blob' };
    if (text === null) tree.push({ ...entry, sha: null });
    else if (text.length < MAX_INLINE_LENGTH) tree.push({ ...entry, content: text });
    else {
      const content = Buffer.from(text).toString('base64');
      tree.push({ ...entry, sha: (await github.post<Sha>('git/blobs', { content, encoding: 'base64' })).sha });
    }
  }
  const made = await github.post<Sha>('git/trees', { base_tree: parentSha, tree });
  const commit = await github.post<Sha>('git/commits', { message, tree: made.sha, parents: [parentSha] });
  const there = await github.get(`git/ref/heads/${branch}`).then(
    () => true,
    error => {
      if (error instanceof GitHubError && error.status === 404) return false;
      throw error;
    },
  );
  if (there) await github.patch(`git/refs/heads/${branch}`, { sha: commit.sha, force: true });
  else await github.post('git/refs', { ref: `refs/heads/${branch}`, sha: commit.sha });
}

interface Sha {
  readonly sha: string;
}

export interface PullRequestText {
  readonly title: string;
  readonly body: string;
}

interface Pull extends PullRequestText {
  readonly number: number;
  readonly state: 'open' | 'closed';
}

/** Returns the pull request that was opened last from a branch, or null. */
export async function lastPullRequest(github: GitHub, owner: string, branch: string): Promise<Pull | null> {
  const query = `state=all&sort=created&direction=desc&per_page=1&head=${encodeURIComponent(`${owner}:${branch}`)}`;
  const [last] = await github.get<Pull[]>(`pulls?${query}`);
  return last ?? null;
}
