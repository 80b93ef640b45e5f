import type { WideTable } from '../world/world.ts';
import type { Ask, FeOptions } from './cluster-state.ts';
import { askTables } from './each-table.ts';
import { type DataTable, OWN_DATABASE, partitionsStatement, wideTable } from './replicas.ts';

/**
 * Finds tables with more replicas than BEs that stay. Sends a statement for each table, so call it only if a BE leaves.
 * @param backends how many BEs stay
 * @returns null if the FE does not answer everything within the limit
 */
export async function observeWideTables(
  ask: Ask,
  backends: number,
  options: FeOptions,
): Promise<readonly WideTable[] | null> {
  // StarRocks lowers the replicas of its own tables itself.
  const isOfUser = ({ database }: DataTable) => database !== OWN_DATABASE;
  const all = await askTables(ask, options, isOfUser, async (sql, table) =>
    wideTable(table, await sql.query(partitionsStatement(table))),
  );
  const name = ({ database, table }: WideTable): string => `${database}.${table}`;
  return all?.filter(({ replicas }) => replicas > backends).sort((a, b) => (name(a) < name(b) ? -1 : 1)) ?? null;
}
