/** The commands that set up GitHub. Arguments are quoted, so that no shell expands brackets or braces. */

import { spellCommand } from '#compiler/base/command-text.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { CheckFix } from '../../diagnose/machine-checks.ts';
import { approvalEnvironmentOf } from '../../remote/github/environments.ts';
import type { RepositoryFeatures } from '../../remote/github/repository-features.ts';
import { OPERATORS_FILE } from '../../remote/repository/operators.ts';
import { wrapText } from '../../report/terminal-text.ts';

export const ghApiCommand = (method: string, path: string): string =>
  `gh api -X ${method} ${shellQuote(`repos/{owner}/{repo}/${path}`)}`;

export const environmentCommand = (environment: string): string =>
  `${ghApiCommand('PUT', `environments/${environment}`)} -F 'deployment_branch_policy[protected_branches]=false' -F 'deployment_branch_policy[custom_branch_policies]=true' && ${ghApiCommand('POST', `environments/${environment}/deployment-branch-policies`)} -f name=main`;

export const reviewersCommand = (environment: string): string =>
  `${ghApiCommand('PUT', `environments/${approvalEnvironmentOf(environment)}`)} -F 'reviewers[][type]=User' -F "reviewers[][id]=$(gh api user --jq .id)"`;

const ADD_OPERATOR_LINE = `gh api user --jq .login >> ${OPERATORS_FILE} && ${spellCommand('compile')}`;

export const ADD_OPERATOR_FIX: CheckFix = {
  todo: 'Run this, and commit the list and CODEOWNERS to main.',
  command: ADD_OPERATOR_LINE,
};

/** https://docs.github.com/en/rest/branches/branches#rename-a-branch */
export const renameToMainCommand = (branch: string): string =>
  [
    `${ghApiCommand('POST', `branches/${encodeURIComponent(branch)}/rename`)} -f new_name=main`,
    `git branch -m ${shellQuote(branch)} main`,
    'git fetch origin',
    'git branch -u origin/main main',
  ].join(' && ');

/** Nobody can review their own pull request, and a repository may have only one operator. Role 5 is "admin". */
const ADMINISTRATORS_BY_PULL_REQUEST = {
  actor_type: 'RepositoryRole',
  actor_id: 5,
  bypass_mode: 'pull_request',
};

/**
 * A bypass covers a whole ruleset, so each rule gets its own. Rulesets add up, so existing ones stay as they are.
 * https://docs.github.com/en/repositories/configuring-branches-and-merges-in-your-repository/managing-rulesets/about-rulesets
 */
function rulesetCommand(name: string, rule: object, bypass_actors: readonly object[]): string {
  const ruleset = {
    name,
    target: 'branch',
    enforcement: 'active',
    conditions: { ref_name: { include: ['refs/heads/main'], exclude: [] } },
    bypass_actors,
    rules: [rule],
  };
  return `echo '${JSON.stringify(ruleset)}' | ${ghApiCommand('POST', 'rulesets')} --input -`;
}

export function requireReviewCommand({
  hasHostedRunners,
}: Pick<RepositoryFeatures, 'hasHostedRunners'>): string {
  const parameters = {
    required_approving_review_count: 1,
    dismiss_stale_reviews_on_push: true,
    require_code_owner_review: true,
    require_last_push_approval: false,
    required_review_thread_resolution: false,
    // Otherwise GitHub may ask for a second approval after our workflow's commit. Enterprise Server may not know this key.
    ...(hasHostedRunners && { require_extra_approval_for_unattributed_changes: false }),
  };
  return rulesetCommand('starrocks-ha code owners', { type: 'pull_request', parameters }, [
    ADMINISTRATORS_BY_PULL_REQUEST,
  ]);
}

const GATE_RULE = {
  type: 'required_status_checks',
  parameters: {
    strict_required_status_checks_policy: true,
    required_status_checks: [{ context: 'gate' }],
  },
};

export const REQUIRE_GATE_LINE = rulesetCommand('starrocks-ha gate', GATE_RULE, []);

/** https://docs.github.com/en/rest/actions/permissions#set-default-workflow-permissions-for-a-repository */
export const ALLOW_PULL_REQUESTS_LINE = `${ghApiCommand('PUT', 'actions/permissions/workflow')} -F can_approve_pull_request_reviews=true`;

