import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { outputIn } from '../../e2e/command-line.ts';
import { Project } from '../../e2e/project.ts';
import { three, yaml } from '../planner/review/sides.ts';
import { gitIn } from '../remote/repository/git-in.ts';

const ADDED = '192.168.1.13';
let project: Project;
let first: string;

const git = (...args: string[]): string => gitIn(project.folder, ...args);

function commit(hosts: readonly string[]): string {
  project.compile(yaml(hosts));
  project.commit('a change');
  return git('rev-parse', 'HEAD');
}

async function review(...words: string[]): Promise<[number | null, string]> {
  const { exitCode, stdout } = await outputIn({ folder: project.folder, env: {} }, [
    'review',
    ...words,
  ]);
  return [exitCode, stdout.replaceAll(/\s+/g, ' ').trim()];
}

const comparedWith = (base: string, what: string): unknown =>
  expect.stringContaining(`Compared with ${base.slice(0, 7)}, ${what}`);

beforeEach(() => {
  project = new Project('');
  first = commit(three);
  git('branch', '-M', 'main');
});
afterEach(() => project.remove());

describe('`review` without --base', () => {
  it("shows all of a branch's commits, and none that main has got since", async () => {
    commit([...three, '192.168.1.14']);
    git('switch', '-qc', 'more', first);
    commit([...three, ADDED]);
    git('commit', '-q', '--allow-empty', '-m', 'later');

    const [exitCode, screen] = await review();
    expect([exitCode, screen]).toEqual([2, comparedWith(first, 'where this branch left main.')]);
    expect([screen.includes(ADDED), screen.includes('192.168.1.14')]).toEqual([true, false]);
    expect(await review('--base', 'HEAD')).toEqual([0, expect.stringContaining('the last commit')]);
  });

  it("goes by the remote's default branch, and on that branch by the last commit", async () => {
    git('update-ref', 'refs/remotes/origin/trunk', first);
    git('symbolic-ref', 'refs/remotes/origin/HEAD', 'refs/remotes/origin/trunk');
    const last = commit([...three, ADDED]);
    expect(await review()).toEqual([2, comparedWith(first, 'where this branch left origin/trunk')]);

    git('branch', '-M', 'trunk');
    expect(await review()).toEqual([0, comparedWith(last, 'the last commit.')]);
  });

  it('says so if the clone has no commit in common with the default branch', async () => {
    git('checkout', '-q', '--orphan', 'alone');
    const last = commit([...three, ADDED]);
    expect(await review()).toEqual([0, comparedWith(last, 'the last commit, because')]);
  });
});
