import { knownValue } from '#compiler/contract/known-or-unknown.ts';
import { abbreviateList, joinWithAnd } from '#compiler/diagnostics/message-text.ts';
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
} from '#compiler/health/way-out.ts';
import { seriesOf } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle } from '#compiler/releases/upgrade-path.ts';
import { type ClusterNode, type ClusterView, type FeNode, frontendRoleDiffers } from '../world/cluster-view.ts';
import { foldersMovedByHand, pendingDataMoves } from '../world/data-moves.ts';
import { isMajorityLost } from '../world/lost-majority.ts';
import { adviceForAbsentMachine } from '../world/node-advice.ts';
import {
  awaitsFirstHeartbeat,
  isAnswering,
  isCrashLooping,
  isDownOrDead,
  isFrontendWithoutMetadata,
} from '../world/node-state.ts';
import { canElectLeaderWithout } from '../world/quorum.ts';
import { placeOfNode, planProblem, type Refusal } from '../world/refusal.ts';
import { votesByMetadata } from '../world/surviving-metadata.ts';
import type { VersionChange } from './release-turns.ts';
import {
  isNewerThanDeclared,
  nodesOfOtherRelease,
  otherReleasesOf,
  pendingVersionChange,
  releaseAt,
  rollsBackByRejoining,
} from './release-turns.ts';

/** Returns all reasons why the release cannot change now; [] if it can. */
export function versionProblems(v: ClusterView): Refusal[] {
  const change = pendingVersionChange(v);
  // A lost majority must be recovered first, whatever the release.
  if (change === null || isMajorityLost(v)) return [];
  const { version } = v.desired;
  const older = nodesOfOtherRelease<ClusterNode>(v, v.backends).find(
    node => !isNewerThanDeclared(v, releaseAt(node) ?? version),
  );
  if (change.direction === 'downgrade' && older !== undefined) {
    const message = `cluster.yaml says ${version}; an FE runs ${change.fromRelease}, and ${older.key} runs ${releaseAt(older)}.`;
    return [
      planProblem(
        'E_VERSION_MIXED',
        older.host.address,
        message,
        way`${setRelease(change.fromRelease)}, and ${DEPLOY} that first.`,
      ),
    ];
  }
  const path = pathProblems(v).map(({ fromRelease, why, advice }) =>
    planProblem('E_VERSION_PATH', null, `StarRocks ${fromRelease} cannot change to ${version}: ${why}.`, advice),
  );
  const part =
    v.request.hosts !== null || v.request.service !== null
      ? [
          planProblem(
            'E_VERSION_PART',
            null,
            `The change from ${change.fromRelease} to ${version} must cover all machines, not only some of them.`,
            way`${DEPLOY} to all hosts and services.`,
          ),
        ]
      : [];
  const away = v.desired.hosts
    .filter(host => v.world.hosts[host.address]?.known !== true)
    .map(host =>
      planProblem(
        'E_VERSION_AWAY',
        host.address,
        `The change from ${change.fromRelease} to ${version} needs every machine, but ${host.address} cannot be checked: ${whyUnseen(v, host.address)}.`,
        anyOf(adviceForAbsentMachine(host, v), adviceForNodesLeftStopped(v)),
      ),
    );
  const others = otherPendingChanges(v);
  // One order for all: a person who follows two opposite hints deploys neither change.
  const isReleaseFirst = hasBegun(v) || others.every(({ kind }) => kind === 'role');
  return [
    ...path,
    ...part,
    ...away,
    ...others.map(what =>
      planProblem(
        'E_VERSION_AND_MORE',
        what.node.host.address,
        `The release changes from ${change.fromRelease} to ${version}, and at the same time ${what.node.key} ${OTHER_CHANGE_TEXTS[what.kind]}.`,
        oneAfterTheOther(change, what, isReleaseFirst),
      ),
    ),
  ];
}

/** A refused deploy starts nothing, although clients may need these nodes while a machine is away. null if all run. */
function adviceForNodesLeftStopped(v: ClusterView): Advice | null {
  const stopped = [...v.frontends, ...v.backends].filter(node => node.state.process === 'stopped');
  if (stopped.length === 0) return null;
  const start = command('start', { host: [...new Set(stopped.map(({ host }) => host.address))].join(',') });
  const keys = stopped.map(({ key }) => key);
  return way`Down too: ${abbreviateList(keys, 5)}. Start ${keys.length === 1 ? 'it' : 'them'} now with ${start}.`;
}

const hasBegun = (v: ClusterView): boolean =>
  [...v.frontends, ...v.backends].some(node => releaseAt(node) === v.desired.version);

function oneAfterTheOther(
  { fromRelease }: VersionChange,
  { node, kind }: OtherChange,
  isReleaseFirst: boolean,
): Advice {
  const undo = kind === 'role' ? keepRole(node) : REVERT_EDIT;
  const releaseFirst = phrase`${undo}, and ${DEPLOY} the release first`;
  const editFirst = phrase`${setRelease(fromRelease)}, and ${DEPLOY} that edit first`;
  return isReleaseFirst
    ? anyOf(way`${releaseFirst}.`, way`Or ${editFirst}.`)
    : anyOf(way`${editFirst}.`, way`Or ${releaseFirst}.`);
}

