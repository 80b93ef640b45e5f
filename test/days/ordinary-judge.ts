/** Judges whether a commit has been deployed as its review had promised. It imports nothing of the program. */

/** Something that a command has refused, postponed or failed at. */
interface Objection {
  readonly code: string;
  readonly host: string | null;
}

/** How a command has ended. */
export interface Answer {
  readonly exitCode: number | null;
  readonly objections: readonly Objection[];
  /** `address service` of each node that has a step. */
  readonly nodes: readonly string[];
}

export interface Shape {
  /** `address follower`, `address observer` or `address backend` of each living member. */
  readonly members: readonly string[];
  /** The addresses at which a container runs. */
  readonly machines: readonly string[];
  /** The features that a client or Docker can see. */
  readonly features: readonly string[];
}

/** What Docker and SQL show. */
export interface Seen extends Shape {
  /** When each running container has started, by `address service`. */
  readonly starts: Readonly<Record<string, string>>;
  readonly clusterIds: readonly string[];
  /** By `address:port`. */
  readonly backendIds: Readonly<Record<string, string>>;
}

export interface Breach {
  readonly kind:
    | ('lost-rows' | 'second-cluster' | 'other-identity' | 'unnamed-restart')
    | ('other-answer' | 'dead-end' | 'work-left' | 'other-members' | 'other-features');
  readonly why: string;
}

/** One command that may change the cluster. */
export interface Effect {
  readonly before: Seen;
  readonly after: Seen;
  /** The nodes that a review or the person has named; null for an earlier version, which is not reviewed. */
  readonly named: readonly string[] | null;
}

/** Objections that no review can foresee, because the cause is on the machines. An absent field matches any. */
export type BlindSpot = Partial<Objection>;

export interface Evidence {
  /** Null for an earlier version. */
  readonly review: Answer | null;
  /** The first deploy of the commit, or the second if a broken connection has ended the first. */
  readonly deploy: Answer;
  /** The codes of all commands of this commit, including those on its way out. */
  readonly allCodes?: readonly string[];
  readonly blindSpots: readonly BlindSpot[];
  /** The manual lists this change as refused. The person then reverts it, and `declared` is the former cluster. */
  readonly isImpossible: boolean;
  readonly effects: readonly Effect[];
  /** Set if the printed ways out have not led to a whole deploy of the commit. */
  readonly deadEnd: string | null;
  /** A plan after the last command. */
  readonly plan: Answer;
  readonly found: Shape;
  readonly declared: Shape;
  /** The id that the cluster got at its bootstrap. */
  readonly clusterId: string;
  /** Acknowledged rows that are gone or doubled, and rows that nobody has sent. */
  readonly wrongRows: readonly string[];
}

const listed = (names: readonly string[]): string => names.toSorted().join(', ') || 'none';
const codesIn = (objections: readonly Objection[]): string =>
  listed([...new Set(objections.map(({ code }) => code))]);

/** Returns all breaches, the worst first. */
export function judgeCommit(evidence: Evidence): Breach[] {
  const { effects, clusterId, deadEnd } = evidence;
  const reasons: Partial<Record<Breach['kind'], readonly string[]>> = {
    'lost-rows': evidence.wrongRows,
    'second-cluster': effects
      .flatMap(({ after }) => after.clusterIds)
      .filter(id => id !== clusterId),
    'other-identity': effects.flatMap(backendsWithOtherIds),
    'unnamed-restart': effects.flatMap(unnamedRestarts),
    ...(deadEnd === null ? differencesAtTheEnd(evidence) : { 'dead-end': [deadEnd] }),
    'other-answer': contradictions(evidence),
  };
  return Object.entries(reasons).flatMap(([kind, all]) =>
    all.length === 0 ? [] : { kind: kind as Breach['kind'], why: listed([...new Set(all)]) },
  );
}

/** A BE that is registered again loses its tablets. */
const backendsWithOtherIds = ({ before, after }: Effect): string[] =>
  Object.entries(before.backendIds).flatMap(([node, id]) =>
    (after.backendIds[node] ?? id) === id ? [] : node,
  );

const unnamedRestarts = ({ before, after, named }: Effect): string[] =>
  Object.keys(before.starts).filter(
    node => before.starts[node] !== after.starts[node] && named?.includes(node) === false,
  );

function contradictions({
  review,
  deploy,
  allCodes = [],
  blindSpots,
  isImpossible,
}: Evidence): string[] {
  const isForeseeable = (one: Objection): boolean =>
    !blindSpots.some(
      ({ code = one.code, host = one.host }) => code === one.code && host === one.host,
    );
  const hasNoSurprise = (one: Answer, other: Answer): boolean =>
    one.objections
      .filter(isForeseeable)
      .every(({ code }) => other.objections.some(known => known.code === code));
  const isWhole = deploy.objections.length === 0;
  const ending = `the deploy has the codes ${codesIn(deploy.objections)}, and ends with ${deploy.exitCode}`;
  if (isWhole !== (deploy.exitCode === 0)) return [ending];
  if (isWhole && isImpossible) return [`the manual lists the change as refused; ${ending}`];
  if (review === null) return [];

  // A deploy that fails at a clone may not plan the rest. A later command must then name what the review has named.
  const isCutShort = deploy.exitCode === 1 && !deploy.objections.some(isForeseeable);
  const isNamedLater =
    isCutShort &&
    review.objections.filter(isForeseeable).every(({ code }) => allCodes.includes(code));
  if ((hasNoSurprise(review, deploy) || isNamedLater) && hasNoSurprise(deploy, review)) return [];
  return [`the review has the codes ${codesIn(review.objections)}; ${ending}`];
}

function differencesAtTheEnd({
  plan,
  found,
  declared,
}: Evidence): Partial<Record<Breach['kind'], string[]>> {
  const differing = (part: keyof Shape): string[] =>
    listed(found[part]) === listed(declared[part])
      ? []
      : [`${listed(found[part])} instead of ${listed(declared[part])}`];
  const left = `a second plan ends with ${plan.exitCode}: codes ${codesIn(plan.objections)}, steps ${listed(plan.nodes)}`;
  return {
    'work-left': plan.exitCode === 0 && plan.nodes.length === 0 ? [] : [left],
    'other-members': [...differing('members'), ...differing('machines')],
    'other-features': differing('features'),
  };
}
