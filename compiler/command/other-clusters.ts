import { readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readPreviousClusterJson } from '../contract/read-previous.ts';
import { readCluster } from '../read.ts';
import type { OtherCluster } from '../rules/other-clusters.ts';
import { readCompiledConf, readTextIfExists } from './compiled-folder.ts';
import { enclosingClusterFolder, findClusters, isClusterFile } from './find-clusters.ts';

/** Reads the other clusters of the repository to which this cluster file belongs, without those that have errors. */
export function otherClusters(clusterFile: string): OtherCluster[] {
  // A file of another name can be a draft of any of them.
  if (!isClusterFile(basename(clusterFile))) return [];
  const folder = dirname(resolve(clusterFile));
  return findClusters(enclosingClusterFolder(folder)?.top ?? folder)
    .filter(({ file }) => resolve(file) !== resolve(clusterFile))
    .flatMap(({ file, generated }) => {
      const previous = readPreviousClusterJson(readTextIfExists(join(generated, 'cluster.json'))).json;
      const { cluster } = readCluster({
        file,
        text: readFileSync(file),
        previous,
        conf: () => readCompiledConf(generated),
      });
      return cluster === null ? [] : [{ file, cluster }];
    });
}
