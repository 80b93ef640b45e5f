import { type KnownOrUnknown, knownValue, mapKnown } from '#compiler/base/known-or-unknown.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { memoize } from '../memoize.ts';

/** Tablets whose replicas lie on the same BEs, in the same state. */
export interface TabletGroup {
  /** Their tables and materialized views, as `database.table`. */
  readonly tables: readonly string[];
  readonly tablet_count: number;
  /** They belong to StarRocks' own tables, which no client writes to. */
  readonly is_internal: boolean;
  /** The number of replicas that each should have. */
  readonly wanted_replicas: number;
  /** BackendIds of the replicas that are intact and have missed no write. Their BEs may be down. */
  readonly complete_backend_ids: readonly string[];
  /** BackendIds of the replicas that lag, are marked bad, or are in error state. */
  readonly flawed_backend_ids: readonly string[];
}

/** The leader's books about the replicas of all tables and materialized views. */
export interface ReplicaMap {
  /** Tablets with fewer complete replicas than they should have. */
  readonly unhealthy: readonly TabletGroup[];
  /** All other tablets. That takes a row for each replica, so they are read only if a decision depends on their places. */
  readonly healthy: KnownOrUnknown<readonly TabletGroup[]>;
  /** For each table with a lagging replica: how many writes the oldest one lacks. */
  readonly versions_behind_by_table: Readonly<Record<string, number>>;
}

/** How many replicas the partitions of a user's table or materialized view should have. */
export interface TableReplication {
  readonly database: string;
  readonly table: string;
  /** The lowest and the highest replica count among its partitions. */
  readonly fewest_replicas: number;
  readonly most_replicas: number;
  /** The size of all its replicas together; absent while StarRocks shows none. */
  readonly bytes?: number;
  /** Nothing was written to it since it was created or truncated. */
  readonly is_empty?: true;
  /** Decides how the count is changed: for the `whole` table, for each partition, or never for a materialized view. */
  readonly kind: 'whole' | 'partitioned' | 'view';
  /** StarRocks places a colocated table by its group, and ignores location labels. */
  readonly colocation_group: ColocationGroup | null;
  /** Rows from this date or time on need a new partition. Absent unless the table has ranges of recent dates. */
  readonly next_partition_from?: string;
}

/** Groups of one name in several databases count as one, because StarRocks keeps them alike. */
export interface ColocationGroup {
  /** The value of `colocate_with`. */
  readonly name: string;
  /** Includes tables without a partition, and those in the recycle bin. */
  readonly table_count: number;
}

/** The sums of SHOW PROC '/statistic'. */
export interface TabletTotals {
  readonly total: number;
  readonly unhealthy: number;
  /** Those of `unhealthy` that belong to StarRocks' own database. */
  readonly unhealthy_internal: number;
  /** StarRocks compares the replicas of each tablet at night, at one version. */
  readonly inconsistent: number;
}

/** No tablet needs any BE. A simulation starts from this, and a run uses it to tell whether the real map matters. */
export const FLAWLESS_REPLICAS: KnownOrUnknown<ReplicaMap> = knownValue({
  unhealthy: [],
  healthy: knownValue([]),
  versions_behind_by_table: {},
});

export const qualifiedTableName = ({
  database,
  table,
}: Pick<TableReplication, 'database' | 'table'>): string => `${database}.${table}`;

export const countTabletsIn = (groups: readonly TabletGroup[]): number =>
  groups.reduce((sum, group) => sum + group.tablet_count, 0);

export const tablesOfGroups = (groups: readonly TabletGroup[]): string[] =>
  [...new Set(groups.flatMap(group => group.tables))].sort();

export const countUnhealthyTablets = (
  replicas: KnownOrUnknown<ReplicaMap>,
): KnownOrUnknown<number> => mapKnown(replicas, ({ unhealthy }) => countTabletsIn(unhealthy));

/** Returns the healthy and the unhealthy tablets together. */
export const allTabletGroups = memoize(
  (replicas: KnownOrUnknown<ReplicaMap>): KnownOrUnknown<readonly TabletGroup[]> =>
    replicas.known
      ? mapKnown(replicas.value.healthy, healthy => [...replicas.value.unhealthy, ...healthy])
      : replicas,
);

/** Returns the tablets that have a replica on the BE with this BackendId, in any state. */
export const tabletsOnBackend = (
  replicas: KnownOrUnknown<ReplicaMap>,
  id: string,
): KnownOrUnknown<TabletGroup[]> =>
  mapKnown(allTabletGroups(replicas), groups =>
    groups.filter(
      group => group.complete_backend_ids.includes(id) || group.flawed_backend_ids.includes(id),
    ),
  );

/**
 * How many complete replicas of these tablets must stay up when BEs stop: a majority, for writes. With two replicas one
 * stays, for reads. No order of restarts helps a single replica, and no client misses StarRocks' own tables.
 */
export const replicasToKeepUp = ({
  is_internal,
  wanted_replicas,
}: Pick<TabletGroup, 'is_internal' | 'wanted_replicas'>): number =>
  is_internal ? 0 : Math.min(wanted_replicas - 1, Math.floor(wanted_replicas / 2) + 1);

/** Names the tables that have a partition with at most this many replicas. */
export const tablesWithAtMostReplicas = (
  tables: readonly TableReplication[],
  replicas: number,
): string[] =>
  tables.filter(({ fewest_replicas }) => fewest_replicas <= replicas).map(qualifiedTableName);

/** Returns the name for a statement that a person copies. It is always quoted, because it may be a reserved word. */
export const tableNameForSql = ({
  database,
  table,
}: Pick<TableReplication, 'database' | 'table'>): string => sqlName(database, table);
