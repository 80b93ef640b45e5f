import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeAll, expect, it } from 'vitest';
import { parse } from 'yaml';
import { codeOf, manualPage } from '../check/examples.ts';
import { program } from '../program.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';

/* The jobs of the manual's GitLab pipeline run as a shell runner starts them. Each test continues from the one before. */

const cluster = await clusterInSandbox({ version: '4.1.8', hosts: 1, env: { STANDIN_SPEED: '4' } });
const pipeline = parse(codeOf(manualPage('other-ci.md'), 'yaml')[0] ?? '');
const PIPELINE_URL = 'https://gitlab.example.org/acme/infra/-/pipelines/7';

const inClone = (path: string): string => join(cluster.project.folder, path);
const artifact = (name: string) => JSON.parse(readFileSync(inClone(name), 'utf8'));
const git = (...words: string[]): string =>
  execFileSync('git', words, { cwd: cluster.project.folder, encoding: 'utf8' }).trim();

const declare = (timeout: number, more = {}): void =>
  cluster.declare({ more: { allow_outage: true, variables: { query_timeout: timeout }, ...more } });

async function job(name: string): Promise<{ readonly exitCode: number; readonly log: string }> {
  const child = spawn('bash', ['-ec', `exec 2>&1\n${pipeline[name].script.join('\n')}`], {
    cwd: cluster.project.folder,
    stdio: ['ignore', 'pipe', 'ignore'],
    env: {
      ...pipeline.variables,
      PATH: `${dirname(process.execPath)}:${process.env['PATH']}`,
      HOME: cluster.project.folder,
      CI: 'true',
      CI_PIPELINE_URL: PIPELINE_URL,
      CI_MERGE_REQUEST_DIFF_BASE_SHA: git('rev-parse', 'HEAD~'),
      GIT_AUTHOR_NAME: 'olga',
      SSH_KEY_FILE: cluster.project.keepKey(),
    },
  });
  const [log, [exitCode]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  return { exitCode, log };
}

async function passes(name: string): Promise<string> {
  const { exitCode, log } = await job(name);
  expect(exitCode, log).toBe(0);
  return log;
}

async function expectRefusedDeploy(words: string): Promise<void> {
  const before = await cluster.containers();
  const { exitCode, log } = await job('deploy');
  expect([exitCode, log.replaceAll(/\s+/g, ' ')]).toEqual([1, expect.stringContaining(words)]);
  expect(await cluster.containers()).toEqual(before);
}

const queryTimeout = async () =>
  (await cluster.sql(cluster.host(0), 'SHOW GLOBAL VARIABLES')).find(row => row['Variable_name'] === 'query_timeout')?.[
    'Value'
  ];

beforeAll(() => {
  mkdirSync(dirname(inClone(pipeline.variables.PROGRAM)), { recursive: true });
  copyFileSync(program()[0] ?? '', inClone(pipeline.variables.PROGRAM));
  writeFileSync(inClone('.gitignore'), '/key\n/*.json\n/.cache\n');
  cluster.project.commit('the program');
});

it('the pipeline shows the steps of a new cluster, deploys them, and records who did', async () => {
  declare(500);

  expect(await passes('plan')).toContain(`bootstrap the cluster on ${cluster.host(0).address}`);
  expect(await cluster.containers()).toEqual([]);

  await passes('deploy');
  expect(await queryTimeout()).toBe('500');
  const { stdout } = await cluster.host(0).run(`cat ${cluster.host(0).deployDir}/state/history/*.json`);
  expect(JSON.parse(stdout)).toMatchObject({ actor: 'olga', why: PIPELINE_URL });
});

it('a merge request gets its review as text and as JSON', async () => {
  declare(501, { interrupt_jobs: true });

  expect(await passes('review')).toContain('query_timeout');

  expect(artifact('review.json')).toMatchObject({
    cluster: 'lab',
    base: git('rev-parse', 'HEAD~'),
    outcome: 'differs',
    stale: false,
    problems: [],
    waves: [{ steps: [{ action: 'variables', reason: expect.stringContaining('501') }] }],
    settings: [{ name: 'interrupt_jobs', from: 'false', to: 'true' }],
  });
});

it('a saved plan is refused once the cluster needs a step that it lacks', async () => {
  await passes('plan');
  await cluster.host(0).run('docker stop starrocks-be');

  await expectRefusedDeploy(`not approved: start starrocks-be on ${cluster.host(0).address}`);
  expect(await queryTimeout()).toBe('500');
});

it('a saved plan is refused after a further merge', async () => {
  await passes('plan');
  declare(502);

  await expectRefusedDeploy('has changed since the plan');
});

it.each([
  ['the empty file of a plan that could not start', () => '', 'holds no plan'],
  ['the output of `status`', (plan: object) => JSON.stringify({ ...plan, mode: 'status' }), 'holds no plan'],
  ['a plan without its steps', (plan: object) => JSON.stringify({ ...plan, approval: null }), 'holds no plan'],
])('%s allows nothing', async (_name, damage, words) => {
  await passes('plan');
  writeFileSync(inClone('plan.json'), damage(artifact('plan.json')));

  await expectRefusedDeploy(words);
});

it('a new plan is deployed, and a retry of that job changes nothing', async () => {
  await passes('plan');
  await passes('deploy');
  expect(await queryTimeout()).toBe('502');

  const before = await cluster.containers();
  await passes('deploy');
  expect(await cluster.containers()).toEqual(before);
});

it('a change that a deploy would refuse fails the review', async () => {
  declare(502, { cluster: 'renamed' });

  expect((await job('review')).exitCode).toBe(1);
});
