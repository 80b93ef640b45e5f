import { sqlName } from '../../../base/sql-name.ts';
import {
  type DataTable,
  showPartitionsStatement,
  wantedReplicaCounts,
} from '../../../remote/starrocks/replicas/replicas.ts';
import { propertyList } from '../../../remote/starrocks/session/quoting.ts';
import type { Queryable, SqlChange } from './sql-changes.ts';

export interface TableName {
  readonly database: string;
  readonly table: string;
}

type Properties = Readonly<Record<string, string>>;

/** The table properties that make StarRocks delete old partitions automatically, such as `partition_ttl`. */
export type PartitionExpiry = Properties;

/** The settings of a table that a backup records separately, because they are lost or changed in a restore. */
export interface TableSettings extends TableName {
  /** The highest number of replicas among its partitions. */
  readonly replicas: number;
  /** Its colocation group; null for none. */
  readonly colocation: string | null;
  readonly expiry: PartitionExpiry;
}

/**
 * Maps each table property that deletes old partitions to the value that switches it off (DynamicPartitionUtil.java).
 */
const EXPIRY_OFF: Properties = {
  'dynamic_partition.enable': 'false',
  partition_live_number: '-1',
  partition_ttl: '0 DAY',
  partition_retention_condition: '',
};

/** Returns the CREATE statement of a table or a view, from SHOW CREATE TABLE. */
export async function showCreateTable(
  sql: Queryable,
  { database, table }: TableName,
): Promise<string> {
  const rows = await sql.query(`SHOW CREATE TABLE ${sqlName(database, table)}`);
  const [, text = ''] = Object.values(rows[0] ?? {});
  return text;
}

/** Reads a table's properties line by line. Each is on its own line, and StarRocks escapes nothing in a value. */
async function readProperties(sql: Queryable, table: TableName): Promise<Properties> {
  const text = await showCreateTable(sql, table);
  const propertiesClause = text.slice(text.lastIndexOf('\nPROPERTIES ('));
  const lines = propertiesClause.matchAll(/^"([\w.]+)" = "(.*?)"(?=,\n"|\n\))/gms);
  return Object.fromEntries([...lines].map(([, key, value]) => [key, value]));
}

const expiryIn = (properties: Properties): Properties =>
  Object.fromEntries(
    Object.entries(properties).filter(
      ([key, value]) => key in EXPIRY_OFF && value !== EXPIRY_OFF[key],
    ),
  );

export const readPartitionExpiry = async (
  sql: Queryable,
  table: TableName,
): Promise<PartitionExpiry> => expiryIn(await readProperties(sql, table));

export async function readTableSettings(
  sql: Queryable,
  dataTable: DataTable,
): Promise<TableSettings> {
  const properties = await readProperties(sql, dataTable);
  const partitionRows = await sql.query(showPartitionsStatement(dataTable));
  const mostReplicas = Math.max(0, ...wantedReplicaCounts(partitionRows));

  return {
    database: dataTable.database,
    table: dataTable.table,
    replicas: mostReplicas || Number(properties['replication_num'] ?? 1),
    colocation: properties['colocate_with'] ?? null,
    expiry: expiryIn(properties),
  };
}

const setStatement = ({ database, table }: TableName, properties: Properties): string =>
  `ALTER TABLE ${sqlName(database, table)} SET (${propertyList(properties)})`;

/**
 * Returns the ALTER TABLE changes that stop StarRocks from deleting a table's old partitions. Each property gets its
 * own statement, because StarRocks accepts only one of them at a time.
 */
export const changesToDisablePartitionExpiry = (
  table: TableName,
  expiry: PartitionExpiry,
): SqlChange[] =>
  Object.keys(expiry).map(key => ({
    what: `to switch off ${key} of ${table.database}.${table.table}, so it may soon delete old partitions`,
    statements: [setStatement(table, { [key]: EXPIRY_OFF[key] ?? '' })],
  }));

/**
 * Returns notes that tell the user that a table's old partitions are no longer deleted automatically. There is one note
 * for each property that was switched off, with the statement that switches it on again.
 */
export const reenablePartitionExpiryHints = (table: TableName, expiry: PartitionExpiry): string[] =>
  Object.entries(expiry).map(([key, value]) => {
    const warning = key.startsWith('dynamic_')
      ? ' and gets no new ones, so loads will eventually fail'
      : '';
    const statement = setStatement(table, { [key]: value });
    return `${table.database}.${table.table} keeps its old partitions${warning}. To start ${key.split('.')[0]} again: ${statement};`;
  });

/**
 * Returns the changes that restore a table's settings. The number of replicas is set first, because StarRocks cannot
 * change it once a table is in a colocation group.
 */
export function tableSettingChanges(
  wanted: TableSettings,
  current: Pick<TableSettings, 'replicas' | 'colocation'>,
): SqlChange[] {
  const { database, table, replicas, colocation } = wanted;
  const changes: SqlChange[] = [];

  if (current.replicas !== replicas) {
    const replicaCount = String(replicas);
    const forNewPartitions = setStatement(wanted, { 'default.replication_num': replicaCount });
    const forExistingPartitions = `ALTER TABLE ${sqlName(database, table)} MODIFY PARTITION (*) SET (${propertyList({ replication_num: replicaCount })})`;
    changes.push({
      what: `the number of replicas of ${database}.${table}`,
      statements: [forNewPartitions, forExistingPartitions],
    });
  }

  if (colocation !== null && current.colocation !== colocation) {
    changes.push({
      what: `the colocation of ${database}.${table} with ${colocation}`,
      statements: [setStatement(wanted, { colocate_with: colocation })],
    });
  }

  return changes;
}
