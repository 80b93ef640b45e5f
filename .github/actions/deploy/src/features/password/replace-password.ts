import { quoteCommand } from '#compiler/base/command-text.ts';
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '../../base/error.ts';
import {
  type FeQueryOptions,
  type MachineRoute,
  withStreamsToNodePort,
} from '../../remote/starrocks/cluster-state.ts';
import type { SqlConnection } from '../../remote/starrocks/session/client.ts';
import {
  type FeConnectionSettings,
  isPasswordError,
  logInToFe,
  setPassword,
} from '../../remote/starrocks/session/login.ts';
import {
  LEADER_ELECTION_RETRY_POLICY,
  RETRY_SENTINEL,
  type RetryPolicy,
  withRetries,
} from '../../remote/starrocks/session/retry.ts';
import { errorMessageWithoutPeriod } from '../../remote/starrocks/session/sql-failure.ts';

/** Everything that is needed to log in to one FE, except the password. */
type AccessWithoutPassword = Omit<FeConnectionSettings, 'password'>;

export interface PasswordChange {
  /** The password that the run was given; null for none. */
  readonly oldPassword: string | null;
  readonly newPassword: string;
}

interface PasswordLogin {
  readonly sql: SqlConnection;
  /** The password that the user has on this FE; null for none. */
  readonly password: string | null;
}

/** The retry policy while waiting for the new password to work. Its pauses are shorter than for other statements. */
const PASSWORD_RETRY: RetryPolicy = { ...LEADER_ELECTION_RETRY_POLICY, pauseMs: 200 };

/**
 * Logs in with the first of these passwords that the FE takes, or with none.
 * @returns null if the FE takes none of them
 * @throws SqlFailure that is not about the password
 */
async function logInWithAny(
  access: AccessWithoutPassword,
  passwords: readonly (string | null)[],
): Promise<PasswordLogin | null> {
  for (const password of new Set(passwords)) {
    try {
      const { sql, deploy_user_missing, ...root } = await logInToFe({ ...access, password });
      const hasNone = root.root_lacks_password && !root.root_has_bootstrap_password;
      if (!deploy_user_missing) return { sql, password: hasNone ? null : password };
      sql.close();
    } catch (error) {
      if (!isPasswordError(error)) throw error;
    }
  }
  return null;
}

/**
 * Finds out which of these passwords the user has on one FE. Tries them in this order, and then a login without a
 * password.
 * @returns the password; null if the user has no password; `another` if every login fails; unknown without an answer
 */
export const findWorkingPassword = (
  fe: MachineRoute,
  { query_port, ...options }: FeQueryOptions,
  passwords: readonly (string | null)[],
): Promise<KnownOrUnknown<string | null> | 'another'> =>
  withStreamsToNodePort(fe, query_port, options, connect =>
    logInWithAny({ connect, ...options }, passwords),
  ).then(
    login => (login === null ? 'another' : knownValue(login.password)),
    error => unknownWithReason(errorMessageWithoutPeriod(error)),
  );

/**
 * Sets the SQL user's password through one FE, which changes it for the whole cluster. Success is verified by a new
 * login, because the answer to the statement may get lost. Retries while the cluster has no leader.
 * @throws DeployError if StarRocks refuses the change, or after the time limit
 */
export async function replacePassword(
  access: AccessWithoutPassword,
  { oldPassword, newPassword }: PasswordChange,
  retryPolicy = PASSWORD_RETRY,
): Promise<void> {
  let isAccepted = false;
  return withRetries(retryPolicy, async isLate => {
    const login = await logInWithAny(
      access,
      isAccepted ? [newPassword, oldPassword] : [oldPassword, newPassword],
    );
    if (login === null) throw changedMeanwhileError(access.user);

    try {
      if (login.password === newPassword) return;
      if (!isAccepted) await setPassword(login.sql, newPassword);
      isAccepted = true;
    } finally {
      login.sql.close();
    }

    if (isLate()) throw noEffectError(access.user);
    return RETRY_SENTINEL;
  });
}

/**
 * Checks a new password against StarRocks' strength rule, if the FE has `enable_validate_password` switched on. The FE
 * cannot do this check itself, because this program sends it only the password's hash.
 * @returns a clause that says why `newPassword` is too weak; null if it passes
 */
export const passwordWeakness = (
  fe: MachineRoute,
  { query_port, ...options }: FeQueryOptions,
  newPassword: string,
): Promise<string | null> =>
  withStreamsToNodePort(fe, query_port, options, async connect => {
    const login = await logInWithAny({ connect, ...options }, [options.password]);
    return login === null ? null : checkPasswordRule(newPassword, login.sql);
  });

async function checkPasswordRule(password: string, sql: SqlConnection): Promise<string | null> {
  const rows = await sql.query("ADMIN SHOW FRONTEND CONFIG LIKE 'enable_validate_password'");
  if (rows[0]?.['Value'] !== 'true') return null;
  if (password.length < 8) return 'has fewer than 8 characters';

  const hasEachKind = [/\d/, /[a-z]/, /[A-Z]/].every(kind => kind.test(password));
  return hasEachKind ? null : 'lacks a digit, a lowercase letter or an uppercase letter';
}

const changedMeanwhileError = (user: string) =>
  new DeployError({
    code: 'E_PASSWORD_WRONG',
    message: `Somebody else has changed the password of ${user} meanwhile.`,
    hint: `Ask who works on this cluster. Then give this run the password that ${user} has now.`,
  });

const noEffectError = (user: string) =>
  new DeployError({
    code: 'E_SQL_NOT_DONE',
    message: `StarRocks accepted the new password of ${user} without an error, but still takes the old one.`,
    hint: `Check that this FE follows the leader (${quoteCommand('diagnose')}), then run this again.`,
  });
