import { dirname, join } from 'node:path';
import { declaredClusterName, isClusterFile } from '#compiler/command/find-clusters.ts';
import { runProgram } from '../run-program.ts';
import { readFileAtCommit } from './base-tree.ts';

interface ClusterOfCommit {
  readonly name: string;
  /** The cluster file and the compiled folder, relative to the clone. */
  readonly file: string;
  readonly generated: string;
}

/** Finds the compiled clusters of a commit: the one at the top, and those in `clusters/`. */
export async function clustersOfCommit(clone: string, commit: string): Promise<ClusterOfCommit[]> {
  const args = ['ls-tree', '-r', '--name-only', '-z', commit, '--', 'cluster.yaml', 'cluster.yml', 'clusters/'];
  const { stdout } = await runProgram('git', args, { cwd: clone });
  const files = stdout.split('\0').filter(isClusterFile);
  const found = files.map(async (file): Promise<ClusterOfCommit[]> => {
    const generated = join(dirname(file), 'generated');
    const name = declaredClusterName(await readFileAtCommit(clone, commit, `${generated}/cluster.json`));
    return name === null ? [] : [{ name, file, generated }];
  });
  return (await Promise.all(found)).flat();
}
