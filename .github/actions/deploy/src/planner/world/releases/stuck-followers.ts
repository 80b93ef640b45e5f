import { isOfSeriesOrLater, seriesOf } from '#compiler/releases/release-table.ts';
import { type ClusterView, type FeNode, observedReleases } from '../cluster-view.ts';
import { formerAddress } from '../machines/moved-machines.ts';
import { isCrashLooping } from '../nodes/node-state.ts';
import { canElectLeaderWithout } from '../nodes/quorum.ts';
import { votesByMetadata } from '../recovery/surviving-metadata.ts';

/** Whether no BE is known to have an older series than the declared one. An FE is then at most a patch ahead of them. */
export const haveBackendsReachedSeries = ({ backends, desired }: ClusterView): boolean =>
  backends.every(node => {
    const { tagged, reported } = observedReleases(node);
    return isOfSeriesOrLater(tagged ?? reported ?? desired.version, seriesOf(desired.version));
  });

/**
 * Returns the followers that have their metadata, but cannot run with their earlier release: they keep crashing with it,
 * or their container is gone. Returns [] if there is a leader or the others can elect one, or if the BEs lack the series.
 */
export function followersStuckWithOtherPatch(view: ClusterView): FeNode[] {
  if (view.rows !== null || !haveBackendsReachedSeries(view)) return [];

  const crashesWithOtherImage = (node: FeNode) =>
    isCrashLooping(node) && node.container?.image !== node.service.image;
  const stuckFollowers = view.frontends.filter(
    node =>
      votesByMetadata(node) &&
      node.state.data === 'current' &&
      formerAddress(node) === null &&
      (crashesWithOtherImage(node) || node.state.process === 'absent'),
  );
  return canElectLeaderWithout(view, stuckFollowers) ? [] : stuckFollowers;
}
