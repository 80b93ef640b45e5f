import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { type RunRequest, readOnlyView } from '../cluster-view.ts';
import { majority } from '../nodes/member-rows.ts';
import { adviceForAbsentMachine } from '../nodes/node-advice.ts';
import { planProblem, type Refusal } from '../refusal.ts';
import type { World } from '../world.ts';

const isReached = ({ hosts }: World, { address }: CompiledHost): boolean =>
  hosts[address]?.known === true;

/** Returns the FE hosts whose locks count toward a majority. A recovery does without the machines that are gone. */
export const feHostsOfLock = (
  { hosts }: ClusterJson,
  world: World,
  request?: RunRequest,
): CompiledHost[] =>
  hosts.filter(
    host =>
      host.fe !== null &&
      (request?.recovery?.lost.has(host.address) !== true || isReached(world, host)),
  );

/** A run that changes anything needs the locks of a majority of the FE hosts. Returns null if it reaches that many. */
export function whyClusterCannotBeLocked(
  desired: ClusterJson,
  world: World,
  request?: RunRequest,
): Refusal | null {
  const frontends = feHostsOfLock(desired, world, request);
  const reached = frontends.filter(host => isReached(world, host));
  if (reached.length >= majority(frontends.length)) return null;

  const absent = desired.hosts.filter(host => host.fe !== null && !reached.includes(host));
  const hostToBringBack = absent.find(host => host.maintenance) ?? absent[0];
  if (hostToBringBack === undefined) throw new Error('the cluster has no FE');

  const message = `${reached.length} of ${frontends.length} FE hosts can be reached, but a run that changes anything must lock a majority of them.`;
  const advice = adviceForAbsentMachine(hostToBringBack, readOnlyView(desired, world));
  return { ...planProblem('E_NO_MAJORITY', null, message, advice), step: 'lock' };
}
