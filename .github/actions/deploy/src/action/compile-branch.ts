/**
 * Commits generated/ to a branch, for people and bots that have no clone. It pushes with git, because the API cannot
 * resolve the conflicts of a merge.
 */

import { quoteCommand } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { DIGESTS_FILE } from '#compiler/emit/kept-digests.ts';
import { DeployError, nullOnDeployError } from '../base/error.ts';
import { runOtherRelease } from '../features/install/repository-update.ts';
import { lastPullRequest, openPullRequest } from '../remote/github/branch.ts';
import {
  createGitHubClient,
  gitHubApiUrl,
  type ProcessEnvironment,
} from '../remote/github/client.ts';
import { defaultGitHubServer, isHostedByGitHub } from '../remote/github/server.ts';
import { OPERATORS_FILE } from '../remote/repository/operators.ts';
import { CODE_OWNERS_FILES } from '../remote/repository/privileged-files.ts';
import { repositoryClusters } from '../remote/repository/repository-clusters.ts';
import { gitInCheckout as git, gitLoginSettings } from './checkout.ts';
import { readPullRequestEvent } from './pull-request-event.ts';

const MAIN = 'main';
const SUBJECT = 'Compile cluster.yaml';
const BOT = {
  'user.name': 'github-actions[bot]',
  'user.email': '41898282+github-actions[bot]@users.noreply.github.com',
};

/** Only a change of these paths on the base branch can change what a pull request compiles to. */
const INPUTS_OF_COMPILE = [
  'cluster.yaml',
  'cluster.yml',
  'generated',
  'clusters',
  '.github/actions',
  OPERATORS_FILE,
];

interface CompileJob {
  readonly token: string;
  /** The file of this program. It is started anew, because a merge may have brought another version. */
  readonly program: string;
}

interface CompiledBranch {
  readonly isPushed: boolean;
  /** For the job summary. */
  readonly markdown: string;
}

/**
 * Compiles the branch of a pull request, or that of a run by hand. For main, it opens a pull request.
 * @throws DeployError E_CONFLICT, E_INVALID_CLUSTER, E_GIT, E_GITHUB…
 */
export async function compileBranch(
  { token, program }: CompileJob,
  env: ProcessEnvironment,
): Promise<CompiledBranch> {
  const notCommitted = (reason: string): CompiledBranch => ({
    isPushed: false,
    markdown: `Nothing was committed: ${reason}.`,
  });
  const event = await readPullRequestEvent(env);
  if (event.isFork) return notCommitted('the branch is in a fork');

  const branch = event.headBranch || (env['GITHUB_REF_NAME'] ?? MAIN);
  const head = event.headCommit || (await git(['rev-parse', 'HEAD']));
  const base = event.baseBranch || MAIN;
  const origin = originOf(token, env);

  const compiled = await commitCompiled(head, program, base);
  if (compiled === null) return notCommitted('generated/ is up to date');

  // A push would also bring back a branch that was deleted, or commits that a force push has dropped.
  if ((await origin.tipOf(branch)) !== head)
    return notCommitted('the branch has changed since this run began');
  if (branch === MAIN) return { isPushed: true, markdown: await proposeForMain(head, token, env) };

  const committed = (note = ''): CompiledBranch => ({
    isPushed: true,
    markdown: `generated/ is committed. ${note}${howToStartChecks(env)}`,
  });
  if (!compiled.hadConflicts) {
    await origin.push(compiled.commit, branch);
    return committed();
  }

  // "Rebase and merge" would replay the commits that conflict. Where they are only ours, new ones take their place.
  const start = await withoutOwnCommits(head, base);
  const recompiled = start === head ? null : await commitCompiled(start, program, base);
  if (recompiled?.hadConflicts === false && (await origin.replace(recompiled.commit, branch, head)))
    return committed();

  await origin.push(compiled.commit, branch);
  return committed(
    `Earlier commits of this branch conflict with ${base}, so merge or squash it: "Rebase and merge" cannot work. `,
  );
}

interface CompiledCommit {
  readonly commit: string;
  /** The merge had to resolve conflicts in compiled files. */
  readonly hadConflicts: boolean;
}

