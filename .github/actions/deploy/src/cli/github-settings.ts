import { DeployError } from '../base/error.ts';
import type { MachineCheck } from '../diagnose/machine-checks.ts';
import { createGitHubClient, type GitHub, GitHubError, type ProcessEnvironment } from '../remote/github/client.ts';
import {
  apiUrlOfServer,
  defaultGitHubServer,
  ghTokenExportShellCommand,
  isGitHubServer,
  tokenForServer,
} from '../remote/github/server.ts';
import { GITHUB } from '../report/doctor-report.ts';

/** Describes which GitHub repository to check, and what the workflows of a cluster need there. */
export interface GitHubSetup {
  /** `owner/name`, or null if the clone's `origin` remote names no such repository. */
  readonly repository: string | null;
  /** The host name of the clone's `origin` remote. If absent, the default GitHub server is used. */
  readonly host?: string | null;
  /** The environment with the cluster's secrets: `starrocks`, or `starrocks-NAME` for a cluster in `clusters/NAME`. */
  readonly environment: string;
  /** Does cluster.yaml say that root has a password? */
  readonly needsPassword: boolean;
}

/** Checks the settings on GitHub that the workflows need and cannot make: two environments, secrets and a variable. */
export async function checkGitHubSettings(
  { repository, host, environment, needsPassword }: GitHubSetup,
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
  const settings = await getOrNull<RepositorySettings>(github, `/repos/${repository}`).catch(() => null);
  const all = await Promise.all(
    checks(environment, needsPassword, settings).map(check => runSettingCheck(github, check)),
  );
  return [...all, ...(settings?.has_issues === false ? [NO_ISSUES] : [])];
}

/** Checks only the two environments: a workflow's token may read neither secrets nor variables. */
export function checkGitHubEnvironments(github: GitHub, environment: string): Promise<MachineCheck[]> {
  const own = checks(environment, false, null).filter(({ name }) => name.startsWith('environment '));
  return Promise.all(own.map(async check => ({ ...(await runSettingCheck(github, check)), mend: check.fixCommand })));
}

/** The settings of a repository, as GitHub's API returns them. */
interface RepositorySettings {
  readonly private?: boolean;
  readonly has_issues?: boolean;
}

interface GitHubSettingCheck {
  readonly name: string;
  readonly apiPath: string;
  /** Returns what is wrong with GitHub's response for `apiPath`, or null if nothing is. `answer` is null after a 404. */
  readonly findFault: (answer: GitHubSettingsResponse | null) => string | null;
  readonly fixCommand: string;
  /** The text to print if nothing is missing. */
  readonly successText: string;
}

interface GitHubSettingsResponse {
  readonly secrets?: readonly { readonly name: string }[];
  readonly deployment_branch_policy?: object | null;
  readonly protection_rules?: readonly { readonly type: string; readonly reviewers?: readonly unknown[] }[];
  readonly custom_deployment_protection_rules?: readonly {
    readonly enabled: boolean;
    readonly app?: { readonly slug?: string };
  }[];
  readonly value?: string;
}

const hasReviewers = (answer: GitHubSettingsResponse): boolean =>
  answer.protection_rules?.some(rule => (rule.reviewers?.length ?? 0) > 0) === true;

/**
 * Checks that no GitHub App protects the environment, because jobs that set `deployment: false` would then fail. See
 * https://docs.github.com/en/actions/how-tos/deploy/configure-and-manage-deployments/control-deployments
 */
const customRules = (environment: string): GitHubSettingCheck => ({
  name: `rules of GitHub Apps for ${environment}`,
  apiPath: `environments/${environment}/deployment_protection_rules`,
  findFault: answer => {
    const rules = (answer?.custom_deployment_protection_rules ?? []).filter(({ enabled }) => enabled);
    const apps = rules.map(({ app }) => app?.slug ?? 'an App').join(', ');
    return rules.length === 0 ? null : `${apps}: github.com fails every job that sets \`deployment: false\` there`;
  },
  fixCommand: `Remove the rule, or write \`environment: ${environment}\` in the jobs of the workflows that set it`,
  successText: 'none',
});

const NO_ISSUES: MachineCheck = {
  host: GITHUB,
  check: 'Issues',
  level: 'warn',
  seen: 'are switched off: drift fails its job, and no issue says what differs',
  mend: 'gh repo edit --enable-issues',
};

