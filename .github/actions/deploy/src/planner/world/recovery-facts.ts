import { knownValue } from '#compiler/contract/known-or-unknown.ts';
import {
  allBackends,
  type BeNode,
  type ClusterView,
  hasLostData,
  isComputeNode,
  nodeDataMatchesClusterId,
} from './cluster-view.ts';
import { keepsExiting, recoveringFrontend } from './lost-majority.ts';
import { movedNodes } from './moved-machines.ts';
import { findOlderCopy } from './older-copies.ts';
import type { LaggingPartition, MetadataGap } from './recovery-types.ts';
import type { BackendRow } from './status-rows.ts';
import { findReachedMachine, type World } from './world.ts';

export const NO_METADATA_GAP: MetadataGap = { partitions: [], unknown_tablets: [] };

export const isCalledLost = ({ request }: ClusterView, address: string): boolean =>
  request.recovery?.lost.has(address) === true;

/** Returns the BEs whose tablets a recovery must see: all that have their data, and that the recovered FE knows. */
export const backendsToCompare = (v: ClusterView): BeNode[] =>
  allBackends(v).filter(node => {
    const isKnown = node.row !== null || movedNodes(v).some(one => one.node === node);
    if (!isKnown || isComputeNode(node) || (node.machine?.be[node.service.name]?.storage ?? 'empty') === 'empty')
      return false;
    if (node.container === null && v.leavingBackends.includes(node)) return false;
    if (hasLostData(node) || findOlderCopy(node) !== null || !nodeDataMatchesClusterId(v, node)) return false;
    return !(isCalledLost(v, node.host.address) && keepsExiting(node));
  });

/** An FE keeps the time of a report in memory only, so the report was made to this process. */
export const hasReportedTablets = (row: BackendRow | null): boolean =>
  row?.alive === true && row.last_tablet_report !== undefined;

/** Whether the recovered FE leads without taking writes, and has the reports of all BEs. */
export function canCompareVersions(v: ClusterView): boolean {
  const survivor = recoveringFrontend(v);
  if (survivor?.machine?.fe.recovery !== 'hold' || v.rows?.leader !== survivor.host.address) return false;
  // A lost BE stays alive for three heartbeats, and queries fail meanwhile.
  if (v.rows.backends.some(row => row.alive && row.is_compute_node !== true && !hasReportedTablets(row))) return false;
  return backendsToCompare(v).every(({ row }) => hasReportedTablets(row));
}

/** Returns the world in which the FE has the BEs' versions of these partitions. */
export function withRaisedVersions(world: World, raised: readonly LaggingPartition[]): World {
  const gap = world.recovery?.gap;
  if (gap?.known !== true) return world;
  const ids = new Set(raised.map(({ id }) => id));
  const partitions = gap.value.partitions.filter(({ id }) => !ids.has(id));
  return { ...world, recovery: { ...world.recovery, gap: knownValue({ ...gap.value, partitions }) } };
}

/** Simulates the comparison of a recovery. A plan cannot foresee a gap, so it assumes none. */
export function withComparedVersions(world: World): World {
  const leader = world.cluster.known ? findReachedMachine(world.hosts, world.cluster.value.leader ?? '') : undefined;
  if (leader?.fe.recovery !== 'hold' || world.recovery?.gap !== undefined) return world;
  return { ...world, recovery: { ...world.recovery, gap: knownValue(NO_METADATA_GAP) } };
}
