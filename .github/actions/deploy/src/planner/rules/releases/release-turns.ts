import { compareReleases, seriesOf } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle } from '#compiler/releases/upgrade-path.ts';
import { releaseChangeWaits } from '../../due/now/what-runs-now.ts';
import {
  concernsCanary,
  declaredReleaseOf,
  nodeNeedsDowngrade,
  nodeNeedsVersionChange,
  nodesOfCanaryOnlyChange,
  runsAsCanary,
} from '../../world/canary/canary.ts';
import type { BeNode, ClusterNode, ClusterView, FeNode } from '../../world/cluster-view.ts';
import { isFrontend } from '../../world/cluster-view.ts';
import { memoize } from '../../world/memoize.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { canSpareOneOf, quorumOf } from '../../world/nodes/quorum.ts';
import { findStrandedFrontend } from '../../world/releases/metadata-writer.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import { type ForbiddenOutage, nodesWhoseRestartCausesOutage } from '../restarts/outage.ts';

/* Upgrades change BEs first, and downgrades change FEs first (StarRocks' documentation). */

export interface VersionChange {
  /** `upgrade`: BEs before FEs. `downgrade`: FEs before BEs. No BE is ever older than an FE that talks to it. */
  readonly direction: 'upgrade' | 'downgrade';
  /** The running release that is furthest from the declared one. A canary counts only if no other node changes. */
  readonly fromRelease: string;
  /** The release that is declared for the nodes with `fromRelease`. */
  readonly toRelease: string;
  /** A canary starts, changes or is taken back, and all other nodes keep their release. */
  readonly isOfCanaryOnly: boolean;
}

export const nodesOfOtherRelease = <N extends ClusterNode>(
  view: ClusterView,
  nodes: readonly N[],
): N[] => nodes.filter(node => nodeNeedsVersionChange(view, node));

/** Returns the releases other than the declared one that these nodes run, the oldest first. */
export function otherReleasesOf(view: ClusterView, nodes: readonly ClusterNode[]): string[] {
  const releases = nodesOfOtherRelease(view, nodes).map(
    node => releaseAt(node) ?? view.desired.version,
  );
  return [...new Set(releases)].sort(compareReleases);
}

/** Compares with `starrocks.version`. A BE may have the canary's release: ask `nodeNeedsDowngrade`. */
export const isNewerThanDeclared = (view: ClusterView, release: string | undefined): boolean =>
  release !== undefined && compareReleases(release, view.desired.version) > 0;

/** The part of the release change that is left to do; null if every node runs the declared release. */
export const pendingVersionChange = memoize((view: ClusterView): VersionChange | null => {
  const changing = nodesOfOtherRelease(view, [...view.frontends, ...view.backends]);
  const goingDown = changing.filter(node => nodeNeedsDowngrade(view, node));
  const goingUp = changing.filter(node => !nodeNeedsDowngrade(view, node));

  // BEs that an interrupted upgrade left newer than declared are a downgrade only if no other node is older.
  const isDowngrade = goingUp.length === 0 || goingDown.some(isFrontend);
  const inDirection = isDowngrade ? goingDown : goingUp;
  const besideCanary = inDirection.filter(node => !concernsCanary(view, node));
  const oldestFirst = (besideCanary.length > 0 ? besideCanary : inDirection)
    .map(node => ({ fromRelease: releaseAt(node) ?? '', toRelease: declaredReleaseOf(view, node) }))
    .sort((a, b) => compareReleases(a.fromRelease, b.fromRelease));

  const furthest = oldestFirst.at(isDowngrade ? -1 : 0);
  if (furthest === undefined) return null;

  return {
    ...furthest,
    direction: isDowngrade ? 'downgrade' : 'upgrade',
    isOfCanaryOnly: nodesOfCanaryOnlyChange(view).length > 0,
  };
});

/** Returns the release that the nodes beside the canary are to leave; null if they keep theirs. */
export function versionBeingReplaced(view: ClusterView): string | null {
  const change = pendingVersionChange(view);
  return change === null || change.isOfCanaryOnly ? null : change.fromRelease;
}

/** Whether the release change passes this node by: it is a canary that stays, or only a canary changes. */
export const hasNoPartInReleaseChange = (view: ClusterView, node: ClusterNode): boolean =>
  !nodeNeedsVersionChange(view, node) &&
  (pendingVersionChange(view)?.isOfCanaryOnly === true || runsAsCanary(view, node));

/** Returns the forbidden outage of the first node that needs the declared release; null if none would cause one. */
export const outageOfReleaseChange = memoize((view: ClusterView): ForbiddenOutage | null => {
  if (pendingVersionChange(view) === null) return null;

  for (const [node, outage] of nodesWhoseRestartCausesOutage(view))
    if (nodeNeedsVersionChange(view, node)) return outage;

  return null;
});

