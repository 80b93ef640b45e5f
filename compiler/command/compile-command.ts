/** Compiles the cluster file into a folder. */

import { watch } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { localCommand, localPath } from '../base/command-text.ts';
import { decodeText } from '../base/decode-text.ts';
import { plural, replaceControlCharacters } from '../base/message-text.ts';
import { type CompileResult, compile } from '../compile.ts';
import type { Diagnostic } from '../diagnostics/diagnostic.ts';
import { renderAsAnnotations, renderAsJson, renderForTerminal } from '../diagnostics/render.ts';
import { summarizeSpellingFixes } from '../forms/describe-changes.ts';
import {
  compareWithCompiled,
  type FileDifference,
  renderStaleFiles,
  renderWrittenFiles,
} from '../stale/difference.ts';
import {
  CompilerUserError,
  printToStdout,
  readClusterFile,
  runCompilerCommand,
} from './command-io.ts';
import {
  formatPathList,
  readCompiledConf,
  readCompiledFolder,
  readTextIfExists,
  recoverCompiledFolder,
  replaceCompiledFolder,
  resolveOutFolder,
} from './compiled-folder.ts';
import {
  type EarlierCompiles,
  hasNoGitHistory,
  readEarlierCompiles,
  readTips,
} from './earlier-compiles.ts';
import { misnamedClusterFiles, otherClusters, repositoryRootOf } from './find-clusters.ts';
import { writeMessage } from './fold-lines.ts';

export interface CompileOptions {
  readonly cluster: string;
  readonly out: string;
  readonly check?: boolean;
  readonly json?: boolean;
  readonly watch?: boolean;
  /** Prints one summary line instead of the list of changed files. */
  readonly brief?: boolean;
}

/**
 * Compiles the cluster file and writes the output folder. With `check`, it only compares that folder with the result.
 * @returns the exit code: 0 if the files are current or written, 1 if the cluster file is invalid, 2 if files are stale
 */
function runCompile(options: CompileOptions): number {
  const out = resolveOutFolder(options);
  if (options.check !== true) recoverCompiledFolder(out);

  const text = readClusterFile(options.cluster);
  const previousFile = join(options.out, 'cluster.json');
  const previous = readTextIfExists(previousFile);
  const context = readCompileContext(options);
  const compiled = compile({ ...context, file: options.cluster, text, previousFile });

  if (options.json !== true) {
    const textsByFile = new Map([
      [options.cluster, decodeText(text)],
      [previousFile, previous ?? ''],
    ]);
    printDiagnostics(compiled.diagnostics, textsByFile);
    const spellingSummary = summarizeSpellingFixes(compiled.spellingFixes, decodeText(text));
    if (spellingSummary !== null) printToStdout(spellingSummary);
  }
  warnOfMisnamedClusterFiles(repositoryRootOf(options.cluster));

  // The JSON comes last: a failure to write the files prints JSON of its own.
  const exitCode = writeOrCheckOutput(out, options, compiled, context.writtenFiles);
  if (options.json === true) process.stdout.write(renderAsJson(compiled.diagnostics));
  return exitCode;
}

function writeOrCheckOutput(
  out: string,
  options: CompileOptions,
  compiled: CompileResult,
  writtenFiles: EarlierCompiles['writtenFiles'],
): number {
  if (compiled.files === null) return 1;

  const onDisk = readCompiledFolder(out, compiled.files);
  const changes = compareWithCompiled(compiled.files, onDisk, writtenFiles);
  if (options.check !== true) {
    writeOutput(out, options, compiled, changes);
    return 0;
  }
  if (changes.length === 0) return 0;

  const paths = { outFolder: options.out, clusterYamlPath: options.cluster };
  const stream = options.json === true ? process.stderr : process.stdout;
  stream.write(renderStaleFiles(changes, compiled.files, onDisk, paths));
  return 2;
}

function warnOfMisnamedClusterFiles(top: string): void {
  for (const file of misnamedClusterFiles(top))
    process.stderr.write(
      `warning: ${replaceControlCharacters(file)} is not read. Name it cluster.yaml.\n`,
    );
}

/**
 * Reads the inputs of a compile other than the cluster file: the previous output, and the repository's other clusters.
 */
