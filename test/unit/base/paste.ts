import { spawnSync } from 'node:child_process';

/** zsh reads a comment only in a script, and bash expands `!` only at a prompt. So both are interactive here. */
const OPTIONS = {
  bash: ['--norc', '--noediting', '-i'],
  zsh: ['-f', '-i', '+Z'],
  fish: ['--no-config'],
} as const;

export const SHELLS = ['bash', 'zsh', 'fish'] as const;

/**
 * Pastes lines into a shell with its default settings. Returns its complaints, which are '' if each line has succeeded.
 * @param folder the home and the current folder, whose programs come first on the PATH
 */
export function paste(
  shell: keyof typeof OPTIONS,
  lines: readonly string[],
  folder: string,
): string {
  const check = `test ${shell === 'fish' ? '$status' : '$?'} = 0 || exit 1`;
  // In a session of its own, the shell cannot take the terminal of the person who runs the tests.
  // fish reads from a pipe, but not from the socket that Node gives it.
  const { status, stderr } = spawnSync(
    'setsid',
    ['--wait', 'sh', '-c', 'cat | "$@"', 'sh', shell, ...OPTIONS[shell]],
    {
      input: lines.map(line => `${line}\n${check}\n`).join(''),
      cwd: folder,
      env: { PATH: `${folder}:${process.env['PATH']}`, HOME: folder, LANG: 'C.UTF-8' },
      encoding: 'utf8',
    },
  );
  return status === 0 ? '' : `exit code ${status}: ${stderr}`;
}
