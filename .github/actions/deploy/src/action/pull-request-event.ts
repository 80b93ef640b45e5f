import { readFile } from 'node:fs/promises';
import { decodeText } from '#compiler/base/decode-text.ts';
import { DeployError } from '../base/error.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import type { ProcessEnvironment } from '../remote/github/client.ts';
import { baseOfPullRequestMergeCommit } from '../remote/repository/compare-commits.ts';

export interface PullRequestEvent {
  /** Number of the pull request, or null. */
  readonly pullNumber: number | null;
  /** The hashes of the head and base commits; '' if the GitHub event does not name them. */
  readonly headCommit: string;
  readonly baseCommit: string;
  /** The names of the branches; '' without a pull request. */
  readonly headBranch: string;
  readonly baseBranch: string;
  readonly isFork: boolean;
}

/** @throws DeployError E_INPUT */
function parseEvent(saved: string | Uint8Array, file: string) {
  try {
    return JSON.parse(decodeText(saved));
  } catch {
    throw new DeployError({
      code: 'E_INPUT',
      message: `${escapeControlCharacters(file)}, which GITHUB_EVENT_PATH names, holds no JSON.`,
      hint: 'GitHub writes this file. Leave the variable out where no event of GitHub started the run.',
    });
  }
}

/** Reads the pull request's number and commits from GitHub's event payload. A merge queue event has no number. */
export async function readPullRequestEvent(env: ProcessEnvironment): Promise<PullRequestEvent> {
  const file = env['GITHUB_EVENT_PATH'];
  const event = file === undefined ? {} : parseEvent(await readFile(file).catch(() => '{}'), file);

  const number = event?.pull_request?.number;
  const stringOrEmpty = (value: unknown): string => (typeof value === 'string' ? value : '');
  return {
    pullNumber: Number.isInteger(number) ? number : null,
    headCommit: stringOrEmpty(event?.pull_request?.head?.sha ?? event?.merge_group?.head_sha),
    baseCommit: stringOrEmpty(event?.pull_request?.base?.sha ?? event?.merge_group?.base_sha),
    headBranch: stringOrEmpty(event?.pull_request?.head?.ref),
    baseBranch: stringOrEmpty(event?.pull_request?.base?.ref),
    isFork:
      event?.pull_request?.head?.repo?.full_name !== event?.pull_request?.base?.repo?.full_name,
  };
}

/**
 * Returns the commit to compare a pull request with; '' without one. Prefers the commit of main on which GitHub built its
 * test merge, because the base in the event payload is only as new as the last change to the pull request.
 * @param given the input `base`, which wins
 */
export const baseOfPullRequest = async (
  given: string,
  { headCommit, baseCommit }: PullRequestEvent,
): Promise<string> =>
  given || (await baseOfPullRequestMergeCommit(process.cwd(), headCommit)) || baseCommit;
