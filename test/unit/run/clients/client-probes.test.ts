import type { Duplex } from 'node:stream';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import type { Operation } from '#deploy/planner/world/operation.ts';
import { BACKEND_PROBE_SQL } from '#deploy/remote/starrocks/probe-statements.ts';
import { ClientProbes } from '#deploy/run/clients/client-probes.ts';
import type { FleetOperations } from '#deploy/run/converge-types.ts';
import { cluster, deployed } from '../../planner/plan/worlds.ts';
import { type FakeFe, fakeFe } from '../../remote/starrocks/fake-fe.ts';

const [FIRST, SECOND] = ['10.0.0.1', '10.0.0.2'] as const;
const answers = (sql: string) => (sql.startsWith('SET ') ? 'ok' : [{ 1: '1' }]);

let first: FakeFe;
let second: FakeFe;
let probes: ClientProbes;
let proxies: { readonly connect: () => Promise<Duplex> }[];
/** The fleet calls this during each operation. */
let work: () => Promise<void>;

beforeEach(async () => {
  [first, second] = [await fakeFe(answers), await fakeFe(answers)];
  const frontends = [
    { address: FIRST, clock_skew_ms: 0, forward: () => first.connect() },
    { address: SECOND, clock_skew_ms: 0, forward: () => second.connect() },
  ];
  proxies = [];
  probes = new ClientProbes({
    frontends,
    query_port: 9030,
    user: 'root',
    password: null,
    leaderAddress: FIRST,
    proxies,
    calmIntervalMs: 100,
  });
  work = async () => undefined;
});
afterEach(async () => {
  probes.end();
  await Promise.all([first.close(), second.close()]);
});

const world = deployed(cluster([{}, {}]));
const fleet: FleetOperations = {
  lockedHosts: new Set(),
  observe: async () => world,
  withLoads: async () => world,
  run: () => work(),
  logs: async () => '',
};
const run = (operation: Operation) => probes.watch(fleet).run(operation, 'observe');
const restart = (service: 'starrocks-fe' | 'starrocks-be') =>
  run({ kind: 'restart', host: FIRST, service, expected_digest: '' });

const becomes = (look: () => unknown, wanted: unknown) =>
  vi.waitFor(() => expect(look()).toEqual(wanted), { timeout: 5000, interval: 10 });
/** Waits until this FE was asked so many times more. */
const isAsked = (fe: FakeFe, times: number) => {
  const before = fe.statements.length;
  return becomes(() => fe.statements.length >= before + times, true);
};

it('client probes start with the first operation that stops a node, and keep their sessions', async () => {
  await run({ kind: 'pull', host: FIRST, image: '' });
  expect(first.open()).toBe(0);
  await restart('starrocks-be');
  await isAsked(first, 12);
  expect(first.statements).toEqual(expect.arrayContaining(["SHOW PROC '/'", BACKEND_PROBE_SQL]));
  expect(first.sessions.filter(sql => sql.includes('forward_to_leader = true'))).toHaveLength(1);
  expect(second.sessions).toHaveLength(second.open());
  const none = { count: 0, longest_seconds: 0, leader: null };
  const be_reads = { tried: expect.any(Number), failed: 0, pauses: none };
  expect(probes.end()).toEqual({
    probes: expect.any(Number),
    failed: {},
    reads: none,
    writes: none,
    be_reads,
  });
});

it("client probes count reads that fail at the BEs while every FE answers, and keep the error's first line", async () => {
  const error =
    'Backend node not found. Check if any backend node is down.\nbackend: [10.0.0.1 alive: false]';
  first.answer = second.answer = sql => (sql === BACKEND_PROBE_SQL ? { error } : answers(sql));
  await restart('starrocks-be');
  await becomes(() => second.statements.includes(BACKEND_PROBE_SQL), true);
  const { failed, be_reads, last_error } = probes.end() ?? {};
  expect([failed, be_reads?.failed, last_error]).toEqual([
    {},
    be_reads?.tried,
    'StarRocks answers: Backend node not found. Check if any backend node is down',
  ]);
});

it('client probes report nothing for a run that stops no node', async () => {
  await run({ kind: 'pull', host: FIRST, image: '' });
  expect(probes.end()).toBe(null);
});

