import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ClientSession } from '#deploy/run/clients/client-session.ts';
import { type FakeFe, fakeFe } from '../../remote/starrocks/fake-fe.ts';

let first: FakeFe;
let second: FakeFe;
let session: ClientSession;
let away: readonly string[];
/** The one that the session has opened last. */
let stream: Duplex;

beforeEach(async () => {
  [first, second] = [await fakeFe(), await fakeFe()];
  away = [];
  const frontends = Object.entries({ first, second }).map(([address, fe]) => {
    return { address, clock_skew_ms: 0, forward: async () => (stream = await fe.connect()) };
  });
  session = new ClientSession({ frontends, query_port: 9030, user: 'root', password: null }, fe =>
    away.includes(fe),
  );
});
afterEach(async () => {
  session.close();
  await Promise.all([first.close(), second.close()]);
});

const send = (statement: string) => session.ask(sql => sql.query(statement));
const arrived = () => [first.statements, second.statements];

it('a client session stays on one FE until a statement fails there, and does not retry that statement', async () => {
  first.answer = sql => (sql === 'SELECT 3' ? { error: 'no BE' } : 'ok');
  await send('SELECT 1');
  await send('SELECT 2');
  await expect(send('SELECT 3')).rejects.toThrow('no BE');
  await send('SELECT 4');
  expect(arrived()).toEqual([['SELECT 1', 'SELECT 2', 'SELECT 3'], ['SELECT 4']]);
});

it('a client session moves to another FE without an error if its FE goes away between two statements', async () => {
  await send('SELECT 1');
  await Promise.all([once(stream, 'close'), first.close()]);
  await send('SELECT 2');
  expect(arrived()).toEqual([['SELECT 1'], ['SELECT 2']]);
});

it('a client session skips an FE whose port is closed', async () => {
  await first.close();
  await send('SELECT 1');
  expect(arrived()).toEqual([[], ['SELECT 1']]);
});

it('a client session connects to no FE that the run has stopped', async () => {
  away = ['first', 'second'];
  await expect(send('SELECT 1')).rejects.toThrow('No FE can be reached');
  away = ['first'];
  await send('SELECT 2');
  expect(arrived()).toEqual([[], ['SELECT 2']]);
});

it('a client session leaves no connection open if it is closed while it connects', async () => {
  const sent = send('SELECT 1');
  session.close();
  await expect(sent).rejects.toThrow('The run is over');
  await expect.poll(() => [first.open(), second.open()]).toEqual([0, 0]);
  expect(arrived()).toEqual([[], []]);
});
