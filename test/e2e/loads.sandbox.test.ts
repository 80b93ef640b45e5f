import { afterAll, describe, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { query } from '../faults/ask.ts';
import { becomes, codesOf, problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';
import { KafkaShop } from './kafka-shop.ts';

const password = 'a-password-for-loads';
const cluster = await clusterInSandbox({ env: { STANDIN_SPEED: '8' } });
const sql = (statement: string) =>
  query(cluster.host(0).address, statement, { password, limitMs: 30_000 });
const shop = await KafkaShop.start('127.0.0.1', sql);
afterAll(() => shop.stop());

const reason = 'the story';

async function warnedJobs(mode: 'status' | 'drift' | 'deploy'): Promise<string[]> {
  const { findings, problems } = await cluster.run(mode);
  expect(problems).toEqual([]);
  return findings.flatMap(({ kind, found }) => (kind === 'routine-load-paused' ? found : []));
}

describe('routine loads on three machines', () => {
  it('setup: two jobs load all the time', async () => {
    cluster.project.env = { STARROCKS_PASSWORD: password };
    cluster.declare({ password: true });
    await cluster.deploy();
    await shop.create(3);
    await shop.expectEachMessageOnce();
  });

  it('a deploy resumes them if somebody has started the stopped nodes by hand', async () => {
    expect(problemsOf(await cluster.run('stop', { reason }))).toEqual([]);
    await Promise.all(cluster.hosts.map(host => host.run('docker start starrocks-fe')));
    await becomes(() => shop.states(), { events: 'PAUSED', totals: 'PAUSED' });
    await Promise.all(cluster.hosts.map(host => host.run('docker start starrocks-be')));
    await cluster.settles();
    expect((await cluster.deploy()).steps.map(({ title }) => title)).toEqual([
      'resume routine loads',
      'check the recorded loads',
    ]);
    await shop.expectEachMessageOnce();
  });

  it('a job that bad data has paused is named, and fails no deploy', async () => {
    shop.kafka.send('totals', 0, 'garbage');
    await becomes(() => shop.states(), { events: 'RUNNING', totals: 'PAUSED' });
    for (const mode of ['status', 'drift', 'deploy'] as const)
      expect(await warnedJobs(mode)).toEqual([
        expect.stringContaining('shop.totals is paused: Current error rows'),
      ]);
  });

  it('a reboot of all machines keeps the other job running, and names this one', async () => {
    const { problems, findings } = await cluster.run('reboot', { reason });
    expect([problems, findings]).toMatchObject([
      [],
      [{ found: expect.stringContaining('shop.totals is paused') }],
    ]);
    expect(await shop.states()).toEqual({ events: 'RUNNING', totals: 'PAUSED' });
  });

  it('the paused job can be accepted', async () => {
    const starrocks = { version: RECOMMENDED_RELEASE, password: true, user: 'deployer' };
    cluster.declare({ more: { starrocks, accept_warnings: ['routine-load-paused/shop.totals'] } });
    expect(await warnedJobs('deploy')).toEqual([]);
  });

  it('a deploy user who may not resume a job gets its statement, and no good news', async () => {
    await cluster.run('stop', { reason });
    const report = await cluster.run('start', { reason });
    const screen = renderRunSummaryScreen(report, 'never');
    expect([report.outcome, codesOf(report)], screen).toEqual(['failed', ['E_LOADS']]);
    expect(screen).toContain('lacks INSERT');
    await shop.follow(screen);
    shop.isSending = false;
    await shop.expectEachMessageOnce(['events']);
    expect(await shop.states()).toEqual({ events: 'RUNNING', totals: 'PAUSED' });
  });

  epilogue(() => cluster);
});
