/** Tells the texts of a job which cluster they are about, and where they are read. */

import { setClusterOfCommands } from '#compiler/base/command-text.ts';
import { findClusters } from '#compiler/command/find-clusters.ts';
import type { ProcessEnvironment } from '../remote/github/client.ts';
import { optionsThatNameCluster } from '../remote/repository/repository-clusters.ts';
import { setPlaceOnGitHub } from '../report/github-advice.ts';
import type { PullRequestEvent } from './pull-request-event.ts';

/** Matches only the page of a repository, because it becomes part of links. */
const REPOSITORY_URL = /^https?:\/\/[a-z0-9.-]+(:\d{1,5})?\/[\w.-]+\/[\w.-]+$/i;

function repositoryUrlOf(env: ProcessEnvironment): string | null {
  const url = `${env['GITHUB_SERVER_URL'] ?? 'https://github.com'}/${env['GITHUB_REPOSITORY'] ?? ''}`;
  return REPOSITORY_URL.test(url) ? url : null;
}

/**
 * Makes all further advice link to this cluster's file, and name its folder in the form.
 * @param clusterYamlPath null while the job is about no single cluster
 * @param pull the pull request, whose branch takes the edits unless it is in a fork
 */
export function linkAdviceToCluster(clusterYamlPath: string | null, pull?: PullRequestEvent): void {
  const cluster = findClusters('.').find(location => location.clusterYamlPath === clusterYamlPath);
  const branch = pull?.isFork === false ? pull.headBranch : '';

  setPlaceOnGitHub({
    repositoryUrl: repositoryUrlOf(process.env),
    clusterFolder: cluster?.folderName ?? '',
    clusterYamlPath: clusterYamlPath ?? 'cluster.yaml',
    branch: branch || 'main',
  });
}

/** The same, and makes all further commands name the cluster too. */
export function adviseOnCluster(clusterYamlPath: string | null, pull?: PullRequestEvent): void {
  setClusterOfCommands(clusterYamlPath === null ? null : optionsThatNameCluster(clusterYamlPath));
  linkAdviceToCluster(clusterYamlPath, pull);
}
