/** Says which packet filter each machine shall have now. The rules, `diagnose` and the reports all read it. */

import { abbreviateList } from '#compiler/base/message-text.ts';
import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { isInRange } from '#compiler/contract/network.ts';
import {
  declaredMemberAddresses,
  type PortWithoutLogin,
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

/** Whether the cluster has run without a filter, and cluster.yaml does not say yet whether its loaders may stay. */
export const isFirewallUndecided = memoize((view: ClusterView): boolean => {
  if (view.desired.firewall?.by_default !== true || isNewCluster(view)) return false;

  const filters = deployedMachines(view).flatMap(
    address => installedFilters(view).get(address)?.filter ?? [],
  );
  return filters.every(isRecordLost) || filters.some(({ is_undecided }) => is_undecided);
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

/** Leaves out the callers that the filters shall admit. */
export function outsidersAmong(view: ClusterView, callers: readonly PortCaller[]): PortCaller[] {
  if (callers.length === 0) return [];

  const members = new Set(memberAddressesOf(admittedMachines(view)));
  const { allow = [] } = view.desired.firewall ?? {};
  return callers.filter(
    ({ address }) => !members.has(address) && !allow.some(range => isInRange(address, range)),
  );
}

/** Returns the ports that an outsider was using when the filter came. It may change to another node at any time. */
const portsOfOutsiders = memoize((view: ClusterView): ReadonlySet<number> => {
  const ports = [...view.machines].flatMap(
    ([address, { network }]) =>
      installedFilters(view).get(address)?.filter.watched ??
      outsidersAmong(view, network?.connected ?? []).map(({ port }) => port),
  );
  return new Set(ports);
});

const portsByHost = memoize((desired: ClusterJson) =>
  memoize((host: CompiledHost): readonly PortWithoutLogin[] => portsWithoutLogin(desired, host)),
);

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
  const oldPorts = mayHaveOldPorts
    ? [...(installed?.closed ?? []), ...(installed?.watched ?? [])]
    : [];
  const declared = nodes.flatMap(({ host }) => portsByHost(desired)(host));
  const ports = [...new Set([...declared.map(({ port }) => port), ...oldPorts])].sort(
    (a, b) => a - b,
  );

  const isUndecided = isFirewallUndecided(view);
  const isForLoaders = (port: number) =>
    declared.some(own => own.port === port && own.isForLoaders);
  const staysOpen = (port: number): boolean =>
    isUndecided &&
    !installed?.closed.includes(port) &&
    (isForLoaders(port) || portsOfOutsiders(view).has(port));

  return {
    cluster: desired.cluster,
    closed: ports.filter(port => !staysOpen(port)),
    watched: ports.filter(staysOpen),
    machines: admittedMachines(view),
    allow: desired.firewall.allow,
    ...(isUndecided && { is_undecided: true }),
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
  { filter, is_intact }: InstalledFilter,
): string[] {
  const { refusedMachines } = memberDifferenceOf(view, filter);
  return [
    ...(is_intact ? [] : ['it is missing or was changed']),
    ...(refusedMachines.length > 0 ? [`it must admit ${abbreviateList(refusedMachines, 8)}`] : []),
  ];
}
