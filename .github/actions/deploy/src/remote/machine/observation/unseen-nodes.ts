import { quoteCommand } from '#compiler/base/command-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import { dockerLimitSeconds } from './observation.ts';

/**
 * Returns why nobody knows which nodes run on a machine; null if that is known. A list of containers that Docker has not
 * given is no empty list: a slow Docker runs its containers, and with live-restore a stopped one does too. If Docker has
 * failed at once, and no process or port of StarRocks is there, the nodes are known to be down.
 */
export function unseenNodesError(
  address: string,
  { unlisted_containers, docker, last_deploy, listeners, foreign_starrocks }: ObservedMachine,
  { timeouts }: Pick<ClusterJson, 'timeouts'>,
): DeployError | null {
  if (unlisted_containers === undefined || docker.known) return null;

  if (unlisted_containers === 'no-answer') {
    return new DeployError({
      code: 'E_DOCKER',
      host: address,
      message: `Docker on ${address} did not answer within ${dockerLimitSeconds(timeouts)} s, so its containers are unknown.`,
      hint: 'Its nodes may run. Check the load of that machine and run this again, or raise `timeouts.query`.',
    });
  }

  const mayRunNodes = last_deploy !== null && listeners.length + foreign_starrocks.length > 0;
  if (!mayRunNodes) return null;

  return new DeployError({
    code: 'E_DOCKER',
    host: address,
    message: `Docker cannot be used on ${address}, so its containers are unknown: ${docker.reason}.`,
    hint: `Its nodes may still run. ${quoteCommand('doctor')} says how to make Docker work there.`,
  });
}
