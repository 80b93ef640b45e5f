import { localCommand, localPath } from './base/command-text.ts';
import type { ClusterJson } from './contract/cluster-json.ts';
import { readPreviousClusterJson } from './contract/read-cluster-json.ts';
import type { Diagnostic } from './diagnostics/diagnostic.ts';
import { hashDeclaredConfigPerHost } from './emit/declared-digests.ts';
import { emitCluster } from './emit/emit.ts';
import type { EmittedFile } from './emit/host-folder.ts';
import { digestsInClusterJson, parseDigestsFile } from './emit/kept-digests.ts';
import type { ValueSpellingFix } from './forms/clean-form.ts';
import { readCluster } from './read.ts';
import type { OtherCluster } from './rules/other-clusters.ts';

export interface CompileResult {
  /** Files of generated/ by path; null if any diagnostic is an error. */
  readonly files: ReadonlyMap<string, EmittedFile> | null;
  readonly clusterJson: ClusterJson | null;
  readonly diagnostics: readonly Diagnostic[];
  /** Each value or character of cluster.yaml that the compiler read in another, canonical spelling. */
  readonly spellingFixes: readonly ValueSpellingFix[];
}

/**
 * Compiles a cluster file without clock, environment, network or randomness: the same input gives the same bytes on any
 * machine.
 * @param input.file name of the cluster file, for the diagnostics
 * @param input.previous text of the previous cluster.json, or null; services keep the ports that it assigned
 * @param input.wasNeverDeployed true if the ports of `previous` were never deployed, so they may still change
 * @param input.previousFile name of the previous cluster.json, for the diagnostics
 * @param input.digestsFileText text of the previous digests.txt, or null; a service that needs no restart keeps its digest
 * @param input.readPreviousConf returns the text of all previous conf and Compose files; a secret that is already in them is
 *   a warning instead of an error
 * @param input.others the other clusters of the repository, which must not claim the same machines
 * @returns the compiled files, or null and the errors
 * @throws if a shell, Compose or StarRocks would read a value as syntax, which means that a rule is missing
 */
export function compile(input: {
  file: string;
  text: string | Uint8Array;
  previous: string | null;
  wasNeverDeployed?: boolean;
  previousFile?: string;
  digestsFileText?: string | null;
  others?: readonly OtherCluster[];
  readPreviousConf?: () => string;
}): CompileResult {
  const previous = readPreviousClusterJson(input.previous);
  const { cluster, root, diagnostics, spellingFixes } = readCluster({
    ...input,
    previous: previous.json,
  });

  if (previous.problem !== null) {
    const broken = brokenPreviousDiagnostic(
      input.previousFile ?? 'generated/cluster.json',
      previous.problem,
    );
    return { files: null, clusterJson: null, diagnostics: [broken, ...diagnostics], spellingFixes };
  }
  if (cluster === null || root === undefined)
    return { files: null, clusterJson: null, diagnostics, spellingFixes };

  const before = {
    recordedDigests: parseDigestsFile(input.digestsFileText ?? ''),
    previousDigestsByService: digestsInClusterJson(previous.json),
    declaredConfigHashes: hashDeclaredConfigPerHost(root),
  };
  return { ...emitCluster(cluster, before), diagnostics, spellingFixes };
}

const brokenPreviousDiagnostic = (
  file: string,
  { line, message }: { line: number; message: string },
): Diagnostic => ({
  code: 'E_PREVIOUS',
  severity: 'error',
  file,
  line,
  column: 1,
  endLine: line,
  endColumn: 2,
  message: `${message} The compiler needs it for the ports of running BEs.`,
  hint: `Restore it (\`${localCommand('git', 'checkout', 'HEAD', '--', localPath(file))}\`), then compile again. If nothing was ever deployed, remove its folder instead.`,
});
