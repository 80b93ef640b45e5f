import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { UserConnections } from '#compiler/health/health-check.ts';
import { ROOT_USER } from '../../../planner/world/nodes/placement.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';
import { errorMessageWithoutPeriod, isErrorOfStarRocks } from '../session/sql-failure.ts';

/** Each user's limit costs a statement. */
const MAX_USERS = 10;

/**
 * Returns the users with the most connections to this FE, each with its limit, which holds for each FE separately.
 * @param feName its Name in SHOW FRONTENDS. Newer releases list the connections of all FEs, under these names.
 */
export async function readUserConnections(
  sql: SqlConnection,
  feName: string,
): Promise<UserConnections[]> {
  const rows = (await sql.query('SHOW PROCESSLIST')).filter(
    ({ ServerName = feName }) => ServerName === feName,
  );
  if (rows.length === 0) throw new Error('its list of connections lacks even that of this program');

  const busiest = [...Map.groupBy(rows, row => row['User'] ?? '')].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  const users: UserConnections[] = [];
  for (const [user, connections] of busiest.slice(0, MAX_USERS))
    users.push({ user, open: connections.length, limit: await readLimit(sql, user) });
  return users;
}

/** Returns the addresses from which root is logged in at this FE. Newer releases list those of all FEs. */
export async function readClientsOfRoot(sql: SqlConnection): Promise<string[]> {
  const rows = await sql.query('SHOW PROCESSLIST');
  return rows
    .filter(row => row['User'] === ROOT_USER)
    .flatMap(row => row['Host']?.replace(/^\[|\]?:\d+$/g, '') || []);
}

/** StarRocks refuses this for a user of an external directory, and to a login without the privilege GRANT. */
async function readLimit(sql: SqlConnection, user: string): Promise<UserConnections['limit']> {
  try {
    const rows = await sql.query(`SHOW PROPERTY FOR ${sqlLiteral(user)}`);
    const limit = rows.find(row => row['Key'] === 'max_user_connections')?.['Value'] ?? '';
    return /^\d+$/.test(limit)
      ? knownValue(Number(limit))
      : unknownWithReason('it has no max_user_connections');
  } catch (error) {
    if (!isErrorOfStarRocks(error)) throw error;
    return unknownWithReason(errorMessageWithoutPeriod(error));
  }
}
