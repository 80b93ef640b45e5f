import { DeployError } from '../error.ts';
import { secretValue } from '../repository/secret-value.ts';
import { isPasswordError } from '../starrocks/login.ts';
import { SqlFailure } from '../starrocks/sql-failure.ts';
import { askHidden, canAsk } from './ask.ts';

const TRIES = 3;

/** Where the password comes from, as in the sample of cluster.yaml. */
const VARIABLE = 'STARROCKS_PASSWORD';

interface Where {
  readonly user: string;
  /** An FE or a cluster, for the question. */
  readonly host: string;
}

/**
 * Runs `work` with the password from the environment, or with none, and asks for another one while StarRocks denies
 * access.
 * @param variable the environment variable with the password
 * @throws DeployError E_SQL_LOGIN if nobody is there to ask, or the right password was not typed
 */
export async function withPasswordPrompt<W extends Where, T>(
  where: W,
  work: (access: W & { readonly password: string | null }) => Promise<T>,
  variable = VARIABLE,
): Promise<T> {
  let password = secretValue(process.env[variable]) || null;
  for (let tried = 0; ; tried += 1) {
    try {
      return await work({ ...where, password });
    } catch (error) {
      if (!isDenied(error)) throw error;
      const question = `StarRocks password of ${where.user} on ${where.host}: `;
      const typed = tried < TRIES && canAsk() ? await askHidden(question, variable) : null;
      if (!typed) throw denied(error, variable);
      password = typed;
    }
  }
}

const isDenied = (error: unknown): error is DeployError =>
  isPasswordError(error) || (error instanceof SqlFailure && error.fault === 'access-denied');

const denied = ({ message }: DeployError, variable: string): DeployError =>
  new DeployError({
    code: 'E_SQL_LOGIN',
    message,
    hint: `Put the password into the environment variable ${variable}, or run this in a terminal, where it is asked for. --user names another user.`,
  });
