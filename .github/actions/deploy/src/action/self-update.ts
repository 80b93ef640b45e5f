import { readFileSync } from 'node:fs';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { DeployError } from '../base/error.ts';
import { outdatedWorkflowsWarning } from '../features/install/outdated-workflows.ts';
import { isUnmigratedTemplateRepository, prepareUpdate, workflowPatch } from '../features/install/repository-update.ts';
import {
  type CommitFile,
  commitToBranch,
  hasWorkOfOthers,
  lastPullRequest,
  openPullRequest,
} from '../remote/github/branch.ts';
import { createGitHubClient, gitHubApiUrl, type ProcessEnvironment } from '../remote/github/client.ts';
import { reviewChangesSinceCommit } from '../remote/repository/compare-commits.ts';
import { repositoryClusters } from '../remote/repository/repository-clusters.ts';
import { selfUpdatePullRequestBody, selfUpdatePullRequestTitle } from '../report/self-update-pull-request.ts';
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
  const repository = env['GITHUB_REPOSITORY'] ?? '';
  const from = { repositoryFolder: '.', source: '', sha256: null, mayWriteWorkflows: false };
  if (isUnmigratedTemplateRepository('.'))
    return `This repository was made from the template. To get newer versions, run ${quoteCommand('migrate')} in it once.`;
  const found = await prepareUpdate(from, { ...env, GITHUB_TOKEN: token });
  if (found === null) return 'This repository already has the newest version.';
  try {
    const outdated =
      found.fromVersion === found.toVersion ? found.plan.manualWorkflowChanges.map(({ path }) => path) : [];
    if (outdated.length > 0) {
      const message = outdatedWorkflowsWarning(outdated);
      annotateJob([{ level: 'warning', title: 'Old workflows', message }]);
      return message;
    }
    const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
    const last = await lastPullRequest(github, repository.split('/')[0] ?? '', BRANCH);
    const title = selfUpdatePullRequestTitle(found.toVersion);
    // Somebody closed the pull request for this release, so do not propose the release again.
    if (last?.state === 'closed' && last.title === title)
      return `Pull request #${last.number} was closed, so ${found.toVersion} is left out.`;
    if (await hasWorkOfOthers(github, BRANCH, last)) {
      const message = `The branch ${BRANCH} has somebody's commit, so it was left alone. To get ${found.toVersion}, merge or delete it.`;
      annotateJob([{ level: 'warning', title: 'Update', message }]);
      return message;
    }
    const parent = await gitInCheckout(['rev-parse', 'HEAD']);
    await found.apply();
    const clusters = repositoryClusters('.').map(({ generatedFolder }) =>
      reviewChangesSinceCommit(parent, { generatedFolder, knownHostsFile: knownHosts }),
    );
    const reviews = (await Promise.all(clusters)).map(compared => compared.found);
    const workflowPatches = found.plan.manualWorkflowChanges.map(workflowPatch);
    const body = selfUpdatePullRequestBody({ ...found, workflowPatches, reviews, baseCommit: parent });
    await commitToBranch(github, { branch: BRANCH, parentSha: parent, message: title, files: await changedFiles() });
    if (last?.state === 'open') {
      await github.patch(`pulls/${last.number}`, { title, body });
      return `Pull request #${last.number} was updated: ${title}.`;
    }
    const number = await openPullRequest(github, { title, body, head: BRANCH, base: env['GITHUB_REF_NAME'] ?? 'main' });
    return `Pull request #${number} was opened: ${title}.`;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    const message = `No pull request offers starrocks-ha ${found.toVersion}. ${error.problem.message}`;
    throw new UpdateNotOfferedError({ ...error.problem, message });
  } finally {
    found.close();
  }
}

/** Finds what the update changed on the disk. */
async function changedFiles(): Promise<CommitFile[]> {
  await gitInCheckout(['add', '--all']);
  const raw = await gitInCheckout(['diff', '--cached', '--raw', '--no-renames', '--abbrev=40', '-z', 'HEAD']);
  // git prints two fields for each file, each ended by a NUL: `:100644 100755 SHA SHA M`, then the path.
  const words = raw.split('\0');
  const files: CommitFile[] = [];
  for (let at = 0; at + 1 < words.length; at += 2) {
    const [, mode = '', , , status] = (words[at] ?? '').split(' ');
    const path = words[at + 1] ?? '';
    const text = status === 'D' ? null : readFileSync(path, 'utf8');
    files.push({ path, mode: mode === '100755' ? mode : '100644', text });
  }
  return files;
}
