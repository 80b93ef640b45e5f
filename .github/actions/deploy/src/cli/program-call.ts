import { existsSync } from 'node:fs';
import { basename, delimiter, dirname, resolve } from 'node:path';
import { type ShellFamily, shellLine } from '#compiler/base/shell-words.ts';

/** How this process was started. */
export interface ProgramCall {
  /** The absolute path of the started file, with its symbolic links. */
  readonly file: string;
  readonly command: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Whether the current folder is a repository with this program, and so with its npm scripts. */
  readonly isInRepository: boolean;
}

export const callOfThisProcess = (): ProgramCall => ({
  file: process.argv[1] ?? '',
  command: process.argv[2],
  env: process.env,
  isInRepository: ['.', '../..'].some(top =>
    existsSync(`${top}/.github/actions/deploy/action.yml`),
  ),
});

/** Windows sets `OS`. Its Git Bash and Cygwin also set `SHELL`, which PowerShell and cmd do not. */
export const shellOfCall = ({ env }: Pick<ProgramCall, 'env'>): ShellFamily =>
  env['OS'] === 'Windows_NT' && env['SHELL'] === undefined ? 'windows' : 'unix';

/** Returns the shell words with which this person starts the program again; null if these are the npm scripts. */
export function wordsThatStartProgram({
  file,
  command,
  env,
  isInRepository,
}: ProgramCall): string | null {
  const script = env['npm_lifecycle_event'] || undefined;
  if (env['GITHUB_ACTIONS'] === 'true' || (script !== undefined && script !== 'npx')) return null;

  const name = basename(file);
  const shell = shellOfCall({ env });

  // The npm scripts start these two files. So does the wrapper that pnpm, or npm on Windows, installs in place of a link.
  if (name === 'index.cjs' || name === 'main.ts')
    return script === undefined && /node_modules.starrocks-ha\b/.test(file) ? 'starrocks-ha' : null;

  // npx leaves no command on the PATH, and `npx starrocks-ha` would download a stranger's package of that name.
  if (script === 'npx') {
    const hasNpmScripts = isInRepository || command === 'init' || command === 'migrate';
    return hasNpmScripts ? null : shellLine([file], shell);
  }
  if (name.endsWith('.cjs')) return shellLine(['node', file], shell);

  const isOnPath = env['PATH']?.split(delimiter).some(folder => resolve(folder) === dirname(file));
  return shellLine([isOnPath === true ? name : file], shell);
}
