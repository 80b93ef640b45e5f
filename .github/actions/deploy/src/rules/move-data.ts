import { mountedCopies, needsBulkCopy, pendingDataMoves } from '../world/data-moves.ts';
import { backendDataBytes } from '../world/gates.ts';
import type { Operation } from '../world/operation.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  isNodeUp,
  isSelectedAndReachable,
  needsNewDefinition,
  unhealthyTabletBaseline,
} from '../world/situation.ts';
import type { PlannerDecision } from '../world/step.ts';
import type { DataCopy } from '../world/world.ts';
import { nodesHeldByOutage } from './outage.ts';
import { describeDataMoves, nodeProblem, nodeStep, postpone, waveOrNull } from './rule.ts';
import { versionChange } from './upgrade.ts';

/*
 * These rules move existing data when cluster.yaml names another folder for it. The data does not contain its own path,
 * so a complete copy works as well. A BE has much data, which is copied while the BE runs, one BE at a time. Then the
 * BE stops, the rest is copied, and it starts with the copy (`moveAndActivateOperations`). The old folder keeps its
 * name until the leader has seen all tablets again.
 */

/** Copies the data of the next BE, unless a BE whose copy is ready has to restart first. */
export function copyBackendData(v: ClusterView): PlannerDecision | null {
  const moving = v.backends.filter(
    node =>
      needsNewDefinition(node) &&
      !nodesHeldByOutage(v).has(node) &&
      pendingDataMoves(node.service, node.machine).length > 0,
  );
  if (versionChange(v) !== null || moving.some(node => !needsBulkCopy(node))) return null;
  const next = moving.find(node => missingRoom(node) === null);
  if (next !== undefined) {
    const folders = pendingDataMoves(next.service, next.machine);
    const { host, service, row } = next;
    const operation: Operation = {
      kind: 'copyData',
      host: host.address,
      service: service.name,
      folders,
      tablets: row?.tablet_num ?? 0,
      bytes: row === null ? null : backendDataBytes(row),
    };
    return waveOrNull('copy the data of a BE', [nodeStep(next, 'copy', describeDataMoves(folders), [operation])]);
  }
  return moving.length === 0 ? null : postpone(moving.map(tooSmall));
}

const GB = 2 ** 30;

/** Returns why the new disk is too small; null if it is large enough, or if only the machine's own check can tell. */
function missingRoom({ service, machine, row }: BeNode): string | null {
  const [move] = pendingDataMoves(service, machine);
  // The leader shows the BE's total size, not the size of each folder.
  const others = service.folders.filter(({ use, host }) => use === 'storage' && host !== move?.to);
  const needs = row === null ? null : backendDataBytes(row);
  const free = machine?.disks.find(({ path }) => path === move?.to)?.free;
  const isBegun = machine?.copies?.some(({ path }) => path === move?.to) ?? false;
  if (move === undefined || needs === null || free === undefined || others.length > 0 || isBegun) return null;
  return free > needs ? null : `${Math.ceil(needs / GB)} GB must go there, and ${Math.floor(free / GB)} GB are free`;
}

const tooSmall = (node: BeNode) =>
  nodeProblem(
    node,
    'E_DATA_MOVED',
    `The data of ${node.service.name} on ${node.host.address} cannot move to ${pendingDataMoves(node.service, node.machine)[0]?.to}: ${missingRoom(node)}.`,
    'Name a folder on a larger disk in cluster.yaml, or the old folder again.',
  );

/** Whether the node is up again and, if it is a BE, the leader shows all the tablets that it had before the move. */
function hasAllTablets(v: ClusterView, node: ClusterNode, copies: readonly DataCopy[]): boolean {
  const { row } = node;
  if (row === null || !isNodeUp(node, v.memory)) return false;
  if (!('tablet_num' in row)) return true;
  // Until the BE has reported, the leader shows the tablets from before the restart.
  if (row.reported === undefined || row.reported < (row.last_start_time ?? '')) return false;
  const before = Math.max(...copies.map(({ tablets = 0 }) => tablets));
  const unhealthy = v.rows?.unhealthy_tablets ?? null;
  // There may be fewer tablets because somebody dropped a table. Nothing is lost unless more are unhealthy.
  return row.tablet_num >= before || (unhealthy !== null && unhealthy <= unhealthyTabletBaseline(v));
}

/** Gives old data folders another name, once their nodes work with the copies. */
export function renameOldDataFolders(v: ClusterView): PlannerDecision | null {
  const arrived = [...v.frontends, ...v.backends].flatMap(node => {
    const copies = mountedCopies(node.service, node.machine);
    return isSelectedAndReachable(node) && copies.length > 0 ? [{ node, copies }] : [];
  });
  const done = arrived.filter(({ node, copies }) => hasAllTablets(v, node, copies));
  const [first] = arrived.filter(one => !done.includes(one) && isNodeUp(one.node, v.memory));
  if (done.length === 0 && first !== undefined) {
    return {
      kind: 'wait',
      reason: `the leader shows all tablets of ${first.node.key} again`,
      hosts: [first.node.host.address],
      service: first.node.service.name,
      limit_seconds: v.desired.timeouts.be_ready,
    };
  }
  return waveOrNull(
    'rename old data folders',
    done.map(({ node, copies }) => {
      const names = copies.map(({ from, aside }) => `${from} becomes ${aside}`).join(', ');
      const { address: host } = node.host;
      return nodeStep(node, 'rename', names, [{ kind: 'leaveData', host, service: node.service.name, copies }]);
    }),
  );
}
