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
    expect([(await compile('edit')).isPushed, (await compile('edit')).isPushed]).toEqual([true, false]);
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
    expect((await again()).markdown).toContain(`/compare/main...starrocks-ha/compile-${main.slice(0, 12)}`);
    api.readOnly = false;
    await again();
    await again();
    expect([inOrigin('rev-parse', 'main'), api.git.pulls.length]).toEqual([main, 1]);
  });

  it('says how the checks start on Enterprise Server', async () => {
    expect((await compile('edit', { GITHUB_SERVER_URL: 'https://ghe.example' })).markdown).toContain('reopen');
  });

  it('gives git the token for its own server, and stores it nowhere', async () => {
    const header = (url: string) =>
      gitInCheckout(
        ['config', '--get-urlmatch', 'http.extraheader', url],
        gitLoginSettings('https://ghe.example', 'token'),
      );
    expect(await header('https://ghe.example/acme/infra')).toBe(`Authorization: Basic ${btoa('x-access-token:token')}`);
    await expect(header('https://other.example/acme/infra')).rejects.toThrow();
    expect(readFileSync('.git/config', 'utf8')).not.toContain('Authorization');
  });
});
