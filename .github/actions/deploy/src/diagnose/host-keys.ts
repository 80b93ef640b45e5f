import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  indexHashedHosts,
  type KnownHosts,
  knownKeysOf,
  parseKnownHosts,
  sshHostName,
} from '../remote/ssh/known-hosts.ts';

/** Reads a known_hosts file for the machines of a cluster. @throws DeployError E_KNOWN_HOSTS with the line */
export function parseClusterKnownHosts(cluster: ClusterJson, text: string): KnownHosts {
  const known = parseKnownHosts(text);
  indexHashedHosts(known, unpinned(cluster));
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
  const places = unpinned(cluster);
  indexHashedHosts(known, places);
  return places.filter(({ host, port }) => knownKeysOf(known, host, port).keys.length === 0);
}

/** Returns the names in known_hosts of the machines and bastions that have no key. */
export const untrustedHostNames = (cluster: ClusterJson, known: KnownHosts): string[] =>
  serversWithUnknownHostKey(cluster, known).map(knownHostsName);

/** Returns the machines and bastions that have no `host_key` in cluster.yaml, without duplicates. */
function unpinned({ hosts }: ClusterJson): SshServer[] {
  const all = hosts
    .filter(({ maintenance }) => !maintenance)
    .flatMap((host): (SshServer & { host_key: string | null })[] => {
      const { bastion } = host.ssh;
      return bastion === null
        ? [{ ...host.ssh, hostBehindBastion: null }]
        : [
            { ...host.ssh, hostBehindBastion: host },
            { ...bastion, hostBehindBastion: null },
          ];
    });
  return [
    ...new Map(all.filter(({ host_key }) => host_key === null).map(place => [knownHostsName(place), place])).values(),
  ];
}
