/*
 * BEs that are ahead of the FEs may be a canary, which rests for weeks, or an interrupted upgrade, which must go on. Once
 * cluster.yaml promotes the canary or takes it back, only a record on the FEs' machines tells the two apart.
 */
import { type CanaryChange, canaryChanges, releaseOn } from '#compiler/contract/canary.ts';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import type { ClusterNode, ClusterView } from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { releaseAt } from './running-release.ts';

/** The release that cluster.yaml declares for this node: the canary's, or else `starrocks.version`. */
export const declaredReleaseOf = (
  { desired }: Pick<ClusterView, 'desired'>,
  { host, service }: Pick<ClusterNode, 'host' | 'service'>,
): string => releaseOn(desired, host.address, service.kind);

/** A new container has its release at once, although StarRocks shows the old one until the next heartbeat. */
export const releaseOfContainer = (view: ClusterView, node: ClusterNode): string | null =>
  node.container?.image === node.service.image ? declaredReleaseOf(view, node) : releaseAt(node);

const oldestFrontendRelease = (view: ClusterView): string =>
  view.frontends.flatMap(node => releaseOfContainer(view, node) ?? []).sort(compareReleases)[0] ??
  view.desired.version;

/** The canary that the machines run, whatever cluster.yaml says by now; null if no BE is ahead of the FEs as a canary. */
export const runningCanary = memoize((view: ClusterView): Canary | null => {
  const known = [
    ...view.frontends.flatMap(node => node.machine?.fe.state.canary ?? []),
    ...(view.desired.canary === undefined ? [] : [view.desired.canary]),
  ];

  const machinesWith = (release: string): string[] => {
    const named = known.flatMap(({ version, hosts }) => (version === release ? hosts : []));
    const nodes = view.backends.filter(
      node => named.includes(node.host.address) && releaseOfContainer(view, node) === release,
    );
    return [...new Set(nodes.map(({ host }) => host.address))];
  };

  return (
    known
      .filter(({ version }) => compareReleases(version, oldestFrontendRelease(view)) > 0)
      .map(({ version }) => ({ version, hosts: machinesWith(version) }))
      .find(({ hosts }) => hosts.length > 0) ?? null
  );
});

/** What a deploy has still to do about the canary: start it, promote it, or take it back. */
export const pendingCanaryChanges = memoize((view: ClusterView): readonly CanaryChange[] => {
  const canary = runningCanary(view);
  const running = { version: oldestFrontendRelease(view), ...(canary !== null && { canary }) };
  return canaryChanges(running, view.desired);
});
