/** A cluster whose workflows have never had an SSH key is not broken: somebody has yet to set it up. */

import { quoteCommand, spellCommand } from '#compiler/base/command-text.ts';
import { nullOnDeployError } from '../base/error.ts';
import { checkGitHubAccess } from '../cli/github-setup/access-checks.ts';
import { checkDefaultBranch } from '../cli/github-setup/branch-checks.ts';
import {
  deployKeyCommand,
  RUNNER_ADVICE,
  SET_RUNNER_LINE,
  secretCommand,
} from '../cli/github-setup/commands.ts';
import { judgeHostedRunners } from '../cli/github-setup/runner-checks.ts';
import { checkPassedSecrets } from '../cli/github-setup/secret-checks.ts';
import { untrustedHostNames } from '../diagnose/host-keys.ts';
import type { MachineCheck } from '../diagnose/machine-checks.ts';
import type { TextsByPath } from '../features/install/release.ts';
import { gitHubSecretsOf, PASSWORD_SECRET } from '../features/install/workflow-secrets.ts';
import { type GitHub, GitHubError } from '../remote/github/client.ts';
import { environmentOfCluster } from '../remote/github/environments.ts';
import type { RepositoryFeatures } from '../remote/github/repository-features.ts';
import {
  fetchJobsOfRun,
  fetchWorkflowRuns,
  type WorkflowJob,
} from '../remote/github/workflow-runs.ts';
import { readDeclaredCluster } from '../remote/repository/check-generated.ts';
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
  const runsByWorkflow = WORKFLOWS.map(file =>
    fetchWorkflowRuns(github, file, 'success').catch(error => {
      // The owner has deleted this workflow.
      if (error instanceof GitHubError && error.status === 404) return [];
      throw error;
    }),
  );
  const runs = (await Promise.all(runsByWorkflow)).flat().sort((a, b) => b.id - a.id);

  for (const run of runs.slice(0, MAX_RUNS)) {
    const jobs = await fetchJobsOfRun(github, run);
    const job = jobs.find(
      ({ conclusion, name }) =>
        conclusion === 'success' && jobNamesOf(folder).includes(name.trim()),
    );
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
  readonly features: RepositoryFeatures;
  /** '' for the cluster at the top. */
  readonly clusterFolder: string;
  readonly clusterYamlPath: string;
  readonly generatedFolder: string;
  readonly knownHostsFile: string;
  readonly workflows: TextsByPath;
  readonly hasPassword: boolean;
  readonly isSelfHosted: boolean;
}

export interface SetupStep {
  readonly instruction: string;
  /** '' if no command does it. */
  readonly command: string;
}

/** Returns what is left to do. The key comes last: with it, and without reviewers, the next merge would deploy at once. */
export async function missingSetupSteps(github: GitHub, facts: SetupFacts): Promise<SetupStep[]> {
  const environment = environmentOfCluster(facts.clusterFolder);
  const secretsIn = facts.features.hasProtection ? environment : null;
  const cluster = await readDeclaredCluster(facts.clusterYamlPath, facts.generatedFolder);
  const compiled =
    (await nullOnDeployError(readDesiredState(facts.generatedFolder)))?.cluster ?? null;
  const isTrusted =
    compiled !== null &&
    untrustedHostNames(compiled, await readKnownHosts(facts.knownHostsFile)).length === 0;

  // A workflow's token may read neither secrets, variables nor runners.
  const failedSettings = [
    ...(await checkDefaultBranch(github, facts.features)),
    ...checkPassedSecrets({ cluster, workflows: facts.workflows }),
    ...(await checkGitHubAccess(github, facts.features, environment)),
  ].filter(({ level }) => level !== 'ok');
  const secrets = gitHubSecretsOf(cluster, facts.workflows).filter(
    name => name !== PASSWORD_SECRET || !facts.hasPassword,
  );

  const [hostedRunnerLevel, hostedRunnerFinding] = judgeHostedRunners(cluster);
  const runnerStep = {
    instruction: `The variable STARROCKS_RUNNER ${hostedRunnerFinding}. ${RUNNER_ADVICE}.${facts.features.isPublic ? ' So can any fork.' : ''} With a bastion, you need no runner.`,
    command: SET_RUNNER_LINE,
  };
  const machinesStep = {
    instruction:
      'Write your machines into cluster.yaml, trust their host keys, and commit the result.',
    command: `${spellCommand('compile')} && ${spellCommand('trust')}`,
  };

  return [
    ...(isTrusted ? [] : [machinesStep]),
    ...failedSettings.map(stepOfSetting),
    ...(facts.isSelfHosted || hostedRunnerLevel === 'ok' ? [] : [runnerStep]),
    ...secrets.map(name => ({
      instruction: `The cluster needs the secret ${name}.`,
      command: secretCommand(name, secretsIn),
    })),
    {
      instruction:
        'Create an SSH key for deploys alone, authorize it on each machine and bastion, and store it. Then delete your copy.',
      command: deployKeyCommand(secretsIn, isTrusted ? cluster : null),
    },
  ];
}

function stepOfSetting({ check, level, seen, fix: { todo, command } }: MachineCheck): SetupStep {
  const state =
    level === 'unknown'
      ? `Set up the ${check}, unless you have: this job cannot read its settings.`
      : `The ${check} ${seen}.`;
  return { instruction: `${state} ${todo}`.trimEnd(), command };
}

/** @param file the cluster file */
export const notSetUpSummary = (file: string, steps: readonly SetupStep[]): string =>
  [
    `## ⏸️ The cluster of ${escapeMarkdown(file)} is not set up yet`,
    '',
    'Nothing is deployed, watched or backed up from here until you have done this in a clone, in this order:',
    '',
    ...steps.flatMap((step, index) => listItemOf(step, `${index + 1}. `)),
    `Then merge a change of the cluster, or run \`gh workflow run deploy.yml\`. ${quoteCommand('doctor --github')} checks the settings.`,
    '',
  ].join('\n');

/** A code block belongs to its item only if it is indented as far as the item's text, which is further from "10." on. */
const listItemOf = ({ instruction, command }: SetupStep, marker: string): string[] => [
  `${marker}${escapeMarkdown(instruction)}`,
  ...(command === '' ? [] : codeFence([command], 'sh')).map(
    line => line && `${' '.repeat(marker.length)}${line}`,
  ),
  '',
];
