import type { Duplex } from 'node:stream';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import { passwordHash } from '../../../base/safe-text/password-hash.ts';
import { REMOVE_ROOT_PASSWORD, ROOT_USER } from '../../../planner/world/nodes/placement.ts';
import { isPortClosed } from '../../ssh/tcp.ts';
import type { VolumeSettings } from '../object-storage/storage-volume.ts';
import { bootstrapPasswordOf } from '../settings/first-image.ts';
import { connectSql, type SqlConnection } from './client.ts';
import { type SessionSettings, withOwnVariables } from './session-variables.ts';
import { SqlFailure } from './sql-failure.ts';
import { isUnanswered } from './sql-session.ts';

/** The StarRocks user as which a run logs in. */
export interface SqlAccount {
  readonly user: string;
  /** The password that the user has or should get; null or '' for none. */
  readonly password: string | null;
  /** The values to mask in the FE's errors and messages; by default the password. */
  readonly secrets?: readonly string[] | undefined;
}

export const sqlAccountOf = (
  { user = ROOT_USER }: Pick<ClusterJson, 'user'>,
  password: string | null,
): SqlAccount => ({
  user,
  password,
});

/** How a run reaches one FE. */
export interface FeConnectionSettings extends SqlAccount, SessionSettings {
  /** Opens a new stream to the FE's query_port. Closing the SQL connection closes it. */
  readonly connect: () => Promise<Duplex>;
  /** Needed only to read or write the storage volume. */
  readonly volume?: VolumeSettings | undefined;
  /** Whether the deploy user needs the roles for backups. */
  readonly makesBackups?: boolean | undefined;
  /** Called when the FE has accepted the login, before the session gets its variables. */
  readonly onAuthenticated?: () => void;
}

export interface FeLoginResult {
  readonly sql: SqlConnection;
  /** True if this run has a password, but root could log in without one, or with the bootstrap password. */
  readonly root_lacks_password: boolean;
  /** Set if root still has the bootstrap password (first-image.ts). */
  readonly root_has_bootstrap_password?: true;
  /** True if StarRocks denies access to the user, and root has logged in instead. */
  readonly deploy_user_missing: boolean;
}

/**
 * Logs in, and gives the connection the program's own session variables.
 * @throws as `authenticateAtFe` does
 */
export async function logInToFe(access: FeConnectionSettings): Promise<FeLoginResult> {
  const login = await authenticateAtFe(access);
  access.onAuthenticated?.();
  return { ...login, sql: await withOwnVariables(login.sql, access) };
}

/**
 * Logs in as the user with this run's password. A new cluster has only root, so root is tried too: with the same
 * password, with none, and with the bootstrap password. The connection still has the cluster's global variables.
 * @throws DeployError E_PASSWORD_WRONG, E_PASSWORD_MISSING, or a SqlFailure that is not about the password
 */
export async function authenticateAtFe(access: FeConnectionSettings): Promise<FeLoginResult> {
  const { user } = access;
  const password = access.password || null;

  const asUser = await tryLogin(access, { user, password });
  if (asUser !== null)
    return { sql: asUser, root_lacks_password: false, deploy_user_missing: false };
  if (password === null) throw passwordMissingError(user);

  const deploy_user_missing = user !== ROOT_USER;
  const asRoot = deploy_user_missing ? await tryLogin(access, { user: ROOT_USER, password }) : null;
  if (asRoot !== null) return { sql: asRoot, root_lacks_password: false, deploy_user_missing };

  const withoutPassword = await tryLogin(access, { user: ROOT_USER, password: null });
  if (withoutPassword !== null)
    return { sql: withoutPassword, root_lacks_password: true, deploy_user_missing };

  const sql = await tryLogin(access, { user: ROOT_USER, password: bootstrapPasswordOf(password) });
  if (sql === null) throw passwordWrongError(user);
  return { sql, root_lacks_password: true, root_has_bootstrap_password: true, deploy_user_missing };
}

/**
 * Runs `work` over a new connection, and closes that afterwards.
 * @throws as `logInToFe` does, or the error of `work`
 */
export async function withFeLogin<T>(
  access: FeConnectionSettings,
  work: (session: FeLoginResult) => Promise<T>,
): Promise<T> {
  const session = await logInToFe(access);
  try {
    return await work(session);
  } finally {
    session.sql.close();
  }
}

/**
 * Whether root has no password, which the deploy user's login does not show. Every refusal by the FE counts as no,
 * because root's way of logging in must not keep the deploy user from working.
 * @throws if the FE does not answer the login
 */
export async function isRootWithoutPassword(access: FeConnectionSettings): Promise<boolean> {
  const admits = async (password: string | null): Promise<boolean> => {
    const sql = await tryLogin(access, { user: ROOT_USER, password }).catch(error => {
      if (isUnanswered(error)) throw error;
      return null;
    });
    sql?.close();
    return sql !== null;
  };

  // With `enable_auth_check = false`, an FE takes any password, and no statement would change that.
  return (await admits(null)) && !(await admits(access.password));
}

/** Returns null if the FE denies access. */
async function tryLogin(
  { connect, timeoutMs, secrets }: FeConnectionSettings,
  account: SqlAccount,
): Promise<SqlConnection | null> {
  try {
    return await connectSql(connect, { ...account, secrets, queryTimeoutMs: timeoutMs });
  } catch (error) {
    if (error instanceof SqlFailure && error.kind === 'access-denied') return null;
    if (isPortClosed(error)) throw new SqlFailure('closed', "The FE's query_port is closed.");
    throw error;
  }
}

/**
 * Sets the password of the user who is logged in, on all FEs at once. Sends the hash, which every release accepts,
 * because an FE of 4.0 or later writes the whole statement into its log.
 * @throws SqlFailure without the hash, which StarRocks quotes in some of its errors
 */
export async function setPassword(sql: SqlConnection, password: string): Promise<void> {
  try {
    await sql.query(`SET PASSWORD = '${passwordHash(password)}'`);
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    throw error.without([password]);
  }
}

const passwordMissingError = (user: string) =>
  new DeployError({
    code: 'E_PASSWORD_MISSING',
    message: `The StarRocks user ${user} has a password, but this run was given none.`,
    hint: `Put it into STARROCKS_PASSWORD, or into the variable that starrocks.password names. Delete \`password: false\` if cluster.yaml says so.${
      user === ROOT_USER
        ? ` If root should have no password, run \`${REMOVE_ROOT_PASSWORD}\` as root.`
        : ''
    }`,
  });

const passwordWrongError = (user: string) =>
  new DeployError({
    code: 'E_PASSWORD_WRONG',
    message: `The StarRocks user ${user} has a different password from the one given to this run${user === ROOT_USER ? '' : ', or does not exist'}.`,
    hint: `If it was changed, put the new one into the secret or the environment variable that this run reads it from.${
      user === ROOT_USER
        ? LOST_PASSWORD_HINT
        : ` If ${user} does not exist, put root's password there: the next deploy creates the user with it.`
    }`,
  });

export const LOST_PASSWORD_HINT =
  ' If nobody knows it, follow "Reset a lost root password" in the manual’s page "Passwords, and a deploy user".';

/** Whether a login failed because the password is wrong or missing. Trying another FE of the cluster would not help. */
export const isPasswordError = (error: unknown): error is DeployError =>
  error instanceof DeployError && /^E_PASSWORD_/.test(error.problem.code);
