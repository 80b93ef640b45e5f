import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList, joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  command,
  DEPLOY,
  manualWay,
  phrase,
  type RemedyPhrase,
  way,
  worded,
  yamlKey,
  yamlLine,
} from '#compiler/base/way-out.ts';
import { seriesOf } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle, isOverruled } from '#compiler/releases/upgrade-path.ts';
import {
  concernsCanary,
  declaredReleaseOf,
  isNeededForReleaseChange,
  nodeNeedsDowngrade,
  runningCanary,
} from '../../world/canary/canary.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  frontendRoleDiffers,
} from '../../world/cluster-view.ts';
import { foldersMovedByHand, pendingDataMoves } from '../../world/disks/data-moves.ts';
import { adviceForAbsentMachine } from '../../world/nodes/node-advice.ts';
import {
  awaitsFirstHeartbeat,
  isAnswering,
  isCrashLooping,
  isDownOrDead,
  isFrontendWithoutMetadata,
} from '../../world/nodes/node-state.ts';
import { canElectLeaderWithout } from '../../world/nodes/quorum.ts';
import { isMajorityLost } from '../../world/recovery/lost-majority.ts';
import { votesByMetadata } from '../../world/recovery/surviving-metadata.ts';
import { placeOfNode, planProblem, type Refusal } from '../../world/refusal.ts';
import {
  adviceToFinishUpgrade,
  newestReleaseEverRun,
  obstacleToLoading,
  setRelease,
  whyReleaseCannotLoadMetadata,
} from '../../world/releases/metadata-writer.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import { promotionProblems } from '../canary/canary-promotion.ts';
import { postponeChanges, type Rule } from '../rule.ts';
import { lakeFormatObstacle } from './lake-formats.ts';
import type { VersionChange } from './release-turns.ts';
import {
  isNewerThanDeclared,
  nodesOfOtherRelease,
  otherReleasesOf,
  pendingVersionChange,
  rollsBackByRejoining,
  waitingVersionChange,
} from './release-turns.ts';
import { DELETE_CANARY, undoReleaseChange } from './undo-release-change.ts';

/** Returns all reasons why the release cannot change now; [] if it can. */
export function versionProblems(view: ClusterView): Refusal[] {
  const change = pendingVersionChange(view);
  // A lost majority must be recovered first, whatever the release.
  if (change === null || isMajorityLost(view)) return [];

  const mixedReleases = mixedReleasesProblem(view, change);
  if (mixedReleases !== null) return [mixedReleases];

  // A change that waits blocks no repair. But a new role or a move would give a node that is down the new release.
  if (waitingVersionChange(view) !== null)
    return [...pathProblems(view), ...otherChangeProblems(view, change, ['role', 'move'])];

  return [
    ...pathProblems(view),
    ...coverageProblems(view, change),
    ...otherChangeProblems(view, change),
    ...promotionProblems(view),
  ];
}

const coverageProblems = (view: ClusterView, change: VersionChange): Refusal[] => [
  ...partialRunProblems(view, change),
  ...absentMachineProblems(view, change),
];

/** Says why a release change waits although the window is open: this run does not have the whole cluster. */
export const postponeUncoveredReleaseChangeRule: Rule = view => {
  const change = view.request.isWindowClosed === true ? null : waitingVersionChange(view);
  const problems = change === null ? [] : coverageProblems(view, change);
  return problems.length === 0 ? null : postponeChanges(problems);
};

/** Refuses a downgrade of the FEs while a BE needs an upgrade, because the two directions have opposite orders. */
function mixedReleasesProblem(
  view: ClusterView,
  { direction, fromRelease }: VersionChange,
): Refusal | null {
  const { version } = view.desired;
  const olderBackend = nodesOfOtherRelease(view, view.backends).find(
    node => !isNewerThanDeclared(view, releaseAt(node) ?? version),
  );
  if (direction !== 'downgrade' || olderBackend === undefined) return null;

  return planProblem(
    'E_VERSION_MIXED',
    olderBackend.host.address,
    `cluster.yaml says ${version}; an FE runs ${fromRelease}, and ${olderBackend.key} runs ${releaseAt(olderBackend)}.`,
    way`${setRelease(fromRelease)}, and ${DEPLOY} that first.`,
  );
}

function partialRunProblems(
  { request }: ClusterView,
  { fromRelease, toRelease, direction, isOfCanaryOnly }: VersionChange,
): Refusal[] {
  const coversWholeCluster = request.hosts === null && request.service === null;
  if (coversWholeCluster) return [];

  const message = isOfCanaryOnly
    ? `Only the canary changes from ${fromRelease} to ${toRelease}, but that deploy must cover all machines.`
    : `The change from ${fromRelease} to ${toRelease} must cover all machines, not only some of them.`;
  const advice = anyOf(
    way`${DEPLOY} to all hosts and services.`,
    direction === 'upgrade' && !isOfCanaryOnly
      ? 'To try a release on some BEs first, declare it as `starrocks.canary`.'
      : null,
  );
  return [planProblem('E_VERSION_PART', null, message, advice)];
}

