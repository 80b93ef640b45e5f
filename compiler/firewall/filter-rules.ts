import { compareAddresses, isHostNameRatherThanIp } from '../contract/address.ts';
import type { ClusterJson, CompiledHost } from '../contract/cluster-json.ts';
import { listeningNodesOf, type PortName } from '../ports/connections.ts';

/** The rules of one machine's packet filter. They touch only TCP packets to the ports in `closed` and `watched`. */
export interface FilterRules {
  /** Ports that refuse every caller but loopback, `members` and `allow`. */
  readonly closed: readonly number[];
  /** Ports that stay open, and remember the callers that would be refused. */
  readonly watched: readonly number[];
  /** The IP addresses of the cluster's machines. */
  readonly members: readonly string[];
  /** The addresses and ranges of `firewall.allow`. */
  readonly allow: readonly string[];
}

/**
 * Who uses each port. The ports of `login` ask for one, and the others do not. `loaders` are Stream Load after its
 * redirect, Flink's merge commit, readers such as Spark and Arrow Flight clients, and a Prometheus.
 */
const USERS_BY_PORT: Readonly<Record<PortName, 'login' | 'loaders' | 'nodes'>> = {
  query_port: 'login',
  http_port: 'login',
  https_port: 'login',
  rpc_port: 'nodes',
  edit_log_port: 'nodes',
  cloud_native_meta_port: 'nodes',
  heartbeat_service_port: 'nodes',
  starlet_port: 'nodes',
  be_http_port: 'loaders',
  be_port: 'loaders',
  brpc_port: 'loaders',
  arrow_flight_port: 'loaders',
};

export interface PortWithoutLogin {
  readonly port: number;
  /** Programs outside of the cluster have a reason to use it. */
  readonly isForLoaders: boolean;
}

/** Returns the ports of a machine's nodes that need no login, the lowest first. */
export function portsWithoutLogin(cluster: ClusterJson, host: CompiledHost): PortWithoutLogin[] {
  const ports = listeningNodesOf(cluster, host).flatMap(({ kind, ports }) =>
    Object.entries(ports).flatMap(([name, port]) => {
      // Of the two Arrow Flight servers, only that of an FE asks for a login.
      const users =
        kind === 'fe' && name === 'arrow_flight_port' ? 'login' : USERS_BY_PORT[name as PortName];
      return users === 'login' || port === host.ssh.port
        ? []
        : { port, isForLoaders: users === 'loaders' };
    }),
  );

  return ports.sort((a, b) => a.port - b.port);
}

/** Returns the addresses that cluster.yaml gives to its machines, with the virtual IP. They may be host names. */
export const declaredMemberAddresses = ({ hosts }: ClusterJson): string[] => [
  ...new Set(
    hosts.flatMap(({ address, tools = [] }) => [
      address,
      ...tools.flatMap(tool => tool.moving_address ?? []),
    ]),
  ),
];

/** Returns the IP addresses among these, sorted and without duplicates. */
export const sortedIpAddresses = (addresses: readonly string[]): string[] =>
  [...new Set(addresses)]
    .filter(address => !isHostNameRatherThanIp(address))
    .sort(compareAddresses);
