import { makeProblem, type Problem } from '../base/error.ts';
import { type Step, stoppedNodes } from '../planner/world/step.ts';
import type { World } from '../planner/world/world.ts';
import { sqlAccountOf } from '../remote/starrocks/login.ts';
import { TEST_WRITE_METHODS, testWriteTableName } from '../remote/starrocks/write-check-tables.ts';
import { CANCELLATION_DEADLINES_MS, GracePeriod } from './cancellation.ts';
import { ClientProbes } from './client-probes.ts';
import type { FleetOperations } from './contract.ts';
import type { ClusterMachines } from './fleet.ts';
import { dropLeftoverTestRows, TestRowWriter } from './row-writer.ts';
import type { RunOptions, RunState } from './run-state.ts';

export interface SimulatedClients {
  /** The probes that measure what clients notice. Absent if no node is changed, or if no FE leads. */
  probes?: Pick<ClientProbes, 'end'>;
  /** Writes test rows during the run. Absent without `--check-writes`. */
  rows?: Pick<TestRowWriter, 'finish' | 'failure'>;
}

interface Played {
  /** Runs operations on the machines, and tells the simulated clients about each one. */
  readonly fleet: FleetOperations;
  /**
   * Called before steps start, so that the simulated clients can create their test tables. Returns true if that took
   * time, so that the caller observes the cluster again.
   */
  readonly before: (steps: readonly Step[]) => Promise<boolean>;
}

/**
 * Sets up the simulated clients that measure interruptions during a run. There are none if the cluster has no leader,
 * as when it is new, or if the run is a `stop`.
 */
export function startSimulatedClients(
  options: RunOptions,
  machines: ClusterMachines,
  clients: SimulatedClients,
  world: World,
): Played {
  const { cluster } = options.desired;
  const leader = world.cluster.known ? world.cluster.value.leader : null;
  if (leader === null || options.request.intent === 'stop') return { fleet: machines, before: async () => false };
  const access = {
    frontends: machines.live.frontends(),
    query_port: cluster.fe_ports.query_port,
    ...sqlAccountOf(cluster, options.password),
  };
  const probes = new ClientProbes({ ...access, leader, proxies: machines.live.proxies(world.hosts) });
  clients.probes = probes;
  let isBegun = false;
  const before = async (steps: readonly Step[]): Promise<boolean> => {
    if (isBegun || stoppedNodes(steps.flatMap(step => step.operations)).size === 0) return false;
    isBegun = true;
    if (options.checkWrites !== true) {
      void dropLeftoverTestRows(access);
      return false;
    }
    // Create the tables before the first stop: StarRocks may refuse to while a BE is down.
    const rows = new TestRowWriter({
      ...access,
      http_port: cluster.fe_ports.http_port,
      replicas: cluster.default_replication_num,
      backends: cluster.hosts.flatMap(host => host.be).length,
      probes,
    });
    clients.rows = rows;
    await GracePeriod.of(options.signal).within(CANCELLATION_DEADLINES_MS.observe, rows.begin());
    return true;
  };
  return { fleet: probes.watch(machines), before };
}

/**
 * How many seconds to wait for missing test rows to appear. After a failed run the wait is short: they may never do so.
 */
const ROW_WAIT_SECONDS = { changed: 60, failed: 10 } as const;

export async function stopSimulatedClients(
  { signal }: Pick<RunOptions, 'signal'>,
  clients: SimulatedClients,
  hasFailed: boolean,
): Promise<Partial<RunState>> {
  const interruption = clients.probes?.end() ?? null;
  const measured = interruption && { interruption };
  if (clients.rows === undefined) return { ...measured };
  const limit = hasFailed ? ROW_WAIT_SECONDS.failed : ROW_WAIT_SECONDS.changed;
  const found = await GracePeriod.of(signal).within(CANCELLATION_DEADLINES_MS.run, clients.rows.finish(limit * 1000));
  const rows = found ?? { written: 0, lost: null };
  const { failure } = clients.rows;
  const notes =
    rows.written === 0
      ? [`No row could be written to check writes: ${failure}.`]
      : rows.lost === null
        ? [`The rows could not be read back: ${failure}.`]
        : [];
  const problems = rows.lost !== null && rows.lost > 0 ? [rowsLost(rows.lost, rows.written)] : [];
  return { notes, problems, ...(interruption && { interruption: { ...interruption, rows } }) };
}

const rowsLost = (lost: number, written: number): Problem =>
  makeProblem({
    code: 'E_ROWS_LOST',
    message: `${lost} of ${written} rows are gone that StarRocks acknowledged while this run changed nodes.`,
    hint: `Check your own tables for lost rows before you go on. The ids that are left are in ${TEST_WRITE_METHODS.map(testWriteTableName).join(' and ')}, until the next run that changes a node.`,
  });