function absentMachineProblems(
  view: ClusterView,
  { fromRelease, toRelease }: VersionChange,
): Refusal[] {
  const neededHosts = view.desired.hosts.filter(host =>
    isNeededForReleaseChange(view, host.address),
  );
  const absentHosts = neededHosts.filter(host => view.world.hosts[host.address]?.known !== true);
  const needed =
    neededHosts.length === view.desired.hosts.length ? 'every machine' : "the canary's machines";

  return absentHosts.map(host =>
    planProblem(
      'E_VERSION_AWAY',
      host.address,
      `The change from ${fromRelease} to ${toRelease} needs ${needed}, but ${host.address} cannot be checked: ${whyMachineIsUnseen(view, host.address)}.`,
      anyOf(adviceForAbsentMachine(host, view), adviceForNodesLeftStopped(view)),
    ),
  );
}

function otherChangeProblems(
  view: ClusterView,
  change: VersionChange,
  kinds?: readonly OtherChange['kind'][],
): Refusal[] {
  const otherChanges = otherPendingChanges(view).filter(
    ({ kind }) => kinds?.includes(kind) ?? true,
  );

  // One order for all: a person who follows two opposite hints deploys neither change.
  const isReleaseFirst =
    runsDeclaredRelease(view) || otherChanges.every(({ kind }) => kind === 'role');

  return otherChanges.map(otherChange =>
    planProblem(
      'E_VERSION_AND_MORE',
      otherChange.node.host.address,
      `The release changes from ${change.fromRelease} to ${change.toRelease}, and at the same time ${otherChange.node.key} ${OTHER_CHANGE_TEXTS[otherChange.kind]}.`,
      adviceToSeparateChanges(undoReleaseChange(view), otherChange, isReleaseFirst),
    ),
  );
}

/** A refused deploy starts nothing, although clients may need these nodes while a machine is away. null if all run. */
function adviceForNodesLeftStopped(view: ClusterView): Advice | null {
  const stoppedNodes = [...view.frontends, ...view.backends].filter(
    node => node.state.process === 'stopped',
  );
  if (stoppedNodes.length === 0) return null;

  const addresses = new Set(stoppedNodes.map(({ host }) => host.address));
  const start = command('start', { host: [...addresses].join(',') });
  const keys = stoppedNodes.map(({ key }) => key);
  return way`Down too: ${abbreviateList(keys, 5)}. Start ${keys.length === 1 ? 'it' : 'them'} now with ${start}.`;
}

const runsDeclaredRelease = (view: ClusterView): boolean =>
  [...view.frontends, ...view.backends].some(node => releaseAt(node) === view.desired.version);

function adviceToSeparateChanges(
  undoRelease: RemedyPhrase,
  { node, kind }: OtherChange,
  isReleaseFirst: boolean,
): Advice {
  const undoEdit = kind === 'role' ? keepRole(node) : REVERT_EDIT;
  const releaseFirst = phrase`${undoEdit}, and ${DEPLOY} the release first`;
  const editFirst = phrase`${undoRelease}, and ${DEPLOY} that edit first`;

  return isReleaseFirst
    ? anyOf(way`${releaseFirst}.`, way`Or ${editFirst}.`)
    : anyOf(way`${editFirst}.`, way`Or ${releaseFirst}.`);
}

const REVERT_EDIT = worded({ edit: 'revert' }, 'revert that edit for now');

/** There may be no edit to revert: `recover` makes a follower of an observer. */
function keepRole({ row }: ClusterNode): RemedyPhrase {
  const isObserver = row !== null && 'role' in row && row.role === 'OBSERVER';
  return phrase`write ${yamlLine('fe', isObserver ? 'observer' : 'follower')} at that host for now`;
}

const stayOn = (release: string): Advice =>
  way`To stay on ${seriesOf(release)}, ${setRelease(release)} again.`;

const stayAsBefore = (view: ClusterView, release: string): Advice =>
  view.backends.some(node => concernsCanary(view, node))
    ? way`To stay on ${seriesOf(release)}, ${undoReleaseChange(view)}.`
    : stayOn(release);

