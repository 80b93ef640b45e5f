import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';

/**
 * Uses up the leader's ids for tables, partitions and tablets, up to `highestId`. No statement sets that counter, so a
 * Groovy script draws them. The journal keeps the result (CatalogIdGenerator.java), and the script may be repeated.
 */
export async function skipCatalogIds(sql: SqlConnection, highestId: number): Promise<void> {
  const script = `while (globalState.getNextId() < ${highestId}L) {}`;
  await sql.query(`ADMIN EXECUTE ON FRONTEND ${sqlLiteral(script)}`);
}