/**
 * Compiles `start` as it would be after its merge into `base`. The merge and the compile are two commits, because a rebase
 * drops a merge commit with all that it holds.
 * @returns null if that needs no commit
 */
async function commitCompiled(
  start: string,
  program: string,
  base: string,
): Promise<CompiledCommit | null> {
  await git(['checkout', '--quiet', '--force', '--detach', start]);
  const baseRef = remoteRef(base);
  const isBehind =
    (await git(['diff', '--name-only', `HEAD...${baseRef}`, '--', ...INPUTS_OF_COMPILE])) !== '';
  const conflicts = isBehind ? await beginMerge(baseRef) : [];

  const folders = repositoryClusters('.').map(({ generatedFolder }) => generatedFolder);
  const unresolvable = conflicts.filter(
    path => !folders.some(folder => path.startsWith(`${folder}/`)),
  );
  if (unresolvable.length > 0) throw conflictError(base, unresolvable);
  if (folders.length === 0) return null;

  const hadConflicts = conflicts.length > 0;
  if (hadConflicts) await stageCompiled(program, folders);
  if (isBehind) await git(['commit', '--quiet', '--message', `Merge ${base}`], BOT);

  // The check believes only the digests of the base.
  const digestPaths = folders.map(folder => `${folder}/${DIGESTS_FILE}`);
  const digests = nonEmptyLines(
    await git(['ls-tree', '--name-only', baseRef, '--', ...digestPaths]),
  );
  if (digests.length > 0) await git(['checkout', '--quiet', baseRef, '--', ...digests]);

  await stageCompiled(program, folders);
  const hasChanges = (await git(['diff', '--cached', '--name-only'])) !== '';
  if (hasChanges) await git(['commit', '--quiet', '--message', SUBJECT], BOT);
  return hasChanges || hadConflicts
    ? { commit: await git(['rev-parse', 'HEAD']), hadConflicts }
    : null;
}

const remoteRef = (branch: string): string => `refs/remotes/origin/${branch}`;
const nonEmptyLines = (text: string): string[] => text.split('\n').filter(line => line !== '');

async function stageCompiled(program: string, folders: readonly string[]): Promise<void> {
  const { exitCode, stderr } = await runOtherRelease(program, ['compile']);
  if (exitCode !== 0)
    throw new DeployError({
      code: 'E_INVALID_CLUSTER',
      message: `Nothing was committed, because the compile failed:\n${stderr}`,
      hint: 'Fix that on the branch.',
    });

  // A first CODEOWNERS is for an operator to commit, and does not belong into somebody's unrelated pull request.
  const owners = nonEmptyLines(await git(['ls-files', '--', ...CODE_OWNERS_FILES]));
  await git(['add', '--all', '--force', '--', ...folders, ...owners]);
}

/** Returns the commit below those that this workflow has put at the tip of a branch, and that nobody has amended. */
async function withoutOwnCommits(head: string, base: string): Promise<string> {
  const log = await git([
    'log',
    '--first-parent',
    '--format=%ce %P%x09%s',
    `${remoteRef(base)}..${head}`,
  ]);
  const subjects = [SUBJECT, `Merge ${base}`, `Merge ${base}, and compile cluster.yaml`];
  let start = head;

  for (const line of nonEmptyLines(log)) {
    const [, committer, parent = start, subject = ''] = /^(\S*) (\w+).*?\t(.*)$/.exec(line) ?? [];
    if (committer !== BOT['user.email'] || !subjects.includes(subject)) break;
    start = parent;
  }
  return start;
}

/** Merges without a commit. @returns the paths with a conflict */
async function beginMerge(ref: string): Promise<string[]> {
  try {
    await git(['merge', '--no-commit', '--no-ff', ref], BOT);
    return [];
  } catch (error) {
    const conflicts = (await git(['diff', '--name-only', '--diff-filter=U', '-z']))
      .split('\0')
      .filter(Boolean);
    if (conflicts.length === 0) throw error;
    return conflicts;
  }
}

