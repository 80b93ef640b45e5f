import { DeployError } from '../../base/error.ts';
import { passwordHash } from '../../base/safe-text/password-hash.ts';
import type { SqlConnection } from './client.ts';
import { LEADER_PROBE_SQL } from './probe-statements.ts';
import { sessionHasRole } from './rows.ts';
import { SqlFailure } from './sql-failure.ts';
import { WRITE_CHECK_DATABASE } from './write-check-tables.ts';

/** Holds every right of a deploy that can be granted by itself. */
const ROLE = 'starrocks_ha';

/** The user for deploys that root is to create. */
interface NewUser {
  readonly user: string;
  /** As CREATE USER takes it: `BY '…'`, or with a hash. */
  readonly identified: string;
  /** Whether the cluster keeps its data on object storage. */
  readonly isShared: boolean;
}

/**
 * Returns the statements by which root creates a user with only the rights that a deploy needs. The user is the last
 * thing that they create, so they can be sent again if a run was killed between them.
 */
export const createUserStatements = ({ user, identified, isShared }: NewUser): string[] => [
  `CREATE ROLE IF NOT EXISTS ${ROLE}`,
  `GRANT OPERATE ON SYSTEM TO ROLE ${ROLE}`,
  `GRANT BLACKLIST ON SYSTEM TO ROLE ${ROLE}`,
  ...(isShared
    ? [`GRANT CREATE STORAGE VOLUME ON SYSTEM TO ROLE ${ROLE}`, `GRANT ALTER ON ALL STORAGE VOLUMES TO ROLE ${ROLE}`]
    : []),
  `CREATE DATABASE IF NOT EXISTS ${WRITE_CHECK_DATABASE}`,
  `GRANT CREATE TABLE ON DATABASE ${WRITE_CHECK_DATABASE} TO ROLE ${ROLE}`,
  `GRANT SELECT, INSERT, DROP ON ALL TABLES IN DATABASE ${WRITE_CHECK_DATABASE} TO ROLE ${ROLE}`,
  `CREATE USER '${user}' IDENTIFIED ${identified} DEFAULT ROLE cluster_admin, ${ROLE}`,
];

/**
 * Creates the user for deploys in a session of root.
 * @throws DeployError E_PASSWORD_WRONG if the user exists, because then it has another password
 */
export async function createDeployUser(
  sql: SqlConnection,
  { password, ...wanted }: Omit<NewUser, 'identified'> & { readonly password: string },
): Promise<void> {
  const identified = `WITH mysql_native_password AS '${passwordHash(password)}'`;
  try {
    for (const statement of createUserStatements({ ...wanted, identified })) await sql.query(statement);
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    if (error.fault === 'already-exists') throw otherPasswordError(wanted.user);
    throw error.without([password]);
  }
}

/**
 * Checks in advance the rights that a deploy would otherwise miss in the middle of its work.
 * @throws SqlFailure E_SQL_PRIVILEGE with the statement that grants what is missing
 */
export async function checkDeployRights(sql: SqlConnection, user: string): Promise<void> {
  // This needs OPERATE, and SHOW FRONTENDS does not.
  await sql.query(LEADER_PROBE_SQL);
  // Only these roles have NODE. It cannot be tested directly, because every statement that needs it changes something.
  const roles = await sql.query("SELECT is_role_in_session('cluster_admin'), is_role_in_session('root')");
  if (sessionHasRole(roles)) return;
  throw new SqlFailure('no-privilege', `The StarRocks user ${user} may not add or remove nodes.`, user);
}

const otherPasswordError = (user: string) =>
  new DeployError({
    code: 'E_PASSWORD_WRONG',
    message: `The StarRocks user ${user} exists, but has another password than the one given to this run, which is root's.`,
    hint: `Give this run the password of ${user}, or write the name of a new user in cluster.yaml.`,
  });
