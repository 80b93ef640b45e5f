import { readFile } from 'node:fs/promises';
import { join, posix, relative, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  localCommand,
  localPath,
  spellCommand,
  withClusterInCommands,
} from '#compiler/base/command-text.ts';
import { readTextIfExists, withSlashes } from '#compiler/command/compiled-folder.ts';
import {
  currentRepositoryRoot,
  declaredClusterName,
  isClusterFile,
} from '#compiler/command/find-clusters.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { mayCallChangesOff, withCalledOffChanges } from '../../planner/review/called-off.ts';
import { describeHostKeyChanges } from '../../planner/review/config-changes.ts';
import { onlyFromEarlierCommit } from '../../planner/review/earlier-base.ts';
import { type Review, reviewChange } from '../../planner/review/review.ts';
import { keyFingerprint } from '../ssh/known-hosts.ts';
import {
  type DiffAfterCommit,
  type GeneratedFolderDiff,
  invalidClusterError,
  readForDiffs,
  readGeneratedTree,
  stalePaths,
} from './check-generated.ts';
import { RECOMPILE_HINT } from './desired-state.ts';
import { MAX_HISTORY_COMMITS } from './git-history.ts';
import { readTextsOfTree } from './git-tree.ts';
import SAMPLE_MACHINES from './sample-machines.json' with { type: 'json' };

/** The paths to compare: a compiled folder, and the file of trusted host keys, relative to the clone. */
interface ComparedPaths {
  /** The file to compile and plan from; without it, the plan is that of the compiled folder on disk. */
  readonly clusterFile?: string;
  readonly generatedFolder: string;
  readonly knownHostsFile: string;
}

/**
 * Works out what a deploy would change on machines that run generated/ of the commit `base`.
 * @throws DeployError E_BASE, E_GENERATED_BROKEN, E_INVALID_CLUSTER, E_NO_CLUSTER_FILE
 */
export async function reviewChangesSinceCommit(base: string, input: ComparedPaths) {
  const readState = stateReader(input.generatedFolder);
  const { headFiles, isStale, forgery } = await readHead(base, input, readState);
  const head = clusterJsonFromFiles(headFiles, input.generatedFolder);
  const states = declaredStatesUpTo(base, input.generatedFolder, head.cluster, readState);
  const { value: newest } = await states.next();

  const keys = {
    before: await readFileAtCommit(process.cwd(), base, input.knownHostsFile),
    after: await readFile(input.knownHostsFile, 'utf8').catch(() => ''),
  };
  const hostKeyChanges = describeHostKeyChanges(keys.before, keys.after, base64 =>
    keyFingerprint(Buffer.from(base64, 'base64')),
  );

  const reviewSince = (state: CommittedState | null): Review =>
    withClusterInCommands(
      reviewChange(
        {
          base: state?.cluster ?? null,
          head,
          baseTextsByPath: state?.files ?? new Map(),
          headTextsByPath: headFiles,
        },
        hostKeyChanges,
      ),
    );

  const before = newest === undefined || replacesSample(newest.cluster, head, keys) ? null : newest;
  const result = {
    found: reviewSince(before),
    head,
    before: before?.cluster ?? null,
    keys,
    isStale,
    forgery,
  };
  if (before === null) return result;
  if (result.found.problems.length === 0)
    return {
      ...result,
      found: (await findCallOff(result.found, before, states, reviewSince)) ?? result.found,
    };

  // Git does not know which merges were deployed.
  for await (const earlier of states) {
    const review = reviewSince(earlier);
    if (review.problems.length === 0) {
      return { ...result, found: onlyFromEarlierCommit(result.found, review, earlier.commit) };
    }
  }

  return result;
}

/** Each of these commits costs one more review. */
const MAX_WAITING_COMMITS = 10;

/** Returns the review of a change that takes back one of the last commits under a restart window; null for any other. */
async function findCallOff(
  review: Review,
  base: CommittedState,
  earlierStates: AsyncIterable<CommittedState>,
  reviewSince: (state: CommittedState) => Review,
): Promise<Review | null> {
  if (base.cluster.restart_window === undefined || !mayCallChangesOff(review)) return null;

  let commitCount = 0;
  for await (const earlier of earlierStates) {
    const callingOff = withCalledOffChanges(review, reviewSince(earlier));
    const isLast =
      earlier.cluster.restart_window === undefined || ++commitCount === MAX_WAITING_COMMITS;
    if (callingOff !== null || isLast) return callingOff;
  }
  return null;
}

