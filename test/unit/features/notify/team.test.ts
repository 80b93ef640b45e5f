import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { runAsAction } from '#deploy/action/action.ts';
import * as ask from '#deploy/cli/ask.ts';
import * as askPassword from '#deploy/cli/ask-password.ts';
import { runClusterCommandInTerminal, type TerminalOptions } from '#deploy/cli/run-in-terminal.ts';
import * as userKeys from '#deploy/cli/user-keys.ts';
import * as dispatch from '#deploy/features/dispatch.ts';
import { linkOfRun } from '#deploy/features/notify/run-link.ts';
import { Team } from '#deploy/features/notify/team.ts';
import { readToldFile } from '#deploy/features/notify/told-file.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { newsOfRun } from '#deploy/report/team-news.ts';
import { ChatServer, TOKEN } from '../../../chats/server.ts';
import { Project } from '../../../e2e/project.ts';
import { GitHubServer } from '../../../github/server.ts';
import { ModelledCluster } from '../../report/modelled-cluster.ts';
import { report } from '../../report/sample.ts';

const YAML = `cluster: analytics
starrocks: { version: 4.1.8, password: false }
master_host: 127.0.0.241
hosts: [127.0.0.241, 127.0.0.242, 127.0.0.243]
notify: TEAM_WEBHOOK
`;
const project = new Project('');
project.compile(YAML);
project.commit('A cluster');
afterAll(() => project.remove());

const edited = new ModelledCluster(YAML, `${YAML}defaults: { resources: { fe_heap: 12G } }\n`);
const { report: planned } = await edited.run('plan');
const { report: deployed } = await edited.run('deploy');
const { report: idle } = await new ModelledCluster(YAML).run('deploy');
const refused = report({
  outcome: 'refused',
  steps: [],
  problems: [{ code: 'E_GATE', host: null, step: null, message: 'No quorum.', hint: '' }],
});

const deadBackend = (host: string): Deviation => ({
  kind: 'dead',
  severity: 'error',
  node: `${host}/starrocks-be`,
  expected: 'alive',
  found: 'dead',
  hint: '',
});
const driftWith = (...hosts: string[]): RunReport =>
  report({
    mode: 'drift',
    outcome: 'differs',
    steps: [],
    hosts: [],
    findings: hosts.map(deadBackend),
  });

let chats: ChatServer;
let said: string;
let stateFolder: string;

beforeEach(async () => {
  chats = await ChatServer.start();
  said = '';
  stateFolder = mkdtempSync(join(project.folder, 'state-'));
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation(text => {
      said += text;
      return true;
    });

  for (const name of Object.keys(process.env))
    if (/^(GITHUB_|CI$|CI_JOB_URL|BUILD_URL)|_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  vi.stubEnv('TEAM_WEBHOOK', chats.addressOf('wecom'));
  vi.stubEnv('XDG_STATE_HOME', stateFolder);
  vi.stubEnv('GIT_AUTHOR_NAME', 'ada');
  vi.stubEnv('HOSTNAME', 'laptop');
});

afterEach(async () => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  process.exitCode = undefined;
  await chats[Symbol.asyncDispose]();
});

const refuseMessages = (): void => {
  chats.instead = response => response.end('{"errcode":45009,"errmsg":"api freq out of limit"}');
};

it('a change and a failure are news, and a plan and an idle deploy are not', () => {
  expect([planned, idle, report({ outcome: 'superseded', steps: [] })].map(newsOfRun)).toEqual([
    null,
    null,
    null,
  ]);
  expect([deployed, { ...refused, why: 'New secret' }].map(newsOfRun)).toMatchSnapshot();
});