const conflictError = (base: string, paths: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_CONFLICT',
    message: `This branch and ${base} conflict in ${abbreviateList(paths, 5)}. Nothing was committed.`,
    hint: `Merge ${base} in a clone, resolve these files, and run ${quoteCommand('compile')}. Or make your edit again on a new branch.`,
  });

function originOf(token: string, env: ProcessEnvironment) {
  const login = gitLoginSettings(env['GITHUB_SERVER_URL'] ?? 'https://github.com', token);
  return {
    /** '' if there is no such branch. */
    tipOf: async (branch: string): Promise<string> =>
      (await git(['ls-remote', 'origin', `refs/heads/${branch}`], login)).split('\t')[0] ?? '',
    /** Returns the tree and the parents of a branch's tip. */
    contentOf: async (branch: string): Promise<string> => {
      await git(['fetch', '--quiet', 'origin', `refs/heads/${branch}`], login);
      return contentOfCommit('FETCH_HEAD');
    },
    push: (commit: string, branch: string): Promise<string> =>
      git(['push', '--quiet', 'origin', `${commit}:refs/heads/${branch}`], login).catch(error => {
        if (!(error instanceof DeployError)) throw error;
        const hint = `The job needs \`contents: write\`, and no rule may protect the branch. Or run ${quoteCommand('compile')} in a clone.`;
        throw new DeployError({ ...error.problem, hint });
      }),
    /** Returns false if the branch is no longer at `tip`, or if a rule forbids force pushes. */
    replace: async (commit: string, branch: string, tip: string): Promise<boolean> => {
      const words = ['push', '--quiet', `--force-with-lease=refs/heads/${branch}:${tip}`, 'origin'];
      return (
        (await nullOnDeployError(git([...words, `${commit}:refs/heads/${branch}`], login))) !== null
      );
    },
  };
}

const contentOfCommit = (commit: string): Promise<string> =>
  git(['log', '-1', '--format=%T %P', commit]);

/** Each commit of main gets a branch of its own, so that no branch is ever overwritten. */
async function proposeForMain(
  head: string,
  token: string,
  env: ProcessEnvironment,
): Promise<string> {
  const { GITHUB_REPOSITORY: repository = '', GITHUB_SERVER_URL: server = 'https://github.com' } =
    env;
  const branch = `starrocks-ha/compile-${head.slice(0, 12)}`;
  const origin = originOf(token, env);

  if ((await origin.tipOf(branch)) === '') await origin.push('HEAD', branch);
  // Every writer can create this branch first, and could then approve a pull request that bears the bot's name.
  else if ((await origin.contentOf(branch)) !== (await contentOfCommit('HEAD')))
    throw new DeployError({
      code: 'E_CONFLICT',
      message: `The branch ${branch} holds something else than the compile of ${MAIN}, so no pull request was opened.`,
      hint: 'Delete that branch, and run this workflow again.',
    });

  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const lastPull = await lastPullRequest(github, repository.split('/')[0] ?? '', branch);
  const body = `generated/ on main is not up to date, so deploys are refused until this is merged. ${howToStartChecks(env)}`;
  try {
    const number =
      lastPull?.state === 'open'
        ? lastPull.number
        : await openPullRequest(github, { title: SUBJECT, body, head: branch, base: MAIN });
    return `[Pull request ${number}](${server}/${repository}/pull/${number}) brings generated/ up to date. ${howToStartChecks(env)}`;
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code !== 'E_GITHUB_FORBIDDEN') throw error;
    return `Workflows may not create pull requests here. [Open the pull request](${server}/${repository}/compare/${MAIN}...${branch}?quick_pull=1) that brings generated/ up to date.`;
  }
}

/**
 * After a push with a workflow's token, github.com lets the runs of the pull request wait, and Enterprise Server creates
 * none. A dispatched run does not count for a required check.
 * https://docs.github.com/en/actions/concepts/security/github_token
 */
export const howToStartChecks = (env: ProcessEnvironment): string =>
  isHostedByGitHub(defaultGitHubServer(env))
    ? 'To start the checks, choose "Approve workflows to run" on the pull request.'
    : 'To start the checks, close and reopen the pull request.';
