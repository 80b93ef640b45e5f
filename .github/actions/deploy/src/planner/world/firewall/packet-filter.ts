import { type FilterRules, sortedIpAddresses } from '#compiler/firewall/filter-rules.ts';
import { memoize } from '../memoize.ts';

/** The IP addresses of each machine of the cluster, by its address in cluster.yaml. */
export type AddressesByMachine = Readonly<Record<string, readonly string[]>>;

/** The packet filter of one machine, as a deploy records it there. */
export interface PacketFilter extends Omit<FilterRules, 'members'> {
  readonly cluster: string;
  /** A later run finds here the addresses of a machine that does not answer. */
  readonly machines: AddressesByMachine;
  /** The cluster has run without a filter, and cluster.yaml does not say yet who may stay. */
  readonly is_undecided?: true;
  /** The filter is one of version 0.12.0, whose `allow` opens every port, and no deploy has narrowed it yet. */
  readonly allow_opens_all_ports?: true;
  /** Computers in `allow` that were using a port of nodes when a deploy narrowed it. They count as `trusted`. */
  readonly kept?: readonly PortCaller[];
}

/** The cluster of a filter that the kernel has, although the machine has no record. */
export const NO_CLUSTER = '';

export const filterWithoutPorts = (cluster: string): PacketFilter => ({
  cluster,
  closed: [],
  watched: [],
  machines: {},
  loaders: [],
  allow: [],
  trusted: [],
  loader_ports: [],
  reader_ports: [],
});

/** A record that cannot be read stands for a filter without ports. The kernel may still have the rules. */
export const isRecordLost = ({ closed, watched }: PacketFilter): boolean =>
  closed.length + watched.length === 0;

/** A computer that has connected to a port of a node, or has tried to. */
export interface PortCaller {
  readonly address: string;
  readonly port: number;
}

export interface InstalledFilter {
  readonly filter: PacketFilter;
  /** The kernel has these rules and will get them at the next boot, and nobody has changed them. */
  readonly is_intact: boolean;
  /** It is not intact, because an earlier rule of iptables lets callers pass. */
  readonly is_bypassed?: true;
  /** A list of callers is full, and keeps a new caller only for a short time. */
  readonly is_full?: true;
  /** The callers of closed ports that the filter remembers, the latest first. */
  readonly refused: readonly PortCaller[];
  /** The same for watched ports. */
  readonly seen: readonly PortCaller[];
}

/** Why a machine cannot have a packet filter. */
export type FilterObstacle = 'no-program' | 'no-iproute' | 'no-boot' | 'temporary-address';

/** The facts of a machine that its own filter and those of the other machines need. */
export interface MachineNetwork {
  /** The addresses from which it may connect to the other machines. */
  readonly addresses: readonly string[];
  /** The callers that are connected to its nodes now, without the members that its filter knows. */
  readonly connected: readonly PortCaller[];
  /** The ranges of its bridges for containers and virtual machines; absent if it has none. */
  readonly bridges?: readonly string[];
  /** A data folder has the stamp of our start scripts, so its node does not come from an import. */
  readonly has_stamped_data?: true;
  readonly obstacle?: FilterObstacle;
}

export const memberAddressesOf = memoize((machines: AddressesByMachine): readonly string[] =>
  sortedIpAddresses(Object.values(machines).flat()),
);

/** Returns the addresses and ranges that reach every port. */
export const trustedRangesOf = (filter: PacketFilter): string[] => [
  ...new Set([
    ...filter.trusted,
    ...(filter.allow_opens_all_ports ? filter.allow : []),
    ...(filter.kept ?? []).map(({ address }) => address),
  ]),
];

export const rulesOfFilter = (filter: PacketFilter): FilterRules => ({
  ...filter,
  trusted: trustedRangesOf(filter),
  members: memberAddressesOf(filter.machines),
});
