import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { describe, expect, it } from 'vitest';
import { $ } from 'zx';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { runResultSentence } from '#deploy/report/run-result.ts';
import { codesOf, QUERY_PORT, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { killedAt } from './killed-runner.ts';
import { formsOf } from './secret-forms.ts';

const PASSWORD = 'known only to the owner';

/** cluster.yaml says nothing of a password, unless a test writes the line. The tests build on one another. */
const cluster = await clusterInSandbox({ hosts: 2 });

const logIn = (password: string, host = 0, localAddress = '127.0.0.1') =>
  createConnection({
    stream: connect({ host: cluster.host(host).address, port: QUERY_PORT, localAddress }),
    user: 'root',
    password,
  });

const tryLogin = (password: string, host = 0): Promise<string> =>
  logIn(password, host).then(
    connection => {
      connection.destroy();
      return 'admitted';
    },
    error => error.code,
  );

describe('a new cluster', () => {
  it('is refused before its first step without a password, with a command that makes one', async () => {
    cluster.declare({ password: 'default' });
    const report = await cluster.run('deploy');
    expect([codesOf(report), exitCodeOfReport(report)]).toEqual([['E_PASSWORD_MISSING'], 1]);
    expect(cluster.hosts.filter(({ deployDir }) => existsSync(deployDir))).toEqual([]);

    const [, command = ''] = /`(node [^`]*)`/.exec(report.problems[0]?.hint ?? '') ?? [];
    expect((await $`sh -c ${command}`).stdout).toMatch(/^[\w-]{24}\n$/);
  });

  it('never admits root without a password, although its first deploy is killed while the first FE starts', async () => {
    cluster.project.env = { STARROCKS_PASSWORD: PASSWORD };
    const founding = join(cluster.host(0).deployDir, 'state/fe/founding');
    await killedAt(cluster.project, /bootstrap the cluster/, () =>
      expect.poll(() => existsSync(founding), { timeout: 60_000, interval: 10 }).toBe(true),
    );

    let answer = 'ECONNREFUSED';
    while (answer === 'ECONNREFUSED') answer = await tryLogin('');
    expect(answer).toBe('ER_ACCESS_DENIED_ERROR');
  });

  it('is completed by the next deploy, after which every FE takes the password and no other', async () => {
    expect(titlesOf(await cluster.deploy())).toContain("set root's password");
    for (const host of [0, 1])
      expect([await tryLogin(PASSWORD, host), await tryLogin('', host)]).toEqual([
        'admitted',
        'ER_ACCESS_DENIED_ERROR',
      ]);
    expect(exitCodeOfReport(await cluster.run('deploy'))).toBe(0);
  });

  it('has the password in no file of the first machine, and keeps no first image in state/', () => {
    const { deployDir } = cluster.host(0);
    const files = readdirSync(deployDir, { recursive: true, withFileTypes: true }).filter(entry =>
      entry.isFile(),
    );
    const holdsPassword = (path: string) =>
      formsOf(PASSWORD).some(form => readFileSync(path, 'latin1').includes(form));
    const ofDeploy = files
      .map(file => join(file.parentPath, file.name))
      .filter(path => !path.includes('/data/'));
    expect(ofDeploy.filter(path => path.endsWith('/first-image') || holdsPassword(path))).toEqual(
      [],
    );
  });

  it('refuses a later command without the variable', async () => {
    cluster.project.env = {};
    expect(codesOf(await cluster.run('status'))).toEqual(['E_PASSWORD_MISSING']);
  });
});

describe('a running cluster whose root has no password', () => {
  const decisionOf = ({ findings }: Awaited<ReturnType<typeof cluster.run>>) =>
    findings.find(({ kind }) => kind === 'password-undecided');

  it('works without the variable: `deploy` and `drift` end with 2, and `status` mentions it', async () => {
    const root = await logIn(PASSWORD);
    await root.query("ALTER USER root IDENTIFIED BY ''").finally(() => root.destroy());
    await expect.poll(() => tryLogin('', 1)).toBe('admitted');

    for (const [verb, exitCode] of [
      ['deploy', 2],
      ['drift', 2],
      ['status', 0],
      ['plan', 0],
    ] as const) {
      const report = await cluster.run(verb);
      expect([verb, exitCodeOfReport(report), codesOf(report)]).toEqual([verb, exitCode, []]);
      expect(decisionOf(report)?.hint).toMatch(/`password: true`.*`password: false`/);
      expect(runResultSentence(report)).toContain('needs a decision');
    }
  });

  it('gets no password from a deploy that has the variable, and does its other work', async () => {
    cluster.project.env = { STARROCKS_PASSWORD: PASSWORD };
    cluster.declare({ password: 'default', defaults: { fe_conf: { qe_slow_log_ms: 3000 } } });
    const report = await cluster.deploy();
    expect(titlesOf(report)).toEqual(
      expect.arrayContaining([expect.stringContaining('starrocks-fe')]),
    );
    expect([exitCodeOfReport(report), await tryLogin('')]).toEqual([2, 'admitted']);

    cluster.project.env = { STARROCKS_PASSWORD_NEW: PASSWORD };
    expect([codesOf(await cluster.run('password')), await tryLogin('')]).toEqual([
      ['E_PASSWORD_MISSING'],
      'admitted',
    ]);
  });

  it('names the clients that a password would lock out', async () => {
    const client = await logIn('', 1, '127.0.250.7');
    const report = await cluster.run('drift').finally(() => client.destroy());
    expect(decisionOf(report)?.message).toContain('root is logged in from 127.0.250.7.');
  });

  it.each([
    [false, [], 'admitted'],
    [true, ["set root's password"], 'ER_ACCESS_DENIED_ERROR'],
  ])(
    'is as declared after `password: %s`, without a restart',
    async (password, titles, withoutPassword) => {
      cluster.project.env = { STARROCKS_PASSWORD: PASSWORD };
      const before = await cluster.containers();
      cluster.declare({ password, defaults: { fe_conf: { qe_slow_log_ms: 3000 } } });
      const report = await cluster.deploy();
      expect([exitCodeOfReport(report), titlesOf(report), await tryLogin('')]).toEqual([
        0,
        titles,
        withoutPassword,
      ]);
      expect(await cluster.touchedSince(before)).toEqual([]);
    },
  );
});

epilogue(() => cluster);