/** Returns the release change that this run leaves for the restart window; null if there is none. */
export const waitingVersionChange = (view: ClusterView): VersionChange | null =>
  releaseChangeWaits(view) ? pendingVersionChange(view) : null;

/** One forbidden outage postpones the whole change, because a cluster must not stay between two releases. */
export const isReleaseChangePostponed = (view: ClusterView): boolean =>
  outageOfReleaseChange(view) !== null || waitingVersionChange(view) !== null;

/** During a release change, the turn of a node says whether it may get the declared release now. */
type Turn =
  /** The node has the declared release, or may be created with it. So is every node outside a release change. */
  | 'declared'
  /** The node runs another release, and may get the declared one. */
  | 'change'
  /** Like `change`, for an FE that gives up its metadata and copies that of the leader. */
  | 'rejoin'
  /** Other nodes come first. Until then, the node may only start in its old container. */
  | 'keep-old'
  /**
   * Other nodes come first, and the node has no container, or one whose release cannot load the metadata. It stays
   * down, because a new container has the declared release.
   */
  | 'wait';

export const turnOf = (view: ClusterView, node: ClusterNode): Turn =>
  turnsByKey(view).get(node.key) ?? 'declared';

const turnsByKey = memoize((view: ClusterView): ReadonlyMap<string, Turn> => {
  const change = pendingVersionChange(view);
  if (change === null) return new Map();

  const isKindDue = dueKinds(view, change);
  const isSeriesRolledBack = goesBackASeries(view);

  const decideTurn = (node: FeNode | BeNode): Turn => {
    if (hasNoPartInReleaseChange(view, node)) return 'declared';

    const mayChange = isKindDue[node.service.kind];
    // The FE's machine must first record the setting with which an older FE reads the journal of a newer leader.
    const lacksSetting = isFrontend(node) && isSeriesRolledBack && !readsNewerJournal(node);

    if (node.container === null && (!mayChange || lacksSetting)) return 'wait';
    if (!nodeNeedsVersionChange(view, node)) return 'declared';
    if (!mayChange)
      return isFrontend(node) && wouldFailInOldContainer(view, node) ? 'wait' : 'keep-old';
    return isFrontend(node) && rollsBackByRejoining(view, node) ? 'rejoin' : 'change';
  };

  return new Map([...view.frontends, ...view.backends].map(node => [node.key, decideTurn(node)]));
});

/** Under a leader, the BEs can change their release meanwhile. Without one, `patchStuckFollowersRule` takes over. */
const wouldFailInOldContainer = (view: ClusterView, node: FeNode): boolean =>
  view.rows !== null && isDown(node) && findStrandedFrontend(view, node) !== null;

/** Tells for FEs and for BEs whether they may get the declared release now. */
function dueKinds(
  view: ClusterView,
  { direction }: VersionChange,
): Readonly<Record<'fe' | 'be', boolean>> {
  if (isReleaseChangePostponed(view)) return { fe: false, be: false };

  const haveChanged = (nodes: readonly ClusterNode[]) =>
    nodesOfOtherRelease(view, nodes).length === 0;
  if (direction === 'downgrade') return { fe: true, be: haveChanged(view.frontends) };

  // A BE that leaves could start again with its old release, as long as it is a member.
  const oldBackendMayReturn = view.leavingBackends.some(
    ({ row, container }) => row !== null && container !== null,
  );
  return { fe: !oldBackendMayReturn && haveChanged(view.backends), be: true };
}

/**
 * Whether this FE, in its turn, rolls back without its metadata, which the declared release may be unable to read. A
 * leader with that release has replayed the whole journal, so the FE can copy the leader's metadata.
 */
export function rollsBackByRejoining(view: ClusterView, node: FeNode): boolean {
  const release = releaseAt(node);
  if (release === null || !nodeNeedsDowngrade(view, node)) return false;

  const leader = view.frontends.find(({ host }) => host.address === view.rows?.leader);
  const leaderHasDeclaredRelease =
    leader !== undefined && releaseAt(leader) === view.desired.version;
  if (!leaderHasDeclaredRelease) return false;

  const quorum = quorumOf(view);
  const canBeSpared = !quorum.includes(node) || canSpareOneOf(quorum.voters.length);
  return canBeSpared && directVersionChangeObstacle('fe', release, view.desired.version) !== null;
}

/**
 * Whether an FE must still be downgraded to an older minor release, while a newer FE may lead. An older FE exits at the
 * first unknown journal entry (EditLog.loadJournal), unless a setting lets it skip the entry (downgrade.md).
 */
export const goesBackASeries = (view: ClusterView): boolean =>
  otherReleasesOf(view, view.frontends).some(
    release =>
      isNewerThanDeclared(view, release) && seriesOf(release) !== seriesOf(view.desired.version),
  );

export const readsNewerJournal = (node: FeNode): boolean =>
  node.machine?.fe.state.reads_newer_journal === true;
