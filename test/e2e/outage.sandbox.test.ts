import { expect, it } from 'vitest';
import { becomes } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { runIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';

const [OLD_PASSWORD, NEW_PASSWORD] = ['the first password', 'the second password'];
const VERDICT = /cannot\s+take\s+writes/;

const cluster = await clusterInSandbox();

const onTwoMachines = (command: string) =>
  Promise.all([1, 2].map(index => cluster.host(index).run(command)));

it('with one of three BEs down, `status` says that new partitions fail', {
  timeout: 240_000,
}, async () => {
  cluster.declare({ password: true });
  cluster.project.env = { STARROCKS_PASSWORD: OLD_PASSWORD };
  await cluster.deploy();
  await cluster.host(2).run('docker stop starrocks-be');

  const verdict = async () => (await cluster.run('status')).assessment?.verdict.slice(0, 3);
  await becomes(verdict, [
    expect.stringContaining('takes reads and writes, but no new partitions'),
    'INSERT OVERWRITE, refreshes of views and loads that need a new partition fail.',
    'New tables with 3 replicas cannot be created.',
  ]);
});

it('with two down, `doctor` and `diagnose` exit with 1', { timeout: 240_000 }, async () => {
  await onTwoMachines('docker stop starrocks-be');
  for (const command of ['doctor', 'diagnose'])
    expect(await runIn(cluster.project, command)).toEqual({
      code: 1,
      screen: expect.stringMatching(VERDICT),
    });
});

it('`password` changes the password, says so, and exits with 1', { timeout: 240_000 }, async () => {
  cluster.project.env = { STARROCKS_PASSWORD: OLD_PASSWORD, STARROCKS_PASSWORD_NEW: NEW_PASSWORD };
  const { code, screen } = await runIn(cluster.project, 'password', '--yes');
  expect([code, screen]).toEqual([1, expect.stringMatching(VERDICT)]);
  expect(screen).toMatch(/the\s+new\s+password\s+is\s+in\s+effect/);

  cluster.project.env = { STARROCKS_PASSWORD: NEW_PASSWORD };
  await onTwoMachines('docker start starrocks-be');
  await cluster.settles();
});

epilogue(() => cluster);
