/**
 * Tells this project's files from the user's in a repository that is a copy of the whole project. A file is the
 * project's if it has one of the project's paths, and is as the commit has it that the user copied.
 */

import { quoteCommand } from '#compiler/base/command-text.ts';
import { DeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { EARLIER_RELEASE_COMMITS } from './earlier-releases.ts';
import { ACTION_FOLDER, BUNDLED_WORKFLOWS, PROGRAM_PATH } from './program-files.ts';

/** The files and folders that `migrate` may remove or replace. The cluster's own files and LICENSE are not among them. */
const PROJECT_PATHS: readonly string[] = [
  ...['compiler', 'test', '.ci', ACTION_FOLDER, 'README.md', 'tsconfig.json', '.biome.json'],
  ...['.gitattributes', '.ignore', '.npmrc', '.vscode/extensions.json', '.vscode/settings.json'],
  ...['CONTRIBUTING.md', 'SECURITY.md', 'ISSUE_TEMPLATE/trial.yml', 'pull-request.png'].map(
    name => `.github/${name}`,
  ),
  ...['README.md', 'ci.yml', 'nightly.yml', 'release.yml'].map(name => `.github/workflows/${name}`),
  ...Object.keys(BUNDLED_WORKFLOWS),
];

export const isProjectPath = (path: string): boolean =>
  PROJECT_PATHS.some(projectPath => `${path}/`.startsWith(`${projectPath}/`));

/** The project as the user has copied it. */
export interface ProjectCopy {
  /** The short hash and the subject of the commit that holds it. */
  readonly commit: string;
  readonly paths: ReadonlySet<string>;
  /** Those of `paths` that the repository still has as they were, apart from their line endings. */
  readonly unchangedPaths: ReadonlySet<string>;
  readonly readme: string;
  readonly packageJson: string;
}

/**
 * Reads the project's files from the history of the repository in the working directory.
 * @param namedCommit the commit that holds them, if the user has named it
 * @throws DeployError E_NOT_A_TEMPLATE if no commit is known to hold them
 */
export async function readProjectCopy(namedCommit: string | undefined): Promise<ProjectCopy> {
  const revision = namedCommit ?? (await lastBuildOfProject()) ?? (await commitOfTemplate());
  if (revision === undefined) throw unknownCommitError();

  const verify = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${revision}^{commit}`];
  const commit = (await runProgram('git', verify)).stdout.trim();
  const tree = commit === '' ? '' : await git('ls-tree', '-r', '-z', '--name-only', commit);
  const paths = tree.split('\0').filter(isProjectPath);
  if (!paths.includes('compiler/compile.ts')) throw unknownCommitError();

  const changedPaths = new Set([...(await pathsChangedSince(commit)), ...(await unwatchedPaths())]);
  const textOf = async (path: string): Promise<string> =>
    (await runProgram('git', ['show', `${commit}:./${path}`])).stdout;
  return {
    commit: (await git('log', '-1', '--no-show-signature', '--format=%h "%s"', commit)).trim(),
    paths: new Set(paths),
    unchangedPaths: new Set(paths.filter(path => !changedPaths.has(path))),
    readme: await textOf('README.md'),
    packageJson: await textOf('package.json'),
  };
}

/**
 * In a clone or a fork, returns the last commit in which the project has built its program. Users may build it too, so
 * the commit must have an author and a committer from the history of the earlier releases.
 */
async function lastBuildOfProject(): Promise<string | undefined> {
  const released = await commitsOf('%ae %ce', '--ignore-missing', ...EARLIER_RELEASE_COMMITS);
  const maintainers = new Set(released.map(({ text }) => text));

  const builds = await commitsOf('%ae %ce', 'HEAD', '--', PROGRAM_PATH);
  return builds.find(({ text }) => maintainers.has(text))?.hash;
}

/** Returns the commit that GitHub's **Use this template** has made. A person's first commit may hold files of theirs. */
async function commitOfTemplate(): Promise<string | undefined> {
  const roots = await commitsOf('%cn <%ce> %s', '--max-parents=0', 'HEAD');
  const byGitHub = /^GitHub(?: Enterprise)? <noreply@\S+> Initial commit$/;
  return roots.find(({ text }) => byGitHub.test(text))?.hash;
}

/** Lists commits, newest first, each with the text that git's `format` gives for it. */
async function commitsOf(
  format: string,
  ...selection: readonly string[]
): Promise<{ readonly hash: string; readonly text: string }[]> {
  const output = await git('rev-list', `--format=${format}`, ...selection);
  return [...output.matchAll(/^commit (\w+)\n(.*)$/gm)].map(([, hash = '', text = '']) => ({
    hash,
    text,
  }));
}

async function pathsChangedSince(commit: string): Promise<string[]> {
  const options = ['--numstat', '-z', '--no-renames', '--relative', '--ignore-cr-at-eol'];
  const output = await git('diff', ...options, commit, 'HEAD', '--');

  // Each entry has the numbers of added and deleted lines, and the path.
  const entries = output.split('\0').filter(entry => !entry.startsWith('0\t0\t'));
  return entries.map(entry => entry.split('\t').slice(2).join('\t'));
}

/** Lists the files with `--skip-worktree` or `--assume-unchanged`. Git neither shows nor keeps their edits. */
async function unwatchedPaths(): Promise<string[]> {
  const entries = (await git('ls-files', '-v', '-z')).split('\0');
  return entries.filter(entry => !entry.startsWith('H ')).map(entry => entry.slice(2));
}

/** @throws DeployError E_NOT_A_TEMPLATE, because an empty answer would mean that the user has changed nothing */
async function git(...words: readonly string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await runProgram('git', words);
  if (exitCode === 0) return stdout;
  throw new DeployError({
    code: 'E_NOT_A_TEMPLATE',
    message: 'git cannot read the history of this repository. Nothing was changed.',
    hint: 'Run the command in a whole clone.',
    detail: stderr.trim().split('\n'),
  });
}

const unknownCommitError = (): DeployError =>
  new DeployError({
    code: 'E_NOT_A_TEMPLATE',
    message:
      'No commit is known to hold starrocks-ha as you copied it, so its files cannot be told from yours. Nothing was changed.',
    hint: `Name a commit in which its folders, workflows, README.md and package.json have nothing of yours: ${quoteCommand('migrate', '--copied-in', 'COMMIT')}. If you have never changed those, that is HEAD.`,
  });
