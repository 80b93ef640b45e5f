import { abbreviateList } from '#compiler/base/message-text.ts';
import type { ClusterView } from '../planner/world/cluster-view.ts';
import { callersText, firewallValueAdmitting } from '../planner/world/firewall/filter-advice.ts';
import {
  faultsOfFilter,
  installedFilters,
  outsidersAmong,
} from '../planner/world/firewall/wanted-filters.ts';
import type { Step } from '../planner/world/step.ts';

/**
 * Returns the warnings about the packet filters.
 * @param undeployed the steps that the report lists; a filter that one of them changes needs no warning
 */
export const describePacketFilters = (
  view: ClusterView,
  undeployed: readonly Step[] = [],
): string[] => [
  ...[...installedFilters(view)].flatMap(([address, installed]) => {
    const faults = faultsOfFilter(view, installed);
    const isListed = undeployed.some(({ action, host }) => action === 'filter' && host === address);
    return faults.length === 0 || isListed
      ? []
      : `The packet filter on ${address} needs a deploy: ${faults.join(', and ')}.`;
  }),
  ...describeRefusedCallers(view),
];

/**
 * Names the outsiders that the packet filters have refused, with the line that admits them; [] if there are none. That is
 * no fault of the cluster: a port scan looks the same.
 */
function describeRefusedCallers(view: ClusterView): string[] {
  const refusals = [...installedFilters(view)]
    .map(([address, { refused }]) => ({ address, callers: outsidersAmong(view, refused) }))
    .filter(({ callers }) => callers.length > 0);
  if (refusals.length === 0) return [];

  const machines = abbreviateList(
    refusals.map(({ address }) => address),
    3,
  );
  const callers = refusals.flatMap(refusal => refusal.callers);
  const value = firewallValueAdmitting(view.desired.firewall?.allow ?? [], callers);
  return [
    `The packet filter on ${machines} has refused ${callersText(callers)}. Such a caller's Stream Load fails at its redirect to a BE. To admit those that you know, write \`firewall: ${value}\` in cluster.yaml, and deploy.`,
  ];
}
