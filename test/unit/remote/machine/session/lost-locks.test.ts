import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import { MachineSessions } from '#deploy/remote/machine/session/sessions.ts';
import { withChangeGuard } from '#deploy/remote/ssh/change-guard.ts';
import type { StreamingConnection } from '#deploy/remote/ssh/connection.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { logInOverStream } from '#deploy/remote/starrocks/session/client.ts';
import { lockHosts } from '#deploy/run/machines/locks.ts';
import { deployed, cluster as sketchedCluster } from '../../../planner/plan/worlds.ts';
import { problemOf } from '../../../problem-of.ts';
import { runOptions } from '../../../run/run-options.ts';
import { fakeFe } from '../../starrocks/fake-fe.ts';
import { cluster, HOST_DIGEST, Machine } from '../machine.ts';

const [A, B, C] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'] as const;
let machines: Map<string, Machine>;
let sessions: MachineSessions;

beforeEach(async () => {
  machines = new Map([A, B, C].map(address => [address, new Machine('dash')]));
  const connections = new MachineConnections({
    cluster,
    sshLogin: runOptions(cluster).sshOptions,
    parallelism: 3,
  });
  vi.spyOn(connections, 'reached').mockImplementation(
    at => machines.get(at)?.connection() as StreamingConnection,
  );
  sessions = new MachineSessions(connections, {
    cluster,
    filesByHost: new Map([...machines].map(([address, { files }]) => [address, files])),
    lockOwner: { run: 'run 1', actor: 'me', commit: 'abc' },
    repository: 'us/here',
    secrets: [],
    counters: newSshCounters(),
    signal: new AbortController().signal,
  });
  const hosts = [...machines].map(([address, { host }]) => ({ ...host, address }));
  await lockHosts(
    runOptions({ ...cluster, hosts }),
    sessions,
    deployed(sketchedCluster([{}, {}, {}])),
    [A],
  );
});

afterEach(async () => {
  vi.restoreAllMocks();
  await sessions.close();
  for (const machine of machines.values()) machine.remove();
});

/** Kills the shell of that machine. The promise ends when the run can know of that. */
async function endShell(address: string): Promise<void> {
  const [shell] = machines.get(address)?.children ?? [];
  if (shell?.stdout == null) throw new Error('no shell runs');
  shell.kill('SIGKILL');
  await once(shell.stdout, 'close');
  await setImmediate();
}

const upload = (host: string): Promise<void> =>
  sessions.run({ kind: 'stage', host, digest: HOST_DIGEST }, 'more');

it('a run goes on while it holds the locks of a majority of the FE machines', async () => {
  await endShell(B);
  await expect(upload(A)).resolves.toBeUndefined();
});

it('a run without that majority changes no machine, not even one that it still holds', async () => {
  await Promise.all([endShell(A), endShell(B)]);
  expect(await problemOf(upload(C))).toMatchSnapshot({ code: 'E_LOCK_LOST' });
});

it('a run that wakes from sleep asks its shells, although it has not yet read that they have ended', async () => {
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000);
  const ended = Promise.all([endShell(A), endShell(B)]);
  expect((await sessions.lostLocksError())?.problem.code).toBe('E_LOCK_LOST');
  await ended;
});

it('a run that wakes from a short sleep goes on', async () => {
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 30_000);
  expect(await sessions.lostLocksError()).toBeNull();
});

it('a run without its locks still reads StarRocks, and sends no change', async () => {
  const fe = await fakeFe();
  const received: string[] = [];
  fe.answer = statement => {
    received.push(statement);
    return [];
  };
  const stream = withChangeGuard(await fe.connect(), () => sessions.confirmLocks());
  const sql = await logInOverStream(stream, { user: 'root', password: null, queryTimeoutMs: 5000 });
  await Promise.all([endShell(A), endShell(B)]);
  const changes = [
    'ALTER SYSTEM DROP BACKEND "10.0.0.4:9050"',
    "SET PASSWORD = '*AB'",
    'SET GLOBAL query_timeout = 1',
    'SET `backups` AS DEFAULT STORAGE VOLUME',
    'ALTER TABLE `a` SWAP WITH `b`',
    'ADMIN SET FRONTEND CONFIG ("a" = "b")',
  ];
  for (const change of changes)
    expect((await problemOf(sql.query(change))).code).toBe('E_LOCK_LOST');
  const reads = [
    'SHOW BACKENDS',
    'ADMIN SHOW FRONTEND CONFIG',
    'SELECT 1',
    'SET forward_to_leader = true',
  ];
  for (const read of reads) await sql.query(read);
  expect(received).toEqual(reads);
  sql.close();
  await fe.close();
});
