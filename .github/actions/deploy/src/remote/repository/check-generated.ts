import { readdirSync, readFileSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { readCompiledConf } from '#compiler/command/compiled-folder.ts';
import {
  type EarlierCompiles,
  earlierCompilesOfCommit,
  readEarlierCompiles,
} from '#compiler/command/earlier-compiles.ts';
import { otherClusters } from '#compiler/command/find-clusters.ts';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import type { EmittedCluster } from '#compiler/emit/emit.ts';
import { DIGESTS_FILE } from '#compiler/emit/kept-digests.ts';
import {
  compareWithCompiled,
  type FileDifference,
  filesOfLastCompile,
  type GeneratedFileOnDisk,
  gitPatch,
} from '#compiler/stale/difference.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { memoize } from '../../planner/world/memoize.ts';
import { RECOMPILE_HINT, readDesiredState } from './desired-state.ts';

/** The difference between `generated/` and what the cluster file compiles to. */
export interface GeneratedFolderDiff {
  readonly diagnostics: readonly Diagnostic[];
  /** Paths that differ; [] also if the cluster file does not compile. */
  readonly differences: readonly FileDifference[];
  /** A patch that brings generated/ up to date, for `git apply` at the repository's root; '' if nothing differs. */
  readonly patch: string;
  /** The output of the cluster file; null if it does not compile. */
  readonly compiled: EmittedCluster | null;
}

/**
 * Compiles the cluster file and compares the result with generated/.
 * @throws DeployError E_NO_CLUSTER_FILE
 */
export const diffGeneratedFolder = async (
  clusterFile: string,
  generated: string,
): Promise<GeneratedFolderDiff> => (await readForDiffs(clusterFile, generated))();

/** @param main the compiled folder of a commit, whose digests and ports replace those that generated/ records */
export type DiffAfterCommit = (main?: ReadonlyMap<string, string>) => GeneratedFolderDiff;

/**
 * Reads the cluster file and generated/ once, and returns a function that compiles the one and compares it with the other.
 * @throws DeployError E_NO_CLUSTER_FILE
 */
export async function readForDiffs(
  clusterFile: string,
  generated: string,
): Promise<DiffAfterCommit> {
  const text = await readFile(clusterFile).catch((error: NodeJS.ErrnoException) => {
    throw new DeployError({
      code: 'E_NO_CLUSTER_FILE',
      message: `${clusterFile} cannot be read: ${error.code ?? error.message}.`,
      hint: 'Check out the whole repository: this run compiles the cluster file and compares the result with generated/.',
    });
  });

  const filesOnDisk = await readGeneratedTree(generated);
  const previous = filesOnDisk.get('cluster.json')?.text ?? null;
  const digestsFileText = filesOnDisk.get(DIGESTS_FILE)?.text ?? null;
  const input = {
    file: clusterFile,
    text,
    others: otherClusters(clusterFile),
    readPreviousConf: () => readCompiledConf(generated),
  };

  const diffAfter = (earlier: EarlierCompiles): GeneratedFolderDiff => {
    const { files, clusterJson, diagnostics } = compile({ ...input, ...earlier });
    if (files === null || clusterJson === null)
      return { diagnostics, differences: [], patch: '', compiled: null };

    const differences = compareWithCompiled(files, filesOnDisk, earlier.writtenFiles);
    return {
      diagnostics,
      differences,
      patch: gitPatch(generated, differences, files, filesOnDisk),
      compiled: { files, clusterJson },
    };
  };

  const diffAfterCommit = memoize((main: ReadonlyMap<string, string>) =>
    diffAfter(earlierCompilesOfCommit(previous, main)),
  );

  return main => {
    if (main !== undefined) return diffAfterCommit(main);

    // Whether the folder is fresh does not depend on git. If it is not, the answer is what `compile` would write.
    const diff = diffAfter({
      previous,
      digestsFileText,
      writtenFiles: filesOfLastCompile(previous),
    });
    const isFresh = diff.compiled !== null && stalePaths(diff).length === 0;
    return isFresh ? diff : diffAfter(readEarlierCompiles(generated));
  };
}

/** Leaves out extra files that the compiler did not write, because no deploy uses them. */
export const stalePaths = ({ differences }: GeneratedFolderDiff): string[] =>
  differences.filter(({ kind }) => kind !== 'foreign').map(({ path }) => path);

/** Returns the error for a cluster file that does not compile. */
export function invalidClusterError({ diagnostics }: GeneratedFolderDiff): DeployError {
  const [first, ...more] = diagnostics
    .filter(({ severity }) => severity === 'error')
    .map(
      ({ file, line, column, code, message }) => `${file}:${line}:${column}: ${code} ${message}`,
    );

  return new DeployError({
    code: 'E_INVALID_CLUSTER',
    message: `${first}${more.length > 0 ? ` (and ${more.length} more)` : ''}`,
    hint: `Run ${quoteCommand('compile')}: it shows every problem with its line.`,
  });
}

/**
 * Checks that `generated/` is what the cluster file compiles to, so that the reviewed files are the ones that run.
 * @throws DeployError E_NO_CLUSTER_FILE, E_INVALID_CLUSTER, E_STALE_GENERATED
 */
export async function assertGeneratedIsFresh(
  clusterFile: string,
  generated: string,
): Promise<void> {
  const diff = await diffGeneratedFolder(clusterFile, generated);
  if (diff.compiled === null) throw invalidClusterError(diff);

  const stale = stalePaths(diff);
  if (stale.length === 0) return;

  throw new DeployError({
    code: 'E_STALE_GENERATED',
    message: `${generated} is not up to date with ${clusterFile}: ${abbreviateList(stale, 5)} differ.`,
    hint: RECOMPILE_HINT,
  });
}

/** Reads all files under a folder, by relative path. Returns an empty map if the folder does not exist. */
export async function readGeneratedTree(folder: string): Promise<Map<string, GeneratedFileOnDisk>> {
  const files = new Map<string, GeneratedFileOnDisk>();

  // A large cluster has thousands of small files, which cost far less without the thread pool.
  const visit = (prefix: string): void => {
    for (const entry of readdirSync(join(folder, prefix), { withFileTypes: true })) {
      const path = `${prefix}${entry.name}`;
      if (entry.isDirectory()) visit(`${path}/`);
      // The compiler writes no links or pipes, so they count as wrong files and are not read.
      else
        files.set(
          path,
          entry.isFile() ? readFileOnDisk(`${folder}/${path}`) : { text: null, mode: '0644' },
        );
    }
  };
  if (statSync(folder, { throwIfNoEntry: false }) !== undefined) visit('');

  return files;
}

function readFileOnDisk(path: string): GeneratedFileOnDisk {
  const isExecutable = (statSync(path).mode & 0o100) !== 0;
  return { text: readFileSync(path, 'utf8'), mode: isExecutable ? '0755' : '0644' };
}

/** Returns the cluster that a compile would write now, or else the one in generated/; null if neither can be read. */
export async function readDeclaredCluster(
  clusterFile: string,
  generated: string,
): Promise<ClusterJson | null> {
  const compiled = (await nullOnDeployError(diffGeneratedFolder(clusterFile, generated)))?.compiled;
  return (
    compiled?.clusterJson ?? (await nullOnDeployError(readDesiredState(generated)))?.cluster ?? null
  );
}
