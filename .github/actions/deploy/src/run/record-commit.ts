import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError } from '../base/error.ts';
import type { Operation } from '../planner/world/operation.ts';
import type { SqlStatement } from '../planner/world/sql-operations.ts';
import { findReachedMachine, type World } from '../planner/world/world.ts';
import type { ClusterMachines } from './cluster-machines.ts';
import { type FleetOperations, wrapFleet } from './converge-types.ts';

/** These operations leave nothing that an outdated checkout could undo. */
const ONLY_PREPARES: ReadonlySet<Operation['kind']> = new Set(['stage', 'pull', 'tryVolume']);

/** A restart with new files records the commit on its own machine, and the operations around it leave no lasting change. */
const PARTS_OF_RESTART: ReadonlySet<Operation['kind'] | SqlStatement['kind']> = new Set([
  'activate',
  'writeBlacklisted',
  'addToBlacklist',
  'awaitLoads',
  'removeFromBlacklist',
  'transferLeader',
]);

/**
 * Returns a fleet that records the commit once, before the first change. A deploy may send only SQL, change only machines
 * that leave, or be killed, and an outdated checkout must be refused afterwards all the same.
 * @param planned the operations of the plan; a mere rolling restart needs no further exchange with the FE machines
 */
export function recordingCommitFirst(
  fleet: FleetOperations,
  record: () => Promise<void>,
  planned: readonly Operation[] = [],
): FleetOperations {
  const restartsWithNewFiles = planned.some(({ kind }) => kind === 'activate');
  const needsRecord = (operation: Operation): boolean => {
    const isPartOfRestart = PARTS_OF_RESTART.has(operation.kind === 'sql' ? operation.statement.kind : operation.kind);
    return !ONLY_PREPARES.has(operation.kind) && !(restartsWithNewFiles && isPartOfRestart);
  };

  let recorded: Promise<void> | undefined;
  return wrapFleet(fleet, {
    run: async (operation, ...rest) => {
      if (needsRecord(operation)) {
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