async function readHead(
  base: string,
  { clusterFile, generatedFolder }: ComparedPaths,
  readState: StateReader,
): Promise<{ headFiles: Map<string, string>; isStale: boolean; forgery: Problem | null }> {
  if (clusterFile === undefined) {
    return {
      headFiles: fileTextsByPath(await readGeneratedTree(generatedFolder)),
      isStale: false,
      forgery: null,
    };
  }

  const diffAfter = await readForDiffs(clusterFile, generatedFolder);
  const diff =
    (await freshDiffAfterBase(base, generatedFolder, diffAfter, readState)) ??
    (await diffWithForgery(base, generatedFolder, diffAfter, readState));
  if (diff.compiled === null) throw invalidClusterError(diff);

  return {
    headFiles: fileTextsByPath(diff.compiled.files),
    isStale: stalePaths(diff).length > 0,
    forgery: diff.forgery,
  };
}

/**
 * The usual case, which needs only one compile: generated/ is just what the cluster file compiles to after `base`.
 * @returns null in any other case
 */
async function freshDiffAfterBase(
  base: string,
  generated: string,
  diffAfter: DiffAfterCommit,
  readState: StateReader,
): Promise<GeneratedDiffSinceCommit | null> {
  const name = declaredClusterName(readTextIfExists(join(generated, 'cluster.json')) ?? '');
  if (name === null) return null;

  const { files, cluster } = await readState(base, name);
  if (cluster === null) return null;

  const diff = diffAfter(files);
  const isFresh = diff.compiled !== null && stalePaths(diff).length === 0;
  return isFresh ? { ...diff, forgery: null } : null;
}

export interface GeneratedDiffSinceCommit extends GeneratedFolderDiff {
  /** Set if generated/ looks fresh, but only by digests or ports that the base does not have. */
  readonly forgery: Problem | null;
}

/**
 * Compares generated/ with what the cluster file compiles to after the commit `base`. A compile keeps the digests and ports
 * in digests.txt and cluster.json, and GitHub folds both files. An edit of them could keep a change from the nodes unseen,
 * so they must follow from `base`, or from an earlier commit of its branch, as after a revert.
 * @throws DeployError E_BASE, E_NO_CLUSTER_FILE
 */
export const diffGeneratedSinceCommit = async (
  base: string,
  clusterFile: string,
  generated: string,
): Promise<GeneratedDiffSinceCommit> =>
  diffWithForgery(
    base,
    generated,
    await readForDiffs(clusterFile, generated),
    stateReader(generated),
  );

async function diffWithForgery(
  base: string,
  generated: string,
  diffAfter: DiffAfterCommit,
  readState: StateReader,
): Promise<GeneratedDiffSinceCommit> {
  const own = diffAfter();
  if (own.compiled === null) return { ...own, forgery: null };

  let afterBase: GeneratedFolderDiff | undefined;
  for await (const { files } of declaredStatesUpTo(
    base,
    generated,
    own.compiled.clusterJson.cluster,
    readState,
  )) {
    const diff = diffAfter(files);
    if (isDeepStrictEqual(diff.compiled?.files, own.compiled.files))
      return { ...own, forgery: null };
    afterBase ??= diff;
  }

  const isForged = afterBase !== undefined && stalePaths(own).length === 0;
  return { ...(afterBase ?? own), forgery: isForged ? forgeryProblem(base, generated) : null };
}

const forgeryProblem = (base: string, generated: string): Problem => ({
  code: 'E_STALE_GENERATED',
  host: null,
  step: null,
  message: `${generated}/ has digests or ports that do not follow from the base commit, so a deploy could leave out a restart.`,
  hint: `Run \`${localCommand('git', 'restore', `--source=${base.slice(0, 12)}`, localPath(generated))} && ${spellCommand('compile')}\`, and commit the result.`,
});

interface CommittedState {
  readonly commit: string;
  readonly cluster: ClusterJson;
  readonly files: ReadonlyMap<string, string>;
}

/** `cluster` is null if the commit has no sound cluster.json. */
type ReadState = Omit<CommittedState, 'cluster'> & { readonly cluster: ClusterJson | null };

type StateReader = (commit: string, name: string) => Promise<ReadState>;

/** Returns a reader that remembers its last answer: the check of the digests and the review need the same commit. */
function stateReader(generated: string): StateReader {
  let last: { name: string; state: ReadState } | undefined;

  return async (commit, name) => {
    if (last?.state.commit === commit && last.name === name) return last.state;

    const files = await readBaseTree(commit, generated, name);
    const { cluster } = readClusterJson(files.get('cluster.json') ?? '');
    last = { name, state: { commit, files, cluster } };
    return last.state;
  };
}

/**
 * Yields the compiled folder of `base`, and then those that its branch had before; none if `base` has no such cluster.
 * It skips a broken cluster.json, which no deploy can have used.
 */
