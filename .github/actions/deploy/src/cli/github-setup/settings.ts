import { DeployError } from '../../base/error.ts';
import { lineFix, type MachineCheck, NO_FIX } from '../../diagnose/machine-checks.ts';
import {
  createGitHubClient,
  type GitHub,
  type ProcessEnvironment,
} from '../../remote/github/client.ts';
import {
  fetchRepositoryFeatures,
  type RepositoryFeatures,
} from '../../remote/github/repository-features.ts';
import {
  apiUrlOfServer,
  defaultGitHubServer,
  ghTokenExportShellCommand,
  isGitHubServer,
  tokenForServer,
} from '../../remote/github/server.ts';
import { GITHUB } from '../../report/doctor-report.ts';
import { checkGitHubAccess } from './access-checks.ts';
import { checkDefaultBranch } from './branch-checks.ts';
import { ALLOW_PULL_REQUESTS_LINE } from './commands.ts';
import { checkGitHubRunners } from './runner-checks.ts';
import {
  type ClusterWithWorkflows,
  checkPassedSecrets,
  checkStoredSecrets,
} from './secret-checks.ts';
import { checkSetting, type SettingJudgement } from './setting-check.ts';

/** Describes which GitHub repository to check, and what the workflows of a cluster need there. */
export interface GitHubSetup extends ClusterWithWorkflows {
  /** `owner/name`, or null if the clone's `origin` remote names no such repository. */
  readonly repository: string | null;
  /** The host name of the clone's `origin` remote. If absent, the default GitHub server is used. */
  readonly host?: string | null;
  /** The environment with the cluster's secrets: `starrocks`, or `starrocks-NAME` for a cluster in `clusters/NAME`. */
  readonly environment: string;
}

/** Checks the settings on GitHub that the workflows need and cannot make, in the order in which to make them. */
export async function checkGitHubSettings(
  { repository, host, environment, cluster, workflows }: GitHubSetup,
  env: ProcessEnvironment,
): Promise<MachineCheck[]> {
  const uncheckedResult = (seen: string, line: string): MachineCheck[] => [
    {
      host: GITHUB,
      check: 'environments, secrets and the runner',
      level: 'unknown',
      seen,
      fix: lineFix(line),
    },
  ];

  const server = host ?? defaultGitHubServer(env);
  const token = tokenForServer(server, env);
  const byHand = 'or follow the steps below by hand';
  if (repository === null || host === null)
    return uncheckedResult('this clone has no origin there', `Push it to GitHub first; ${byHand}`);
  if (token === null)
    return uncheckedResult(
      `no token for ${server} was given, so nothing was checked`,
      `${ghTokenExportShellCommand(server)}; ${byHand}`,
    );
  if (!(await isGitHubServer(server, env)))
    return uncheckedResult(
      `${server} does not answer as a GitHub server, so it got no token`,
      'Follow the steps below by hand',
    );

  const github = createGitHubClient({ token, repository, apiUrl: apiUrlOfServer(server, env) });
  const features = await fetchRepositoryFeatures(github, repository, server).catch(error => {
    if (error instanceof DeployError) return error;
    throw error;
  });
  if (features instanceof DeployError)
    return uncheckedResult(
      features.message,
      `Give a token of an administrator of ${repository}; ${byHand}`,
    );

  const checks = await Promise.all([
    checkSetting('repository', NO_FIX, async () => judgePlan(features)),
    checkDefaultBranch(github, features),
    checkPassedSecrets({ cluster, workflows }),
    checkGitHubAccess(github, features, environment),
    checkGitHubRunners(github, features, cluster),
    checkSetting('workflow permissions', lineFix(ALLOW_PULL_REQUESTS_LINE), () =>
      judgePullRequestPermission(github),
    ),
    features.hasIssues ? [] : NO_ISSUES,
    checkStoredSecrets(github, features.hasProtection ? environment : null, { cluster, workflows }),
  ]);
  return checks.flat();
}

function judgePlan({ isPublic, hasProtection }: RepositoryFeatures): SettingJudgement {
  if (isPublic)
    return [
      'warn',
      'is public, so everybody can read the addresses, logs and reports of the cluster',
    ];
  if (hasProtection) return ['ok', 'is private'];
  return [
    'warn',
    'is private on the Free plan, so everybody with write access can push to main and read the secrets',
  ];
}

/** One switch lets workflows create and approve pull requests, and its key names only the latter. */
async function judgePullRequestPermission(github: GitHub): Promise<SettingJudgement> {
  const permissions = await github.get<{ readonly can_approve_pull_request_reviews: boolean }>(
    'actions/permissions/workflow',
  );
  return permissions.can_approve_pull_request_reviews
    ? ['ok', 'allow workflows to create pull requests']
    : [
        'warn',
        'do not allow workflows to create pull requests, so the weekly update fails when it finds a new version',
      ];
}

const NO_ISSUES: MachineCheck = {
  host: GITHUB,
  check: 'Issues',
  level: 'warn',
  seen: 'are switched off: drift fails its job, and no issue says what differs',
  fix: lineFix('gh repo edit --enable-issues'),
};
