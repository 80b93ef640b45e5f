import { parseStarRocksByteSize } from '../../../planner/world/byte-sizes.ts';
import {
  type ColocationGroup,
  qualifiedTableName,
  type TableReplication,
  tablesWithAtMostReplicas,
} from '../../../planner/world/replicas/replica-map.ts';
import {
  tablesWritingEveryReplica,
  type WriteRules,
} from '../../../planner/world/replicas/write-rules.ts';
import type { SqlConnection } from '../session/client.ts';
import type { SqlRow } from '../session/rows.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';
import {
  isTableOfUser,
  type LeaderConnections,
  listDataTables,
  queryEachTable,
  type SweepPace,
} from '../tablets/each-table.ts';
import { listColocationGroups } from './colocation-groups.ts';
import { startOfNextPartition } from './next-partition.ts';
import { type ListedDataTable, showPartitionsStatement, wantedReplicaCounts } from './replicas.ts';

/** Each write raises a partition's version at once. RowCount and DataSize follow only five minutes later (TabletStatMgr). */
const isUnwritten = (partition: SqlRow): boolean => partition['VisibleVersion'] === '1';

/**
 * Reads how many replicas the partitions of users' tables should have, with one statement for each table. Needs no BE
 * and no right on a table. Leaves out StarRocks' own tables, whose replica count it adapts by itself.
 *
 * A table's definition is no source for this. If it names no `replication_num`, StarRocks shows the FE's current
 * default there, while each partition keeps the count with which it was created.
 */
export async function readTableReplication(
  leader: LeaderConnections,
  tables: readonly ListedDataTable[],
  pace?: SweepPace,
): Promise<TableReplication[]> {
  const groups = await readColocationGroups(leader.sql);

  const readTable = async (
    sql: SqlConnection,
    listed: ListedDataTable,
  ): Promise<TableReplication[]> => {
    const rows = await sql.query(showPartitionsStatement(listed)).catch(emptyRowsOnNotFoundError);
    const counts = wantedReplicaCounts(rows);
    if (counts.length === 0) return [];

    const tableKind = rows.some(row => row['PartitionKey'] !== '') ? 'partitioned' : 'whole';
    const tableId = listed.procPath.replace(/.*\//, '');
    const bytes = rows.reduce(
      (sum, row) => sum + (parseStarRocksByteSize(row['DataSize'] ?? '') ?? 0),
      0,
    );
    const nextPartition = listed.isMaterializedView ? null : startOfNextPartition(rows, Date.now());
    return [
      {
        database: listed.database,
        table: listed.table,
        fewest_replicas: Math.min(...counts),
        most_replicas: Math.max(...counts),
        ...(bytes > 0 && { bytes }),
        ...(rows.every(isUnwritten) && { is_empty: true }),
        kind: listed.isMaterializedView ? 'view' : tableKind,
        colocation_group: groups.get(tableId) ?? null,
        ...(nextPartition !== null && { next_partition_from: nextPartition }),
      },
    ];
  };

  const replications = await queryEachTable(leader, tables.filter(isTableOfUser), readTable, pace);
  return replications.flat().sort(byName);
}

/** Reads those tables again that need every BE, and let one stop only because they were empty. */
export async function rereadEmptyThinTables(
  leader: LeaderConnections,
  listed: readonly ListedDataTable[],
  before: readonly TableReplication[],
  rules: WriteRules | undefined,
): Promise<readonly TableReplication[]> {
  const empty = before.filter(({ is_empty }) => is_empty === true);
  const names = new Set([
    ...tablesWithAtMostReplicas(empty, 1),
    ...tablesWritingEveryReplica(empty, rules),
  ]);
  if (names.size === 0) return before;

  const isDue = (table: ListedDataTable | TableReplication): boolean =>
    names.has(qualifiedTableName(table));
  const fresh = await readTableReplication(leader, listed.filter(isDue));
  // A table that is gone for the moment keeps its entry, because a job may be about to create it again.
  const freshByName = new Map(fresh.map(table => [qualifiedTableName(table), table]));
  return before.map(table => freshByName.get(qualifiedTableName(table)) ?? table);
}

/** Names those of these tables that are empty now. */
export async function readEmptyTables(
  leader: LeaderConnections,
  names: readonly string[],
): Promise<string[]> {
  const listed = await listDataTables(leader.sql);
  const chosen = listed.filter(table => names.includes(qualifiedTableName(table)));
  const tables = await readTableReplication(leader, chosen);
  return tables.filter(({ is_empty }) => is_empty === true).map(qualifiedTableName);
}

/** A person waits for this sweep. The leader still works on one statement at a time, so writers get their turn. */
const FOR_A_REPORT: SweepPace = { statementsAtOnce: 1, tablesPerBatch: 16 };

/** Reads the replica counts of all tables, for a command that only reports. */
export const surveyTableReplication = async (
  leader: LeaderConnections,
): Promise<TableReplication[]> =>
  readTableReplication(leader, await listDataTables(leader.sql), FOR_A_REPORT);

const byName = (a: TableReplication, b: TableReplication): number =>
  qualifiedTableName(a) < qualifiedTableName(b) ? -1 : 1;

/** Returns the group of each colocated table, by TableId. */
async function readColocationGroups(sql: SqlConnection): Promise<Map<string, ColocationGroup>> {
  const partsByName = Map.groupBy(await listColocationGroups(sql), ({ name }) => name);
  return new Map(
    [...partsByName].flatMap(([name, parts]) => {
      const ids = parts.flatMap(({ tableIds }) => tableIds);
      return ids.map(id => [id, { name, table_count: ids.length }] as const);
    }),
  );
}

/** Returns the most common error of the tablets that wait for the tablet scheduler; null if there is none. */
export async function readTabletCloneError(sql: SqlConnection): Promise<string | null> {
  const rows = await sql.query("SHOW PROC '/cluster_balance/pending_tablets'");
  const messages = rows.map(row => row['ErrMsg']?.trim() ?? '').filter(message => message !== '');

  // Group the messages without their numbers, because the same error names different ids each time.
  const kinds = [...Map.groupBy(messages, message => message.replace(/\d+/g, '')).values()];
  return kinds.toSorted((a, b) => b.length - a.length)[0]?.[0] ?? null;
}
