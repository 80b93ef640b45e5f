import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ClusterLocation, isClusterFile } from '#compiler/command/find-clusters.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { nullOnDeployError } from '../base/error.ts';
import { runProgram } from '../base/run-program.ts';
import {
  createGitHubClient,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../remote/github/client.ts';
import { fetchWorkflowRuns } from '../remote/github/workflow-runs.ts';

/**
 * Returns the clusters whose files have changed since the last successful run of this workflow. So a later run picks up
 * the changes of a run that failed, or was cancelled or skipped. Returns all clusters if the event is not a push, or if
 * the last successful run is unknown.
 * @param token may read the runs of the workflow (`actions: read`)
 */
export async function clustersChangedSinceLastSuccess(
  clusters: readonly ClusterLocation[],
  token: string | null,
  env: ProcessEnvironment,
): Promise<readonly ClusterLocation[]> {
  if (clusters.length < 2 || env['GITHUB_EVENT_NAME'] !== 'push') return clusters;

  const commits = await commitsSinceLastSuccess(token, env);
  const paths = commits === null ? null : await pathsChangedSince(commits);
  return paths === null
    ? clusters
    : clusters.filter(cluster => paths.some(path => changedFileAffectsCluster(path, cluster)));
}

/**
 * Whether a change of this file affects the cluster. Files in .github/, such as host keys, affect every cluster.
 * @param path relative to the repository
 */
export function changedFileAffectsCluster(
  path: string,
  { folderName }: Pick<ClusterLocation, 'folderName'>,
): boolean {
  if (path.startsWith('.github/')) return true;
  if (folderName !== null) return path.startsWith(`clusters/${folderName}/`);
  return path.startsWith('generated/') || (isClusterFile(path) && !path.startsWith('clusters/'));
}

/**
 * Whether the cluster has backups configured. An unreadable cluster.json counts as yes, so that the backup job runs and
 * reports the error.
 */
export function hasBackupConfigured({
  generatedFolder,
}: Pick<ClusterLocation, 'generatedFolder'>): boolean {
  const file = join(generatedFolder, 'cluster.json');
  if (!existsSync(file)) return false;

  const { cluster } = readClusterJson(readFileSync(file, 'utf8'));
  return cluster === null || cluster.backup !== undefined;
}

/** Returns the commits of this workflow's runs, from the newest back to the last successful one; null if unknown. */
async function commitsSinceLastSuccess(
  token: string | null,
  env: ProcessEnvironment,
): Promise<string[] | null> {
  const { GITHUB_REPOSITORY: repository, GITHUB_WORKFLOW_REF: workflow } = env;
  if (token === null || repository === undefined || workflow === undefined) return null;

  // GITHUB_WORKFLOW_REF looks like `acme/infra/.github/workflows/deploy.yml@refs/heads/main`.
  const file = basename(workflow.split('@')[0] ?? '');
  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });

  const runs = (await nullOnDeployError(fetchWorkflowRuns(github, file))) ?? [];
  const lastSuccessIndex = runs.findIndex(({ conclusion }) => conclusion === 'success');
  return lastSuccessIndex === -1
    ? null
    : runs.slice(0, lastSuccessIndex + 1).map(({ head_sha }) => head_sha);
}

/**
 * Returns the paths that any commit has changed since the last of `commits`. A comparison of both ends would miss the
 * revert of a change that was deployed in part.
 * @returns null if main no longer has all `commits`, as after a force push
 */
async function pathsChangedSince(commits: readonly string[]): Promise<string[] | null> {
  const missingCommit = await runProgram('git', ['rev-list', '-1', ...commits, '^HEAD', '--']);
  if (missingCommit.exitCode !== 0 || missingCommit.stdout !== '') return null;

  // `--no-renames` lists both paths of a moved file, because the cluster in its old folder has changed too.
  const format = ['--format=', '--name-only', '--no-renames', '--diff-merges=first-parent', '-z'];
  const { exitCode, stdout } = await runProgram('git', [
    'log',
    ...format,
    `${commits.at(-1)}..HEAD`,
    '--',
  ]);
  return exitCode === 0 ? stdout.split('\0').filter(path => path !== '') : null;
}
