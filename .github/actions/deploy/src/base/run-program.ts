import { spawn } from 'node:child_process';
import { isAbsolute } from 'node:path';
import { getExecOutput } from '@actions/exec';
import { DeployError } from './error.ts';

export interface ProgramResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The exit code of `/usr/bin/env` when it cannot find the program that it is asked to run. */
const NOT_FOUND = 127;

/**
 * Runs a program of this machine, and keeps all of its output. It needs no shell: Windows has no bash.
 * @throws DeployError E_NOT_INSTALLED; another error if the program cannot be started for another reason
 */
export async function runProgram(
  program: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly env?: Readonly<Record<string, string>> } = {},
): Promise<ProgramResult> {
  // @actions/exec finds git.exe only with this variable, and `update` starts the new program without it.
  if (process.platform === 'win32') process.env['PATHEXT'] ||= '.EXE';

  // Let /usr/bin/env search PATH. If @actions/exec searched it, it would print a line for each unreadable folder.
  const isDirect = isAbsolute(program) || process.platform === 'win32';
  const tool = isDirect ? program : '/usr/bin/env';
  const toolArgs = isDirect ? [...args] : [program, ...args];
  const execOptions = { ...options, silent: true, ignoreReturnCode: true };
  const result = await getExecOutput(`"${tool}"`, toolArgs, execOptions).catch((error: Error) => {
    // @actions/exec gives its errors no code.
    throw error.message.startsWith('Unable to locate executable file') ? notOnPath(program) : error;
  });

  if (result.exitCode === NOT_FOUND && /^\S*env: /.test(result.stderr)) throw notOnPath(program);
  // Every Mac has /usr/bin/git, but that file only starts the git of Apple's developer tools.
  if (result.exitCode !== 0 && /^(xcrun|xcode-select): /.test(result.stderr))
    throw notInstalled(
      `${program} needs Apple's developer tools, which this Mac lacks.`,
      'Install them with `xcode-select --install`.',
    );

  return result;
}

/**
 * Runs a program without a terminal, so that neither it nor its children can ask a person. Returns its output; null if it
 * fails, or has not ended within `limitMs`.
 */
export function outputWithoutWaiting(
  program: string,
  args: readonly string[],
  { cwd, limitMs }: { readonly cwd: string; readonly limitMs: number },
): Promise<string | null> {
  // On Windows, a detached program gets a console of its own.
  const detached = process.platform !== 'win32';
  const child = spawn(program, args, { cwd, detached, stdio: ['ignore', 'pipe', 'ignore'] });
  const chunks: Buffer[] = [];
  child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));

  const timer = setTimeout(() => {
    child.stdout.destroy();
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (isRunning && child.pid !== undefined)
      process.kill(detached ? -child.pid : child.pid, 'SIGKILL');
  }, limitMs);

  return new Promise<string | null>(resolve => {
    child.on('error', () => resolve(null));
    child.on('close', code => resolve(code === 0 ? Buffer.concat(chunks).toString() : null));
  }).finally(() => clearTimeout(timer));
}

const notOnPath = (program: string): DeployError =>
  notInstalled(
    `${program} is not installed here, or not on the PATH.`,
    `Install ${program}, and open a new terminal.`,
  );

const notInstalled = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_NOT_INSTALLED', message, hint });
