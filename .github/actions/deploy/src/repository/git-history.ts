import { basename, dirname, resolve } from 'node:path';
import { runProgram } from '../run-program.ts';

/** Runs git in the parent folder of `generated`, and returns its output; null if it fails. */
export async function git(generated: string, ...args: string[]): Promise<string | null> {
  const answer = await runProgram('git', args, { cwd: dirname(resolve(generated)) }).catch(() => null);
  return answer?.exitCode === 0 ? answer.stdout : null;
}

/** Returns the path of a file in the compiled folder, relative to the folder in which `gitOutput` runs. */
export const below = (generated: string, path: string): string => `${basename(resolve(generated))}/${path}`;

/** The maximum number of commits that one search reads. */
export const COMMITS = 20;

/** Returns the commits that have changed this path in the compiled folder, newest first. @param how a filter of `git log` */
export async function commitsOf(generated: string, path: string, how: string, most = COMMITS): Promise<string[]> {
  const log = await git(generated, 'log', '--format=%H', how, `--max-count=${most}`, '--', below(generated, path));
  return log?.split('\n').filter(line => line !== '') ?? [];
}

/** Returns the text of cluster.json as of a commit; null if that commit has none. */
export const clusterJsonAt = (generated: string, commit: string): Promise<string | null> =>
  git(generated, 'show', `${commit}:./${below(generated, 'cluster.json')}`);
