import { compareAddresses, isHostNameRatherThanIp } from '../contract/address.ts';
import type { ClusterJson, CompiledHost } from '../contract/cluster-json.ts';
import { listeningNodesOf, type PortName } from '../ports/connections.ts';
import type { AdmissionKey, Admissions } from './admissions.ts';

/** The rules of one machine's packet filter. They touch only TCP packets to the ports in `closed` and `watched`. */
export interface FilterRules extends Admissions {
  /** Ports that refuse every caller but loopback, `members`, and the computers whose key opens them. */
  readonly closed: readonly number[];
  /** Ports that stay open, and remember the callers that would be refused. */
  readonly watched: readonly number[];
  /** The IP addresses of the cluster's machines. */
  readonly members: readonly string[];
  /** The ports that `loaders` and `allow` open. */
  readonly loader_ports: readonly number[];
  /** The ports that `allow` opens too. Only `trusted` opens the rest. */
  readonly reader_ports: readonly number[];
}

/**
 * The narrowest key that opens each port; `login` for a port that asks for one, and stays open. A BE's HTTP port serves
 * Stream Load after its redirect, and a Prometheus. Those of `allow` serve Spark, Flink's source and merge commit, and
 * Arrow Flight clients.
 */
const KEY_BY_PORT: Readonly<Record<PortName, AdmissionKey | 'login'>> = {
  query_port: 'login',
  http_port: 'login',
  https_port: 'login',
  rpc_port: 'trusted',
  edit_log_port: 'trusted',
  cloud_native_meta_port: 'trusted',
  heartbeat_service_port: 'trusted',
  starlet_port: 'trusted',
  be_http_port: 'loaders',
  be_port: 'allow',
  brpc_port: 'allow',
  arrow_flight_port: 'allow',
};

export interface PortWithoutLogin {
  readonly port: number;
  /** The narrowest key that opens it. */
  readonly key: AdmissionKey;
}

/** Sorts the ports that loaders and readers need into the two lists of the rules. */
export const portsOfClients = (
  ports: readonly PortWithoutLogin[],
): Pick<FilterRules, 'loader_ports' | 'reader_ports'> => ({
  loader_ports: ports.flatMap(({ port, key }) => (key === 'loaders' ? port : [])),
  reader_ports: ports.flatMap(({ port, key }) => (key === 'allow' ? port : [])),
});

/** Returns the filtered ports that a key opens, the lowest first. */
export function portsOpenedBy(key: AdmissionKey, rules: Omit<FilterRules, 'members'>): number[] {
  const ports = {
    loaders: rules.loader_ports,
    allow: [...rules.loader_ports, ...rules.reader_ports],
    trusted: [...rules.closed, ...rules.watched],
  }[key];
  return ports.toSorted((a, b) => a - b);
}

/** Returns the ports of a machine's nodes that need no login, the lowest first. */
export function portsWithoutLogin(cluster: ClusterJson, host: CompiledHost): PortWithoutLogin[] {
  const ports = listeningNodesOf(cluster, host).flatMap(({ kind, ports }) =>
    Object.entries(ports).flatMap(([name, port]) => {
      // Of the two Arrow Flight servers, only that of an FE asks for a login.
      const key =
        kind === 'fe' && name === 'arrow_flight_port' ? 'login' : KEY_BY_PORT[name as PortName];
      return key === 'login' || port === host.ssh.port ? [] : { port, key };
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