async function* declaredStatesUpTo(
  base: string,
  generated: string,
  name: string,
  readState: StateReader,
): AsyncGenerator<CommittedState, undefined> {
  const newest = await readState(base, name);
  if (!newest.files.has('cluster.json')) return;
  if (newest.cluster !== null) yield { ...newest, cluster: newest.cluster };

  const log = ['log', '--first-parent', '--format=%P', `--max-count=${MAX_HISTORY_COMMITS}`];
  const { stdout } = await runProgram('git', [...log, base, '--', join(generated, 'cluster.json')]);
  for (const parent of stdout.match(/^\w+/gm) ?? []) {
    const { cluster, ...state } = await readState(parent, name);
    if (cluster !== null) yield { ...state, cluster };
  }
}

/**
 * Whether a change puts real machines in the place of those in this project's cluster.yaml, and so bootstraps a cluster.
 * A real cluster at the sample's addresses has host keys.
 */
function replacesSample(
  base: ClusterJson,
  head: ClusterJson,
  keys: { before: string; after: string },
): boolean {
  if (!isSampleCluster(base) || hasHostKeys(base, keys.before)) return false;
  return (
    hasHostKeys(head, keys.after) ||
    head.hosts.every(({ address }) => !SAMPLE_MACHINES.includes(address))
  );
}

/** Whether a cluster has exactly the machines of this project's own cluster.yaml. */
export const isSampleCluster = ({ hosts }: ClusterJson): boolean =>
  hosts.map(({ address }) => address).join() === SAMPLE_MACHINES.join();

/** Whether the repository holds any host key, in cluster.yaml or in the text of its known_hosts file. */
export const hasHostKeys = ({ hosts }: ClusterJson, knownHosts: string): boolean =>
  hosts.some(({ ssh }) => ssh.host_key !== null) || knownHosts.trim() !== '';

/** Reads the compiled folder of the base commit, even if the cluster's files have moved in the repository since. */
async function readBaseTree(
  base: string,
  generated: string,
  cluster: string,
): Promise<Map<string, string>> {
  const clone = currentRepositoryRoot();
  const filesInPlace = await readGeneratedFilesAtCommit(
    clone,
    base,
    relative(clone, resolve(generated)),
  );
  if (filesInPlace.size > 0) return filesInPlace;

  const moved = (await clustersOfCommit(clone, base)).find(({ name }) => name === cluster);
  return moved === undefined
    ? filesInPlace
    : readGeneratedFilesAtCommit(clone, base, moved.generatedFolder);
}

export const fileTextsByPath = (
  tree: ReadonlyMap<string, { readonly text: string | null }>,
): Map<string, string> =>
  new Map([...tree].flatMap(([path, { text }]) => (text === null ? [] : [[path, text] as const])));

export function clusterJsonFromFiles(
  files: ReadonlyMap<string, string>,
  where: string,
): ClusterJson {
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

  const folder = `${commit}:./${withSlashes(generated)}`;
  try {
    return readTextsOfTree(clone, folder);
  } catch (error) {
    if (!(await hasCommit(clone, commit))) throw baseCommitError(commit, 'is not in this clone');

    const tree = await runProgram('git', ['rev-parse', '--verify', '--quiet', folder], {
      cwd: clone,
    });
    if (tree.exitCode !== 0) return new Map();
    throw baseCommitError(commit, `cannot be read: ${(error as Error).message}`);
  }
}

export const hasCommit = async (clone: string, commit: string): Promise<boolean> =>
  (await runProgram('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: clone })).exitCode ===
  0;

/** Reads one file of a commit; '' if the commit does not have it. @param path relative to the clone */
async function readFileAtCommit(clone: string, commit: string, path: string): Promise<string> {
  const { exitCode, stdout } = await runProgram(
    'git',
    ['show', `${commit}:./${withSlashes(path)}`],
    { cwd: clone },
  );
  return exitCode === 0 ? stdout : '';
}

/**
 * If HEAD is a merge of `head` into another commit, like GitHub's trial merge of a pull request, returns that other
 * commit; otherwise null.
 */
export async function baseOfPullRequestMergeCommit(
  clone: string,
  head: string,
): Promise<string | null> {
  const { exitCode, stdout } = await runProgram(
    'git',
    ['rev-list', '--parents', '-n', '1', 'HEAD'],
    { cwd: clone },
  );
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
  const args = [
    'ls-tree',
    '-r',
    '--name-only',
    '-z',
    commit,
    '--',
    'cluster.yaml',
    'cluster.yml',
    'clusters/',
  ];
  const { stdout } = await runProgram('git', args, { cwd: clone });
  const files = stdout.split('\0').filter(isClusterFile);

  const clusters = files.map(async (file): Promise<ClusterOfCommit[]> => {
    const generated = posix.join(posix.dirname(file), 'generated');
    const name = declaredClusterName(
      await readFileAtCommit(clone, commit, `${generated}/cluster.json`),
    );
    return name === null ? [] : [{ name, clusterFile: file, generatedFolder: generated }];
  });

  return (await Promise.all(clusters)).flat();
}
