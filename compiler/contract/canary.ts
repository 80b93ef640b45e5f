/** A canary is a newer release that the BEs and compute nodes of some machines run before all other nodes. */

import { compareReleases } from '../releases/release-table.ts';
import type { ClusterJson } from './cluster-json.ts';

/** The releases of a cluster: as cluster.yaml declares them, or as its nodes run them. */
export type ClusterReleases = Pick<ClusterJson, 'version' | 'canary'>;

/** Returns the release that the FE, or the BEs and the compute node, of this machine shall run. */
export const releaseOn = (
  { version, canary }: ClusterReleases,
  address: string,
  kind: 'fe' | 'be',
): string => (kind === 'be' && canary?.hosts.includes(address) ? canary.version : version);

export interface CanaryChange {
  /**
   * `start`: these machines get the canary's release. `promote`: all other nodes get it. `take-back`: these machines
   * leave it for `starrocks.version`.
   */
  readonly kind: 'start' | 'promote' | 'take-back';
  /** The canary's release. */
  readonly version: string;
  readonly hosts: readonly string[];
}

/**
 * Returns what becomes of the canary between two states of a cluster; [] if there is none, or it stays as it is. There
 * are two changes if, for example, the canary moves to another machine, or a promotion comes with the next canary.
 */
export function canaryChanges(
  before: ClusterReleases,
  after: ClusterReleases & Pick<ClusterJson, 'hosts'>,
): CanaryChange[] {
  const changes: CanaryChange[] = [];

  if (before.canary !== undefined) {
    const { version, hosts } = before.canary;
    // A canary that leaves the cluster with its machine is not taken back.
    const leftBehind = after.hosts
      .filter(({ address, be }) => hosts.includes(address) && be.length > 0)
      .map(({ address }) => address)
      .filter(address => !after.canary?.hosts.includes(address));

    if (after.version === version) changes.push({ kind: 'promote', version, hosts });
    else if (compareReleases(after.version, version) < 0)
      changes.push({ kind: 'take-back', version, hosts: leftBehind });
  }

  if (after.canary !== undefined) {
    const { version, hosts } = after.canary;
    const starting = hosts.filter(address => releaseOn(before, address, 'be') !== version);
    changes.push({ kind: 'start', version, hosts: starting });
  }

  return changes.filter(({ hosts }) => hosts.length > 0);
}
