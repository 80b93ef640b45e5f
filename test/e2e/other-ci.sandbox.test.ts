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

async function job(
  name: string,
  variables = {},
): Promise<{ readonly exitCode: number; readonly log: string }> {
  const { script, after_script = [':'] } = pipeline[name];
  const lines = ['exec 2>&1', 'after() {', ...after_script, '}', 'trap after EXIT', ...script];
  const child = spawn('bash', ['-ec', lines.join('\n')], {
    cwd: cluster.project.folder,
    stdio: ['ignore', 'pipe', 'ignore'],
    env: {
      ...pipeline.variables,
      PATH: `${dirname(process.execPath)}:${process.env['PATH']}`,
      HOME: cluster.project.folder,
      CI: 'true',
      CLUSTER: 'lab',
      CI_PIPELINE_URL: PIPELINE_URL,
      CI_MERGE_REQUEST_DIFF_BASE_SHA: git('rev-parse', 'HEAD~'),
      GIT_AUTHOR_NAME: 'olga',
      SSH_KEY_FILE: cluster.project.keepKey(),
      ...variables,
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
  (await cluster.sql(cluster.host(0), 'SHOW GLOBAL VARIABLES')).find(
    row => row['Variable_name'] === 'query_timeout',
  )?.['Value'];

beforeAll(() => {
  mkdirSync(dirname(inClone(pipeline.variables.PROGRAM)), { recursive: true });
  copyFileSync(program()[0] ?? '', inClone(pipeline.variables.PROGRAM));
  writeFileSync(inClone('.gitignore'), '/key\n/*.json\n/.cache\n');
  const staging =
    'cluster: staging\nstarrocks: { version: 4.1.8 }\nmaster_host: 127.0.0.241\ndefault_replication_num: 1\nhosts: [127.0.0.241]\n';
  mkdirSync(inClone('clusters/staging'), { recursive: true });
  writeFileSync(inClone('clusters/staging/cluster.yaml'), staging);
  cluster.project.commit('the program, and a second cluster');
});

it('the pipeline shows the steps of a new cluster, deploys them, and records who did', async () => {
  declare(500);

  expect(await passes('plan')).toContain(`bootstrap the cluster on ${cluster.host(0).address}`);
  expect(await cluster.containers()).toEqual([]);

  await passes('deploy');
  expect(await queryTimeout()).toBe('500');
  const { stdout } = await cluster
    .host(0)
    .run(`cat ${cluster.host(0).deployDir}/state/history/*.json`);
  expect(JSON.parse(stdout)).toMatchObject({ actor: 'olga', why: PIPELINE_URL });
});

it('a merge request gets its review as text and as JSON', async () => {
  declare(501, { interrupt_jobs: true });

  expect(await passes('review')).toContain('query_timeout');

  expect(artifact('review-lab.json')).toMatchObject({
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
  [
    'the output of `status`',
    (plan: object) => JSON.stringify({ ...plan, mode: 'status' }),
    'holds no plan',
  ],
  [
    'a plan without its steps',
    (plan: object) => JSON.stringify({ ...plan, approval: null }),
    'holds no plan',
  ],
])('%s allows nothing', async (_name, damage, words) => {
  await passes('plan');
  writeFileSync(inClone('plan-lab.json'), damage(artifact('plan-lab.json')));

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

it('a job with a bad key shows why, and advises no command of GitHub', async () => {
  writeFileSync(inClone('key.json'), 'half a key');

  const { exitCode, log } = await job('plan', { SSH_KEY_FILE: inClone('key.json') });

  expect([exitCode, log]).toEqual([
    1,
    expect.stringMatching(/^failed\nE_KEY_FORMAT .+ Paste the whole file/m),
  ]);
  expect(log).not.toMatch(/gh secret|GitHub/);
});

it('the scheduled jobs take the steps that wait for the window, and drift is red until a deploy has approved them', async () => {
  const timeOfDayIn = (hours: number): string =>
    new Date(Date.now() + hours * 3_600_000).toISOString().slice(11, 16);
  const more = {
    allow_outage: true,
    variables: { query_timeout: 502 },
    restart_window: `${timeOfDayIn(11)}-${timeOfDayIn(15)} UTC`,
  };
  cluster.declare({ defaults: { be_env: { ZONE: 'b' } }, more });
  expect((await job('drift')).exitCode).toBe(2);

  await passes('plan');
  expect((await job('deploy')).exitCode).toBe(pipeline.deploy.allow_failure.exit_codes);
  await passes('drift');
  const before = await cluster.containers();
  expect(await passes('window')).toContain('the restart window is closed');

  const night = '--import=data:text/javascript,Date.now=(now=>()=>now()+12*3600000)(Date.now)';
  const { exitCode, log } = await job('window', { NODE_OPTIONS: night });
  expect([exitCode, await cluster.touchedSince(before)], log).toEqual([
    0,
    [`${cluster.host(0).address} starrocks-be`],
  ]);
});

it('the job `backup` fails for a cluster that names no bucket', async () => {
  const { exitCode, log } = await job('backup');
  expect([exitCode, log]).toEqual([1, expect.stringContaining('does not say where backups go')]);
});

it('a change that a deploy would refuse fails the review', async () => {
  declare(502, { cluster: 'renamed' });

  const { exitCode, log } = await job('review', { CLUSTER: 'renamed' });
  expect([exitCode, log]).toEqual([1, expect.stringContaining('refuse')]);
});
