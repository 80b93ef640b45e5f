import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { gitInCheckout, gitLoginSettings } from '#deploy/action/checkout.ts';
import { compileBranch } from '#deploy/action/compile-branch.ts';
import { Project } from '../../e2e/project.ts';
import { GitHubServer } from '../../github/server.ts';
import { three, yaml } from '../planner/review/sides.ts';
import { problemOf } from '../problem-of.ts';
import { gitIn } from '../remote/repository/git-in.ts';

const before = process.cwd();
let project: Project;
let api: GitHubServer;

const git = (...args: string[]) => gitIn(project.folder, ...args);
const inOrigin = (...args: string[]) => gitIn(join(project.folder, '.git/origin'), ...args);

/** Stands in for `compile`, and also writes outside generated/. The workflows' tests run the real one. */
const COMPILER = `const fs = require('node:fs');
fs.copyFileSync('cluster.yaml', 'generated/README.md');
fs.writeFileSync('stray', '');`;

function pushEdit(branch: string, more: string): void {
  writeFileSync('cluster.yaml', yaml(three, more));
  project.commit('an edit');
  git('push', '-q', 'origin', `HEAD:refs/heads/${branch}`);
}

const compile = (branch: string, env: object = {}) =>
  compileBranch(
    { token: 'token', program: '.git/compiler.cjs' },
    { GITHUB_REF_NAME: branch, GITHUB_REPOSITORY: 'acme/infra', GITHUB_API_URL: api.url, ...env },
  );

beforeEach(async () => {
  api = await GitHubServer.start();
  project = new Project('');
  process.chdir(project.folder);
  project.compile(yaml(three));
  project.commit('the cluster');
  writeFileSync('.git/compiler.cjs', COMPILER);
  git('init', '-q', '--bare', '.git/origin');
  git('remote', 'add', 'origin', '.git/origin');
  git('push', '-q', 'origin', 'main');
  pushEdit('edit', 'allow_outage: true\n');
});

afterEach(async () => {
  process.chdir(before);
  project.remove();
  await api.stop();
});

describe('the commit of generated/ by a workflow', () => {
  it('has only files of generated/, and is made once', async () => {
    expect([(await compile('edit')).isPushed, (await compile('edit')).isPushed]).toEqual([
      true,
      false,
    ]);
    expect(inOrigin('diff', '--name-only', 'edit~', 'edit')).toBe('generated/README.md');
  });

  it('does not bring back a commit that somebody has dropped meanwhile', async () => {
    inOrigin('branch', '-f', 'edit', 'main');
    expect((await compile('edit')).isPushed).toBe(false);
    expect(inOrigin('rev-parse', 'edit')).toBe(inOrigin('rev-parse', 'main'));
  });

  it('leaves a conflict in cluster.yaml to a person', async () => {
    git('checkout', '-q', 'origin/main');
    pushEdit('main', 'allow_outage: false\n');
    git('checkout', '-q', 'origin/edit');
    expect(await problemOf(compile('edit'))).toMatchObject({ code: 'E_CONFLICT' });
  });

  it('never goes to main, but into one pull request, or behind a link if workflows may open none', async () => {
    pushEdit('main', 'allow_outage: false\n');
    const main = inOrigin('rev-parse', 'main');
    const again = () => {
      git('checkout', '-q', main);
      return compile('main');
    };
    api.readOnly = true;
    expect((await again()).markdown).toContain(
      `/compare/main...starrocks-ha/compile-${main.slice(0, 12)}`,
    );
    api.readOnly = false;
    await again();
    await again();
    expect([inOrigin('rev-parse', 'main'), api.git.pulls.length]).toEqual([main, 1]);
  });

  it('opens no pull request from a branch that somebody else has filled', async () => {
    pushEdit('main', 'allow_outage: false\n');
    const main = inOrigin('rev-parse', 'main');
    const branch = `starrocks-ha/compile-${main.slice(0, 12)}`;
    pushEdit(branch, 'interrupt_jobs: false\n');
    git('checkout', '-q', main);
    expect([(await problemOf(compile('main'))).code, api.git.pulls]).toEqual(['E_CONFLICT', []]);
    inOrigin('branch', '-D', branch);
    git('checkout', '-q', main);
    await compile('main');
    expect(api.git.pulls).toHaveLength(1);
  });

  it('updates CODEOWNERS, but adds none', async () => {
    writeFileSync('.git/compiler.cjs', `${COMPILER} fs.appendFileSync('CODEOWNERS', '#');`);
    await compile('edit');
    expect(inOrigin('ls-tree', '--name-only', 'edit')).not.toContain('CODEOWNERS');
    pushEdit('edit', 'allow_outage: false\n');
    await compile('edit');
    expect(inOrigin('diff', '--name-only', 'edit~', 'edit')).toContain('CODEOWNERS');
  });

  it('says how the checks start on Enterprise Server', async () => {
    expect(
      (await compile('edit', { GITHUB_SERVER_URL: 'https://ghe.example' })).markdown,
    ).toContain('reopen');
  });

  it('gives git the token for its own server, and stores it nowhere', async () => {
    const header = (url: string) =>
      gitInCheckout(
        ['config', '--get-urlmatch', 'http.extraheader', url],
        gitLoginSettings('https://ghe.example', 'token'),
      );
    expect(await header('https://ghe.example/acme/infra')).toBe(
      `Authorization: Basic ${btoa('x-access-token:token')}`,
    );
    await expect(header('https://other.example/acme/infra')).rejects.toThrow();
    expect(readFileSync('.git/config', 'utf8')).not.toContain('Authorization');
  });
});