describe('a command in a terminal or a timer', () => {
  function runEndingWith(result: RunReport, more: Partial<TerminalOptions> = {}): Promise<number> {
    vi.spyOn(ask, 'canPromptUser').mockReturnValue(false);
    vi.spyOn(askPassword, 'askStarRocksPassword').mockResolvedValue(null);
    vi.spyOn(userKeys, 'loadUserSshKeys').mockResolvedValue({} as never);
    vi.spyOn(dispatch, 'dispatchClusterCommand').mockResolvedValue(result);
    return runClusterCommandInTerminal(result.mode, {
      generated: project.generated,
      cluster: join(project.folder, 'cluster.yaml'),
      knownHosts: 'none',
      yes: true,
      ...more,
    });
  }

  it('sends one message for a change, and one for a plan that a script cannot deploy', async () => {
    expect([await runEndingWith(deployed), await runEndingWith(refused, { yes: false })]).toEqual([
      0, 1,
    ]);
    expect(chats.texts).toEqual([
      expect.stringMatching(
        /^StarRocks analytics: deploy by ada@laptop\n.*restarts 3 FEs.*as declared.*\nCommit \w{12}$/s,
      ),
      expect.stringContaining('No quorum.'),
    ]);
  });

  it('does not even fetch the address for an idle deploy, a dry run, `status` or `plan`', async () => {
    vi.stubEnv('TEAM_WEBHOOK', '');
    vi.stubEnv(
      'TEAM_WEBHOOK_COMMAND',
      `touch ${stateFolder}/ran; echo '${chats.addressOf('slack')}'`,
    );
    await runEndingWith(idle);
    await runEndingWith(refused, { dryRun: true });
    await runEndingWith({ ...refused, mode: 'status' });
    await runEndingWith({ ...refused, mode: 'plan' });
    expect(existsSync(`${stateFolder}/ran`)).toBe(false);

    vi.stubEnv('CI', 'true');
    await runEndingWith({ ...refused, mode: 'plan' });
    expect(chats.texts).toEqual([expect.stringContaining('plan by ada')]);
  });

  it('says that a message has failed, and keeps its exit code', async () => {
    refuseMessages();
    expect(await runEndingWith(deployed)).toBe(0);
    vi.stubEnv('TEAM_WEBHOOK', '');
    expect(await runEndingWith(deployed)).toBe(0);
    vi.stubEnv('TEAM_WEBHOOK_FILE', join(stateFolder, 'missing'));
    expect(await runEndingWith(deployed)).toBe(0);

    expect(said.match(/^warning: The message.*/gm)).toMatchSnapshot();
    expect(said).not.toContain(TOKEN);
  });

  it('sends each finding of `drift` once, but again after a message that has failed', async () => {
    refuseMessages();
    expect(await runEndingWith(driftWith('be-1'))).toBe(2);
    chats.instead = null;
    for (const hosts of [['be-1'], ['be-1'], ['be-1', 'be-2']])
      await runEndingWith(driftWith(...hosts));

    expect(chats.texts.map(text => text.match(/(?<=New on )be-\d/g))).toEqual([['be-1'], ['be-2']]);
    expect(readdirSync(join(stateFolder, 'starrocks-ha'))).toHaveLength(1);
  });

  it('says if `drift` cannot remember its findings', async () => {
    writeFileSync(join(stateFolder, 'starrocks-ha'), '');
    expect(await runEndingWith(driftWith('be-1'))).toBe(2);
    expect(said).toContain('XDG_STATE_HOME');
  });
});

