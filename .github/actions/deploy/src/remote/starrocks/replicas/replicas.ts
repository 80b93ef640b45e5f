import { sqlName } from '../../../base/sql-name.ts';
import { type SqlRow, SqlRowReader } from '../session/rows.ts';

/** A table, or a materialized view, whose data lies on BEs. */
export interface DataTable {
  readonly database: string;
  readonly table: string;
  /** Its path under SHOW PROC '/dbs', such as `10001/10002`. */
  readonly procPath: string;
  /** True for a materialized view, whose data a refresh can rebuild. */
  readonly isMaterializedView: boolean;
}

/** A table as the leader lists it. */
export interface ListedDataTable extends DataTable {
  /** The replicas of all its tablets together. */
  readonly replicaCount: number;
}

/** Lists all databases. Unlike information_schema, SHOW PROC also shows tables on which the user has no rights. */
export const SHOW_PROC_DBS = "SHOW PROC '/dbs'";

/** Keeps only the digits of an id, so that no value can leave the quotes of a statement. */
export const sanitizeNumericId = (id: string): string => id.replace(/\D/g, '');

export const showTablesStatement = (databaseId: string): string =>
  `SHOW PROC '/dbs/${sanitizeNumericId(databaseId)}'`;

/** Parses the tables of one database from SHOW PROC. Leaves out views and external tables, which have no tablets. */
export const parseDataTables = (
  database: string,
  databaseId: string,
  rows: readonly SqlRow[],
): ListedDataTable[] =>
  rows
    .filter(({ Type: type }) => type === 'OLAP' || type === 'MATERIALIZED_VIEW')
    .map(({ TableName: table = '', TableId: id = '', Type: type, ReplicaCount: replicas }) => ({
      database,
      table,
      procPath: `${sanitizeNumericId(databaseId)}/${sanitizeNumericId(id)}`,
      isMaterializedView: type === 'MATERIALIZED_VIEW',
      replicaCount: Number(replicas),
    }));

export const quotedTableName = ({ database, table }: DataTable): string => sqlName(database, table);

export const showPartitionsStatement = ({ procPath }: Pick<DataTable, 'procPath'>): string =>
  `SHOW PROC '/dbs/${procPath}/partitions'`;

/** A physical partition. A partition that has grown consists of several, which share its name. */
export interface TablePartition {
  readonly id: string;
  readonly name: string;
  readonly wantedReplicas: number;
  readonly buckets: number;
  readonly visibleVersion: number;
}

/** @param rows of `showPartitionsStatement` */
export const parseTablePartitions = (rows: readonly SqlRow[]): TablePartition[] =>
  rows.map(row => {
    const columns = new SqlRowReader("SHOW PROC '/dbs/…/partitions'", row);
    return {
      id: sanitizeNumericId(columns.text('PartitionId')),
      name: columns.text('PartitionName'),
      wantedReplicas: columns.number('ReplicationNum'),
      buckets: columns.number('Buckets'),
      visibleVersion: columns.number('VisibleVersion'),
    };
  });

/**
 * Returns the different numbers of replicas that a table's partitions should have.
 * @param rows of `showPartitionsStatement`
 */
export const wantedReplicaCounts = (rows: readonly SqlRow[]): number[] => [
  ...new Set(
    rows.map(row =>
      new SqlRowReader("SHOW PROC '/dbs/…/partitions'", row).number('ReplicationNum'),
    ),
  ),
];
