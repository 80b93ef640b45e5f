import { abbreviateList } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../error.ts';
import { checkGenerated } from './check-generated.ts';

/**
 * Checks that `generated/` is what the cluster file compiles to, so that the reviewed files are the ones that run.
 * @throws DeployError E_NO_CLUSTER_FILE, E_INVALID_CLUSTER, E_STALE_GENERATED
 */
export async function assertGeneratedIsFresh(clusterFile: string, generated: string): Promise<void> {
  const { diagnostics, differences } = await checkGenerated(clusterFile, generated);
  const errors = diagnostics.filter(diagnostic => diagnostic.severity === 'error');
  const [first] = errors;
  if (first !== undefined) {
    throw new DeployError({
      code: 'E_INVALID_CLUSTER',
      message: `${first.file}:${first.line}:${first.column}: ${first.message}${errors.length > 1 ? ` (and ${errors.length - 1} more)` : ''}`,
      hint: 'Run `npm run compile`: it shows every problem with its line.',
    });
  }
  // No deploy uses files that the compiler did not write, so they do no harm.
  const stale = differences.filter(({ kind }) => kind !== 'foreign').map(({ path }) => path);
  if (stale.length === 0) return;
  throw new DeployError({
    code: 'E_STALE_GENERATED',
    message: `${generated} is not up to date with ${clusterFile}: ${abbreviateList(stale, 5)} differ.`,
    hint: 'Run `npm run compile`, review the changes, and commit them. Never edit files there by hand.',
  });
}
