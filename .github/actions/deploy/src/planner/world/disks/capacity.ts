/** How much room a cluster has, and what takes it. All facts are read for the health checks anyway, so this costs no request. */

import { DOES_NOT_APPLY, sampleValue } from '#compiler/health/health-check.ts';
import { type BeNode, type ClusterView, isComputeNode } from '../cluster-view.ts';
import { dataDisksOf } from '../health/health-facts.ts';
import { qualifiedTableName } from '../replicas/replica-map.ts';
import { nodeKey } from '../world.ts';

/**
 * The leader's queue of tablets that it balances, drains or repairs. It queues the next round of a rebalancing only up to
 * 20 s after the last one has ended (TabletScheduler.runAfterCatalogReady), so 0 does not prove that it has finished.
 */
export const MOVING_TABLETS_METRIC = 'starrocks_fe_scheduled_tablet_num';

const LISTED_TABLES = 10;

interface DiskSpace {
  /** By all files, also those of other programs. */
  readonly used_bytes: number;
  readonly free_bytes: number;
}

/** The sums are those of `machines`. */
export interface Capacity extends DiskSpace {
  /** The data disks of the BEs on each machine. */
  readonly machines: readonly (DiskSpace & { readonly address: string })[];
  /** The machines with BEs whose disks could not be read. */
  readonly unread_machines: readonly string[];
  /** Users' tables and materialized views, with all their replicas; null if they could not be read. */
  readonly tables: {
    readonly bytes: number;
    readonly largest: readonly { readonly table: string; readonly bytes: number }[];
  } | null;
  /** Null if the leader's metrics could not be read. */
  readonly moving_tablets: number | null;
  /** Null without a leader. */
  readonly tablets_per_be: { readonly fewest: number; readonly most: number } | null;
}

const sum = (numbers: readonly number[]): number =>
  numbers.reduce((total, number) => total + number, 0);

/** Returns null for a cluster on object storage, and if no data disk could be read. */
export function clusterCapacity(view: ClusterView): Capacity | null {
  if (view.desired.shared_data !== undefined) return null;

  const mayHoldData = ({ row, machine, container }: BeNode): boolean =>
    row !== null || container !== null || (machine === null && view.rows === null);
  const backends = view.backends.filter(node => !isComputeNode(node) && mayHoldData(node));
  const readings = [...Map.groupBy(backends, ({ host }) => host.address)].map(
    ([address, nodes]) => ({
      address,
      space: diskSpaceOf(nodes),
    }),
  );
  const machines = readings.flatMap(({ address, space }) => (space ? { address, ...space } : []));
  if (machines.length === 0) return null;

  const tablets = backends.flatMap(({ row }) => row?.tablet_num ?? []);
  return {
    used_bytes: sum(machines.map(({ used_bytes }) => used_bytes)),
    free_bytes: sum(machines.map(({ free_bytes }) => free_bytes)),
    machines,
    unread_machines: readings.flatMap(({ address, space }) => (space ? [] : address)),
    tables: tableSizes(view),
    moving_tablets: movingTablets(view),
    tablets_per_be:
      tablets.length === 0 ? null : { fewest: Math.min(...tablets), most: Math.max(...tablets) },
  };
}

/** Asks `df`, because SHOW BACKENDS counts a disk once for each folder and each BE on it. */
function diskSpaceOf(nodesOfMachine: readonly BeNode[]): DiskSpace | null {
  const readings = nodesOfMachine.map(dataDisksOf);
  const folders = readings.flatMap(reading => (reading.known ? reading.value : []));
  if (folders.length === 0 || readings.some(({ known }) => !known)) return null;

  const disks = [...new Map(folders.map(disk => [disk.mount_point ?? '/', disk])).values()];
  return {
    used_bytes: sum(disks.map(({ total_bytes, free_bytes }) => total_bytes - free_bytes)),
    free_bytes: sum(disks.map(({ free_bytes }) => free_bytes)),
  };
}

function tableSizes({ world: { table_replication } }: ClusterView): Capacity['tables'] {
  if (!table_replication.known) return null;

  const sizes = table_replication.value.flatMap(({ bytes, ...table }) =>
    bytes === undefined ? [] : { table: qualifiedTableName(table), bytes: Math.round(bytes) },
  );
  return {
    bytes: sum(sizes.map(({ bytes }) => bytes)),
    largest: sizes.toSorted((a, b) => b.bytes - a.bytes).slice(0, LISTED_TABLES),
  };
}

/** Every other FE reports 0. */
function movingTablets({ rows, world }: ClusterView): number | null {
  const metrics = world.vitals_by_node?.[nodeKey(rows?.leader ?? '', 'starrocks-fe')]?.metrics;
  const count = sampleValue(metrics ?? DOES_NOT_APPLY, MOVING_TABLETS_METRIC);
  return count !== DOES_NOT_APPLY && count.known ? count.value : null;
}
