import { DeployError } from '../../base/error.ts';
import { fetchTokenAccount, type GitHub, type GitHubAuthor, GitHubError, matchesOwnGitHubAccount } from './client.ts';

interface Comment {
  readonly id: number;
  readonly body: string | null;
  readonly user: GitHubAuthor | null;
}

export type CommentUpsertResult = 'created' | 'updated' | 'unchanged';

/**
 * Creates our one comment on a pull request, or updates it in place. If there are several, updates the oldest.
 * @param body text that begins with the marker
 * @throws GitHubError if there is no comment of ours and none could be written; DeployError E_OLD_PLAN if an earlier
 * comment could not be updated
 */
export async function upsertComment(
  github: GitHub,
  pull: number,
  marker: string,
  body: string,
): Promise<CommentUpsertResult> {
  const updated = await updateComment(github, pull, marker, body);
  if (updated !== null) return updated;
  await github.post(`issues/${pull}/comments`, { body });
  return 'created';
}

/** Updates our comment on a pull request. Returns null, and creates none, if it does not exist. */
export async function updateComment(
  github: GitHub,
  pull: number,
  marker: string,
  body: string,
): Promise<'updated' | 'unchanged' | null> {
  const all = await github.list<Comment>(`issues/${pull}/comments`).catch(rethrowAsOutdatedCommentError);
  const marked = all.filter(comment => comment.body?.startsWith(marker) === true);
  const ours = marked.length === 0 ? () => false : matchesOwnGitHubAccount(await fetchTokenAccount(github));
  const [there] = marked.filter(comment => ours(comment.user));
  if (there === undefined) return null;
  if (there.body === body) return 'unchanged';
  await github.patch(`issues/comments/${there.id}`, { body }).catch(error => {
    throw oldPlan('still shows the plan of an earlier commit', error);
  });
  return 'updated';
}

/**
 * Rethrows a failure to read a pull request's comments as E_OLD_PLAN, which warns that our comment may show an outdated
 * plan. A permission error is rethrown unchanged, because a token that cannot read comments has not written one.
 */
export function rethrowAsOutdatedCommentError(error: unknown): never {
  if (error instanceof GitHubError && error.problem.code === 'E_GITHUB_FORBIDDEN') throw error;
  throw oldPlan('may still show the plan of an earlier commit', error);
}

function oldPlan(what: string, error: unknown): unknown {
  if (!(error instanceof GitHubError)) return error;
  const { message, hint } = error.problem;
  return new DeployError({
    code: 'E_OLD_PLAN',
    step: 'github',
    message: `The comment on this pull request ${what}. ${message}`,
    hint: `The plan of this commit is in the job summary. ${hint}`,
  });
}
