import type { ClusterView } from '../world/cluster-view.ts';
import { callersText, firewallValueAdmitting } from '../world/firewall/filter-advice.ts';
import {
  installedFilters,
  isFirewallUndecided,
  outsidersAmong,
} from '../world/firewall/wanted-filters.ts';
import type { Deviation } from './deviation.ts';

/** Asks for a decision if the filters leave ports open, because the cluster has run without them. */
export function undecidedPortDeviations(view: ClusterView): Deviation[] {
  const filters = [...installedFilters(view)];
  const openPorts = [...new Set(filters.flatMap(([, { filter }]) => filter.watched))].sort(
    (a, b) => a - b,
  );
  if (!isFirewallUndecided(view) || openPorts.length === 0) return [];

  const callers = filters.flatMap(([address, { seen }]) => [
    ...seen,
    ...(view.machines.get(address)?.network?.connected ?? []),
  ]);
  const outsiders = outsidersAmong(view, callers).filter(({ port }) => openPorts.includes(port));
  const seenText =
    outsiders.length === 0
      ? 'No outsider has been seen there yet'
      : `Seen there: ${callersText(outsiders)}`;

  return [
    {
      kind: 'ports-undecided',
      severity: 'warning',
      needs_decision: true,
      node: null,
      expected: '`firewall` in cluster.yaml',
      found: `open ports: ${openPorts.join(', ')}`,
      message: `Everybody still reaches the ports ${openPorts.join(', ')} without a login, because loaders and readers may need them. ${seenText}.`,
      hint: `Check who needs them, write one of two lines into cluster.yaml, and deploy. \`firewall: ${firewallValueAdmitting([], outsiders)}\` closes them to all others. \`firewall: false\` opens all ports.`,
    },
  ];
}
