import { DeployError } from '../../base/error.ts';
import {
  fetchTokenAccount,
  type GitHub,
  type GitHubAuthor,
  GitHubError,
  matchesOwnGitHubAccount,
} from './client.ts';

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
  const comments = await github
    .list<Comment>(`issues/${pull}/comments`)
    .catch(rethrowAsOutdatedCommentError);
  const marked = comments.filter(comment => comment.body?.startsWith(marker) === true);
  if (marked.length === 0) return null;

  const isOwnAccount = matchesOwnGitHubAccount(await fetchTokenAccount(github));
  const ownComment = marked.find(comment => isOwnAccount(comment.user));
  if (ownComment === undefined) return null;
  if (ownComment.body === body) return 'unchanged';

  await github.patch(`issues/comments/${ownComment.id}`, { body }).catch(error => {
    throw oldPlanError('still shows the plan of an earlier commit', error);
  });
  return 'updated';
}

/**
 * Rethrows a failure to read a pull request's comments as E_OLD_PLAN, which warns that our comment may show an outdated
 * plan. A permission error is rethrown unchanged, because a token that cannot read comments has not written one.
 */
export function rethrowAsOutdatedCommentError(error: unknown): never {
  if (error instanceof GitHubError && error.problem.code === 'E_GITHUB_FORBIDDEN') throw error;
  throw oldPlanError('may still show the plan of an earlier commit', error);
}

function oldPlanError(state: string, error: unknown): unknown {
  if (!(error instanceof GitHubError)) return error;

  const { message, hint } = error.problem;
  return new DeployError({
    code: 'E_OLD_PLAN',
    step: 'github',
    message: `The comment on this pull request ${state}. ${message}`,
    hint: `The plan of this commit is in the job summary. ${hint}`,
  });
}

interface Issue {
  readonly number: number;
  readonly state: 'open' | 'closed';
  readonly title: string;
  readonly body: string | null;
  readonly user: GitHubAuthor | null;
  readonly labels: readonly { readonly name: string }[];
  /** Set for a pull request, which GitHub lists as an issue too. */
  readonly pull_request?: unknown;
}

export interface IssueText {
  readonly title: string;
  /** The issue's text. It must begin with the hidden marker by which `syncIssue` finds the issue again. */
  readonly body: string;
  /** A comment, and the text that records it. That text is written last, so a later run repeats a comment that failed. */
  readonly alert?: { readonly comment: string; readonly bodyAfter: string };
}

export type IssueSyncResult = 'opened' | 'updated' | 'unchanged' | 'reopened' | 'closed' | 'none';

/**
 * The label of the issue that reports differences from cluster.yaml, used to find it quickly among thousands. The issue
 * may lack the label, because a token may not be allowed to set labels, and a person may remove it.
 */
const LABEL = 'starrocks-drift';
/** The account under which a workflow's token writes. It is hard-coded because such a token cannot look itself up. */
const WORKFLOW_BOT = 'github-actions[bot]';

/**
 * Keeps one issue of ours up to date: finds it by its marker, opens it if there is something to report, and closes it
 * with a comment if not. Opens a closed issue again instead of writing a second one.
 * @param text returns the new text from the old one; null if all is well
 */
export async function syncIssue(
  github: GitHub,
  marker: string,
  text: (before: IssueText | null) => IssueText | null,
  farewell: string,
): Promise<IssueSyncResult> {
  const issue = await findOwnIssue(github, marker);
  const isOpen = issue?.state === 'open';
  const newText = text(isOpen ? { title: issue.title, body: issue.body ?? '' } : null);

  if (newText === null) {
    if (!isOpen) return 'none';
    await github.post(`issues/${issue.number}/comments`, { body: farewell });
    await github.patch(`issues/${issue.number}`, { state: 'closed', state_reason: 'completed' });
    return 'closed';
  }

  const { alert, ...content } = newText;
  const { number } = issue ?? (await github.post<Issue>('issues', { ...content, labels: [LABEL] }));
  const result = issue === undefined ? 'opened' : await updateIssue(github, issue, content);
  if (alert === undefined) return result;

  await github.post(`issues/${number}/comments`, { body: alert.comment });
  await github.patch(`issues/${number}`, { body: alert.bodyAfter });
  return result === 'unchanged' ? 'updated' : result;
}

/** Returns the text of the open issue with this marker; null if there is none. */
export async function readOpenIssueBody(github: GitHub, marker: string): Promise<string | null> {
  const issue = await findOwnIssue(github, marker);
  return issue?.state === 'open' ? issue.body : null;
}

async function updateIssue(
  github: GitHub,
  issue: Issue,
  newText: IssueText,
): Promise<IssueSyncResult> {
  const isOpen = issue.state === 'open';
  if (!issue.labels.some(({ name }) => name === LABEL)) {
    await github.post(`issues/${issue.number}/labels`, { labels: [LABEL] });
  }

  if (isOpen && issue.body === newText.body && issue.title === newText.title) return 'unchanged';
  await github.patch(`issues/${issue.number}`, { ...newText, state: 'open' });
  return isOpen ? 'updated' : 'reopened';
}

/**
 * Finds this tool's issue whose text begins with `marker`: the open one, or else the newest. Searches by label first,
 * then by author.
 */
async function findOwnIssue(github: GitHub, marker: string): Promise<Issue | undefined> {
  const account = await fetchTokenAccount(github);
  const isOwnAccount = matchesOwnGitHubAccount(account);
  const creator = encodeURIComponent(account?.login ?? WORKFLOW_BOT);

  for (const filter of [`labels=${LABEL}`, `creator=${creator}`]) {
    const issues = await github.list<Issue>(
      `issues?state=all&${filter}&sort=created&direction=asc`,
    );
    const ownIssues = issues.filter(
      issue =>
        issue.pull_request === undefined &&
        issue.body?.startsWith(marker) === true &&
        isOwnAccount(issue.user),
    );
    const ownIssue = ownIssues.find(issue => issue.state === 'open') ?? ownIssues.at(-1);
    if (ownIssue !== undefined) return ownIssue;
  }

  return undefined;
}
