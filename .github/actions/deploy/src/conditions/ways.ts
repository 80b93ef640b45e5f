import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost, ToolKind } from '#compiler/contract/cluster-json.ts';
import { memoize } from '../world/memoize.ts';
import { virtualIpOf } from '../world/moving-address.ts';
import { hasNoNodes, type Placements, placementsOf } from '../world/place.ts';
import type { Condition, ConnectResult, MachineEvidence } from './condition.ts';
import type { Fix } from './fix.ts';

/** A connection that a node needs. */
export interface Route {
  readonly from: string;
  readonly to: string;
  readonly port: number;
  /** StarRocks' name of the port. */
  readonly name: string;
}

export const routesTo = <Name extends string>(
  ports: Readonly<Record<Name, number>>,
  from: string,
  to: string,
  names: readonly Name[],
): Route[] => names.map(name => ({ from, to, port: ports[name], name }));

/** Number of other machines that each machine tries to reach: a wrong firewall rule seldom affects only one pair. */
const PEERS = 5;
const TO_NODES = 60;

/** Returns the next machines after this one, in a circle, so that others test every machine. */
const nextPeers = (all: readonly CompiledHost[], address: string): CompiledHost[] => {
  const at = all.findIndex(host => host.address === address);
  return [...all.slice(at + 1), ...all.slice(0, Math.max(0, at))].slice(0, PEERS);
};

/**
 * Returns the connections that FEs and BEs need. A blocked brpc_port leaves every row healthy, but makes queries fail.
 * @param reached only machines that answered, because a connection to one that is off fails for another reason
 */
function nodeRoutes({ fe_ports }: ClusterJson, reached: readonly CompiledHost[]): Route[] {
  const hosts = reached.filter(host => !hasNoNodes(host));
  const frontends = hosts.filter(host => host.fe !== null);
  const backends = hosts.filter(host => host.be.length > 0);
  const toFrontends = hosts.flatMap(({ address, fe }) => {
    const names = [
      'query_port',
      'rpc_port',
      ...(fe === null ? [] : (['edit_log_port', 'http_port'] as const)),
    ] as const;
    return nextPeers(frontends, address).flatMap(to => routesTo(fe_ports, address, to.address, names));
  });
  const toBackends = frontends.slice(0, 1).flatMap(({ address: from }) => {
    const instances = backends.flatMap(({ address, be }) => be.map(({ ports }) => ({ address, ports })));
    return (['heartbeat_service_port', 'brpc_port', 'be_port'] as const)
      .flatMap(name => instances.flatMap(({ address, ports }) => routesTo(ports, from, address, [name])))
      .filter(({ to }) => to !== from)
      .slice(0, TO_NODES);
  });
  const amongBackends = backends.flatMap(({ address: from }) =>
    nextPeers(backends, from).flatMap(({ address, be }) =>
      be.slice(0, 1).flatMap(({ ports }) => routesTo(ports, from, address, ['brpc_port'])),
    ),
  );
  const all = [...toFrontends, ...toBackends, ...amongBackends];
  return [...new Map(all.map(one => [`${one.from}>${hostPort(one.to, one.port)}`, one])).values()];
}

type RouteFinder = typeof nodeRoutes;

/** Returns the connections from each machine with this tool to the others. */
const fromTool =
  (kind: ToolKind, find: (cluster: ClusterJson, places: Placements, from: string) => readonly Route[]): RouteFinder =>
  (cluster, reached) => {
    const places = placementsOf(reached);
    const machines = places.tools.filter(({ service }) => service.kind === kind).map(({ host }) => host.address);
    return machines.flatMap(from =>
      find(cluster, places, from)
        .filter(({ to }) => to !== from)
        .slice(0, TO_NODES),
    );
  };

/** Prometheus watches all FEs and BEs. */
const scrapes = fromTool('prometheus', ({ fe_ports }, { frontends, backends }, from) => [
  ...frontends.flatMap(({ host }) => routesTo(fe_ports, from, host.address, ['http_port'])),
  ...backends.flatMap(({ host, service: { ports } }) => routesTo(ports, from, host.address, ['be_http_port'])),
]);

/** HAProxy sends clients to all FEs. */
const sends = fromTool('haproxy', ({ fe_ports }, { frontends }, from) =>
  frontends.flatMap(({ host }) => routesTo(fe_ports, from, host.address, ['query_port', 'http_port'])),
);