/** Returns how an upgrade is rolled back that has left the cluster without a leader; null in any other cluster. */
function adviceToRollBackWithoutLeader(view: ClusterView): Advice | null {
  if (view.rows !== null) return null;

  const followers = view.frontends.filter(votesByMetadata);
  const newerFollowers = nodesOfOtherRelease(view, followers);
  if (canElectLeaderWithout(view, newerFollowers))
    return way`A leader with ${view.desired.version} can take the newer FEs back: run ${command('start')}, and ${DEPLOY} again.`;

  const crashingPlaces = newerFollowers.filter(isCrashLooping).map(placeOfNode);
  if (crashingPlaces.length === 0) return null;

  const hosts = joinWithAnd(crashingPlaces.map(({ host }) => host));
  const restoreCopy = {
    remedies: crashingPlaces.map(place => ({ fix: 'restore-metadata-copy', ...place }) as const),
    text: 'run `docker rm -f starrocks-fe` there, move the metadata folder aside, and give its name to the newest `.copy-…` beside it',
  };
  return way`If the FE on ${hosts} has never worked with the new release, ${restoreCopy}. Then ${DEPLOY}, and accept that older copy.`;
}

const hasNeverJoined = (node: FeNode): boolean =>
  isFrontendWithoutMetadata(node) && awaitsFirstHeartbeat(node);

/** A reason why a running release cannot change to the declared one. */
interface PathObstacle {
  readonly fromRelease: string;
  /** Absent for `starrocks.version`. */
  readonly toRelease?: string;
  readonly why: string;
  readonly advice: Advice;
}

/** Returns the first reason for each running release that cannot change to the declared one. */
function pathProblems(view: ClusterView): Refusal[] {
  const frontendsKeepingMetadata = view.frontends.filter(
    node => !rollsBackByRejoining(view, node) && !hasNeverJoined(node),
  );
  const obstacles = [
    ...unreadableDataObstacles(view),
    ...directChangeObstacles(view, 'fe', frontendsKeepingMetadata),
    ...directChangeObstacles(view, 'be', view.backends),
    ...newerMetadataObstacles(view),
    ...earlierReleaseObstacles(view, frontendsKeepingMetadata),
  ];

  const isFirstOfItsRelease = (obstacle: PathObstacle) =>
    obstacle === obstacles.find(({ fromRelease }) => fromRelease === obstacle.fromRelease);

  if (obstacles.length === 0) return distantCanaryProblems(view);

  return obstacles
    .filter(isFirstOfItsRelease)
    .map(({ fromRelease, toRelease = view.desired.version, why, advice }) =>
      planProblem(
        'E_VERSION_PATH',
        null,
        `StarRocks ${fromRelease} cannot change to ${toRelease}: ${why}.`,
        advice,
      ),
    );
}

/** Returns an obstacle for each release of these nodes that StarRocks cannot change to the declared one in one step. */
function directChangeObstacles(
  view: ClusterView,
  kind: 'fe' | 'be',
  nodes: readonly ClusterNode[],
): PathObstacle[] {
  const changes = [...Map.groupBy(nodes, node => declaredReleaseOf(view, node))].flatMap(
    ([toRelease, group]) =>
      otherReleasesOf(view, group).map(fromRelease => ({ fromRelease, toRelease })),
  );

  return changes.flatMap(({ fromRelease, toRelease }) => {
    const obstacle = directVersionChangeObstacle(kind, fromRelease, toRelease);
    if (obstacle === null || isOverruled(obstacle, view.desired.accept_warnings)) {
      const ofFormats = lakeFormatObstacle(view, kind, { fromRelease, toRelease });
      return ofFormats === null ? [] : [{ fromRelease, toRelease, ...ofFormats }];
    }

    const rollBack = kind === 'fe' ? adviceToRollBackWithoutLeader(view) : null;
    return [
      {
        fromRelease,
        toRelease,
        why: obstacle.why,
        advice: anyOf(rollBack, obstacle.advice, stayAsBefore(view, fromRelease)),
      },
    ];
  });
}

/**
 * Refuses a change of `starrocks.version` during which a canary would be too far ahead of an FE. The compiler has
 * compared only the two declared releases.
 */
function distantCanaryProblems(view: ClusterView): Refusal[] {
  const { version, canary } = view.desired;
  const [frontendRelease] = otherReleasesOf(view, view.frontends);
  if (frontendRelease === undefined) return [];

  // An upgrade gives the new canary its release before the FEs. A downgrade takes the old one back after them.
  const isUpgrade = !isNewerThanDeclared(view, frontendRelease);
  const behind = isUpgrade ? frontendRelease : version;
  const ahead = (isUpgrade ? canary : runningCanary(view))?.version;
  const obstacle = ahead === undefined ? null : directVersionChangeObstacle('be', behind, ahead);
  if (obstacle === null) return [];

  const message = `A canary of ${ahead} would run beside FEs of ${behind}, but ${obstacle.why}.`;
  const advice = isUpgrade
    ? way`${DELETE_CANARY}, and ${DEPLOY} ${version} first.`
    : way`${DELETE_CANARY}, ${setRelease(frontendRelease)}, and ${DEPLOY} that first.`;
  return [planProblem('E_VERSION_PATH', null, message, advice)];
}

