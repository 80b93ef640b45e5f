import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { isInRange } from '#compiler/contract/network.ts';
import { admissionsOf, rangesReaching } from '#compiler/firewall/admissions.ts';
import type { ClusterView } from '../planner/world/cluster-view.ts';
import { callersText } from '../planner/world/firewall/filter-advice.ts';
import {
  callersOfNodePorts,
  describePowers,
  describeProxyFirst,
  latestFirst,
  lineOfOffer,
  offerFor,
} from '../planner/world/firewall/offers.ts';
import {
  faultsOfFilter,
  installedFilters,
  machinesWithStrayFilter,
  type OutsideCaller,
  outsidersAmong,
  STRAY_FILTER_TEXT,
} from '../planner/world/firewall/wanted-filters.ts';
import type { Step } from '../planner/world/step.ts';

/**
 * Returns the warnings about the packet filters.
 * @param undeployed the steps that the report lists; a filter that one of them changes needs no warning
 */
export function describePacketFilters(
  view: ClusterView,
  undeployed: readonly Step[] = [],
): string[] {
  const listed = new Set(
    undeployed.flatMap(({ action, host }) => (action === 'filter' ? host : [])),
  );
  const faultsByMachine = [
    ...[...installedFilters(view)].map(
      ([address, installed]) => [address, faultsOfFilter(view, installed)] as const,
    ),
    ...[...machinesWithStrayFilter(view)].map(address => [address, [STRAY_FILTER_TEXT]] as const),
  ];

  return [
    ...faultsByMachine.flatMap(([address, faults]) =>
      faults.length === 0 || listed.has(address)
        ? []
        : `The packet filter on ${address} needs a deploy: ${faults.join(', and ')}.`,
    ),
    ...describeRefusedCallers(view),
  ];
}

/** More callers than these are a crowd, which nobody checks one by one. */
const MAX_OFFERED_CALLERS = 8;

const machinesText = (addresses: readonly string[]): string =>
  abbreviateList([...new Set(addresses)], 3);

/**
 * Names the outsiders that the packet filters have refused, with the line that admits them; [] if there are none. That is
 * no fault of the cluster: a port scan looks the same.
 */
function describeRefusedCallers(view: ClusterView): string[] {
  const filters = [...installedFilters(view)];
  const lists = filters.map(([address, { refused }]) => outsidersAmong(view, address, refused));
  const outsiders = latestFirst(lists);
  if (outsiders.length === 0) return [];

  const admitted = rangesReaching(admissionsOf(view.desired.firewall), 'loaders');
  const isKnown = ({ address }: OutsideCaller) => admitted.some(range => isInRange(address, range));
  const suspects = callersOfNodePorts(outsiders);
  const clients = outsiders.filter(({ address }) => !suspects.has(address));
  const others = outsiders.filter(({ address }) => suspects.has(address));
  const fullMachines = filters.flatMap(([address, { is_full }]) => (is_full ? address : []));

  const machines = machinesText(lists.flatMap(([first]) => first?.machine ?? []));
  const subject = `The packet filter on ${machines} has refused`;
  const sentences = [
    ...(clients.length === 0
      ? []
      : [`${subject} ${callersText(clients)}.`, ...describeWayIn(view, clients)]),
    ...(others.length === 0
      ? []
      : [
          `${clients.length === 0 ? subject : 'It has also refused'} ${plural(suspects.size, 'caller')} of ports that only nodes use: ${callersText([...others.filter(isKnown), ...others], 3)}.`,
          'A port scan looks like that. Only a broker or another cluster belongs in `firewall.trusted`.',
        ]),
    ...(fullMachines.length === 0
      ? []
      : [
          `The list of callers on ${machinesText(fullMachines)} is full, and keeps a new one only for a short time. If yours is missing, let it try again.`,
        ]),
  ];
  return [sentences.join(' ')];
}

function describeWayIn(view: ClusterView, clients: readonly OutsideCaller[]): string[] {
  const offer = offerFor(view, clients);
  if (offer.size > MAX_OFFERED_CALLERS)
    return [
      'The latest come first. Write only your own computers into cluster.yaml: loaders under `firewall.loaders`, and readers under `firewall.allow`.',
    ];

  return [
    ...describeProxyFirst(view, offer),
    `To admit those that you know, write ${lineOfOffer(view, offer)} in cluster.yaml, and deploy.`,
    ...describePowers(view, offer),
  ];
}
