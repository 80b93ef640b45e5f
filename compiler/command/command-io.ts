/** Input and output of the compiler's commands: files, messages and the exit code. */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeMessage } from './fold-lines.ts';

/** A mistake of the user: the command prints the message without a stack trace. */
export class CompilerUserError extends Error {}

export const printToStdout = (text: string): void => void process.stdout.write(`${text}\n`);

export function readFileOrThrowWithHint(file: string, hint: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    throw new CompilerUserError(
      `${file} cannot be read (${(error as NodeJS.ErrnoException).code}). ${hint}`,
    );
  }
}

export const readClusterFile = (file: string): Buffer =>
  readFileOrThrowWithHint(file, 'Name another file with --cluster FILE.');

/**
 * Runs a command and returns its exit code. Prints refusals and disk errors as one line instead of throwing them.
 * @param onFailure gets the text of such a line
 */
export function runCompilerCommand(
  command: () => number,
  onFailure?: (text: string) => void,
): number {
  try {
    return command();
  } catch (error) {
    const { code, path, message } = error as NodeJS.ErrnoException;
    const isUserError = error instanceof CompilerUserError;
    if (!isUserError && code === undefined) throw error;

    const text = isUserError
      ? message
      : `${path ?? 'The disk'}: ${code}. The old files are unchanged.`;
    // Further lines may be a draft of cluster.yaml, which must stay as it is.
    if (text.includes('\n')) process.stderr.write(`error: ${text}\n`);
    else writeMessage(process.stderr, `error: ${text}\n`);
    onFailure?.(text);
    return 1;
  }
}

/** Writes a temporary file and renames it, so that a kill leaves the old or the new file, never a partial one. */
export function writeFileAtomically(path: string, content: string | Buffer, mode = 0o666): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.next`, content, { mode });
  renameSync(`${path}.next`, path);
}

/**
 * Ignores EPIPE on stdout and stderr, so that the program still finishes with its own exit code when its output is
 * piped into a command that stops reading, such as `head`. A terminal that was closed answers with EIO.
 */
export function tolerateClosedPipe(): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      const isClosed = error.code === 'EPIPE' || (error.code === 'EIO' && stream.isTTY);
      if (!isClosed) throw error;
    });
  }
}