type Fleet = MachineEvidence['fleet'];

/** Limits the routes to machines that answered and are not in maintenance: a machine that is off is silent anyway. */
const between = (find: RouteFinder): ((fleet: Fleet) => readonly Route[]) =>
  memoize(({ desired, machines }) =>
    find(
      desired,
      desired.hosts.filter(host => !host.maintenance && machines.has(host.address)),
    ),
  );

export const routesBetweenNodes = between(nodeRoutes);
const scrapesBetween = between(scrapes);
const sendsBetween = between(sends);

/**
 * Returns connections to the virtual IP, which must fail until a keepalived of the cluster has started with it. They
 * include the SSH port, on which even a machine with a firewall answers.
 */
const toFreeAddress = memoize((fleet: Fleet): readonly Route[] => {
  const moving = virtualIpOf(fleet.desired.hosts);
  if (moving === null) return [];
  if ([...fleet.machines.values()].some(({ keepalived }) => keepalived?.address === moving.address)) return [];
  const ports = { port: moving.port, ssh: 22 };
  return between(fromTool('keepalived', (_, __, from) => routesTo(ports, from, moving.address, ['port', 'ssh'])))(
    fleet,
  );
});

export const routesFromTools = (fleet: Fleet): readonly Route[] => [
  ...scrapesBetween(fleet),
  ...sendsBetween(fleet),
  ...toFreeAddress(fleet),
];

/** A firewall or a route blocks the connection. A refused port is reachable: nothing listens there yet. */
export const isBlockedConnection = (found: ConnectResult | undefined): boolean =>
  found === 'timeout' || found === 'unreachable';

export const describeBlockedRoute = ({ from, to, port, name }: Route): string =>
  `${from} cannot reach ${hostPort(to, port)} (${name})`;

/** One sentence for all connections from this machine that are blocked. */
const blockedRoutesFrom =
  (find: typeof routesBetweenNodes): Condition['wrong'] =>
  ({ host, fleet, answer }) => {
    if (answer === undefined) return null;
    const shut = find(fleet).filter(
      way => way.from === host.address && isBlockedConnection(answer.reach[hostPort(way.to, way.port)]),
    );
    const targets = shut.map(({ to, port, name }) => `${hostPort(to, port)} (${name})`).join(', ');
    return targets !== '' && `${host.address} cannot reach ${targets}.`;
  };

export const OPEN_PORTS_FIX: Fix = {
  todo: 'Open these ports between the machines, in their firewalls and in those of the network',
  command: '',
};

export const REACHES_OTHER_MACHINES: Condition = {
  name: 'reaches the other machines',
  on: 'nodes',
  before: 'start',
  refuses: 'E_BLOCKED',
  asks: {},
  wrong: blockedRoutesFrom(routesBetweenNodes),
  why: 'A firewall or a missing route blocks connections that the nodes need.',
  fix: OPEN_PORTS_FIX,
};

export const PROMETHEUS_REACHES_NODES: Condition = {
  name: 'Prometheus reaches the nodes',
  on: 'all',
  before: 'change',
  refuses: null,
  asks: {},
  wrong: blockedRoutesFrom(scrapesBetween),
  why: 'Prometheus there will report these nodes as down.',
  fix: OPEN_PORTS_FIX,
};

export const HAPROXY_REACHES_FRONTENDS: Condition = {
  name: 'HAProxy reaches the FEs',
  on: 'all',
  before: 'change',
  refuses: null,
  asks: {},
  wrong: blockedRoutesFrom(sendsBetween),
  why: 'HAProxy there sends no client to them.',
  fix: OPEN_PORTS_FIX,
};

export const VIRTUAL_IP_IS_FREE: Condition = {
  name: 'address of clients is free',
  on: 'all',
  before: 'change',
  refuses: 'E_ADDRESS_TAKEN',
  asks: {},
  wrong: ({ host, fleet, answer }) => {
    if (answer === undefined) return null;
    const answered = toFreeAddress(fleet).find(
      ({ from, to, port }) =>
        from === host.address && ['open', 'refused'].includes(answer.reach[hostPort(to, port)] ?? ''),
    );
    return (
      answered !== undefined && `${host.address} gets an answer from ${answered.to}, so a machine has that address.`
    );
  },
  why: 'keepalived would take it away from that machine.',
  fix: { todo: 'Write an address that no machine has into `clients.address`', command: '' },
};
