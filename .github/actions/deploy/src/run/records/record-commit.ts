import { nullOnDeployError } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { requestIncludesHost } from '../../planner/world/cluster-view.ts';
import { type Operation, writesRecord } from '../../planner/world/operation.ts';
import type { SqlStatement } from '../../planner/world/sql-operations.ts';
import { findReachedMachine, type World } from '../../planner/world/world.ts';
import { type FleetOperations, wrapFleet } from '../converge-types.ts';
import { requestedHosts } from '../inputs/chosen-hosts.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';

type Scope = Pick<RunOptions, 'desired' | 'request'>;
type Waves = Pick<Plan, 'waves'>;

/** These operations leave nothing that an outdated checkout could undo. */
const ONLY_PREPARES: ReadonlySet<Operation['kind']> = new Set([
  'stage',
  'pull',
  'askRelease',
  'tryVolume',
]);

/** A restart with new files records the commit on its own machine, and the operations around it leave no lasting change. */
const PARTS_OF_RESTART: ReadonlySet<Operation['kind'] | SqlStatement['kind']> = new Set([
  'activate',
  'addToBlacklist',
  'awaitLoads',
  'removeFromBlacklist',
  'transferLeader',
]);

/** @param planned the operations of the plan; a mere rolling restart needs no further exchange with the FE machines */
function needsRecordAmong(planned: readonly Operation[]): (operation: Operation) => boolean {
  const restartsWithNewFiles = planned.some(({ kind }) => kind === 'activate');
  return operation => {
    const isPartOfRestart =
      writesRecord(operation, 'blacklisted') ||
      PARTS_OF_RESTART.has(operation.kind === 'sql' ? operation.statement.kind : operation.kind);
    return !ONLY_PREPARES.has(operation.kind) && !(restartsWithNewFiles && isPartOfRestart);
  };
}

/** Returns the addresses of the machines that the plan changes, and of the FE machines if it records its commit there. */
export function hostsWrittenByPlan(
  { desired, request }: Scope,
  { waves }: Waves,
): ReadonlySet<string> {
  const steps = waves.flatMap(wave => wave.steps);
  const planned = steps.flatMap(step => step.operations);
  const recordsCommit = request.intent === 'converge' && planned.some(needsRecordAmong(planned));

  // A step on a machine that `--hosts` leaves out installs no file there, and so writes no marker.
  const changedHosts = steps.flatMap(({ host }) =>
    host !== null && requestIncludesHost(request, host) ? host : [],
  );
  const feHosts = desired.cluster.hosts.flatMap(({ address, fe }) => (fe === null ? [] : address));
  return new Set([...changedHosts, ...(recordsCommit ? feHosts : [])]);
}

/**
 * Returns the addresses of the machines whose markers a run may replace. The run checks all these markers, and writes no
 * other. Every requested machine counts, because a run may take steps that its plan could not foresee.
 */
export const hostsWithReplaceableMarker = (scope: Scope, plan: Waves): ReadonlySet<string> =>
  new Set([
    ...requestedHosts(scope).map(({ address }) => address),
    ...hostsWrittenByPlan(scope, plan),
  ]);

/**
 * Returns a fleet that records the commit once, before the first change. A deploy may send only SQL, change only machines
 * that leave, or be killed, and an outdated checkout must be refused afterwards all the same.
 * @param planned the operations of the plan
 */
export function recordingCommitFirst(
  fleet: FleetOperations,
  record: () => Promise<void>,
  planned: readonly Operation[] = [],
): FleetOperations {
  const needsRecord = needsRecordAmong(planned);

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
export async function recordCommit(
  scope: Scope,
  machines: ClusterMachines,
  world: World,
  plan: Waves,
): Promise<void> {
  const { cluster } = scope.desired;
  const checkedHosts = hostsWithReplaceableMarker(scope, plan);
  const hosts = cluster.hosts.filter(
    ({ address, fe }) =>
      fe !== null &&
      checkedHosts.has(address) &&
      machines.lockedHosts.has(address) &&
      findReachedMachine(world.hosts, address)?.last_deploy?.cluster === cluster.cluster,
  );
  const lostLocks = await machines.lostLocksError();
  if (lostLocks !== null) throw lostLocks;

  await Promise.all(
    hosts.map(async host => {
      const written = await nullOnDeployError(
        machines.open(host).then(session => session.markDeploy()),
      );
      if (written === null)
        machines.notes.push(`${host.address} could not record the commit of this deploy.`);
    }),
  );
}
