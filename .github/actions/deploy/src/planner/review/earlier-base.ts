import type { Review } from './review.ts';

/**
 * Returns the review of a change that a deploy refuses after the base commit, but accepts after an earlier one. The revert
 * of an upgrade that never ran is such a change. Only the deploy knows what the machines run, so the refusals are warnings.
 */
export function onlyFromEarlierCommit(refused: Review, accepted: Review, commit: string): Review {
  const short = commit.slice(0, 12);
  return {
    ...accepted,
    clusterName: refused.clusterName,
    headline: `is refused unless the machines still run an earlier commit, such as ${short}; then it ${accepted.headline}`,
    changesNothing: false,
    dangers: [
      ...refused.problems.map(
        ({ code, message, hint }) => `If the base commit is deployed: ${code} ${message} ${hint}`,
      ),
      ...accepted.dangers,
    ],
    settingChanges: refused.settingChanges,
    fileChanges: refused.fileChanges,
  };
}
