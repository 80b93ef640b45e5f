import { isDeepStrictEqual } from 'node:util';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { backendToRejoin } from '../rules/recovery/rejoin.ts';
import { pendingVersionChange } from '../rules/releases/release-turns.ts';
import {
  allBackends,
  type BeNode,
  type ClusterView,
  isComputeNode,
  needsNewContainerDefinition,
} from '../world/cluster-view.ts';
import { mountedDataCopies } from '../world/disks/data-moves.ts';
import { maxBackendsUnavailable } from '../world/gates/stopping-backends.ts';
import { hasTabletsToDrain } from '../world/nodes/member-rows.ts';
import { lacksData } from '../world/nodes/node-state.ts';
import type { ClusterStatusRows } from '../world/nodes/status-rows.ts';
import { FLAWLESS_REPLICAS } from '../world/replicas/replica-map.ts';
import type { PlannerDecision } from '../world/step.ts';
import { decideNext } from './next.ts';

/*
 * Reading the replicas takes a statement for each table, so a run does it only for a decision. A wrong "no" here is
 * safe: every rule takes unread replicas for the worst.
 */

/** Whether the planner, which has made this decision without the replicas, could make another one with them. */
export function dependsOnReplicas(view: ClusterView, decision: PlannerDecision): boolean {
  if (view.rows === null) return false;

  const viewWithFlawlessReplicas = {
    ...view,
    world: { ...view.world, replicas: FLAWLESS_REPLICAS },
  };
  return !isDeepStrictEqual(decideNext(viewWithFlawlessReplicas), decision);
}

const mayGiveUpData = (view: ClusterView): boolean =>
  view.backends.some(lacksData) ||
  (view.request.intent === 'rejoin' && backendToRejoin(view) !== null);

/** Whether a decision may depend on where the healthy tablets are, and not only on the unhealthy ones. */
export const needsReplicaPlaces = (view: ClusterView): boolean =>
  maxBackendsUnavailable(view.desired) > 1 || mayGiveUpData(view);

/**
 * Whether to read the tables' write quorums now. The query runs on the BEs, and would fail beside one that the leader
 * wrongly shows alive. That BE restarts first, and the reading of the replicas before the next stop asks again.
 * A silent compute node is no reason to wait, because the BEs may stop beside it.
 */
export function needsWriteRules(view: ClusterView): boolean {
  const { table_replication, write_rules } = view.world;
  const areRead = write_rules !== undefined && write_rules.are_quorums_unread !== true;
  const hasTables = table_replication.known && table_replication.value.length > 0;
  if (areRead || !hasTables || view.desired.shared_data !== undefined) return false;

  const living = allBackends(view).filter(
    node => node.row?.alive === true && !node.host.maintenance && !isComputeNode(node),
  );
  return living.length > 0 && living.every(({ answersRequests }) => answersRequests === true);
}

/** Whether any step of the plan may depend on the replicas, so that they are read before it is made. */
export function planNeedsReplicas(view: ClusterView): boolean {
  const { intent, hosts, service } = view.request;

  // The stop of the whole cluster has no gate, and must not wait for a slow leader.
  if (intent === 'stop' && hosts === null && service === null) return false;
  if (mayGiveUpData(view)) return true;

  const selectedBackends = allBackends(view).filter(
    node => node.isSelectedForRun && node.row !== null && !isComputeNode(node),
  );
  if (intent !== 'converge')
    return selectedBackends.length > 0 && ['restart', 'reboot', 'stop', 'rejoin'].includes(intent);

  return (
    pendingVersionChange(view) !== null ||
    selectedBackends.some(backend => deployNeedsReplicasFor(view, backend))
  );
}

/** Whether a deploy begins to drain this BE, restarts it, or has copied its data. */
function deployNeedsReplicasFor(view: ClusterView, backend: BeNode): boolean {
  if (view.leavingBackends.includes(backend)) return backend.row?.system_decommissioned === false;

  return (
    needsNewContainerDefinition(backend) ||
    mountedDataCopies(backend.service, backend.machine).length > 0
  );
}

/**
 * Whether a tablet may have lost its last replica, which only the health checks tell: a dead BE still drains, or a BE may
 * have started without data that no other BE has.
 */
export const mayHaveLostTablets = (
  { hosts }: ClusterJson,
  { backends }: ClusterStatusRows,
): boolean =>
  hosts.some(host => host.disks_lost === true) ||
  backends.some(row => !row.alive && hasTabletsToDrain(row));
