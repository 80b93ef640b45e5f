import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError } from '../base/error.ts';
import type { Operation } from '../planner/world/operation.ts';
import { findReachedMachine, type World } from '../planner/world/world.ts';
import type { ClusterMachines } from './cluster-machines.ts';
import { type FleetOperations, wrapFleet } from './converge-types.ts';

/** These operations leave nothing that an outdated checkout could undo. */
const ONLY_PREPARES: ReadonlySet<Operation['kind']> = new Set(['stage', 'pull', 'tryVolume']);

/**
 * Returns a fleet that records the commit once, before the first change. A deploy may send only SQL, change only machines
 * that leave, or be killed, and an outdated checkout must be refused afterwards all the same.
 */
export function recordingCommitFirst(fleet: FleetOperations, record: () => Promise<void>): FleetOperations {
  let recorded: Promise<void> | undefined;
  return wrapFleet(fleet, {
    run: async (operation, ...rest) => {
      if (!ONLY_PREPARES.has(operation.kind)) {
        recorded ??= record();
        await recorded;
      }
      return fleet.run(operation, ...rest);
    },
  });
}

/**
 * Writes the marker on the locked FE machines, of which every later deploy reads a majority. A machine that fails gets a
 * warning, because this deploy may be its repair. A machine without a marker is new, and gets one with its first node.
 */
export async function recordCommit(cluster: ClusterJson, machines: ClusterMachines, world: World): Promise<void> {
  const hosts = cluster.hosts.filter(
    ({ address, fe }) =>
      fe !== null &&
      machines.lockedHosts.has(address) &&
      findReachedMachine(world.hosts, address)?.last_deploy?.cluster === cluster.cluster,
  );
  const lostLocks = await machines.lostLocksError();
  if (lostLocks !== null) throw lostLocks;

  await Promise.all(
    hosts.map(async host => {
      const written = await nullOnDeployError(machines.open(host).then(session => session.markDeploy()));
      if (written === null) machines.notes.push(`${host.address} could not record the commit of this deploy.`);
    }),
  );
}
