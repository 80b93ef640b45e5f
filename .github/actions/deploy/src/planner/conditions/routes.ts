import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  type Caller,
  listeningNodesOf,
  type NeededPort,
  neededPorts,
} from '#compiler/ports/connections.ts';
import type { Fleet } from '../world/cluster-view.ts';
import { memoize } from '../world/memoize.ts';

/** A connection that one machine needs to another. */
export interface Route extends NeededPort {
  readonly fromAddress: string;
  readonly toAddress: string;
}

/** The services of a machine that open connections: its FE and BEs, one of its tools, or all of them. */
export type RouteSource = 'nodes' | 'prometheus' | 'haproxy' | 'all';

function callersOn(cluster: ClusterJson, host: CompiledHost, source: RouteSource): Caller[] {
  const nodes = listeningNodesOf(cluster, host).map(({ kind }) => kind);
  const tools = (host.tools ?? []).flatMap(({ kind }) =>
    kind === 'prometheus' || kind === 'haproxy' ? kind : [],
  );
  if (source === 'all') return [...nodes, ...tools];
  return source === 'nodes' ? nodes : tools.filter(kind => kind === source);
}

/** Most machines run the same services, so this asks the table once for each target and each kind of caller. */
const portsByCallers = memoize(
  (_cluster: ClusterJson) => new Map<string, (to: CompiledHost) => readonly NeededPort[]>(),
);

function portsNeededBy(
  cluster: ClusterJson,
  from: CompiledHost,
  source: RouteSource,
): (to: CompiledHost) => readonly NeededPort[] {
  const callers = callersOn(cluster, from, source);
  const portsAt =
    portsByCallers(cluster).get(callers.join()) ??
    memoize((to: CompiledHost) =>
      callers.length === 0 ? [] : neededPorts(cluster, callers, listeningNodesOf(cluster, to)),
    );
  portsByCallers(cluster).set(callers.join(), portsAt);
  return portsAt;
}

const routesOver = (ports: readonly NeededPort[], from: CompiledHost, to: CompiledHost): Route[] =>
  ports.map(port => ({ fromAddress: from.address, toAddress: to.address, ...port }));

/** Returns the ports of each of the targets that these services of the machine `from` need, target by target. */
export function routesTo(
  cluster: ClusterJson,
  { from, source }: { readonly from: CompiledHost; readonly source: RouteSource },
  targets: readonly CompiledHost[],
): Route[][] {
  const portsAt = portsNeededBy(cluster, from, source);
  return targets.map(to => routesOver(portsAt(to), from, to));
}

/**
 * A machine tries every port of this many others, and the first port of each further one. All tries run at once, and
 * must fit into one command line.
 */
const FULLY_TRIED_PEERS = 50;

/** A look at 1,000 machines would open a million connections, if each tried all others. */
const PEERS_OF_A_LOOK = 100;

/** A machine that is off is silent for another reason. */
const reachedHosts = memoize(({ desired, machines }: Fleet) => {
  const hosts = desired.hosts.filter(host => !host.maintenance && machines.has(host.address));
  return { hosts, indexByAddress: new Map(hosts.map(({ address }, index) => [address, index])) };
});

/** Returns the other machines that answered and are not in maintenance, those with an FE first. */
function peersOf(fleet: Fleet, from: CompiledHost): CompiledHost[] {
  const { hosts, indexByAddress } = reachedHosts(fleet);
  const ownIndex = indexByAddress.get(from.address);
  if (ownIndex === undefined) return [];

  // Each machine begins with the one after it, so that every port is tried by somebody.
  const peers = hosts.slice(ownIndex + 1).concat(hosts.slice(0, ownIndex));
  return peers.filter(({ fe }) => fe !== null).concat(peers.filter(({ fe }) => fe === null));
}

function routesToPeers(
  { desired }: Fleet,
  from: CompiledHost,
  source: RouteSource,
  peers: readonly CompiledHost[],
): Route[] {
  const portsAt = portsNeededBy(desired, from, source);
  return peers.flatMap((to, index) =>
    routesOver(index < FULLY_TRIED_PEERS ? portsAt(to) : portsAt(to).slice(0, 1), from, to),
  );
}

/** Returns the connections that a machine tries before a step, and for `doctor`: to all others. */
export function routesFrom(fleet: Fleet, from: CompiledHost, source: RouteSource): Route[] {
  if (callersOn(fleet.desired, from, source).length === 0) return [];
  return routesToPeers(fleet, from, source, peersOf(fleet, from));
}

/** Returns those that its nodes try when a command only looks. A machine with an FE still tries all others. */
export function routesOfLookFrom(fleet: Fleet, from: CompiledHost): Route[] {
  const peers = peersOf(fleet, from);
  const tried = from.fe === null ? peers.slice(0, PEERS_OF_A_LOOK) : peers;
  return routesToPeers(fleet, from, 'nodes', tried);
}
