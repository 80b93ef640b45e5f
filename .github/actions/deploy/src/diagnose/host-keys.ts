import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  indexHashedHosts,
  type KnownHosts,
  knownKeysOf,
  parseKnownHosts,
  sshHostName,
} from '../remote/ssh/known-hosts.ts';

/**
 * Reads a known_hosts file for the machines of a cluster.
 * @throws DeployError E_KNOWN_HOSTS with the line
 */
export function parseClusterKnownHosts(cluster: ClusterJson, text: string): KnownHosts {
  const known = parseKnownHosts(text);
  indexHashedHosts(known, unpinnedServers(cluster));
  return known;
}

/** An SSH server of a machine or of a bastion. */
export interface SshServer {
  readonly host: string;
  readonly port: number;
  /** The machine, if it is behind a bastion; null if the server is reached directly. */
  readonly hostBehindBastion: CompiledHost | null;
}

/** Returns the server's name in known_hosts. */
export const knownHostsName = ({ host, port }: SshServer): string => sshHostName(host, port);

/** Returns the machines and bastions whose key is neither in cluster.yaml nor in known_hosts. */
export function serversWithUnknownHostKey(cluster: ClusterJson, known: KnownHosts): SshServer[] {
  const servers = unpinnedServers(cluster);
  indexHashedHosts(known, servers);
  return servers.filter(({ host, port }) => knownKeysOf(known, host, port).keys.length === 0);
}

/** Returns the names in known_hosts of the machines and bastions that have no key. */
export const untrustedHostNames = (cluster: ClusterJson, known: KnownHosts): string[] =>
  serversWithUnknownHostKey(cluster, known).map(knownHostsName);

/** Returns the machines and bastions that have no `host_key` in cluster.yaml, without duplicates. */
function unpinnedServers({ hosts }: ClusterJson): SshServer[] {
  const servers = hosts.filter(({ maintenance }) => !maintenance).flatMap(serversOnWayTo);
  const unpinned = servers.filter(({ host_key }) => host_key === null);
  return [...new Map(unpinned.map(server => [knownHostsName(server), server])).values()];
}

/** Returns the machine's own SSH server, and that of its bastion if it has one. */
function serversOnWayTo(host: CompiledHost): (SshServer & { host_key: string | null })[] {
  const { bastion } = host.ssh;
  if (bastion === null) return [{ ...host.ssh, hostBehindBastion: null }];

  return [
    { ...host.ssh, hostBehindBastion: host },
    { ...bastion, hostBehindBastion: null },
  ];
}
