/** The `format` command: rewrites each value of the cluster file in its canonical spelling, the "clean form". */

import { realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readPreviousClusterJson } from '../contract/read-cluster-json.ts';
import { valueBeforeAndAfterFormatting } from '../forms/describe-changes.ts';
import { type FormatPass, type FormatResult, formatClusterYaml } from '../forms/format.ts';
import { lineNumberAt } from '../source/node.ts';
import {
  CompilerUserError,
  printToStdout,
  readClusterFile,
  runCompilerCommand,
  writeFileAtomically,
} from './command-io.ts';
import { printDiagnostics, readCompileContext } from './compile-command.ts';

interface FormatOptions {
  readonly cluster: string;
  readonly check?: boolean;
}

/**
 * Rewrites each value of the cluster file in its canonical spelling.
 * @returns the exit code: 0 on success, or 2 if `--check` finds something to rewrite
 * @throws CompilerUserError (exit code 1) if the formatted file would not compile, or would mean something else
 */
function runFormat({ cluster, check }: FormatOptions): number {
  const bytes = readClusterFile(cluster);
  const context = readCompileContext({ cluster, out: join(dirname(cluster), 'generated') });
  const formatted = formatClusterYaml({
    ...context,
    file: cluster,
    text: bytes,
    previous: readPreviousClusterJson(context.previous).json,
  });
  if (formatted.outcome !== 'proven') throw refusal(cluster, formatted);

  if (Buffer.from(formatted.text).equals(bytes)) {
    printToStdout(`${cluster} has its clean form`);
    return 0;
  }

  for (const line of describeEdits(formatted.passes)) printToStdout(line);
  if (check === true) return 2;

  writeFileAtomically(realpathSync(cluster), formatted.text, statSync(cluster).mode);
  printToStdout(`${cluster} written`);
  return 0;
}

/** Prints the errors, and returns the refusal that ends the command. */
function refusal(
  file: string,
  formatted: Exclude<FormatResult, { outcome: 'proven' }>,
): CompilerUserError {
  if (formatted.outcome === 'would differ')
    return new CompilerUserError(
      `${file} stays as it is: in its clean form, it would mean something else. It compiles as it is.`,
    );

  printDiagnostics(formatted.errors, new Map([[file, formatted.text]]));
  return new CompilerUserError(
    formatted.outcome === 'fails'
      ? `${file} stays as it is, because it does not compile.`
      : `${file} stays as it is: the lines above show its clean form, which does not compile.`,
  );
}

const MAX_LINES = 16;

function describeEdits(passes: readonly FormatPass[]): string[] {
  const edits = passes.flatMap(pass => pass.edits.map(edit => ({ ...edit, before: pass.text })));
  if (edits.length === 0) return ['saved as UTF-8'];

  const shownEdits = edits.length > MAX_LINES ? edits.slice(0, MAX_LINES - 1) : edits;
  const lines = shownEdits.map(({ from, to, text, before }) => {
    const values = valueBeforeAndAfterFormatting(
      before,
      { at: { start: from, end: to }, canonicalYaml: text },
      64,
    );
    return `line ${lineNumberAt(before, from)}: ${values.join(' → ')}`;
  });

  const hiddenCount = edits.length - lines.length;
  return hiddenCount > 0 ? [...lines, `… and ${hiddenCount} more`] : lines;
}

export const formatClusterFile = (options: FormatOptions): number =>
  runCompilerCommand(() => runFormat(options));
