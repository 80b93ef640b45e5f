/** Says which packet filter each machine shall have now. The rules, `diagnose` and the reports all read it. */

import { abbreviateList } from '#compiler/base/message-text.ts';
import { compareAddresses, isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { isInRange } from '#compiler/contract/network.ts';
import { type AdmissionKey, admissionsOf, rangesReaching } from '#compiler/firewall/admissions.ts';
import {
  declaredMemberAddresses,
  type PortWithoutLogin,
  portsOfClients,
  portsWithoutLogin,
} from '#compiler/firewall/filter-rules.ts';
import {
  allBackends,
  allFrontends,
  type ClusterNode,
  type ClusterView,
  isContainerUpToDate,
  wasNodeNeverDeployed,
} from '../cluster-view.ts';
import { memoize } from '../memoize.ts';
import { isProxyOrMonitoringService } from '../nodes/placement.ts';
import {
  type AddressesByMachine,
  type InstalledFilter,
  isRecordLost,
  memberAddressesOf,
  NO_CLUSTER,
  type PacketFilter,
  type PortCaller,
} from './packet-filter.ts';

/** Returns the filters of this cluster by the address of their machine. A machine without nodes may have another's. */
export const installedFilters = memoize(
  ({ machines, desired }: ClusterView): ReadonlyMap<string, InstalledFilter> => {
    const filters = new Map<string, InstalledFilter>();
    for (const [address, { packet_filter }] of machines)
      if (packet_filter?.filter.cluster === desired.cluster) filters.set(address, packet_filter);
    return filters;
  },
);

/** Returns the declared nodes and those that are leaving, by the address of their machine. */
export const nodesByMachine = memoize(
  (view: ClusterView): ReadonlyMap<string, readonly ClusterNode[]> =>
    Map.groupBy([...allFrontends(view), ...allBackends(view)], ({ host }) => host.address),
);

/**
 * Returns the machines whose kernel has a filter that belongs to no cluster there. It has no record, as when a saved
 * ruleset has brought it back, or its cluster has left the machine to our nodes. No other StarRocks may be there.
 */
export const machinesWithStrayFilter = memoize((view: ClusterView): ReadonlySet<string> => {
  const addresses = [...view.machines].flatMap(([address, machine]) => {
    const owner = machine.packet_filter?.filter.cluster ?? view.desired.cluster;
    if (owner === view.desired.cluster) return [];

    const hasNoOtherNodes =
      machine.docker.known &&
      machine.unlisted_containers === undefined &&
      machine.neighbour_cluster === undefined &&
      machine.foreign_starrocks.length === 0;
    const mayBeStray = owner === NO_CLUSTER || nodesByMachine(view).has(address);
    return mayBeStray && hasNoOtherNodes ? address : [];
  });
  return new Set(addresses);
});

export const STRAY_FILTER_TEXT =
  'it is left from a saved ruleset, such as /etc/nftables.conf, or from an earlier cluster';

export const isNewMachine = (view: ClusterView, address: string): boolean =>
  nodesByMachine(view).get(address)?.every(wasNodeNeverDeployed) === true;

/** Returns the addresses of the machines on which a node has been started. A machine that does not answer has none. */
const deployedMachines = memoize((view: ClusterView): readonly string[] =>
  [...nodesByMachine(view)].flatMap(([address, nodes]) =>
    view.machines.has(address) && !nodes.every(wasNodeNeverDeployed) ? address : [],
  ),
);

const isNewCluster = (view: ClusterView): boolean =>
  view.rows === null && deployedMachines(view).length === 0;

/**
 * The machine has the data of our nodes, and nothing that runs them, as when it has lost its filter with the rest of its
 * system. A machine that never had a filter looks the same after `docker compose down`.
 */
export function isReinstalled(view: ClusterView, address: string): boolean {
  const machine = view.machines.get(address);
  if (machine?.network?.has_stamped_data !== true) return false;

  const { docker, unlisted_containers, containers, hand_made_containers, foreign_starrocks } =
    machine;
  return (
    docker.known &&
    unlisted_containers === undefined &&
    containers.length + hand_made_containers.length + foreign_starrocks.length === 0
  );
}

/** Whether the cluster has run without a filter, and cluster.yaml does not say yet whether its loaders may stay. */
export const isFirewallUndecided = memoize((view: ClusterView): boolean => {
  if (view.desired.firewall?.by_default !== true || isNewCluster(view)) return false;

  const machines = deployedMachines(view);
  const filters = machines.flatMap(address => installedFilters(view).get(address)?.filter ?? []);
  if (!filters.every(isRecordLost)) return filters.some(({ is_undecided }) => is_undecided);

  return machines.length === 0 || !machines.every(address => isReinstalled(view, address));
});

/**
 * A removed machine stays a member until its nodes are dropped and its proxy is gone. Without the leader's rows, nobody is
 * taken out.
 */
function memberMachines(view: ClusterView): Set<string> {
  const { rows, desired } = view;
  const leavingNodes = [...view.leavingFrontends, ...view.leavingBackends];

  const otherMembers =
    rows === null
      ? [
          ...leavingNodes.map(({ host }) => host.address),
          ...(isNewCluster(view) ? [] : recordedMachines(view).keys()),
        ]
      : [...rows.frontends, ...rows.backends].map(({ host }) => host);
  const withTools = view.world.leaving_hosts.flatMap(({ address }) =>
    view.machines
      .get(address)
      ?.containers.some(({ service }) => isProxyOrMonitoringService(service))
      ? address
      : [],
  );
  return new Set([...declaredMemberAddresses(desired), ...otherMembers, ...withTools]);
}

/** Returns the addresses that the filters have for each machine. A filter that was away may have other ones. */
const recordedMachines = memoize((view: ClusterView): ReadonlyMap<string, ReadonlySet<string>> => {
  const records = new Set(
    [...installedFilters(view).values()].map(({ filter }) => filter.machines),
  );

  const addressesByMachine = new Map<string, Set<string>>();
  for (const [machine, addresses] of [...records].flatMap(record => Object.entries(record))) {
    const known = addressesByMachine.get(machine) ?? new Set();
    for (const address of addresses) known.add(address);
    addressesByMachine.set(machine, known);
  }
  return addressesByMachine;
});

/** Returns the machines that every filter must admit, with all addresses from which they may connect. */
export const admittedMachines = memoize((view: ClusterView): AddressesByMachine => {
  const addressesOf = (machine: string): string[] => {
    const seen = view.machines.get(machine)?.network?.addresses ?? [];
    const further = seen.length > 0 ? seen : (recordedMachines(view).get(machine) ?? []);
    return [...new Set([...(isHostNameRatherThanIp(machine) ? [] : [machine]), ...further])];
  };

  const machines = Object.fromEntries(
    [...memberMachines(view)].map(machine => [machine, addressesOf(machine)]),
  );
  return sharedMachines(view.desired, machines);
});

const lastMachines = new WeakMap<ClusterJson, AddressesByMachine>();

/** A plan builds thousands of views. With one object for equal lists, it compares each filter with that list only once. */
function sharedMachines(desired: ClusterJson, machines: AddressesByMachine): AddressesByMachine {
  const last = lastMachines.get(desired);
  if (last !== undefined && JSON.stringify(last) === JSON.stringify(machines)) return last;

  lastMachines.set(desired, machines);
  return machines;
}

/**
 * Returns the machines that keep a running cluster from getting its first filter: their nodes may connect from addresses
 * that this run does not know, and a filter would cut them off.
 */
export const machinesWithUnknownAddresses = memoize((view: ClusterView): readonly string[] => {
  if (installedFilters(view).size > 0 || isNewCluster(view)) return [];

  return [...nodesByMachine(view)].flatMap(([address, nodes]) => {
    const machine = view.machines.get(address);
    const { obstacle } = machine?.network ?? {};
    const isUnknown =
      machine === undefined || obstacle === 'no-iproute' || obstacle === 'temporary-address';
    const mayBeMember = view.rows === null || nodes.some(({ row }) => row !== null);
    return isUnknown && mayBeMember ? address : [];
  });
});

const portsByHost = memoize((desired: ClusterJson) =>
  memoize((host: CompiledHost): readonly PortWithoutLogin[] => portsWithoutLogin(desired, host)),
);

const declaredPortsOf = (view: ClusterView, nodes: readonly ClusterNode[]): PortWithoutLogin[] =>
  nodes.flatMap(({ host }) => portsByHost(view.desired)(host));

/** A record of 0.12.0 does not say whose a port is, so `allow` keeps each one that cluster.yaml no longer names. */
function recordedPortsOf(filter: PacketFilter | undefined): PortWithoutLogin[] {
  if (filter === undefined) return [];

  const keyOf = (port: number): AdmissionKey => {
    if (filter.loader_ports.includes(port)) return 'loaders';
    return filter.reader_ports.includes(port) || filter.allow_opens_all_ports ? 'allow' : 'trusted';
  };
  return [...filter.closed, ...filter.watched].map(port => ({ port, key: keyOf(port) }));
}

/** Returns each port once, the lowest first. The last entry of a port holds. */
const distinctPorts = (ports: readonly PortWithoutLogin[]): PortWithoutLogin[] =>
  [...new Map(ports.map(entry => [entry.port, entry])).values()].sort((a, b) => a.port - b.port);

/** A caller of a port without a login whom cluster.yaml does not admit to it. */
export interface OutsideCaller extends PortCaller, PortWithoutLogin {
  /** The machine that it has called. */
  readonly machine: string;
}

const memberSetOf = memoize((machines: AddressesByMachine) => new Set(memberAddressesOf(machines)));

/** Leaves out those callers of a machine that its filter shall admit. */
export function outsidersAmong(
  view: ClusterView,
  machine: string,
  callers: readonly PortCaller[] = [],
): OutsideCaller[] {
  if (callers.length === 0) return [];

  const members = memberSetOf(admittedMachines(view));
  const admissions = admissionsOf(view.desired.firewall);
  const ports = distinctPorts([
    ...recordedPortsOf(installedFilters(view).get(machine)?.filter),
    ...declaredPortsOf(view, nodesByMachine(view).get(machine) ?? []),
  ]);

  return callers.flatMap(({ address, port }) => {
    const key = ports.find(known => known.port === port)?.key;
    if (key === undefined || members.has(address)) return [];

    const isAdmitted = rangesReaching(admissions, key).some(range => isInRange(address, range));
    return isAdmitted ? [] : { address, port, key, machine };
  });
}

export const connectedOutsidersOf = (view: ClusterView, machine: string): OutsideCaller[] =>
  outsidersAmong(view, machine, view.machines.get(machine)?.network?.connected);

/** Returns the ports that an outsider was using when the filter came. It may change to another node at any time. */
const portsOfOutsiders = memoize((view: ClusterView): ReadonlySet<number> => {
  const ports = [...view.machines.keys()].flatMap(
    address =>
      installedFilters(view).get(address)?.filter.watched ??
      connectedOutsidersOf(view, address).map(({ port }) => port),
  );
  return new Set(ports);
});

/**
 * Returns the computers in `allow` that keep the ports of nodes on all machines, because they were using one when a
 * deploy narrowed the filters of 0.12.0. That ends for a computer that cluster.yaml trusts or no longer allows, and for
 * all with `trusted: []`.
 */
export const keptCallers = memoize((view: ClusterView): readonly PortCaller[] => {
  const { allow = [], trusted } = view.desired.firewall ?? {};
  if (allow.length === 0 || trusted?.length === 0) return [];

  const isIn = (ranges: readonly string[]) => (caller: PortCaller) =>
    ranges.some(range => isInRange(caller.address, range));
  const callers = [...installedFilters(view)].flatMap(([machine, { filter }]) => [
    ...(filter.kept ?? []),
    ...(filter.allow_opens_all_ports
      ? connectedOutsidersOf(view, machine).filter(isIn(filter.allow))
      : []),
  ]);

  const distinct = new Map(
    callers.map(({ address, port }) => [`${address} ${port}`, { address, port }]),
  );
  return [...distinct.values()]
    .filter(caller => isIn(allow)(caller) && !isIn(trusted ?? [])(caller))
    .sort((a, b) => compareAddresses(a.address, b.address) || a.port - b.port);
});

/** Returns the filter that the machine shall have now; null if it shall have none. */
export function wantedFilterOf(view: ClusterView, address: string): PacketFilter | null {
  const { desired } = view;
  if (desired.firewall === undefined) return null;

  const isLeaving = (node: ClusterNode) =>
    [...view.leavingFrontends, ...view.leavingBackends].some(n => n === node);
  const hasLeft = (node: ClusterNode) =>
    node.row === null && node.container === null && isLeaving(node);
  const nodes = (nodesByMachine(view).get(address) ?? []).filter(node => !hasLeft(node));
  if (nodes.length === 0) return null;

  // A node keeps its old ports until its restart, which may wait for weeks.
  const installed = installedFilters(view).get(address)?.filter;
  const mayHaveOldPorts = nodes.some(node => node.container !== null && !isContainerUpToDate(node));
  const declared = declaredPortsOf(view, nodes);
  const ports = distinctPorts([
    ...(mayHaveOldPorts ? recordedPortsOf(installed) : []),
    ...declared,
  ]);

  const isUndecided = isFirewallUndecided(view);
  const isForClients = (port: number) =>
    declared.some(own => own.port === port && own.key !== 'trusted');
  const staysOpen = (port: number): boolean =>
    isUndecided &&
    !installed?.closed.includes(port) &&
    (isForClients(port) || portsOfOutsiders(view).has(port));

  const numbers = ports.map(({ port }) => port);
  const kept = keptCallers(view);
  return {
    cluster: desired.cluster,
    closed: numbers.filter(port => !staysOpen(port)),
    watched: numbers.filter(staysOpen),
    machines: admittedMachines(view),
    ...admissionsOf(desired.firewall),
    ...portsOfClients(ports),
    ...(isUndecided && { is_undecided: true }),
    ...(kept.length > 0 && { kept }),
  };
}

interface MemberDifference {
  /** The machines that have an address which the filter refuses. */
  readonly refusedMachines: readonly string[];
  /** The addresses that the filter admits, although no member has them. */
  readonly formerAddresses: readonly string[];
}

const memberDifferences = memoize((wanted: AddressesByMachine) =>
  memoize((installed: AddressesByMachine): MemberDifference => {
    if (installed === wanted) return { refusedMachines: [], formerAddresses: [] };

    const admitted = new Set(Object.values(installed).flat());
    const needed = new Set(memberAddressesOf(wanted));
    return {
      refusedMachines: Object.entries(wanted).flatMap(([machine, addresses]) =>
        addresses.every(address => admitted.has(address)) ? [] : machine,
      ),
      formerAddresses: [...admitted.difference(needed)],
    };
  }),
);

/** Compares the machines that a filter admits with the members of the cluster. */
export const memberDifferenceOf = (
  view: ClusterView,
  { machines }: PacketFilter,
): MemberDifference => memberDifferences(admittedMachines(view))(machines);

/** Returns a clause for each reason why a filter does not do its work: it lets outsiders in, or keeps members out. */
export function faultsOfFilter(
  view: ClusterView,
  { filter, is_intact, is_bypassed }: InstalledFilter,
): string[] {
  const { refusedMachines } = memberDifferenceOf(view, filter);
  const damage = is_bypassed
    ? 'an earlier rule of iptables lets callers pass'
    : 'it is missing or was changed';
  return [
    ...(is_intact ? [] : [damage]),
    ...(refusedMachines.length > 0 ? [`it must admit ${abbreviateList(refusedMachines, 8)}`] : []),
  ];
}
