import { adviceForGitHub, quoteCommand } from '#compiler/base/command-text.ts';
import { DeployError } from '../../base/error.ts';
import { diffGeneratedFolder, invalidClusterError, stalePaths } from './check-generated.ts';
import { type DesiredState, desiredStateOfCompile, readDesiredState } from './desired-state.ts';

interface DeclaredState {
  readonly desired: DesiredState;
  /** Holds a sentence if generated/ is stale. */
  readonly warnings: readonly string[];
}

/**
 * Reads the cluster for a command that deploys no files. Two merges can leave generated/ stale, or cluster.yaml invalid,
 * and that must stop no backup or repair. cluster.yaml counts if it compiles, because people have reviewed that.
 * @param clusterFile null for a copied folder
 * @throws DeployError E_NO_CLUSTER_FILE, E_NO_GENERATED, E_GENERATED_BROKEN
 */
export async function readDeclaredState(
  clusterFile: string | null,
  generated: string,
): Promise<DeclaredState> {
  const committed = await readDesiredState(generated).catch(error => {
    if (error instanceof DeployError && error.problem.code === 'E_GENERATED_BROKEN') return error;
    throw error;
  });
  const diff = clusterFile === null ? null : await diffGeneratedFolder(clusterFile, generated);

  if (diff?.compiled && stalePaths(diff).length > 0) {
    const warning = `${generated}/ is not up to date, so this run uses ${clusterFile}. Before you deploy, run ${quoteCommand('compile')} and commit the result${adviceForGitHub(', or run the workflow `compile` on GitHub')}.`;
    return { desired: desiredStateOfCompile(diff.compiled), warnings: [warning] };
  }

  if (committed instanceof DeployError) throw committed;
  if (diff === null || diff.compiled !== null) return { desired: committed, warnings: [] };

  const warning = `${clusterFile} does not compile, so deploys are refused. This run uses ${generated}/. ${invalidClusterError(diff).message}`;
  return { desired: committed, warnings: [warning] };
}