const REVERT_EDIT = worded({ edit: 'revert' }, 'revert that edit for now');

/** There may be no edit to revert: `recover` makes a follower of an observer. */
const keepRole = ({ row }: ClusterNode): RemedyPhrase =>
  phrase`write ${yamlLine('fe', row !== null && 'role' in row && row.role === 'OBSERVER' ? 'observer' : 'follower')} at that host for now`;

export const setRelease = (release: string): RemedyPhrase =>
  worded({ edit: 'set', key: 'starrocks.version', value: release }, `set \`starrocks.version\` to ${release}`);

const stayOn = (release: string): Advice => way`To stay on ${seriesOf(release)}, ${setRelease(release)} again.`;

/** Returns how an upgrade is rolled back that has left the cluster without a leader; null in any other cluster. */
function rollBackWithoutLeader(v: ClusterView): Advice | null {
  if (v.rows !== null) return null;
  const followers = v.frontends.filter(votesByMetadata);
  const newer = nodesOfOtherRelease(v, followers);
  if (canElectLeaderWithout(v, newer))
    return way`A leader with ${v.desired.version} can take the newer FEs back: run ${command('start')}, and ${DEPLOY} again.`;
  const crashing = newer.filter(isCrashLooping).map(placeOfNode);
  if (crashing.length === 0) return null;
  const swap = {
    remedies: crashing.map(place => ({ fix: 'restore-metadata-copy', ...place }) as const),
    text: 'run `docker rm -f starrocks-fe` there, move the metadata folder aside, and give its name to the newest `.copy-…` beside it',
  };
  return way`If the FE on ${joinWithAnd(crashing.map(({ host }) => host))} has never worked with the new release, ${swap}. Then ${DEPLOY}, and accept that older copy.`;
}

const hasNeverJoined = (node: FeNode): boolean => isFrontendWithoutMetadata(node) && awaitsFirstHeartbeat(node);

/** The first reason for each running release that cannot change to the declared one. */
function pathProblems(
  v: ClusterView,
): { readonly fromRelease: string; readonly why: string; readonly advice: Advice }[] {
  const ways = (['fe', 'be'] as const).flatMap(kind =>
    otherReleasesOf(
      v,
      kind === 'fe' ? v.frontends.filter(node => !rollsBackByRejoining(v, node) && !hasNeverJoined(node)) : v.backends,
    ).flatMap(from => {
      const obstacle = directVersionChangeObstacle(kind, from, v.desired.version);
      return obstacle === null
        ? []
        : [
            {
              fromRelease: from,
              why: obstacle.why,
              advice: anyOf(kind === 'fe' ? rollBackWithoutLeader(v) : null, obstacle.advice, stayOn(from)),
            },
          ];
    }),
  );
  const [newest] = otherReleasesOf(v, v.backends).toReversed();
  const { irreversible_settings: settings = knownValue([]) } = v.world;
  const [setting] = settings.known ? settings.value : [];
  if (newest !== undefined && !settings.known && isNewerThanDeclared(v, newest)) {
    const why = `it is unknown whether BEs write data that ${seriesOf(v.desired.version)} cannot read (${settings.reason})`;
    ways.unshift({
      fromRelease: newest,
      why,
      advice: anyOf(
        manualWay('Stop each BE that hangs,'),
        way`or raise ${yamlKey('timeouts.query')}, and ${DEPLOY} again.`,
      ),
    });
  }
  if (newest !== undefined && setting !== undefined && isNewerThanDeclared(v, newest)) {
    const why = `BEs have written data with \`${setting}\`, which ${seriesOf(v.desired.version)} cannot read`;
    const advice = anyOf(
      stayOn(newest),
      'To roll back, bootstrap a cluster of the older release, and copy the tables.',
    );
    ways.unshift({ fromRelease: newest, why, advice });
  }
  return ways.filter(({ fromRelease }, at) => ways.findIndex(one => one.fromRelease === fromRelease) === at);
}

function whyUnseen(v: ClusterView, address: string): string {
  const answer = v.world.hosts[address];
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
function otherPendingChanges(v: ClusterView): OtherChange[] {
  const declared = [...v.frontends, ...v.backends];
  const removed = [...v.leavingFrontends, ...v.leavingBackends].filter(node => node.row !== null);
  const mayJoin = removed.some(isDownOrDead) || hasBegun(v) || v.rows?.backends.length === 0;
  const added = mayJoin ? [] : declared.filter(node => node.row === null && node.container === null);
  const leaving = removed.filter(node => !isDownOrDead(node));
  const turned = v.frontends.filter(frontendRoleDiffers);
  const moving = [...v.frontends, ...v.backends].filter(
    node => pendingDataMoves(node.service, node.machine).length + foldersMovedByHand(node).length > 0,
  );
  const changes = (kind: OtherChange['kind'], nodes: readonly ClusterNode[]) => nodes.map(node => ({ node, kind }));
  if (v.rows === null) return changes('removal', v.leavingBackends.filter(isAnswering));
  return [
    ...changes('addition', added),
    ...changes('removal', leaving),
    ...changes('role', turned),
    ...changes('move', moving),
  ];
}
