import { execFileSync, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { GitHubServer } from '../github/server.ts';
import { program } from '../program.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { Project } from './project.ts';

/** The result of a job if GitHub refuses what the Action wants to write there. */
let sandbox: Sandbox;
let project: Project;
let github: GitHubServer;

const alone = (): string => `${sandbox.clusterYaml()}\ndefault_replication_num: 1\n`;

beforeAll(async () => {
  sandbox = await Sandbox.start({ hosts: 1, first: 241 });
  project = new Project(sandbox.privateKey);
  project.compile(alone());
  project.commit('one machine');
  github = await GitHubServer.start();
});

afterAll(async () => {
  await github.stop();
  project.remove();
  await sandbox.stop();
});

/** Runs the Action as a runner does. */
async function action(
  inputs: Readonly<Record<string, string>>,
  env: Readonly<Record<string, string>> = {},
) {
  const child = spawn(process.execPath, program(), {
    cwd: project.folder,
    env: {
      PATH: process.env['PATH'],
      RUNNER_TEMP: project.folder,
      GITHUB_REPOSITORY: 'acme/infra',
      GITHUB_API_URL: github.url,
      'INPUT_GITHUB-TOKEN': 'marked-token',
      ...Object.fromEntries(
        Object.entries(inputs).map(([name, value]) => [`INPUT_${name.toUpperCase()}`, value]),
      ),
      ...env,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (said += chunk));
  const code = await new Promise<number | null>(done => child.once('close', done));
  return { code, said };
}

independentTests();

describe('the drift job at GitHub, when the cluster differs from cluster.yaml', () => {
  const drift = () => action({ mode: 'drift', 'ssh-key': sandbox.privateKey });

  it('fails if it cannot open an issue because Issues are switched off', async () => {
    github.issuesOff = true;
    const { code, said } = await drift();
    github.issuesOff = false;
    expect(code, said).toBe(1);
    expect(said).toMatch(
      /^::error::sandbox: .+No issue says so: .+Issues has been disabled in this repository/m,
    );
    expect(said).toContain("Switch Issues on in the repository's settings");
  });

  it('opens an issue, and its step exits with 0', async () => {
    const { code, said } = await drift();
    expect([code, github.issues.map(({ title }) => title)], said).toEqual([
      0,
      ['sandbox differs from cluster.yaml'],
    ]);
  });
});

describe('the job that posts the plan as a pull request comment', () => {
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: project.folder, encoding: 'utf8' }).trim();

  /** Reviews the newest commit. */
  async function review() {
    const head = git('rev-parse', 'HEAD');
    const file = join(project.folder, '.git/event.json');
    const base = git('rev-list', '--max-parents=0', 'HEAD');
    writeFileSync(
      file,
      JSON.stringify({ pull_request: { number: 7, head: { sha: head }, base: { sha: base } } }),
    );
    return action({ mode: 'review' }, { GITHUB_EVENT_PATH: file });
  }

  it('passes with a warning if GitHub refuses its first comment', async () => {
    github.readOnly = true;
    const { code, said } = await review();
    github.readOnly = false;
    expect([code, github.comments.filter(({ issue }) => issue === 7)], said).toEqual([0, []]);
    expect(said).toMatch(/^::warning.+Resource not accessible by integration/m);
  });

  it('fails if GitHub refuses the update and the comment still shows the plan of an earlier commit', async () => {
    expect(await review()).toMatchObject({ code: 0 });
    project.compile(`${alone()}allow_outage: true\n`);
    project.commit('another plan');
    github.readOnly = true;
    const { code, said } = await review();
    github.readOnly = false;
    expect(code, said).toBe(1);
    expect(said).toMatch(
      /^::error::.+still shows the plan of an earlier commit.+Resource not accessible/m,
    );
  });
});

describe('an edit of cluster.yaml that a deploy refuses', () => {
  const compiled = (): string => join(project.generated, 'cluster.json');
  const cluster = (): ClusterJson => JSON.parse(readFileSync(compiled(), 'utf8'));

  it('is refused by the pull request review too, with the same message', async () => {
    project.compile(alone());
    expect((await project.run('deploy')).outcome).toBe('changed');
    const base = cluster();
    const edits: readonly ((text: string) => string)[] = [
      text => text.replace(/^cluster: .+$/m, 'cluster: renamed'),
      ...['query_port', 'http_port', 'edit_log_port', 'heartbeat_service_port'].map(
        name => (text: string) =>
          text.replace('defaults: { ', `defaults: { ports: { ${name}: 29999 }, `),
      ),
    ];
    for (const edit of edits) {
      // Ports that were assigned once stay, so start from the same cluster.json.
      writeFileSync(compiled(), JSON.stringify(base));
      project.compile(edit(alone()));
      const review = reviewChange({
        base,
        head: cluster(),
        baseTextsByPath: new Map(),
        headTextsByPath: new Map(),
      });
      expect(review.problems).not.toEqual([]);
      // The machine knows the repository by name, but this test has none.
      const expected = review.problems.map(one => ({
        ...one,
        message: one.message.replace('this repo', 'no repo'),
      }));
      // Docker calls new containers healthy only some seconds after the deploy.
      await vi.waitFor(
        async () =>
          expect((await project.run('plan')).problems).toEqual(expect.arrayContaining(expected)),
        { timeout: 60_000, interval: 1000 },
      );
    }
  });
});
