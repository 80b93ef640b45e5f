/*
 * Compares one node of a canary with the other nodes of its kind. It is "worse" only by a wide margin, and only if
 * neither chance, nor the age of the counters, nor one other node with the same trouble explains the difference.
 */
import { plural } from '#compiler/base/message-text.ts';
import { type CanaryRating, formatCount } from '#compiler/health/health-check.ts';
import type { FailureCount, NodeFigures, ProcessFigures } from './canary-types.ts';

export interface CanaryFinding {
  readonly verdict: Exclude<CanaryRating, 'no-difference'>;
  /** Completes a sentence that begins with the node. */
  readonly predicate: string;
}

/** A figure must be more than this many times that of each other node. */
const MARGIN = 2;

/** One crash may be the work of one large query. */
const REPEATED_CRASHES = 2;

/** Failures come in bursts, as when a node restarts. Fewer than these may be a single one. */
const NOTABLE_FAILURES = { count: 20, share: 0.01 };

/** How often a node that is just at the margin may count as worse. */
const FALSE_ALARM_CHANCE = 0.001;

/** Below these, a node is in no trouble, however low the others are. */
const NOTABLE_VERSIONS = 200;
const NOTABLE_MEMORY_PERCENT = 50;

/** After a start, a node gets all the versions that it has missed at once, and must compact them first. */
const CATCH_UP_SECONDS = 600;

/**
 * An idle cluster runs some queries and loads too, for StarRocks' statistics and histories, and for `status`. Each FE
 * also sends two DELETEs a minute (PredicateColumnsStorage.vacuum), and a BE may count each as a query and as a load.
 */
const ENOUGH_WORK = { count: 100, idlePerMinute: 5, idlePerMinuteAndFrontend: 5 };

const worse = (predicate: string): CanaryFinding[] => [{ verdict: 'worse', predicate }];
const undecided = (predicate: string): CanaryFinding[] => [
  { verdict: 'too-little-work', predicate },
];

/** Returns [] if the node has done enough work, and shows no difference. */
export function compareWithOthers(
  canary: NodeFigures,
  others: readonly NodeFigures[],
  frontendCount: number,
): CanaryFinding[] {
  const crashes = compareCrashes(canary, others);
  if (!canary.process.known)
    return [
      ...crashes,
      { verdict: 'unknown', predicate: `was not read: ${canary.process.reason}` },
    ];
  if (others.length === 0) return [...crashes, ...undecided('has no other node of its kind')];

  const own = canary.process.value;
  const peers = others.flatMap(({ process }) => (process.known ? process.value : []));
  if (peers.length === 0)
    return [...crashes, { verdict: 'unknown', predicate: 'has no other node that could be read' }];

  return [
    ...crashes,
    ...(['queries', 'loads', 'compactions'] as const).flatMap(work =>
      compareFailures(
        work,
        own[work],
        peers.map(peer => peer[work]),
      ),
    ),
    ...compareVersions(own, peers),
    ...compareMemory(own, peers),
    ...checkWork(own, frontendCount),
  ];
}

function compareCrashes({ crashes }: NodeFigures, others: readonly NodeFigures[]): CanaryFinding[] {
  const most = Math.max(0, ...others.map(other => other.crashes ?? 0));
  if (crashes === null || crashes <= most) return [];

  const predicate = `has crashed ${plural(crashes, 'time')}, and ${most === 0 ? 'no other node has' : `another at most ${plural(most, 'time')}`}`;
  return crashes >= REPEATED_CRASHES && crashes > MARGIN * most
    ? worse(predicate)
    : undecided(predicate);
}

const shareOf = ({ failed, total }: FailureCount): number => (total === 0 ? 0 : failed / total);

/**
 * The counters of another node may be months older than the canary's, and the trouble may be new to all nodes. So this
 * assumes the worst of each: that all its failures fell into as much work as the canary has done.
 */
function compareFailures(
  work: string,
  own: FailureCount,
  peers: readonly FailureCount[],
): CanaryFinding[] {
  const exceeds = (counts: readonly FailureCount[]): boolean =>
    counts.every(count => shareOf(own) > MARGIN * shareOf(count));
  if (shareOf(own) < NOTABLE_FAILURES.share || !exceeds(peers)) return [];

  const atWorst = peers.map(({ failed, total }) => ({ failed, total: Math.min(total, own.total) }));
  const isCertain =
    own.failed >= NOTABLE_FAILURES.count &&
    exceeds(atWorst) &&
    chanceOfSoManyFailures(own, sumOfCounts(atWorst)) < FALSE_ALARM_CHANCE;

  const predicate = `has failed ${formatCount(own.failed)} of ${formatCount(own.total)} ${work}`;
  return isCertain
    ? worse(
        `${predicate}, and another at most ${formatCount(Math.max(...peers.map(({ failed }) => failed)))}`,
      )
    : undecided(`${predicate}, which may be chance, or new to all nodes`);
}

export const sumOfCounts = (counts: readonly FailureCount[]): FailureCount => ({
  failed: counts.reduce((sum, { failed }) => sum + failed, 0),
  total: counts.reduce((sum, { total }) => sum + total, 0),
});

/**
 * Returns an upper limit for the chance that so many of all failures fall to a node that fails `MARGIN` times as often
 * as the others. Its part of them is binomial, and this is the Chernoff bound of that distribution's tail.
 */
function chanceOfSoManyFailures(own: FailureCount, others: FailureCount): number {
  const expectedPart = (MARGIN * own.total) / (MARGIN * own.total + others.total);
  const all = own.failed + others.failed;
  if (own.failed <= expectedPart * all) return 1;

  const surprise = (seen: number, part: number): number =>
    seen === 0 ? 0 : seen * Math.log(seen / (part * all));
  return Math.exp(-surprise(own.failed, expectedPart) - surprise(others.failed, 1 - expectedPart));
}

function compareVersions(own: ProcessFigures, peers: readonly ProcessFigures[]): CanaryFinding[] {
  const versions = own.tablet_versions;
  const most = Math.max(...peers.map(({ tablet_versions }) => tablet_versions));
  if (versions < NOTABLE_VERSIONS || versions <= MARGIN * most) return [];

  const predicate = `has ${formatCount(versions)} versions of a tablet to compact`;
  return own.up_seconds >= CATCH_UP_SECONDS
    ? worse(`${predicate}, and another at most ${formatCount(most)}`)
    : undecided(`${predicate}, but has only just started`);
}

function compareMemory(own: ProcessFigures, peers: readonly ProcessFigures[]): CanaryFinding[] {
  const percent = own.memory_percent;
  const most = Math.max(...peers.map(({ memory_percent }) => memory_percent));
  if (percent < NOTABLE_MEMORY_PERCENT || percent <= MARGIN * most) return [];

  return worse(
    `holds ${percent} % of its memory beside caches and running work, and another at most ${most} %`,
  );
}

function checkWork(
  { queries, loads, up_seconds }: ProcessFigures,
  frontendCount: number,
): CanaryFinding[] {
  const done = queries.total + loads.total;
  const idlePerMinute =
    ENOUGH_WORK.idlePerMinute + ENOUGH_WORK.idlePerMinuteAndFrontend * frontendCount;
  const ofClients = Math.max(0, done - Math.floor((idlePerMinute * up_seconds) / 60));
  return ofClients >= ENOUGH_WORK.count
    ? []
    : undecided(
        `has run about ${ofClients} of the ${ENOUGH_WORK.count} queries and loads of clients that a verdict needs`,
      );
}
