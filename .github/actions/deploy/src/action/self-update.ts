import { readFileSync } from 'node:fs';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { DeployError } from '../base/error.ts';
import { outdatedWorkflowsWarning } from '../features/install/outdated-workflows.ts';
import {
  isUnmigratedTemplateRepository,
  type PreparedUpdate,
  prepareUpdate,
  workflowPatch,
} from '../features/install/repository-update.ts';
import {
  type CommitFile,
  commitToBranch,
  hasWorkOfOthers,
  lastPullRequest,
  openPullRequest,
} from '../remote/github/branch.ts';
import {
  createGitHubClient,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../remote/github/client.ts';
import { reviewChangesSinceCommit } from '../remote/repository/compare-commits.ts';
import { repositoryClusters } from '../remote/repository/repository-clusters.ts';
import {
  selfUpdatePullRequestBody,
  selfUpdatePullRequestTitle,
} from '../report/self-update-pull-request.ts';
import { gitInCheckout } from './checkout.ts';
import { annotateJob } from './job.ts';

const BRANCH = 'starrocks-ha/update';

/** A newer release exists, and no pull request offers it. */
export class UpdateNotOfferedError extends DeployError {}

/**
 * Looks for a newer release of this program, and opens or updates one pull request with it.
 * @returns one sentence about it
 * @throws DeployError E_RELEASE, E_GITHUB…; as an UpdateNotOfferedError once it has found a newer release
 */
export async function openSelfUpdatePullRequest(
  knownHosts: string,
  token: string,
  env: ProcessEnvironment,
): Promise<string> {
  if (isUnmigratedTemplateRepository('.'))
    return `This repository was made from the template. To get newer versions, run ${quoteCommand('migrate')} in it once.`;

  const input = { repositoryFolder: '.', source: '', sha256: null, mayWriteWorkflows: false };
  using update = await prepareUpdate(input, { ...env, GITHUB_TOKEN: token });
  if (update === null) return 'This repository already has the newest version.';

  try {
    return await offerUpdate(update, knownHosts, token, env);
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    const message = `No pull request offers starrocks-ha ${update.toVersion}. ${error.problem.message}`;
    throw new UpdateNotOfferedError({ ...error.problem, message });
  }
}

/** Opens or updates the pull request. Returns a sentence that says what it has done, or why it has done nothing. */
async function offerUpdate(
  update: PreparedUpdate,
  knownHosts: string,
  token: string,
  env: ProcessEnvironment,
): Promise<string> {
  const { fromVersion, toVersion, plan } = update;
  const outdatedPaths =
    fromVersion === toVersion ? plan.manualWorkflowChanges.map(({ path }) => path) : [];
  if (outdatedPaths.length > 0) {
    const message = outdatedWorkflowsWarning(outdatedPaths);
    annotateJob([{ level: 'warning', title: 'Old workflows', message }]);
    return message;
  }

  const repository = env['GITHUB_REPOSITORY'] ?? '';
  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const lastPull = await lastPullRequest(github, repository.split('/')[0] ?? '', BRANCH);
  const title = selfUpdatePullRequestTitle(toVersion);
  // Somebody closed the pull request for this release, so do not propose the release again.
  if (lastPull?.state === 'closed' && lastPull.title === title)
    return `Pull request #${lastPull.number} was closed, so ${toVersion} is left out.`;
  if (await hasWorkOfOthers(github, BRANCH, lastPull)) {
    const message = `The branch ${BRANCH} has somebody's commit, so it was left alone. To get ${toVersion}, merge or delete it.`;
    annotateJob([{ level: 'warning', title: 'Update', message }]);
    return message;
  }

  const parent = await gitInCheckout(['rev-parse', 'HEAD']);
  await update.apply();
  const body = await describeAppliedUpdate(update, parent, knownHosts);
  await commitToBranch(github, {
    branch: BRANCH,
    parentSha: parent,
    message: title,
    files: await changedFiles(),
  });

  if (lastPull?.state === 'open') {
    await github.patch(`pulls/${lastPull.number}`, { title, body });
    return `Pull request #${lastPull.number} was updated: ${title}.`;
  }
  const number = await openPullRequest(github, {
    title,
    body,
    head: BRANCH,
    base: env['GITHUB_REF_NAME'] ?? 'main',
  });
  return `Pull request #${number} was opened: ${title}.`;
}

/** Returns the body of the pull request, with the plan of each cluster under the new version. */
async function describeAppliedUpdate(
  update: PreparedUpdate,
  baseCommit: string,
  knownHostsFile: string,
): Promise<string> {
  const comparisons = repositoryClusters('.').map(({ generatedFolder }) =>
    reviewChangesSinceCommit(baseCommit, { generatedFolder, knownHostsFile }),
  );
  const reviews = (await Promise.all(comparisons)).map(comparison => comparison.found);
  const workflowPatches = update.plan.manualWorkflowChanges.map(workflowPatch);
  return selfUpdatePullRequestBody({ ...update, workflowPatches, reviews, baseCommit });
}

/** Finds what the update changed on the disk. */
async function changedFiles(): Promise<CommitFile[]> {
  await gitInCheckout(['add', '--all']);
  const raw = await gitInCheckout([
    'diff',
    '--cached',
    '--raw',
    '--no-renames',
    '--abbrev=40',
    '-z',
    'HEAD',
  ]);

  // git prints two fields for each file, each ended by a NUL: `:100644 100755 SHA SHA M`, then the path.
  const fields = raw.split('\0');
  const files: CommitFile[] = [];
  for (let index = 0; index + 1 < fields.length; index += 2) {
    const [, mode = '', , , status] = (fields[index] ?? '').split(' ');
    const path = fields[index + 1] ?? '';
    const text = status === 'D' ? null : readFileSync(path, 'utf8');
    files.push({ path, mode: mode === '100755' ? mode : '100644', text });
  }
  return files;
}
