import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type ClusterLocation, isClusterFile } from '#compiler/command/find-clusters.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { nullOnDeployError } from '../base/error.ts';
import { runProgram } from '../base/run-program.ts';
import { createGitHubClient, gitHubApiUrl, type ProcessEnvironment } from '../remote/github/client.ts';

/**
 * Returns the clusters whose files have changed since the last successful run of this workflow. So a later run picks up
 * the changes of a run that failed, or was cancelled or skipped. Returns all clusters if the event is not a push, or if
 * the last successful run is unknown.
 * @param token may read the runs of the workflow (`actions: read`)
 */
export async function clustersChangedSinceLastSuccess(
  all: readonly ClusterLocation[],
  token: string | null,
  env: ProcessEnvironment,
): Promise<readonly ClusterLocation[]> {
  if (all.length < 2 || env['GITHUB_EVENT_NAME'] !== 'push') return all;
  const base = await lastSuccess(token, env);
  const paths = base === null ? null : await changedSince(base);
  return paths === null ? all : all.filter(cluster => paths.some(path => changedFileAffectsCluster(path, cluster)));
}

/**
 * Whether a change of this file affects the cluster. Files in .github/, such as host keys, affect every cluster.
 * @param path relative to the repository
 */
export function changedFileAffectsCluster(path: string, { folder }: Pick<ClusterLocation, 'folder'>): boolean {
  if (path.startsWith('.github/')) return true;
  if (folder !== null) return path.startsWith(`clusters/${folder}/`);
  return path.startsWith('generated/') || (isClusterFile(path) && !path.startsWith('clusters/'));
}

/**
 * Whether the cluster has backups configured. An unreadable cluster.json counts as yes, so that the backup job runs and
 * reports the error.
 */
export function hasBackupConfigured({ generated }: Pick<ClusterLocation, 'generated'>): boolean {
  const file = join(generated, 'cluster.json');
  if (!existsSync(file)) return false;
  const { cluster } = readClusterJson(readFileSync(file, 'utf8'));
  return cluster === null || cluster.backup !== undefined;
}

async function lastSuccess(token: string | null, env: ProcessEnvironment): Promise<string | null> {
  const { GITHUB_REPOSITORY: repository, GITHUB_WORKFLOW_REF: workflow } = env;
  if (token === null || repository === undefined || workflow === undefined) return null;
  // GITHUB_WORKFLOW_REF looks like `acme/infra/.github/workflows/deploy.yml@refs/heads/main`.
  const file = basename(workflow.split('@')[0] ?? '');
  const path = `actions/workflows/${file}/runs?branch=main&status=success&per_page=1`;
  const answer = await nullOnDeployError(
    createGitHubClient({ token, repository, api: gitHubApiUrl(env) }).get<Runs>(path),
  );
  return answer?.workflow_runs[0]?.head_sha ?? null;
}

interface Runs {
  readonly workflow_runs: readonly { readonly head_sha: string }[];
}

/** Returns the paths that differ between a commit and this checkout; null if the clone does not have that commit. */
async function changedSince(commit: string): Promise<string[] | null> {
  // `--no-renames` lists both paths of a moved file, because the cluster in its old folder has changed too.
  const args = ['diff', '--name-only', '--no-renames', '-z', commit, 'HEAD', '--'];
  const { exitCode, stdout } = await runProgram('git', args);
  return exitCode === 0 ? stdout.split('\0').filter(path => path !== '') : null;
}
