import { DeployError } from '../../base/error.ts';
import { type GitHub, GitHubError } from './client.ts';

/** A file in a commit. `text` is null if the commit removes the file. */
export type CommitFile = {
  readonly path: string;
  readonly mode: '100644' | '100755';
  readonly text: string | null;
};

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
  const entries = [];
  for (const file of files) entries.push(await treeEntryFor(github, file));

  const tree = await github.post<Sha>('git/trees', { base_tree: parentSha, tree: entries });
  const commit = await github.post<Sha>('git/commits', {
    message: `${message}\n\n${treeTrailer(tree)}`,
    tree: tree.sha,
    parents: [parentSha],
  });

  const branchExists = (await fetchBranchTip(github, branch)) !== null;
  if (branchExists)
    await github.patch(`git/refs/heads/${branch}`, { sha: commit.sha, force: true });
  else await github.post('git/refs', { ref: `refs/heads/${branch}`, sha: commit.sha });
}

/** Uploads the file first if it is large. */
async function treeEntryFor(github: GitHub, { path, mode, text }: CommitFile): Promise<object> {
  const entry = { path, mode, type: 'blob' };
  if (text === null) return { ...entry, sha: null };
  if (text.length < MAX_INLINE_LENGTH) return { ...entry, content: text };

  const content = Buffer.from(text).toString('base64');
  const blob = await github.post<Sha>('git/blobs', { content, encoding: 'base64' });
  return { ...entry, sha: blob.sha };
}

/** Marks a commit as ours. The author would not: an amended commit keeps it, and a personal token writes as its owner. */
const treeTrailer = ({ sha }: Sha): string => `Starrocks-Ha-Tree: ${sha}`;

/** Returns null if there is no such branch. */
export const fetchBranchTip = async (github: GitHub, branch: string): Promise<string | null> =>
  (await github.find<{ readonly object: Sha }>(`git/ref/heads/${branch}`))?.object.sha ?? null;

/** Whether `commitToBranch` would discard work that is not its own, and that `last` has not merged. */
export async function hasWorkOfOthers(
  github: GitHub,
  branch: string,
  last: Pull | null,
): Promise<boolean> {
  const tip = await fetchBranchTip(github, branch);
  if (tip === null || (last?.merged_at && last.head.sha === tip)) return false;

  const { message, tree } = await github.get<{ readonly message: string; readonly tree: Sha }>(
    `git/commits/${tip}`,
  );
  return !message.includes(treeTrailer(tree));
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
  readonly merged_at: string | null;
  readonly head: Sha;
}

/** Returns the pull request that was opened last from a branch, or null. */
export async function lastPullRequest(
  github: GitHub,
  owner: string,
  branch: string,
): Promise<Pull | null> {
  const query = `state=all&sort=created&direction=desc&per_page=1&head=${encodeURIComponent(`${owner}:${branch}`)}`;
  const [last] = await github.get<Pull[]>(`pulls?${query}`);
  return last ?? null;
}

/**
 * Opens a pull request, and returns its number.
 * @throws DeployError E_GITHUB, E_GITHUB_FORBIDDEN
 */
export async function openPullRequest(
  github: GitHub,
  pull: PullRequestText & { readonly head: string; readonly base: string },
): Promise<number> {
  const opened = await github.post<Pull>('pulls', pull).catch(error => {
    if (!(error instanceof GitHubError) || error.status !== 403) throw error;
    throw new DeployError({
      ...error.problem,
      hint: `In the settings of the repository, under Actions, General, allow GitHub Actions to create pull requests. Or open it from the branch ${pull.head} yourself.`,
    });
  });

  return opened.number;
}
