import { DEPLOY_USER_ROLE } from '#compiler/accounts/declared-accounts.ts';
import { DeployError } from '../../../base/error.ts';
import { passwordHash } from '../../../base/safe-text/password-hash.ts';
import {
  ACCOUNT_MANAGER_ROLE,
  GROUP_MANAGER_RIGHTS,
  type ManagedAccounts,
} from '../../../planner/world/accounts/manager-rights.ts';
import { BACKUP_ROLES, type BackupRole } from '../../../planner/world/by-sql/backup-roles.ts';
import { LEADER_PROBE_SQL } from '../probe-statements.ts';
import type { SqlConnection } from '../session/client.ts';
import { sessionHasRole } from '../session/rows.ts';
import { SqlFailure } from '../session/sql-failure.ts';
import { WRITE_CHECK_DATABASE } from '../write-check-tables.ts';

/**
 * The StarRocks role that this tool creates for its deploy user. It gets every privilege that a deploy needs except
 * NODE, which comes only with the built-in role cluster_admin.
 */
const ROLE = DEPLOY_USER_ROLE;

/** The StarRocks user that is created for deploys, so that they need not log in as root. */
interface NewUser {
  readonly user: string;
  /** The text after IDENTIFIED in CREATE USER: `BY '…'`, or a clause with a password hash. */
  readonly identifiedClause: string;
  /** Whether the cluster keeps its data on object storage. */
  readonly isSharedData: boolean;
  /** Whether the user also gets the roles for backups. */
  readonly makesBackups?: boolean | undefined;
  readonly manages?: ManagedAccounts | undefined;
}

/**
 * Returns the statements with which root creates a user that has only the privileges that its runs need. CREATE USER
 * comes last, so that a run that was killed halfway can safely send all of them again.
 */
export const createUserStatements = ({
  user,
  identifiedClause,
  isSharedData,
  makesBackups,
  manages,
}: NewUser): string[] => [
  `CREATE ROLE IF NOT EXISTS ${ROLE}`,
  `GRANT OPERATE ON SYSTEM TO ROLE ${ROLE}`,
  `GRANT BLACKLIST ON SYSTEM TO ROLE ${ROLE}`,
  ...(isSharedData
    ? [
        `GRANT CREATE STORAGE VOLUME ON SYSTEM TO ROLE ${ROLE}`,
        `GRANT ALTER ON ALL STORAGE VOLUMES TO ROLE ${ROLE}`,
      ]
    : []),
  ...(manages === 'resource groups too' ? GROUP_MANAGER_RIGHTS : []).map(
    right => `GRANT ${right} TO ROLE ${ROLE}`,
  ),
  `CREATE DATABASE IF NOT EXISTS ${WRITE_CHECK_DATABASE}`,
  `GRANT CREATE TABLE ON DATABASE ${WRITE_CHECK_DATABASE} TO ROLE ${ROLE}`,
  `GRANT SELECT, INSERT, DROP ON ALL TABLES IN DATABASE ${WRITE_CHECK_DATABASE} TO ROLE ${ROLE}`,
  `CREATE USER '${user}' IDENTIFIED ${identifiedClause} DEFAULT ROLE ${rolesOfNewUser({ makesBackups, manages }).join(', ')}`,
];

const rolesOfNewUser = ({
  makesBackups,
  manages,
}: Pick<NewUser, 'makesBackups' | 'manages'>): string[] => [
  ...new Set([
    'cluster_admin',
    ROLE,
    ...(makesBackups ? BACKUP_ROLES : []),
    ...(manages === undefined ? [] : [ACCOUNT_MANAGER_ROLE]),
  ]),
];

/**
 * Creates the user for deploys in a session of root.
 * @throws DeployError E_PASSWORD_WRONG if the user exists, because then it has another password
 */
export async function createDeployUser(
  sql: SqlConnection,
  { password, ...newUser }: Omit<NewUser, 'identifiedClause'> & { readonly password: string },
): Promise<void> {
  const identifiedClause = `WITH mysql_native_password AS '${passwordHash(password)}'`;
  try {
    for (const statement of createUserStatements({ ...newUser, identifiedClause }))
      await sql.query(statement);
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    if (error.kind === 'already-exists') throw otherPasswordError(newUser.user);
    throw error.without([password]);
  }
}

/**
 * Checks that the StarRocks user has the privileges OPERATE and NODE, so that a deploy does not fail halfway.
 * @throws SqlFailure E_SQL_PRIVILEGE with the statement that grants what is missing
 */
export async function checkDeployRights(sql: SqlConnection, user: string): Promise<void> {
  // Test the privilege OPERATE with a statement that needs it; SHOW FRONTENDS works without it.
  await sql.query(LEADER_PROBE_SQL);

  // Test the privilege NODE by the only two roles that have it, because every statement that needs it changes
  // something.
  const roles = await sql.query(
    "SELECT is_role_in_session('cluster_admin'), is_role_in_session('root')",
  );
  if (sessionHasRole(roles)) return;
  throw new SqlFailure(
    'no-privilege',
    `The StarRocks user ${user} may not add or remove nodes.`,
    user,
  );
}

/** Returns the roles for backups that the session lacks. A role that is granted but not active is missing too. */
export async function readMissingBackupRoles(sql: SqlConnection): Promise<BackupRole[]> {
  const columnOf = (role: string): string => `is_role_in_session('${role}')`;
  const [row] = await sql.query(`SELECT ${['root', ...BACKUP_ROLES].map(columnOf).join(', ')}`);

  const hasRole = (role: string): boolean => row?.[columnOf(role)] === '1';
  return hasRole('root') ? [] : BACKUP_ROLES.filter(role => !hasRole(role));
}

const otherPasswordError = (user: string) =>
  new DeployError({
    code: 'E_PASSWORD_WRONG',
    message: `The StarRocks user ${user} exists, but has a different password from the one given to this run, which is root's.`,
    hint: `Give this run the password of ${user}, or write the name of a new user in cluster.yaml.`,
  });
