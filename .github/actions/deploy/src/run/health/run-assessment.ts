import { hasReadFailed, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../../base/verbs.ts';
import {
  type Assessment,
  assessAfterCutOff,
  assessDeclaredCluster,
  dependsOnWriteRules,
  replicaDepthForAssessment,
} from '../../diagnose/assessment/assessment.ts';
import { adviceOfDiagnosis } from '../../diagnose/diagnosis.ts';
import type { Deviation } from '../../planner/verify/deviation.ts';
import { isLeftover } from '../../planner/verify/unfinished-runs.ts';
import { readOnlyView } from '../../planner/world/cluster-view.ts';
import type { ClusterStatusRows } from '../../planner/world/nodes/status-rows.ts';
import type { World } from '../../planner/world/world.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions, RunState } from '../run-state.ts';

/** The other verbs ask no node how it is. Those that change something end with `withAssessmentAfterTask`. */
const looksAtNodes = (mode: Verb): boolean =>
  !['logs', 'unlock', 'password'].includes(mode) && VERB_DESCRIPTIONS[mode].usesBucket !== true;

/** After these problems, the run's last observation may be older than its last step. */
const cutsRunOff = ({ code }: Problem): boolean => code === 'E_CANCELLED' || code === 'E_LOCK_LOST';

const mayLackReplicas = ({ shared_data }: ClusterJson, { cluster, replicas }: World): boolean =>
  shared_data === undefined && cluster.known && !replicas.known;

type Reading = (world: World, rows: ClusterStatusRows) => Promise<Partial<World>>;

/** Reads as much about tables and replicas as the effect on clients depends on. No plan sees these readings. */
export async function readReplicasForAssessment(
  { mode, desired }: RunOptions,
  machines: ClusterMachines,
  state: RunState,
): Promise<void> {
  if (!looksAtNodes(mode)) return;

  const depthOf = (world: World) => replicaDepthForAssessment(readOnlyView(desired.cluster, world));

  /** Adds the facts that `read` returns. A leader that has failed to answer one sweep gets no further one. */
  const add = async (isNeeded: (world: World) => boolean, read: Reading): Promise<void> => {
    const { world } = state;
    if (world === null || !world.cluster.known || world.cluster.value.leader === null) return;
    if (
      hasReadFailed(world.replicas) ||
      hasReadFailed(world.tablet_health?.totals ?? NOT_READ) ||
      !isNeeded(world)
    )
      return;
    state.world = { ...world, ...(await read(world, world.cluster.value)) };
  };

  // A recovery drops the lost BEs, so only the tablets still show what they lack.
  const needsUnhealthy = (world: World): boolean =>
    depthOf(world) === 'unhealthy' ||
    (mode === 'recover' && mayLackReplicas(desired.cluster, world));

  // Tablets can lack replicas while every node works, and then only their count shows it.
  await add(
    world =>
      mayLackReplicas(desired.cluster, world) &&
      world.tablet_health === undefined &&
      depthOf(world) === null &&
      !needsUnhealthy(world),
    async (_, rows) => ({ tablet_health: await machines.liveCluster.replicas.tabletHealth(rows) }),
  );
  await add(needsUnhealthy, world => machines.liveCluster.replicas.read(world, 'unhealthy'));

  // The column IF IT FAILS needs the rules of a healthy cluster too.
  const showsMachines = VERB_DESCRIPTIONS[mode].kind === 'observe';
  await add(
    world =>
      desired.cluster.shared_data === undefined &&
      world.table_replication.known &&
      world.table_replication.value.length > 0 &&
      (showsMachines || dependsOnWriteRules(readOnlyView(desired.cluster, world))),
    async (world, rows) => ({
      write_rules: await machines.liveCluster.replicas.writeRules(world, rows),
    }),
  );

  // The list of tables and their rules may ask for the places of all replicas.
  await add(
    world => depthOf(world) === 'all',
    world => machines.liveCluster.replicas.read(world, 'all'),
  );
}

/**
 * Assesses the cluster as the run has last seen it. Returns null if the run cannot tell.
 * @param unhealthyNodes as `address/service`
 */
export function assessRun(
  { mode, desired }: Pick<RunOptions, 'mode' | 'desired'>,
  { world, problems, diagnoses, findings, records }: RunState,
  unhealthyNodes: readonly string[],
): Assessment | null {
  // A run that has lost its network says in its own problem that it cannot tell.
  if (
    world === null ||
    !looksAtNodes(mode) ||
    problems.some(({ code }) => code === 'E_CONNECTION_LOST')
  )
    return null;

  const view = readOnlyView(desired.cluster, world);
  if (problems.some(cutsRunOff)) return records.length === 0 ? null : assessAfterCutOff(view);

  const failures = findings.filter(
    ({ severity, node }) => severity === 'error' || unhealthyNodes.includes(node ?? ''),
  );
  const advice = {
    ofDiagnoses: diagnoses.map(adviceOfDiagnosis),
    ofFindings: failures.map(({ hint, ways_out = [] }) => ({ hint, ways_out })),
  };
  return assessDeclaredCluster(view, advice);
}

export function findingsWithLeftoversMarked(
  desired: ClusterJson,
  { world, findings }: RunState,
): readonly Deviation[] {
  if (world === null) return findings;
  const view = readOnlyView(desired, world);
  return findings.map(finding =>
    isLeftover(view, finding) ? { ...finding, leftover: true } : finding,
  );
}

/** A `stop` asks for the outage of the whole cluster, and for what its own stops cause. It excuses no earlier one. */
export function isOutageRequested(
  { desired, request }: Pick<RunOptions, 'desired'> & Partial<Pick<RunOptions, 'request'>>,
  { worldBefore }: RunState,
): boolean {
  if (request?.intent !== 'stop' || worldBefore === null) return false;
  if (request.hosts === null && request.service === null) return true;
  return assessDeclaredCluster(readOnlyView(desired.cluster, worldBefore)).state !== 'outage';
}