describe('a job on GitHub', () => {
  let api: GitHubServer;
  beforeEach(async () => {
    api = await GitHubServer.start();
  });
  afterEach(() => api.stop());

  async function jobEndingWith(result: RunReport): Promise<void> {
    writeFileSync(join(stateFolder, 'output'), '');
    const env = {
      INPUT_MODE: result.mode,
      INPUT_GENERATED: project.generated,
      'INPUT_SSH-KEY': 'a key',
      'INPUT_GITHUB-TOKEN': 'token',
      GITHUB_API_URL: api.url,
      GITHUB_SERVER_URL: 'https://git.example',
      GITHUB_REPOSITORY: 'acme/infra',
      GITHUB_RUN_ID: '7',
      GITHUB_ACTOR: 'olga',
      GITHUB_OUTPUT: join(stateFolder, 'output'),
      RUNNER_TEMP: stateFolder,
    };
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
    vi.spyOn(process, 'once').mockReturnThis();
    vi.spyOn(dispatch, 'dispatchClusterCommand').mockResolvedValue(result);
    await runAsAction();
  }

  it('tells of a plan that has failed, with its link, and hides an address from a file', async () => {
    writeFileSync(join(stateFolder, 'address'), chats.addressOf('feishu'));
    vi.stubEnv('TEAM_WEBHOOK', '');
    vi.stubEnv('TEAM_WEBHOOK_FILE', join(stateFolder, 'address'));
    await jobEndingWith({ ...refused, mode: 'plan' });

    expect(chats.texts).toEqual([
      expect.stringMatching(
        /plan by olga\n.*No quorum\.\nhttps:\/\/git.example\/acme\/infra\/actions\/runs\/7$/,
      ),
    ]);
    expect(said).toContain(`::add-mask::${chats.addressOf('feishu')}\n`);
  });

  it('tells of a deploy that could not start', async () => {
    vi.stubEnv('INPUT_PARALLELISM', 'many');
    await jobEndingWith(deployed);
    expect(chats.texts).toEqual([expect.stringContaining('deploy failed. E_INPUT')]);
    expect(process.exitCode).toBe(1);
  });

  it('remembers the findings of `drift` in its issue, and stays green if a message fails', async () => {
    refuseMessages();
    await jobEndingWith(driftWith('be-1'));
    expect([said, process.exitCode]).toEqual([
      expect.stringContaining('::warning title=No message'),
      undefined,
    ]);

    chats.instead = null;
    for (const hosts of [['be-1'], ['be-1'], ['be-1', 'be-2'], ['be-1', 'be-2']])
      await jobEndingWith(driftWith(...hosts));

    expect(chats.texts.map(text => text.match(/(?<=New on )be-\d/g))).toEqual([['be-1'], ['be-2']]);
    expect([api.issues.length, api.comments.length]).toEqual([1, 2]);
    expect(existsSync(join(stateFolder, 'starrocks-ha'))).toBe(false);
  });
});

it('a slow command and a service that answers a byte at a time cost five seconds together', async () => {
  chats.instead = response => {
    const timer = setInterval(() => response.write(' '), 100);
    response.on('close', () => clearInterval(timer));
  };
  const warnings: string[] = [];
  const env = {
    PATH: process.env['PATH'],
    TEAM_WEBHOOK_COMMAND: `sleep 1; echo '${chats.addressOf('slack')}'`,
  };
  const team = Team.of({
    generatedFolder: project.generated,
    env,
    warn: text => warnings.push(text),
  });

  const started = performance.now();
  await team?.tellOfRun(deployed);

  expect(performance.now() - started).toBeLessThan(5000);
  expect(warnings).toEqual([expect.stringContaining('did not answer in time')]);
});

it('a crash is told without its text, which nothing has masked', async () => {
  const env = { PATH: process.env['PATH'], TEAM_WEBHOOK: chats.addressOf('json') };
  await Team.of({ generatedFolder: project.generated, env, warn: expect.unreachable })?.tellOfError(
    'backup',
    new Error('sesame'),
  );
  expect(chats.texts).toEqual([expect.stringContaining('backup failed')]);
  expect(chats.received[0]?.raw).not.toContain('sesame');
});

it.each([
  ['git@github.com:acme/infra.git', 'https://github.com/acme/infra/commit/4f2a'],
  ['https://ci:sesame@git.example:8443/a/b/c.git', 'https://git.example:8443/a/b/c/commit/4f2a'],
  ['ssh://git@git.example:2222/a/b', 'https://git.example/a/b/commit/4f2a'],
  ['work:acme/infra.git', null],
  ['/srv/git/infra.git', null],
])('with the origin %s, the link is %s', async (origin, link) => {
  execFileSync('git', ['config', 'remote.origin.url', origin], { cwd: project.folder });
  const place = { run: 'ada@laptop', commit: '4f2a', folder: project.folder };
  expect(await linkOfRun(place, {})).toBe(link);
  expect(await linkOfRun(place, { CI_JOB_URL: 'https://ci.example/1' })).toBe(
    'https://ci.example/1',
  );
  execFileSync('git', ['config', '--unset', 'remote.origin.url'], { cwd: project.folder });
});

it('the file of 0.13.0 is read, and a damaged one is empty', () => {
  const path = join(stateFolder, 'told.json');
  writeFileSync(path, '{"format":1,"told":["0a1b2c3d","h4e5f6a7"]}\n');
  expect(readToldFile(path)).toEqual(['0a1b2c3d', 'h4e5f6a7']);
  writeFileSync(path, readFileSync(path).subarray(0, 20));
  expect(readToldFile(path)).toEqual([]);
});
