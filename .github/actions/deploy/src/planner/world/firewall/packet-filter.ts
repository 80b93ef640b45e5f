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
}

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
  /** The callers of closed ports that the filter remembers. */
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
  /** The callers that are connected to its nodes now. They are read only while a port without a login is open. */
  readonly connected: readonly PortCaller[];
  readonly obstacle?: FilterObstacle;
}

export const memberAddressesOf = memoize((machines: AddressesByMachine): readonly string[] =>
  sortedIpAddresses(Object.values(machines).flat()),
);

export const rulesOfFilter = (filter: PacketFilter): FilterRules => ({
  ...filter,
  members: memberAddressesOf(filter.machines),
});
