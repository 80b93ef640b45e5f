import { type ClusterNode, observedReleases } from '../cluster-view.ts';
import { isAnswering } from '../nodes/node-state.ts';

/** The release that a node runs. The row of a silent node may show an older one, so its image tag comes first. */
export const releaseAt = (node: ClusterNode): string | null => {
  const { reported, tagged } = observedReleases(node);
  return isAnswering(node) ? (reported ?? tagged) : (tagged ?? reported);
};
