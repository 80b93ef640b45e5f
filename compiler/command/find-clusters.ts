/** The clusters of a repository: `cluster.yaml` at the top, and one in each folder of `clusters/`. */

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { decodeText } from '../base/decode-text.ts';
import { readPreviousClusterJson } from '../contract/read-cluster-json.ts';
import { normalizeValueOfKind } from '../forms/value-kinds.ts';
import { readCluster } from '../read.ts';
import type { OtherCluster } from '../rules/other-clusters.ts';
import { readCompiledConf, readTextIfExists, withSlashes } from './compiled-folder.ts';

export interface ClusterLocation {
  /** Name of the cluster's folder in `clusters/`, which may hold any characters; null for the top-level cluster. */
  readonly folderName: string | null;
  /** The folder's name; for the cluster at the top, the name that its file declares. */
  readonly name: string;
  /** The name that the file declares, or null. */
  readonly declaredName: string | null;
  /** The cluster file and the compiled folder, relative to the folder in which the program runs. */
  readonly clusterYamlPath: string;
  readonly generatedFolder: string;
}

const CLUSTERS_FOLDER = 'clusters';
const FILE = 'cluster.yaml';
/** The other common spelling, which is read if there is no cluster.yaml. */
const ALTERNATIVE_FILE = 'cluster.yml';

/** Tells whether a path in a repository is that of a cluster file. */
export const isClusterFile = (path: string): boolean =>
  /^(clusters\/[^/]+\/)?cluster\.ya?ml$/.test(path);

/** Finds all clusters of the repository in the folder `top`: the one at the top first, the others by name. */
export function findClusters(top: string): ClusterLocation[] {
  return [null, ...clusterFolders(top)]
    .filter(folder => existsSync(clusterFilePath(top, folder)))
    .map(folder => clusterLocation(top, folder));
}

/**
 * Returns files such as `clusters/staging/cluster.yaml.txt`: named almost like a cluster file, in a folder that has none.
 * No command reads them.
 */
export function misnamedClusterFiles(top: string): string[] {
  return clusterFolders(top)
    .filter(folder => !existsSync(clusterFilePath(top, folder)))
    .map(folder => join(top, CLUSTERS_FOLDER, folder))
    .flatMap(folder =>
      namesIn(folder)
        .filter(name => /^cluster\b|\.ya?ml$/i.test(name))
        .map(name => relative('.', join(folder, name))),
    );
}

const clusterFolders = (top: string): string[] => namesIn(join(top, CLUSTERS_FOLDER));

const namesIn = (folder: string): string[] =>
  statSync(folder, { throwIfNoEntry: false })?.isDirectory() === true
    ? readdirSync(folder).sort()
    : [];

/** Returns the name and the paths of a cluster in the repository. The cluster need not exist yet. */
export function clusterLocation(top: string, folder: string | null): ClusterLocation {
  const file = clusterFilePath(top, folder);
  const declaredName = readDeclaredName(file);
  return {
    folderName: folder,
    name: folder ?? declaredName ?? FILE,
    declaredName,
    clusterYamlPath: withSlashes(relative('.', file)),
    generatedFolder: withSlashes(relative('.', join(dirname(file), 'generated'))),
  };
}

/** Returns the name that a cluster file declares; null if it declares none, or if there is no such file. */
export const readDeclaredName = (file: string): string | null =>
  statSync(file, { throwIfNoEntry: false })?.isFile() === true
    ? declaredClusterName(decodeText(readFileSync(file)))
    : null;

function clusterFilePath(top: string, folder: string | null): string {
  const clusterFolder = folder === null ? top : join(top, CLUSTERS_FOLDER, folder);
  const hasOnlyAlternative =
    !existsSync(join(clusterFolder, FILE)) && existsSync(join(clusterFolder, ALTERNATIVE_FILE));
  return join(clusterFolder, hasOnlyAlternative ? ALTERNATIVE_FILE : FILE);
}

/** Returns the repository's top folder and the cluster's folder if `path` is inside `clusters/`, else null. */
export function enclosingClusterFolder(
  path: string,
): { readonly repositoryRoot: string; readonly folderName: string } | null {
  // Walk up only as far as the repository's root, because the repository itself may be inside a folder `clusters`.
  for (
    let folder = resolve(path);
    !isRoot(folder) && dirname(folder) !== folder;
    folder = dirname(folder)
  ) {
    const parent = dirname(folder);
    if (basename(parent) === CLUSTERS_FOLDER && isRoot(dirname(parent)))
      return { repositoryRoot: dirname(parent), folderName: basename(folder) };
  }

  return null;
}

/** Returns the top folder of the repository to which a cluster file, or its compiled folder, belongs. */
export function repositoryRootOf(clusterFile: string): string {
  const folder = dirname(resolve(clusterFile));
  return enclosingClusterFolder(folder)?.repositoryRoot ?? folder;
}

/** Returns the nearest folder with `.git` or `.github`, from the current one upwards. It may be a sub-folder in git. */
export function currentRepositoryRoot(): string {
  for (let folder = resolve('.'); dirname(folder) !== folder; folder = dirname(folder)) {
    if (isRoot(folder)) return folder;
  }

  return resolve('.');
}

const isRoot = (folder: string): boolean =>
  ['.git', '.github'].some(name => existsSync(join(folder, name)));

/** Finds the cluster's name, even in a cluster.yaml or cluster.json that is otherwise broken. */
export const declaredClusterName = (text: string): string | null =>
  normalizeValueOfKind(
    'name',
    /^\s*["']?cluster["']?\s*:\s*["']?([\w. -]+)/m.exec(text)?.[1] ?? '',
  ) ?? null;

/** Reads the other clusters of the repository to which this cluster file belongs, without those that have errors. */
export function otherClusters(clusterFile: string): OtherCluster[] {
  // Skip the comparison for a file that is not named like a cluster file: it may be a draft of any of the clusters.
  if (!isClusterFile(basename(clusterFile))) return [];

  return findClusters(repositoryRootOf(clusterFile))
    .filter(({ clusterYamlPath }) => resolve(clusterYamlPath) !== resolve(clusterFile))
    .flatMap(({ clusterYamlPath, generatedFolder }) => {
      const previous = readPreviousClusterJson(
        readTextIfExists(join(generatedFolder, 'cluster.json')),
      ).json;
      const { cluster } = readCluster({
        file: clusterYamlPath,
        text: readFileSync(clusterYamlPath),
        previous,
        readPreviousConf: () => readCompiledConf(generatedFolder),
      });
      return cluster === null ? [] : [{ file: clusterYamlPath, cluster }];
    });
}
