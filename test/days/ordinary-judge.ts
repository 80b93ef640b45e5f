/** Judges whether a deploy has kept the promise of its review. It imports nothing of the program. */

/** How a command has ended. */
export interface Answer {
  readonly exitCode: number | null;
  /** The codes of all that it has refused, postponed or failed at. */
  readonly codes: readonly string[];
  /** `address service` of each node that has a step. */
  readonly nodes: readonly string[];
}

/** What Docker and SQL show. */
export interface Seen {
  /** When each container has started, by `address service`. */
  readonly starts: Readonly<Record<string, string>>;
  readonly clusterIds: readonly string[];
  /** `address follower`, `address observer` or `address backend` of each living member. */
  readonly members: readonly string[];
}

export interface Evidence {
  readonly review: Answer;
  readonly deploy: Answer;
  /** A plan after the deploy. */
  readonly plan: Answer;
  readonly before: Seen;
  readonly after: Seen;
  /** The members that the changed cluster.yaml declares. */
  readonly declared: readonly string[];
  /** Acknowledged rows that are gone or doubled, and rows that nobody has sent. */
  readonly wrongRows: readonly string[];
}

export interface Breach {
  readonly kind: 'lost-rows' | 'second-cluster' | 'other-answer' | 'unnamed-restart' | 'work-left' | 'other-members';
  readonly why: string;
}

const listed = (names: readonly string[]): string => [...new Set(names)].sort().join(', ') || 'none';

/** Returns the worst breach; null if the promise was kept. */
export function judgeOrdinaryDay({
  review,
  deploy,
  plan,
  before,
  after,
  declared,
  wrongRows,
}: Evidence): Breach | null {
  if (wrongRows.length > 0) return { kind: 'lost-rows', why: listed(wrongRows) };
  if (listed(before.clusterIds) !== listed(after.clusterIds))
    return { kind: 'second-cluster', why: `${listed(before.clusterIds)} became ${listed(after.clusterIds)}` };
  const isPromised = review.codes.length === 0;
  if (listed(review.codes) !== listed(deploy.codes) || isPromised !== (deploy.exitCode === 0)) {
    const why = `the review has the codes ${listed(review.codes)}; the deploy has ${listed(deploy.codes)}, and ends with ${deploy.exitCode}`;
    return { kind: 'other-answer', why };
  }
  const unnamed = Object.keys(before.starts).filter(
    node => before.starts[node] !== after.starts[node] && !review.nodes.includes(node),
  );
  if (unnamed.length > 0) return { kind: 'unnamed-restart', why: listed(unnamed) };
  if (!isPromised) return null;
  if (plan.exitCode !== 0 || plan.nodes.length > 0)
    return {
      kind: 'work-left',
      why: `a second plan ends with ${plan.exitCode}: ${listed([...plan.codes, ...plan.nodes])}`,
    };
  return listed(after.members) === listed(declared)
    ? null
    : { kind: 'other-members', why: `${listed(after.members)} instead of ${listed(declared)}` };
}
