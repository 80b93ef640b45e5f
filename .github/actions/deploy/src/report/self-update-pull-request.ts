import type { Review } from '../planner/review/review.ts';
import { codeFence, escapeMarkdown, GITHUB_TEXT_LIMIT } from './markdown.ts';
import { planComment } from './plan-comment.ts';

export interface SelfUpdateDetails {
  readonly fromVersion: string;
  readonly toVersion: string;
  /** The changelog between the two releases. */
  readonly changelog: string;
  readonly releaseSource: string;
  readonly checksumSentence: string;
  /** A patch for each workflow that a person has to change. */
  readonly workflowPatches: readonly string[];
  /** For each cluster of the repository, what a deploy with the new release would do. */
  readonly reviews: readonly Review[];
  readonly baseCommit: string;
}

export const selfUpdatePullRequestTitle = (to: string): string => `Update starrocks-ha to ${to}`;

/**
 * Renders the pull request of an update: what is new, what a person has to do, and what a deploy of it would restart.
 */
export function selfUpdatePullRequestBody({
  fromVersion,
  toVersion,
  changelog,
  releaseSource,
  checksumSentence,
  workflowPatches,
  reviews,
  baseCommit,
}: SelfUpdateDetails): string {
  const workflowSection =
    workflowPatches.length === 0
      ? []
      : [
          '### Workflows that you change yourself',
          '',
          'GitHub does not let a workflow change workflows. Commit these lines to this branch:',
          '',
          ...workflowPatches.flatMap(patch => [...codeFence(patch.split('\n'), 'diff'), '']),
        ];

  const head = [
    `This updates the program that deploys this repository from ${fromVersion} to ${toVersion}. What a deploy of it does:`,
    '',
    ...reviews.map(
      ({ clusterName, headline }) =>
        `- ${escapeMarkdown(clusterName)}: **${escapeMarkdown(headline)}**`,
    ),
    '',
    'Its workflow runs wait until somebody approves them, because a workflow has opened this pull request.',
    '',
    `<sub>From ${escapeMarkdown(releaseSource)}: ${escapeMarkdown(checksumSentence)}.</sub>`,
    '',
    ...(changelog === '' ? [] : [changelog.replace(/^## /gm, '### '), '']),
    ...workflowSection,
    '',
  ].join('\n');

  const room = Math.floor((GITHUB_TEXT_LIMIT - Buffer.byteLength(head)) / reviews.length);
  return [
    head,
    ...reviews.map(review => planComment(review, { commit: '', baseCommit }, room)),
  ].join('');
}
