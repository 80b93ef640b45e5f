import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { World } from '../world/world.ts';
import { clusterJsonAt, commitsChanging } from './git-history.ts';

/**
 * Finds the location labels that BEs still have although they were removed from cluster.yaml. Ignores labels that were
 * set by hand with SQL.
 * @param generated the compiled folder, inside a clone
 * @returns labels by address
 */
export async function findRemovedLocations(
  generated: string,
  desired: ClusterJson,
  { cluster }: World,
): Promise<Readonly<Record<string, string>>> {
  const rows = cluster.known ? cluster.value.backends : [];
  const unnamed = new Set(desired.hosts.flatMap(host => (host.location === null ? [host.address] : [])));
  const labels = new Map(
    rows.flatMap(row => (row.location && unnamed.has(row.host) ? [[row.host, row.location]] : [])),
  );
  const found = await Promise.all(
    [...labels].map(async ([address, label]) =>
      (await wasLabelDeclared(generated, address, label)) ? [[address, label]] : [],
    ),
  );
  return Object.fromEntries(found.flat());
}

/** Whether cluster.yaml once gave this label to this machine. */
async function wasLabelDeclared(generated: string, address: string, label: string): Promise<boolean> {
  for (const commit of await commitsChanging(generated, 'cluster.json', `-S${JSON.stringify(label)}`)) {
    for (const state of [`${commit}^`, commit]) {
      const json = await clusterJsonAt(generated, state);
      if (json !== null && locationIn(json, address) === label) return true;
    }
  }
  return false;
}

/** Reads only this field, which has the same form in the cluster.json of every release. */
function locationIn(clusterJson: string, address: string): unknown {
  const json = parseJson(clusterJson);
  const hosts = typeof json === 'object' && json !== null && 'hosts' in json ? json.hosts : [];
  return Array.isArray(hosts) ? hosts.find(host => host?.address === address)?.location : undefined;
}
