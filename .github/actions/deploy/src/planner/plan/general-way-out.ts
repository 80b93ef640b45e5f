import { type Advice, anyOf, way, worded } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { staleFiles } from '../world/cluster-view.ts';
import { reachedMachines, type World } from '../world/world.ts';

/*
 * A change that meets a fault can tangle: the change waits for the repair, and the repair for the change. No hint knows
 * every such pair, but each comes apart when the change is reverted.
 */

const REVERT = worded({ edit: 'revert-to-deployed' }, 'revert to the last deployed commit');
const REPAIR = worded({ run: 'deploy' }, 'repair');
const GENERAL_WAY_OUT = way`If nothing else helps, ${REVERT}, ${REPAIR}, then change again.`;

/** Adds the general way out to the last problem that has ways out, if an undeployed change has met a fault. */
export function withGeneralWayOut<P extends Problem & Partial<Advice>>(
  problems: readonly P[],
  desired: ClusterJson,
  world: World,
): readonly P[] {
  // A loss that waits for a person's consent is no tangle.
  const lastAdvised = problems.findLast(
    ({ code, ways_out }) => ways_out !== undefined && code !== 'E_RECOVERY_LOSS',
  );
  if (lastAdvised === undefined) return problems;

  const mayBeTangled = hasUndeployedChange(desired, world) && hasFault(desired, world);
  if (!mayBeTangled) return problems;

  const { hint, ways_out = [] } = lastAdvised;
  const advice = anyOf({ hint, ways_out }, GENERAL_WAY_OUT);
  return problems.map(problem => (problem === lastAdvised ? { ...problem, ...advice } : problem));
}

/** False before the first deploy, which has no commit to go back to. */
function hasUndeployedChange({ hosts }: ClusterJson, world: World): boolean {
  const machines = reachedMachines(world.hosts);

  const hasStaleFiles = hosts.some(host => {
    const machine = machines.get(host.address);
    return machine !== undefined && staleFiles(host, machine).length > 0;
  });
  const wasDeployed = [...machines.values()].some(({ containers }) => containers.length > 0);

  return wasDeployed && (hasStaleFiles || world.leaving_hosts.length > 0);
}

function hasFault(desired: ClusterJson, { cluster, hosts }: World): boolean {
  if (!cluster.known) return true;

  const hasDeadMember = [...cluster.value.frontends, ...cluster.value.backends].some(
    ({ alive }) => !alive,
  );
  const hasSilentMachine = desired.hosts.some(
    ({ address, maintenance }) => !maintenance && hosts[address]?.known !== true,
  );
  return hasDeadMember || hasSilentMachine;
}
