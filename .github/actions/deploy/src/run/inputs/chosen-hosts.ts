import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { requestIncludesHost } from '../../planner/world/cluster-view.ts';
import type { RunOptions } from '../run-state.ts';

/** Returns the hosts of cluster.yaml with the `requested` addresses, or all for []. @throws DeployError E_UNKNOWN_HOST */
export function selectHostsByAddress(
  { hosts }: Pick<ClusterJson, 'hosts'>,
  requested: readonly string[],
): readonly CompiledHost[] {
  const addresses = hosts.map(({ address }) => address);
  rejectUnknownAddresses(addresses, requested, 'in cluster.yaml');
  return requested.length === 0
    ? hosts
    : hosts.filter(({ address }) => requested.includes(address));
}

/** Returns the declared hosts that the run was asked to cover. */
export const requestedHosts = ({
  desired,
  request,
}: Pick<RunOptions, 'desired' | 'request'>): readonly CompiledHost[] =>
  desired.cluster.hosts.filter(({ address }) => requestIncludesHost(request, address));

/**
 * Throws if a `requested` address is not among the `known` ones.
 * @param where completes the message "… is not", such as `in cluster.yaml`
 * @throws DeployError E_UNKNOWN_HOST
 */
export function rejectUnknownAddresses(
  known: readonly string[],
  requested: readonly string[],
  where: string,
): void {
  const unknown = requested.filter(address => !known.includes(address));
  if (unknown.length === 0) return;

  throw new DeployError({
    code: 'E_UNKNOWN_HOST',
    message: `${unknown.join(', ')} ${unknown.length === 1 ? 'is' : 'are'} not ${where}.`,
    hint: `Choose among ${known.join(', ')}.`,
  });
}