export const SET_RUNNER_LINE = 'gh variable set STARROCKS_RUNNER --body starrocks';

export const RUNNERS_PAGE = '.github/actions/deploy/docs/github.md#self-hosted-runners';

export const RUNNER_ADVICE = `Run two runners as services, with the recipe in ${RUNNERS_PAGE}. It starts a fresh container for each job, and needs a token that administers the repository. Permanent runners need no such token, but any branch can leave something on them that reads the SSH key`;

const SET_PULL_REQUEST_RUNNER_LINE = 'gh variable set STARROCKS_PULL_REQUEST_RUNNER --body LABEL';

export const SET_PULL_REQUEST_RUNNER_FIX: CheckFix = {
  todo: 'Name a runner that cannot reach the machines.',
  command: SET_PULL_REQUEST_RUNNER_LINE,
};

/** @param environment null if the plan has none */
export const secretCommand = (name: string, environment: string | null): string =>
  `gh secret set ${name}${environment === null ? '' : ` --env ${environment}`}`;

/**
 * Creates a key for deploys alone, authorizes it on the machines, and stores it on GitHub. A person's own key would give
 * the workflows all that this person can reach.
 * @param cluster null if its machines are not known yet
 */
export function deployKeyCommand(environment: string | null, cluster: ClusterJson | null): string {
  const name = `${cluster?.cluster ?? environment ?? 'starrocks'}-deploy`;
  const key = `~/.ssh/${name}`;
  const copy = `ssh-copy-id -f -i ${key}.pub`;
  return [
    `test -f ${key} || ssh-keygen -q -t ed25519 -N '' -C ${name} -f ${key}`,
    ...(cluster === null ? [`${copy} USER@MACHINE`] : copyCommands(copy, cluster)),
    `${secretCommand('SSH_PRIVATE_KEY', environment)} < ${key}`,
  ].join(' && ');
}

function copyCommands(copy: string, { hosts }: ClusterJson): string[] {
  const logins = hosts.flatMap(({ ssh: { bastion, ...machine } }) =>
    bastion === null
      ? [{ ...machine, jump: '' }]
      : [
          { ...bastion, jump: '' },
          {
            ...machine,
            jump: ` -o ${shellQuote(`ProxyJump=${bastion.user}@${hostPort(bastion.host, bastion.port)}`)}`,
          },
        ],
  );

  const loginsByOptions = Map.groupBy(logins, ({ port, jump }) => `-p ${port}${jump}`);
  return [...loginsByOptions].map(([options, group]) => {
    const targets = new Set(group.map(({ user, host }) => shellQuote(`${user}@${host}`)));
    return `echo ${[...targets].join(' ')} | xargs -n 1 ${copy} ${options}`;
  });
}

/**
 * Returns all steps as lines, for somebody whose plan and settings could not be read.
 * @param secrets those of the cluster, besides the SSH key
 */
export const gitHubSetupSteps = (environment: string, secrets: readonly string[]): string[] => [
  'On GitHub, once, in this order (with gh, in a clone):',
  'List yourself as an operator, and commit the result to main:',
  `  ${ADD_OPERATOR_LINE}`,
  'Except in a private repository on Free:',
  `  ${environmentCommand(environment)}`,
  `  ${requireReviewCommand({ hasHostedRunners: false })}`,
  `  ${REQUIRE_GATE_LINE}`,
  'For the weekly update:',
  `  ${ALLOW_PULL_REQUESTS_LINE}`,
  'On Enterprise, and in a public repository:',
  `  ${reviewersCommand(environment)}`,
  'For private addresses without a bastion, and on Enterprise Server:',
  ...wrapText(`${RUNNER_ADVICE}.`, 0),
  `  ${SET_RUNNER_LINE}`,
  'On Enterprise Server, with a runner that cannot reach the machines:',
  `  ${SET_PULL_REQUEST_RUNNER_LINE}`,
  'The secrets. In a private repository on Free, leave out --env and its value:',
  ...secrets.map(name => `  ${secretCommand(name, environment)}`),
  'The key. Repeat ssh-copy-id for each machine and bastion, then delete your copy:',
  `  ${deployKeyCommand(environment, null)}`,
];
