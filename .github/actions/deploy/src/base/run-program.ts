import { isAbsolute } from 'node:path';
import { getExecOutput } from '@actions/exec';

export interface ProgramResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The exit code of `/usr/bin/env` when it cannot find the program that it is asked to run. */
const NOT_FOUND = 127;

/**
 * Runs a program of this machine and keeps all of its output.
 * @throws if it cannot be started
 */
export async function runProgram(
  program: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly env?: Readonly<Record<string, string>> } = {},
): Promise<ProgramResult> {
  // Let /usr/bin/env search PATH. If @actions/exec searched it, it would print a line for each unreadable folder.
  const isDirect = isAbsolute(program) || process.platform === 'win32';
  const [tool, words] = isDirect ? [program, args] : ['/usr/bin/env', [program, ...args]];
  const quiet = { ...options, silent: true, ignoreReturnCode: true };
  const ended = await getExecOutput(`"${tool}"`, [...words], quiet);
  if (ended.exitCode === NOT_FOUND && /^\S*env: /.test(ended.stderr)) throw new Error(`${program} cannot be started`);
  return ended;
}