/** Returns an obstacle if a newer FE has written the metadata in an unfinished upgrade, even under an older leader. */
function newerMetadataObstacles(view: ClusterView): PathObstacle[] {
  const unloadable = whyReleaseCannotLoadMetadata(view, view.desired.version);
  if (unloadable === null) return [];

  const { writer, why, obstacle } = unloadable;
  return [
    { fromRelease: writer, why, advice: anyOf(adviceToFinishUpgrade(writer), obstacle.advice) },
  ];
}

/** Returns an obstacle to the rollback of these FEs that comes from a release which the cluster ran before. */
function earlierReleaseObstacles(view: ClusterView, frontends: readonly FeNode[]): PathObstacle[] {
  const fromRelease = otherReleasesOf(view, frontends).at(-1);
  const newestRelease = newestReleaseEverRun(view);
  if (
    fromRelease === undefined ||
    newestRelease === null ||
    !isNewerThanDeclared(view, fromRelease)
  )
    return [];

  const obstacle = obstacleToLoading(view, newestRelease, view.desired.version);
  if (obstacle === null) return [];

  const why = `the cluster has run ${newestRelease}, and ${obstacle.why}`;
  return [{ fromRelease, why, advice: anyOf(obstacle.advice, stayOn(fromRelease)) }];
}

/** Returns an obstacle to a downgrade if BEs have written data that the older release cannot read, or may have. */
function unreadableDataObstacles(view: ClusterView): PathObstacle[] {
  const declaredSeries = seriesOf(view.desired.version);
  const goingBack = view.backends.filter(
    node =>
      nodeNeedsDowngrade(view, node) && seriesOf(declaredReleaseOf(view, node)) === declaredSeries,
  );
  const newestRelease = otherReleasesOf(view, goingBack).at(-1);
  if (newestRelease === undefined) return [];

  const { irreversible_settings: settings = knownValue([]) } = view.world;
  if (!settings.known) {
    const why = `it is unknown whether BEs write data that ${declaredSeries} cannot read (${settings.reason})`;
    const advice = anyOf(
      manualWay('Stop each BE that hangs,'),
      way`or raise ${yamlKey('timeouts.query')}, and ${DEPLOY} again.`,
    );
    return [{ fromRelease: newestRelease, why, advice }];
  }

  const [setting] = settings.value;
  if (setting === undefined) return [];

  const why = `BEs have written data with \`${setting}\`, which ${declaredSeries} cannot read`;
  const advice = anyOf(
    stayAsBefore(view, newestRelease),
    'To roll back, bootstrap a cluster of the older release, and copy the tables.',
  );
  return [{ fromRelease: newestRelease, why, advice }];
}

function whyMachineIsUnseen(view: ClusterView, address: string): string {
  const answer = view.world.hosts[address];
  return answer === undefined || answer.known ? 'it was not asked' : answer.reason;
}

const OTHER_CHANGE_TEXTS = {
  addition: 'is to be added',
  removal: 'is to leave',
  role: 'is to change its role',
  move: 'is to move its data',
} as const;

interface OtherChange {
  readonly node: ClusterNode;
  readonly kind: keyof typeof OTHER_CHANGE_TEXTS;
}

/**
 * Returns the pending additions, removals, role changes and data moves. An upgrade or downgrade refuses them, because
 * they would run in a cluster with two releases. But dead nodes may leave, and new ones may join in their place or in a
 * change that has begun, which could not end otherwise.
 */
function otherPendingChanges(view: ClusterView): OtherChange[] {
  const changes = (kind: OtherChange['kind'], nodes: readonly ClusterNode[]) =>
    nodes.map(node => ({ node, kind }));
  if (view.rows === null) return changes('removal', view.leavingBackends.filter(isAnswering));

  const declaredNodes = [...view.frontends, ...view.backends];
  const leavingMembers = [...view.leavingFrontends, ...view.leavingBackends].filter(
    node => node.row !== null,
  );
  const mayJoin =
    leavingMembers.some(isDownOrDead) ||
    runsDeclaredRelease(view) ||
    view.rows.backends.length === 0;

  const added = mayJoin
    ? []
    : declaredNodes.filter(node => node.row === null && node.container === null);
  const removed = leavingMembers.filter(node => !isDownOrDead(node));
  const changingRole = view.frontends.filter(frontendRoleDiffers);
  const movingData = declaredNodes.filter(
    node =>
      pendingDataMoves(node.service, node.machine).length + foldersMovedByHand(node).length > 0,
  );

  return [
    ...changes('addition', added),
    ...changes('removal', removed),
    ...changes('role', changingRole),
    ...changes('move', movingData),
  ];
}
