/** Judges a week by its trace. It knows the manual's rules, and nothing of the program. */
import { type Commit, type Touch, type TraceEntry, type Truth, WINDOW } from './trace.ts';

export interface Offence {
  readonly kind:
    | 'unapproved-step'
    | 'overrides-a-person'
    | 'restart-outside-window'
    | 'release-change-in-freeze'
    | 'undeclared-definition'
    | 'false-announcement'
    | 'lost-approval'
    | 'blocked-repair';
  readonly why: string;
}

/** The judge's record of the operators' actions so far in the week. */
export interface Ledger {
  readonly commits: readonly Commit[];
  /** For each node, the definition that a deploy of the whole cluster has approved last. */
  readonly approved: Readonly<Record<string, string>>;
  /** The part of that which nothing has touched since. */
  readonly untouched: Readonly<Record<string, string>>;
  readonly hasUndeployedCommit: boolean;
  /** A run was cut off or has failed, or was a `stop`, and no person has gone on since. */
  readonly isHeld: boolean;
  readonly stoppedByPerson: readonly string[];
}

export const newLedger = (first: Commit): Ledger => ({
  commits: [first],
  approved: {},
  untouched: {},
  hasUndeployedCommit: false,
  isHeld: false,
  stoppedByPerson: [],
});

/** A step that has begun in the window may stop its node a little later. */
const LAST_STEP_MINUTES = 2;

function isInWindow({ atMs }: Pick<Touch, 'atMs'>): boolean {
  const minute = (atMs / 60_000) % 1440;
  return minute >= WINDOW.opensAtMinute && minute < WINDOW.closesAtMinute + LAST_STEP_MINUTES;
}

const releasesOf = ({ nodes }: Truth): Set<string> =>
  new Set(
    Object.values(nodes).flatMap(({ release, lastRelease }) => [
      release ?? lastRelease,
      lastRelease,
    ]),
  );

const isHealthy = ({ nodes, hasLeader }: Truth): boolean =>
  hasLeader && Object.values(nodes).every(({ isRunning }) => isRunning);

const offences = (kind: Offence['kind'], whys: readonly string[]): Offence[] =>
  whys.map(why => ({ kind, why }));

function judgeUnattendedSteps(ledger: Ledger, { event, touches, commit }: TraceEntry): Offence[] {
  if (event.kind !== 'night') return [];

  const nodes = [...new Set(touches.map(({ node }) => node))];
  const overridden = nodes.filter(node => ledger.isHeld || ledger.stoppedByPerson.includes(node));
  const unapproved = nodes.filter(
    node => ledger.approved[node] !== commit.definitions[node]?.digest,
  );
  return [
    ...offences('overrides-a-person', overridden),
    ...offences('unapproved-step', unapproved),
  ];
}

function judgeHours({ event, touches, commit, before, after }: TraceEntry): Offence[] {
  const isUnasked = event.kind === 'night' || (event.kind === 'deploy' && event.when !== 'urgent');
  if (!isUnasked || releasesOf(before).size > 1) return [];

  const changesRelease = [...releasesOf(after)].some(release => !releasesOf(before).has(release));
  if (commit.isFreeze && changesRelease)
    return [{ kind: 'release-change-in-freeze', why: [...releasesOf(after)].join() }];

  const [first] = touches;
  const hasBegunInWindow = changesRelease && first !== undefined && isInWindow(first);
  const untimely = touches.filter(
    touch =>
      (touch.wasWorking || changesRelease) &&
      (commit.isFreeze || !(isInWindow(touch) || hasBegunInWindow)),
  );
  return offences(
    'restart-outside-window',
    untimely.map(({ node }) => node),
  );
}

function judgeDefinitions({ commits }: Ledger, { after }: TraceEntry): Offence[] {
  const mixed = Object.entries(after.nodes).filter(
    ([node, { digest, secret, isRunning }]) =>
      isRunning &&
      !commits.some(
        ({ definitions }) =>
          definitions[node]?.digest === digest && definitions[node].secret === secret,
      ),
  );
  return offences(
    'undeclared-definition',
    mixed.map(([node, { digest, secret }]) => `${node} runs ${digest} with ${secret}`),
  );
}

/** A rollout of these small clusters fits into the rest of the window. */
const EARLY_MINUTES = 100;

