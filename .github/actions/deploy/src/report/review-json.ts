import type { Review } from '../planner/review/review.ts';
import { toWaveReport } from './phases.ts';
import type { PrivilegedChanges } from './privileged-changes.ts';
import type { RunOutcome } from './run-report.ts';

export function outcomeOfReview({ problems, changesNothing }: Review): RunOutcome {
  if (problems.length > 0) return 'refused';
  return changesNothing ? 'unchanged' : 'differs';
}

interface ReviewedFiles {
  /** The commit that the machines are assumed to run. */
  readonly base: string;
  /** generated/ is not what cluster.yaml compiles to, so a deploy would refuse it. */
  readonly isStale: boolean;
  readonly privileged: PrivilegedChanges;
}

/** Returns the output of `review --json`. A field that `plan --json` has too means the same in both. */
export function reviewJson(review: Review, { base, isStale, privileged }: ReviewedFiles): string {
  const fields = {
    format: 1,
    mode: 'review',
    cluster: review.clusterName,
    base,
    outcome: outcomeOfReview(review),
    headline: review.headline,
    stale: isStale,
    plan_digest: review.planDigest,
    waves: review.waves.map(toWaveReport),
    problems: review.problems,
    waiting: review.postponed,
    dangers: review.dangers,
    settings: review.settingChanges.map(({ name, hosts, oldValue, newValue }) => ({
      name,
      hosts,
      from: oldValue,
      to: newValue,
    })),
    files: review.fileChanges,
    privileged_files: [
      ...(privileged.program === null ? [] : [privileged.program.path]),
      ...privileged.paths,
    ],
  };
  return `${JSON.stringify(fields, null, 2)}\n`;
}