it('client probes open no new session to a stopping FE, because it may wait until its clients are gone', async () => {
  await restart('starrocks-be');
  await isAsked(first, 5);
  work = async () => {
    first.answer = () => 'cut';
    await becomes(first.open, 0);
    const before = first.statements.length;
    await isAsked(second, 8);
    expect(first.statements.length).toBe(before);
    first.answer = answers;
  };
  await restart('starrocks-fe');
  await isAsked(first, 2);
  expect(probes.end()?.failed).toEqual({});
});

it('client probes ask every FE for an answer of its own as soon as the leader gives none', async () => {
  await restart('starrocks-be');
  await isAsked(second, 2);
  first.answer = second.answer = sql => (sql.startsWith('SHOW') ? 'hang' : answers(sql));
  const ownAnswers = (fe: FakeFe) => fe.statements.filter(sql => sql === 'SELECT 1').length;

  await expect
    .poll(() => Math.min(ownAnswers(first), ownAnswers(second)), { timeout: 30_000 })
    .toBeGreaterThan(8);

  const { reads, writes } = probes.end() ?? {};
  expect([reads?.count, writes?.count]).toEqual([0, 1]);
});

it('client probes count the failures of an FE that the run is not stopping', async () => {
  await restart('starrocks-be');
  await isAsked(first, 5);
  first.answer = () => ({ error: 'out of memory' });
  await isAsked(first, 10);
  const failed = probes.end()?.failed ?? {};
  expect([Object.keys(failed), (failed[FIRST] ?? 0) > 1]).toEqual([[FIRST], true]);
});

it('client probes pass on the error of a failed operation unchanged', async () => {
  work = () => Promise.reject(new Error('the disk is full'));
  await expect(restart('starrocks-fe')).rejects.toThrow('the disk is full');
});

it('client probes end at once although no FE answers, and their result does not change afterwards', async () => {
  first.answer = second.answer = () => 'hang';
  await restart('starrocks-be');
  await isAsked(first, 1);
  const found = probes.end();
  await becomes(first.open, 0);
  expect(probes.end()).toBe(found);
});

it('client probes count a new connection through the proxies as failed only if no proxy answers', async () => {
  const refuse = () => Promise.reject(new Error('refused'));
  proxies.push({ connect: refuse }, { connect: () => second.connect() });
  await restart('starrocks-be');
  await isAsked(second, 16);
  proxies.pop();
  await isAsked(second, 16);
  const { tried = 0, failed = 0 } = probes.end()?.connections ?? {};
  expect([failed > 0, tried > failed]).toEqual([true, true]);
  expect(probes.end()?.last_error).toBe('refused');
});

async function feBehindProxy(): Promise<FakeFe> {
  const fe = await fakeFe(answers);
  onTestFinished(() => fe.close());
  proxies.push({ connect: fe.connect });
  await restart('starrocks-be');
  await isAsked(fe, 2);
  return fe;
}

it('also while a node stops, most new connections through the proxies send no statement', async () => {
  const fe = await fakeFe(answers);
  onTestFinished(() => fe.close());
  let connections = 0;
  const connect = () => {
    connections += 1;
    return fe.connect();
  };
  probes = new ClientProbes({
    frontends: [{ address: FIRST, clock_skew_ms: 0, forward: () => first.connect() }],
    query_port: 9030,
    user: 'root',
    password: null,
    leaderAddress: FIRST,
    proxies: [{ connect }],
  });

  work = () => expect.poll(() => connections, { timeout: 30_000 }).toBeGreaterThanOrEqual(7);

  await restart('starrocks-be');
  expect([fe.statements, probes.end()?.connections?.failed]).toEqual([['SELECT 1'], 0]);
});

it("a new connection through the proxies keeps the cluster's variables, as an application does", async () => {
  expect((await feBehindProxy()).sessions).toEqual([]);
});

it('a new connection through the proxies has not failed while a slow FE takes 4 s for its query', async () => {
  const fe = await feBehindProxy();
  fe.answer = () => 'hang';
  // A new one comes every 500 ms.
  await expect.poll(fe.open).toBeGreaterThanOrEqual(9);
  expect(probes.end()?.connections?.failed).toBe(0);
});
