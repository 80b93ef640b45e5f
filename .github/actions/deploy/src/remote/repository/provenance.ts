import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import type { DeployMarker } from '../../planner/world/observed-machine.ts';
import { createGitHubClient, gitHubApiUrl, type ProcessEnvironment } from '../github/client.ts';
import { gitUrlRepository } from '../github/server.ts';

/**
 * Who started a run, from where, and for which commit. It is stored on every machine that the run changes, and shown to
 * runs that wait for the lock.
 */
export interface RunProvenance {
  /** `owner/name`, or '' outside git. */
  readonly repository: string;
  /** 40 hex digits, or '' outside git. */
  readonly commit: string;
  /** URL of the workflow run, or `user@machine` in a terminal. */
  readonly run: string;
  readonly actor: string;
  /** True if some of the deployed files are not in that commit. */
  readonly uncommitted?: boolean;
}

const git = async (folder: string, ...args: string[]): Promise<string | null> => {
  const answer = await runProgram('git', args, { cwd: folder }).catch(() => null);
  return answer?.exitCode === 0 ? answer.stdout.trim() : null;
};

/** Returns who has started this attempt of a workflow run. After "Re-run", GITHUB_ACTOR is still that of the first. */
export const actorOfAttempt = (env: ProcessEnvironment): string =>
  env['GITHUB_TRIGGERING_ACTOR'] || env['GITHUB_ACTOR'] || '';

/**
 * Reads the runner's environment and git.
 * @param deployed files and folders that must be committed, so that the commit says what is deployed
 */
export async function readProvenance(
  folder: string,
  env: ProcessEnvironment,
  deployed: readonly string[] = [],
): Promise<RunProvenance> {
  const { GITHUB_REPOSITORY: repository, GITHUB_RUN_ID: id, GITHUB_SERVER_URL: server } = env;
  const head = git(folder, 'rev-parse', 'HEAD').then(found => found ?? '');
  if (repository !== undefined && id !== undefined) {
    return {
      repository,
      commit: await head,
      run: `${server ?? 'https://github.com'}/${repository}/actions/runs/${id}`,
      actor: actorOfAttempt(env),
    };
  }
  // Windows has USERNAME and COMPUTERNAME.
  const user = env['USER'] ?? env['LOGNAME'] ?? env['USERNAME'] ?? 'somebody';
  const computer = env['HOSTNAME'] ?? env['COMPUTERNAME'] ?? 'terminal';
  const [commit, origin, open] = await Promise.all([
    head,
    git(folder, 'remote', 'get-url', 'origin'),
    deployed.length === 0 ? null : git(folder, 'status', '--porcelain', '--', ...deployed),
  ]);
  const name = gitUrlRepository(origin ?? '') ?? '';
  const uncommitted = commit !== '' && open !== null && open !== '';
  return { repository: name, commit, run: `${user}@${computer}`, actor: user, uncommitted };
}

/** Returns the newest commit of main in the remote repository; null if it cannot be read. */
export async function headOfMain(
  folder: string,
  env: ProcessEnvironment,
  token: string | null,
): Promise<string | null> {
  const { GITHUB_REPOSITORY: repository } = env;
  if (repository === undefined || token === null) {
    // Git must not prompt for a password here, so the program `true` is set to answer the prompt with nothing.
    const line = await git(folder, '-c', 'core.askPass=true', 'ls-remote', 'origin', 'refs/heads/main');
    return /^[0-9a-f]{40}/.exec(line ?? '')?.[0] ?? null;
  }
  // The checkout leaves no credentials for git, so ask the API.
  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const head = await nullOnDeployError(github.get<{ readonly object: { readonly sha: string } }>('git/ref/heads/main'));
  return head?.object.sha ?? null;
}

/**
 * Refuses to replace a deployment of another repository, or of a commit that is no ancestor of this one: an old run
 * that starts late would bring back old settings. The head of main may always deploy, even if its history was
 * rewritten.
 * @param head called only if it matters
 * @throws DeployError E_OTHER_REPOSITORY, E_NOT_A_DESCENDANT
 */
export async function assertSameRepoAndNewerCommit(
  folder: string,
  ours: RunProvenance,
  host: string,
  marker: DeployMarker,
  head: () => Promise<string | null>,
): Promise<void> {
  // A repository with the deployed commit in its history is the same one, even after a rename or a transfer.
  if (await hasDeployedCommit(folder, ours, marker)) return;
  const [theirName, ourName] = [marker.repository.toLowerCase(), ours.repository.toLowerCase()];
  if (theirName !== '' && ourName !== '' && theirName !== ourName) {
    throw new DeployError({
      code: 'E_OTHER_REPOSITORY',
      host,
      step: 'plan',
      message: `${host} was deployed from ${marker.repository}, but this run is from ${ours.repository}.`,
      hint: `Deploy from ${marker.repository}. If this repository replaces it, remove state/deployed.json from the machine's deploy_dir by hand.`,
    });
  }
  if (marker.commit === '' || ours.commit === '') return;
  const newest = await head();
  if (newest === ours.commit) return;
  const here = (await git(folder, 'cat-file', '-t', marker.commit)) !== null;
  throw new DeployError({
    code: 'E_NOT_A_DESCENDANT',
    host,
    step: 'plan',
    message: `${host} runs commit ${short(marker.commit)} (${marker.run}), and ${short(ours.commit)} does not descend from it${
      newest === null ? '' : `, nor is it the head of main, which is ${short(newest)}`
    }.`,
    hint:
      newest === null && !here
        ? "This clone does not have that commit, and the head of main could not be read. Fetch the whole history (fetch-depth: 0) and pull, then deploy again. If main was rewritten (a force push) and this is its head, remove state/deployed.json from the machine's deploy_dir by hand."
        : 'Deploy the head of main. To roll back, revert the commit on main.',
  });
}

const isCommitId = (text: string): boolean => /^[0-9a-f]{40,64}$/.test(text);

const hasDeployedCommit = async (folder: string, ours: RunProvenance, { commit }: DeployMarker): Promise<boolean> =>
  isCommitId(commit) &&
  (commit === ours.commit || (await git(folder, 'merge-base', '--is-ancestor', commit, ours.commit)) !== null);

/**
 * Says whose deploy from another branch a deploy of `ours` would undo.
 * @param generated the compiled folder
 * @returns such as `commit 1a2b (hotfix: "More memory" by Ann), which ann@laptop deployed on 2026-01-02`; null if `ours` has it
 */
export async function describeUnmergedDeploy(
  generated: string,
  ours: RunProvenance,
  marker: DeployMarker,
): Promise<string | null> {
  const { commit, run, time } = marker;
  if (!isCommitId(commit) || ours.commit === '' || (await hasDeployedCommit(generated, ours, marker))) return null;
  // A squash or a rebase merges the same files under another commit.
  const compiled = await git(generated, 'rev-parse', '--verify', '--quiet', `${commit}:./cluster.json`);
  if (
    compiled !== null &&
    (await git(generated, 'log', '-1', `--find-object=${compiled}`, ours.commit, '--', 'cluster.json'))
  )
    return null;
  const about = await Promise.all([
    git(
      generated,
      'for-each-ref',
      '--count=1',
      '--format=%(refname:short)',
      `--contains=${commit}`,
      'refs/heads',
      'refs/remotes',
    ),
    git(generated, 'log', '-1', '--format="%s" by %an', commit),
  ]);
  const known = about.filter(Boolean).join(': ');
  return `commit ${short(commit)}${known && ` (${known})`}, which ${run} deployed on ${time.slice(0, 10)}`;
}

const short = (commit: string): string => commit.slice(0, 12);
