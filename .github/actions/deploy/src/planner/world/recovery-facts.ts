import { type KnownOrUnknown, knownValue } from '#compiler/contract/known-or-unknown.ts';
import { allBackends, type BeNode, type ClusterView, hasLostData, isComputeNode } from './cluster-view.ts';
import { keepsExiting, recoveringFrontend } from './lost-majority.ts';
import { movedNodes } from './moved-machines.ts';
import { findOlderCopy } from './older-copies.ts';
import type { BackendRow } from './status-rows.ts';
import { findReachedMachine, type World } from './world.ts';

/** The facts that only `recover` reads. */
export interface RecoveryFacts {
  /** The FEs that call themselves the leader over HTTP, also on machines that SSH does not reach. */
  readonly leading_hosts?: readonly string[];
  /** The number of the last entry in each survivor's journal, by address. Read only if there is a choice. */
  readonly journal_ends_by_host?: Readonly<Record<string, KnownOrUnknown<number>>>;
  /** Absent until all BEs have reported to the recovered FE. */
  readonly gap?: KnownOrUnknown<MetadataGap>;
}

/** What the BEs hold, and the recovered metadata lacks. */
export interface MetadataGap {
  readonly partitions: readonly LaggingPartition[];
  readonly unknown_tablets: readonly UnknownTablets[];
}

export const NO_METADATA_GAP: MetadataGap = { partitions: [], unknown_tablets: [] };

/** A partition with versions that the FE would give out again. A BE acknowledges such a write, and ignores it. */
export interface LaggingPartition {
  readonly database: string;
  readonly table: string;
  /** The id of the physical partition. */
  readonly id: string;
  readonly fe_version: number;
  /** The highest version of a replica. */
  readonly be_version: number;
  /**
   * `whole`: each tablet on a living BE has `be_version`. `torn`: only some have. `publishing`: the FE still has a
   * committed write for it, which would never end if the version changed now.
   */
  readonly state: 'whole' | 'torn' | 'publishing';
}

/** Tablets of one table that the FE does not know. It would order the BEs to drop them. */
export interface UnknownTablets {
  /** `sales.orders` for a new partition of a known table, or else a phrase such as `the unknown table 10770`. */
  readonly owner: string;
  readonly tablet_ids: readonly string[];
  /** null if no BE has told. */
  readonly row_count: number | null;
}

export const isCalledLost = ({ request }: ClusterView, address: string): boolean =>
  request.recovery?.lost.has(address) === true;

/** Returns the BEs whose tablets a recovery must see: all that have their data, and that the recovered FE knows. */
export const backendsToCompare = (v: ClusterView): BeNode[] =>
  allBackends(v).filter(node => {
    const isKnown = node.row !== null || movedNodes(v).some(one => one.node === node);
    if (!isKnown || isComputeNode(node) || (node.machine?.be[node.service.name]?.storage ?? 'empty') === 'empty')
      return false;
    if (hasLostData(node) || findOlderCopy(node) !== null) return false;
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
