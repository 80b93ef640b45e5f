import type { ClusterNode } from '../../../planner/world/cluster-view.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';

/** Returns the folder on the machine into which a node logs now. cluster.yaml may name another that is not deployed yet. */
export function logFolderOf(
  { name, folders }: ClusterNode['service'],
  { containers }: ObservedMachine,
): string | null {
  const declared = folders.find(({ use }) => use === 'log');
  if (declared === undefined) return null;

  const container = containers.find(({ service }) => service === name);
  return container?.mount_sources_by_target[declared.container] ?? declared.host;
}
