import { readFile } from 'node:fs/promises';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError } from '../error.ts';
import { reviewChange } from '../review/review.ts';
import { describeHostKeyChanges } from '../review/trust-changes.ts';
import { keyFingerprint } from '../ssh/known-hosts.ts';
import { readFileAtCommit, readTreeAtCommit } from './base-tree.ts';
import { clustersOfCommit } from './clusters-of-commit.ts';
import { RECOMPILE_HINT } from './desired.ts';
import { readGeneratedTree } from './generated-tree.ts';

/** The paths to compare: a compiled folder, and the file of trusted host keys, relative to the clone. */
interface ComparedPaths {
  readonly generated: string;
  readonly knownHosts: string;
}

/**
 * Plans the change from generated/ at the commit `base` to generated/ on disk.
 * @throws DeployError E_BASE, E_GENERATED_BROKEN
 */
export async function reviewAgainstCommit(base: string, input: ComparedPaths) {
  const headFiles = fileTexts(await readGeneratedTree(input.generated));
  const head = clusterJsonIn(headFiles, input.generated);
  const baseFiles = await readBaseTree(base, input.generated, head.cluster);
  const before = baseFiles.has('cluster.json') ? clusterJsonIn(baseFiles, `${input.generated} of ${base}`) : null;
  const keys = {
    before: await readFileAtCommit(process.cwd(), base, input.knownHosts),
    after: await readFile(input.knownHosts, 'utf8').catch(() => ''),
  };
  const found = reviewChange(
    { base: before, head, baseFiles, headFiles },
    describeHostKeyChanges(keys.before, keys.after, base64 => keyFingerprint(Buffer.from(base64, 'base64'))),
  );
  return { found, head, before, keys };
}

/** Reads the compiled folder of the base commit, even if the cluster's files have moved in the repository since. */
async function readBaseTree(base: string, generated: string, cluster: string): Promise<Map<string, string>> {
  const clone = process.cwd();
  const there = await readTreeAtCommit(clone, base, generated);
  if (there.size > 0) return there;
  const moved = (await clustersOfCommit(clone, base)).find(({ name }) => name === cluster);
  return moved === undefined ? there : readTreeAtCommit(clone, base, moved.generated);
}

export const fileTexts = (tree: Awaited<ReturnType<typeof readGeneratedTree>>): Map<string, string> =>
  new Map([...tree].flatMap(([path, { text }]) => (text === null ? [] : [[path, text] as const])));

export function clusterJsonIn(files: ReadonlyMap<string, string>, where: string): ClusterJson {
  const text = files.get('cluster.json');
  const { cluster, problems } =
    text === undefined ? { cluster: null, problems: ['it is missing.'] } : readClusterJson(text);
  if (cluster !== null) return cluster;
  throw new DeployError({
    code: 'E_GENERATED_BROKEN',
    message: `cluster.json of ${where} cannot be used: ${problems.join(' ')}`,
    hint: RECOMPILE_HINT,
  });
}
