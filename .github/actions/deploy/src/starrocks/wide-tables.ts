import type { HighReplicaTable } from '../world/world.ts';
import type { FeQueryOptions, MachineRoute } from './cluster-state.ts';
import { queryTablesOnLeader } from './each-table.ts';
import { type DataTable, partitionsStatement, STATISTICS_DATABASE, widestPartitionOf } from './replicas.ts';

/**
 * Finds tables with more replicas than BEs that stay. Sends a statement for each table, so call it only if a BE leaves.
 * @param backends how many BEs stay
 * @returns null if the FE does not answer everything within the limit
 */
export async function observeWideTables(
  ask: MachineRoute,
  backends: number,
  options: FeQueryOptions,
): Promise<readonly HighReplicaTable[] | null> {
  // StarRocks lowers the replicas of its own tables itself.
  const isOfUser = ({ database }: DataTable) => database !== STATISTICS_DATABASE;
  const all = await queryTablesOnLeader(ask, options, isOfUser, async (sql, table) =>
    widestPartitionOf(table, await sql.query(partitionsStatement(table))),
  );
  const name = ({ database, table }: HighReplicaTable): string => `${database}.${table}`;
  return all?.filter(({ replicas }) => replicas > backends).sort((a, b) => (name(a) < name(b) ? -1 : 1)) ?? null;
}