export function readCompileContext({
  cluster,
  out,
}: Pick<CompileOptions, 'cluster' | 'out'>): EarlierCompiles &
  Required<
    Pick<Parameters<typeof compile>[0], 'wasNeverDeployed' | 'others' | 'readPreviousConf'>
  > {
  const tips = readTips(out);
  return {
    ...readEarlierCompiles(out, tips),
    wasNeverDeployed: hasNoGitHistory(out, tips),
    others: otherClusters(cluster),
    readPreviousConf: () => readCompiledConf(out),
  };
}

/** Replaces the output folder if any of the compiler's files differs, and reports the result. */
function writeOutput(
  out: string,
  options: CompileOptions,
  { files, clusterJson }: CompileResult,
  changes: readonly FileDifference[],
): void {
  const pathsOfKind = (kind: FileDifference['kind']): string[] =>
    changes.filter(change => change.kind === kind).map(({ path }) => path);

  const inTheWay = pathsOfKind('in the way');
  if (inTheWay.length > 0) throw filesInTheWayError(options.out, inTheWay);

  const foreign = pathsOfKind('foreign');
  const ownChanges = changes.filter(({ kind }) => kind !== 'foreign');
  const isStale = ownChanges.length > 0;
  if (isStale) replaceCompiledFolder(out, files ?? new Map(), foreign);
  if (options.json === true) return;

  if (isStale && options.brief !== true)
    process.stdout.write(renderWrittenFiles(ownChanges, options.out));
  if (foreign.length > 0)
    process.stderr.write(
      `warning: the compiler did not write ${formatPathList(options.out, foreign)}. They stay for now: move them out of ${options.out}.\n`,
    );

  const machines = `${plural(clusterJson?.hosts.length ?? 0, 'machine')} of ${clusterJson?.cluster}`;
  printToStdout(isStale ? `compiled for ${machines}` : `${options.out} is up to date: ${machines}`);
}

function filesInTheWayError(out: string, paths: readonly string[]): CompilerUserError {
  const verb = paths.length === 1 ? 'is' : 'are';
  const theseFiles = paths.length === 1 ? 'this file' : 'these files';
  const restore = localCommand('git', 'checkout', 'HEAD', '--', localPath(out));

  return new CompilerUserError(
    `${formatPathList(out, paths)} ${verb} in the way: the compiler writes there, but did not write ${theseFiles}. Move them away, or name another folder with --out FOLDER. (If only cluster.json was lost, \`${restore}\` restores it.)`,
  );
}

/**
 * Prints diagnostics with source excerpts to stderr, and in GitHub Actions also as annotations.
 * @param texts the content of each file that the diagnostics point into, by file name
 */
export function printDiagnostics(
  diagnostics: readonly Diagnostic[],
  texts: ReadonlyMap<string, string>,
): void {
  if (process.env['GITHUB_ACTIONS'] === 'true')
    process.stdout.write(renderAsAnnotations(diagnostics));

  const colour = process.stderr.isTTY && !process.env['NO_COLOR'] ? 'always' : 'never';
  for (const [file, text] of texts) {
    const fileDiagnostics = diagnostics.filter(diagnostic => diagnostic.file === file);
    writeMessage(process.stderr, renderForTerminal(fileDiagnostics, text, colour));
  }
}

/**
 * Compiles again whenever the cluster file is saved. It watches the file's folder, because editors save by replacing
 * the file. It waits 50 ms before it compiles, because some editors save in several steps.
 */
function watchCluster(options: CompileOptions): void {
  let timer: NodeJS.Timeout | undefined;
  watch(dirname(resolve(options.cluster)), (_event, name) => {
    if (name !== basename(options.cluster)) return;

    clearTimeout(timer);
    timer = setTimeout(() => {
      process.exitCode = runCompilerCommand(() => runCompile(options));
    }, 50);
  });
}

/**
 * Compiles on behalf of another command that needs generated/ to be current. It prints all diagnostics, but not the
 * list of changed files, and returns the exit code.
 */
export const compileWithBriefOutput = (options: Pick<CompileOptions, 'cluster' | 'out'>): number =>
  runCompilerCommand(() => runCompile({ ...options, brief: true }));

/** Compiles once, and with `watch` again after each save. @returns the exit code of the first compile */
export const compileOrWatch = (
  options: CompileOptions,
  onFailure?: (text: string) => void,
): number =>
  runCompilerCommand(() => {
    // Watch before the first compile, or a save during it would be lost.
    if (options.watch === true) watchCluster(options);
    return runCompile(options);
  }, onFailure);
