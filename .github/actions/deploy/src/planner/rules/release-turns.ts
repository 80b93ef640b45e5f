import { compareReleases, seriesOf } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle } from '#compiler/releases/upgrade-path.ts';
import type { BeNode, ClusterNode, ClusterView, FeNode } from '../world/cluster-view.ts';
import { isFrontend, observedReleases } from '../world/cluster-view.ts';
import { memoize } from '../world/memoize.ts';
import { isAnswering } from '../world/node-state.ts';
import { canSpareOneOf, quorumOf } from '../world/quorum.ts';
import { type ForbiddenOutage, nodesWhoseRestartCausesOutage } from './outage.ts';

/* Upgrades change BEs first, and downgrades change FEs first (StarRocks' documentation). */

export interface VersionChange {
  /** `upgrade`: BEs before FEs. `downgrade`: FEs before BEs. No BE is ever older than an FE that talks to it. */
  readonly direction: 'upgrade' | 'downgrade';
  /** The running release that is furthest from the declared one. */
  readonly fromRelease: string;
}

/** The release that a node runs. The row of a silent node may show an older one, so its image tag comes first. */
export const releaseAt = (node: ClusterNode): string | null => {
  const { reported, tagged } = observedReleases(node);
  return isAnswering(node) ? (reported ?? tagged) : (tagged ?? reported);
};

/**
 * Whether the node still runs another release than the declared one. False as soon as its container has the declared
 * image, although StarRocks shows the old release until the next heartbeat.
 */
export function nodeNeedsVersionChange(v: ClusterView, node: ClusterNode): boolean {
  if (node.container?.image === node.service.image) return false;
  const release = releaseAt(node);
  return release !== null && release !== v.desired.version;
}

export const nodesOfOtherRelease = <N extends ClusterNode>(v: ClusterView, nodes: readonly N[]): N[] =>
  nodes.filter(node => nodeNeedsVersionChange(v, node));

export const otherReleasesOf = (v: ClusterView, nodes: readonly ClusterNode[]): string[] =>
  [...new Set(nodesOfOtherRelease(v, nodes).map(node => releaseAt(node) ?? v.desired.version))].sort(compareReleases);

export const isNewerThanDeclared = (v: ClusterView, release: string | undefined): boolean =>
  release !== undefined && compareReleases(release, v.desired.version) > 0;

/** The part of the release change that is left to do; null if every node runs the declared release. */
export const pendingVersionChange = memoize((v: ClusterView): VersionChange | null => {
  const releases = otherReleasesOf(v, [...v.frontends, ...v.backends]);
  const [lowest, highest] = [releases[0], releases.at(-1)];
  if (lowest === undefined || highest === undefined) return null;
  // BEs that an interrupted upgrade left newer than declared are a downgrade only if no other node is older.
  const back = isNewerThanDeclared(v, lowest) || isNewerThanDeclared(v, otherReleasesOf(v, v.frontends).at(-1));
  return back ? { direction: 'downgrade', fromRelease: highest } : { direction: 'upgrade', fromRelease: lowest };
});

/** Returns the forbidden outage of the first node that needs the declared release; null if none would cause one. */
export const outageOfReleaseChange = memoize((v: ClusterView): ForbiddenOutage | null =>
  pendingVersionChange(v) === null
    ? null
    : ([...nodesWhoseRestartCausesOutage(v)].find(([node]) => nodeNeedsVersionChange(v, node))?.[1] ?? null),
);

/** One forbidden outage postpones the whole change, because a cluster must not stay between two releases. */
export const isReleaseChangePostponed = (v: ClusterView): boolean => outageOfReleaseChange(v) !== null;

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
   * Other nodes come first, and the node has no container. It stays down, because a new one has the declared release.
   */
  | 'wait';

export const turnOf = (v: ClusterView, node: ClusterNode): Turn => turnsByKey(v).get(node.key) ?? 'declared';

const turnsByKey = memoize((v: ClusterView): ReadonlyMap<string, Turn> => {
  const change = pendingVersionChange(v);
  if (change === null) return new Map();
  const isDue = dueKinds(v, change);
  const isSeriesRolledBack = goesBackASeries(v);
  const decide = (node: FeNode | BeNode): Turn => {
    const mayChange = isDue[node.service.kind];
    // The FE's machine must first record the setting with which an older FE reads the journal of a newer leader.
    const lacksSetting = isFrontend(node) && isSeriesRolledBack && !readsNewerJournal(node);
    if (node.container === null && (!mayChange || lacksSetting)) return 'wait';
    if (!nodeNeedsVersionChange(v, node)) return 'declared';
    if (!mayChange) return 'keep-old';
    return isFrontend(node) && rollsBackByRejoining(v, node) ? 'rejoin' : 'change';
  };
  return new Map([...v.frontends, ...v.backends].map(node => [node.key, decide(node)]));
});

/** Tells for FEs and for BEs whether they may get the declared release now. */
function dueKinds(v: ClusterView, { direction }: VersionChange): Readonly<Record<'fe' | 'be', boolean>> {
  if (isReleaseChangePostponed(v)) return { fe: false, be: false };
  if (direction === 'downgrade') return { fe: true, be: nodesOfOtherRelease(v, v.frontends).length === 0 };
  // A BE that leaves could start again with its old release, as long as it is a member.
  const mayReturn = v.leavingBackends.some(({ row, container }) => row !== null && container !== null);
  return { fe: !mayReturn && nodesOfOtherRelease(v, v.backends).length === 0, be: true };
}

/**
 * Whether this FE, in its turn, rolls back without its metadata, which the declared release may be unable to read. A
 * leader with that release has replayed the whole journal, so the FE can copy the leader's metadata.
 */
export function rollsBackByRejoining(v: ClusterView, node: FeNode): boolean {
  const release = releaseAt(node);
  if (release === null || !nodeNeedsVersionChange(v, node) || !isNewerThanDeclared(v, release)) return false;
  const leader = v.frontends.find(({ host }) => host.address === v.rows?.leader);
  const isLeaderOld = leader !== undefined && releaseAt(leader) === v.desired.version;
  const quorum = quorumOf(v);
  return (
    isLeaderOld &&
    (!quorum.includes(node) || canSpareOneOf(quorum.voters.length)) &&
    directVersionChangeObstacle('fe', release, v.desired.version) !== null
  );
}

/**
 * Whether an FE must still be downgraded to an older minor release, while a newer FE may lead. An older FE exits at the
 * first unknown journal entry (EditLog.loadJournal), unless a setting lets it skip the entry (downgrade.md).
 */
export const goesBackASeries = (v: ClusterView): boolean =>
  otherReleasesOf(v, v.frontends).some(
    release => isNewerThanDeclared(v, release) && seriesOf(release) !== seriesOf(v.desired.version),
  );

export const readsNewerJournal = (node: FeNode): boolean => node.machine?.fe.state.reads_newer_journal === true;
