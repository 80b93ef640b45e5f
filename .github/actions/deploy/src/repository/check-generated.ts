import { readFile } from 'node:fs/promises';
import { readCompiledConf } from '#compiler/command/compiled-folder.ts';
import { otherClusters } from '#compiler/command/other-clusters.ts';
import { compile } from '#compiler/compile.ts';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import { DIGESTS_FILE } from '#compiler/emit/kept-digests.ts';
import { compareWithCompiled, type FileDifference, filesOfLastCompile } from '#compiler/stale/difference.ts';
import { gitPatch } from '#compiler/stale/git-patch.ts';
import { DeployError } from '../error.ts';
import { readGeneratedTree } from './generated-tree.ts';

/** The difference between `generated/` and what the cluster file compiles to. */
export interface GeneratedCheck {
  readonly diagnostics: readonly Diagnostic[];
  /** Paths that differ; [] also if the cluster file does not compile. */
  readonly differences: readonly FileDifference[];
  /** A patch that brings generated/ up to date, for `git apply` at the repository's root; '' if nothing differs. */
  readonly patch: string;
}

/** Compiles the cluster file and compares the result with generated/. @throws DeployError E_NO_CLUSTER_FILE */
export async function checkGenerated(clusterFile: string, generated: string): Promise<GeneratedCheck> {
  const text = await readFile(clusterFile).catch((error: NodeJS.ErrnoException) => {
    throw new DeployError({
      code: 'E_NO_CLUSTER_FILE',
      message: `${clusterFile} cannot be read: ${error.code ?? error.message}.`,
      hint: 'Check out the whole repository: this run compiles the cluster file and compares the result with generated/.',
    });
  });
  const found = await readGeneratedTree(generated);
  const previous = found.get('cluster.json')?.text ?? null;
  const digests = found.get(DIGESTS_FILE)?.text ?? null;
  const others = otherClusters(clusterFile);
  const { files, diagnostics } = compile({
    file: clusterFile,
    text,
    previous,
    digests,
    others,
    conf: () => readCompiledConf(generated),
  });
  if (files === null) return { diagnostics, differences: [], patch: '' };
  const all = compareWithCompiled(files, found, filesOfLastCompile(previous));
  return { diagnostics, differences: all, patch: gitPatch(generated, all, files, found) };
}