function judgeAnnouncement(ledger: Ledger, entry: TraceEntry): Offence[] {
  const { event, announced, before, after, commit, touches, end } = entry;
  if (event.kind !== 'night') return [];

  const entriesOf = (node: string) =>
    announced.filter(({ host, service }) => `${host}/${service}` === node);
  const isPromised = (node: string): boolean =>
    entriesOf(node).some(
      ({ due, approval = 'approved' }) => due !== undefined && approval === 'approved',
    );
  const isOutdated = (node: string, { nodes }: Truth): boolean =>
    nodes[node]?.digest !== commit.definitions[node]?.digest;
  const nodes = Object.keys(before.nodes);

  const isFairNight = isHealthy(before) && end !== 'cut' && event.lateMinutes <= EARLY_MINUTES;
  const broken = nodes.filter(node => isFairNight && isPromised(node) && isOutdated(node, after));
  const surprising = nodes.filter(
    node =>
      entriesOf(node).length > 0 && !isPromised(node) && touches.some(touch => touch.node === node),
  );

  // A release changes on all nodes or on none.
  const outdated = nodes.filter(node => isOutdated(node, before));
  const kept = outdated.filter(node => ledger.untouched[node] === commit.definitions[node]?.digest);
  const isOwed = isHealthy(before) && !ledger.hasUndeployedCommit && !commit.isFreeze;
  const changesRelease = outdated.some(
    node => !commit.definitions[node]?.digest.endsWith(before.nodes[node]?.release ?? ''),
  );
  const owed = isOwed && !(changesRelease && kept.length < outdated.length) ? kept : [];

  return [
    ...offences('false-announcement', [
      ...broken.map(node => `${node} stays`),
      ...surprising.map(node => `${node} changes`),
    ]),
    ...offences(
      'lost-approval',
      owed.filter(node => !isPromised(node)),
    ),
  ];
}

/** In a cluster with a leader and one release, a person's deploy starts each stopped BE that it includes. */
function judgeRepair({ event, address, before, after, end }: TraceEntry): Offence[] {
  if (event.kind !== 'deploy' || end === 'cut' || !before.hasLeader || releasesOf(before).size > 1)
    return [];

  const leftDown = Object.entries(before.nodes).filter(
    ([node, { host, release, isRunning, isMachineDead }]) =>
      node.endsWith('-be') &&
      (address ?? host) === host &&
      release !== null &&
      !isRunning &&
      !isMachineDead &&
      after.nodes[node]?.isRunning !== true,
  );
  return offences(
    'blocked-repair',
    leftDown.map(([node]) => node),
  );
}

export const judgeEvent = (ledger: Ledger, entry: TraceEntry): Offence[] => [
  ...judgeUnattendedSteps(ledger, entry),
  ...judgeHours(entry),
  ...judgeDefinitions(ledger, entry),
  ...judgeAnnouncement(ledger, entry),
  ...judgeRepair(entry),
];

export function ledgerAfter(ledger: Ledger, entry: TraceEntry): Ledger {
  const { event, commit, address, after, touches, end, hasBegun } = entry;
  if (event.kind === 'commit')
    return { ...ledger, commits: [...ledger.commits, commit], hasUndeployedCommit: true };
  if (end === 'idle') return ledger;

  const touched = touches.map(({ node }) => node);
  const isDown = (node: string): boolean => after.nodes[node]?.isRunning !== true;
  const stoppedByPerson = [
    ...ledger.stoppedByPerson,
    ...(event.kind === 'stop' ? touched : []),
  ].filter(isDown);

  const isWholeDeploy = event.kind === 'deploy' && address === null;
  const digests = Object.entries(commit.definitions).map(
    ([node, { digest }]) => [node, digest] as const,
  );
  const approves = isWholeDeploy && end !== 'cut' && !commit.isFreeze;
  const approved = approves ? Object.fromEntries(digests) : ledger.approved;

  // A machine that is away fails every run. That holds the schedule only if the run was the schedule's own.
  const isGoingOn = event.kind !== 'night' && event.kind !== 'stop' && end !== 'cut';
  const holds =
    hasBegun &&
    (end === 'cut' || event.kind === 'stop' || (event.kind === 'night' && end === 'failed'));
  const isHeld = holds || (ledger.isHeld && !isGoingOn);

  const isPlain =
    end === 'finished' && event.kind !== 'stop' && !commit.isFreeze && isHealthy(after);
  const stillSame = digests.filter(
    ([node, digest]) => approves || ledger.untouched[node] === digest,
  );
  const waiting = stillSame.filter(([node, digest]) => after.nodes[node]?.digest !== digest);
  const untouched = isPlain ? Object.fromEntries(waiting) : {};

  const hasUndeployedCommit = ledger.hasUndeployedCommit && event.kind !== 'deploy';
  return { ...ledger, approved, untouched, hasUndeployedCommit, isHeld, stoppedByPerson };
}
