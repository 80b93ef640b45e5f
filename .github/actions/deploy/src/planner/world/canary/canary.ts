/*
 * BEs that are ahead of the other nodes may be a canary, which rests for weeks, or an interrupted upgrade, which must go
 * on. Once cluster.yaml promotes the canary or takes it back, only a record on the FEs' machines tells the two apart.
 */
import { type CanaryChange, canaryChanges, releaseOn } from '#compiler/contract/canary.ts';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import { compareReleases, isAtLeast } from '#compiler/releases/release-table.ts';
import type { ClusterNode, ClusterView } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { releaseAt } from '../releases/running-release.ts';
import type { CanaryRecord } from './canary-types.ts';

/** The release that cluster.yaml declares for this node: the canary's, or else `starrocks.version`. */
export const declaredReleaseOf = (
  { desired }: Pick<ClusterView, 'desired'>,
  { host, service }: Pick<ClusterNode, 'host' | 'service'>,
): string => releaseOn(desired, host.address, service.kind);

/** A new container has its release at once, although StarRocks shows the old one until the next heartbeat. */
export const releaseOfContainer = (view: ClusterView, node: ClusterNode): string | null =>
  node.container?.image === node.service.image ? declaredReleaseOf(view, node) : releaseAt(node);

/** Whether the node still runs another release than the one that is declared for it. */
export function nodeNeedsVersionChange(view: ClusterView, node: ClusterNode): boolean {
  const release = releaseOfContainer(view, node);
  return (
    release !== null &&
    release !== declaredReleaseOf(view, node) &&
    !isAbsentCanaryGivenUp(view, node)
  );
}

/** A canary that cluster.yaml has given up holds no deploy up while its machine is away. It goes back when that returns. */
export const isAbsentCanaryGivenUp = (view: ClusterView, node: ClusterNode): boolean =>
  node.machine === null &&
  declaredReleaseOf(view, node) === view.desired.version &&
  nodeNeedsDowngrade(view, node) &&
  runsAsCanary(view, node);

/** Whether the node runs a newer release than the one that is declared for it. */
export function nodeNeedsDowngrade(view: ClusterView, node: ClusterNode): boolean {
  const release = releaseOfContainer(view, node);
  return release !== null && !isAtLeast(declaredReleaseOf(view, node), release);
}

const oldestRunningRelease = memoize((view: ClusterView): string => {
  const nodes = [...view.frontends, ...view.backends];
  const releases = new Set(nodes.flatMap(node => releaseOfContainer(view, node) ?? []));
  return [...releases].sort(compareReleases)[0] ?? view.desired.version;
});

/** The canaries that the records or cluster.yaml name. A release that all nodes have reached is no canary any more. */
const knownCanaries = memoize((view: ClusterView): readonly Canary[] =>
  [
    ...view.frontends.flatMap(node => node.machine?.fe.state.canary ?? []),
    ...(view.desired.canary === undefined ? [] : [view.desired.canary]),
  ].filter(({ version }) => compareReleases(version, oldestRunningRelease(view)) > 0),
);

/** Whether the node is a canary if it has this release. */
export const isCanaryRelease = (
  view: ClusterView,
  { host, service }: ClusterNode,
  release: string | null,
): boolean =>
  service.kind === 'be' &&
  knownCanaries(view).some(
    ({ version, hosts }) => version === release && hosts.includes(host.address),
  );

/** Whether the node is a canary now, whatever cluster.yaml says by now. */
export const runsAsCanary = (view: ClusterView, node: ClusterNode): boolean =>
  isCanaryRelease(view, node, releaseOfContainer(view, node));

/** The canary that the machines run; null if there is none. While it changes its release, this is the earlier one. */
export const runningCanary = memoize((view: ClusterView): Canary | null => {
  const machinesWith = (release: string): string[] => {
    const nodes = view.backends.filter(
      node =>
        releaseOfContainer(view, node) === release &&
        runsAsCanary(view, node) &&
        !isAbsentCanaryGivenUp(view, node),
    );
    return [...new Set(nodes.map(({ host }) => host.address))];
  };

  return (
    knownCanaries(view)
      .map(({ version }) => ({ version, hosts: machinesWith(version) }))
      .find(({ hosts }) => hosts.length > 0) ?? null
  );
});

/** Adds the earlier rating that any FE's machine has saved about this release. */
export function withEarlierRating(view: ClusterView, { version, hosts }: Canary): CanaryRecord {
  const was_worse = view.frontends
    .map(node => node.machine?.fe.state.canary)
    .find(record => record?.version === version && record.was_worse !== undefined)?.was_worse;
  return { version, hosts, ...(was_worse !== undefined && { was_worse }) };
}

/** The work that a deploy has left for the canary: start it, promote it, or take it back. */
export const pendingCanaryChanges = memoize((view: ClusterView): readonly CanaryChange[] => {
  const canary = runningCanary(view);
  const running = { version: oldestRunningRelease(view), ...(canary !== null && { canary }) };
  return canaryChanges(running, view.desired);
});

/** Whether the node is a canary, or is to become one. */
export const concernsCanary = (view: ClusterView, node: ClusterNode): boolean =>
  declaredReleaseOf(view, node) !== view.desired.version || runsAsCanary(view, node);

/**
 * Returns the nodes that need another release if they all start, change or take back a canary, so that no other node
 * has a part in the release change. Otherwise returns [].
 */
export const nodesOfCanaryOnlyChange = memoize((view: ClusterView): readonly ClusterNode[] => {
  if (view.desired.canary === undefined && runningCanary(view) === null) return [];

  const changing = [...view.frontends, ...view.backends].filter(node =>
    nodeNeedsVersionChange(view, node),
  );
  const staysAheadOfOthers = (node: ClusterNode): boolean =>
    concernsCanary(view, node) && isAtLeast(releaseAt(node) ?? '', view.desired.version);
  return changing.every(staysAheadOfOthers) ? changing : [];
});

/**
 * Whether the release change cannot do without this machine. Only the way back of a canary needs fewer than all, so that
 * a bad release can be left while another machine is away.
 */
export function isNeededForReleaseChange(view: ClusterView, address: string): boolean {
  const nodes = nodesOfCanaryOnlyChange(view);
  const isWayBack = nodes.length > 0 && nodes.every(node => nodeNeedsDowngrade(view, node));
  return !isWayBack || nodes.some(({ host }) => host.address === address);
}
