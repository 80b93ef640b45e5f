import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { Cluster, Host } from '../model/cluster.ts';
import { FILE_START, type Span } from '../source/node.ts';

/** Another cluster of the same repository. */
export interface OtherCluster {
  /** The path of the cluster's file, for messages. */
  readonly file: string;
  readonly cluster: Cluster;
}

/**
 * Refuses a machine that also belongs to another cluster of the repository, even with different ports. A deploy starts
 * nothing on a machine that has another cluster's containers.
 * @param own the cluster to check, and the name of its file
 * @param places the position of each of its hosts in that file
 */
export function checkOtherClusters(
  own: OtherCluster,
  places: readonly Span[],
  others: readonly OtherCluster[],
): ClusterYamlFinding[] {
  return others.flatMap(otherCluster => {
    const otherMachines = new Set(otherCluster.cluster.hosts.map(machineOf));

    return own.cluster.hosts.flatMap((host, index): ClusterYamlFinding[] => {
      if (!otherMachines.has(machineOf(host))) return [];

      return [
        {
          code: 'E_MACHINE_SHARED',
          at: places[index] ?? FILE_START,
          message: `${host.address} is a machine of two clusters: ${nameWithFile(own)} and ${nameWithFile(otherCluster)}.`,
          hint: 'Take it out of one of them: a machine carries only one cluster, even with other ports.',
        },
      ];
    });
  });
}

const nameWithFile = ({ file, cluster }: OtherCluster): string => `${cluster.name} (${file})`;

/**
 * Identifies a machine by its address and its SSH route, because separate networks can use the same private addresses.
 */
const machineOf = ({ address, ssh }: Host): string =>
  JSON.stringify([address, ssh.host, ssh.bastion?.host ?? null]);
