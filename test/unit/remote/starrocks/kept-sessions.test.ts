import { expect, it, onTestFinished } from 'vitest';
import {
  type FeQueryOptions,
  probeNode,
  withFeConnection,
} from '#deploy/remote/starrocks/cluster-state.ts';
import { KeptSessions } from '#deploy/remote/starrocks/session/kept-sessions.ts';
import { ANSWERED_BY_LEADER } from '#deploy/remote/starrocks/session/session-variables.ts';
import { fakeFe } from './fake-fe.ts';

const ADDRESS = '10.0.0.1';
const named = (name: string) => () => [{ name }];

async function feOfRun(more: Partial<FeQueryOptions> = {}) {
  const machine = { fe: await fakeFe(named('first')) };
  onTestFinished(() => machine.fe.close());

  const sessions = new KeptSessions();
  const route = { address: ADDRESS, clock_skew_ms: 0, forward: () => machine.fe.connect() };
  const options = {
    user: 'root',
    password: null,
    query_port: 9030,
    timeoutMs: 30_000,
    sessions,
    ...more,
  };
  const ask = (statement = 'SHOW FRONTENDS', own: Partial<FeQueryOptions> = {}) =>
    withFeConnection(route, { ...options, ...own }, sql => sql.query(statement));
  return {
    machine,
    fe: machine.fe,
    sessions,
    ask,
    probe: () => probeNode('fe', route, 9030, options),
  };
}

it('a kept session answers many questions after one login, each with the rows of that moment', async () => {
  const { fe, ask } = await feOfRun();
  await ask();

  fe.answer = named('another leader');

  expect([await ask(), fe.logins.length, fe.sessions.length]).toEqual([
    [{ name: 'another leader' }],
    1,
    1,
  ]);
});

it('a kept session whose FE has restarted is replaced, and the statement arrives once', async () => {
  const { machine, fe, ask } = await feOfRun();
  await ask();

  await fe.close();
  machine.fe = await fakeFe(named('restarted'));

  expect([await ask(), machine.fe.statements]).toEqual([
    [{ name: 'restarted' }],
    ['SHOW FRONTENDS'],
  ]);
});

it('a kept session whose FE is gone gives no answer, and the probe says that the FE is down', async () => {
  const { fe, ask, probe } = await feOfRun();
  await ask();

  await fe.close();

  await expect(ask()).rejects.toMatchObject({ kind: 'closed' });
  expect(await probe()).toEqual({ known: true, value: false });
});

it('a kept session that hangs is closed, so that its late answer reaches no later question', async () => {
  const { fe, ask } = await feOfRun({ timeoutMs: 2000 });
  await ask();

  fe.answer = () => 'hang';
  await expect(ask()).rejects.toMatchObject({ kind: 'timeout' });
  await expect.poll(fe.open).toBe(0);

  fe.answer = named('awake');
  expect([await ask(), fe.logins.length]).toEqual([[{ name: 'awake' }], 2]);
});

it('a kept session whose FE has lost the leader passes on the error, and is not used again', async () => {
  const { fe, ask } = await feOfRun();
  await ask();

  fe.answer = () => ({ error: 'Failed to get master client.' });
  await expect(ask()).rejects.toThrow('Failed to get master client');

  await expect.poll(fe.open).toBe(0);
});

it('a session is not kept after its work has changed a variable', async () => {
  const { fe, ask } = await feOfRun();

  await ask('SET forward_to_leader = true');
  await ask();

  expect(fe.logins).toHaveLength(2);
});

it('a question about one FE never gets a session that the leader answers', async () => {
  const { fe, ask } = await feOfRun();

  await ask('SHOW FRONTENDS', { session: ANSWERED_BY_LEADER });
  await ask();

  expect(fe.sessions.map(sql => /forward_to_leader = (\w+)/.exec(sql)?.[1])).toEqual([
    'true',
    'false',
  ]);
});

it('a session is not kept while root lacks the password, because only a login shows that it is set', async () => {
  const { fe, ask } = await feOfRun({ password: 'the new one' });

  await ask();

  await expect.poll(fe.open).toBe(0);
});

it('the probe notices an FE that refuses new clients, although the kept session works', async () => {
  const { fe, probe } = await feOfRun();
  await probe();

  fe.rootLogin = { error: 'Reach cluster-wide connection limit, qe_max_connection=4096' };

  expect(await probe()).toMatchObject({ error: { kind: 'connection-limit' } });
});

it('no kept session holds up an FE that the run stops', async () => {
  const { fe, sessions, ask } = await feOfRun();
  await Promise.all([ask(), ask(), ask(), ask()]);
  await expect.poll(fe.open).toBe(3);

  sessions.closeAt(ADDRESS);

  await expect.poll(fe.open).toBe(0);
});
