import type { Sql } from './client.ts';
import type { Ask, FeOptions } from './cluster-state.ts';
import { askTables } from './each-table.ts';
import {
  type DataTable,
  partitionsByReplicas,
  partitionsStatement,
  replicasStatement,
  scarceWithout,
} from './replicas.ts';

type Counts = Readonly<Record<string, number>>;

/**
 * Counts the tablets that would have too few healthy replicas without each of these BEs. The answer walks over every
 * replica of the cluster, so ask only if a BE has lost data.
 * @param ids BackendIds
 * @returns counts by BackendId; {} if the FE does not answer everything within the limit
 */
export async function observeScarceTablets(ask: Ask, ids: readonly string[], options: FeOptions): Promise<Counts> {
  // ADMIN SHOW REPLICA STATUS refuses materialized views.
  const isTable = ({ materialized }: DataTable) => !materialized;
  const counts = await askTables(ask, options, isTable, (sql, table) => scarceIn(sql, table, ids));
  if (counts === null) return {};
  return Object.fromEntries(ids.map(id => [id, counts.reduce((sum, one) => sum + (one[id] ?? 0), 0)]));
}

/** Only the partitions tell how many replicas there should be. */
async function scarceIn(sql: Sql, table: DataTable, ids: readonly string[]): Promise<Counts> {
  const groups = partitionsByReplicas(await sql.query(partitionsStatement(table)));
  const counts = new Map(ids.map(id => [id, 0]));
  for (const [wanted, partitions] of groups) {
    const rows = await sql.query(replicasStatement(table, groups.size === 1 ? null : partitions));
    for (const id of ids) counts.set(id, (counts.get(id) ?? 0) + scarceWithout(id, rows, wanted));
  }
  return Object.fromEntries(counts);
}
