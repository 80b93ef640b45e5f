import type { AccountsWithGroups } from '../../../planner/world/accounts/account-types.ts';
import { dialTcp } from '../../ssh/tcp.ts';
import { connectSql } from '../session/client.ts';
import { ANSWERED_BY_LEADER, withOwnVariables } from '../session/session-variables.ts';
import type { FeAddressAndCredentials } from '../survey-types.ts';
import { readResourceGroups } from './resource-groups.ts';
import { readAccounts } from './users-and-roles.ts';

/**
 * Reads all users, roles and resource groups of any cluster, over a direct connection to one FE.
 * @param timeoutMs the time limit of each statement
 * @throws SqlFailure, also if the user lacks the role user_admin
 */
export async function surveyAccounts(
  { host, query_port, user, password }: FeAddressAndCredentials,
  timeoutMs: number,
): Promise<AccountsWithGroups> {
  const connect = () => dialTcp(host, query_port, timeoutMs);
  const connection = await connectSql(connect, { user, password, queryTimeoutMs: timeoutMs });
  const sql = await withOwnVariables(connection, { timeoutMs, session: ANSWERED_BY_LEADER });
  try {
    return { ...(await readAccounts(sql)), groups: await readResourceGroups(sql) };
  } finally {
    sql.close();
  }
}
