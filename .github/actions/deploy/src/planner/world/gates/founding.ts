import type { ClusterView } from '../cluster-view.ts';
import { formerFrontendsWithMetadata } from '../nodes/former-frontends.ts';
import { findTraceOfCluster } from '../nodes/member-state.ts';
import { hasNoNodes } from '../nodes/placement.ts';

/**
 * Returns why no new cluster may be created: a machine has traces of an earlier one, or does not answer; else null. A
 * second cluster would look healthy, and take over the machines of the first (seen on a real FE).
 */
export function whyFoundingIsForbidden(
  view: ClusterView,
  { founderAddress }: { readonly founderAddress: string },
): string | null {
  const leavingHosts = view.world.leaving_hosts.filter(host => !hasNoNodes(host));

  for (const host of [...view.desired.hosts, ...leavingHosts]) {
    const answer = view.world.hosts[host.address];
    if (answer === undefined || !answer.known) {
      return `${host.address} does not answer (${answer?.reason ?? 'not asked'}), so it may carry the cluster's metadata`;
    }

    const { hand_made_containers, foreign_starrocks } = answer.value;
    const [foreign] = [
      ...foreign_starrocks,
      ...hand_made_containers.map(({ service }) => `the container ${service}`),
    ];
    if (foreign !== undefined)
      return `${host.address} has StarRocks that this tool did not start: ${foreign}`;

    const trace = findTraceOfCluster(host.address, answer.value, founderAddress);
    if (trace !== null) return trace;
  }

  const former = formerFrontendsWithMetadata(view.world);
  return former.length === 0
    ? null
    : `the cluster's metadata is on ${former.join(', ')}, which cluster.yaml no longer has`;
}
