import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { DeployMarker } from '#deploy/planner/world/machines/observed-machine.ts';
import {
  assertSameRepoAndNewerCommit,
  describeUnmergedDeploy,
  headOfMain,
  type RunProvenance,
  readProvenance,
} from '#deploy/remote/repository/provenance.ts';
import { GitHubServer } from '../../../github/server.ts';
import { problemOf } from '../../problem-of.ts';
import { gitIn } from './git-in.ts';

let clone: string;
/** First commit, the one after it, and one beside that. */
let commits: { readonly first: string; readonly second: string; readonly aside: string };

const git = (...args: string[]) => gitIn(clone, ...args);

function commit(message: string): string {
  git('commit', '-q', '--allow-empty', '--no-gpg-sign', '-m', message);
  return git('rev-parse', 'HEAD');
}

beforeAll(() => {
  clone = mkdtempSync(join(tmpdir(), 'starrocks-ha-clone-'));
  git('init', '-q', '-b', 'main');
  const first = commit('first');
  const second = commit('second');
  git('checkout', '-q', '-b', 'aside', first);
  commits = { first, second, aside: commit('aside') };
});

afterAll(() => rmSync(clone, { recursive: true }));

const ours = (commit: string, repository = 'acme/analytics'): RunProvenance => ({
  repository,
  commit,
  run: 'https://github.com/acme/analytics/actions/runs/9',
  actor: 'ada',
});
const left = (commit: string, repository = 'acme/analytics'): DeployMarker => ({
  cluster: 'analytics',
  repository,
  commit,
  run: 'https://github.com/acme/analytics/actions/runs/8',
  time: '2026-01-02T03:04:05.000Z',
});
const check = (by: RunProvenance, marker: DeployMarker, head: string | null = null) =>
  assertSameRepoAndNewerCommit(clone, by, '10.0.0.1', marker, {
    head: async () => head,
    hasDeployedState: async () => false,
  });

describe('the git history check before a deploy', () => {
  it('refuses a machine that another repository deployed, with a hint on how to proceed', async () => {
    expect(
      await problemOf(check(ours(commits.second, 'acme/copy'), left('f'.repeat(40)))),
    ).toMatchSnapshot({
      code: 'E_OTHER_REPOSITORY',
      host: '10.0.0.1',
      step: 'plan',
    });
  });

  it('accepts a machine that runs the commit being deployed, or an ancestor of it', async () => {
    await check(ours(commits.second), left(commits.second));
    await expect(check(ours(commits.second), left(commits.first))).resolves.toBeUndefined();
  });

  it('accepts the name of the repository in another case, and a new name whose history has the deployed commit', async () => {
    await check(ours(commits.second, 'Acme/Analytics'), left(commits.aside), commits.second);
    await expect(
      check(ours(commits.second, 'other/renamed'), left(commits.first)),
    ).resolves.toBeUndefined();
  });

  it.each([
    ['a later commit', () => commits.first, () => commits.second, '`git merge '],
    ['a commit of another branch', () => commits.second, () => commits.aside, '`git merge '],
    [
      'a commit that this clone lacks',
      () => commits.second,
      () => 'f'.repeat(40),
      'Fetch the whole history',
    ],
  ])(
    'refuses a machine that runs %s, because the commit being deployed does not descend from it',
    async (_what, here, there, hint) => {
      await expect(check(ours(here()), left(there()))).rejects.toMatchObject({
        problem: {
          code: 'E_NOT_A_DESCENDANT',
          host: '10.0.0.1',
          message: `10.0.0.1 runs commit ${there().slice(0, 12)} (https://github.com/acme/analytics/actions/runs/8), and ${here().slice(0, 12)} does not descend from it.`,
          hint: expect.stringContaining(hint),
        },
      });
    },
  );

  it("accepts the head of main, even if main was rewritten and the machine's commit is gone", async () => {
    await check(ours(commits.first), left('f'.repeat(40)), commits.first);
    await expect(
      check(ours(commits.second), left(commits.aside), commits.second),
    ).resolves.toBeUndefined();
  });

  it('refuses a commit that was the head only before main was rewritten', async () => {
    await expect(
      check(ours(commits.first), left('f'.repeat(40)), commits.second),
    ).rejects.toMatchObject({
      problem: {
        message: expect.stringMatching(
          new RegExp(
            `, nor is it the head of the default branch, which is ${commits.second.slice(0, 12)}\\.$`,
          ),
        ),
        hint: expect.stringContaining('state/deployed.json'),
      },
    });
  });

  it('accepts a machine that runs an ancestor commit without looking up the head of main', async () => {
    const never = () => Promise.reject(new Error('asked'));
    await assertSameRepoAndNewerCommit(
      clone,
      ours(commits.second),
      '10.0.0.1',
      left(commits.first),
      {
        head: never,
        hasDeployedState: never,
      },
    );
  });

  it("is skipped if the machine's last deploy or this one has no git commit", async () => {
    await check(ours(''), left(commits.second));
    await expect(check(ours(commits.first, ''), left('', ''))).resolves.toBeUndefined();
  });
});

