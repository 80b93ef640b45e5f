import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isProxyOrMonitoringService } from '../../planner/world/nodes/placement.ts';
import { findReachedMachine } from '../../planner/world/world.ts';
import type { RunState } from '../run-state.ts';

/**
 * Returns the removed machines that later runs must look at, although StarRocks may no longer list them: those that this
 * run has not reached, and those whose proxy or monitoring it has not seen go. These go after the last node.
 */
export function unfinishedRemovals(
  { hosts }: ClusterJson,
  { world, removedWhileUnreachable = [] }: RunState,
): string[] {
  const hostsWithTools = world?.leaving_hosts.flatMap(({ address, tools }) => {
    if (tools === undefined || hosts.some(host => host.address === address)) return [];

    const containers = findReachedMachine(world.hosts, address)?.containers;
    const mayHaveTools =
      containers === undefined ||
      containers.some(({ service }) => isProxyOrMonitoringService(service));
    return mayHaveTools ? address : [];
  });

  return [...new Set([...removedWhileUnreachable, ...(hostsWithTools ?? [])])];
}
