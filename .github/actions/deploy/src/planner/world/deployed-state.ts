/** Compares a compiled cluster with what is deployed, whatever the commits are called. */
import { createHash } from 'node:crypto';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { staleFiles } from './cluster-view.ts';
import { withoutConsents } from './consent.ts';
import type { ObservedMachine } from './machines/observed-machine.ts';
import { allServicesOf } from './nodes/placement.ts';

/** Identifies a cluster.json. It leaves out what a run may override. Machines store it, so it must not change. */
export function clusterJsonDigest(ofRun: ClusterJson): string {
  const { timeouts: _, ...cluster } = withoutConsents(ofRun);
  return createHash('sha256').update(JSON.stringify(cluster)).digest('hex');
}

/**
 * Whether a machine has the files that `cluster` declares for it. Containers with the declared digests count too,
 * because an update of this program changes scripts, and keeps those digests.
 */
export function hasFilesOfCluster(
  cluster: ClusterJson,
  address: string,
  machine: ObservedMachine,
): boolean {
  const host = cluster.hosts.find(declared => declared.address === address);
  if (host === undefined) return false;
  if (staleFiles(host, machine).length === 0) return true;

  const services = allServicesOf(host);
  const { containers } = machine;
  return (
    services.length === containers.length &&
    services.every(({ name, digest }) =>
      containers.some(container => container.service === name && container.digest === digest),
    )
  );
}
