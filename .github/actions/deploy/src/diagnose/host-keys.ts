import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { hostName, type KnownHosts, keysOf, parseKnownHosts, recognise } from '../ssh/known-hosts.ts';

/** Reads a known_hosts file for the machines of a cluster. @throws DeployError E_KNOWN_HOSTS with the line */
export function hostKeysFor(cluster: ClusterJson, text: string): KnownHosts {
  const known = parseKnownHosts(text);
  recognise(known, unpinned(cluster));
  return known;
}

/** An SSH server of a machine or of a bastion. */
export interface SshPlace {
  readonly host: string;
  readonly port: number;
  /** The machine, if it is behind a bastion; null if the server is reached directly. */
  readonly behind: CompiledHost | null;
}

/** Returns the server's name in known_hosts. */
export const nameOf = ({ host, port }: SshPlace): string => hostName(host, port);

/** Returns the machines and bastions whose key is neither in cluster.yaml nor in known_hosts. */
export function withoutKey(cluster: ClusterJson, known: KnownHosts): SshPlace[] {
  const places = unpinned(cluster);
  recognise(known, places);
  return places.filter(({ host, port }) => keysOf(known, host, port).keys.length === 0);
}

/** Returns the names in known_hosts of the machines and bastions that have no key. */
export const untrusted = (cluster: ClusterJson, known: KnownHosts): string[] => withoutKey(cluster, known).map(nameOf);

/** Machines and bastions whose key cluster.yaml does not pin, each once. */
function unpinned({ hosts }: ClusterJson): SshPlace[] {
  const all = hosts
    .filter(({ maintenance }) => !maintenance)
    .flatMap((host): (SshPlace & { host_key: string | null })[] => {
      const { bastion } = host.ssh;
      return bastion === null
        ? [{ ...host.ssh, behind: null }]
        : [
            { ...host.ssh, behind: host },
            { ...bastion, behind: null },
          ];
    });
  return [...new Map(all.filter(({ host_key }) => host_key === null).map(place => [nameOf(place), place])).values()];
}
