import { hostname } from 'node:os';
import { localCommand } from '#compiler/base/command-text.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { outputWithoutWaiting, runProgram } from '../../base/run-program.ts';
import type { DeployMarker } from '../../planner/world/machines/observed-machine.ts';
import {
  createGitHubClient,
  GitHubError,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../github/client.ts';
import { gitUrlRepository } from '../github/server.ts';
import { isCommitId } from './git-history.ts';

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
  const head = git(folder, 'rev-parse', 'HEAD').then(commit => commit ?? '');

  if (repository !== undefined && id !== undefined) {
    return {
      repository,
      commit: await head,
      run: `${server ?? 'https://github.com'}/${repository}/actions/runs/${id}`,
      actor: actorOfAttempt(env),
    };
  }

  // Windows has USERNAME and COMPUTERNAME.
  const login = env['USER'] ?? env['LOGNAME'] ?? env['USERNAME'] ?? 'somebody';
  const computer = env['HOSTNAME'] || env['COMPUTERNAME'] || hostname();
  // Several people may share a login such as `ubuntu`.
  const user = env['GIT_AUTHOR_NAME'] || (await git(folder, 'config', 'user.name')) || login;

  const [commit, origin, status] = await Promise.all([
    head,
    git(folder, 'remote', 'get-url', 'origin'),
    deployed.length === 0
      ? null
      : git(folder, 'status', '--porcelain', '--untracked-files=normal', '--', ...deployed),
  ]);

  const name = gitUrlRepository(origin ?? '') ?? '';
  const uncommitted = status !== null && status !== '';
  return { repository: name, commit, run: `${user}@${computer}`, actor: user, uncommitted };
}

/**
 * Returns the newest commit of main in the remote repository, because the workflows deploy main. Without such a branch,
 * it returns that of the remote's default branch; null if it cannot be read.
 * @param limitMs for git. With a limit, SSH asks for no passphrase either.
 */
export async function headOfMain(
  folder: string,
  env: ProcessEnvironment,
  token: string | null,
  limitMs?: number,
): Promise<string | null> {
  const { GITHUB_REPOSITORY: repository } = env;
  if (repository === undefined || token === null) {
    // Git must not prompt for a password here, so the program `true` is set to answer the prompt with nothing.
    const names = ['refs/heads/main', 'HEAD'];
    const args = ['-c', 'core.askPass=true', 'ls-remote', 'origin', ...names];
    const lines = await (limitMs === undefined
      ? git(folder, ...args)
      : outputWithoutWaiting('git', args, { cwd: folder, limitMs }));
    const commits = names.map(name => new RegExp(`^(\\w+)\t${name}$`, 'm').exec(lines ?? '')?.[1]);
    return commits.find(Boolean) ?? null;
  }

  // The checkout leaves no credentials for git, so ask the API.
  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const readRef = (branch: string) =>
    github.get<{ readonly object: { readonly sha: string } }>(
      `git/ref/heads/${branch.split('/').map(encodeURIComponent).join('/')}`,
    );

  const head = readRef('main').catch(async error => {
    if (!(error instanceof GitHubError) || error.status !== 404) throw error;
    return readRef(
      (await github.get<{ readonly default_branch: string }>(`/repos/${repository}`))
        .default_branch,
    );
  });
  return (await nullOnDeployError(head))?.object.sha ?? null;
}

/** Questions that take time, and are asked only if the deployed commit is no ancestor. */
interface LaterQuestions {
  /** Whether the run builds on the deployed state under another commit. */
  readonly hasDeployedState: () => Promise<boolean>;
  readonly head: () => Promise<string | null>;
}

/**
 * Refuses to replace a deployment of another repository, or one that this history lacks: an old run that starts late
 * would bring back old settings. The head of main may always deploy, even if its history was rewritten.
 * @throws DeployError E_OTHER_REPOSITORY, E_NOT_A_DESCENDANT
 */
export async function assertSameRepoAndNewerCommit(
  folder: string,
  ours: RunProvenance,
  host: string,
  marker: DeployMarker,
  { hasDeployedState, head }: LaterQuestions,
): Promise<void> {
  // A repository with the deployed commit in its history is the same one, even after a rename or a transfer.
  if (await hasDeployedCommit(folder, ours, marker)) return;

  const theirName = marker.repository.toLowerCase();
  const ourName = ours.repository.toLowerCase();
  const isOtherRepository = theirName !== '' && ourName !== '' && theirName !== ourName;
  if (isOtherRepository) {
    throw new DeployError({
      code: 'E_OTHER_REPOSITORY',
      host,
      step: 'plan',
      message: `${host} was deployed from ${marker.repository}, but this run is from ${ours.repository}.`,
      hint: `Deploy from ${marker.repository}. If this repository replaces it, remove state/deployed.json from the machine's deploy_dir by hand.`,
    });
  }

  if (marker.commit === '' || ours.commit === '') return;
  if (await hasDeployedState()) return;
  const newest = await head();
  if (newest === ours.commit) return;

  const isInClone =
    isCommitId(marker.commit) && (await git(folder, 'cat-file', '-t', marker.commit)) !== null;
  const catchUp = isInClone
    ? `Pull, or run \`${localCommand('git', 'merge', shortId(marker.commit))}\` if that commit is not merged yet.`
    : 'This clone lacks that commit. Fetch the whole history (fetch-depth: 0), and pull.';

  const notHead =
    newest === null
      ? ''
      : `, nor is it the head of the default branch, which is ${shortId(newest)}`;
  throw new DeployError({
    code: 'E_NOT_A_DESCENDANT',
    host,
    step: 'plan',
    message: `${host} runs commit ${shortId(marker.commit)} (${marker.run}), and ${shortId(ours.commit)} does not descend from it${notHead}.`,
    hint: `${catchUp} Then run this again. To roll back, revert a commit. To discard that deploy, remove state/deployed.json from deploy_dir on each machine.`,
  });
}

export const hasDeployedCommit = async (
  folder: string,
  ours: RunProvenance,
  { commit }: DeployMarker,
): Promise<boolean> =>
  isCommitId(commit) &&
  (commit === ours.commit ||
    (await git(folder, 'merge-base', '--is-ancestor', commit, ours.commit)) !== null);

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
  if (
    !isCommitId(commit) ||
    ours.commit === '' ||
    (await hasDeployedCommit(generated, ours, marker))
  )
    return null;

  const branchAndSubject = await Promise.all([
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

  const details = branchAndSubject.filter(Boolean).join(': ');
  return `commit ${shortId(commit)}${details && ` (${details})`}, which ${run} deployed on ${time.slice(0, 10)}`;
}

const shortId = (commit: string): string => commit.slice(0, 12);
