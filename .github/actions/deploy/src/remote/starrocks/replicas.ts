import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import type { ClusterStatusRows, TableWithTooManyReplicas } from '../../planner/world/status-rows.ts';
import { sqlName } from './quoting.ts';
import { parseTabletTotals, type SqlRow, SqlRowReader } from './rows.ts';
import type { ClusterSurvey } from './survey-types.ts';

/** A table, or a materialized view, whose data lies on BEs. */
export interface DataTable {
  readonly database: string;
  readonly table: string;
  /** Its path under SHOW PROC '/dbs', such as `10001/10002`. */
  readonly procPath: string;
  /** True for a materialized view, whose data a refresh can rebuild. */
  readonly isMaterializedView: boolean;
}

/** Lists all databases. Unlike information_schema, SHOW PROC also shows tables on which the user has no rights. */
export const SHOW_PROC_DBS = "SHOW PROC '/dbs'";

/** Keeps only the digits of an id, so that no value can leave the quotes of a statement. */
export const sanitizeNumericId = (id: string): string => id.replace(/\D/g, '');

export const showTablesStatement = (databaseId: string): string => `SHOW PROC '/dbs/${sanitizeNumericId(databaseId)}'`;

/** Parses the tables of one database from SHOW PROC. Leaves out views and external tables, which have no tablets. */
export const parseDataTables = (database: string, databaseId: string, rows: readonly SqlRow[]): DataTable[] =>
  rows
    .filter(({ Type: type }) => type === 'OLAP' || type === 'MATERIALIZED_VIEW')
    .map(({ TableName: table = '', TableId: id = '', Type: type }) => ({
      database,
      table,
      procPath: `${sanitizeNumericId(databaseId)}/${sanitizeNumericId(id)}`,
      isMaterializedView: type === 'MATERIALIZED_VIEW',
    }));

export const quotedTableName = ({ database, table }: DataTable): string => sqlName(database, table);

export const showPartitionsStatement = ({ procPath }: Pick<DataTable, 'procPath'>): string =>
  `SHOW PROC '/dbs/${procPath}/partitions'`;

/**
 * Returns the names of a table's partitions by the number of replicas that they should have.
 * @param rows of `showPartitionsStatement`
 */
export function partitionNamesByReplicaCount(rows: readonly SqlRow[]): ReadonlyMap<number, ReadonlySet<string>> {
  const found = new Map<number, Set<string>>();
  for (const row of rows) {
    const columns = new SqlRowReader("SHOW PROC '/dbs/…/partitions'", row);
    const replicas = columns.number('ReplicationNum');
    // Collect the names in a set, because StarRocks lists a partition that has grown in several rows.
    found.set(replicas, (found.get(replicas) ?? new Set()).add(columns.text('PartitionName')));
  }
  return found;
}

/**
 * Describes a table by the partition with the most replicas.
 * @param rows of `showPartitionsStatement`
 */
export const highestReplicaCountOf = (table: DataTable, rows: readonly SqlRow[]): TableWithTooManyReplicas => ({
  database: table.database,
  table: table.table,
  replica_count: Math.max(0, ...partitionNamesByReplicaCount(rows).keys()),
  kind: table.isMaterializedView ? 'view' : rows.some(row => row['PartitionKey'] !== '') ? 'partitioned' : 'whole',
});

/**
 * Returns the statement that lists a table's replicas. It excludes missing replicas, because StarRocks sends their rows
 * without the last two columns (MetadataViewer.java).
 * @param partitions null for all
 */
export const showReplicaStatusStatement = (table: DataTable, partitions: ReadonlySet<string> | null): string =>
  `ADMIN SHOW REPLICA STATUS FROM ${quotedTableName(table)}${partitions === null ? '' : ` PARTITION (${[...partitions].map(name => sqlName(name)).join(', ')})`} WHERE STATUS != "MISSING"`;

/**
 * Counts the tablets on a BE that would have too few healthy replicas without it.
 * @param rows every replica that exists
 * @param wanted how many replicas each of these tablets should have
 */
export function countTabletsAtRiskWithoutBe(backendId: string, rows: readonly SqlRow[], wanted: number): number {
  const tablets = new Map<string, { hasReplicaOnBe: boolean; healthyReplicasElsewhere: number }>();
  for (const { TabletId: id = '', BackendId: be, Status: status } of rows) {
    const tablet = tablets.get(id) ?? { hasReplicaOnBe: false, healthyReplicasElsewhere: 0 };
    tablets.set(id, tablet);
    if (be === backendId) tablet.hasReplicaOnBe = true;
    else if (status === 'OK') tablet.healthyReplicasElsewhere += 1;
  }
  // A tablet is safe if two healthy replicas remain, so that one more may fail. If the table has fewer than three
  // replicas, one healthy replica is enough.
  const enough = Math.min(2, Math.max(1, wanted - 1));
  return [...tablets.values()].filter(
    ({ hasReplicaOnBe, healthyReplicasElsewhere }) => hasReplicaOnBe && healthyReplicasElsewhere < enough,
  ).length;
}

export type TabletCounts = Pick<
  ClusterStatusRows,
  'unhealthy_tablets' | 'unhealthy_internal_tablets' | 'inconsistent_tablets' | 'tablet_count' | 'replica_count'
>;

/** Reads the answer to SHOW PROC '/statistic'. */
export function parseTabletCounts(rows: readonly SqlRow[]): TabletCounts {
  const unhealthy_internal_tablets = Number(
    rows.find(row => row['DbName'] === STATISTICS_DATABASE)?.['UnhealthyTabletNum'],
  );
  return { ...parseTabletTotals(rows), ...(unhealthy_internal_tablets > 0 && { unhealthy_internal_tablets }) };
}

export function tabletHealthOf(counts: TabletCounts): ClusterSurvey['tablets'] {
  const { tablet_count: total, unhealthy_tablets: unhealthy, unhealthy_internal_tablets } = counts;
  if (total == null || unhealthy === null) return unknownWithReason('the answer has no totals');
  return knownValue({
    total,
    unhealthy,
    ...(unhealthy_internal_tablets !== undefined && { unhealthy_internal: unhealthy_internal_tablets }),
  });
}
