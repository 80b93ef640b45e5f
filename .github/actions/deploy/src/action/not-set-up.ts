/** A cluster whose workflows have never had an SSH key is not broken: somebody has yet to set it up. */

import { nullOnDeployError } from '../base/error.ts';
import { checkGitHubEnvironments, gitHubSetupCommand } from '../cli/github-settings.ts';
import { untrustedHostNames } from '../diagnose/host-keys.ts';
import { type GitHub, GitHubError } from '../remote/github/client.ts';
import { fetchJobsOfRun, fetchWorkflowRuns, type WorkflowJob } from '../remote/github/workflow-runs.ts';
import { readDesiredState } from '../remote/repository/desired-state.ts';
import { readKnownHosts } from '../remote/repository/known-hosts-file.ts';
import { codeFence, escapeMarkdown } from '../report/markdown.ts';

/** The workflows that need the key, and start by themselves. */
const WORKFLOWS = ['deploy.yml', 'drift.yml', 'backup.yml'];
/** The step by which their jobs record that they had no key. */
const NOT_SET_UP_STEP = 'Not set up yet';
/** Limits the requests for a new cluster, which no earlier run knows. */
const MAX_RUNS = 30;

/**
 * Whether the last successful job for a cluster has reached its machines. A job that has lost the key fails, so this
 * stays true until the key is back.
 * @param folder '' for the cluster at the top
 * @throws GitHubError
 */
export async function wasClusterSetUp(github: GitHub, folder: string): Promise<boolean> {
  const lists = WORKFLOWS.map(file =>
    fetchWorkflowRuns(github, file, 'success').catch(error => {
      // The owner has deleted this workflow.
      if (error instanceof GitHubError && error.status === 404) return [];
      throw error;
    }),
  );
  const runs = (await Promise.all(lists)).flat().sort((one, other) => other.id - one.id);
  for (const run of runs.slice(0, MAX_RUNS)) {
    const jobs = await fetchJobsOfRun(github, run);
    const job = jobs.find(one => one.conclusion === 'success' && jobNamesOf(folder).includes(one.name.trim()));
    if (job !== undefined) return !hadNoKey(job);
  }
  return false;
}

const jobNamesOf = (folder: string): string[] =>
  [`${folder || 'cluster'} / plan`, `drift ${folder}`, `backup ${folder}`].map(name => name.trim());

const hadNoKey = ({ steps = [] }: WorkflowJob): boolean =>
  steps.some(({ name, conclusion }) => name === NOT_SET_UP_STEP && conclusion === 'success');

/** The facts from which a job tells whether its cluster is set up. */
export interface SetupFacts {
  /** '' for the cluster at the top. */
  readonly clusterFolder: string;
  readonly generatedFolder: string;
  readonly knownHostsFile: string;
  readonly hasPassword: boolean;
  readonly isSelfHosted: boolean;
}

export interface SetupStep {
  readonly instruction: string;
  readonly command: string;
}

/** Returns what is left to do. The key comes last: with it, and without reviewers, the next merge would deploy at once. */
export async function missingSetupSteps(github: GitHub, facts: SetupFacts): Promise<SetupStep[]> {
  const environment = facts.clusterFolder === '' ? 'starrocks' : `starrocks-${facts.clusterFolder}`;
  const cluster = (await nullOnDeployError(readDesiredState(facts.generatedFolder)))?.cluster;
  const untrusted =
    cluster === undefined ? [] : untrustedHostNames(cluster, await readKnownHosts(facts.knownHostsFile));
  const environments = (await checkGitHubEnvironments(github, environment)).filter(({ level }) => level !== 'ok');
  const step = (instruction: string, of: string): SetupStep[] => [
    { instruction, command: gitHubSetupCommand(environment, of) },
  ];
  const machines = {
    instruction: 'Write your machines into cluster.yaml, trust their host keys, and commit the result.',
    command: `npm run compile && npm run trust${facts.clusterFolder && ` -- --cluster-name ${facts.clusterFolder}`}`,
  };
  return [
    ...(cluster === undefined || untrusted.length > 0 ? [machines] : []),
    ...environments.map(({ check, level, seen, mend }) => ({
      instruction: `The ${check} ${level === 'unknown' ? 'could not be checked' : seen}.`,
      command: mend,
    })),
    ...(facts.isSelfHosted ? [] : step("GitHub's own runners reach no private address. Name one that does.", 'runner')),
    ...(cluster?.password_env && !facts.hasPassword ? step('The password is missing.', 'STARROCKS_PASSWORD') : []),
    ...step('The SSH key is missing. If it has a passphrase, set SSH_PASSPHRASE too.', 'SSH_PRIVATE_KEY'),
  ];
}

/** @param file the cluster file */
export const notSetUpSummary = (file: string, steps: readonly SetupStep[]): string =>
  [
    `## ⏸️ The cluster of ${escapeMarkdown(file)} is not set up yet`,
    '',
    'Nothing is deployed, watched or backed up from here until you have done this in a clone, in this order:',
    '',
    ...steps.flatMap(({ instruction, command }, at) => [
      `${at + 1}. ${escapeMarkdown(instruction)}`,
      ...codeFence([command], 'sh').map(line => line && `   ${line}`),
      '',
    ]),
    'Then merge a change of the cluster, or run `gh workflow run deploy.yml`. `npm run doctor -- --github` checks the settings.',
    '',
  ].join('\n');
