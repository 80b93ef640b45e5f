/**
 * Who may change a cluster from a workflow. The job `approve` proves nothing by itself: without required reviewers, which
 * private repositories lack below Enterprise, it passes at once.
 */

import { quoteCommand } from '#compiler/base/command-text.ts';
import { DeployError, nullOnDeployError } from '../base/error.ts';
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import { fetchRulesOfMain, requiresCodeOwnerReview } from '../remote/github/branch-rules.ts';
import {
  createGitHubClient,
  type GitHub,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../remote/github/client.ts';
import { environmentOfCluster, fetchApprovers } from '../remote/github/environments.ts';
import { isAdministrator } from '../remote/github/repository-features.ts';
import {
  isBotLogin,
  isOperator,
  mistakesInOperators,
  OPERATORS_FILE,
  type Operators,
} from '../remote/repository/operators.ts';
import { actorOfAttempt } from '../remote/repository/provenance.ts';
import type { RunInput } from '../run/prepare-run.ts';

interface ChangeRequest
  extends Pick<RunInput, 'mode' | 'githubToken' | 'revertsSecrets' | 'windowUse' | 'consents'> {
  /** '' for the cluster at the top. */
  readonly clusterFolder: string;
  readonly operators: Operators | null;
}

interface Authorization {
  /** Says who started the run, and who approved it. */
  readonly statement: string;
  readonly warnings: readonly string[];
}

/**
 * Checks that this attempt of a workflow run may change the cluster.
 * @throws DeployError E_NOT_ALLOWED
 */
export async function authorizeChange(
  request: ChangeRequest,
  env: ProcessEnvironment,
): Promise<Authorization> {
  const { mode, operators, githubToken: token, revertsSecrets = false, consents = [] } = request;
  const {
    GITHUB_REPOSITORY: repository,
    GITHUB_RUN_ID: runId,
    GITHUB_RUN_ATTEMPT: attempt = '1',
  } = env;
  const github =
    token && repository
      ? createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) })
      : null;
  const environment = environmentOfCluster(request.clusterFolder);
  const approvers =
    github && runId ? await nullOnDeployError(fetchApprovers(github, runId, environment)) : null;
  const approval = approvalSentence(approvers, attempt);

  // Only a workflow on the default branch has a schedule. Its actor is the person who last edited that schedule.
  const isScheduled = env['GITHUB_EVENT_NAME'] === 'schedule' && attempt === '1';
  if (isScheduled) return { statement: `Started by the schedule. ${approval}`, warnings: [] };

  const actor = actorOfAttempt(env);
  const startedBy = (role: string): string =>
    `Started by ${actor || 'an unknown user'}${role}. ${approval}`;
  // The starter needs no approval: the run takes only steps that a person has approved, and only in the window.
  if (request.windowUse === 'only-waiting')
    return { statement: startedBy(', in place of the schedule'), warnings: [] };

  const isApproved = approvers !== null && approvers.length > 0;
  const refusal = (message: string, hint: string) =>
    new DeployError({
      code: 'E_NOT_ALLOWED',
      message: `${message} ${startedBy('')} Nothing was changed.`,
      hint,
    });

  if (operators !== null) {
    const mistakes = mistakesInOperators(operators);
    const warnings = [
      ...mistakes,
      ...(github === null ? [] : await unreviewedMainWarnings(github)),
    ];

    // A workflow on any branch can start a run, or run one again, in the name of a bot.
    const isDeployAfterMerge =
      mode === 'deploy' && env['GITHUB_EVENT_NAME'] === 'push' && attempt === '1';
    const isListedPerson = (login: string): boolean =>
      isOperator(operators, login) && !isBotLogin(login);
    const isStartedByOperator = isDeployAfterMerge
      ? isOperator(operators, actor)
      : isListedPerson(actor);
    if (isStartedByOperator) return { statement: startedBy(', an operator'), warnings };
    // Of several approvers, any may be the one of this attempt.
    if (isApproved && approvers.every(isListedPerson))
      return { statement: startedBy(''), warnings };

    const advice = `Ask one to read the plan and choose "Re-run all jobs". ${OPERATORS_FILE} on main lists ${operators.logins.join(', ') || 'nobody'}.`;
    throw refusal(
      `An operator must start or approve ${mode}.${isOperator(operators, actor) ? ' A bot counts only for the deploy after a merge.' : ''}`,
      [...(operators.misnamedFile === undefined ? [advice] : []), ...mistakes].join(' '),
    );
  }

  if (isApproved) return { statement: startedBy(''), warnings: [] };

  if (
    VERB_DESCRIPTIONS[mode].isOpenToWriters &&
    !revertsSecrets &&
    consents.length === 0 &&
    request.windowUse !== 'ignore'
  ) {
    const warning = `${approval} Without reviewers, everybody with write access can run ${mode}. List the people who may in ${OPERATORS_FILE}.`;
    return { statement: startedBy(''), warnings: [warning] };
  }

  if (github !== null && (await isAdministrator(github, actor)))
    return { statement: startedBy(', an administrator'), warnings: [] };
  throw refusal(
    `This ${mode} can stop or replace something, so it needs an operator, an approval, or somebody whom GitHub confirms as an administrator.`,
    `Ask an administrator of the repository to choose "Re-run all jobs", or add your name to ${OPERATORS_FILE} on main.`,
  );
}

/** @param approvers null if they could not be read */
function approvalSentence(approvers: readonly string[] | null, attempt: string): string {
  if (approvers === null)
    return 'GitHub did not say whether anybody approved this run: the job needs a token with `actions: read`.';
  if (approvers.length === 0) return 'Nobody approved this run.';
  return `Approved by ${approvers.join(' and ')}${attempt === '1' ? '' : ', in this or an earlier attempt'}.`;
}

/**
 * Warns if GitHub shows that main accepts a change of the program without an operator's review. The older branch protection
 * is hidden from a workflow, so a main that has only that gets no warning.
 */
async function unreviewedMainWarnings(github: GitHub): Promise<string[]> {
  const rules = await nullOnDeployError(fetchRulesOfMain(github));
  if (rules === null || requiresCodeOwnerReview(rules)) return [];

  const isUnreviewed =
    rules.some(({ type }) => type === 'pull_request') ||
    (await nullOnDeployError(github.get<{ readonly protected: boolean }>('branches/main')))
      ?.protected === false;
  if (!isUnreviewed) return [];

  return [
    `No ruleset of main requires a review from code owners, so a writer can merge a program that runs with the SSH key. ${quoteCommand('doctor --github')} prints the rule.`,
  ];
}
