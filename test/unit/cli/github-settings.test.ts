import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { checkGitHubSettings, gitHubSetupSteps } from '#deploy/cli/github-settings.ts';
import { gitUrlRepository } from '#deploy/remote/github/server.ts';

/** What the repository acme/infra has, by path; what is not here is not there. */
const complete: Readonly<Record<string, object>> = {
  '/repos/acme/infra': { private: false, has_issues: true },
  'environments/starrocks': { deployment_branch_policy: { custom_branch_policies: true } },
  'environments/starrocks/secrets': { secrets: [{ name: 'SSH_PRIVATE_KEY' }, { name: 'STARROCKS_PASSWORD' }] },
  'environments/starrocks-approval': { protection_rules: [{ type: 'required_reviewers', reviewers: [{ id: 1 }] }] },
  'actions/variables/STARROCKS_RUNNER': { value: 'self-hosted' },
};
let there: Readonly<Record<string, object>> = complete;
let refuses = false;
const asked: string[] = [];
let server: Server;
let env: Record<string, string>;

beforeAll(async () => {
  server = createServer((request, response) => {
    const path = new URL(request.url ?? '', 'http://x').pathname.replace('/repos/acme/infra/', '');
    asked.push(`${request.method} ${path}`);
    const answer = there[path];
    response.writeHead(refuses ? 403 : answer === undefined ? 404 : 200, { 'content-type': 'application/json' });
    response.end(JSON.stringify(answer ?? { message: 'Not Found' }));
  });
  await new Promise<void>(done => server.listen(0, '127.0.0.1', done));
  env = { GH_TOKEN: 'marked-token', GITHUB_API_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
});

afterAll(() => new Promise(done => server.close(done)));

async function look(changes: Readonly<Record<string, object | undefined>> = {}, environment = 'starrocks') {
  there = Object.fromEntries(
    Object.entries({ ...complete, ...changes }).flatMap(([path, answer]) =>
      answer === undefined ? [] : [[path, answer]],
    ),
  );
  return checkGitHubSettings({ repository: 'acme/infra', environment, needsPassword: true }, env);
}

const failing = async (changes: Readonly<Record<string, object | undefined>>) =>
  (await look(changes)).flatMap(({ check, level, seen, mend }) =>
    level === 'fail' ? [`${check}: ${seen} → ${mend.split(' ').slice(0, 3).join(' ')}`] : [],
  );

describe('the check of the GitHub settings that the workflows need', () => {
  it('passes on a complete setup, and sends only GET requests', async () => {
    const found = await look();
    expect(found.map(({ check, level }) => [check, level])).toEqual([
      ['environment starrocks', 'ok'],
      ['secret SSH_PRIVATE_KEY', 'ok'],
      ['secret STARROCKS_PASSWORD', 'ok'],
      ['environment starrocks-approval', 'ok'],
      ['variable STARROCKS_RUNNER', 'ok'],
      ['rules of GitHub Apps for starrocks', 'ok'],
      ['rules of GitHub Apps for starrocks-approval', 'ok'],
    ]);
    expect(asked.filter(one => !one.startsWith('GET '))).toEqual([]);
  });

  it.each<[string, Readonly<Record<string, object | undefined>>, readonly RegExp[]]>([
    ['no environment', { 'environments/starrocks': undefined }, [/^environment starrocks: is missing → gh api -X$/]],
    [
      'an environment that every branch may use',
      { 'environments/starrocks': { deployment_branch_policy: null } },
      [/^environment starrocks: can be used from every branch/],
    ],
    [
      'an environment of the secrets that somebody has to approve',
      {
        'environments/starrocks': {
          deployment_branch_policy: { custom_branch_policies: true },
          protection_rules: [{ type: 'required_reviewers', reviewers: [{ id: 1 }] }],
        },
      },
      [/^environment starrocks: has reviewers, for whom every plan and drift run waits → gh api -X$/],
    ],
    [
      'no secret',
      { 'environments/starrocks/secrets': { secrets: [] } },
      [/^secret SSH_PRIVATE_KEY: is not in .+ → gh secret set$/, /^secret STARROCKS_PASSWORD: is not in/],
    ],
    [
      'an approval that nobody has to give',
      { 'environments/starrocks-approval': { protection_rules: [] } },
      [/^environment starrocks-approval: has no reviewers: every merge deploys at once/],
    ],
    ['no approval', { 'environments/starrocks-approval': undefined }, [/^environment starrocks-approval: is missing/]],
    [
      'no environment in a private repository',
      { 'environments/starrocks': undefined, '/repos/acme/infra': { private: true } },
      [/^environment starrocks: is missing; environments in a private repository need GitHub Pro, Team or Enterprise/],
    ],
    [
      'an approval that nobody can give in a private repository',
      { 'environments/starrocks-approval': { protection_rules: [] }, '/repos/acme/infra': { private: true } },
      [/has no reviewers: .+ required reviewers in a private repository need GitHub Enterprise/],
    ],
    [
      'a protection rule of an App',
      {
        'environments/starrocks/deployment_protection_rules': {
          custom_deployment_protection_rules: [
            { enabled: true, app: { slug: 'change-board' } },
            { enabled: false, app: { slug: 'asleep' } },
          ],
        },
      },
      [/^rules of GitHub Apps for starrocks: change-board: github\.com fails every job .+ → Remove the rule,$/],
    ],
    ['no runner', { 'actions/variables/STARROCKS_RUNNER': undefined }, [/^variable STARROCKS_RUNNER: is not set/]],
  ])('fails and says how to fix it if there is %s', async (_what, changes, expected) => {
    expect(await failing(changes)).toEqual(expected.map(one => expect.stringMatching(one)));
  });

  it('uses the GitHub environments of the given cluster', async () => {
    const found = await look({}, 'starrocks-staging');
    expect(found.flatMap(({ level, check, mend }) => (level === 'fail' ? [[check, mend]] : []))).toEqual([
      ['environment starrocks-staging', expect.stringContaining("/environments/starrocks-staging'")],
      ['secret SSH_PRIVATE_KEY', expect.stringContaining(' --env starrocks-staging ')],
      ['secret STARROCKS_PASSWORD', expect.stringContaining(' --env starrocks-staging ')],
      ['environment starrocks-staging-approval', expect.stringContaining("/environments/starrocks-staging-approval'")],
    ]);
    // No command for one cluster touches the environment of another.
    const lines = gitHubSetupSteps('starrocks-staging').filter(line => /^ {2}gh .*(environments|--env)/.test(line));
    expect(lines.filter(line => !line.includes('starrocks-staging'))).toEqual([]);
  });

  it('warns if Issues are switched off, because drift could not be reported in an issue', async () => {
    const found = await look({ '/repos/acme/infra': { has_issues: false } });
    expect(found.filter(({ level }) => level !== 'ok')).toMatchObject([{ check: 'Issues', level: 'warn' }]);
  });

  it('reports "unknown" if the token lacks permission, and never prints the token', async () => {
    refuses = true;
    const found = await look();
    refuses = false;
    expect(new Set(found.map(({ level }) => level))).toEqual(new Set(['unknown']));
    expect(JSON.stringify(found)).not.toContain('marked-token');
  });

  it('is skipped, with a note, if there is no token or no git origin', async () => {
    asked.length = 0;
    const used = { environment: 'starrocks', needsPassword: true };
    expect(await checkGitHubSettings({ ...used, repository: 'acme/infra' }, {})).toMatchObject([
      { level: 'unknown', seen: expect.stringContaining('nothing was checked') },
    ]);
    expect(await checkGitHubSettings({ ...used, repository: null }, env)).toMatchObject([
      { level: 'unknown', seen: expect.stringContaining('no origin') },
    ]);
    expect(asked).toEqual([]);
  });

  it('contacts only the server of the git origin, and sends no token until it is known to be a GitHub server', async () => {
    const reached: string[] = [];
    const proxy = createServer().on('connect', (request, socket) => {
      reached.push(request.url ?? '');
      socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n');
    });
    await new Promise<void>(done => proxy.listen(0, '127.0.0.1', done));
    vi.stubEnv('https_proxy', `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    try {
      const used = { repository: 'acme/infra', environment: 'starrocks', needsPassword: true };
      const found = await checkGitHubSettings({ ...used, host: 'ghe.example' }, { GH_TOKEN: 'marked-token' });
      expect(found).toMatchObject([{ level: 'unknown', seen: expect.stringContaining('so it got no token') }]);
      expect(new Set(reached)).toEqual(new Set(['ghe.example:443']));
    } finally {
      vi.unstubAllEnvs();
      await new Promise(done => proxy.close(done));
    }
  });

  it.each([
    ['https://github.com/acme/infra.git\n', 'acme/infra'],
    ['git@github.com:acme/infra.git', 'acme/infra'],
    ['ssh://git@ghe.example/acme/infra', 'acme/infra'],
    ['', null],
  ])('derives the repository from the git origin %j', (origin, expected) => {
    expect(gitUrlRepository(origin)).toBe(expected);
  });
});

describe('the `gh` commands that are printed for the first setup', () => {
  it('name every secret and variable that the workflows need from the beginning', () => {
    const texts = readdirSync('.github/workflows').map(name => readFileSync(join('.github/workflows', name), 'utf8'));
    const used = new Set(
      texts.flatMap(text => [...text.matchAll(/\b(?:secrets|vars)\.(\w+)/g)].map(match => match[1])),
    );
    const ofAnotherCluster = ['RESTORE_ACCESS_KEY', 'RESTORE_ENDPOINT', 'RESTORE_REGION', 'RESTORE_SECRET_KEY'];
    expect([...used].sort()).toEqual([
      'BACKUP_ACCESS_KEY',
      'BACKUP_SECRET_KEY',
      ...ofAnotherCluster,
      'SSH_PASSPHRASE',
      'SSH_PRIVATE_KEY',
      'STARROCKS_PASSWORD',
      'STARROCKS_PASSWORD_NEW',
      'STARROCKS_PULL_REQUEST_RUNNER',
      'STARROCKS_RUNNER',
    ]);
    // One is there only while root's password changes, the others for backups and restores.
    for (const name of ['STARROCKS_PASSWORD_NEW', 'BACKUP_ACCESS_KEY', 'BACKUP_SECRET_KEY', ...ofAnotherCluster])
      used.delete(name);
    for (const name of used) expect(gitHubSetupSteps('starrocks').join('\n')).toContain(` set ${name} `);
  });

  it('pass through a shell unchanged, including brackets and braces', () => {
    const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-gh-'));
    try {
      mkdirSync(join(folder, '.ssh'));
      writeFileSync(join(folder, '.ssh/id_ed25519'), 'key');
      const script =
        '#!/bin/sh\n[ "$2" != user ] || { echo 42; exit; }\nprintf "<%s>" "$@" >>"$SAID"; echo >>"$SAID"\n';
      writeFileSync(join(folder, 'gh'), script, { mode: 0o755 });
      const said = join(folder, 'said');
      const lines = gitHubSetupSteps('starrocks').filter(line => line.startsWith('  gh '));
      // Where a pattern that matches nothing is an error, as in zsh.
      const ran = spawnSync('bash', ['-c', `shopt -s failglob\n${lines.join('\n')}`], {
        env: { PATH: `${folder}:${process.env['PATH']}`, HOME: folder, SAID: said },
        encoding: 'utf8',
      });
      expect([ran.status, ran.stderr]).toEqual([0, '']);
      expect(readFileSync(said, 'utf8').trim().split('\n')).toEqual([
        '<api><-X><PUT><repos/{owner}/{repo}/environments/starrocks><-F><deployment_branch_policy[protected_branches]=false><-F><deployment_branch_policy[custom_branch_policies]=true>',
        '<api><-X><POST><repos/{owner}/{repo}/environments/starrocks/deployment-branch-policies><-f><name=main>',
        '<secret><set><SSH_PRIVATE_KEY><--env><starrocks>',
        '<secret><set><SSH_PASSPHRASE><--env><starrocks>',
        '<secret><set><STARROCKS_PASSWORD><--env><starrocks>',
        '<api><-X><PUT><repos/{owner}/{repo}/environments/starrocks-approval><-F><reviewers[][type]=User><-F><reviewers[][id]=42>',
        '<variable><set><STARROCKS_RUNNER><--body><self-hosted>',
      ]);
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
