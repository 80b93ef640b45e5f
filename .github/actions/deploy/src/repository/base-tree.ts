import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { extract } from 'tar-stream';
import { DeployError } from '../error.ts';
import { runProgram } from '../run-program.ts';

const COMMIT = /^[0-9a-f]{40}$/;

/**
 * Reads the compiled folder of a commit, by path under it; empty if that commit has none.
 * @param generated relative to the clone
 * @throws DeployError E_BASE
 */
export async function readTreeAtCommit(clone: string, commit: string, generated: string): Promise<Map<string, string>> {
  if (!COMMIT.test(commit)) throw baseCommitError(commit, 'is not a commit id');
  const git = (...args: string[]) => runProgram('git', args, { cwd: clone });
  if ((await git('cat-file', '-e', `${commit}^{commit}`)).exitCode !== 0)
    throw baseCommitError(commit, 'is not in this clone');
  if ((await git('cat-file', '-e', `${commit}:${generated}`)).exitCode !== 0) return new Map();
  const folder = await mkdtemp(join(tmpdir(), 'starrocks-ha-base-'));
  try {
    const file = join(folder, 'base.tar');
    const { exitCode, stderr } = await git('archive', '--format=tar', '-o', file, `${commit}:${generated}`);
    if (exitCode !== 0) throw baseCommitError(commit, `cannot be read: ${stderr.trim()}`);
    const files = new Map<string, string>();
    for await (const entry of createReadStream(file).pipe(extract())) {
      const content = await text(entry);
      if (entry.header.type === 'file') files.set(entry.header.name, content);
    }
    return files;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Reads one file of a commit; '' if the commit does not have it. @param path relative to the clone */
export async function readFileAtCommit(clone: string, commit: string, path: string): Promise<string> {
  const { exitCode, stdout } = await runProgram('git', ['show', `${commit}:./${path}`], { cwd: clone });
  return exitCode === 0 ? stdout : '';
}

/**
 * If HEAD is a merge of `head` into another commit, like GitHub's trial merge of a pull request, returns that other
 * commit; otherwise null.
 */
export async function trialMergeBase(clone: string, head: string): Promise<string | null> {
  const { exitCode, stdout } = await runProgram('git', ['rev-list', '--parents', '-n', '1', 'HEAD'], { cwd: clone });
  const [, first, second, ...more] = exitCode === 0 ? stdout.trim().split(' ') : [];
  return first !== undefined && second === head && more.length === 0 ? first : null;
}

const baseCommitError = (commit: string, why: string): DeployError =>
  new DeployError({
    code: 'E_BASE',
    message: `The base commit ${JSON.stringify(commit)} ${why}.`,
    hint: 'Check out the whole history (fetch-depth: 0) and give the full id of the base commit.',
  });
