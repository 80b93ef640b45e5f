import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import type { MachineCheck } from '../../diagnose/machine-checks.ts';
import { createGitHubClient, type GitHub, type ProcessEnvironment } from '../../remote/github/client.ts';
import { fetchRepositoryFeatures, type RepositoryFeatures } from '../../remote/github/repository-features.ts';
import {
  apiUrlOfServer,
  defaultGitHubServer,
  ghTokenExportShellCommand,
  isGitHubServer,
  tokenForServer,
} from '../../remote/github/server.ts';
import { GITHUB } from '../../report/doctor-report.ts';
import { checkGitHubAccess } from './access-checks.ts';
import { deployKeyCommand, secretCommand } from './commands.ts';
import { checkGitHubRunners } from './runner-checks.ts';
import { checkSetting, type SettingVerdict } from './setting-check.ts';

/** Describes which GitHub repository to check, and what the workflows of a cluster need there. */
export interface GitHubSetup {
  /** `owner/name`, or null if the clone's `origin` remote names no such repository. */
  readonly repository: string | null;
  /** The host name of the clone's `origin` remote. If absent, the default GitHub server is used. */
  readonly host?: string | null;
  /** The environment with the cluster's secrets: `starrocks`, or `starrocks-NAME` for a cluster in `clusters/NAME`. */
  readonly environment: string;
  /** null if it is not compiled. */
  readonly cluster: ClusterJson | null;
}

/** Checks the settings on GitHub that the workflows need and cannot make, in the order in which to make them. */
export async function checkGitHubSettings(
  { repository, host, environment, cluster }: GitHubSetup,
  env: ProcessEnvironment,
): Promise<MachineCheck[]> {
  const unknown = (seen: string, mend: string): MachineCheck[] => [
    { host: GITHUB, check: 'environments, secrets and the runner', level: 'unknown', seen, mend },
  ];
  const server = host ?? defaultGitHubServer(env);
  const token = tokenForServer(server, env);
  const byHand = 'or follow the steps below by hand';
  if (repository === null || host === null)
    return unknown('this clone has no origin there', `Push it to GitHub first; ${byHand}`);
  if (token === null)
    return unknown(
      `no token for ${server} was given, so nothing was checked`,
      `${ghTokenExportShellCommand(server)}; ${byHand}`,
    );
  if (!(await isGitHubServer(server, env)))
    return unknown(
      `${server} does not answer as a GitHub server, so it got no token`,
      'Follow the steps below by hand',
    );
  const github = createGitHubClient({ token, repository, apiUrl: apiUrlOfServer(server, env) });
  const features = await fetchRepositoryFeatures(github, repository, server).catch(error => {
    if (error instanceof DeployError) return error;
    throw error;
  });
  if (features instanceof DeployError)
    return unknown(features.message, `Give a token of an administrator of ${repository}; ${byHand}`);
  const all = await Promise.all([
    checkSetting('repository', '', async () => judgePlan(features)),
    checkGitHubAccess(github, features, environment),
    checkGitHubRunners(github, features, cluster),
    features.hasIssues ? [] : NO_ISSUES,
    checkSecrets(github, features.hasProtection ? environment : null, cluster),
  ]);
  return all.flat();
}

function judgePlan({ isPublic, hasProtection }: RepositoryFeatures): SettingVerdict {
  if (isPublic) return ['warn', 'is public, so everybody can read the addresses, logs and reports of the cluster'];
  if (hasProtection) return ['ok', 'is private'];
  return ['warn', 'is private on the Free plan, so everybody with write access can push to main and read the secrets'];
}

const NO_ISSUES: MachineCheck = {
  host: GITHUB,
  check: 'Issues',
  level: 'warn',
  seen: 'are switched off: drift fails its job, and no issue says what differs',
  mend: 'gh repo edit --enable-issues',
};

/** Returns the secrets that the workflows need for a cluster, besides the SSH key. */
export const workflowSecretsOf = (cluster: ClusterJson | null): string[] => [
  ...(cluster?.password_env ? ['STARROCKS_PASSWORD'] : []),
  ...new Set(Object.values(cluster?.backup?.secrets ?? {})),
];

/** The key comes last: with it, the next merge deploys. @param environment null if the plan has none */
function checkSecrets(
  github: GitHub,
  environment: string | null,
  cluster: ClusterJson | null,
): Promise<MachineCheck[]> {
  const [path, place] =
    environment === null
      ? ['actions', 'the repository']
      : [`environments/${environment}`, `the environment ${environment}`];
  const listed = github.find<{ readonly secrets: readonly { readonly name: string }[] }>(
    `${path}/secrets?per_page=100`,
  );
  const check = (name: string, fix: string) =>
    checkSetting(`secret ${name}`, fix, async () =>
      (await listed)?.secrets.some(one => one.name === name.toUpperCase())
        ? ['ok', 'is there']
        : ['fail', `is not in ${place}`],
    );
  return Promise.all([
    ...workflowSecretsOf(cluster).map(name => check(name, secretCommand(name, environment))),
    check('SSH_PRIVATE_KEY', deployKeyCommand(environment, cluster)),
  ]);
}