function checks(environment: string, password: boolean, settings: RepositorySettings | null): GitHubSettingCheck[] {
  const approval = `${environment}-approval`;
  const command = (of: string): string => gitHubSetupCommand(environment, of);
  const plan = (what: string, needs: string): string =>
    settings?.private === true ? `; ${what} in a private repository need ${needs}` : '';
  const secret = (name: string): GitHubSettingCheck => ({
    name: `secret ${name}`,
    apiPath: `environments/${environment}/secrets?per_page=100`,
    findFault: answer =>
      answer?.secrets?.some(one => one.name === name) === true ? null : `is not in the environment ${environment}`,
    fixCommand: command(name),
    successText: 'is there',
  });
  return [
    {
      name: `environment ${environment}`,
      apiPath: `environments/${environment}`,
      findFault: answer => {
        if (answer === null) return `is missing${plan('environments', 'GitHub Pro, Team or Enterprise')}`;
        if ((answer.deployment_branch_policy ?? null) === null)
          return 'can be used from every branch: everybody who can push one can read the secrets';
        return hasReviewers(answer) ? 'has reviewers, for whom every plan and drift run waits' : null;
      },
      fixCommand: command('environment'),
      successText: 'is there, for chosen branches only',
    },
    secret('SSH_PRIVATE_KEY'),
    ...(password ? [secret('STARROCKS_PASSWORD')] : []),
    {
      name: `environment ${approval}`,
      apiPath: `environments/${approval}`,
      // Without required reviewers, GitHub starts the deploy job at once. Some paid plans of GitHub do not offer
      // required reviewers for private repositories.
      findFault: answer =>
        answer === null
          ? 'is missing: GitHub makes one without reviewers at the first deploy, and then every merge deploys at once'
          : hasReviewers(answer)
            ? null
            : `has no reviewers: every merge deploys at once${plan('required reviewers', 'GitHub Enterprise')}`,
      fixCommand: command('approval'),
      successText: 'has reviewers',
    },
    {
      name: 'variable STARROCKS_RUNNER',
      apiPath: 'actions/variables/STARROCKS_RUNNER',
      findFault: answer => (answer?.value ? null : "is not set: GitHub's own runners reach no private address"),
      fixCommand: command('runner'),
      successText: 'is set',
    },
    customRules(environment),
    customRules(approval),
  ];
}

async function runSettingCheck(
  github: GitHub,
  { name, apiPath, findFault, fixCommand, successText }: GitHubSettingCheck,
): Promise<MachineCheck> {
  try {
    const missing = findFault(await getOrNull<GitHubSettingsResponse>(github, apiPath));
    if (missing === null) return { host: GITHUB, check: name, level: 'ok', seen: successText, mend: '' };
    return { host: GITHUB, check: name, level: 'fail', seen: missing, mend: fixCommand };
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    const how = 'Give a token that may read environments, secrets and variables of this repository.';
    return { host: GITHUB, check: name, level: 'unknown', seen: error.problem.message, mend: how };
  }
}

const getOrNull = <T>(github: GitHub, path: string): Promise<T | null> =>
  github.get<T>(path).catch(error => {
    if (error instanceof GitHubError && error.status === 404) return null;
    throw error;
  });

interface Command {
  readonly settingName: string;
  readonly commandLine: string;
}

/** Returns the `gh` commands that set up GitHub. Arguments are quoted, so that no shell expands brackets or braces. */
const commands = (environment: string): readonly Command[] => [
  {
    settingName: 'environment',
    commandLine: `gh api -X PUT 'repos/{owner}/{repo}/environments/${environment}' -F 'deployment_branch_policy[protected_branches]=false' -F 'deployment_branch_policy[custom_branch_policies]=true' && gh api -X POST 'repos/{owner}/{repo}/environments/${environment}/deployment-branch-policies' -f name=main`,
  },
  {
    settingName: 'SSH_PRIVATE_KEY',
    commandLine: `gh secret set SSH_PRIVATE_KEY --env ${environment} < ~/.ssh/id_ed25519`,
  },
  {
    settingName: 'SSH_PASSPHRASE',
    commandLine: `gh secret set SSH_PASSPHRASE --env ${environment}   # asks; only when the key has one`,
  },
  {
    settingName: 'STARROCKS_PASSWORD',
    commandLine: `gh secret set STARROCKS_PASSWORD --env ${environment}   # asks; only with starrocks.password`,
  },
  {
    settingName: 'approval',
    commandLine: `gh api -X PUT 'repos/{owner}/{repo}/environments/${environment}-approval' -F 'reviewers[][type]=User' -F "reviewers[][id]=$(gh api user --jq .id)"`,
  },
  {
    settingName: 'runner',
    commandLine:
      'gh variable set STARROCKS_RUNNER --body self-hosted   # the label of a runner that reaches the machines',
  },
];

/** Returns one of these commands, such as that for `runner` or `SSH_PRIVATE_KEY`. */
export const gitHubSetupCommand = (environment: string, of: string): string =>
  commands(environment).find(one => one.settingName === of)?.commandLine ?? '';

/** Returns the instructions that set up GitHub from scratch, as lines. */
export const gitHubSetupSteps = (environment: string): string[] => [
  'On GitHub, once, for the workflows (with gh, in a clone):',
  ...commands(environment).map(({ commandLine }) => `  ${commandLine}`),
  '  Do it before the first merge: GitHub makes a missing environment without reviewers, and then every merge deploys.',
  '  A private repository has environments with GitHub Pro, Team or Enterprise, and required reviewers with Enterprise.',
  '  No environment may have a protection rule of a GitHub App: the jobs that set `deployment: false` fail with it.',
  '  Only where GitHub has no hosted runners: gh variable set STARROCKS_PULL_REQUEST_RUNNER --body LABEL, of one that does not reach the machines.',
];
