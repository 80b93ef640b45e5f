import { basename, dirname, resolve } from 'node:path';
import { runProgram } from '../../base/run-program.ts';

/** Runs git in the parent folder of `generated`, and returns its output; null if it fails. */
export async function gitOutput(generated: string, ...args: string[]): Promise<string | null> {
  const answer = await runProgram('git', args, { cwd: dirname(resolve(generated)) }).catch(
    () => null,
  );
  return answer?.exitCode === 0 ? answer.stdout : null;
}

/** Returns the path of a file in the compiled folder, relative to the folder in which `gitOutput` runs. */
export const gitPathOfGeneratedFile = (generated: string, path: string): string =>
  `${basename(resolve(generated))}/${path}`;

/** A machine's record may hold any text, which git must not take for an option. */
export const isCommitId = (text: string): boolean => /^[0-9a-f]{40,64}$/.test(text);

/** The maximum number of commits that one search reads. */
export const MAX_HISTORY_COMMITS = 20;

/**
 * Returns the commits that have changed this path in the compiled folder, newest first.
 * @param filter an option of `git log`
 */
export async function commitsChangingPath(
  generated: string,
  path: string,
  filter: string,
  maxCommits = MAX_HISTORY_COMMITS,
): Promise<string[]> {
  const log = await gitOutput(
    generated,
    'log',
    '--format=%H',
    filter,
    `--max-count=${maxCommits}`,
    '--',
    gitPathOfGeneratedFile(generated, path),
  );
  return log?.split('\n').filter(line => line !== '') ?? [];
}

/** Returns the text of cluster.json as of a commit; null if that commit has none. */
export const readClusterJsonAtCommit = (
  generated: string,
  commit: string,
): Promise<string | null> =>
  gitOutput(generated, 'show', `${commit}:./${gitPathOfGeneratedFile(generated, 'cluster.json')}`);

/** Whether the clone lacks older commits, as after `git clone --depth 1`. */
export const isShallowClone = async (generated: string): Promise<boolean> =>
  (await gitOutput(generated, 'rev-parse', '--is-shallow-repository'))?.trim() === 'true';