describe('"Rebase and merge" after main has changed the cluster', () => {
  /** Merges an edit of another line into main, and checks out the branch `edit` again. */
  function advanceMain(): void {
    git('checkout', '-q', '--force', 'origin/main');
    const text = yaml(three).replace('3.3.18', '3.3.19');
    for (const path of ['cluster.yaml', 'generated/README.md']) writeFileSync(path, text);
    git('add', '--update');
    git('commit', '-q', '-m', 'another edit');
    git('push', '-q', 'origin', 'HEAD:main');
    git('checkout', '-q', 'origin/edit');
  }

  /** Returns the compiled file after the rebase, which must give the same files as a merge. */
  function rebased(): string {
    git('checkout', '-q', '--force', 'origin/edit');
    git('rebase', '-q', '--force-rebase', 'origin/main');
    expect(git('diff', 'origin/edit')).toBe('');
    return readFileSync('generated/README.md', 'utf8');
  }

  const BOTH_EDITS = /3\.3\.19.*allow_outage: true/s;

  it('keeps the compile', async () => {
    advanceMain();
    await compile('edit');
    expect(rebased()).toMatch(BOTH_EDITS);
  });

  it("works although the workflow's earlier commit conflicts, and the person's commit stays as it is", async () => {
    const edit = inOrigin('rev-parse', 'edit');
    await compile('edit');
    advanceMain();
    await compile('edit');
    expect(inOrigin('rev-list', 'edit')).toContain(edit);
    expect(rebased()).toMatch(BOTH_EDITS);
  });

  it.each<[string, () => unknown]>([
    [
      "a person has amended the workflow's commit",
      () => [
        git('commit', '-q', '--amend', '--no-edit'),
        git('push', '-q', '-f', 'origin', 'HEAD:edit'),
      ],
    ],
    [
      'a rule forbids force pushes',
      () => inOrigin('config', 'receive.denyNonFastForwards', 'true'),
    ],
  ])('is advised against, and no commit is dropped, if %s', async (_, arrange) => {
    await compile('edit');
    arrange();
    const tip = inOrigin('rev-parse', 'edit');
    advanceMain();
    expect((await compile('edit')).markdown).toContain('squash');
    expect([inOrigin('rev-list', 'edit'), inOrigin('show', 'edit:generated/README.md')]).toEqual([
      expect.stringContaining(tip),
      expect.stringMatching(BOTH_EDITS),
    ]);
  });
});
