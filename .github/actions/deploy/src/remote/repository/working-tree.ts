/** Whether files are committed, and why git cannot tell. */
import { DeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';

/**
 * Counts the files with uncommitted changes.
 * @param paths files and folders; [] for all of the repository
 * @returns null if `folder` is in no git repository
 * @throws DeployError E_NOT_INSTALLED, E_GIT
 */
export async function countUncommittedFiles(
  folder: string,
  paths: readonly string[],
): Promise<number | null> {
  // git exits with 128 for every fatal error, so only its English text tells them apart.
  const env = { ...process.env, LC_ALL: 'C' };
  const words = ['status', '--porcelain', '--untracked-files=normal', '--', ...paths];

  const { exitCode, stdout, stderr } = await runProgram('git', words, { cwd: folder, env });
  if (exitCode === 0) return stdout.split('\n').filter(line => line !== '').length;
  if (stderr.includes('not a git repository')) return null;

  throw new DeployError({
    code: 'E_GIT',
    message: `git cannot read this repository: ${stderr.trim().split('\n')[0]}`,
    hint: 'Run `git status`, and follow its advice.',
  });
}
