import { existsSync } from 'node:fs';
import type { ClusterOptions } from '#compiler/base/command-text.ts';
import {
  type ClusterLocation,
  findClusters,
  repositoryRootOf,
} from '#compiler/command/find-clusters.ts';
import { DeployError } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';

/**
 * Finds all clusters of a repository, and checks that GitHub and people can tell them apart.
 * @throws DeployError E_CLUSTER_FOLDER, E_CLUSTER_TWICE
 */
export function repositoryClusters(top: string): ClusterLocation[] {
  const clusters = findClusters(top);

  checkClusterNamesDistinct(clusters);
  for (const { clusterYamlPath } of clusters) checkSingleClusterFile(clusterYamlPath);

  return clusters;
}

/** Throws if both cluster.yaml and cluster.yml exist, because one of them would be ignored silently. */
function checkSingleClusterFile(file: string): void {
  const ymlFile = file.replace(/yaml$/, 'yml');
  if (ymlFile === file || !existsSync(ymlFile)) return;

  throw new DeployError({
    code: 'E_CLUSTER_TWICE',
    message: `${file} and ${ymlFile} are both there, and a cluster has one file. Nothing was done.`,
    hint: 'Delete the one that is not right.',
  });
}

/**
 * Checks that each cluster of a repository has a valid folder name, and that no two clusters have the same name.
 * @throws DeployError E_CLUSTER_FOLDER, E_CLUSTER_TWICE
 */
export function checkClusterNamesDistinct(clusters: readonly ClusterLocation[]): void {
  for (const { folderName } of clusters) {
    if (folderName !== null) checkClusterFolderName(folderName);
  }

  for (const [index, cluster] of clusters.entries()) {
    const hasSameName = ({ name, declaredName }: ClusterLocation): boolean =>
      name === cluster.name || (declaredName !== null && declaredName === cluster.declaredName);
    const namesake = clusters.slice(0, index).find(hasSameName);
    if (namesake !== undefined) throw duplicateClusterError(namesake, cluster);
  }
}

/** Returns the cluster with this name. @throws DeployError E_UNKNOWN_CLUSTER, which lists the existing clusters */
export function clusterNamed(name: string, clusters: readonly ClusterLocation[]): ClusterLocation {
  const named = clusters.find(cluster => cluster.name === name);
  if (named !== undefined) return named;

  throw new DeployError({
    code: 'E_UNKNOWN_CLUSTER',
    message: `This repository has no cluster ${name === '' ? 'at its top' : JSON.stringify(name)}. Nothing was done.`,
    hint:
      clusters.length === 0
        ? 'It has no cluster.yaml.'
        : `Choose one: ${clusterListText(clusters)}.`,
  });
}

/** Returns how a printed command names the cluster of this file; null if its repository has no other cluster. */
export function optionsThatNameCluster(clusterFile: string): ClusterOptions | null {
  const clusters = findClusters(repositoryRootOf(clusterFile));
  const own = clusters.find(({ clusterYamlPath }) => clusterYamlPath === clusterFile);
  return own === undefined || clusters.length === 1 ? null : () => ['--cluster', own.name];
}

/** Lists the clusters with their files, for a message. */
export const clusterListText = (clusters: readonly ClusterLocation[]): string =>
  clusters.map(({ name, clusterYamlPath }) => `${name} (${clusterYamlPath})`).join(', ');

/**
 * Checks the name of a folder in `clusters/`. It becomes part of the GitHub environments `starrocks-NAME` and
 * `starrocks-NAME-approval`, whose names ignore case, so it must be lower-case. It must not end in `approval`: the
 * approval environment of `staging` would then also hold the secrets of the cluster `staging-approval`.
 * @throws DeployError E_CLUSTER_FOLDER
 */
export function checkClusterFolderName(folder: string): void {
  if (/^[a-z][a-z0-9-]{0,39}$/.test(folder) && !/(^|-)approval$/.test(folder)) return;

  throw new DeployError({
    code: 'E_CLUSTER_FOLDER',
    message: `clusters/${escapeControlCharacters(folder)} has a name that no cluster's folder can have.`,
    hint: 'Use lower-case letters, digits and hyphens, begin with a letter, take at most 40 characters, and do not end with `approval`.',
  });
}

/**
 * Returns the error for two clusters with one name. They would overwrite each other's pull request comments and drift
 * issues, which are found by that name.
 */
const duplicateClusterError = (first: ClusterLocation, second: ClusterLocation): DeployError =>
  new DeployError({
    code: 'E_CLUSTER_TWICE',
    message: `${first.clusterYamlPath} and ${second.clusterYamlPath} have the same name, ${first.name === second.name ? first.name : first.declaredName}.`,
    hint: 'Give the one that is not deployed yet another name: `cluster:` in its file, or its folder.',
  });
