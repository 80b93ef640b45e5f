import { jsonField } from '#compiler/contract/any-json.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { World } from '../world/world.ts';
import { clusterJsonAt, commitsChanging } from './git-history.ts';

/** Matches the lines of variables in cluster.json. Few other lines have a string value at this depth. */
const VARIABLE_LINE_FILTER = '-G^    "[a-z0-9_]+": "';

/**
 * Finds the global variables that were removed from cluster.yaml, with the values that they had there.
 * @param generated the compiled folder, inside a clone
 */
export async function findRemovedVariables(
  generated: string,
  desired: ClusterJson,
): Promise<Pick<World, 'old_variables'>> {
  const commits = await commitsChanging(generated, 'cluster.json', VARIABLE_LINE_FILTER);
  const texts = await Promise.all(commits.map(commit => clusterJsonAt(generated, commit)));
  const found = new Map<string, string[]>();
  for (const text of texts) {
    for (const [name, value] of Object.entries(jsonField(parseJson(text ?? ''), 'variables') ?? {})) {
      if (desired.variables?.[name] === undefined) found.set(name, [...(found.get(name) ?? []), String(value)]);
    }
  }
  return found.size === 0 ? {} : { old_variables: Object.fromEntries(found) };
}
