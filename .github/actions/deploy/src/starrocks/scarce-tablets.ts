import type { SqlConnection } from './client.ts';
import type { FeQueryOptions, MachineRoute } from './cluster-state.ts';
import { queryTablesOnLeader } from './each-table.ts';
import {
  countScarceTablets,
  type DataTable,
  partitionsByReplicas,
  partitionsStatement,
  replicasStatement,
} from './replicas.ts';

type CountsByBackend = Readonly<Record<string, number>>;

/**
 * Counts the tablets that would have too few healthy replicas without each of these BEs. The answer walks over every
 * replica of the cluster, so ask only if a BE has lost data.
 * @param ids BackendIds
 * @returns counts by BackendId; {} if the FE does not answer everything within the limit
 */
export async function observeScarceTablets(
  ask: MachineRoute,
  ids: readonly string[],
  options: FeQueryOptions,
): Promise<CountsByBackend> {
  // ADMIN SHOW REPLICA STATUS refuses materialized views.
  const isTable = ({ materialized }: DataTable) => !materialized;
  const counts = await queryTablesOnLeader(ask, options, isTable, (sql, table) => countScarceInTable(sql, table, ids));
  if (counts === null) return {};
  return Object.fromEntries(ids.map(id => [id, counts.reduce((sum, one) => sum + (one[id] ?? 0), 0)]));
}

/** Only the partitions tell how many replicas there should be. */
async function countScarceInTable(
  sql: SqlConnection,
  table: DataTable,
  ids: readonly string[],
): Promise<CountsByBackend> {
  const groups = partitionsByReplicas(await sql.query(partitionsStatement(table)));
  const counts = new Map(ids.map(id => [id, 0]));
  for (const [wanted, partitions] of groups) {
    const rows = await sql.query(replicasStatement(table, groups.size === 1 ? null : partitions));
    for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + countScarceTablets(id, rows, wanted));
  }
  return Object.fromEntries(counts);
}
