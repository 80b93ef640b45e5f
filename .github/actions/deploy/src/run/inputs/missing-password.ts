import { adviceForGitHub, localCommand } from '#compiler/base/command-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import type { Plan } from '../../planner/plan/plan.ts';

/** Every computer that runs this program has Node, also one with Windows. */
export const passwordMakingCommand = (): string =>
  localCommand('node', '-p', 'require("crypto").randomBytes(18).toString("base64url")');

const howToGivePassword = (variable: string): string =>
  `Set the environment variable ${variable}${adviceForGitHub('; in the workflow, give the Action the input starrocks-password from a secret')}. For a new cluster, \`${passwordMakingCommand()}\` makes a good password: keep it in your password manager.`;

export const emptyPasswordVariableError = (variable: string): DeployError =>
  new DeployError({
    code: 'E_PASSWORD_MISSING',
    message: `cluster.yaml reads the StarRocks password from ${variable}, but that variable is empty.`,
    hint: howToGivePassword(variable),
  });

/** @throws DeployError E_PASSWORD_MISSING if the plan bootstraps a cluster that should have a password, and the run has none */
export function checkBootstrapHasPassword(
  { password_env }: ClusterJson,
  password: string | null,
  { waves }: Pick<Plan, 'waves'>,
): void {
  const bootstraps = waves.some(({ steps }) => steps.some(({ action }) => action === 'found'));
  if (!bootstraps || password_env === null || password !== null) return;

  throw new DeployError({
    code: 'E_PASSWORD_MISSING',
    message: `A new cluster needs a password for root, but ${password_env} is empty.`,
    hint: `${howToGivePassword(password_env)} To let anyone log in as root, write \`password: false\` under \`starrocks\`.`,
  });
}
