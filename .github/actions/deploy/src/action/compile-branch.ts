/**
 * Commits generated/ to a branch, for people and bots that have no clone. It pushes with git, because the API cannot
 * resolve the conflicts of a merge.
 */
import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { DeployError } from '../base/error.ts';
import { runOtherRelease } from '../features/install/repository-update.ts';
import { lastPullRequest, openPullRequest } from '../remote/github/branch.ts';
import { createGitHubClient, gitHubApiUrl, type ProcessEnvironment } from '../remote/github/client.ts';
import { defaultGitHubServer, isHostedByGitHub } from '../remote/github/server.ts';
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
const INPUTS_OF_COMPILE = ['cluster.yaml', 'cluster.yml', 'generated', 'clusters', '.github/actions'];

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
export async function compileBranch({ token, program }: CompileJob, env: ProcessEnvironment): Promise<CompiledBranch> {
  const untouched = (why: string): CompiledBranch => ({ isPushed: false, markdown: `Nothing was committed: ${why}.` });
  const event = await readPullRequestEvent(env);
  if (event.isFork) return untouched('the branch is in a fork');
  const branch = event.headBranch || (env['GITHUB_REF_NAME'] ?? MAIN);
  const head = event.headCommit || (await git(['rev-parse', 'HEAD']));
  await git(['checkout', '--quiet', '--detach', head]);
  if (!(await commitCompiled(program, event.baseBranch || MAIN))) return untouched('generated/ is up to date');
  const origin = originOf(token, env);
  // A push would also bring back a branch that was deleted, or commits that a force push has dropped.
  if ((await origin.tipOf(branch)) !== head) return untouched('the branch has changed since this run began');
  if (branch === MAIN) return { isPushed: true, markdown: await proposeForMain(head, token, env) };
  await origin.push(branch);
  return { isPushed: true, markdown: `generated/ is committed. ${howToStartChecks(env)}` };
}

/** Compiles HEAD as it would be after its merge into `base`. @returns false if that needs no commit */
async function commitCompiled(program: string, base: string): Promise<boolean> {
  const baseRef = `refs/remotes/origin/${base}`;
  const isBehind = (await git(['diff', '--name-only', `HEAD...${baseRef}`, '--', ...INPUTS_OF_COMPILE])) !== '';
  const conflicts = isBehind ? await beginMerge(baseRef) : [];
  const folders = repositoryClusters('.').map(({ generatedFolder }) => generatedFolder);
  const byHand = conflicts.filter(path => !folders.some(folder => path.startsWith(`${folder}/`)));
  if (byHand.length > 0) throw conflictError(base, byHand);
  if (folders.length === 0) return false;
  const merged = conflicts.length === 0 ? await git(['write-tree']) : null;
  const { exitCode, stderr } = await runOtherRelease(program, ['compile']);
  if (exitCode !== 0)
    throw new DeployError({
      code: 'E_INVALID_CLUSTER',
      message: `Nothing was committed, because the compile failed:\n${stderr}`,
      hint: 'Fix that on the branch.',
    });
  await git(['add', '--all', '--force', '--', ...folders]);
  if ((await git(['write-tree'])) === merged) return false;
  await git(['commit', '--quiet', '--message', isBehind ? `Merge ${base}, and compile cluster.yaml` : SUBJECT], BOT);
  return true;
}

/** Merges without a commit. @returns the paths with a conflict */
async function beginMerge(ref: string): Promise<string[]> {
  try {
    await git(['merge', '--no-commit', '--no-ff', ref], BOT);
    return [];
  } catch (error) {
    const conflicts = (await git(['diff', '--name-only', '--diff-filter=U', '-z'])).split('\0').filter(Boolean);
    if (conflicts.length === 0) throw error;
    return conflicts;
  }
}

const conflictError = (base: string, paths: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_CONFLICT',
    message: `This branch and ${base} conflict in ${abbreviateList(paths, 5)}. Nothing was committed.`,
    hint: `Merge ${base} in a clone, resolve these files, and run \`npm run compile\`. Or make your edit again on a new branch.`,
  });

function originOf(token: string, env: ProcessEnvironment) {
  const login = gitLoginSettings(env['GITHUB_SERVER_URL'] ?? 'https://github.com', token);
  return {
    /** '' if there is no such branch. */
    tipOf: async (branch: string): Promise<string> =>
      (await git(['ls-remote', 'origin', `refs/heads/${branch}`], login)).split('\t')[0] ?? '',
    push: (branch: string): Promise<string> =>
      git(['push', '--quiet', 'origin', `HEAD:refs/heads/${branch}`], login).catch(error => {
        if (!(error instanceof DeployError)) throw error;
        const hint =
          'The job needs `contents: write`, and no rule may protect the branch. Or run `npm run compile` in a clone.';
        throw new DeployError({ ...error.problem, hint });
      }),
  };
}

/** Each commit of main gets a branch of its own, so that no branch is ever overwritten. */
async function proposeForMain(head: string, token: string, env: ProcessEnvironment): Promise<string> {
  const { GITHUB_REPOSITORY: repository = '', GITHUB_SERVER_URL: server = 'https://github.com' } = env;
  const [branch, origin] = [`starrocks-ha/compile-${head.slice(0, 12)}`, originOf(token, env)];
  if ((await origin.tipOf(branch)) === '') await origin.push(branch);
  const github = createGitHubClient({ token, repository, apiUrl: gitHubApiUrl(env) });
  const last = await lastPullRequest(github, repository.split('/')[0] ?? '', branch);
  const body = `generated/ on main is not up to date, so deploys are refused until this is merged. ${howToStartChecks(env)}`;
  try {
    const number =
      last?.state === 'open'
        ? last.number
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
