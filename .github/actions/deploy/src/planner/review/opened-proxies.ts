import { abbreviateList } from '#compiler/base/message-text.ts';
import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import { listensInOneNetwork } from '#compiler/stored/earlier-proxies.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { servicePlacementsOf } from '../world/nodes/placement.ts';
import type { Step } from '../world/step.ts';

/** Warns if an update makes proxies listen in more networks. The proxy of a host with a name has always done so. */
export function openedProxyDangers(
  { desired, machines }: ClusterView,
  steps: readonly Step[],
): string[] {
  const changedHosts = new Set(steps.map(({ host }) => host));
  const opened = servicePlacementsOf(desired.hosts).tools.filter(
    ({ host: { address }, service }) =>
      service.kind === 'haproxy' &&
      changedHosts.has(address) &&
      !isHostNameRatherThanIp(address) &&
      listensInOneNetwork(machines.get(address)?.file_hashes ?? {}),
  );
  const [first] = opened;
  if (first === undefined) return [];

  const hosts = abbreviateList(
    opened.map(({ host }) => host.address),
    3,
  );
  return [
    `HAProxy on ${hosts} begins to listen in every network of its machine, also a public one. Where clients must stay out, first close its ports ${first.service.port} and ${first.service.http_port} in your firewall.`,
  ];
}
