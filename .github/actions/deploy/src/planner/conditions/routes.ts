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
const portsByTarget = memoize((_cluster: ClusterJson) => new Map<string, readonly NeededPort[]>());

/** Returns the ports of each of the targets that these services of the machine `from` need, target by target. */
export function routesTo(
  cluster: ClusterJson,
  { from, source }: { readonly from: CompiledHost; readonly source: RouteSource },
  targets: readonly CompiledHost[],
): Route[][] {
  const callers = callersOn(cluster, from, source);
  if (callers.length === 0) return [];

  const cache = portsByTarget(cluster);
  return targets.map(to => {
    const key = `${to.address} ${callers}`;
    const ports = cache.get(key) ?? neededPorts(cluster, callers, listeningNodesOf(cluster, to));
    cache.set(key, ports);
    return ports.map(port => ({ ...port, fromAddress: from.address, toAddress: to.address }));
  });
}

/**
 * A machine tries every port of this many others, and the first port of each further one. All tries run at once, and
 * must fit into one command line.
 */
const FULLY_TRIED_PEERS = 50;

/**
 * Returns the connections that a machine tries, to all others that answered and are not in maintenance: a machine that is
 * off is silent for another reason.
 */
export function routesFrom(
  { desired, machines }: Fleet,
  from: CompiledHost,
  source: RouteSource,
): Route[] {
  const reached = desired.hosts.filter(host => !host.maintenance && machines.has(host.address));
  const ownIndex = reached.findIndex(({ address }) => address === from.address);
  if (ownIndex < 0) return [];

  // Each machine begins with the one after it, so that every port is tried by somebody.
  const peers = [...reached.slice(ownIndex + 1), ...reached.slice(0, ownIndex)];
  const frontendsFirst = [
    ...peers.filter(({ fe }) => fe !== null),
    ...peers.filter(({ fe }) => fe === null),
  ];

  return routesTo(desired, { from, source }, frontendsFirst).flatMap((routes, index) =>
    index < FULLY_TRIED_PEERS ? routes : routes.slice(0, 1),
  );
}
