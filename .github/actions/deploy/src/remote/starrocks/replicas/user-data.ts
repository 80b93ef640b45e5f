import { parseStarRocksByteSize } from '../../../planner/world/byte-sizes.ts';
import { listUserDatabases } from '../databases.ts';
import type { SqlConnection } from '../session/client.ts';
import { emptyRowsOnNotFoundError } from '../session/sql-failure.ts';
import { sanitizeNumericId, showPartitionsStatement, showTablesStatement } from './replicas.ts';

/** The tables whose rows only the cluster has, on its BEs or on object storage. */
const TYPES_WITH_OWN_ROWS: readonly unknown[] = ['OLAP', 'CLOUD_NATIVE'];

/**
 * Whether a table of a user has data. It stops at the first one, and needs neither a BE nor a right on a table.
 * @throws SqlFailure
 */
export async function hasUserData(sql: Pick<SqlConnection, 'query'>): Promise<boolean> {
  const rowsOf = (statement: string) => sql.query(statement).catch(emptyRowsOnNotFoundError);

  for (const { id } of await listUserDatabases(sql)) {
    for (const { Type: type, TableId: tableId = '' } of await rowsOf(showTablesStatement(id))) {
      if (!TYPES_WITH_OWN_ROWS.includes(type)) continue;

      const procPath = `${sanitizeNumericId(id)}/${sanitizeNumericId(tableId)}`;
      const partitions = await rowsOf(showPartitionsStatement({ procPath }));
      if (partitions.some(({ DataSize: size = '' }) => (parseStarRocksByteSize(size) ?? 0) > 0))
        return true;
    }
  }
  return false;
}