describe('the head of main', () => {
  const inWorkflow = (api: GitHubServer) => ({
    GITHUB_REPOSITORY: 'acme/infra',
    GITHUB_API_URL: api.url,
  });

  it('is read from the GitHub API in a workflow, where git has no credentials', async () => {
    const api = await GitHubServer.start();
    expect(await headOfMain(clone, inWorkflow(api), 'token')).toBe(null);
    api.settings.defaultBranch = 'trunk';
    api.git.branches.set('trunk', commits.first);
    expect(await headOfMain(clone, inWorkflow(api), 'token')).toBe(commits.first);
    api.main = () => commits.second;
    expect(await headOfMain(clone, inWorkflow(api), 'token')).toBe(commits.second);
    await api.stop();
  });

  it("is read from the remote in a terminal, not from the clone's stale origin/main", async () => {
    expect(await headOfMain(clone, {}, null)).toBe(null);
    const origin = mkdtempSync(join(tmpdir(), 'starrocks-ha-origin-'));
    execFileSync('git', ['clone', '-q', '--bare', clone, origin]);
    git('remote', 'add', 'origin', origin);
    git('fetch', '-q', 'origin');
    execFileSync('git', ['branch', '-q', '-f', 'main', commits.first], { cwd: origin });
    expect(await headOfMain(clone, {}, null)).toBe(commits.first);
    expect(await headOfMain(clone, {}, null, 60_000)).toBe(commits.first);
    gitIn(origin, 'branch', '-D', 'main');
    expect(await headOfMain(clone, {}, null)).toBe(commits.aside);
    rmSync(origin, { recursive: true });
    expect(await headOfMain(clone, {}, null)).toBe(null);
    git('remote', 'remove', 'origin');
  });
});

it('a deploy from a terminal detects uncommitted changes in its own files, and ignores other files', async () => {
  const file = join(clone, 'cluster.yaml');
  const uncommitted = async () =>
    (await readProvenance(clone, { USER: 'ada' }, [file])).uncommitted;
  writeFileSync(join(clone, 'notes.txt'), 'a draft');
  expect(await uncommitted()).toBe(false);
  writeFileSync(file, 'cluster: analytics');
  expect(await uncommitted()).toBe(true);
  git('add', 'cluster.yaml');
  expect(await uncommitted()).toBe(true);
  commit('the cluster');
  expect(await uncommitted()).toBe(false);
  writeFileSync(file, 'cluster: other');
  expect(await uncommitted()).toBe(true);
});

it('a deploy from another branch is named with its author', async () => {
  git('checkout', '-q', '-f', '-b', 'hotfix', commits.second);
  writeFileSync(join(clone, 'cluster.json'), '{}');
  git('add', 'cluster.json');
  const fix = { ...left(commit('More memory')), run: 'ann@laptop' };
  expect(await describeUnmergedDeploy(clone, ours(commits.second), fix)).toBe(
    `commit ${fix.commit.slice(0, 12)} (hotfix: "More memory" by ada), which ann@laptop deployed on 2026-01-02`,
  );
  expect(await describeUnmergedDeploy(clone, ours(commits.second), left(commits.first))).toBeNull();
});

it('a run from Windows has the names of its user and computer', async () => {
  vi.stubEnv('GIT_CONFIG_GLOBAL', '/dev/null');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(
    await readProvenance(tmpdir(), { USERNAME: 'Ann Lee', COMPUTERNAME: 'LAPTOP-7' }),
  ).toMatchObject({
    actor: 'Ann Lee',
    run: 'Ann Lee@LAPTOP-7',
  });
});

it("a run in a terminal has git's user and the computer's name, and not a shared login", async () => {
  git('config', 'user.name', 'Ann');
  expect(await readProvenance(clone, { USER: 'ubuntu' })).toMatchObject({
    actor: 'Ann',
    run: `Ann@${hostname()}`,
  });
});
