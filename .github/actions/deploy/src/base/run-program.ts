import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { DeployError } from './error.ts';

export interface ProgramResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

interface ProgramOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** A program may leave a process behind that keeps its output open, such as the shared connection of ssh. */
const OUTPUT_AFTER_EXIT_MS = 10_000;

/**
 * Runs a program of this machine, and keeps all of its output. It needs no shell: Windows has no bash.
 * @throws DeployError E_NOT_INSTALLED; another error if the program cannot be started for another reason
 */
export async function runProgram(
  program: string,
  args: readonly string[],
  options: ProgramOptions = {},
): Promise<ProgramResult> {
  const result = await resultOf(program, args, options).catch((error: NodeJS.ErrnoException) => {
    // Node reports a missing folder as it does a missing program.
    const folder = options.cwd ?? '.';
    if (!existsSync(folder)) throw new Error(`${program} cannot start: ${folder} does not exist.`);

    // The search ends with EACCES if a folder of the PATH is closed to this user.
    throw error.code === 'ENOENT' || error.code === 'EACCES' ? notOnPath(program) : error;
  });

  // Every Mac has /usr/bin/git, but that file only starts the git of Apple's developer tools.
  if (result.exitCode !== 0 && /^(xcrun|xcode-select): /.test(result.stderr))
    throw notInstalled(
      `${program} needs Apple's developer tools, which this Mac lacks.`,
      'Install them with `xcode-select --install`.',
    );

  return result;
}

function resultOf(
  program: string,
  args: readonly string[],
  options: ProgramOptions,
): Promise<ProgramResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
    child.on('error', reject);

    const output = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const) {
      child[name].setEncoding('utf8').on('data', (text: string) => {
        output[name] += text;
      });
      child.on('exit', () => setTimeout(() => child[name].destroy(), OUTPUT_AFTER_EXIT_MS).unref());
    }

    // A program that a signal has ended has no exit code.
    child.on('close', exitCode => resolve({ exitCode: exitCode ?? 1, ...output }));
  });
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
