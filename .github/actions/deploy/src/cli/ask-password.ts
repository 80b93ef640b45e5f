import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../base/error.ts';
import { isSecretGiven } from '../base/secret-sources.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../base/verbs.ts';
import {
  newPasswordEnvName,
  type PasswordOwner,
  withLoginOf,
} from '../features/password/change-password.ts';
import { ROOT_USER } from '../planner/world/nodes/placement.ts';
import { readDeclaredState } from '../remote/repository/declared-state.ts';
import { readDesiredState } from '../remote/repository/desired-state.ts';
import { variableInUse } from '../remote/repository/secrets.ts';
import { withStreamsToNodePort } from '../remote/starrocks/cluster-state.ts';
import { reachableFes } from '../remote/starrocks/session/leader-session.ts';
import { authenticateAtFe, isPasswordError } from '../remote/starrocks/session/login.ts';
import { canPromptUser, promptForSecret } from './ask.ts';
import {
  type ClusterAccessOptions,
  openSshPoolWithUserKeys,
  sshTunnelsToFrontends,
} from './cluster-access.ts';

/** The result of a test login. `new`: the StarRocks user has no password yet. `unknown`: no FE answers. */
type LoginAnswer = 'right' | 'wrong' | 'new' | 'unknown';
export type TestLoginWithPassword = (password: string | null) => Promise<LoginAnswer>;

const TRIES = 3;

/** The passwords typed so far, keyed by each cluster's generated/ folder, so that the user is asked only once. */
const typedPasswords = new Map<string, string>();

type Options = Pick<ClusterAccessOptions, 'generated' | 'knownHosts' | 'identity'> & {
  readonly cluster?: string;
  readonly root?: boolean;
};

export const passwordOwnerOf = ({ root }: Pick<Options, 'root'>): PasswordOwner =>
  root === true ? 'root' : 'deploys';

/**
 * Prompts for the StarRocks password if its environment variable is empty, and tests each answer with a login.
 * @returns null if the variable is set, the cluster has no password, or nobody answers. In the last case, the run fails
 * later and names the variable to set.
 */
export async function askStarRocksPassword(
  mode: Verb,
  options: Options,
  attempt?: TestLoginWithPassword,
): Promise<string | null> {
  const typedEarlier = typedPasswords.get(options.generated);
  if (typedEarlier !== undefined || !canPromptUser()) return typedEarlier ?? null;

  const { desired } = await readDeclaredState(options.cluster ?? null, options.generated);
  const cluster = withLoginOf(passwordOwnerOf(options), desired.cluster);
  const { user = ROOT_USER, password_env, password_by_default } = cluster;
  if (password_env === null) return null;

  const variable = variableInUse(password_env, cluster, process.env);
  if (isSecretGiven(variable, process.env)) return null;

  const testLogin = attempt ?? (password => checkPassword(password, cluster, options));
  // Do not ask if a login without a password works: the StarRocks user has none yet.
  const mayHaveNone = password_by_default === true || VERB_DESCRIPTIONS[mode].setsPassword === true;
  if (mayHaveNone && (await testLogin(null)) === 'right') return null;

  const question = `StarRocks password of ${user} on ${cluster.cluster}`;
  for (let triesLeft = TRIES; triesLeft > 0; triesLeft -= 1) {
    const password = await promptForSecret(`${question}: `, variable);
    if (!password) return null;

    const answer = await testLogin(password);
    // If the cluster has no password yet, a deploy sets the typed one. A typo would lock everybody out, so ask twice.
    const maySetPassword =
      VERB_DESCRIPTIONS[mode].kind === 'change' && (answer === 'new' || answer === 'unknown');
    if (answer === 'wrong') {
      process.stderr.write('StarRocks rejected this password.\n');
    } else if (
      maySetPassword &&
      (await promptForSecret('Confirm the new password: ', variable)) !== password
    ) {
      process.stderr.write('The passwords do not match.\n');
    } else {
      typedPasswords.set(options.generated, password);
      return password;
    }
  }
  return null;
}

/** Asks twice for a new password. @returns null if the environment has it, or nobody answers */
export async function askNewPassword(
  options: Pick<Options, 'generated' | 'root'> & { readonly newPasswordEnv?: string },
): Promise<string | null> {
  const { generated, newPasswordEnv: name } = options;
  const cluster = withLoginOf(
    passwordOwnerOf(options),
    (await readDesiredState(generated)).cluster,
  );
  const { user = ROOT_USER, password_env } = cluster;
  if (password_env === null) return null;

  const variable = variableInUse(name ?? newPasswordEnvName(password_env), cluster, process.env);
  const typedEarlier = typedPasswords.get(`${generated}\0new`);
  const isInEnvironment = isSecretGiven(variable, process.env);
  if (isInEnvironment || typedEarlier !== undefined || !canPromptUser())
    return typedEarlier ?? null;

  for (let triesLeft = TRIES; triesLeft > 0; triesLeft -= 1) {
    const password = await promptForSecret(
      `New StarRocks password of ${user} on ${cluster.cluster}: `,
      variable,
    );
    if (!password) return null;

    if ((await promptForSecret('Confirm the new password: ', variable)) === password) {
      typedPasswords.set(`${generated}\0new`, password);
      return password;
    }
    process.stderr.write('The passwords do not match.\n');
  }
  return null;
}

async function checkPassword(
  password: string | null,
  cluster: ClusterJson,
  options: Options,
): Promise<LoginAnswer> {
  const { user = ROOT_USER, timeouts, fe_ports } = cluster;
  const timeoutMs = timeouts.query * 1000;
  using pool = await openSshPoolWithUserKeys(options, cluster);

  try {
    for (const route of await reachableFes(sshTunnelsToFrontends(cluster, pool))) {
      try {
        const { root_lacks_password } = await withStreamsToNodePort(
          route,
          fe_ports.query_port,
          { timeoutMs },
          connect => authenticateAtFe({ connect, user, password, timeoutMs }),
        );
        return root_lacks_password ? 'new' : 'right';
      } catch (error) {
        if (isPasswordError(error)) return 'wrong';
      }
    }
    return 'unknown';
  } catch (error) {
    if (error instanceof DeployError) return 'unknown';
    throw error;
  }
}
