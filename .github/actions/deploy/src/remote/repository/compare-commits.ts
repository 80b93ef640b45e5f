import { createReadStream } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { extract } from 'tar-stream';
import { declaredClusterName, isClusterFile } from '#compiler/command/find-clusters.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { describeHostKeyChanges } from '../../planner/review/config-changes.ts';
import { reviewChange } from '../../planner/review/review.ts';
import { keyFingerprint } from '../ssh/known-hosts.ts';
import { readGeneratedTree } from './check-generated.ts';
import { RECOMPILE_HINT } from './desired-state.ts';
import SAMPLE_MACHINES from './sample-machines.json' with { type: 'json' };

/** The paths to compare: a compiled folder, and the file of trusted host keys, relative to the clone. */
interface ComparedPaths {
  readonly generatedFolder: string;
  readonly knownHostsFile: string;
}

/**
 * Works out what a deploy would change, by comparing generated/ at the commit `base` with generated/ on disk.
 * @throws DeployError E_BASE, E_GENERATED_BROKEN
 */
export async function reviewChangesSinceCommit(base: string, input: ComparedPaths) {
  const headFiles = fileTextsByPath(await readGeneratedTree(input.generatedFolder));
  const head = clusterJsonFromFiles(headFiles, input.generatedFolder);
  const tree = await readBaseTree(base, input.generatedFolder, head.cluster);
  const declared = tree.has('cluster.json') ? clusterJsonFromFiles(tree, `${input.generatedFolder} of ${base}`) : null;
  const keys = {
    before: await readFileAtCommit(process.cwd(), base, input.knownHostsFile),
    after: await readFile(input.knownHostsFile, 'utf8').catch(() => ''),
  };
  const isFirst = declared !== null && replacesSample(declared, head, keys);
  const [before, baseFiles] = isFirst ? [null, new Map<string, string>()] : [declared, tree];
  const found = reviewChange(
    { base: before, head, baseTextsByPath: baseFiles, headTextsByPath: headFiles },
    describeHostKeyChanges(keys.before, keys.after, base64 => keyFingerprint(Buffer.from(base64, 'base64'))),
  );
  return { found, head, before, keys };
}

/**
 * Whether a change puts real machines in the place of those in this project's cluster.yaml, and so founds a cluster.
 * A real cluster at the sample's addresses has host keys.
 */
function replacesSample(base: ClusterJson, head: ClusterJson, keys: { before: string; after: string }): boolean {
  const hasKeys = ({ hosts }: ClusterJson, text: string): boolean =>
    hosts.some(({ ssh }) => ssh.host_key !== null) || text.trim() !== '';
  const isSample = base.hosts.map(({ address }) => address).join() === SAMPLE_MACHINES.join();
  if (!isSample || hasKeys(base, keys.before)) return false;
  return hasKeys(head, keys.after) || head.hosts.every(({ address }) => !SAMPLE_MACHINES.includes(address));
}

/** Reads the compiled folder of the base commit, even if the cluster's files have moved in the repository since. */
async function readBaseTree(base: string, generated: string, cluster: string): Promise<Map<string, string>> {
  const clone = process.cwd();
  const there = await readGeneratedFilesAtCommit(clone, base, generated);
  if (there.size > 0) return there;
  const moved = (await clustersOfCommit(clone, base)).find(({ name }) => name === cluster);
  return moved === undefined ? there : readGeneratedFilesAtCommit(clone, base, moved.generatedFolder);
}

export const fileTextsByPath = (tree: Awaited<ReturnType<typeof readGeneratedTree>>): Map<string, string> =>
  new Map([...tree].flatMap(([path, { text }]) => (text === null ? [] : [[path, text] as const])));

export function clusterJsonFromFiles(files: ReadonlyMap<string, string>, where: string): ClusterJson {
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

const COMMIT = /^[0-9a-f]{40}$/;

/**
 * Reads the compiled folder of a commit, by path under it; empty if that commit has none.
 * @param generated relative to the clone
 * @throws DeployError E_BASE
 */
export async function readGeneratedFilesAtCommit(
  clone: string,
  commit: string,
  generated: string,
): Promise<Map<string, string>> {
  if (!COMMIT.test(commit)) throw baseCommitError(commit, 'is not a commit id');
  const git = (...args: string[]) => runProgram('git', args, { cwd: clone });
  if ((await git('cat-file', '-e', `${commit}^{commit}`)).exitCode !== 0)
    throw baseCommitError(commit, 'is not in this clone');
  if ((await git('cat-file', '-e', `${commit}:${generated}`)).exitCode !== 0) return new Map();
  const folder = await mkdtemp(join(tmpdir(), 'starrocks-ha-base-'));
  try {
    const file = join(folder, 'base.tar');
    const { exitCode, stderr } = await git('archive', '--format=tar', '-o', file, `${commit}:${generated}`);
    if (exitCode !== 0) throw baseCommitError(commit, `cannot be read: ${stderr.trim()}`);
    const files = new Map<string, string>();
    for await (const entry of createReadStream(file).pipe(extract())) {
      const content = await text(entry);
      if (entry.header.type === 'file') files.set(entry.header.name, content);
    }
    return files;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Reads one file of a commit; '' if the commit does not have it. @param path relative to the clone */
async function readFileAtCommit(clone: string, commit: string, path: string): Promise<string> {
  const { exitCode, stdout } = await runProgram('git', ['show', `${commit}:./${path}`], { cwd: clone });
  return exitCode === 0 ? stdout : '';
}

/**
 * If HEAD is a merge of `head` into another commit, like GitHub's trial merge of a pull request, returns that other
 * commit; otherwise null.
 */
export async function baseOfPullRequestMergeCommit(clone: string, head: string): Promise<string | null> {
  const { exitCode, stdout } = await runProgram('git', ['rev-list', '--parents', '-n', '1', 'HEAD'], { cwd: clone });
  const [, first, second, ...more] = exitCode === 0 ? stdout.trim().split(' ') : [];
  return first !== undefined && second === head && more.length === 0 ? first : null;
}

const baseCommitError = (commit: string, why: string): DeployError =>
  new DeployError({
    code: 'E_BASE',
    message: `The base commit ${JSON.stringify(commit)} ${why}.`,
    hint: 'Check out the whole history (fetch-depth: 0) and give the full id of the base commit.',
  });

interface ClusterOfCommit {
  readonly name: string;
  /** The cluster file and the compiled folder, relative to the clone. */
  readonly clusterFile: string;
  readonly generatedFolder: string;
}

/** Finds the compiled clusters in a commit: the one at the repository's root, and those in `clusters/`. */
export async function clustersOfCommit(clone: string, commit: string): Promise<ClusterOfCommit[]> {
  const args = ['ls-tree', '-r', '--name-only', '-z', commit, '--', 'cluster.yaml', 'cluster.yml', 'clusters/'];
  const { stdout } = await runProgram('git', args, { cwd: clone });
  const files = stdout.split('\0').filter(isClusterFile);
  const found = files.map(async (file): Promise<ClusterOfCommit[]> => {
    const generated = join(dirname(file), 'generated');
    const name = declaredClusterName(await readFileAtCommit(clone, commit, `${generated}/cluster.json`));
    return name === null ? [] : [{ name, clusterFile: file, generatedFolder: generated }];
  });
  return (await Promise.all(found)).flat();
}
